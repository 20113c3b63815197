"""Rank the strategies of a comparison: find the winners, or the doubt that keeps there from being any."""

from collections.abc import Sequence
from functools import cached_property

from labkit.results.ranking import doubts, rule
from labkit.results.ranking.doubts import Doubt
from labkit.results.ranking.focus import focus_of, groups_of, requested_deadline
from labkit.results.ranking.measures import LOOPING, Measure
from labkit.results.ranking.price import Price, largest_price
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.unseen_work import is_rankable
from labkit.results.run_facts.worker_activity import newcomers


class Verdict:
    """The ranking of a comparison's results.

    The strategies that leave the fewest tasks undone come first, and among them, the goal's number decides. Results
    within the margin of the best one tie.

    Attributes:
        results: All results, in their original order.
        baseline: The result that the others are compared with, or None if there are no results.
        focus: What the strategies are judged on. See ``Comparison.focus``.
        deadline: The time within which tasks should finish, in the workload's own seconds, or None.
        groups: For the focus "class" or "key", the favored tasks and the others.
        measures: The steps of the rule. Each one decides only between the results that tie on those before it.
        deciding: The last of those measures on which a result lost, or the last of all if none did.
        ranked: The results that are ranked.
        unseen: The results that can't be ranked, because the lab didn't see whether their work was done.
        complete: The ranked results that finished every task.
        incomplete: The results that didn't finish every task.
        doubt: Why the lab can't tell which strategy is better, in which case nobody wins. Otherwise, it is None.
        unfair: True if the doubt is that the runs aren't comparable, for example because of different faults.
        winners: The winning results. A tie has several.
        losers: The results that lost on ``deciding``, the best one first.
    """

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle and copy only the results, because the measures hold functions."""
        return type(self), (self.results,)

    def __init__(self, results: Sequence[Result]) -> None:
        self.results = list(results)
        chosen = [result for result in results if result.facts.conditions.baseline]
        self.baseline = next(iter([*chosen, *results]), None)
        self.focus = focus_of(results)
        self.deadline = requested_deadline(results)
        self.groups = groups_of(results, self.focus)
        self.measures = rule.steps_of(results, self.focus, next(iter(self.groups), None), self.deadline)
        self.ranked = [result for result in results if result.total and is_rankable(result)]
        self.unseen = [result for result in results if not is_rankable(result)]
        self.complete = [result for result in self.ranked if result.complete]
        self.incomplete = [result for result in results if not result.complete]

        self._rounds = rule.rounds(self.measures, self.ranked)
        leaders = self._rounds[-1]
        self.deciding = self.measures[-1]
        self.losers: list[Result] = []
        for measure, entrants in zip(self.measures, self._rounds, strict=False):
            if len(entrants) > len(leaders):
                self.deciding = measure
                self.losers = [result for result in entrants if not result.is_among(leaders)]
        self.losers.sort(key=self.deciding.value)

        self.doubt: Doubt | None = doubts.incomparability(results)
        self.unfair = self.doubt is not None
        self.doubt = self.doubt or self._doubt_about(leaders)
        has_winners = self.doubt is None and any(result.done for result in leaders)
        self.winners = leaders if has_winners else []

    @property
    def rival(self) -> Result | None:
        """The loser that the winners are compared with: the baseline, or else the runner-up. None if nobody lost."""
        if not self.winners or not self.losers:
            return None
        return self.baseline if self.baseline and self.baseline.is_among(self.losers) else self.losers[0]

    def after(self, measure: Measure) -> list[Result]:
        """Return the results that were still in the running after one of the ``measures``."""
        return self._rounds[self.measures.index(measure) + 1]

    @cached_property
    def price(self) -> Price | None:
        """The measure on which a winner falls furthest behind another strategy, or None if there is none."""
        return largest_price(self.winners, rule.leaders(LOOPING, self.ranked), self.groups)

    @property
    def teams_differ(self) -> bool:
        """True if the strategies had different numbers of workers, or a scaler, so that time says little about cost."""
        is_scaled = any(result.facts.scaling is not None for result in self.results)
        # A worker that joins is offered to every strategy, even if one has no use for it.
        sizes = {result.workers - len(newcomers(result.facts)) for result in self.results}
        return is_scaled or len(sizes) > 1

    def _doubt_about(self, leaders: Sequence[Result]) -> Doubt | None:
        if self.unseen and len(self.ranked) < 2:
            return Doubt("acks", self.unseen)
        return (
            doubts.uneven_outage(leaders, self.losers, self.deciding)
            or doubts.distortion(leaders, self.ranked, self.measures)
            or doubts.inconsistency(leaders, self.losers, self.deciding)
        )
