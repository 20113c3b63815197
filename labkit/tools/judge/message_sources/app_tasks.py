"""Start a Celery or dramatiq worker once before the trials, to read its settings and to record calls of its task.

The app publishes the calls itself, so the messages have its own routing, options and headers.
"""

import contextlib
import json
import tempfile
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from labkit.base.waiting import becomes_true
from labkit.base.words import called, listed
from labkit.brokers.ownership import Ownership
from labkit.errors import UsageError
from labkit.tap import amqp_events
from labkit.tools.judge.judged_program.framework_command import with_plan
from labkit.tools.judge.judged_program.program_arguments import WorkerCommand
from labkit.tools.judge.messages.recorded_message import MARKERS, recorded_task, with_placeholders, with_queue
from labkit.tools.judge.messages.task_call import TaskCall
from labkit.tools.judge.messages.user_tasks import NUMBER, SECONDS, UserTask
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import WHOLE_WORK, TaskLog
from labkit.tools.judge.running.trial_queue import TrialQueue
from labkit.tools.judge.worker_side.labkit_hooks.judge_link import FAIL_KEY, SECONDS_KEY

START_TIMEOUT = 60.0  # seconds until the worker must have loaded the app
TASK_TIMEOUT = 30.0  # seconds that the task may take by itself
FAILURE_TIMEOUT = 5.0  # seconds to wait for a call that should fail; it may also crash its process
MAX_LISTED = 20  # names of tasks in an error message
NUMBER_KEY = "labkit_number"  # in the headers or options of each message
NO_DELAY = "0.000000001"  # stands for {seconds} in the first run
GOOD = "good"
FAILING = "failing"

Report = dict[str, Any]


class FirstRun:
    """A running worker whose hook reports to a file."""

    def __init__(self, program: TappedProgram, report_file: Path, ownership: Ownership) -> None:
        self.program = program
        self._report_file = report_file
        self._ownership = ownership

    def report(self, wanted: Callable[[Report], object], timeout: float) -> Report | None:
        """Wait for a report, and return it; None if there is none in time, or the worker has exited.

        Raises UsageError if the hook has reported a problem.
        """

        def matching() -> list[Report]:
            self._ownership.raise_refusal()
            lines = self._report_file.read_text(encoding="utf-8").split("\n")[:-1]  # complete lines only
            reports = [self.program.secrets.hide_in_report(json.loads(line)) for line in lines]
            for report in reports:
                if "problem" in report:
                    raise UsageError(report["problem"], do=report["do"], field="command")
            return [report for report in reports if wanted(report)]

        becomes_true(lambda: self.program.ended or matching(), timeout)
        return next(iter(matching()), None)

    def required_report(self, wanted: Callable[[Report], object], timeout: float, action: str) -> Report:
        """Return a report, or raise UsageError to say that the worker failed to do the ``action``."""
        if report := self.report(wanted, timeout):
            return report
        if self.program.ended:
            what = f"The worker exited before it could {action}."
        else:
            what = f"The worker didn't {action} within {timeout:g} s."
        do = "Run the same command by hand in this folder, and read its output."
        raise UsageError(f"{what} {self.program.last_output}", do=do, field="command")

    def app(self) -> Report:
        """Return the app's tasks, queues and settings."""
        return self.required_report(lambda report: "tasks" in report, START_TIMEOUT, "load the app")


@contextlib.contextmanager
def _first_run(command: WorkerCommand, queue: TrialQueue, **plan: object) -> Iterator[FirstRun]:
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(queue.close)
        report_file = Path(cleanup.enter_context(tempfile.TemporaryDirectory()), "report.jsonl")
        report_file.touch()
        command = with_plan(command, report=str(report_file), **plan)
        cleanup.enter_context(queue.ownership.explaining_failures())
        program = TappedProgram(
            "Ada", command, parameters=queue.parameters, ownership=queue.ownership, log=TaskLog(queue.name)
        )
        cleanup.callback(program.close)
        yield FirstRun(program, report_file, queue.ownership)


def read_settings(command: WorkerCommand, queue: TrialQueue, task: str | None) -> WorkerCommand:
    """Return the command with the app's settings, for messages that call ``task`` or unknown tasks."""
    with _first_run(command, queue, task=task) as run:
        app = run.app()
    if app["task_queue"] in app["queues"]:
        queue.expect(app["task_queue"])
    return _with_settings(with_plan(command, task=app["task"]), app)


def missing_task_error(command: WorkerCommand, queue: TrialQueue) -> UsageError:
    """Return the error for a worker that was given no tasks. It lists the app's tasks."""
    with _first_run(command, queue) as run:
        app = run.app()
    return _choose_task("The judge needs to know which of the app's tasks to run.", app)


