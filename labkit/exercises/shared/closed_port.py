"""Find ports on loopback: a free one for a server, and one that refuses connections, as a server does that is down."""

import contextlib
import random
import socket
from collections.abc import Iterator

from labkit.base.log import ignoring
from labkit.base.ports import LOOPBACK
from labkit.errors import PortTakenError

# Above the ports of the lab's brokers, and below those that Linux, macOS and Windows assign on their own.
UNASSIGNED_PORTS = range(28_000, 32_768)
PORTS_TRIED = 200


@contextlib.contextmanager
def closed_port() -> Iterator[int]:
    """Yield a port on loopback that refuses connections: it is taken during this block, and nothing listens on it."""
    with socket.socket() as taken:
        taken.bind((LOOPBACK, 0))
        yield taken.getsockname()[1]


def free_port() -> int:
    """Return a port on loopback that no program uses, and that the system won't hand to one in the meantime."""
    for port in random.SystemRandom().sample(UNASSIGNED_PORTS, PORTS_TRIED):
        with ignoring(OSError), socket.socket() as probe:
            probe.bind((LOOPBACK, port))
            return port
    raise PortTakenError(
        f"The lab found no free port from {UNASSIGNED_PORTS[0]} to {UNASSIGNED_PORTS[-1]}.",
        do="Close the programs that are using those ports, and try again.",
    )
