"""Find the prefetch count and the number of workers that your workload needs.

FILE needs one row per task, with the task's arrival time and duration. It can be a CSV, Excel or JSON export from a
database, a log store or a monitoring system, the response from Flower's /api/tasks, a Celery worker's log, or a run
saved by `labkit tap`. If the file has only durations, all tasks arrive at once.

The command simulates how RabbitMQ would dispatch your tasks with each setting. It then checks the result by replaying
the busiest part on your broker, with real workers.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from labkit.commands import arguments
from labkit.commands.reading_options import (
    add_reading,
    add_speeds,
    parse_reading,
    parse_speeds,
    read_workload,
)
from labkit.errors import LabError, UsageError
from labkit.setup import bootstrap
from labkit.words import listed

if TYPE_CHECKING:
    from labkit.plan import Plan

CHECK_SECONDS = 15.0
SAVED_FILES = ("plan.csv", "plan.png", "plan.ipynb")  # that --save writes


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit plan``."""
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("file", type=Path, metavar="FILE", help="the file of tasks")
    question = parser.add_argument_group("what to simulate")
    question.add_argument(
        "--wait", metavar="TARGET", help='find the fewest workers that meet a target such as "95%% < 30s"'
    )
    question.add_argument(
        "--workers",
        metavar="N,…",
        help="the worker counts to try: a number (4), a list (2,4,8) or a range (2-10)",
    )
    add_speeds(question, "the speed of each of your workers")
    question.add_argument(
        "--prefetch",
        default="1,10,none",
        metavar="P,…",
        help="the prefetch counts to try (default: 1,10,none)",
    )
    question.add_argument(
        "--redelivered",
        default="0",
        metavar="SHARE",
        help="the share of deliveries that fail and are redelivered, such as 2%%",
    )
    add_reading(parser)
    parser.add_argument(
        "--save", type=Path, metavar="DIR", help=f"write {listed(SAVED_FILES)} to this folder"
    )
    parser.add_argument("--json", action="store_true", help="print only the rows of plan.csv, as JSON")
    parser.add_argument("--no-check", action="store_true", help="don't check the result on a real broker")


def run(args: argparse.Namespace) -> int:
    """Read the file, print the plan, and check it on the broker."""
    with contextlib.redirect_stdout(sys.stderr if args.json else sys.stdout):  # it says what it installs
        bootstrap.ensure_environment(args.argv)
    from labkit.plan import plan, report

    say = (lambda text: print(text, file=sys.stderr)) if args.json else bootstrap.say
    reading = parse_reading(args)
    if args.save:
        arguments.create_folder(args.save, SAVED_FILES)
    workload = read_workload(args.file, args)
    say(workload.understood + ".")
    result = plan(
        workload,
        _numbers(args.workers),
        prefetch=[_prefetch(one) for one in args.prefetch.split(",")],
        speeds=parse_speeds(args.speeds),
        wait=args.wait,
        redelivered=_share(args.redelivered),
    )
    if args.json:
        for caveat in workload.caveats:
            say(caveat.text("command line"))
        print(json.dumps(report.rows(result), indent=1))
    else:
        say("\n" + result.render("command line"))
        if result.knows_waits and not (args.wait or args.workers or args.speeds):
            say(
                'To set your own target, use --wait "95% < 30s". To try specific worker counts, use --workers.'
            )
    if args.save:
        paths = save(result, args.save, args.file, reading)
        arguments.remember_files(paths)
        say("\n".join(f"  {path}" for path in paths))
    if result.knows_waits and not (args.json or args.no_check):
        _check_on_broker(result)
    return 0


def _check_on_broker(result: Plan) -> None:
    """Print the waiting times of the model beside those on the broker, or why there is no check."""
    from labkit.lab import Lab
    from labkit.plan import check

    try:
        with (
            arguments.broker_meanwhile(install=False) as broker,
            Lab("plan", broker=broker, progress=False, on_progress=bootstrap.say) as lab,
        ):
            bootstrap.say(
                f"\nChecking the result with real workers, which takes about {CHECK_SECONDS:.0f} s…"
            )
            bootstrap.say(str(check(result, lab, seconds=CHECK_SECONDS)))
    except LabError as error:
        bootstrap.say(f"Couldn't check the result on a broker. {error.what}")


def save(result: Plan, directory: Path, source: Path, reading: dict[str, str]) -> list[Path]:
    """Write the table, the chart and a notebook that reproduces both; return the files' paths."""
    from labkit import charts

    table, picture, notebook = paths = [directory / name for name in SAVED_FILES]
    target = result.target and f"{result.target.share * 100:g}% < {result.target.seconds:g}s"
    settings = {"prefetch": list(result.prefetches), "speeds": list(result.speeds), "wait": target}
    settings["redelivered"] = result.redelivered
    arguments_of_read = "".join(f", {name}={value!r}" for name, value in reading.items())
    arguments_of_plan = "".join(f", {name}={value!r}" for name, value in settings.items() if value)
    code = f"""from labkit import charts, tasks
from labkit.plan import plan

workload = tasks.read({str(source.resolve())!r}{arguments_of_read})
result = plan(workload, {result.numbers}{arguments_of_plan})
result"""
    shared: dict[str, object] = {"metadata": {}, "execution_count": None, "outputs": []}
    cells = [
        {"cell_type": "markdown", "id": "title", "metadata": {}, "source": f"# {result.title}"},
        {"cell_type": "code", "id": "plan", "source": code, **shared},
        {"cell_type": "code", "id": "chart", "source": "charts.plan(result)", **shared},
    ]
    content = {"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 5}
    try:
        result.to_csv(table)
        charts.plan(result).savefig(picture)
        notebook.write_text(json.dumps(content, indent=1), encoding="utf-8")
    except OSError as error:
        what = f"Can't write to {directory}: {error.strerror}."
        raise UsageError(what, do="Choose another folder.") from error
    return paths


def _numbers(text: str | None) -> list[int] | None:
    """Parse "2,4,8" or "2-10"; ``plan`` refuses numbers that are too large."""
    from labkit.plan.dispatch import MAX_WORKERS

    if text is None:
        return None
    try:
        found: list[int] = []
        for part in text.split(","):
            first, dash, last = part.partition("-")
            found += range(int(first), min(int(last), MAX_WORKERS + 1) + 1) if dash else [int(first)]
        return found
    except ValueError as error:
        raise UsageError(
            f"{text!r} is not a valid value for --workers.",
            do="Use a number (4), a list (2,4,8) or a range (2-10).",
        ) from error


def _prefetch(text: str) -> int | None:
    if text.strip().lower() in ("none", "no", "0", "unlimited"):
        return None
    try:
        return int(text)
    except ValueError as error:
        raise UsageError(
            f"{text!r} is not a valid value for --prefetch.",
            do="Use whole numbers or 'none', as in 1,10,none.",
        ) from error


def _share(text: str) -> float:
    """Parse "2%" or "0.02"."""
    try:
        return float(text.rstrip("% ")) / 100 if "%" in text else float(text)
    except ValueError as error:
        raise UsageError(
            f"{text!r} is not a valid value for --redelivered.", do="Use a percentage, such as 2%."
        ) from error
