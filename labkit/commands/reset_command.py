"""Copy a lesson to mine/ again. Your old copy is kept beside it, with the date in its name."""

from __future__ import annotations

import argparse

from labkit.setup.lesson_copies import Copies
from labkit.setup.progress import say


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit reset``."""
    parser.add_argument(
        "lesson",
        metavar="LESSON",
        help="its number or name, such as 03 or playground; all; or production for the production programs",
    )


def run(args: argparse.Namespace) -> int:
    """Copy the lesson, or all of them."""
    for copy, backup in Copies().reset(args.lesson):
        say(
            f"{copy.parent.name}/{copy.name} is as new." + (f" Yours is now {backup.name}." if backup else "")
        )
    return 0
