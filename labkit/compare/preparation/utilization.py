"""Time a workload's arrivals so that they keep the workers busy for a given share of the time."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import cycle, islice
from random import Random

from labkit.compare.feasibility import team_settings
from labkit.compare.strategies.strategy import Strategy, built_in_class
from labkit.errors import UsageError
from labkit.results.phrases import quoted
from labkit.tasks import Task


def dots_per_second(strategy: Strategy, team: Sequence[float], pace: float) -> float:
    """Return how much work the strategy's workers get through if they are never idle."""
    speeds = strategy.team(team)
    if type(strategy).settings_for is built_in_class(strategy).settings_for:
        return sum(speeds) * strategy.concurrency / pace
    workers = zip(team_settings(strategy, speeds), speeds, strict=True)
    return sum(settings.true_speed(speed, pace) * settings.concurrency for settings, speed in workers) / pace


def capacity_note(strategies: Sequence[Strategy], team: Sequence[float]) -> list[str]:
    """Return a sentence about whose workers the utilization refers to, if that makes a difference."""
    if len({dots_per_second(strategy, team, 1.0) for strategy in strategies}) == 1:
        return []
    return [
        f"All strategies get the same tasks, and the utilization is that of {quoted(strategies[0].label)}."
    ]


def at_utilization(tasks: Sequence[Task], utilization: float, capacity: float) -> list[Task]:
    """Return the tasks with all their gaps stretched alike, for workers that do ``capacity`` dots per second."""
    period = sum(task.delay for task in tasks[1:])
    if not period:
        raise UsageError(
            "The utilization can't be varied, because these tasks all arrive at once.",
            do="Use tasks that arrive over time, such as the poisson workload.",
            field="vary",
        )
    # The last task's work falls after the period.
    wanted = sum(task.cost for task in tasks) * (len(tasks) - 1) / len(tasks) / capacity / utilization
    return [replace(task, delay=task.delay * wanted / period) for task in tasks]


def as_stream(tasks: Sequence[Task], count: int, seed: int) -> list[Task]:
    """Repeat the tasks until there are ``count``, with random gaps. Tasks that arrive together still do.

    Each gap keeps its average, so evenly spaced tasks become Poisson arrivals.
    """
    random = Random(f"gaps {seed}")
    one_round = [replace(tasks[0], delay=tasks[-1].delay), *tasks[1:]]
    return [
        replace(task, id=f"task-{number}", delay=task.delay * random.expovariate(1))
        for number, task in enumerate(islice(cycle(one_round), count), 1)
    ]
