"""A lesson on the user's own cluster: their messages are kept, and the nodes that ran before run afterwards."""

import os
import subprocess
import sys
import uuid

import pytest

from labkit import brokers, management
from labkit.brokers.private_broker import CLUSTER

LESSON = """
from labkit.lab import Lab
lab = Lab("visitor", nodes=3, progress=False, on_progress=lambda _: None)
lab.queue("orders", type="quorum")
lab.broker.kill("b", on_progress=lambda _: None)
assert lab.broker.up() == ("a", "c")
"""
CLOSED = """
lab.close()
assert lab.broker.up() == ("a", "b", "c")
"""


@pytest.mark.night  # test_restoring.py has the same in a second, with a fake cluster
@pytest.mark.parametrize("end", [CLOSED, ""], ids=["closed", "shut down"])
def test_a_lesson_restarts_the_node_it_killed_and_leaves_only_the_users_messages(cluster, end):
    orders = f"orders-{uuid.uuid4().hex[:8]}"
    if cluster.kind != "node":
        pytest.skip("these are containers")
    with brokers.connect(cluster.parameters("user", first="a")) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare(orders, durable=True)
        channel.basic_publish("", orders, b"100 EUR")
    home = {"LABKIT_HOME": str(cluster.directory.parents[1]), "LABKIT_BROKER": "node"}
    subprocess.run([sys.executable, "-c", LESSON + end], env=os.environ | home, check=True, timeout=180)
    assert cluster.up() == CLUSTER
    with management.of(cluster) as api:
        assert api.tenants("vhosts") == ["/"]
    with brokers.connect(cluster.parameters("user", first="a")) as connection:
        assert connection.channel().queue_delete(orders, if_empty=False).method.message_count == 1
