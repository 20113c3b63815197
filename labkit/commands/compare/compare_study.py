"""Run ``labkit compare`` with ``--vary`` or ``--seeds``."""

import argparse
import contextlib
import shutil
import sys
from collections.abc import Mapping
from typing import Any

from labkit.base.progress import say, waiting
from labkit.base.streams import ask
from labkit.commands.compare.compare_output import print_saved, say_wrapped
from labkit.commands.compare.compare_settings import has_file
from labkit.commands.shared import arguments
from labkit.commands.shared.invalid_arguments import blaming_arguments
from labkit.errors import UsageError
lazy from labkit.base.user_files import check_destination
lazy from labkit.compare import Study
lazy from labkit.compare.preparation.planning import TOO_LONG_FROM
lazy from labkit.compare.studies import files
lazy from labkit.compare.studies.design import Design, design_study
lazy from labkit.compare.studies.running import racing_seconds
lazy from labkit.compare.studies.study import racing_notice, run_with_progress
lazy from labkit.results.curves import curves, tables


def run(args: argparse.Namespace, settings: Mapping[str, Any]) -> None:
    """Run the study, print its result, and save it if ``--save`` is given."""
    from labkit.lab import Lab

    with blaming_arguments():
        design = _design(args, settings)
        if args.save is not None:
            check_destination(args.save / files.TABLE_FILE, files.SAVED_STUDY, files.OTHER_FILES)
        say_wrapped(design.description)
        _confirm_racing(args, design)
    with contextlib.ExitStack() as cleanup:
        lab = None
        if not args.simulate:
            broker = cleanup.enter_context(arguments.broker_meanwhile(install=False, quiet=True))
            lab = cleanup.enter_context(
                Lab("compare", broker=broker, progress=False, on_progress=arguments.say_if_unusual)
            )
        with blaming_arguments():
            study = run_with_progress(design, lab)
    _print_study(study, details=args.details)
    if args.save is None:
        say("\nAdd --save DIR for the chart and curves.csv, which has every measure.")
        return
    with waiting("Saving"):
        study.save(args.save)
    paths = [args.save / name for name in (files.TABLE_FILE, *files.OTHER_FILES)]
    print_saved(paths, details=args.details)


def _design(args: argparse.Namespace, settings: Mapping[str, Any]) -> Design:
    for name in ("repeat", "baseline", "deadline"):
        if name in settings:
            raise UsageError(f"--{name} can't be combined with --vary or --seeds.", do=f"Leave out --{name}.")
    vary, *others = args.vary or [None]
    if others:
        do = "For a second setting, add strategies, as in --strategy prefetch=1 --strategy prefetch=5."
        raise UsageError("--vary can be given only once.", do=do)
    if not has_file(args):
        # A study has its own defaults for the workload.
        settings = {**settings, "workload": args.workload, "title": None}
    return design_study(**settings, vary=vary, seeds=args.seeds, measure=args.measure)


def _confirm_racing(args: argparse.Namespace, design: Design) -> None:
    """Say how long it takes if every point has to be raced. Raise UsageError if the user doesn't want that."""
    if design.obstacle is None:
        return
    if args.simulate:
        raise UsageError(design.obstacle.what, do="Leave out --simulate to race every point on the broker.")
    seconds = racing_seconds(design)
    say_wrapped(racing_notice(design, seconds))
    if (
        seconds < TOO_LONG_FROM
        or args.yes
        or (sys.stdin.isatty() and ask("Start it? [y/N] ") in ("y", "yes"))
    ):
        return
    do = "To run it anyway, add --yes. To shorten it, use fewer values, seeds or tasks, or --speed-up."
    raise UsageError("The study wasn't started.", do=do)


def _print_study(study: Study, *, details: bool) -> None:
    width = shutil.get_terminal_size().columns
    say(f"\n{study.table(width)}")
    for quantity in (curves.AVERAGE_WAIT, curves.P95_WAIT, curves.AVERAGE_FINISH, curves.TOTAL_TIME):
        if details and quantity != study.quantity:
            say(f"\n{tables.table(study, quantity, width)}")
