"""Rank the strategies of a comparison: find the winners, or the trade-off or doubt that keeps there from being any."""

from collections.abc import Sequence
from itertools import product
from typing import NamedTuple

from labkit.results.ranking.doubts import Doubt, incomparability, inconsistency, uncertainty, uneven_outage
from labkit.results.ranking.focus import focus_of, groups_of
from labkit.results.ranking.measures import (
    DROPPED,
    DUPLICATES,
    TOTAL_TIME,
    WORKER_SECONDS,
    Count,
    Measure,
    group_measure,
    measures_of,
    tie_breakers_of,
)
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.unseen_work import is_unseen

DWARFING_FACTOR = 10  # times as many seconds as the gain, from which the cost leads a trade-off


class TradeOff(NamedTuple):
    """The ``leader`` beats the ``rival`` on ``gain``, and loses to it on ``cost``."""

    leader: Result
    rival: Result
    gain: Measure
    cost: Measure


class Standing(NamedTuple):
    """How results compare on a single measure.

    Attributes:
        leaders: The results that finished every task and that no other result beats, best first.
        doubt: Why the lab can't tell the leaders apart, unless they simply tie.
    """

    leaders: list[Result]
    doubt: Doubt | None

    @classmethod
    def of(cls, results: Sequence[Result], measure: Measure) -> Standing:
        """Rank the results on this measure alone. If they aren't comparable, nobody leads."""
        if doubt := incomparability(results):
            return cls([], doubt)
        complete = _rankable(results)
        leaders = sorted(measure.leaders(complete), key=measure.value)
        return cls(leaders, uncertainty(leaders, leaders, [measure]))


