"""Measure what a run cost: how many workers ran for how long, and how much of their work was cut short.

Times count from the start of the run. Get a fact with ``facts.once(worker_seconds)``, so that it's computed only once.
"""

import math
from collections import Counter
from collections.abc import Iterator
from operator import attrgetter
from typing import NamedTuple

from labkit.ledger import Kind, Span
from labkit.ledger.connections import ConnectionTimes
from labkit.results.run_facts.facts import RunFacts

# How an attempt ends if its worker doesn't get to finish it
UNANSWERED = "unanswered"
CUT_SHORT = ("crashed", "stopped", UNANSWERED)
SAME_MOMENT = 0.01  # seconds
EXIT_TIME = 0.25  # seconds that a program may take from its last answer until it has closed its connection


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
    """Return the attempts that ended because their worker was killed, crashed or exited."""
    if facts.conditions.simulated:
        return []
    unfinished = [attempt for attempt in facts.attempts if attempt.how in CUT_SHORT]
    attempts = [attempt for attempt in unfinished if attempt.how != UNANSWERED]
    for worker in {attempt.worker for attempt in unfinished if attempt.how == UNANSWERED}:
        attempts += _held_at_exit(facts, worker)
    return sorted(attempts, key=attrgetter("ended", "started"))


def _held_at_exit(facts: RunFacts, worker: str) -> Iterator[Span]:
    """Yield the attempts that a worker whose work is hidden was probably in the middle of, each time it exited."""
    own = [attempt for attempt in facts.attempts if attempt.worker == worker and attempt.lane is not None]
    slots = facts.conditions.slots_of(worker)
    for ending in facts.connections[worker].disconnects if worker in facts.connections else ():
        held = [
            attempt
            for attempt in own
            if attempt.how == UNANSWERED and abs(attempt.ended - ending.time) < SAME_MOMENT
        ]
        if ending.kind is Kind.STOPPED:
            # A worker that leaves after its task may have received the next one, without starting on it.
            answers = [attempt.ended for attempt in own if attempt.how != UNANSWERED]
            last_answer = max((time for time in answers if time <= ending.time), default=-math.inf)
            held = [
                attempt for attempt in held if ending.time - max(attempt.started, last_answer) > EXIT_TIME
            ]
        if ending.kind is not Kind.DISCONNECTED:
            yield from held[:slots]


def scaler_interruptions(facts: RunFacts) -> list[Span]:
    """Return those of the ``interruptions`` whose worker the scaler was removing."""
    scaling = facts.scaling
    if scaling is None:
        return []
    return [
        attempt for attempt in facts.once(interruptions) if scaling.removed(attempt.worker, attempt.ended)
    ]
