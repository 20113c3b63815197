"""Find ports on loopback: a free one for a server, and one that refuses connections, as a server does that is down."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Iterator

from labkit.setup.ports import LOOPBACK


@contextlib.contextmanager
def closed_port() -> Iterator[int]:
    """Yield a port on loopback that refuses connections: it is taken during this block, and nothing listens on it."""
    with socket.socket() as taken:
        taken.bind((LOOPBACK, 0))
        yield taken.getsockname()[1]


def free_port() -> int:
    """Return a port on loopback that no program uses."""
    with socket.socket() as found:
        found.bind((LOOPBACK, 0))
        port: int = found.getsockname()[1]
        return port
