"""Run the same tasks with one strategy after the other, and print the results.

A workload is equal, growing, alternating, random, bursts or steady, with its settings after a colon:
alternating:count=20,heavy=8; or a file with a row for each task, as `labkit plan` takes it.
A strategy is "default" (nothing is set) or its settings: prefetch=1, ack=automatic, queue_type=quorum,
publish_first=yes, priorities=10/0, confirms=no, workers=4 or speeds=1/1/0.5, with commas between them.
"""

from __future__ import annotations

import argparse
import shutil
import sys
import textwrap
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from labkit.commands import arguments
from labkit.commands.reading_options import add_reading, add_speeds, parse_speeds, read_workload
from labkit.errors import UsageError
from labkit.setup import bootstrap
from labkit.setup.progress import say

SECONDS_PER_DOT = 0.1  # seconds
ASKED_FROM = 600.0  # seconds: a comparison that takes longer does not start without a question


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit compare``."""
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    option = partial(arguments.add_option, parser)
    option("--workers N", "number of workers (default: 2); a strategy can have its own")
    add_speeds(parser, "the speed of each worker instead of their number")
    tasks = "the tasks, or a file with them (default: alternating, heavy and light ones in turn)"
    option("--workload W", tasks, default="alternating")
    strategies = "a strategy; repeat the option for more (default: default and prefetch=1)"
    parser.add_argument("--strategy", action="append", metavar="S", help=strategies)
    option("--seconds-per-dot X", "seconds of work for each dot", arguments.above_zero, SECONDS_PER_DOT)
    option("--speed-up X", "make work and pauses X times as fast", arguments.above_zero, 1.0)
    option("--repeat N", "run each strategy N times; its fastest run counts", arguments.positive, 1)
    option("--save DIR", "write the chart, the runs and the table (CSV) to this directory", Path)
    parser.add_argument("--yes", action="store_true", help="start without a question, however long it takes")
    add_reading(parser)


def run(args: argparse.Namespace) -> int:
    """Compare the strategies, print the table, and save the results if ``--save`` is given."""
    bootstrap.ensure_environment(args.argv)
    from labkit import tasks
    from labkit.compare import Strategy, save
    from labkit.compare.compare import file_names
    from labkit.compare.time_estimate import plan_runs
    from labkit.lab import Lab

    strategies = [Strategy.parse(text) for text in args.strategy or ("default", "prefetch=1")]
    workload: Sequence[tasks.Task]
    if Path(args.workload).is_file() or "." in args.workload.partition(":")[0]:
        workload = recorded = read_workload(args.workload, args)
        say(f"{recorded.understood}.")
    else:
        workload = tasks.from_text(args.workload)
    if args.save is not None:  # before a long run, not after it
        arguments.create_folder(args.save, file_names(one.label for one in strategies))
    settings: dict[str, Any] = {
        "speeds": parse_speeds(args.speeds), "seconds_per_dot": args.seconds_per_dot, "speed_up": args.speed_up,
        "repeat": args.repeat,
    }  # fmt: skip
    workers = _workers(args.workers)
    planned = plan_runs(strategies, workload, workers, **settings)
    if planned.seconds >= ASKED_FROM and not args.yes:
        _ask(str(planned))
    with (
        arguments.broker_meanwhile(install=False) as broker,
        Lab("compare", broker=broker, say=say) as lab,
    ):
        comparison = lab.compare(strategies, workload, workers, **settings, say=say)
    width = shutil.get_terminal_size().columns
    say(f"{comparison.table(width)}\n\nWhat the rows mean:")
    for heading, meaning in comparison.meanings.items():
        say(textwrap.fill(f"{heading}: {meaning}", width, initial_indent="  ", subsequent_indent="    "))
    if args.save is not None:
        paths = save(comparison, args.save)
        arguments.remember_files(paths)
        say("\n".join(f"  {path}" for path in paths))
    return 0


def _ask(estimate: str) -> None:
    """Ask whether to start something that takes long. UsageError if the answer is no, or if nobody can answer."""
    do = "Go on with --yes, or make it shorter with --speed-up."
    if not sys.stdin.isatty():
        raise UsageError(estimate, do=do)
    if input(f"{estimate} Start it? [y/N] ").strip().lower() not in ("y", "yes"):
        raise UsageError("Nothing was started.", do=do)


def _workers(text: str | None) -> int | None:
    try:
        return None if text is None else int(text)
    except ValueError as error:
        raise UsageError(
            f"--workers is {text!r}.", do="Give a number; for the speed of each there is --speeds 1,1,2."
        ) from error
