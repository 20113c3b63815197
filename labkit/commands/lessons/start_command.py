"""Set up the lab and open the first lesson in JupyterLab.

Press Ctrl-C to stop. This also stops RabbitMQ, unless it was already running or the lab is still using it in another
terminal.
"""

import argparse
import contextlib
import importlib
from collections.abc import Sequence
from pathlib import Path

from labkit.base.paths import hub_user
from labkit.base.ports import LOOPBACK, port_free
from labkit.base.progress import say, say_if_possible, waiting
from labkit.base.typed_commands import shell_word
from labkit.base.words import listed
from labkit.commands.lessons import presentation
from labkit.commands.shared import address_option, arguments
from labkit.commands.shared.interrupts import ignore_interrupts, single_interrupt
from labkit.commands.shared.invalid_arguments import InvalidArgumentsError
from labkit.errors import PortTakenError, SetupError
from labkit.setup import bootstrap
from labkit.setup.course_folder import current_course, supporting_files
from labkit.setup.jupyter_settings import FIRST_PORT, lesson_page
from labkit.setup.lesson_copies import Copies
lazy from labkit.brokers import Broker
lazy from labkit.teaching.classroom.voting.server import VotingServer, voting_server

# Only the playground needs Voila's server extension, which takes a fifth of the server's start.
WITHOUT_VOILA = "--ServerApp.jpserver_extensions=voila.server_extension=False"


