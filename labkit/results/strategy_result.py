"""Measure how one strategy did a workload."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from labkit.results.run import Run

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
    waiting_95: float  # and for 95 % of them
    spread: float  # Jain's index of the workers' busy seconds: 1 is even, 1/n if one of n did everything
    throughput: float  # tasks done a second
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

    @property
    def total(self) -> int:
        """The number of tasks, including those that were never published."""
        return self.published + self.unpublished

    @property
    def ratio(self) -> float | None:
        """The makespan divided by the greedy schedule's; None for tasks without cost."""
        return self.makespan / self.greedy if self.greedy else None

    @property
    def bound_ratio(self) -> float | None:
        """The makespan divided by the lower bound.

        None for tasks without cost, or if not all were done. None as well if the run took less than the bound: then a
        worker became faster during the run, and the bound is wrong.
        """
        if not self.bound or self.done < self.total or self.makespan < self.bound * (1 - TIMING_ERROR):
            return None
        return max(1.0, self.makespan / self.bound)
