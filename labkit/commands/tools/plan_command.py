"""Find the prefetch count or strategy, and the number of workers, for your workload.

FILE needs one row per task, with the task's arrival time and duration. It can be a CSV, Excel or JSON export from a
database, a log store or a monitoring system, the response from Flower's /api/tasks, a Celery worker's log, or a run
saved by `labkit tap`. If the file has only durations, all tasks arrive at once.

The command simulates how RabbitMQ would dispatch your tasks with each setting. It then checks the result by replaying
the busiest part on your broker, with real workers.

With --strategy, it compares dispatch strategies instead of prefetch counts, recommends one, and races the best two:

  labkit plan docs/jobs.csv --strategy all --wait "95% < 1s"
  labkit plan docs/jobs.csv --strategy prefetch --strategy my_file.py:VipLane --workers 8

A clone of the lab has the sample docs/jobs.csv. See docs/own-system/plan.md.
"""

import argparse
import contextlib
import json
import shutil
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from labkit.commands.compare.compare_output import print_saved, say_wrapped, wrapped
from labkit.commands.compare.reading_options import (
    add_reading,
    add_speeds,
    parse_reading,
    parse_speeds,
    read_workload,
)
from labkit.commands.shared import arguments
from labkit.errors import LabError, UsageError
from labkit.setup import bootstrap
lazy from labkit.commands.compare.strategy_option import parse_strategies
lazy from labkit.commands.tools.plan_files import check_folder, save_plan
lazy from labkit.commands.tools.plan_notebook import notebook_text
lazy from labkit.compare import Strategy
lazy from labkit.compare.model.refusals import MAX_WORKERS
lazy from labkit.plan import Plan, StrategyPlan, check
lazy from labkit.tasks.reading.recorded import RecordedWorkload
lazy from labkit.tools.plan import advice, report, strategy_tables
lazy from labkit.tools.plan.strategy_plan import ALL
lazy from labkit.tools.plan.summary import summary

SCREEN_LINES = 40  # that the output takes without --details, unless there are many warnings
CHECK_LINES = 11  # for the check on the broker, including the broker's start and stop
OWN_TARGET = 'Set your own target with --wait "95% < 30s", or worker counts with --workers.'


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
        "--strategy",
        action="append",
        metavar="S",
        help="a strategy to simulate, as for compare, or 'all'; repeat the option to add more",
    )
    question.add_argument(
        "--focus",
        metavar="F",
        help="with --strategy: favor the urgent 'class' or the smaller customers ('key'), or keep each key's 'order'",
    )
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
        "--save",
        type=Path,
        metavar="DIR",
        help="write plan.csv, plan.png and plan.ipynb to this folder, and waits.csv with --strategy",
    )
    parser.add_argument("--details", action="store_true", help="print every result, not just a summary")
    parser.add_argument("--json", action="store_true", help="print only the rows of plan.csv, as JSON")
    parser.add_argument("--no-check", action="store_true", help="don't check the result on a real broker")


def run(args: argparse.Namespace) -> int:
    """Read the file, print the plan, and check it on the broker."""
    with contextlib.redirect_stdout(sys.stderr if args.json else sys.stdout):  # it says what it installs
        bootstrap.ensure_environment(args.argv)
    say = (lambda text: print(text, file=sys.stderr)) if args.json else bootstrap.say
    strategies = _strategies(args.strategy or ())
    if args.save:
        check_folder(args.save, has_strategies=bool(strategies))
    workload = read_workload(args.file, args)
    introduction = wrapped(f"{workload.understood}.")
    say(introduction)
    result = _simulate(workload, strategies, args)
    knows_waits = not isinstance(result, Plan) or result.knows_waits
    is_checked = knows_waits and not (args.json or args.no_check)
    tips = [OWN_TARGET] if knows_waits and not (args.wait or args.workers or args.speeds) else []
    if args.json:
        _print_json(result, say)
    elif args.details:
        say("\n".join(["", result.render("command line"), "", *tips]).rstrip())
    else:
        tips.append(f"Add --details for all results{' and the pika code' if strategies else ''}.")
        taken = len(introduction.splitlines()) + len(tips) + 2 * bool(args.save) + CHECK_LINES * is_checked
        text = summary(result, shutil.get_terminal_size().columns, SCREEN_LINES - taken - 2)  # 2 blank lines
        say("\n".join(["", text, "", *tips]))
    if args.save:
        notebook = notebook_text(result, args.file, parse_reading(args), _notebook_settings(result, args))
        paths = save_plan(result, notebook, args.save)
        print_saved(paths, details=args.details, say=say)
    if is_checked:
        _check_on_broker(result, details=args.details)
    return 0


def _strategies(texts: Sequence[str]) -> list[Strategy | str]:
    """Parse the values of ``--strategy``, and keep "all" for ``plan`` to expand."""
    named = parse_strategies(text for text in texts if text != ALL)
    return [*named, ALL] if ALL in texts else [*named]


def _simulate(
    workload: RecordedWorkload, strategies: list[Strategy | str], args: argparse.Namespace
) -> Plan | StrategyPlan:
    from labkit.plan import plan

    settings: dict[str, Any] = {
        "prefetch": [_prefetch(one) for one in args.prefetch.split(",")],
        "speeds": parse_speeds(args.speeds),
        "wait": args.wait,
        "redelivered": _share(args.redelivered),
        "strategies": strategies or None,
        "focus": args.focus,
    }
    result: Plan | StrategyPlan = plan(workload, _numbers(args.workers), **settings)
    return result


def _print_json(result: Plan | StrategyPlan, say: Callable[[str], object]) -> None:
    """Print the rows, and ``say`` what they leave out."""
    if isinstance(result, Plan):
        remarks = [caveat.text("command line") for caveat in result.workload.caveats]
        rows: Sequence[object] = report.rows(result)
    else:
        remarks = [result.text, *result.assumptions, *advice.notes(result, "command line")]
        rows = strategy_tables.rows(result)
    for remark in remarks:
        say(remark)
    print(json.dumps(rows, indent=1))


def _check_on_broker(result: Plan | StrategyPlan, *, details: bool) -> None:
    """Print the waiting times of the model beside those on the broker, or why there is no check."""
    from labkit.lab import Lab

    say_wrapped("Checking on your broker, which can take a minute, or more on a busy computer…")
    try:
        with (
            arguments.broker_meanwhile(install=False) as broker,
            Lab(
                "plan", broker=broker, progress=not isinstance(result, Plan), on_progress=bootstrap.say
            ) as lab,
        ):
            if isinstance(result, Plan):
                say_wrapped(str(check(result, lab)))
            elif details:
                bootstrap.say(f"\n{check(result, lab)}")
            else:
                say_wrapped(check(result, lab).summary)
    except LabError as error:
        say_wrapped(f"Couldn't check the result on a broker. {error.what}")


def _notebook_settings(result: Plan | StrategyPlan, args: argparse.Namespace) -> dict[str, Any]:
    """Return the arguments with which ``plan`` gives this result again."""
    if isinstance(result, Plan):
        return {
            "workers": result.numbers,
            "prefetch": list(result.prefetches),
            "speeds": list(result.speeds),
            "wait": result.target and f"{result.target.share * 100:g}% < {result.target.seconds:g}s",
            "redelivered": result.redelivered,
        }
    return {
        "workers": _numbers(args.workers),
        "speeds": parse_speeds(args.speeds),
        "wait": args.wait,
        "focus": args.focus,
        "strategies": args.strategy,
    }


def _numbers(text: str | None) -> list[int] | None:
    """Parse "2,4,8" or "2-10"; ``plan`` refuses numbers that are too large."""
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
