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
from labkit.judge.judgement import Finding, Judgement
from labkit.judge.program_arguments import WorkerCommand, program_name, split_command
from labkit.judge.sample_tasks import TaskSource
from labkit.judge.task_file import read_tasks
from labkit.judge.trial_queue import KnownQueue, TrialQueue
from labkit.judge.trial_runner import NotConsumingError, TrialRunner
from labkit.judge.trial_schedule import finding, run_trials
from labkit.judge.trials import TRIALS, is_allowed
from labkit.judge.user_tasks import UserTasks
from labkit.judge.verdicts import not_shown
from labkit.notebook import in_notebook
from labkit.setup.progress import say, waiting

ARGUMENTS = "{name} {queue}"  # a program's arguments by default


@checks.known_settings()
def judge(
    command: str | Path | Sequence[object],
    trials: Sequence[str] | None = None,
    *,
    arguments: str = ARGUMENTS,
    texts: bool = False,
    tasks: str | Path | None = None,
    queue: Mapping[str, Any] | None = None,
    supervised: bool = False,
    time_limit: float | None = None,
    allow: Sequence[str] = (),
    broker: Broker | None = None,
    say: Callable[[str], object] = say,
) -> Judgement:
    """Try a worker program, and return a verdict for each trial.

    ``command``     a file (a ``.py`` file runs with this Python), or a command as a list
    ``trials``      names from ``TRIALS`` (default: all)
    ``arguments``   the program's arguments; {name}, {queue} and {url} are filled in. The environment variable AMQP_URL
                    has RabbitMQ's address, too
    ``texts``       send tasks like "job 1 .", in which a dot is a second, instead of JSON:
                    ``{"job_id": …, "operation": "sleep", "payload": {"seconds": 0.3}}``
    ``tasks``       a file with tasks that the program understands: see ``labkit.judge.task_file``
    ``queue``       the arguments of its queue, such as ``{"x-queue-type": "quorum"}``, if it does not declare that
    ``supervised``  start the program again when it ends, as systemd or Kubernetes do
    ``allow``       trials whose failure is known: ``passed`` is True all the same
    ``broker``      default: the one that the lab uses
    ``say``         called with a line about each trial when it is over

    When it returns, no program is running and its queues are deleted. Raises UsageError for an unknown trial, or for a
    program or a file that does not exist.
    """
    if trials is not None and not trials:
        raise checks.refused("trials", trials, f"Name some of {', '.join(TRIALS)}, or leave it out for all.")
    for name in (*(trials or ()), *allow):
        checks.one_of("trial", name, tuple(TRIALS))
    source = TaskSource(texts=texts) if tasks is None else UserTasks(read_tasks(tasks))
    words = split_command(command, checks.text("arguments", arguments) if arguments else "")
    queue = None if queue is None else checks.mapping("queue", queue)
    program, cancelled = program_name(command), threading.Event()
    broker = broker or brokers.find(say=say)
    broker.start(say=say)

    known = KnownQueue()

    def make_runner(name: str) -> TrialRunner:
        own = TrialQueue(broker, name, queue, known)
        return TrialRunner(
            own,
            WorkerCommand(words),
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
