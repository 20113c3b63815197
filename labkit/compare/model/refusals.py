"""Refuse the workloads and faults that the model can't simulate. ``support`` does the same for settings."""

from collections.abc import Sequence

from labkit.compare.turns import COMPUTING_KINDS
from labkit.errors import TaskError, UsageError
from labkit.experiments.fault_schedule import Fault
from labkit.tasks import Task
from labkit.tasks.handlers import perform

MAX_TASKS = 1_000_000
MAX_WORKERS = 10_000
MAX_CONSUMERS = 10_000_000  # one for each worker and each of its queues


def check_size(tasks: int) -> None:
    """Raise UsageError if there are too many tasks to compare strategies on."""
    if tasks > MAX_TASKS:
        raise UsageError(
            f"The workload has {tasks:,} tasks, but strategies can be simulated on at most {MAX_TASKS:,}.",
            do="Use a shorter period, such as the busiest day.",
            field="workload",
        )


def check_no_failures(fail_once: float, fail_always: float) -> None:
    """Raise UsageError if a share of the tasks is meant to fail."""
    if fail_once or fail_always:
        setting = "fail_once" if fail_once else "fail_always"
        raise UsageError(
            f"The model can't simulate tasks that fail ({setting}).",
            do="Leave out the failing tasks, or race the strategies on a real broker.",
            field=setting,
        )


def check_workload(tasks: Sequence[Task], pace: float, faults: Sequence[Fault]) -> None:
    """Raise UsageError if the model can't tell how long the tasks take, or if a fault is scheduled."""
    if faults:
        raise UsageError(
            f"The model can't simulate the fault {faults[0].what!r}, or any other fault.",
            do="Leave out the faults, or race the strategies on a real broker.",
            field="faults",
        )
    if kind := next((task.kind for task in tasks if task.kind in COMPUTING_KINDS), ""):
        raise UsageError(
            f"The model can't tell how long a {kind!r} task takes, because that depends on the CPU.",
            do="Use tasks with a cost, or race the strategies on a real broker.",
            field="workload",
        )
    for task in (task for task in tasks if task.kind != "dots"):
        try:
            perform(task)
        except TaskError as error:
            raise UsageError(
                f"The model can't simulate a task that fails with the built-in handlers. {error.what}",
                do="Leave out that task, or race the strategies on a real broker.",
                field="workload",
            ) from error
    if not pace:
        raise UsageError(
            "The model can't tell how long the tasks take, because seconds_per_dot is 0.",
            do="Set seconds_per_dot to the time that one dot takes.",
            field="seconds_per_dot",
        )
