"""Join a class from your own laptop. JupyterLab runs locally and connects to the class's broker.

Your login slip shows the class's address and your code. If this computer doesn't trust the class's certificate, you're
asked to confirm its fingerprint.
"""

import argparse
import os
import re
import sys

from labkit.base.progress import say
from labkit.base.streams import ask
from labkit.commands.lessons import start_command as start
from labkit.errors import SetupError
from labkit.setup import bootstrap
lazy from labkit.teaching.classroom import join_class


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit join``: the address, the code, and those of ``labkit start``."""
    parser.add_argument(
        "address", metavar="ADDRESS", help="the class's address, such as https://192.0.2.7:8000"
    )
    parser.add_argument("code", metavar="CODE", help="your login code")
    parser.add_argument(
        "--fingerprint",
        metavar="F",
        help="expected fingerprint of the class's certificate (default: ask, unless the certificate is trusted)",
    )
    start.add_arguments(parser)


def run(args: argparse.Namespace) -> int:
    """Compare the fingerprint, and start JupyterLab as ``labkit start`` does, with the class's broker."""
    bootstrap.ensure_environment(args.argv)
    found = join_class.fingerprint(args.address)
    wanted = args.fingerprint
    if wanted is None:
        wanted = join_class.verified_fingerprint(args.address)
    if wanted is None:
        say(f"The class's certificate has this fingerprint:\n  {found}")
        if sys.stdin.isatty() and ask("Does it match the one from your teacher? [y/N] ").startswith("y"):
            wanted = found
    if _digits(wanted or "") != _digits(found):
        raise SetupError(
            "The fingerprint doesn't match, so your code wasn't sent.",
            do=f"Compare this fingerprint with the one on your slip, or ask your teacher: {found}.",
        )
    os.environ |= join_class.join(args.address, args.code, found, bootstrap.STATE)
    return start.run(args)


def _digits(fingerprint: str) -> str:
    """Return its digits alone: programs write them with colons or without, and in capitals or not."""
    return re.sub(r"[^0-9A-F]", "", fingerprint.upper())
