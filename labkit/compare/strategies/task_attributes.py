"""Give tasks the class or priority that a strategy needs, where their costs suggest one."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from statistics import fmean

from labkit.compare.strategies.strategy import Strategy
from labkit.results.ranking.focus import ByDuration
from labkit.results.run_facts.notes import PRIORITY_NOTE, SPLIT_NOTE
from labkit.tasks import Task

URGENT = 5  # the lowest priority that a quorum queue of RabbitMQ 4.0 treats as high


def quickest_class(tasks: Sequence[Task]) -> str:
    """Return the class whose tasks are the shortest on average."""
    costs = defaultdict(list)
    for task in tasks:
        if task.task_class:
            costs[task.task_class].append(task.cost)
    return min(costs, key=lambda name: fmean(costs[name]))


def complete(
    tasks: list[Task], strategies: Sequence[Strategy], focus: str = ""
) -> tuple[list[Task], list[str]]:
    """Return the tasks with what the strategies and the focus need, and a sentence about each thing that was added.

    Raises UsageError if a strategy needs something that the tasks lack and their costs don't suggest.

    Without classes, each priority is a class. Without priorities either, a task is short if it takes less time than
    average. If there are classes but no priorities, the class with the shortest tasks is the urgent one.
    """
    notes = []
    if len({task.task_class for task in tasks}) == 1 < len({task.priority for task in tasks}):
        # Waiting times are reported by class, and they are what priorities change.
        tasks = [replace(task, task_class=f"priority {task.priority}") for task in tasks]
    if focus == "class" and len({task.task_class for task in tasks}) == 1 < len(
        {task.cost for task in tasks}
    ):
        tasks = split_by_duration(tasks)
        notes.append(SPLIT_NOTE)
    for strategy in strategies:
        if strategy.needs == "key" and not any(task.key for task in tasks):
            raise strategy.impossible(
                "routes tasks by customer or account, but these tasks have no customer or account key",
                do='Use the "flood" or "order" scenario, or a file with a customer column.',
            )
        lacks_priorities = strategy.needs == "priority" and len({task.priority for task in tasks}) == 1
        if (lacks_priorities or strategy.needs == "class") and len({task.task_class for task in tasks}) == 1:
            tasks = _with_classes(tasks, strategy)
            notes.append(SPLIT_NOTE)
        if lacks_priorities:
            urgent = quickest_class(tasks)
            tasks = [replace(task, priority=URGENT if task.task_class == urgent else 0) for task in tasks]
            notes.append(PRIORITY_NOTE.format(urgent))
    return tasks, notes


def _with_classes(tasks: list[Task], strategy: Strategy) -> list[Task]:
    if len({task.cost for task in tasks}) == 1:
        raise strategy.impossible(
            "treats short and long tasks differently, but these tasks are all alike",
            do=f'Use the "short-behind-long" scenario, or tasks that differ in duration or {strategy.needs}.',
        )
    return split_by_duration(tasks)


def split_by_duration(tasks: Sequence[Task]) -> list[Task]:
    """Return the tasks in two classes, short and long."""
    class_of = ByDuration(fmean(task.cost for task in tasks))
    return [replace(task, task_class=class_of(task)) for task in tasks]
