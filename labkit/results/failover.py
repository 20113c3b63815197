"""Measure how long a queue had no leader, as its publishers felt it."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace
from itertools import groupby, pairwise

from labkit.errors import UsageError
from labkit.ledger import Kind
from labkit.loads import Sample
from labkit.results.run import Run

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
        changes = [term.since for term in terms[1:]]
        near = [pause for pause in pauses if any(pause[0] < at < pause[1] + SAMPLE_DELAY for at in changes)]
        began, ended = max(near or pauses, key=lambda pause: pause[1] - pause[0])
        for number, term in enumerate(terms[1:], 1):
            if began < term.since < ended + SAMPLE_DELAY:  # the first confirm shows it sooner than a sample
                terms[number] = replace(term, since=ended)
        return cls(began, ended, tuple(terms))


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
