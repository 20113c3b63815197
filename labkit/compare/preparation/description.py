"""Describe the workers and the workload of a comparison, in the workload's own units."""

from collections.abc import Sequence

from labkit.base.words import duration, plural
from labkit.tasks import Task


def describe(
    tasks: Sequence[Task],
    team: Sequence[float],
    pace: float,
    latency: float,
    speed_up: float,
    *,
    subject: str = "",
) -> str:
    """Return a few sentences about the comparison. The tasks, ``pace`` and ``latency`` are not yet sped up.

    A plural ``subject`` replaces the description of the ``team``.
    """
    shortest = duration(min(task.cost for task in tasks) * pace)
    if shortest == duration(0) and min(task.cost for task in tasks) * pace:
        shortest = "under 1 ms"
    longest = duration(max(task.cost for task in tasks) * pace)
    text = plural(len(team), "worker")
    if len(set(team)) > 1:
        text += " with different speeds"
    text += " processes" if len(team) == 1 else " process"
    if subject:
        text = f"{subject} process"
    text += f" {plural(len(tasks), 'task')}"
    if pace and any(task.cost for task in tasks):
        text += f" of {shortest}" if longest in (shortest, duration(0)) else f" of {shortest} to {longest}"
        if len(tasks) > 1:
            text += " each"
    if len(tasks) > 1:
        arrivals = sum(task.delay for task in tasks)
        text += f", published over {duration(arrivals)}" if arrivals else ", published all at once"
    if latency:
        text += f". A round trip to the broker takes {duration(2 * latency)}"
    if speed_up != 1:
        change = "sped up" if speed_up > 1 else "slowed down"
        text += f". The workload is {change} to {speed_up:g}× its normal speed"
    return f"{text}."
