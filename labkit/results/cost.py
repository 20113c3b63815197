"""Measure what a run cost: how many workers ran for how long, and how much of their work was cut short.

Times count from the start of the run. Get a fact with ``facts.once(worker_seconds)``, so that it's computed only once.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from labkit.ledger import Kind, Span
from labkit.ledger.connections import ConnectionTimes
from labkit.results.facts import RunFacts

# How an attempt ends if its worker doesn't get to finish it
CUT_SHORT = ("crashed", "stopped", "unanswered")


class RunningPeriod(NamedTuple):
    """A time in which a worker was running, whether it was starting, busy, idle, paused or reconnecting."""

    worker: str
    begin: float
    end: float


def end_of_run(facts: RunFacts) -> float:
    """Return when the last task finished or, if some never did, when the last attempt ended."""
    if facts.counts.done == facts.counts.total:
        return facts.times.total
    ends = [attempt.ended for attempt in facts.attempts if attempt.how not in ("running", "held")]
    return max([facts.times.total, *ends])


def running_periods(facts: RunFacts) -> list[RunningPeriod]:
    """Return the periods in which workers were running, between the start and the end of the run."""
    if facts.scaling is not None:
        periods = [RunningPeriod(shift.worker, shift.requested, shift.left) for shift in facts.scaling.shifts]
    else:
        periods = [period for name, times in facts.connections.items() for period in _lives(name, times)]
    end = facts.once(end_of_run)
    clipped = [
        RunningPeriod(period.worker, max(0.0, period.begin), min(end, period.end)) for period in periods
    ]
    return [period for period in clipped if period.begin < period.end]


def _lives(worker: str, times: ConnectionTimes) -> Iterator[RunningPeriod]:
    """Yield the time from a worker's first connection until it exited, for each worker that had this name."""
    exits = [ending.time for ending in times.disconnects if ending.kind is not Kind.DISCONNECTED]
    end = -math.inf
    for begin, _ in times.connected:
        if begin >= end:
            end = next((time for time in exits if time > begin), math.inf)
            yield RunningPeriod(worker, begin, end)


def team_sizes(facts: RunFacts) -> list[tuple[float, int]]:
    """Return each time at which the number of running workers changed, with the new number."""
    changes: Counter[float] = Counter()
    for period in facts.once(running_periods):
        changes[period.begin] += 1
        changes[period.end] -= 1
    sizes = []
    size = 0
    for time in sorted(changes):
        size += changes[time]
        sizes.append((time, size))
    return sizes


def worker_seconds(facts: RunFacts) -> float:
    """Return the time for which workers were running, summed over all workers."""
    return sum(period.end - period.begin for period in facts.once(running_periods))


def peak_workers(facts: RunFacts) -> int:
    """Return the largest number of workers that were running at the same time."""
    return max((size for _, size in facts.once(team_sizes)), default=0)


def interruptions(facts: RunFacts) -> list[Span]:
    """Return the attempts that ended because their worker was killed or crashed."""
    if facts.conditions.simulated:
        return []
    return [attempt for attempt in facts.attempts if attempt.how in CUT_SHORT and attempt.lane is not None]


def scaler_interruptions(facts: RunFacts) -> list[Span]:
    """Return those of the ``interruptions`` whose worker the scaler was removing."""
    scaling = facts.scaling
    if scaling is None:
        return []
    return [
        attempt for attempt in facts.once(interruptions) if scaling.removed(attempt.worker, attempt.ended)
    ]
