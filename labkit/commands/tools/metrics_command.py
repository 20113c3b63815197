"""Show a broker's queues, workers and counters, any problems with the workers, and any alerts that would be raised.

The problems are the ones that `labkit loads` finds. They don't affect the exit status, which is 1 if an alert would be
raised. An alert's condition has to hold for as long as its rule requires, so the command watches for up to 25 more
seconds to see whether a problem lasts. For the rules, see docs/own-system/loads.md.
"""

import argparse

from labkit.commands.shared import arguments
from labkit.setup import bootstrap
lazy from labkit.tools.diagnosis import metrics


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit metrics``."""
    arguments.add_url(parser)
    queue = (
        "check only this queue (default: all queues). Exclusive and auto-delete queues are checked for problems only"
        " if you name them. The DeadLettered, Unroutable and ResourceAlarm alerts always cover the whole broker"
    )
    arguments.add_option(parser, "--queue Q", queue, arguments.name)
    duration = (
        "the minimum time to watch; if your tasks take over 15 seconds, allow more time than the longest one, so that"
        " a slow worker isn't reported as stuck (default: 5)"
    )
    arguments.add_option(parser, "--seconds S", duration, arguments.duration)


def run(args: argparse.Namespace) -> int:
    """Print the state; return 1 if an alert would be raised, else 0. The findings don't affect the status."""
    bootstrap.ensure_environment(args.argv)
    broker = arguments.running_broker(args.url)
    broker.locate_management()
    return 1 if metrics.report(broker, has_url=bool(args.url), queue=args.queue, seconds=args.seconds) else 0
