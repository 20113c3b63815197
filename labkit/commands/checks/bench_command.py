"""Benchmark the lab against pika and other clients on this machine.

The candidates take turns for several rounds, and each result is the median of the rounds. A full run takes a few
minutes, or less than a minute with --quick.
"""

import argparse
from pathlib import Path

from labkit.base.progress import say
from labkit.commands.shared import arguments
from labkit.errors import UsageError
from labkit.setup import bootstrap
lazy from labkit.bench import report

ROUNDS = 5


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit bench``."""
    parser.add_argument(
        "--quick", action="store_true", help="run a single round with one-tenth of the usual work"
    )
    arguments.add_option(parser, "--save FILE.json", "save the results to this file", Path)
    arguments.add_option(
        parser, "--rounds N", "number of rounds for each comparison", arguments.positive, ROUNDS
    )
    only = (
        "run only this section (can be repeated). The default sections are workers, producer, tap, scale and"
        " startup. The others (clients, dispatch, race, model, curves, accuracy, live, picture, hands-on, loads,"
        " voting, cluster, overhead, frames and judge) run only if you name them"
    )
    parser.add_argument("--only", action="append", default=[], metavar="SECTION", help=only)


def run(args: argparse.Namespace) -> int:
    """Measure, print the tables, and save them if ``--save`` is given.

    Returns 0 even if a goal is missed. Raises LabError if a section could not be measured.
    """
    bootstrap.ensure_environment(args.argv)
    if args.save is not None and not args.save.absolute().parent.is_dir():
        raise UsageError(f"The folder {args.save.absolute().parent} doesn't exist.", do="Create it first.")
    with arguments.broker_meanwhile(install=False) as broker:
        report.run(broker, quick=args.quick, only=args.only, rounds=args.rounds, save=args.save, say=say)
    if args.save is not None:
        say(f"Saved the results to {args.save}")
    return 0