def record_calls(
    command: WorkerCommand, queue: TrialQueue, task: str, good: TaskCall, failing: TaskCall | None
) -> tuple[WorkerCommand, list[UserTask]]:
    """Run the task once, and return the command for the trials with a good task and a failing one.

    Without a ``failing`` call, the hook raises an exception in place of the task. Raises UsageError if the good call
    fails.
    """
    delay = {} if good.sets_duration else {SECONDS_KEY: NO_DELAY}
    calls = [
        _call(GOOD, good, delay, "--args and --kwargs"),
        _call(
            FAILING,
            failing or good,
            {} if failing else {FAIL_KEY: True},
            "--failing-args and --failing-kwargs",
        ),
    ]
    with _first_run(command, queue, task=task, calls=calls, json=True) as run:
        app = run.app()
        _check_task(task, app)
        good_task, failing_task = (_published_task(run, name) for name in (GOOD, FAILING))
        takes = _duration_of(run, app["task"], good_task.ids[0], good)
        failure = run.report(lambda report: report.get("ran") == failing_task.ids[0], FAILURE_TIMEOUT)
    if failure and not failure["error"]:
        what = f"{app['task']} didn't raise an exception when it was called with the failing arguments."
        raise UsageError(
            what,
            do="Leave out the failing arguments, and the judge will raise an exception in the task for you.",
            field="failing_args",
        )
    queue.expect(app["task_queue"])
    good_task = replace(good_task.with_text(NO_DELAY, SECONDS), seconds=takes)
    failing_task = replace(failing_task.with_value(SECONDS, "0"), fails=True)
    tasks = [
        with_queue(_numbered(template), app["task_queue"], queue.name)
        for template in (good_task, failing_task)
    ]
    return _with_settings(with_plan(command, task=app["task"], takes=takes, json=True), app), tasks


def _call(name: str, call: TaskCall, instructions: Mapping[str, object], options: str) -> dict[str, object]:
    instructions = {**instructions, NUMBER_KEY: int(MARKERS[NUMBER])}
    return {"name": name, "instructions": instructions, "options_to_check": options, **call.with_markers()}


def _with_settings(command: WorkerCommand, app: Report) -> WorkerCommand:
    return replace(command, settings=frozenset(app["settings"]), time_limit=app["time_limit"])


def _check_task(task: str, app: Report) -> None:
    if app["task"] is None:
        raise _choose_task(f"The app has no task named {task!r}.", app)
    if app["task_queue"] not in app["queues"]:
        what = f"{app['task']} is routed to the queue {app['task_queue']!r}, which this worker doesn't consume from."
        raise UsageError(what, do=f"Add -Q {app['task_queue']} to the worker's command.", field="task")


def _choose_task(what: str, app: Report) -> UsageError:
    names = sorted(app["tasks"])
    if not names:
        do = "Add the module that defines your tasks to the worker's command."
        return UsageError("The app has no tasks.", do=do, field="task")
    shown = [f"{name}({app['tasks'][name]})" for name in names[:MAX_LISTED]]
    if len(names) > MAX_LISTED:
        shown.append(f"{len(names) - MAX_LISTED} more")
    do = f"Add --task {names[0]} --args '[…]', with the task's arguments as a JSON list."
    return UsageError(f"{what} Available tasks: {listed(shown)}.", do=do, field="task")


def _published_task(run: FirstRun, call: str) -> UserTask:
    """Return the message of a call as a task; its only id is the framework's."""
    task_id = run.required_report(lambda report: report.get("call") == call, START_TIMEOUT, "connect")[
        "published"
    ]

    def messages() -> list[UserTask]:
        published = map(recorded_task, run.program.wire.all(amqp_events.Published))
        return [task for task in published if task.contains(task_id) and task.contains(NUMBER_KEY)]

    if not becomes_true(messages, TASK_TIMEOUT):
        what = "The app didn't publish the task to the judge's broker."
        raise UsageError(what, do="Turn off task_always_eager when you run the judge.", field="task")
    return replace(with_placeholders(messages()[0]), ids=(task_id,))


def _duration_of(run: FirstRun, name: str, task_id: str, call: TaskCall) -> float:
    """Return the shortest time that the task can take. Raises UsageError if it fails."""
    outcome = run.report(lambda report: report.get("ran") == task_id, TASK_TIMEOUT)
    if outcome is None:
        what = f"{name} didn't finish within {TASK_TIMEOUT:g} s. {run.program.last_output}"
        raise UsageError(
            what, do="Choose arguments that let the task finish in a second or less.", field="args"
        )
    if outcome["error"] and not outcome["error"].startswith("Ignore:"):  # how a Celery task can finish early
        what = f"{name} failed with these arguments: {called(outcome['error'], 300)}"
        raise UsageError(
            what, do="Use --args and --kwargs to pass arguments that make the task succeed.", field="args"
        )
    if not call.sets_duration:
        return round(float(outcome["seconds"]), 2)
    if outcome["seconds"] < WHOLE_WORK * float(MARKERS[SECONDS]):
        what = f"{name} finished sooner than its {SECONDS} argument specified."
        raise UsageError(
            what, do="Use a fixed value instead, and the judge will add the delay itself.", field="args"
        )
    return 0.0


def _numbered(task: UserTask) -> UserTask:
    """Return the task with a number in its body, so that the judge can tell the copies apart.

    dramatiq's options are part of the body. Celery's headers aren't, but it ignores unknown keys in the last object.
    """
    if NUMBER_KEY.encode() in task.body:
        return task
    start, brace, end = task.body.rpartition(b"}")
    return replace(task, body=start + f', "{NUMBER_KEY}": {NUMBER}'.encode() + brace + end)
