"""A private node for tests of commands: a stub that listens in RabbitMQ's place, and boots at once."""

import contextlib

from labkit.brokers.private_broker import PrivateBroker
from support.brokers import stub_rabbitmq


@contextlib.contextmanager
def stub_node(folder, monkeypatch):
    """Make it the lab's broker during this block, in a state of its own. It does not run yet."""
    monkeypatch.delenv("LABKIT_AMQP_URL", raising=False)
    monkeypatch.setenv("LABKIT_BROKER", "node")
    monkeypatch.setenv("LABKIT_HOME", str(folder / "home"))
    stub_rabbitmq.use(folder / "rabbitmq", monkeypatch)
    node = PrivateBroker(root=folder / "home")
    try:
        yield node
    finally:
        node.delete(on_progress=lambda _: None)
