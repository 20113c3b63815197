"""Run a class: start a shared broker, and a JupyterLab for each learner, who logs in with a personal code.

The teacher's code opens the teacher's page, which shows the class's answers. Press Ctrl-C to stop everything. All
files are kept for the next session.

See docs/teaching/classroom.md.
"""

import argparse
import contextlib
import os
import sys
from collections.abc import Iterator
from pathlib import Path

from labkit.base.ports import port_free
from labkit.base.progress import say, say_if_possible, waiting
from labkit.base.words import some
from labkit.commands.lessons import start_command
from labkit.commands.shared import address_option, arguments
from labkit.commands.shared.interrupts import ignore_interrupts, single_interrupt
from labkit.commands.shared.invalid_arguments import InvalidArgumentsError, blaming_arguments
from labkit.errors import PortTakenError, SetupError
from labkit.setup import bootstrap
from labkit.setup.course_folder import current_course, notebooks_in
from labkit.teaching.classroom.own_certificate import OwnCertificate, load_certificate
lazy from labkit.brokers.certificates import fingerprint_of
lazy from labkit.lesson.votes import CHECK
lazy from labkit.teaching.classroom import accounts
lazy from labkit.teaching.classroom.bytecode import compile_modules
lazy from labkit.teaching.classroom.hub import SERVER_LOGS, Hub, free_ports, lock
lazy from labkit.teaching.classroom.login_slips import address_on_slips, write_slips
lazy from labkit.teaching.classroom.own_brokers import lessons_with_own_broker
lazy from labkit.teaching.classroom.results import Results
lazy from labkit.teaching.classroom.roster import CLASS, TEACHER, Roster
lazy from labkit.teaching.classroom.sandbox import Sandbox, find_sandbox

