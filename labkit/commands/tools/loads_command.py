"""Account for the messages of your queues through the management API, and say what's wrong, if anything.

It works with any RabbitMQ broker and any client, and only ever reads. Press Ctrl-C to stop; the exit status is 130 only
if that cuts --seconds short. See docs/own-system/loads.md.
"""

import argparse
from pathlib import Path

from labkit.base.progress import say_if_possible
from labkit.commands.shared import arguments
from labkit.commands.shared.interrupts import deferred_interrupts
from labkit.commands.shared.invalid_arguments import blaming_arguments
from labkit.errors import ManagementError
from labkit.setup import bootstrap
lazy from labkit.base.words import listed
lazy from labkit.tools.diagnosis.output import report_files
lazy from labkit.tools.diagnosis.output.screen import LoadsScreen
lazy from labkit.tools.diagnosis.output.watch_folder import WatchFolder
lazy from labkit.tools.diagnosis.sampler import QueueSampler


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit loads``."""
    add = arguments.add_option
    queue = "a queue to watch; can be repeated, and * matches any characters (default: every queue)"
    add(parser, "--queue NAME", queue, arguments.name, action="append")
    vhost = (
        "the virtual host to watch (default: all of them). With --queue, the default is a single virtual host:"
        " the one in LABKIT_AMQP_URL, or / if that isn't set or you pass --url"
    )
    add(parser, "--vhost V", vhost, arguments.name)
    add(parser, "--seconds S", "how long to watch (default: until Ctrl-C)", arguments.duration)
    save = "save the report (HTML), the chart (PNG and SVG) and the samples (CSV) in this folder"
    add(parser, "--save DIR", save, Path)
    url = (
        "the management API, such as https://user:password@host:15671"
        " (default: LABKIT_MANAGEMENT_URL, or the lab's own broker)"
    )
    add(parser, "--url URL", url)
    longest = "how many seconds your longest task takes, so that a stuck worker can be told from a slow one"
    add(parser, "--longest-task S", longest, arguments.duration)
    parser.add_argument("--json", action="store_true", help="print only the final report, as JSON")
    strict = "exit with status 1 if there is a warning, or if the broker is unreachable at the end"
    parser.add_argument("--strict", action="store_true", help=strict)


def run(args: argparse.Namespace) -> int:
    """Watch until the time is up or the user presses Ctrl-C. Only with --strict do the findings affect the status."""
    bootstrap.ensure_environment(args.argv)
    from labkit.tools.diagnosis.api_readers.address import management_api

    with blaming_arguments():
        api = management_api(args.url, args.vhost)
        folder = WatchFolder(args.save) if args.save else None
    with api:
        sampler = QueueSampler(
            api,
            args.queue or (),
            all_vhosts=not args.queue and args.vhost is None,
            longest_task=args.longest_task,
            csv_path=folder.growing_file if folder else None,
        )
        screen = None if args.json else LoadsScreen(sampler)
        try:
            if screen:
                screen.begin()
            for _ in sampler.follow(args.seconds):
                if screen:
                    screen.update()
        except KeyboardInterrupt:
            # Without --seconds, Ctrl-C is the normal way to stop.
            if args.seconds is not None:
                raise
            # A failing broker is asked only rarely, so it may have come back since the last sample.
            if args.strict and sampler.failure and not api.retry_after:
                sampler.sample()
        finally:
            with deferred_interrupts():
                if screen:
                    screen.end()
                elif sampler.samples:
                    say_if_possible(report_files.as_json(sampler))
                if folder:
                    _save(sampler, folder, is_quiet=args.json)
    sampler.require_a_sample()
    if args.strict and sampler.failure:
        what = f"The broker couldn't be checked at the end of the watch. {sampler.failure.what}"
        raise ManagementError(what, do=sampler.failure.do, url=api.url)
    has_warning = any(watch.verdict.health == "warning" for watch in sampler.watches.values())
    return 1 if args.strict and has_warning else 0


def _save(sampler: QueueSampler, folder: WatchFolder, *, is_quiet: bool) -> None:
    paths = folder.save(sampler)
    if paths and not is_quiet:
        remark = "" if report_files.can_draw() else f" {report_files.NO_CHARTS}"
        say_if_possible(f"\nSaved {listed([path.name for path in paths])} in {paths[0].parent}.{remark}")
