"""Accept the command-line options of earlier releases, without listing them in ``--help``."""

from __future__ import annotations

import argparse
from collections.abc import Callable

from labkit.commands.compare import playground_command
from labkit.commands.shared import arguments
from labkit.commands.tap import tap_command
from labkit.compat.aliases import replaces

AddArguments = Callable[[argparse.ArgumentParser], None]


@replaces(tap_command, "add_arguments")
def _tap_options(add_arguments: AddArguments, parser: argparse.ArgumentParser) -> None:
    add_arguments(parser)
    parser.add_argument("--at-once", dest="concurrency", type=arguments.positive, help=argparse.SUPPRESS)


@replaces(playground_command, "add_arguments")
def _playground_options(add_arguments: AddArguments, parser: argparse.ArgumentParser) -> None:
    add_arguments(parser)
    # This option never had any effect on the playground.
    parser.add_argument("--present", nargs="?", help=argparse.SUPPRESS)
