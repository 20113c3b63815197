"""Count what happened to the tasks of a trial, and find those that were skipped or may have been done twice."""

import statistics
from collections.abc import Sequence

from labkit.base.words import plural
from labkit.tools.judge.running.task_log import TAKEN_BACK, WHOLE_WORK, TaskDelivery, TriedTask

MEASURABLE = 0.3  # seconds that a task must take at least to say that its acknowledgement came too early


def counts(tasks: Sequence[TriedTask]) -> dict[str, int]:
    """Return how many tasks there were and were acknowledged, and other counts that are not 0."""
    found = {
        "tasks": len(tasks),
        "acknowledged": sum(task.acknowledged for task in tasks),
        "redelivered": sum(any(delivery.redelivered for delivery in task.deliveries) for task in tasks),
        "possibly done twice": len(possible_duplicates(tasks)),
        "acknowledged automatically": sum(any(each.automatic for each in task.deliveries) for task in tasks),
        "rejected": sum(task.rejected for task in tasks),
        "not finished": sum(not task.finished for task in tasks),
    }
    return {name: count for name, count in found.items() if count or (tasks and name == "acknowledged")}


def possible_duplicates(tasks: Sequence[TriedTask]) -> list[TriedTask]:
    """Return the good tasks that were done after an earlier delivery, on which a worker may also have worked."""

    def was_done_again(history: TriedTask) -> bool:
        # A worker that recognizes the task acknowledges it immediately.
        return history.acknowledged and history.answered_after >= (history.task.seconds or 0.0) / 2

    return [
        history
        for history in tasks
        if _interrupted(history) and was_done_again(history) and not history.task.fails
    ]


def sentence_on_duplicates(tasks: Sequence[TriedTask]) -> str:
    """Return how many tasks may have been done twice, entirely or in part; "" if none."""
    duplicates = possible_duplicates(tasks)
    if not duplicates:
        return ""

    def had_time(history: TriedTask, delivery: TaskDelivery) -> bool:
        exited = delivery.wire.ended
        return not exited or exited - delivery.time >= WHOLE_WORK * (history.task.seconds or 0.0)

    entirely = any(
        had_time(history, delivery) for history in duplicates for delivery in _interrupted(history)
    )
    subject = "One task was" if len(duplicates) == 1 else f"{plural(len(duplicates), 'task')} were"
    if entirely:
        return f"{subject} redelivered and may have run twice"
    return f"{subject} redelivered, so part of the work may have been repeated"


def _interrupted(history: TriedTask) -> list[TaskDelivery]:
    return [delivery for delivery in history.deliveries[:-1] if delivery.answer in (TAKEN_BACK, "requeue")]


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
