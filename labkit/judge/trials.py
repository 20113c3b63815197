"""List the trials: for each its name, its title, and the function that runs it."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass

from labkit.judge import fault_trials, task_trials
from labkit.judge.ack_timing import measure_ack_timing
from labkit.judge.deadly_task import deadly_task
from labkit.judge.trial_runner import TrialRunner
from labkit.judge.verdicts import TrialResult


@dataclass(frozen=True)
class Trial:
    """What is done to the program, as a ``title``, and the function that does it.

    One that ``disturbs`` other programs on the same broker runs when the other trials are over.
    """

    title: str
    run: Callable[[TrialRunner], TrialResult]
    disturbs: bool = False


TIMING = "early"  # the trial that decides what all others are worth
TRIALS = {
    "works": Trial("It does its tasks, and acknowledges them", task_trials.good_tasks),
    TIMING: Trial(
        "It acknowledges after the work, not before it", lambda runner: measure_ack_timing(runner).result
    ),
    "kill": Trial("kill -9 in the middle of a task", fault_trials.program_killed),
    "stop": Trial("SIGTERM in the middle of a task", fault_trials.program_stopped),
    "cut": Trial("The connection breaks in the middle of a task", fault_trials.connection_cut),
    "closed": Trial("RabbitMQ closes its channel in the middle of a task", fault_trials.channel_closed),
    "cancelled": Trial("Its queue is deleted and declared again", fault_trials.queue_deleted),
    "long": Trial("A task takes longer than three heartbeats", fault_trials.long_task),
    "impossible": Trial("One task cannot be done", task_trials.impossible_task),
    "deadly": Trial("One task ends every process that begins it", deadly_task),
    "repeated": Trial("New tasks have ids that it has seen before", task_trials.repeated_ids),
    "late": Trial("A second worker starts when the first one has its tasks", task_trials.second_worker),
    "restart": Trial(
        "The broker restarts in the middle of a task", fault_trials.broker_restarted, disturbs=True
    ),
}
"""The trials by name, in the order in which a judgement shows them."""


def is_allowed(name: str, allow: Collection[str]) -> bool:
    """Return True if the user accepts a failure of this trial. A known fault in ``stop`` shows in ``deploy``, too."""
    return name in allow or (name == "deploy" and "stop" in allow)
