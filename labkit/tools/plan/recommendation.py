"""Choose the strategy to recommend, by the rules in docs/own-system/plan.md."""

from collections.abc import Sequence
from typing import Literal, NamedTuple

import numpy as np

from labkit.results.ranking import rule
from labkit.results.ranking.measures import TOTAL_TIME, WAIT_95
from labkit.results.ranking.verdict import Verdict
from labkit.tools.plan.strategy_option import StrategyOption
from labkit.tools.plan.target import Target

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
        leaders = rule.leaders(TOTAL_TIME, [option.result for option in options])
        return _simplest([option for option in options if option.result.is_among(leaders)], "total time")
    on_time = [option for option in options if option.compared.on_time]
    if has_team and on_time:
        return _simplest(_shortest_waits(on_time, target), "waits")
    if any(option.fewest for option in options):
        return _by_workers(options)
    highest = max(option.compared.share_on_time for option in options)
    return _simplest([option for option in options if option.compared.share_on_time == highest], "closest")


def ranked(
    options: Sequence[StrategyOption], target: Target | None, focus: str, has_team: bool
) -> list[StrategyOption]:
    """Return the options in the order in which ``choose`` would pick them."""
    remaining = list(options)
    order = []
    while remaining:
        order.append(choose(remaining, target, focus, has_team).best)
        remaining = [option for option in remaining if option is not order[-1]]
    return order


def _simplest(options: Sequence[StrategyOption], basis: Basis) -> Choice:
    best = min(options, key=lambda option: (option.compared.complexity, option.fewest_slots))
    return Choice(best, basis, [option for option in options if option is not best])


def _by_workers(options: Sequence[StrategyOption]) -> Choice:
    fewest = min(option.fewest_slots for option in options)
    close = [option for option in options if option.fewest and is_small_saving(option.fewest_slots, fewest)]
    return _simplest(close, "workers")


def _shortest_waits(options: Sequence[StrategyOption], target: Target) -> list[StrategyOption]:
    """Return the options whose wait at the target's percentile is the shortest, or only negligibly longer."""
    shortest = min(option.compared.waited_at_target for option in options)
    limit = shortest + max(NEGLIGIBLE * target.seconds, WAIT_95.noise * shortest)
    return [option for option in options if option.compared.waited_at_target <= limit]


def rivals_of(best: StrategyOption, options: Sequence[StrategyOption]) -> list[StrategyOption]:
    """Return the other options, without those that start every task at the same time as the best, if any are left."""
    others = [option for option in options if option is not best]
    starts = best.replayed.started
    return [option for option in others if not np.array_equal(option.replayed.started, starts)] or others


def contenders(options: Sequence[StrategyOption], focus: str) -> list[StrategyOption]:
    """Return the options that a focus chooses from: those that keep the order, if asked, and can meet the target."""
    chosen = list(options)
    if focus == "order":
        chosen = [option for option in chosen if not option.result.out_of_order] or chosen
    return [option for option in chosen if option.fewest] or chosen


def _by_focus(options: Sequence[StrategyOption], focus: str) -> Choice:
    chosen = contenders(options, focus)
    leaders = Verdict([option.result for option in chosen]).winners
    return _simplest([option for option in chosen if option.result.is_among(leaders)], "focus")
