"""Declare and check ``--address``, which ``labkit class`` and ``labkit start --vote`` share."""

import argparse

from labkit.base.progress import say
from labkit.commands.shared.invalid_arguments import InvalidArgumentsError, blaming_arguments
from labkit.teaching.classroom.address import address_families, parse_address


def add_address(parser: argparse.ArgumentParser, purpose: str) -> None:
    """Declare ``--address``. The ``purpose`` says where the address appears."""
    parser.add_argument(
        "--address",
        dest="lan_address",  # `labkit join` has an `address` of its own
        metavar="HOST",
        help=f"with --lan, the host name or IP address for {purpose} (default: this machine's current IP address)",
    )


def chosen_address(args: argparse.Namespace) -> str | None:
    """Return the host in ``--address``, or None. Raises InvalidArgumentsError if it's invalid or --lan is missing."""
    if args.lan_address is None:
        return None
    if not args.lan:
        raise InvalidArgumentsError("--address only works with --lan.", do="Add --lan, or omit --address.")
    with blaming_arguments():
        return parse_address(args.lan_address)


def warn_if_unknown(host: str | None) -> None:
    """Warn if a name doesn't resolve. That isn't an error, because the learners' network may know the name."""
    if host and not address_families(host):
        say(f"The name {host} doesn't resolve on this machine, so it may not work for learners either.")
        say("  → Check its spelling, and try the address from another device.")
