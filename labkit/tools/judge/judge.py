"""``judge()``: run the trials of a program, and return a verdict for each."""

import contextlib
import functools
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from labkit import brokers
from labkit.base import checks
from labkit.base.notebook import in_notebook
from labkit.base.progress import say, waiting
from labkit.brokers import Broker
from labkit.tools.judge.judged_program.framework_command import framework_of, worker_command
from labkit.tools.judge.judged_program.program_arguments import WorkerCommand, program_name, split_command
from labkit.tools.judge.judgement import Finding, Judgement
from labkit.tools.judge.message_sources.task_options import TaskOptions
from labkit.tools.judge.running.temporary_broker import temporary_broker
from labkit.tools.judge.running.trial_queue import KnownQueue, TrialQueue
from labkit.tools.judge.running.trial_runner import NotConsumingError, TrialRunner
from labkit.tools.judge.trial_schedule import finding, run_trials
from labkit.tools.judge.trials.catalog import DEFAULT_TRIALS, TRIALS, is_allowed
from labkit.tools.judge.verdicts import not_shown

ARGUMENTS = "{name} {queue}"  # a program's arguments by default


@checks.known_settings()
def judge(
    command: str | Path | Sequence[object],
    trials: Sequence[str] | None = None,
    *,
    arguments: str | None = None,
    env: Mapping[str, str] | None = None,
    texts: bool = False,
    tasks: str | Path | None = None,
    task: str | None = None,
    args: Sequence[Any] | None = None,
    kwargs: Mapping[str, Any] | str | None = None,
    failing_args: Sequence[Any] | None = None,
    failing_kwargs: Mapping[str, Any] | str | None = None,
    sender: str | Path | Sequence[object] | None = None,
    failing_sender: str | Path | Sequence[object] | None = None,
    save_tasks: str | Path | None = None,
    queue: Mapping[str, Any] | None = None,
    supervised: bool = False,
    time_limit: float | None = None,
    allow: Sequence[str] = (),
    broker: Broker | None = None,
    on_progress: Callable[[str], object] = say,
) -> Judgement:
    """Test a worker program under real faults, and return a verdict for each trial.

    By default, the tasks are JSON messages such as ``{"job_id": …, "operation": "sleep", "payload": {"seconds":
    0.3}}``. For a worker that expects another format, use ``texts``, ``task``, ``sender`` or ``tasks``. By the time
    this function returns, the workers have been stopped and their queues deleted.

    Args:
        command: The worker, either as a file or as a command (a string or a list). A ``.py`` file runs with the
            current Python interpreter.
        trials: The names of the trials to run, from ``TRIALS``. By default, all of them run except ``alarm``.
        arguments: The worker's command-line arguments, in which ``{name}``, ``{queue}`` and ``{url}`` are filled in.
            The default is ``"{name} {queue}"``, or no arguments for a framework's own command. The worker also gets
            the broker's address in the ``AMQP_URL`` environment variable.
        env: Extra environment variables, with the same placeholders, such as ``{"RMQ_URL": "{url}"}``.
        texts: Publish plain-text tasks such as ``job 1 ..``, in which each dot is a second of work.
        tasks: A file with your own tasks, one message per line.
        task: The name of the Celery task or dramatiq actor to call.
        args: The positional arguments for ``task``. They can contain ``"{number}"`` and ``"{seconds}"``.
        kwargs: The keyword arguments for ``task``, with the same placeholders.
        failing_args: Positional arguments that make ``task`` fail.
        failing_kwargs: Keyword arguments that make ``task`` fail.
        sender: A command that runs your producer, whose messages are recorded and used as tasks. It can contain
            ``{number}`` and ``{seconds}``.
        failing_sender: A command that publishes a task that fails.
        save_tasks: A file in which to save the recorded tasks, for later use as ``tasks``.
        queue: The queue's arguments, such as ``{"x-queue-type": "quorum"}``, if the worker doesn't declare the queue.
        supervised: Restart the worker when it exits, as systemd and Kubernetes do.
        time_limit: The worker's own time limit per task, in seconds. The ``hang`` trial waits that long.
        allow: Trials that are known to fail, and shouldn't affect ``Judgement.passed``.
        broker: The broker to use. The default is the lab's broker. It's never restarted or blocked: ``restart`` and
            ``alarm`` run on a temporary broker of the same kind, or are skipped if it was specified by URL.
        on_progress: Called with a line of text when a trial finishes, and for other progress messages.

    Returns:
        A ``Judgement`` with one ``Finding`` per trial.

    Raises:
        UsageError: A trial name is unknown, the program or a file doesn't exist, or no tasks could be recorded.
        ForeignQueueError: The worker tried to use a queue that the judge didn't create. The queue is untouched.
    """
    if trials is not None and not trials:
        raise checks.refused(
            "trials",
            trials,
            f"Choose from {', '.join(TRIALS)}, or omit the argument to run the default trials.",
        )
    for name in (*(trials or ()), *allow):
        checks.one_of("trial", name, tuple(TRIALS))
    if time_limit is not None:
        checks.seconds("time_limit", time_limit)
    task_options = TaskOptions(
        checked_command(command, arguments, env),
        texts,
        tasks=tasks,
        task=task,
        args=args,
        kwargs=kwargs,
        failing_args=failing_args,
        failing_kwargs=failing_kwargs,
        sender=sender,
        failing_sender=failing_sender,
        save_tasks=save_tasks,
    )
    queue = None if queue is None else checks.mapping("queue", queue)
    program, cancelled = program_name(command), threading.Event()
    broker = broker or brokers.find(on_progress=on_progress)
    broker.start(on_progress=on_progress)

    known = KnownQueue()
    try:
        worker, source = task_options.prepare(
            known, lambda: TrialQueue(broker, "setup", queue, known), on_progress
        )
    finally:
        known.delete_created()

    cleanup = contextlib.ExitStack()

    @functools.cache
    def spare_broker() -> Broker:
        on_progress("Starting a temporary RabbitMQ, so that the lab's broker isn't disturbed…")
        return cleanup.enter_context(temporary_broker(broker))

    def make_runner(name: str) -> TrialRunner:
        if TRIALS[name].disturbs and broker.can_restart:
            # What is known about one broker's queues says nothing about another's.
            own = TrialQueue(spare_broker(), name, queue, KnownQueue(known.name, known.declared_by_program))
        else:
            own = TrialQueue(broker, name, queue, known)
        return TrialRunner(
            own,
            worker,
            source,
            supervised=supervised,
            time_limit=time_limit,
            cancelled=cancelled,
        )

    names, findings = list(dict.fromkeys(trials or DEFAULT_TRIALS)), dict[str, Finding]()
    interactive = in_notebook() or sys.stderr.isatty()  # the log of a build needs only the findings
    with (
        waiting(f"Judging {program}", shown=interactive) as progress,
        cleanup,
        contextlib.closing(run_trials(names, make_runner, cancelled)) as results,
    ):
        progress(0, len(names))
        try:
            for found in results:
                findings[found.name] = replace(found, allowed=is_allowed(found.name, allow))
                on_progress(f"{found.verdict.value} {found.trial}")
                progress(len(findings), len(names))
        except NotConsumingError as error:
            never = finding(names[0], not_shown(error.what, error.do))
            return Judgement(program, (never,), consumed=False)
        finally:
            known.delete_created()
    return Judgement(program, tuple(findings[name] for name in names))


def checked_command(command: object, arguments: str | None, env: Mapping[str, str] | None) -> WorkerCommand:
    """Return how to start the worker. A framework's own command wouldn't understand the default arguments."""
    if arguments is None:
        arguments = "" if framework_of(split_command(command, "")) else ARGUMENTS
    words = split_command(command, checks.text("arguments", arguments) if arguments else "")
    variables = dict(checks.mapping("env", env or {}))
    for name, value in variables.items():
        if not name or "=" in name or not isinstance(value, str) or "\0" in name + value:
            raise checks.refused(
                "A name in env", name, 'Map variable names to strings, such as {"RMQ_URL": "{url}"}.'
            )
    return worker_command(words, variables)
