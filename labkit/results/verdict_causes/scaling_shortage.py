"""Account for the workers that an autoscaler lacked while tasks were waiting in its queue."""

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import pairwise

from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.scaling import Reading, ScalerSettings, Scaling
from labkit.results.run_facts.worker_activity import slots_used


class Reason(Enum):
    """Why a worker was missing."""

    STARTUP = auto()  # The scaler had asked for it, but it hadn't connected yet.
    UNCOUNTED = auto()  # The scaler would have asked for it if it counted running tasks.
    LAG = auto()  # The scaler would have asked for it if its counts had been up to date.
    TARGET = auto()  # The scaler's target didn't call for it.
    MAXIMUM = auto()  # It would have exceeded ``max_workers``.
    OTHER = auto()


@dataclass
class Shortage:
    """For how long tasks were queued, and how many workers were missing then.

    Attributes:
        queued_seconds: For how long any task was in the queue.
        moments: The length of each such period, with the number of missing workers by reason.
    """

    queued_seconds: float = 0.0
    moments: list[tuple[float, Counter[Reason]]] = field(default_factory=list)

    def seconds(self, reasons: Collection[Reason]) -> float:
        """Return for how long a worker was missing for any of these reasons."""
        return sum(seconds for seconds, workers in self.moments if any(workers[reason] for reason in reasons))

    def missing(self, reasons: Collection[Reason]) -> float:
        """Return the worker-seconds that were missing for these reasons."""
        return sum(seconds * workers[reason] for seconds, workers in self.moments for reason in reasons)


def slots_per_worker(facts: RunFacts) -> int:
    """Return the most tasks that any worker processed at the same time. A prefetch limit can leave slots unused."""
    return max((slots_used(facts, worker) for worker in facts.workers), default=1)


def shortage(facts: RunFacts, most_slots: float = math.inf) -> Shortage:
    """Return the workers that a scaler lacked to start every queued task, up to ``most_slots``."""
    lack = Shortage()
    settings = ScalerSettings.of(facts.conditions.strategy)
    if facts.scaling is None or settings is None or not facts.waits_are_known:
        return lack
    slots = slots_per_worker(facts)
    changes: defaultdict[float, Counter[str]] = defaultdict(Counter)
    for what, begin, end in _periods(facts, facts.scaling):
        if begin < end:
            changes[begin][what] += 1
            changes[end][what] -= 1
    times = sorted({*changes, *(reading.time for reading in facts.scaling.readings)})
    state: Counter[str] = Counter()
    for begin, end in pairwise(times):
        state.update(changes[begin])
        if not state["queued"]:
            continue
        useful_slots = min(state["queued"] + min(state["running"], state["connected"] * slots), most_slots)
        reading = facts.scaling.reading_at(begin)
        lack.queued_seconds += end - begin
        lack.moments.append(
            (end - begin, _missing(settings, state, reading, math.ceil(useful_slots / slots)))
        )
    return lack


def _periods(facts: RunFacts, scaling: Scaling) -> Iterator[tuple[str, float, float]]:
    """Yield when each task was "queued" and "running", and when each worker was "requested" and "connected"."""
    for task_id, attempt in facts.first_attempts.items():
        yield "queued", facts.times.ready[task_id], attempt.delivered
    for attempt in facts.attempts:
        yield "running", attempt.started, attempt.ended
    for shift in scaling.shifts:
        yield "requested", shift.requested, min(shift.dismissed, shift.left)
    for worker, times in facts.connections.items():
        for begin, end in times.connected:
            # The first workers connect before the scaler takes charge of them.
            current = scaling.shift_at(worker, max(begin, 0.0))
            yield "connected", begin, end if current is None else min(end, current.dismissed)


def _missing(
    settings: ScalerSettings, state: Counter[str], reading: Reading | None, needed: int
) -> Counter[Reason]:
    """Return how many of the ``needed`` workers were missing for each reason."""
    # Each entry is the size that the team would have had without that reason and the ones before it.
    sizes = [(Reason.STARTUP, state["requested"])]
    if reading is not None:
        sizes.append((Reason.OTHER, reading.workers))
        if settings.counts_only_ready and reading.ready is not None:
            running = min(reading.unacknowledged or 0, state["running"])
            sizes.append((Reason.UNCOUNTED, settings.wanted(reading.ready + running)))
    counted = state["queued"] if settings.counts_only_ready else state["queued"] + state["running"]
    sizes.append((Reason.LAG, settings.wanted(counted)))
    sizes.append((Reason.OTHER, settings.wanted(state["queued"] + state["running"])))
    sizes.append((Reason.TARGET, settings.max_workers))
    sizes.append((Reason.MAXIMUM, needed))
    missing: Counter[Reason] = Counter()
    size = state["connected"]
    for reason, larger in sizes:
        added = max(0, min(larger, needed) - size)
        missing[reason] += added
        size += added
    return missing
