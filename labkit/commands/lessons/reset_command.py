"""Put a fresh copy of a lesson in mine/. Your old copy is kept as a backup, with the date in its name.

On a JupyterHub, `labkit reset all` gives you the lessons without starting a server.
"""

import argparse

from labkit.base.progress import say
from labkit.commands.shared import arguments
from labkit.setup.lesson_copies import Copies, copies_folder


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
    is_first_time = args.lesson == "all" and not copies_folder().exists()
    copies = Copies()
    if is_first_time:
        copies.refresh()
        first_lesson = copies.file_names("all")[0]
        say(f"Copied the lessons to {copies_folder()}. To begin, open {first_lesson} there in Jupyter.")
        return 0
    for copy, backup in copies.reset(args.lesson):
        line = f"Reset {copy.parent.name}/{copy.name} to the original."
        if backup:
            line += f" Your version was saved as {backup.name}."
        say(line)
    if args.lesson == "all":
        copies.refresh()  # adds the programs that the lessons use
    return 0
