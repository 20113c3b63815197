"""``judge()``: run the trials of a program, and return a verdict for each."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from labkit import brokers, checks
from labkit.brokers import Broker
from labkit.judge.framework_command import framework_of, worker_command
from labkit.judge.judgement import Finding, Judgement
from labkit.judge.program_arguments import WorkerCommand, program_name, split_command
from labkit.judge.task_options import TaskOptions
from labkit.judge.trial_queue import KnownQueue, TrialQueue
from labkit.judge.trial_runner import NotConsumingError, TrialRunner
from labkit.judge.trial_schedule import finding, run_trials
from labkit.judge.trials import TRIALS, is_allowed
from labkit.judge.verdicts import not_shown
from labkit.notebook import in_notebook
from labkit.setup.progress import say, waiting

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
    say: Callable[[str], object] = say,
) -> Judgement:
    """Put a worker program through the trials, and return a verdict for each.

    ``command``     a file (a ``.py`` file runs with this Python), or a command as a string or a list
    ``trials``      names from ``TRIALS`` (default: all)
    ``arguments``   the program's arguments; {name}, {queue} and {url} are filled in. The default is "{name} {queue}",
                    or none for a framework's own command. The broker's address is also in the variable AMQP_URL
    ``env``         more environment variables, with the same placeholders: ``{"RMQ_URL": "{url}"}``
    ``queue``       the arguments of its queue, such as ``{"x-queue-type": "quorum"}``, if it doesn't declare the queue
    ``supervised``  restart the program when it exits, as systemd or Kubernetes do
    ``time_limit``  the worker's own time limit per task, in seconds; the trial "hang" waits that long
    ``allow``       trials with a known failure, which don't affect ``passed``
    ``broker``      default: the one that the lab uses
    ``say``         called with one line about each finished trial

    By default, tasks are JSON: ``{"job_id": …, "operation": "sleep", "payload": {"seconds": 0.3}}``. The alternatives:

    ``texts``       tasks like "job 1 .", in which each dot is a second
    ``task``        the Celery task or dramatiq actor to call with ``args`` and ``kwargs``. ``failing_args`` and
                    ``failing_kwargs`` make it fail. Arguments can be "{number}" and "{seconds}"
    ``sender``      the command of a producer whose messages are recorded, with the same placeholders.
                    ``failing_sender`` publishes a task that fails, and ``save_tasks`` is a file to save them in
    ``tasks``       a file of messages: see ``labkit.judge.task_file``

    When it returns, no program is running and the queues are deleted. Raises UsageError for an unknown trial, for a
    program or a file that doesn't exist, and if no tasks can be recorded.
    """
    if trials is not None and not trials:
        raise checks.refused("trials", trials, f"Name some of {', '.join(TRIALS)}, or leave it out for all.")
    for name in (*(trials or ()), *allow):
        checks.one_of("trial", name, tuple(TRIALS))
    if time_limit is not None:
        checks.seconds("time_limit", time_limit)
    task_options = TaskOptions(
        _worker_command(command, arguments, env),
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
    broker = broker or brokers.find(say=say)
    broker.start(say=say)

    known = KnownQueue()
    try:
        worker, source = task_options.prepare(known, lambda: TrialQueue(broker, "setup", queue, known), say)
    finally:
        known.delete_created(broker)

    def make_runner(name: str) -> TrialRunner:
        own = TrialQueue(broker, name, queue, known)
        return TrialRunner(
            own,
            worker,
            source,
            supervised=supervised,
            time_limit=time_limit,
            cancelled=cancelled,
        )

    names, findings = list(dict.fromkeys(trials or TRIALS)), dict[str, Finding]()
    interactive = in_notebook() or sys.stderr.isatty()  # the log of a build needs only the findings
    with waiting(f"Judging {program}", shown=interactive) as progress:
        progress(0, len(names))
        try:
            for found in run_trials(names, make_runner, cancelled):
                findings[found.name] = replace(found, allowed=is_allowed(found.name, allow))
                say(f"{found.verdict.value} {found.trial}")
                progress(len(findings), len(names))
        except NotConsumingError as error:
            never = finding(names[0], not_shown(error.what, error.do))
            return Judgement(program, (never,), consumed=False)
        finally:
            known.delete_created(broker)
    return Judgement(program, tuple(findings[name] for name in names))


def _worker_command(command: object, arguments: str | None, env: Mapping[str, str] | None) -> WorkerCommand:
    """Return how to start the worker. A framework's own command wouldn't understand the default arguments."""
    if arguments is None:
        arguments = "" if framework_of(split_command(command, "")) else ARGUMENTS
    words = split_command(command, checks.text("arguments", arguments) if arguments else "")
    variables = dict(checks.mapping("env", env or {}))
    for name, value in variables.items():
        if not name or "=" in name or not isinstance(value, str) or "\0" in name + value:
            raise checks.refused(
                "A name in env", name, 'Use names with strings, such as {"RMQ_URL": "{url}"}.'
            )
    return worker_command(words, variables)
