"""Test your own worker under real faults, and report what happened to its tasks.

The exit status is 0 if the worker passed, 1 if it failed a trial, 2 if it couldn't be tested, and 4 if a trial was
inconclusive or every trial was skipped.

See docs/own-system/judge.md.
"""

import argparse
import json
import os
import sys
from pathlib import Path
from typing import Any

from labkit.base.file_owners import FileKind
from labkit.base.progress import say
from labkit.commands.shared import arguments
from labkit.errors import LabError, UsageError
from labkit.setup import bootstrap
lazy from labkit.base.user_files import check_destination, is_stream, save_files
lazy from labkit.judge import Judgement, Verdict
lazy from labkit.tools.judge.judge import checked_command, judge

# The names in labkit.judge.TRIALS, which cannot be imported before its packages are installed.
TRIALS = (
    "works, early, kill, stop, deploy, cut, closed, cancelled, long, impossible, deadly, hang, repeated, late,"
    " restart, alarm"
)
PASSED, LOSES_TASKS, COULD_NOT_RUN, NOT_SHOWN = 0, 1, 2, 4  # 3 is a broker that is down
JUNIT_REPORT = FileKind(
    "JUnit report", rb'\A<\?xml[^>]*>\s*<testsuite name="labkit judge ', is_disposable=True
)
JSON_REPORT = FileKind(
    "JSON report",
    rb'\A\{\s*"program": .*,\s*"passed": \w+,\s*"summary": .*,\s*"trials": ',
    is_disposable=True,
)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit judge``."""
    parser.add_argument(
        "program",
        help="the worker to test: a file such as worker.py, or a quoted command such as 'node worker.js'; it"
        " receives the broker's address in the AMQP_URL environment variable",
    )
    parser.add_argument(
        "--arguments",
        metavar="TEXT",
        help="arguments to pass to the worker; {name}, {queue} and {url} are filled in (default: '{name} {queue}', or"
        " none for celery, dramatiq, taskiq and faststream)",
    )
    parser.add_argument(
        "--env",
        action="append",
        type=_variable,
        default=[],
        metavar="NAME=VALUE",
        help="set an environment variable for the worker, such as RMQ_URL={url}; can be repeated",
    )
    parser.add_argument(
        "--queue",
        type=_object,
        metavar="JSON",
        help="arguments to declare the queue with if the worker does not declare it, such as"
        ' \'{"x-queue-type": "quorum"}\'',
    )
    parser.add_argument(
        "--supervised",
        action="store_true",
        help="restart the worker when it exits, as systemd and Kubernetes do",
    )
    parser.add_argument(
        "--time-limit",
        type=arguments.duration,
        metavar="SECONDS",
        help="the worker's own time limit per task; the 'hang' trial waits for this limit to expire",
    )
    parser.add_argument(
        "--trials",
        metavar="T,…",
        type=_names,
        help=f"run only these trials: {TRIALS} (default: all except alarm)",
    )
    parser.add_argument(
        "--allow",
        metavar="T,…",
        type=_names,
        default=[],
        help="trials that are allowed to fail because of known problems",
    )
    parser.add_argument("--junit", type=Path, metavar="FILE", help="also write the results as JUnit XML")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the results as JSON")
    arguments.add_url(parser)
    _add_task_options(parser)


def _add_task_options(parser: argparse.ArgumentParser) -> None:
    app = parser.add_argument_group("tasks for Celery and dramatiq")
    arguments.add_option(
        app, "--task NAME", "the app's task or actor to run; the judge slows it down as needed"
    )
    arguments.add_option(
        app,
        "--args JSON",
        "the task's arguments as a list, such as '[7]'; {number} is replaced with a different number in each task",
    )
    arguments.add_option(app, "--kwargs JSON", "the task's keyword arguments as a JSON object")
    arguments.add_option(
        app, "--failing-args JSON", "arguments that make the task fail (default: the judge raises an error)"
    )
    arguments.add_option(app, "--failing-kwargs JSON", "keyword arguments that make the task fail")
    other = parser.add_argument_group("tasks for any other program")
    arguments.add_option(
        other,
        "--sender COMMAND",
        "record what your own producer publishes; {seconds} and {number} are filled in",
    )
    arguments.add_option(
        other, "--failing-sender COMMAND", "a producer command that publishes a failing task"
    )
    arguments.add_option(other, "--save-tasks FILE", "save the recorded tasks, for use with --tasks")
    arguments.add_option(
        other,
        "--tasks FILE",
        "read tasks from a file: one message per line, or JSON with body, properties and seconds",
    )
    other.add_argument(
        "--texts",
        action="store_true",
        help="publish plain-text tasks, with one dot per second of work, instead of JSON",
    )


def run(args: argparse.Namespace) -> int:
    """Return the exit status: see above."""
    bootstrap.ensure_environment(args.argv)
    try:
        found = _judge(args)
        try:
            _save_reports(found, args)
        finally:
            say(f"\n{found!r}")  # even if a report can't be saved
    except LabError as error:
        print(f"labkit: {error.what}", *([f"  → {error.do}"] if error.do else []), sep="\n", file=sys.stderr)
        return COULD_NOT_RUN
    if os.environ.get("GITHUB_ACTIONS"):
        say("\n".join(found.as_annotations()))
    return status(found)


def _judge(args: argparse.Namespace) -> Judgement:
    # A misspelled program is refused before RabbitMQ is downloaded and started.
    checked_command(args.program, args.arguments, dict(args.env))
    if args.junit and args.junit == args.json and not is_stream(args.json):
        raise UsageError(f"--junit and --json both name {args.json}.", do="Give each report its own file.")
    for path, kind in ((args.junit, JUNIT_REPORT), (args.json, JSON_REPORT)):
        if path:
            check_destination(path, kind)
    if args.url:
        arguments.find_broker(install=False, url=args.url)
    with arguments.broker_meanwhile(yes=bool(os.environ.get("CI"))) as broker:
        return judge(
            args.program,
            args.trials,
            arguments=args.arguments,
            texts=args.texts,
            env=dict(args.env),
            tasks=args.tasks,
            task=args.task,
            args=args.args,
            kwargs=args.kwargs,
            failing_args=args.failing_args,
            failing_kwargs=args.failing_kwargs,
            sender=args.sender,
            failing_sender=args.failing_sender,
            save_tasks=args.save_tasks,
            queue=args.queue,
            supervised=args.supervised,
            time_limit=args.time_limit,
            allow=args.allow,
            broker=broker,
            on_progress=say,
        )


def _save_reports(judgement: Judgement, args: argparse.Namespace) -> None:
    if args.junit:
        save_files(args.junit, JUNIT_REPORT, judgement.as_junit())
    if args.json:
        save_files(args.json, JSON_REPORT, json.dumps(judgement.as_json(), indent=1, ensure_ascii=False))


def status(found: Judgement) -> int:
    """Return the exit status for these findings."""
    if found.passed:
        return PASSED
    return LOSES_TASKS if Verdict.FAILED in found.verdicts else NOT_SHOWN if found.consumed else COULD_NOT_RUN


def _names(text: str) -> list[str]:
    return [name.strip() for name in text.split(",") if name.strip()]


def _variable(text: str) -> tuple[str, str]:
    """Return the name and the value of an environment variable (for argparse)."""
    name, equals, value = text.partition("=")
    if not name or not equals:
        raise argparse.ArgumentTypeError("use NAME=VALUE, such as RMQ_URL={url}")
    return name, value


def _object(text: str) -> dict[str, Any]:
    """Return a JSON object (for argparse)."""
    try:
        value = json.loads(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"this is not valid JSON: {error}") from error
    if not isinstance(value, dict):
        raise argparse.ArgumentTypeError('expected a JSON object, such as {"x-queue-type": "quorum"}')
    return value
