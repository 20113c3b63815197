"""Replay a run without overhead, to show how much of each time is due to the computer rather than the strategy.

Overhead is whatever the workload and the strategy don't call for: late publishing, tasks that overrun, and the time
that a message needs to reach a free worker.
"""

from bisect import bisect_left
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from labkit.ledger import Span
from labkit.results.run_facts.slot_use import SlotFinder
from labkit.results.run_facts.task_measures import TaskTimes

COMPLETED = ("finished", "acknowledged")  # how an attempt ends if it finishes its task


@dataclass(frozen=True)
class PlannedTimes:
    """The times that a run was meant to have, in seconds.

    Attributes:
        arrivals: When each task was due, by task ID.
        work: How long each task takes at speed 1, by task ID, if that is known.
        speeds: The speed of each worker, by name, if it is known and never changed.
        pauses: How long each worker may need to fetch a task, because of network latency or polling.
        disruptions: When workers connected, left, paused or resumed, in order.
        pools: The names of the workers that have more than one slot.
    """

    arrivals: Mapping[str, float]
    work: Mapping[str, float]
    speeds: Mapping[str, float]
    pauses: Mapping[str, float]
    disruptions: Sequence[float]
    pools: Collection[str] = ()

    def duration(self, attempt: Span) -> float | None:
        """Return how long an attempt should have taken, or None if that is unknown."""
        if attempt.task_id not in self.work or attempt.worker not in self.speeds:
            return None
        if self.is_disrupted(attempt.started, attempt.ended):
            return None
        return self.work[attempt.task_id] / self.speeds[attempt.worker]

    def is_disrupted(self, begin: float, end: float) -> bool:
        """Return True if a worker connected, left, paused or resumed between these times."""
        position = bisect_left(self.disruptions, begin)
        return position < len(self.disruptions) and self.disruptions[position] <= end


def without_overhead(times: TaskTimes, attempts: Sequence[Span], plan: PlannedTimes) -> TaskTimes:
    """Return the times of a replay in which each worker makes the same attempts in the same order, as planned."""
    ready = {task_id: min(time, plan.arrivals[task_id]) for task_id, time in times.ready.items()}
    started: dict[str, float] = {}
    finished: dict[str, float] = {}
    total = 0.0
    # When each slot of each worker became free: in the run, and in the replay
    free: dict[tuple[str, int | None], tuple[float, float]] = {}
    finders = {name: SlotFinder() for name in plan.pools}
    for attempt in attempts:
        task_id = attempt.task_id
        slot = (attempt.worker, attempt.lane)
        if attempt.worker in finders and attempt.lane is not None:
            slot = (attempt.worker, finders[attempt.worker].slot_of(attempt))
        free_in_run, free_in_replay = free.get(slot, (0.0, 0.0))
        could_start = max(free_in_run, times.ready[task_id])
        start = max(free_in_replay, ready[task_id])
        if task_id in started or plan.is_disrupted(could_start, attempt.started):
            # It was waiting for a fault or a retry, which wouldn't have come any sooner.
            start = max(start, attempt.started)
        else:
            start += min(max(0.0, attempt.started - could_start), plan.pauses[attempt.worker])
        seconds = attempt.ended - attempt.started
        if (planned := plan.duration(attempt)) is not None:
            seconds = min(seconds, planned)
        end = start + seconds
        free[slot] = (attempt.ended, end)
        started.setdefault(task_id, start)
        if task_id in times.finished and attempt.how in (*COMPLETED, "held"):
            finished.setdefault(task_id, end)
            total = max(total, end)
    return TaskTimes(ready, started, finished, total, times.burst_tasks)


def overhead_text(seconds: float) -> str:
    """Return the model's overhead as a phrase, such as "0.8 ms of overhead per delivery"."""
    return f"{seconds * 1000:,g} ms of overhead per delivery" if seconds else "no overhead per delivery"
