"""Check the shares of a workload's tasks that fail, and choose those tasks."""

import math
from collections.abc import Sequence
from random import Random
from typing import NamedTuple

from labkit.base import checks
from labkit.base.words import plural
from labkit.errors import UsageError
from labkit.tasks import Task

SEED = 1


class FailingTasks(NamedTuple):
    """The IDs of the tasks that fail at their first attempt, and of those that fail at every attempt."""

    once: frozenset[str] = frozenset()
    always: frozenset[str] = frozenset()

    @property
    def setting(self) -> str:
        """The name of an argument that makes tasks fail, or "" if no task does."""
        if self.once:
            return "fail_once"
        return "fail_always" if self.always else ""

    def text(self) -> str:
        """Return a sentence such as "6 tasks fail once, and 1 always fails", or "" if no task fails."""
        once = len(self.once)
        always = len(self.always)
        fail_once = f"{plural(once, 'task fails', 'tasks fail')} once"
        if once and always:
            return f"{fail_once}, and {plural(always, 'always fails', 'always fail')}"
        if always:
            return f"{plural(always, 'task always fails', 'tasks always fail')}"
        return fail_once if once else ""


def check_shares(fail_once: float, fail_always: float) -> None:
    """Raise UsageError unless both are shares from 0 to 1 that add up to 1 at most."""
    for name, share in (("fail_once", fail_once), ("fail_always", fail_always)):
        if not checks.is_number(share) or not 0 <= share <= 1:
            raise checks.refused(name, share, "Use a share of the tasks from 0 to 1, such as 0.1 for 10%.")
    if round(fail_once + fail_always, 9) > 1:
        raise UsageError(
            "fail_once and fail_always add up to more than 100% of the tasks.",
            do="Lower one of them.",
            field="fail_once",
        )


def choose(tasks: Sequence[Task], fail_once: float, fail_always: float) -> FailingTasks:
    """Return the tasks that fail. Their positions are random, but depend only on the shares and the number of tasks.

    A share is rounded to the nearest whole task, and any share above 0 means at least one task.
    """
    if not (fail_once or fail_always):
        return FailingTasks()
    task_ids = [task.id for task in tasks]
    Random(SEED).shuffle(task_ids)
    always = _count(fail_always, len(tasks))
    once = min(_count(fail_once, len(tasks)), len(tasks) - always)
    # They come from opposite ends, so that changing one share leaves the other's tasks as they are.
    return FailingTasks(frozenset(task_ids[len(tasks) - once :]), frozenset(task_ids[:always]))


def _count(share: float, tasks: int) -> int:
    return max(1, math.floor(share * tasks + 0.5)) if share else 0
