"""A private node with RabbitMQ's default statistics, rather than the lab's faster ones."""

import contextlib

import pytest

from labkit.brokers import node_config
from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import LabError
from support.runner.needs import missing_broker


@contextlib.contextmanager
def default_broker(folder):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(node_config, "FRESH_STATISTICS", "")
        patch.setattr(node_config, "QUORUM_TICK", 5000)
        node = PrivateBroker(root=folder)
        try:
            node.require_program()
        except LabError as error:
            missing_broker(error)
        try:
            node.start(on_progress=lambda _: None)
            yield node
        finally:
            node.delete(on_progress=lambda _: None)
