"""A broker for the trials that restart RabbitMQ or block its publishers, which nothing else may be using."""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from labkit.brokers import Broker
from labkit.brokers.private_broker import PrivateBroker
from labkit.experiments import stale_resources
from labkit.lab import delivery_limits
from labkit.setup.find_programs import RabbitMQ

FOLDER = "judge"  # in the lab's state folder


class _TemporaryNode(PrivateBroker):
    """A node that runs the same RabbitMQ as the ``original``, on any free ports."""

    def __init__(self, home: Path, original: PrivateBroker) -> None:
        super().__init__(root=home)
        self._home = home
        self._original = original

    def require_program(self) -> RabbitMQ:
        return self._original.require_program()

    def _requested_ports(self) -> dict[str, int]:
        return {}  # those in the environment are the original's

    def remove(self) -> None:
        """Kill the node, and delete its whole folder."""
        self.delete()
        shutil.rmtree(self._home, ignore_errors=True)


@contextlib.contextmanager
def temporary_broker(original: Broker) -> Iterator[Broker]:
    """Start an empty broker of the same kind as the lab's ``original`` one, and delete it after the block."""
    if not isinstance(original, PrivateBroker):
        version = ".".join((original.status().rabbitmq_version or "").split(".")[:2])
        with delivery_limits.temporary_container(version) as container:
            yield container
        return
    homes = original.directory.parent / FOLDER
    homes.mkdir(exist_ok=True)
    for home in homes.glob("*+*"):
        # A judge that was killed has left its node running.
        if not stale_resources.may_be_alive(home.name.partition("+")[0]):
            _TemporaryNode(home, original).remove()
    node = _TemporaryNode(Path(tempfile.mkdtemp(prefix=f"{stale_resources.owner()}+", dir=homes)), original)
    try:
        # A worker may take only the host and the port from the judge, and bring its own login.
        node.login.copy_from(original.login)
        node.start(on_progress=lambda _: None)
        yield node
    finally:
        node.remove()
