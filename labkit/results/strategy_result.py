"""Measure how one strategy did a workload."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from operator import attrgetter
from typing import Any

from labkit.ledger import Kind
from labkit.results.run import Run
from labkit.results.task_measures import TaskMeasures, Waits

TIMING_ERROR = 0.01  # share of a time by which clocks and sleeps may be wrong


@dataclass(frozen=True)
class Result:
    """The measurements of one strategy; times in seconds, from when there was a task and a worker."""

    name: str  # the strategy's
    settings: Mapping[str, Any]  # the strategy's, as ``Strategy(**settings)`` takes them
    run: Run
    makespan: float  # until the last task was finished
    greedy: float  # calculated: each task goes to the first free worker
    bound: float  # calculated: no schedule can take less
    waiting_median: float  # from published to started, for half of the tasks at most
    waiting_95: float  # and for 95% of them
    spread: float  # Jain's index of the workers' busy seconds: 1 is even, 1/n if one of n did everything
    throughput: float  # tasks done per second
    published: int
    done: int
    redelivered: int
    done_twice: int
    lost: int
    workers: int = 0
    arrives: bool = False  # the tasks arrived over time, not all at once
    bursts: tuple[float, ...] = ()  # seconds from the first task of each burst to the end of its last
    too_short: int = 0  # tasks that are too short to be measured
    unpublished: int = 0  # tasks that the producer never published

    @classmethod
    def from_run(cls, run: Run) -> Result:
        """Return what a run shows without its strategy: everything except the calculated schedules and bursts."""
        measures = TaskMeasures(run)
        waits = measures.waits(measures.tasks)
        counts = run.counts
        makespan = run.makespan
        busy = list(run.ledger.busy_seconds().values())
        return cls(
            name=run.name,
            settings={},
            run=run,
            makespan=makespan,
            greedy=0.0,
            bound=0.0,
            waiting_median=waits.median,
            waiting_95=waits.p95,
            spread=sum(busy) ** 2 / (len(busy) * sum(time**2 for time in busy)) if any(busy) else 1.0,
            throughput=counts.done / makespan if makespan else 0.0,
            published=counts.published,
            unpublished=counts.unpublished,
            done=counts.done,
            redelivered=sum(1 for _ in run.ledger.events({Kind.REDELIVERED})),
            done_twice=counts.done_twice,
            lost=counts.lost,
            workers=len(run.workers),
            arrives=any(task.delay for task in measures.tasks),
        )

    def is_among(self, results: Iterable[Result]) -> bool:
        """Return True if this very result is one of them; two results may have equal names and numbers."""
        return any(self is result for result in results)

    @property
    def total(self) -> int:
        """The number of tasks, including those that were never published."""
        return self.published + self.unpublished

    @property
    def complete(self) -> bool:
        """True if every task was done."""
        return self.done == self.total

    @property
    def stranded(self) -> int:
        """The number of tasks that were still in a queue, or unacknowledged at a worker, when the run ended."""
        counts = self.run.counts
        return counts.waiting + counts.in_flight

    @cached_property
    def task_measures(self) -> TaskMeasures:
        """What was measured for each task."""
        return TaskMeasures(self.run)

    @cached_property
    def waits_by_class(self) -> dict[str, Waits]:
        """How long the tasks of each class waited; empty if the tasks have no classes."""
        return self.task_measures.waits_by(attrgetter("task_class"))

    @cached_property
    def waits_by_key(self) -> dict[str, Waits]:
        """How long the tasks of each customer or account waited; empty if the tasks have no keys."""
        return self.task_measures.waits_by(attrgetter("key"))

    @property
    def out_of_order(self) -> int:
        """The number of tasks that finished after a later task with the same key had finished."""
        return len(self.task_measures.out_of_order)

    @property
    def tasks_per_worker(self) -> dict[str, int]:
        """How many tasks each worker finished, including the workers that finished none."""
        return dict(self.task_measures.tasks_per_worker)

    @property
    def ratio(self) -> float | None:
        """The makespan divided by the greedy schedule's; None for tasks without cost."""
        return self.makespan / self.greedy if self.greedy else None

    @property
    def bound_ratio(self) -> float | None:
        """The makespan divided by the lower bound.

        None for tasks without cost, after a fault, or if not all were done. None as well if the run took less than the
        bound: then a worker became faster during the run, and the bound is wrong.
        """
        if self.run.about.get("faults"):  # the bound assumes that the team never changes
            return None
        if not self.bound or not self.complete or self.makespan < self.bound * (1 - TIMING_ERROR):
            return None
        return max(1.0, self.makespan / self.bound)