HOME = bootstrap.STATE / "class"
FIRST_PORT = 8000
SANDBOXED = (
    "Each learner's sandbox hides your files and other learners' work. SECURITY.md lists what's shared."
)
NOT_SANDBOXED = (
    "Learners are NOT sandboxed. Each of them can run programs as you, and can read, change or delete all your\n"
    "files, including everyone's work, login codes and grades. Host only people you trust."
)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit class``."""
    parser.add_argument(
        "--learners",
        type=arguments.positive,
        default=30,
        metavar="N",
        help="number of learners; existing codes stay valid if you change it (default: 30)",
    )
    parser.add_argument(
        "--port",
        type=arguments.port,
        metavar="N",
        help=f"port for the login page (default: the first free port, starting at {FIRST_PORT})",
    )
    parser.add_argument(
        "--restarts",
        choices=["own", "wait"],
        default="own",
        help="how to run lessons that restart or benchmark the broker: 'own' (the default) gives each learner a"
        " private broker, and 'wait' uses the shared broker, where lessons show recorded results or cut"
        " connections instead of restarting it. Lessons 09 and 10 always get private brokers",
    )
    parser.add_argument(
        "--lan",
        action="store_true",
        help="serve the class to the local network over HTTPS (default: this machine only)",
    )
    address_option.add_address(parser, "the login slips and the certificate")
    arguments.add_option(
        parser,
        "--certificate FILE",
        "with --address, a PEM file with a certificate for that address and any intermediate certificates"
        " (default: a self-signed certificate, which browsers warn about)",
        arguments.folder,
    )
    arguments.add_option(
        parser,
        "--key FILE",
        "a PEM file with the certificate's unencrypted private key (default: the certificate's file)",
        arguments.folder,
    )
    parser.add_argument(
        "--no-sandbox",
        action="store_true",
        help="let learners read and change all your files and each other's (default: on Linux, each learner gets a"
        " sandbox)",
    )
    parser.add_argument(
        "--export",
        type=Path,
        metavar="FILE",
        help="write each learner's exercise results to a CSV file, or update an earlier export, and exit",
    )
    arguments.add_course(parser)
    parser.add_argument("--yes", action="store_true", help="install anything that's missing without asking")
    parser.add_argument(
        "--allow-root",
        action="store_true",
        help="allow running as root (only for a container with no other users)",
    )


@contextlib.contextmanager
def _until_ctrl_c() -> Iterator[None]:
    """End the block at Ctrl-C. Say so right away, because stopping the servers can take a minute."""
    try:
        yield
    except KeyboardInterrupt:
        say_if_possible("\nStopping the class…")
    finally:
        ignore_interrupts()


def run(args: argparse.Namespace) -> int:
    """Check the options, install what is missing, and hold the class, or write its results."""
    if args.export:
        return _export(args)
    address = address_option.chosen_address(args)
    certificate = _chosen_certificate(args, address)
    if sys.platform == "win32":
        raise SetupError(
            "JupyterHub doesn't run on Windows.",
            do="Start the class in WSL, or on a Linux or macOS machine.",
        )
    if os.geteuid() == 0 and not args.allow_root:
        raise SetupError(
            "Starting a class as root would give every learner root access.",
            do="Start it as a regular user, or use --allow-root in a dedicated container.",
        )
    if args.port and not port_free(args.port):  # before the installation, which can take minutes
        raise PortTakenError(f"Port {args.port} is already in use.", do="Choose another port with --port.")
    bootstrap.ensure_environment(args.argv, also=[bootstrap.CLASS_REQUIREMENTS])
    with lock(HOME):
        start_command.inspect_course()
        address_option.warn_if_unknown(address)
        sandbox = None if args.no_sandbox else _available_sandbox()
        if not os.environ.get("LABKIT_AMQP_URL"):
            # A broker of the class's own, on which the user guest has a secret password.
            os.environ |= {"LABKIT_BROKER": "node", "LABKIT_PRIVATE": "1", "LABKIT_HOME": str(HOME)}
        with single_interrupt():
            _hold(args, sandbox, address, certificate)
            say_if_possible("The class has stopped.")
    return 0


def _chosen_certificate(args: argparse.Namespace, address: str | None) -> OwnCertificate | None:
    """Return the certificate in ``--certificate``, or None. Raises InvalidArgumentsError if it can't be used."""
    if args.certificate is None:
        if args.key:
            raise InvalidArgumentsError(
                "--key only works with --certificate.", do="Add --certificate FILE, or omit --key."
            )
        return None
    if address is None:
        raise InvalidArgumentsError(
            "--certificate only works with --lan and --address.",
            do="Use --lan --address HOST, with a host name that the certificate covers.",
        )
    with blaming_arguments():
        certificate = load_certificate(args.certificate, args.key, address)
    course = current_course()
    # Hiding the key wouldn't be enough, because a course's files are also copied and published.
    if course and certificate.key.resolve().is_relative_to(course.resolve()):
        raise InvalidArgumentsError(
            f"The private key {certificate.key} is in the course's folder, which learners can read.",
            do="Move it out of the course.",
        )
    return certificate


def _available_sandbox() -> Sandbox | None:
    """Return the sandbox for the class's servers, or say why there is none."""
    try:
        sandbox = find_sandbox(HOME)
    except SetupError as error:
        say(f"The class will run without sandboxes. {error.what}\n  → {error.do}")
        return None
    with waiting("Compiling Python modules for the sandboxes"):
        compile_modules()
    return sandbox


