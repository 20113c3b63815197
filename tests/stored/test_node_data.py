"""A private node that release 0.10 created keeps its RabbitMQ and its messages after an update."""

import os

import pika
import pytest
from support.commands.terminal import labkit
from support.project.release_0_10 import run_with_0_10

from labkit.brokers.private_broker import PrivateBroker

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(900)]
PUBLISH = """
import pika
from labkit.commands.shared import arguments

broker = arguments.find_broker(yes=True)
broker.start()
try:
    with pika.BlockingConnection(pika.URLParameters(broker.amqp_url)) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for kind in ("classic", "quorum"):
            channel.queue_declare(kind, durable=True, arguments={"x-queue-type": kind})
            channel.basic_publish("", kind, b"from before the update", pika.BasicProperties(delivery_mode=2))
    print(broker.status().rabbitmq_version, file=open("version", "w"))
finally:
    broker.stop()
"""


@pytest.fixture
def node(rabbitmq, installation, tmp_path, monkeypatch):
    """The private node in the test's folder."""
    for name in [name for name in os.environ if name.startswith("LABKIT_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("LABKIT_BROKER", "node")
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    node = PrivateBroker(root=tmp_path)
    yield node
    node.delete()


def test_the_node_keeps_its_version_and_its_messages(node, tmp_path):
    run_with_0_10(PUBLISH, tmp_path)
    released_version = (tmp_path / "version").read_text().strip()

    started = labkit("broker", "start", timeout=600)
    assert started.returncode == 0, started.stdout + started.stderr
    assert node.status().rabbitmq_version == released_version
    with pika.BlockingConnection(pika.URLParameters(node.amqp_url)) as connection:
        channel = connection.channel()
        for kind in ("classic", "quorum"):
            _, _, body = next(channel.consume(kind))
            channel.cancel()
            assert body == b"from before the update"
