"""Check whether a port of this machine is free. Standard library only."""

from __future__ import annotations

import os
import socket

from labkit.errors import PortTakenError
from labkit.log import ignoring

LOOPBACK = "127.0.0.1"


def port_open(port: int) -> bool:
    """Return True if a program listens on ``port`` of this machine."""
    for family, address in ((socket.AF_INET, LOOPBACK), (socket.AF_INET6, "::1")):
        with ignoring(OSError), socket.socket(family) as probe:
            probe.settimeout(0.5)
            if probe.connect_ex((address, port)) == 0:
                return True
    return False


def port_free(port: int) -> bool:
    """Return True if no program listens on ``port`` of this machine and the lab may."""
    if port_open(port):
        return False
    with socket.socket() as probe:
        if os.name != "nt":  # on Windows this would allow to take a port that is in use
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((LOOPBACK, port))
        except OSError:
            return False
    return True


def wanted_port(variable: str) -> int | None:
    """Return the port in the environment ``variable``; None if it is unset. Raises PortTakenError for a bad value."""
    text = os.environ.get(variable, "").strip()
    if not text:
        return None
    if not (text.isascii() and text.isdigit() and len(text) < 6) or not 0 < int(text) < 65536:
        raise PortTakenError(
            f"{variable} is not a port: {text!r}.",
            do="Set it to a number from 1 to 65535.",
            setting=variable,
        )
    return int(text)