def add_server_arguments(parser: argparse.ArgumentParser, *, course: bool = True) -> None:
    """Declare the arguments that ``serve`` reads."""
    parser.add_argument(
        "--no-browser", action="store_true", help="print the URL instead of opening a browser"
    )
    port = f"the port for JupyterLab (default: the first free port, starting at {FIRST_PORT})"
    arguments.add_option(parser, "--port N", port, arguments.port)
    if course:
        arguments.add_course(parser)
    parser.add_argument("--yes", action="store_true", help="install anything that's missing without asking")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit start``."""
    add_server_arguments(parser)
    parser.add_argument(
        "--present",
        nargs="?",
        const="",
        metavar="LESSON",
        help="show the lessons as slides for a projector, starting with LESSON (default: the first)",
    )
    parser.add_argument(
        "--vote", action="store_true", help="with --present, let the room vote on each prediction"
    )
    parser.add_argument(
        "--lan",
        action="store_true",
        help="with --vote, let phones on your network reach the voting page (and nothing else) over plain HTTP",
    )
    address_option.add_address(parser, "the voting page and its QR code")


def run(args: argparse.Namespace) -> int:
    """Set the lab up, run the broker and JupyterLab, and return after Ctrl-C or SIGTERM."""
    if args.lan and not args.vote:
        raise InvalidArgumentsError(
            "--lan only works with --vote.", do="Use --present LESSON --vote --lan, or omit --lan."
        )
    if args.vote and args.present is None:
        raise InvalidArgumentsError(
            "--vote only works with --present.", do="Add --present LESSON, or omit --vote."
        )
    address = address_option.chosen_address(args)
    if hub_user():
        say("You're on a JupyterHub, so your browser may not be able to reach a second JupyterLab.")
        say("  → To take the lessons in the hub's own, press Ctrl-C and open them in mine/.")
        say("    If they aren't there yet, run `python3 -m labkit reset all`.")
    if args.present is None:
        return serve(args, "JupyterLab", lesson_page(), [WITHOUT_VOILA])
    page = lesson_page(args.present)  # before the installation, which can take minutes
    arguments.ensure_environment(args)
    options = [WITHOUT_VOILA, *presentation.options(page)]
    if not args.vote:
        return serve(args, "JupyterLab", page, options)
    from labkit.teaching.classroom.tls_proxy import interfaces_for, own_address

    host = LOOPBACK
    if address:
        address_option.warn_if_unknown(address)
        host = interfaces_for(address)
    elif args.lan:
        host = own_address()
    with voting_server(host, address=address) as voting:
        return serve(args, "JupyterLab", page, options, voting=voting)


def serve(
    args: argparse.Namespace,
    name: str,
    page: str,
    options: Sequence[str] = (),
    root: Path | None = None,
    *,
    voting: VotingServer | None = None,
) -> int:
    """Do what ``run`` does, and open this ``page`` of JupyterLab's server, which is printed under ``name``.

    ``options`` are further options of the server. With a ``root``, it shows that folder instead of the learner's
    copies. The slides report to the ``voting`` server. Raises SetupError if the server crashes.
    """
    if bootstrap.reason_to_rebuild() and bootstrap.missing([bootstrap.REQUIREMENTS]):
        _require_free(args.port)  # before the installation, which can take minutes
    # The broker stops last, when no kernel is left that could use it or start it again.
    with single_interrupt(), contextlib.ExitStack() as after_jupyter, contextlib.ExitStack() as undo:
        with contextlib.ExitStack() as download:
            arguments.ensure_environment(args, download)
            from labkit.commands.lessons import jupyter_servers
            from labkit.commands.shared import broker_use

            jupyter_servers.end_orphans()
            if root is None:
                inspect_course()
                Copies().refresh()
            _require_free(args.port)
            say("Starting JupyterLab and RabbitMQ…")
            voting_url = voting.slides_url if voting else ""
            jupyter = undo.enter_context(
                jupyter_servers.jupyterlab(args.port, page, options, root, voting_url=voting_url)
            )
            undo.callback(ignore_interrupts)
            # The broker's start needs these. They're slow to import, so that doesn't wait for the download.
            importlib.import_module("labkit.brokers")
            if not arguments.node_directory().exists():
                importlib.import_module("trustme")
        broker = arguments.find_broker(yes=args.yes)
        ours = broker_use.register(broker)
        if ours:
            after_jupyter.callback(broker_use.release, broker)
        else:
            after_jupyter.callback(_report_if_down, broker)
        if broker.was_moved or not broker.running():
            with waiting("RabbitMQ is starting"):
                broker.start(on_progress=say)
        jupyter.leftovers.include_new_brokers()
        url = jupyter_servers.wait_until_ready(jupyter, page)
        try:
            if not args.no_browser:
                jupyter_servers.open_in_browser(jupyter)
            say(f"\n  {name:<16}  {url}")
            if presentation.OWN_SETTINGS in options:
                say(f"  Speaker notes     {presentation.notes_url(url, page)}")
            if voting:
                say(f"  Voting page       {voting.phone_url}")
                if not args.lan:
                    say("                    Only this computer can open it. Phones need --lan to connect.")
            say(f"  Management UI     {broker.management_url or 'unknown for this broker'}")
            if broker.password_file:
                say(f"                    user {broker.username}; the password is in {broker.password_file}")
            if presentation.OWN_SETTINGS in options:
                say(f"\n{presentation.KEYS}")
            say(
                "\nPress Ctrl-C to stop JupyterLab"
                + (" and RabbitMQ." if ours else ". RabbitMQ was already running and will stay up.")
            )
            jupyter.wait()
            if jupyter.process.returncode:
                raise SetupError(
                    "JupyterLab exited unexpectedly.", do=f"Check its log: {jupyter_servers.log()}"
                )
            say_if_possible("\nJupyterLab was shut down.")
        except KeyboardInterrupt:
            say_if_possible("\nStopping JupyterLab and everything it started…")
    say_if_possible("The lab has stopped.")
    return 0


def _report_if_down(broker: Broker) -> None:
    """Say so if a broker that was meant to stay up is down, as it is when the lab stops in the middle of a restart."""
    if broker.can_restart and not broker.running():
        say_if_possible("RabbitMQ isn't running anymore. To start it, run `python3 -m labkit broker start`.")


def inspect_course() -> None:
    """Warn if the course in use has edits that ``labkit course`` hasn't seen. Raises UsageError if it can't be used."""
    if course := current_course():
        from labkit.compare import load_course
        from labkit.teaching.course.originals import edited_lessons

        supporting_files(course)
        load_course()
        if names := edited_lessons(course):
            say(f"The course has unchecked edits in {listed(names)}, so predictions there may not be judged.")
            say(f"  → To fix that, run `python3 -m labkit course {shell_word(str(course))}`.")


def _require_free(port: int | None) -> None:
    if port and not port_free(port):
        try:
            from labkit.commands.lessons import jupyter_servers

            ours = any(port in server.ports for server in jupyter_servers.running())
        except ImportError:  # no package is installed yet, so no server of ours can run
            ours = False
        program = "this lab's own JupyterLab, started from another terminal" if ours else "another program"
        raise PortTakenError(f"Port {port} is in use by {program}.", do="Choose another port with --port.")
