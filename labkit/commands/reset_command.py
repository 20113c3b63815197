"""Put a fresh copy of a lesson in mine/. Your old copy is kept as a backup, with the date in its name."""

from __future__ import annotations

import argparse

from labkit.base.progress import say
from labkit.commands import arguments
from labkit.setup.lesson_copies import Copies


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit reset``."""
    parser.add_argument(
        "lesson",
        metavar="LESSON",
        help='the number or name of a lesson, such as 03 or playground; use "all" for every lesson,'
        ' "production" for the production programs, or the name of another file in a course',
    )
    arguments.add_course(parser)


def run(args: argparse.Namespace) -> int:
    """Copy the lesson, or all of them."""
    for copy, backup in Copies().reset(args.lesson):
        line = f"Reset {copy.parent.name}/{copy.name} to the original."
        if backup:
            line += f" Your version was saved as {backup.name}."
        say(line)
    return 0
