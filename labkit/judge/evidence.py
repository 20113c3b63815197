"""Count what happened to the tasks of a trial, and find those that were acknowledged without the work."""

from __future__ import annotations

import statistics
from collections.abc import Sequence

from labkit.judge.task_log import TriedTask

MEASURABLE = 0.3  # seconds that a task must take at least to say that its acknowledgement came too early


def counts(tasks: Sequence[TriedTask]) -> dict[str, int]:
    """Return how many tasks there were and were acknowledged, and other counts that are not 0."""
    found = {
        "tasks": len(tasks),
        "acknowledged": sum(task.acknowledged for task in tasks),
        "redelivered": sum(len(task.deliveries) > 1 for task in tasks),
        "acknowledged automatically": sum(any(each.automatic for each in task.deliveries) for task in tasks),
        "rejected": sum(task.rejected for task in tasks),
        "not finished": sum(not task.finished for task in tasks),
    }
    return {name: count for name, count in found.items() if count or (tasks and name == "acknowledged")}


def acknowledged_undone(tasks: Sequence[TriedTask]) -> list[TriedTask]:
    """Return the tasks that were acknowledged, though no program had the time to do them.

    One that does not say how long it takes is compared with the others, if it was delivered again.
    """
    done = [task for task in tasks if task.acknowledged and not task.task.fails]
    times = [each.deliveries[0].seconds for each in done if len(each.deliveries) == 1]
    usual = statistics.median(times or [0.0])

    def expected(task: TriedTask) -> float:
        unknown = usual if len(task.deliveries) > 1 else 0.0
        return unknown if task.task.seconds is None else task.task.seconds

    return [each for each in done if expected(each) >= MEASURABLE and not each.may_be_done(expected(each))]
