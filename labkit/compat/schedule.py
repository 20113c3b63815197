"""What notebooks of the first release import as ``labkit.schedule``: schedules on paper, to compare real runs with."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import accumulate

from labkit.base import checks
from labkit.tasks import Task
from labkit.tasks.schedule import Schedule as Times
from labkit.tasks.schedule import jain as jain


@dataclass(frozen=True)
class Share:
    """The tasks of one worker."""

    tasks: tuple[int, ...]  # indices in the workload
    busy: float  # seconds at work
    finish: float  # seconds after the start; 0 if it has nothing to do


@dataclass(frozen=True)
class Schedule:
    """Which worker does which tasks, and how long that takes."""

    shares: tuple[Share, ...]

    @property
    def makespan(self) -> float:
        """Seconds until the last task is finished."""
        return max(share.finish for share in self.shares)

    @property
    def jain(self) -> float:
        """Jain's index of the busy seconds: 1 when all are equally busy, 1/n when one does everything."""
        return jain([share.busy for share in self.shares])

    @property
    def max_over_mean(self) -> float:
        """How many times the mean the busiest worker is busy: 1 when all are equally busy."""
        return max_over_mean([share.busy for share in self.shares])


def max_over_mean(values: Sequence[float]) -> float:
    """Return the largest value divided by the mean: from 1 (all are equal) to n (one has everything)."""
    return max(values) * len(values) / sum(values) if any(values) else 1.0


def greedy(
    workload: Iterable[Task | float], workers: int | Sequence[float], *, seconds_per_dot: float = 1.0
) -> Schedule:
    """Assign each task to the worker that is free first. Arguments as ``tasks.schedule.Schedule``."""
    return _assign(workload, workers, seconds_per_dot, lambda index, free: free.index(min(free)))


def round_robin(
    workload: Iterable[Task | float], workers: int | Sequence[float], *, seconds_per_dot: float = 1.0
) -> Schedule:
    """Assign the tasks strictly in turn, also to busy workers. Arguments as ``tasks.schedule.Schedule``."""
    return _assign(workload, workers, seconds_per_dot, lambda index, free: index % len(free))


def lower_bound(
    workload: Iterable[Task | float], workers: int | Sequence[float], *, seconds_per_dot: float = 1.0
) -> float:
    """Return the seconds that any schedule needs at least."""
    return Times(workload, workers, seconds_per_dot).lower_bound()


def _assign(
    workload: Iterable[Task | float],
    workers: int | Sequence[float],
    seconds_per_dot: float,
    choose: Callable[
        [int, list[float]], int
    ],  # (a task's index, when each worker is free) -> a worker's index
) -> Schedule:
    workload, speeds = list(workload), checks.workers(workers)
    Times(workload, workers, seconds_per_dot)  # refuses invalid values
    tasks = [one if isinstance(one, Task) else Task("", b"", one) for one in workload]
    free, busy = [0.0] * len(speeds), [0.0] * len(speeds)
    assigned: list[list[int]] = [[] for _ in speeds]
    for index, (task, release) in enumerate(
        zip(tasks, accumulate(task.delay for task in tasks), strict=True)
    ):
        worker = choose(index, free)
        seconds = task.cost * seconds_per_dot / speeds[worker]
        free[worker] = max(free[worker], release) + seconds
        busy[worker] += seconds
        assigned[worker].append(index)
    return Schedule(tuple(map(Share, map(tuple, assigned), busy, free)))
