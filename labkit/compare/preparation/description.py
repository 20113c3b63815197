"""Describe the workers and the workload of a comparison, in the workload's own units."""

from collections.abc import Sequence

from labkit.base.words import duration, plural
from labkit.compare.failing_tasks import FailingTasks
from labkit.compare.preparation.entry import Entry
from labkit.compare.scenarios import Scenario
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.tasks import Task


def describe(
    setup: ComparisonSetup, tasks: Sequence[Task], entries: Sequence[Entry], failing: FailingTasks
) -> str:
    """Return a few sentences about the comparison. The tasks are not yet sped up."""
    if setup.scenario is not None and _is_unchanged(setup, setup.scenario):
        return setup.scenario.description
    team = setup.speeds
    if all(entry.layout.is_scaled for entry in entries):
        text = "Autoscaled workers process"
    elif any(entry.layout.is_scaled for entry in entries):
        text = "Fixed and autoscaled teams process"
    else:
        text = plural(len(team), "worker")
        if len(set(team)) > 1:
            text += " with different speeds"
        text += " processes" if len(team) == 1 else " process"
    text += f" {describe_tasks(tasks, setup.pace)}"
    if failing.setting:
        text += f". {failing.text()}"
    for fault in setup.faults:
        if fault.seconds is not None:
            text += f". After {duration(fault.after)}, every attempt fails for {duration(fault.seconds)}"
    if setup.latency:
        text += f". A round trip to the broker takes {duration(2 * setup.latency)}"
    if setup.speed_up != 1:
        change = "sped up" if setup.speed_up > 1 else "slowed down"
        text += f". The workload is {change} to {setup.speed_up:g}× its normal speed"
    return f"{text}."


def describe_tasks(tasks: Sequence[Task], pace: float) -> str:
    """Return a phrase such as "3 tasks of 1 s each, published all at once"."""
    shortest = duration(min(task.cost for task in tasks) * pace)
    if shortest == duration(0) and min(task.cost for task in tasks) * pace:
        shortest = "under 1 ms"
    longest = duration(max(task.cost for task in tasks) * pace)
    text = plural(len(tasks), "task")
    if pace and any(task.cost for task in tasks):
        text += f" of {shortest}" if longest in (shortest, duration(0)) else f" of {shortest} to {longest}"
        if len(tasks) > 1:
            text += " each"
    if len(tasks) > 1:
        arrivals = sum(task.delay for task in tasks)
        text += f", published over {duration(arrivals)}" if arrivals else ", published all at once"
    return text


def _is_unchanged(setup: ComparisonSetup, scenario: Scenario) -> bool:
    """Return True if the scenario's own description is still true."""
    # A scenario with scalers describes their settings instead of a team.
    has_scaler = any(isinstance(strategy, Autoscale) for strategy in scenario.strategies)
    if has_scaler and any(strategy not in scenario.strategies for strategy in setup.strategies):
        return False
    if (setup.fail_once, setup.fail_always) != (scenario.fail_once, scenario.fail_always):
        return False
    faults = tuple(sorted(setup.faults, key=lambda fault: fault.after))
    own = (scenario.speeds, scenario.seconds_per_dot, scenario.latency, scenario.faults, 1)
    return (setup.speeds, setup.pace, setup.latency, faults, setup.speed_up) == own