def _hold(
    args: argparse.Namespace, sandbox: Sandbox | None, address: str | None, certificate: OwnCertificate | None
) -> None:
    """Start the broker, the hub and all servers, and run until Ctrl-C or SIGTERM."""
    from labkit import management
    from labkit.teaching.classroom.listener import VoteListener

    alone = " ".join(lessons_with_own_broker(waits_for_restarts=args.restarts == "wait"))
    roster = Roster(HOME)
    roster.grow(args.learners)
    with arguments.broker_meanwhile(yes=args.yes) as broker:
        try:
            with management.of(broker) as api:
                accounts.create_accounts(roster, broker, api)
            port = args.port or free_ports(1, but=FIRST_PORT - 1)[0]
            results = Results(roster, {roster.account(each.name, broker): each.name for each in roster})
            listener = VoteListener(roster.url(roster[TEACHER], broker, CLASS), results.add, CHECK)
            with (
                contextlib.closing(listener),
                contextlib.closing(
                    Hub(
                        roster,
                        broker,
                        port=port,
                        alone=alone,
                        lan=args.lan,
                        sandbox=sandbox,
                        address=address,
                        certificate=certificate,
                    )
                ) as hub,
                _until_ctrl_c(),
            ):
                _say_address(hub, certificate)
                _hand_out_codes(roster, hub)
                say(f"\n{SANDBOXED if sandbox else NOT_SANDBOXED}")
                say("\nStarting a JupyterLab server for everyone. Learners can log in now.")
                failed = []
                with waiting("Starting the servers") as show:
                    for count, (member, ready) in enumerate(hub.start_servers(roster), 1):
                        show(count, len(list(roster)))
                        failed += [] if ready else [member.name]
                if failed:
                    say(
                        f"JupyterLab didn't start for {some(failed)}. See {hub.log} and {HOME / SERVER_LOGS}."
                    )
                    say(
                        "The lab will try again when the affected learners log in. Any other servers are ready."
                    )
                else:
                    say("All servers are ready.")
                say("Press Ctrl-C to stop the class. All files will be kept.")
                hub.wait()
                raise SetupError(
                    "The class's JupyterHub exited unexpectedly.", do=f"See the log in {hub.log}."
                )
        except KeyboardInterrupt:
            say_if_possible("\nStopping the class…")
        finally:
            if broker.kind == "remote":  # it may serve others: leave nothing on it
                with management.of(broker) as api:
                    accounts.delete_accounts(roster, broker, api)


def _say_address(hub: Hub, certificate: OwnCertificate | None) -> None:
    """Print where the class is, and what learners need to know about its certificate."""
    say(f"\nThe class is running at {hub.url}")
    if hub.fingerprint:
        say("Anyone on this network can open that address. Browsers will warn about its certificate,")
        say(f"whose SHA-256 fingerprint is:\n  {hub.fingerprint}")
    elif certificate:
        say("Anyone on this network can open that address. In case `labkit join` asks for it,")
        say(f"your certificate's SHA-256 fingerprint is:\n  {fingerprint_of(certificate.pem)}")
    if hub.broker_ports:
        amqp, management = hub.broker_ports
        say(f"Laptops that use `labkit join` also connect to ports {amqp} and {management}.")


def _hand_out_codes(roster: Roster, hub: Hub) -> None:
    """Print the codes and write the slips. If the previous slips have another address, say so first."""
    say("\nThese codes are passwords, so don't project this terminal:")
    for member in roster:
        say(f"  {member.name:<12} {member.code}")
    # Above thirty codes, this would scroll out of sight.
    previous = address_on_slips(roster)
    if previous and previous != hub.url:
        say(f"\nThe address has CHANGED: the previous slips say {previous}, but it's now {hub.url}.")
        say("  → The codes are still valid, so announce the new address or print the slips again.")
        say("    To keep the same address every time, use --lan with --address and --port.\n")
    slips = write_slips(roster, hub.url, hub.fingerprint)
    say(f"To hand out the codes, print this page and cut it into slips:\n  {slips}")


def _export(args: argparse.Namespace) -> int:
    """Write the results of the exercises to the file ``args.export``; the class may be open meanwhile."""
    bootstrap.ensure_environment(args.argv)
    existed = args.export.exists()
    for note in Results(Roster(HOME)).export(args.export):
        say(f"  {note}")
    say(f"{'Updated the results in' if existed else 'Saved the results to'} {args.export}.")
    say("Login codes are passwords, so share the table only without its 'code' column.")
    if notebooks_in(args.export.parent):
        say(
            "If that folder is your course, move the table elsewhere, because learners can read a course's files."
        )
    return 0
