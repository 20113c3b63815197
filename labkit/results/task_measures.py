"""Measure what happened to each task of a run: how long it waited, who finished it, and whether it was overtaken."""

from __future__ import annotations

import math
import statistics
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from labkit.ledger import Event, Kind
from labkit.results.run import Run
from labkit.tasks import Task


@dataclass(frozen=True)
class Waits:
    """How long a group of tasks waited before a worker started them. All values are 0 if none was started.

    Attributes:
        median: The median wait, in seconds.
        p95: The 95th percentile, in seconds.
        count: The number of tasks that were started.
    """

    median: float
    p95: float
    count: int

    @classmethod
    def from_seconds(cls, waits: Iterable[float]) -> Waits:
        """Summarize individual waits. The 95th percentile uses the nearest rank, so it is always an actual wait."""
        ordered = sorted(waits)
        if not ordered:
            return cls(0.0, 0.0, 0)
        return cls(statistics.median(ordered), ordered[math.ceil(0.95 * len(ordered)) - 1], len(ordered))


class TaskMeasures:
    """The tasks of one run in the order of publishing, with what was measured for each."""

    def __init__(self, run: Run) -> None:
        ledger = run.ledger
        published = _first_times(ledger.events({Kind.PUBLISHED}))
        task_ids = dict.fromkeys([*published, *ledger.task_ids()])
        self.tasks = [ledger.task(task_id) or Task(task_id, b"") for task_id in task_ids]
        # A backlog that was published before any worker connected only starts waiting then.
        first_connection = next((event.time for event in ledger.events({Kind.CONNECTED})), 0.0)
        begin = max(min(published.values(), default=0.0), first_connection)
        self._waited: dict[str, float] = {}
        self._group_waits: dict[object, Waits] = {}  # ranking asks for them again and again
        for span in ledger.spans():
            ready = max(published.get(span.task_id, begin), begin)
            self._waited.setdefault(span.task_id, max(0.0, span.started - ready))
        # Behind a tap, only the acknowledgement shows when a task was finished.
        foreign = {name for name, record in ledger.worker_records().items() if record.foreign}
        finishes = [
            event
            for event in ledger.events({Kind.FINISHED, Kind.ACKNOWLEDGED})
            if event.kind == Kind.FINISHED or event.worker in foreign
        ]
        self.out_of_order = _overtaken(self.tasks, _first_times(finishes))
        self.tasks_per_worker = dict.fromkeys(run.workers, 0)
        for event in finishes:
            if event.worker in self.tasks_per_worker:
                self.tasks_per_worker[event.worker] += 1

    def waits(self, tasks: Iterable[Task]) -> Waits:
        """Return the waits of those of these tasks that were started."""
        return Waits.from_seconds(self._waited[task.id] for task in tasks if task.id in self._waited)

    def waits_of_group(self, label_of: Callable[[Task], str], labels: frozenset[str]) -> Waits:
        """Return the waits of the tasks with one of these labels."""
        group = (label_of, labels)
        if group not in self._group_waits:
            self._group_waits[group] = self.waits(task for task in self.tasks if label_of(task) in labels)
        return self._group_waits[group]

    def waits_by(self, label_of: Callable[[Task], str]) -> dict[str, Waits]:
        """Return the waits by label, in order of first appearance, without the tasks whose label is empty."""
        groups = grouped(self.tasks, label_of)
        return {label: self.waits(tasks) for label, tasks in groups.items() if label}


def grouped(tasks: Iterable[Task], label_of: Callable[[Task], str]) -> dict[str, list[Task]]:
    """Return the tasks by label, in order of first appearance."""
    groups: dict[str, list[Task]] = {}
    for task in tasks:
        groups.setdefault(label_of(task), []).append(task)
    return groups


def _first_times(events: Iterable[Event]) -> dict[str, float]:
    times: dict[str, float] = {}
    for event in events:
        if event.task_id is not None:
            times.setdefault(event.task_id, event.time)
    return times


def _overtaken(tasks: list[Task], finished: dict[str, float]) -> frozenset[str]:
    """Return the ids of the tasks that finished after a later task with the same key had finished."""
    overtaken = set()
    earliest_later_finish: dict[str, float] = {}
    for task in reversed(tasks):
        if not task.key or task.id not in finished:
            continue
        if finished[task.id] > earliest_later_finish.get(task.key, math.inf):
            overtaken.add(task.id)
        else:
            earliest_later_finish[task.key] = finished[task.id]
    return frozenset(overtaken)
