"""Check whether a port of this machine is free. Standard library only."""

import errno
import os
import socket
import sys

from labkit.base.log import ignoring
from labkit.errors import PortTakenError

LOOPBACK = "127.0.0.1"
# Besides LOOPBACK, a listener on any of these addresses would answer clients that connect to "localhost".
OVERLAPPING_ADDRESSES = ((socket.AF_INET, "0.0.0.0"), (socket.AF_INET6, "::1"), (socket.AF_INET6, "::"))


def port_open(port: int) -> bool:
    """Return True if a program accepts connections on this loopback port. On Windows, a closed port takes a second."""
    for family, address in ((socket.AF_INET, LOOPBACK), (socket.AF_INET6, "::1")):
        with ignoring(OSError), socket.socket(family) as probe:
            probe.settimeout(0.5)
            if probe.connect_ex((address, port)) == 0:
                return True
    return False


def port_free(port: int) -> bool:
    """Return True if no program listens on this loopback port and the lab is allowed to."""
    try:
        _bind(socket.AF_INET, LOOPBACK, port)
    except OSError:
        return False
    # Windows and macOS allow that bind even if another program listens on all addresses.
    if sys.platform == "win32":
        # Windows retries a refused connection, so connecting would take a second for each free port.
        return not any(_in_use(family, address, port) for family, address in OVERLAPPING_ADDRESSES)
    return not port_open(port)


def _in_use(family: socket.AddressFamily, address: str, port: int) -> bool:
    """Return True if another socket has this address. Other errors, such as IPv6 being turned off, don't count."""
    try:
        _bind(family, address, port)
    except OSError as error:
        return error.errno == errno.EADDRINUSE or isinstance(error, PermissionError)
    return False


def _bind(family: socket.AddressFamily, address: str, port: int) -> None:
    """Bind to an address and release it. The socket never listens, so nothing can connect to it."""
    with socket.socket(family) as probe:
        # This ignores recently closed connections. Windows does that anyway, and would ignore listeners too.
        if sys.platform != "win32":
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind((address, port))


def wanted_port(variable: str) -> int | None:
    """Return the port in the environment ``variable``; None if it is unset. Raises PortTakenError for a bad value."""
    text = os.environ.get(variable, "").strip()
    if not text:
        return None
    if not (text.isascii() and text.isdigit() and len(text) < 6) or not 0 < int(text) < 65536:
        raise PortTakenError(
            f"{variable} is {text!r}, which is not a port number.",
            do="Set it to a number from 1 to 65535.",
            setting=variable,
        )
    return int(text)
