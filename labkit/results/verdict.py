"""Rank the strategies of a comparison: find the winners, or the trade-off that keeps there from being one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from labkit.results.circumstances import faults_were_unequal
from labkit.results.focus import focus_of, groups_of
from labkit.results.measures import Measure, measures_of
from labkit.results.strategy_result import Result


class TradeOff(NamedTuple):
    """The ``leader`` beats the ``rival`` on ``gain``, and loses to it on ``cost``."""

    leader: Result
    rival: Result
    gain: Measure
    cost: Measure


class Verdict:
    """The ranking of a comparison's results. Only strategies that finished every task are ranked.

    Attributes:
        results: All results, in their original order.
        focus: What the strategies are judged on. See ``Comparison.focus``.
        groups: For the focus "class" or "key", the two groups of tasks whose waits are compared.
        measures: The measures that decide the ranking, most important first.
        complete: The results that finished every task.
        incomplete: The results that didn't.
        unfair: True if the runs weren't hit by the same faults, in which case nobody wins.
        winners: The winning results. A tie has several.
        trade_off: The two results and two measures that form a trade-off, or None if there is no trade-off.
    """

    def __init__(self, results: Sequence[Result]) -> None:
        self.results = list(results)
        self.focus = focus_of(results)
        self.groups = groups_of(results, self.focus)
        self.measures = measures_of(results, self.focus)
        self.complete = [result for result in results if result.complete and result.total]
        self.incomplete = [result for result in results if not result.complete]
        self.unfair = faults_were_unequal(results)
        self.winners: list[Result] = []
        self.trade_off: TradeOff | None = None
        if self.complete and not self.unfair:
            self._rank()

    @property
    def deciding(self) -> Measure | None:
        """The most important measure on which the ranked results differ, or None if they tie on every measure."""
        for measure in self.measures if self.complete else ():
            if len(measure.leaders(self.complete)) < len(self.complete):
                return measure
        return None

    def _rank(self) -> None:
        self.winners = [result for result in self.complete if not self._is_beaten(result)]
        if self.winners:
            return
        leaders = self.complete
        for measure in self.measures:
            leaders = measure.leaders(leaders)
        # Ties aren't transitive, so the leaders may not differ from their rivals by enough to state a trade-off.
        for leader in [*leaders, *self.complete]:
            self.trade_off = self._trade_off_of(leader)
            if self.trade_off:
                return
        self.winners = leaders

    def _is_beaten(self, result: Result) -> bool:
        return any(measure.beats(other, result) for measure in self.measures for other in self.complete)

    def _trade_off_of(self, leader: Result) -> TradeOff | None:
        """Return what the leader gains and pays, against the best of the strategies that pay least."""
        for position, gain in enumerate(self.measures):
            for cost in reversed(self.measures[position + 1 :]):
                rivals = [
                    rival
                    for rival in cost.leaders(self.complete)
                    if gain.beats(leader, rival) and cost.beats(rival, leader)
                ]
                if rivals:
                    return TradeOff(leader, gain.leaders(rivals)[0], gain, cost)
        return None
