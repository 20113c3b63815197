"""Lesson 08: try a learner's alert rule on the readings that their ``watch.py`` would pass to it."""

from typing import NamedTuple

from labkit.base.words import brief
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.exercise import Function, Wrong


class Reading(NamedTuple):
    """A queue's four numbers, as in ``watch.py``. ``acknowledged`` is a counter."""

    ready: int
    unacknowledged: int
    consumers: int
    acknowledged: int


# By what was happening: a queue's readings at the start and the end of an interval.
STUCK = {
    "a worker had stopped acknowledging": (Reading(0, 5, 1, 120), Reading(0, 5, 1, 120)),
    "a worker kept taking messages without acknowledging any": (Reading(0, 5, 1, 120), Reading(0, 9, 1, 120)),
    "a worker was stuck at its prefetch limit of 1": (Reading(4, 1, 1, 120), Reading(20, 1, 1, 120)),
    "a new queue's worker had never acknowledged anything": (Reading(0, 3, 1, 0), Reading(0, 3, 1, 0)),
    "one of two stuck workers had been killed": (Reading(0, 8, 2, 120), Reading(4, 4, 1, 120)),
}
NOT_STUCK = {
    "the queue was idle": (Reading(0, 0, 1, 120), Reading(0, 0, 1, 120)),
    "a new queue was idle": (Reading(0, 0, 1, 0), Reading(0, 0, 1, 0)),
    "a healthy worker was keeping up": (Reading(0, 1, 1, 120), Reading(0, 1, 1, 160)),
    "a healthy worker was working through a burst": (Reading(0, 2, 1, 0), Reading(0, 50, 1, 40)),
    "a slow worker was still finishing tasks": (Reading(5, 1, 1, 120), Reading(9, 1, 1, 121)),
    "an idle worker had only just received a task": (Reading(0, 0, 1, 120), Reading(0, 1, 1, 120)),
    "a worker had rejected its task and was idle again": (Reading(0, 1, 1, 120), Reading(0, 0, 1, 120)),
    "there was no worker to hold any message": (Reading(3, 0, 0, 120), Reading(9, 0, 0, 120)),
}


def check_rule(rule: Function) -> str:
    """Return the feedback for a rule that fires exactly when workers are stuck. Raises Wrong for any other."""
    for situation, readings in STUCK.items():
        result = call_function(rule, *readings)
        if not result:
            raise Wrong(f"Your function returned {brief(result)} although {situation}.\n{_shown(*readings)}")
    for situation, readings in NOT_STUCK.items():
        if call_function(rule, *readings):
            raise Wrong(f"Your alert fired although {situation}.\n{_shown(*readings)}")
    return (
        f"Your alert fired for all {len(STUCK)} queues with stuck workers, and stayed quiet for the other"
        f" {len(NOT_STUCK)}, including an idle one."
    )


def _shown(before: Reading, now: Reading) -> str:
    return f"before = {before}\nnow = {now}"
