"""Turn the times at which tasks were ready, started and finished into waits, totals and percentiles."""

import math
import statistics
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from labkit.tasks import Task


@dataclass(frozen=True)
class Waits:
    """How long a group of tasks waited before a worker started them. All values are 0 if none was started.

    Attributes:
        median: The median wait, in seconds.
        p95: The 95th percentile, in seconds.
        count: The number of tasks that were started.
        longest: The longest wait, in seconds.
        mean: The average wait, in seconds.
        p99: The 99th percentile, in seconds.
    """

    median: float
    p95: float
    count: int
    # Programs compare a result with Waits(median, p95, count).
    longest: float = field(default=0.0, compare=False)
    mean: float = field(default=0.0, compare=False)
    p99: float = field(default=0.0, compare=False)

    @classmethod
    def from_seconds(cls, waits: Iterable[float]) -> Waits:
        """Summarize individual waits. The percentiles use the nearest rank, so they are always actual waits."""
        ordered = sorted(waits)
        if not ordered:
            return cls(0.0, 0.0, 0)
        count = len(ordered)
        p95 = ordered[nearest_rank(95, count)]
        p99 = ordered[nearest_rank(99, count)]
        return cls(statistics.median(ordered), p95, count, ordered[-1], statistics.fmean(ordered), p99)


def nearest_rank(percent: int, count: int) -> int:
    """Return the index of a percentile among this many sorted values."""
    return math.ceil(percent * count / 100) - 1


@dataclass(frozen=True)
class TaskTimes:
    """When each task was ready, first started and first finished: by task ID, in seconds since the run started.

    ``total`` is when the last attempt finished, and ``burst_tasks`` has the task IDs of each burst.
    """

    ready: Mapping[str, float]
    started: Mapping[str, float]
    finished: Mapping[str, float]
    total: float
    burst_tasks: Sequence[Sequence[str]]
    # Ranking asks for the same groups again and again.
    _summaries: dict[object, Waits] = field(default_factory=dict, compare=False, repr=False)

    @cached_property
    def waited(self) -> dict[str, float]:
        """The time from publishing until the first start, for each task that was started."""
        return self._since_ready(self.started)

    @cached_property
    def took(self) -> dict[str, float]:
        """The time from publishing to finishing, for each task that was finished."""
        return self._since_ready(self.finished)

    def waits(self, task_ids: frozenset[str] | None = None) -> Waits:
        """Summarize the waits of these tasks, or of all tasks."""
        return self._summary("waited", self.waited, task_ids)

    def times_to_finish(self, task_ids: frozenset[str] | None = None) -> Waits:
        """Summarize the times from publishing to finishing of these tasks, or of all tasks."""
        return self._summary("took", self.took, task_ids)

    @cached_property
    def bursts(self) -> tuple[float, ...]:
        """For each burst of which a task finished, the time from its first task until its last one finished."""
        times = []
        for task_ids in self.burst_tasks:
            if ends := [self.finished[task_id] for task_id in task_ids if task_id in self.finished]:
                times.append(max(ends) - self.ready[task_ids[0]])
        return tuple(times)

    def _since_ready(self, times: Mapping[str, float]) -> dict[str, float]:
        return {task_id: max(0.0, time - self.ready[task_id]) for task_id, time in times.items()}

    def _summary(self, name: str, times: Mapping[str, float], task_ids: frozenset[str] | None) -> Waits:
        if (name, task_ids) not in self._summaries:
            chosen = times.keys() if task_ids is None else times.keys() & task_ids
            self._summaries[name, task_ids] = Waits.from_seconds(times[task_id] for task_id in chosen)
        return self._summaries[name, task_ids]


def grouped(tasks: Iterable[Task], label_of: Callable[[Task], str]) -> dict[str, list[Task]]:
    """Return the tasks by label, in order of first appearance."""
    groups: dict[str, list[Task]] = {}
    for task in tasks:
        groups.setdefault(label_of(task), []).append(task)
    return groups


def overtakers(tasks: Sequence[Task], finished: Mapping[str, float]) -> dict[str, str]:
    """Return, for each task that finished out of order, the later task with the same key that finished first."""
    overtaken = {}
    first_to_finish: dict[str, str] = {}  # of the later tasks, by key
    for task in reversed(tasks):
        if not task.key or task.id not in finished:
            continue
        rival = first_to_finish.get(task.key)
        if rival is not None and finished[task.id] > finished[rival]:
            overtaken[task.id] = rival
        else:
            first_to_finish[task.key] = task.id
    return overtaken