class Verdict:
    """The ranking of a comparison's results. Only strategies that finished every task are ranked.

    A strategy wins if no other beats it on any of ``measures``, even if it makes the busiest customers or the other
    classes wait longer. ``tie_breakers`` decide between several such strategies by the same rule. There is a trade-off
    if every strategy is beaten on some measure, if the winner did more tasks twice than a loser, or if a strategy
    shortened its waits by dropping tasks with a length limit or a TTL.

    Attributes:
        results: All results, in their original order.
        baseline: The result that the others are compared with, or None if there are no results.
        focus: What the strategies are judged on. See ``Comparison.focus``.
        groups: For the focus "class" or "key", the two groups of tasks whose waits are compared.
        measures: The measures that decide the ranking, most important first.
        tie_breakers: The measures that decide between strategies that tie on all of ``measures``.
        complete: The results that are ranked, because they finished every task.
        unseen: The results whose commands seem to acknowledge before the work, so that their times are unknown.
        incomplete: The results that didn't finish every task.
        doubt: Why the lab can't tell which strategy is better, in which case nobody wins. Otherwise, it is None.
        unfair: True if the doubt is that the runs aren't comparable, for example because of different faults.
        winners: The winning results. A tie has several.
        trade_off: The two results and two measures that form a trade-off, or None if there is no trade-off.
        shedding: The same as ``trade_off`` if its leader had shorter waits because it dropped tasks, or else None.
    """

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle and copy only the results, because the measures hold functions."""
        return type(self), (self.results,)

    def __init__(self, results: Sequence[Result]) -> None:
        self.results = list(results)
        chosen = [result for result in results if result.facts.conditions.baseline]
        self.baseline = next(iter([*chosen, *results]), None)
        self.focus = focus_of(results)
        self.groups = groups_of(results, self.focus)
        self.measures = measures_of(results, self.focus, self.groups)
        self.tie_breakers = tie_breakers_of(results)
        self.complete = _rankable(results)
        self.unseen = [result for result in results if result.complete and is_unseen(result)]
        self.incomplete = [result for result in results if not result.complete]
        self.doubt: Doubt | None = incomparability(results)
        self.unfair = self.doubt is not None
        self.winners: list[Result] = []
        self.trade_off: TradeOff | None = None
        if not self.unfair and self.unseen and len(self.complete) < 2:
            self.doubt = Doubt("acks", self.unseen)
        elif not self.unfair:
            self._rank()
        self.shedding = self._shedding()
        if self.shedding is not None:
            self.winners = []
            self.trade_off = self.shedding

    @property
    def all_measures(self) -> list[Measure]:
        """The usual measures, followed by the tie-breakers."""
        return [*self.measures, *self.tie_breakers]

    @property
    def deciding(self) -> Measure | None:
        """The most important measure on which the ranked results differ, or None if they tie on every measure."""
        for measure in self.all_measures:
            if len(measure.leaders(self.complete)) < len(self.complete):
                return measure
        return None

    @property
    def teams_differ(self) -> bool:
        """True if the strategies had different numbers of workers, or a scaler, so that time says little about cost."""
        is_scaled = any(result.facts.scaling is not None for result in self.results)
        return is_scaled or len({result.workers for result in self.results}) > 1

    @property
    def cheaper_rival(self) -> tuple[Result, Result] | None:
        """A leading result and the one with the fewest worker-seconds, if that one is cheaper by more than noise."""
        if self.unfair or not self.complete or not self.teams_differ:
            return None
        leaders = self.winners or [min(self.complete, key=TOTAL_TIME.value)]
        if self.trade_off is not None and self.trade_off.leader.complete:
            leaders = [self.trade_off.leader, *leaders]
        cheapest = min(self.complete, key=WORKER_SECONDS.value)
        for leader in self.baseline_first(leaders):
            if WORKER_SECONDS.seems_to_beat(cheapest, leader):
                return leader, cheapest
        return None

    @property
    def scaler_and_fixed_team(self) -> tuple[Result, Result] | None:
        """The best result with a scaler and the best one without, or None unless both kinds are ranked."""
        scaled = [result for result in self.complete if result.facts.scaling is not None]
        fixed = [result for result in self.complete if result.facts.scaling is None]
        if self.unfair or not scaled or not fixed:
            return None
        return self._best_of(scaled), self._best_of(fixed)

    @property
    def tail_wait(self) -> Measure:
        """The p95 wait of the favored group, or of all tasks if there is none."""
        return group_measure("p95", self.results, self.groups[0] if self.groups else None)

    def baseline_first(self, results: Sequence[Result]) -> list[Result]:
        """Return the results in their order, except that the baseline comes first."""
        return sorted(results, key=lambda result: result is not self.baseline)

    def advantage(self, result: Result, other: Result) -> Measure | None:
        """Return the most important measure on which the result beats the other, or None if there is none."""
        return next((measure for measure in self.all_measures if measure.beats(result, other)), None)

    def _best_of(self, results: list[Result]) -> Result:
        """Return the result that leads on the most important measures, or the cheapest of several such results."""
        for measure in self.measures:
            results = measure.leaders(results)
        return min(results, key=WORKER_SECONDS.value)

    def _shedding(self) -> TradeOff | None:
        """Return the trade-off if the only missing tasks were dropped by design, and that shortened the waits."""
        is_by_design = self.incomplete and all(result.sheds_load for result in self.incomplete)
        if not is_by_design or self.doubt or self.focus in ("safety", "order") or DUPLICATES in self.measures:
            return None
        timings = [measure for measure in self.measures if measure.quantity in ("wait", "finish")]
        gain = next(iter(timings), group_measure("p95", self.results, None))
        timed = [result for result in self.results if gain.group is None or gain.group.waits(result).count]
        rivals = self.baseline_first(self.winners) or sorted(timed, key=DROPPED.value)[:1]
        for rival, leader in product(rivals, sorted(timed, key=gain.value)):
            if leader.missing > rival.missing and gain.beats(leader, rival):
                return TradeOff(leader, rival, gain, DROPPED)
        return None

    def _rank(self) -> None:
        winners, trade_off = self._rank_on(self.measures, self.complete)
        if len(winners) > 1:
            winners, trade_off = self._rank_on(self.tie_breakers, winners)
        if trade_off := trade_off or self._price_in_duplicates(winners):
            winners = []
        leaders = [trade_off.leader] if trade_off else winners
        self.doubt = (
            uneven_outage(winners, self.complete, self.all_measures)
            or uncertainty(winners, self.complete, self.all_measures)
            or inconsistency(leaders, self.complete, self.all_measures)
        )
        if self.doubt is None:
            self.winners = winners
            self.trade_off = trade_off

    def _price_in_duplicates(self, winners: Sequence[Result]) -> TradeOff | None:
        """Return a trade-off if a winner did more tasks twice than a loser, even if the difference is small."""
        for loser, winner in product(sorted(self.complete, key=DUPLICATES.value), winners):
            cost = self.advantage(winner, loser)
            if cost and loser.done_twice < winner.done_twice and not loser.is_among(winners):
                return TradeOff(loser, winner, DUPLICATES, cost)
        return None

    def _rank_on(
        self, measures: Sequence[Measure], results: Sequence[Result]
    ) -> tuple[list[Result], TradeOff | None]:
        """Return the results that are beaten on none of the measures, or else a trade-off."""
        unbeaten = [
            result
            for result in results
            if not any(measure.beats(other, result) for measure, other in product(measures, results))
        ]
        if unbeaten or not results:
            return unbeaten, None
        leaders = list(results)
        for measure in measures:
            leaders = measure.leaders(leaders)
        # Ties aren't transitive, so the leaders may not differ from their rivals by enough to state a trade-off.
        for leader in [*leaders, *results]:
            if trade_off := self._trade_off_of(leader, measures, results):
                return [], _larger_effect_first(trade_off)
        return leaders, None

    def _trade_off_of(
        self, leader: Result, measures: Sequence[Measure], results: Sequence[Result]
    ) -> TradeOff | None:
        """Return what the leader gains and pays: against the baseline if possible, or else against the best rival."""
        for position, gain in enumerate(measures):
            for cost in reversed(measures[position + 1 :]):
                rivals = [
                    rival for rival in results if gain.beats(leader, rival) and cost.beats(rival, leader)
                ]
                if self.baseline is not None and self.baseline.is_among(rivals):
                    return TradeOff(leader, self.baseline, gain, cost)
                if rivals:
                    return TradeOff(leader, gain.leaders(cost.leaders(rivals))[0], gain, cost)
        return None


def _rankable(results: Sequence[Result]) -> list[Result]:
    return [result for result in results if result.complete and result.total and not is_unseen(result)]


def _larger_effect_first(trade_off: TradeOff) -> TradeOff:
    """Return the trade-off from the rival's side if the time that it saves dwarfs the leader's gain."""
    leader, rival, gain, cost = trade_off
    if isinstance(gain, Count) or isinstance(cost, Count):
        return trade_off
    gained = gain.value(rival) - gain.value(leader)
    paid = cost.value(leader) - cost.value(rival)
    return TradeOff(rival, leader, cost, gain) if paid >= DWARFING_FACTOR * gained else trade_off
