"""Measure how long a queue had no leader, as its publishers felt it."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace
from itertools import groupby, pairwise

from labkit.errors import UsageError
from labkit.ledger import Kind
from labkit.ledger.lab_actions import Action
from labkit.loads import Sample
from labkit.results.one_run.run import Run

SAMPLE_DELAY = 2  # seconds that the broker may take to report another leader


@dataclass(frozen=True)
class LeaderTerm:
    """A time in which one ``node`` led, from ``since`` on.

    ``term`` is Raft's number for it, ``committed`` how far its log had come; both are 0 if the broker does not say.
    https://www.rabbitmq.com/docs/quorum-queues#leader-election
    """

    since: float
    node: str
    term: int = 0
    committed: int = 0


@dataclass(frozen=True)
class Failover:
    """The longest time without a confirm when the leader changed, in seconds since the ledger began, and the leaders.

    If the leader did not change, it is the longest time of all.
    """

    began: float
    ended: float
    terms: tuple[LeaderTerm, ...]

    @property
    def gap(self) -> float:
        """Its length in seconds."""
        return self.ended - self.began

    @classmethod
    def of(cls, run: Run) -> Failover:
        """Return the failover of a run; UsageError if fewer than two messages were confirmed."""
        confirmed = [event.time for event in run.ledger.events({Kind.CONFIRMED})]
        if len(confirmed) < 2:
            raise UsageError(
                "There is no failover to measure, because fewer than two messages were confirmed in this run.",
                do="Run the experiment again with publisher confirms.",
            )
        terms, pauses = _leader_terms(run.loads.samples), list(pairwise(confirmed))
        kills = [action.time for action in run.ledger.actions if action.what is Action.KILL_NODE]
        elections = [_election(before, after, kills) for before, after in pairwise(terms)]
        near = [pause for pause in pauses if any(_overlap(pause, election) for election in elections)]
        began, ended = max(near or pauses, key=lambda pause: pause[1] - pause[0])
        for number, election in enumerate(elections, 1):
            # The first confirm shows the new leader sooner than a sample.
            if _overlap((began, ended), election):
                terms[number] = replace(terms[number], since=ended)
        return cls(began, ended, tuple(terms))


def _election(before: LeaderTerm, after: LeaderTerm, kills: Iterable[float]) -> tuple[float, float]:
    """Return the earliest and the latest time at which the leader may have changed."""
    earliest = after.since - SAMPLE_DELAY
    # A busy broker can take longer to report the new leader.
    for kill in kills:
        if before.since < kill < earliest:
            earliest = kill
    return earliest, after.since


def _overlap(first: tuple[float, float], second: tuple[float, float]) -> bool:
    return first[0] < second[1] and second[0] < first[1]


def _leader_terms(samples: Iterable[Sample]) -> list[LeaderTerm]:
    """Return the leaders in their order. A term has one leader: a sample with a later term came after the next one."""
    found: list[LeaderTerm] = []
    next_term = math.inf
    groups = [(node, list(group)) for node, group in groupby(samples, lambda sample: sample.leader)]
    for node, group in reversed(groups):
        if node:
            logs = [(sample.term, sample.committed) for sample in group if 0 < sample.term < next_term]
            found.append(LeaderTerm(group[0].time, node, *max(logs, default=(0, 0))))
            next_term = found[-1].term or next_term
    return found[::-1]
