"""Check the options that say where the judge's tasks come from, and get the tasks from there."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from labkit.base import checks
from labkit.base.user_files import check_destination
from labkit.base.words import plural
from labkit.errors import UsageError
from labkit.tools.judge.judged_program.framework_command import HOOKED
from labkit.tools.judge.judged_program.frameworks import task_name
from labkit.tools.judge.judged_program.program_arguments import WorkerCommand, split_command
from labkit.tools.judge.message_sources import app_tasks
from labkit.tools.judge.message_sources.sender_tasks import record_sender
from labkit.tools.judge.messages.sample_tasks import TaskSource
from labkit.tools.judge.messages.task_call import TaskCall
from labkit.tools.judge.messages.task_file import SAVED_TASKS, read_tasks, write_tasks
from labkit.tools.judge.messages.user_tasks import UserTask, UserTasks
from labkit.tools.judge.running.trial_queue import KnownQueue, TrialQueue

# The option that each of these only works with.
NEEDS = {
    "args": "task",
    "kwargs": "task",
    "failing_args": "task",
    "failing_kwargs": "task",
    "failing_sender": "sender",
    "save_tasks": "sender",
}


class TaskOptions:
    """The ``options`` of ``judge()`` that are about tasks. Raises UsageError for those that can't be used."""

    def __init__(self, command: WorkerCommand, texts: bool, **options: object) -> None:
        given = [name for name, value in options.items() if value is not None]
        _check_combination(given, command)
        self._command = command
        self._texts = texts
        self._task = checks.text("task", options["task"]) if "task" in given else None
        self._call = TaskCall.checked(options["args"], options["kwargs"])
        self._failing_call = None
        if "failing_args" in given or "failing_kwargs" in given:
            self._failing_call = TaskCall.checked(
                options["failing_args"], options["failing_kwargs"], "failing_"
            )
        self._sender = _sender(options["sender"], command.variables)
        self._failing_sender = _sender(options["failing_sender"], command.variables)
        self._file_tasks = read_tasks(_path("tasks", options["tasks"])) if "tasks" in given else []
        self._save_to = _path("save_tasks", options["save_tasks"]) if "save_tasks" in given else None
        if self._save_to:
            check_destination(self._save_to, SAVED_TASKS)

    def prepare(
        self, known: KnownQueue, new_queue: Callable[[], TrialQueue], on_progress: Callable[[str], object]
    ) -> tuple[WorkerCommand, TaskSource]:
        """Return the worker's command and the tasks for the trials. This may start the worker and the sender.

        What that shows about the worker's queue is stored in ``known``.
        """
        command = self._command
        if self._task:
            command, tasks = app_tasks.record_calls(
                command, new_queue(), self._task, self._call, self._failing_call
            )
            return command, UserTasks(tasks, "--task")
        if command.framework in HOOKED:
            if not (self._sender or self._file_tasks):
                raise app_tasks.missing_task_error(command, new_queue())
            command = app_tasks.read_settings(command, new_queue(), _common_task_name(self._file_tasks))
        if self._sender:
            tasks = record_sender(command, new_queue(), self._sender, self._failing_sender)
            if self._save_to:
                write_tasks(self._save_to, tasks)
                on_progress(
                    f"Saved {plural(len(tasks), 'task')} to {self._save_to}. Next time, pass that file to --tasks."
                )
            source = UserTasks(tasks, "--sender")
        elif tasks := self._file_tasks:
            source = UserTasks(tasks)
        else:
            return command, TaskSource(texts=self._texts)
        known.name = tasks[0].queue or known.name
        return command, source


def _check_combination(given: Sequence[str], command: WorkerCommand) -> None:
    sources = [name for name in ("task", "sender", "tasks") if name in given]
    if len(sources) > 1:
        what = f"{_option(sources[0])} and {_option(sources[1])} both specify where the tasks come from."
        raise UsageError(what, do="Use only one of them.", field=sources[1])
    for name, needed in NEEDS.items():
        if name in given and needed not in given:
            what = f"{_option(name)} only works together with {_option(needed)}."
            raise UsageError(what, do=f"Add {_option(needed)}, or remove {_option(name)}.", field=name)
    if "task" in given and command.framework not in HOOKED:
        raise UsageError(
            '--task only works with a command such as "celery -A app worker" or "dramatiq module".',
            do="For any other command, record tasks from your own producer: --sender 'python send.py'.",
            field="task",
        )


def _option(name: str) -> str:
    return "--" + name.replace("_", "-")


def _path(name: str, value: object) -> Path:
    if not isinstance(value, str | Path):
        raise checks.refused(name, value, "Use a file name.")
    return Path(value)


def _sender(command: object, variables: Mapping[str, str]) -> WorkerCommand | None:
    return None if command is None else WorkerCommand(split_command(command, ""), variables)


def _common_task_name(tasks: Sequence[UserTask]) -> str | None:
    """Return the Celery task or dramatiq actor that all of these messages call, if there is one."""
    names = {task_name(task.body, task.properties) for task in tasks}
    return names.pop() if len(names) == 1 else None
