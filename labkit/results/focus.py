"""Decide what a comparison is about, and which two groups of tasks it contrasts."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from operator import attrgetter
from statistics import fmean

from labkit.results.circumstances import about_text, faults_of, one_line
from labkit.results.strategy_result import Result
from labkit.results.task_measures import Waits, grouped
from labkit.tasks import Task
from labkit.words import called

FLOOD_SHARE = 0.5  # of all tasks: a key with more than this is flooding the queue
class_of: Callable[[Task], str] = attrgetter("task_class")
key_of: Callable[[Task], str] = attrgetter("key")


@dataclass(frozen=True)
class Group:
    """The tasks whose class or key is one of ``labels``."""

    name: str  # for a sentence: "short tasks", "the busiest customer"
    label_of: Callable[[Task], str]
    labels: frozenset[str]

    def waits(self, result: Result) -> Waits:
        """Return how long these tasks waited with one strategy."""
        return result.task_measures.waits_of_group(self.label_of, self.labels)


def focus_of(results: Sequence[Result]) -> str:
    """Return "time", "class", "key", "order" or "safety": what the runs ask for, if their tasks can show it."""
    tasks = _tasks(results)
    keys = grouped(tasks, key_of)
    most_per_key = max((len(group) for key, group in keys.items() if key), default=0)
    possible = {
        "time": True,
        "safety": True,
        "class": len(grouped(tasks, class_of)) > 1,
        "key": len(keys) > 1,
        "order": most_per_key > 1,
    }
    wanted = about_text(results, "focus")
    if possible.get(wanted):
        return wanted
    if any(fault.kind in ("crash", "outage") for result in results for fault in faults_of(result.run)):
        return "safety"
    if possible["class"]:
        return "class"
    if possible["key"] and possible["order"] and most_per_key > FLOOD_SHARE * len(tasks):
        return "key"
    return "order" if possible["order"] else "time"


def class_groups(results: Sequence[Result]) -> list[Group]:
    """Return the class that should wait least, and all other tasks; nothing if there is only one class.

    That class is the one with the highest priority, or else the one with the shortest tasks.
    """
    classes = grouped(_tasks(results), class_of)
    if len(classes) < 2:
        return []

    def urgency(label: str) -> tuple[float, float]:
        return fmean(task.priority for task in classes[label]), -fmean(task.cost for task in classes[label])

    favored = max(classes, key=urgency)
    others = [label for label in classes if label != favored]
    others_name = class_name(others[0]) if len(others) == 1 else "other tasks"
    return [
        Group(class_name(favored), class_of, frozenset([favored])),
        Group(others_name, class_of, frozenset(others)),
    ]


def key_groups(results: Sequence[Result]) -> list[Group]:
    """Return the other customers, and the one with the most work; nothing if there is only one key."""
    keys = grouped(_tasks(results), key_of)
    if len(keys) < 2:
        return []
    busiest = max(keys, key=lambda key: (sum(task.cost for task in keys[key]), len(keys[key])))
    others = frozenset(keys) - {busiest}
    return [
        Group("the other customer" if len(others) == 1 else "the other customers", key_of, others),
        Group("the busiest customer", key_of, frozenset([busiest])),
    ]


def groups_of(results: Sequence[Result], focus: str) -> list[Group]:
    """Return the group whose wait decides the comparison and the group that pays for it; nothing for another focus."""
    if focus == "class":
        return class_groups(results)
    return key_groups(results) if focus == "key" else []


def class_name(label: str) -> str:
    """Return the tasks of a class as a noun: "short tasks"."""
    return f"{called(one_line(label), 20) or 'unlabeled'} tasks"


def _tasks(results: Sequence[Result]) -> list[Task]:
    """Return the workload, which is the same for every strategy unless a run was cut short."""
    return max((result.task_measures.tasks for result in results), key=len, default=[])
