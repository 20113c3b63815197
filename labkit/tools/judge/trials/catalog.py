"""List the trials: for each its name, its title, and the function that runs it."""

from collections.abc import Callable, Collection
from dataclasses import dataclass

from labkit.tools.judge.running.trial_runner import TrialRunner
from labkit.tools.judge.trials import fault_trials, stop_trials, task_trials
from labkit.tools.judge.trials.ack_timing import measure_ack_timing
from labkit.tools.judge.trials.alarm_trial import memory_runs_low
from labkit.tools.judge.trials.deadly_task import deadly_task
from labkit.tools.judge.trials.hanging_task import hanging_task
from labkit.tools.judge.trials.kill_trial import program_killed
from labkit.tools.judge.verdicts import TrialResult


@dataclass(frozen=True)
class Trial:
    """What is done to the program, as a ``title``, and the function that does it.

    One that ``disturbs`` the whole broker runs on a temporary one, when the other trials are over. A ``slow`` one
    mostly waits, so it starts first and runs alongside the others. An ``optional`` one is left out instead of "not
    shown": missing evidence there must not break a build. One that is ``on_request`` runs only if the user names it.
    """

    title: str
    run: Callable[[TrialRunner], TrialResult]
    disturbs: bool = False
    slow: bool = False
    optional: bool = False
    on_request: bool = False


TIMING = "early"  # the trial that decides what all others are worth
TRIALS = {
    "works": Trial("The worker processes and acknowledges its tasks", task_trials.good_tasks),
    TIMING: Trial(
        "The worker acknowledges after the work, not before", lambda runner: measure_ack_timing(runner).result
    ),
    "kill": Trial("The worker is killed mid-task (kill -9)", program_killed),
    "stop": Trial("The worker receives SIGTERM mid-task", stop_trials.program_stopped),
    "deploy": Trial(
        "The worker receives SIGTERM during a long task",
        stop_trials.stopped_during_long_task,
        slow=True,
        optional=True,
    ),
    "cut": Trial("The connection drops mid-task", fault_trials.connection_cut),
    "closed": Trial("RabbitMQ closes the channel mid-task", fault_trials.channel_closed),
    "cancelled": Trial("The queue is deleted and redeclared", fault_trials.queue_deleted),
    "long": Trial("A task takes longer than three heartbeat timeouts", fault_trials.long_task),
    "impossible": Trial("One task can never succeed", task_trials.impossible_task),
    "deadly": Trial("One task crashes every process that runs it", deadly_task),
    "hang": Trial("One task hangs", hanging_task, slow=True, optional=True),
    "repeated": Trial("New tasks reuse IDs that the worker has seen before", task_trials.repeated_ids),
    "late": Trial("A second worker joins while the first is busy", task_trials.second_worker),
    "restart": Trial("RabbitMQ restarts mid-task", fault_trials.broker_restarted, disturbs=True),
    # It runs alone for about 40 s, which would push a full verdict past a minute.
    "alarm": Trial("A memory alarm blocks publishers", memory_runs_low, disturbs=True, on_request=True),
}
"""All the trials by name, in the order in which the judge reports them."""

DEFAULT_TRIALS = tuple(name for name, trial in TRIALS.items() if not trial.on_request)


def is_allowed(name: str, allow: Collection[str]) -> bool:
    """Return True if the user accepts a failure of this trial. A known fault in ``stop`` shows in ``deploy``, too."""
    return name in allow or (name == "deploy" and "stop" in allow)
