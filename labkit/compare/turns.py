"""Decide whether strategies would disturb each other if they ran at the same time."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain
from statistics import fmean

from labkit.base.words import duration
from labkit.tasks import Task

COMPUTING_KINDS = ("sum", "multiply")  # all other tasks spend their time asleep
MIN_TASK_SECONDS = 0.015  # on average; with less, handling the message is a noticeable part of a task
MAX_WORKERS = 64  # of all strategies together
MAX_TASKS_PER_SECOND = 1000  # of all strategies together


def reason_for_turns(
    tasks: Sequence[Task],
    teams: Sequence[Sequence[float]],
    seconds_per_dot: float,
    slots: Sequence[Sequence[int]] = (),
) -> str:
    """Return why strategies with these teams (the speeds of their workers) can't race; "" if they can.

    ``slots`` has the concurrency of each worker in each team. By default, every worker has one slot.
    """
    if any(task.kind in COMPUTING_KINDS for task in tasks):
        return "these tasks are CPU-bound, and a race would make the strategies compete for the CPU"
    workers = sum(map(len, teams))
    if workers > MAX_WORKERS:
        return f"a race would make {workers:,} workers compete for the CPU"
    average = fmean(task.cost for task in tasks) * seconds_per_dot
    if average / max(map(max, teams)) < MIN_TASK_SECONDS:
        size = f"are so short ({duration(average)})" if average else "involve so little work"
        return f"the tasks {size} that a race would make the strategies compete for the broker"
    speeds = list(chain.from_iterable(teams))
    counts = list(chain.from_iterable(slots)) or [1] * len(speeds)
    rate = sum(speed * count for speed, count in zip(speeds, counts, strict=True)) / average
    if rate > MAX_TASKS_PER_SECOND:
        return f"a race at a combined {rate:,.0f} tasks per second would make the strategies compete for the broker"
    return ""
