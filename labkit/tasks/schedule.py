"""Compute how long a workload takes without a broker, to compare real runs with."""

import math
from collections.abc import Iterable, Sequence
from heapq import heapreplace
from itertools import accumulate, pairwise

from labkit.base import checks
from labkit.tasks.task import Task
from labkit.tasks.workloads import find_bursts


class Schedule:
    """The seconds until the last task is finished, by the way in which the tasks are shared out.

    ``workload``: tasks, or costs in dots, in the order of arrival; a task's ``delay`` counts.
    ``workers``: how many, or the speed of each. UsageError for an invalid value.
    """

    def __init__(
        self, workload: Iterable[Task | float], workers: int | Sequence[float], seconds_per_dot: float = 1.0
    ) -> None:
        self._speeds = checks.workers(workers)
        checks.number("seconds_per_dot", seconds_per_dot, above=0, unit="seconds")
        if not isinstance(workload, Iterable):
            raise checks.refused("workload", workload, "Pass a list of tasks, or a list of costs in dots.")
        tasks = [one if isinstance(one, Task) else Task("", b"", one) for one in workload]
        self._durations = [seconds_per_dot * checks.number("A cost", one.cost, unit="dots") for one in tasks]
        self._releases = list(accumulate(one.delay for one in tasks))

    def greedy(self) -> float:
        """Assign each task to the worker that is free first, as ``prefetch_count=1`` approximates."""
        free = [(0.0, worker) for worker in range(len(self._speeds))]
        for duration, release in zip(self._durations, self._releases, strict=True):
            since, worker = free[0]
            heapreplace(free, (max(since, release) + duration / self._speeds[worker], worker))
        return max(free)[0]

    def lower_bound(self) -> float:
        """Return a time that no schedule can beat; the best may need more."""
        durations, releases, speeds = self._durations, self._releases, sorted(self._speeds, reverse=True)
        if not durations:
            return 0.0
        together = math.fsum(speeds)
        bounds = [
            release + duration / speeds[0] for release, duration in zip(releases, durations, strict=True)
        ]
        # What arrives from a moment on is at best shared by all workers without a gap.
        rest = accumulate(reversed(durations))
        bounds += [release + work / together for release, work in zip(reversed(releases), rest, strict=True)]
        # The k largest tasks keep at most k workers busy, at best the fastest.
        sums = [0.0, *accumulate(sorted(durations, reverse=True))]
        bounds += [work / speed for work, speed in zip(sums[1:], accumulate(speeds), strict=False)]
        # Of j·n + 1 tasks, one worker does at least j + 1; at best the smallest of them, and the fastest worker.
        for each in range(1, (len(durations) - 1) // len(speeds) + 1):
            last = each * len(speeds) + 1
            bounds.append((sums[last] - sums[last - each - 1]) / speeds[0])
        return max(bounds)


def slot_speeds(speeds: Sequence[float], slots: Sequence[int]) -> list[float]:
    """Return the speed of each slot, in the order in which RabbitMQ fills them: one per worker in turn."""
    team = list(zip(speeds, slots, strict=True))
    return [speed for turn in range(max(slots)) for speed, count in team if turn < count]


def jain(values: Sequence[float]) -> float:
    """Return Jain's fairness index of the values: from 1/n (one has everything) to 1 (all are equal)."""
    largest = max(values)
    if largest == 0:
        return 1.0
    parts = [value / largest for value in values]  # so that tiny and huge values square safely
    return sum(parts) ** 2 / (len(parts) * sum(part * part for part in parts))


def bursts(workload: Sequence[Task], seconds_per_dot: float = 0.0) -> list[range]:
    """Return the indices of the tasks of each burst; none for a workload without pauses between bursts.

    With ``seconds_per_dot``, tasks that arrive more slowly than one worker can process them are no burst.
    """
    starts = find_bursts([task.delay for task in workload[1:]])
    groups = [range(*ends) for ends in pairwise([*starts, len(workload)])] if len(starts) > 1 else []

    def is_burst(group: range) -> bool:
        work = seconds_per_dot * sum(workload[place].cost for place in group)
        return work >= sum(workload[place].delay for place in group[1:])

    return list(filter(is_burst, groups)) if seconds_per_dot else groups
