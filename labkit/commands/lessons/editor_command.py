"""Set up the lab for VS Code or another editor: install the packages, copy the lessons to mine/ and start RabbitMQ.

RabbitMQ keeps running until you stop it with `labkit broker stop`.

See docs/setup/installing.md.
"""

import argparse
import sys

from labkit.base.progress import say, waiting
from labkit.commands.shared import arguments
from labkit.setup import bootstrap, lesson_copies
lazy from labkit.commands.shared import broker_use


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit editor``."""
    parser.add_argument("--yes", action="store_true", help="install anything that's missing without asking")


def run(args: argparse.Namespace) -> int:
    """Prepare everything that the lessons need, and print what to open."""
    arguments.ensure_environment(args)
    lesson_copies.Copies().refresh()
    broker = arguments.find_broker(yes=args.yes)
    broker_use.forget(broker)
    if broker.was_moved or not broker.running():
        with waiting("RabbitMQ is starting"):
            broker.start(on_progress=say)

    say("\nThe lab is ready for your editor.\n")
    say(f"  Open this folder   {lesson_copies.MINE.parent}")
    say(f"  First lesson       {lesson_copies.MINE.name}/{lesson_copies.FIRST}")
    say(f"  Python and kernel  {sys.executable}")
    if broker.management_url:
        say(f"  Management UI      {broker.management_url}")
    if broker.password_file:
        say(f"                     user {broker.username}; the password is in {broker.password_file}")
    if not bootstrap.inside_venv():
        say("\nIn the editor's terminal, run `python3 -m labkit shell` before you start your own programs.")
    if broker.can_restart:
        say("\nRabbitMQ will keep running until you stop it with `python3 -m labkit broker stop`.")
    return 0
