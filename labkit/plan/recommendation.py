"""Choose the strategy to recommend. The manual's page on ``plan`` states these rules for users."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal, NamedTuple

from labkit.plan.strategy_option import StrategyOption
from labkit.plan.target import Target
from labkit.results.measures import TOTAL_TIME, WAIT_95
from labkit.results.verdict import Verdict

SMALL_SAVING = 0.05  # the share of the workers that doesn't justify a more complicated strategy
NEGLIGIBLE = 0.1  # the share of the target's time by which two waits may differ without it mattering
GROUP_FOCUSES = ("class", "key", "order")

Basis = Literal["only", "focus", "workers", "waits", "closest", "total time"]


class Choice(NamedTuple):
    """The ``best`` option, what it was chosen for, and the other options that were about as good at that."""

    best: StrategyOption
    basis: Basis
    ties: Sequence[StrategyOption] = ()


def is_small_saving(slots: float, fewer: float) -> bool:
    """Return True if the smaller team is less than ``SMALL_SAVING`` smaller."""
    return slots - fewer < SMALL_SAVING * slots


def choose(options: Sequence[StrategyOption], target: Target | None, focus: str, has_team: bool) -> Choice:
    """Return the best option. ``has_team`` is True if the user chose the number of workers."""
    if len(options) == 1:
        return Choice(options[0], "only")
    if focus in GROUP_FOCUSES:
        return _by_focus(options, focus)
    if target is None:
        leaders = TOTAL_TIME.leaders([option.result for option in options])
        return _simplest([option for option in options if option.result.is_among(leaders)], "total time")
    on_time = [option for option in options if option.compared.on_time]
    if has_team and on_time:
        return _simplest(_shortest_waits(on_time, target), "waits")
    if any(option.fewest for option in options):
        return _by_workers(options, target)
    highest = max(option.compared.share_on_time for option in options)
    return _simplest([option for option in options if option.compared.share_on_time == highest], "closest")


def _simplest(options: Sequence[StrategyOption], basis: Basis) -> Choice:
    best = min(options, key=lambda option: option.compared.complexity)
    return Choice(best, basis, [option for option in options if option is not best])


def _by_workers(options: Sequence[StrategyOption], target: Target) -> Choice:
    fewest = min(option.fewest_slots for option in options)
    close = [option for option in options if option.fewest and is_small_saving(option.fewest_slots, fewest)]
    slots = _simplest(close, "workers").best.fewest_slots
    equal = [option for option in close if option.fewest_slots == slots]
    best = _simplest(_shortest_waits(equal, target, with_fewest=True), "workers").best
    return Choice(best, "workers", [option for option in close if option is not best])


def _shortest_waits(
    options: Sequence[StrategyOption], target: Target, with_fewest: bool = False
) -> list[StrategyOption]:
    """Return the options whose wait at the target's percentile is the shortest, or only negligibly longer."""
    trials = [option.fewest if with_fewest and option.fewest else option.compared for option in options]
    shortest = min(trial.waited_at_target for trial in trials)
    limit = shortest + max(NEGLIGIBLE * target.seconds, WAIT_95.noise * shortest)
    return [option for option, trial in zip(options, trials, strict=True) if trial.waited_at_target <= limit]


def contenders(options: Sequence[StrategyOption], focus: str) -> list[StrategyOption]:
    """Return the options that a focus chooses from: those that keep the order, if asked, and can meet the target."""
    chosen = list(options)
    if focus == "order":
        chosen = [option for option in chosen if not option.result.out_of_order] or chosen
    return [option for option in chosen if option.fewest] or chosen


def _by_focus(options: Sequence[StrategyOption], focus: str) -> Choice:
    chosen = contenders(options, focus)
    verdict = Verdict([option.result for option in chosen])
    leaders = verdict.complete
    for measure in verdict.measures:
        leaders = measure.leaders(leaders)
    return _simplest([option for option in chosen if option.result.is_among(leaders)], "focus")
