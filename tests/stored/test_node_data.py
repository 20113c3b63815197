"""A private node that a release created keeps its RabbitMQ and its messages after an update."""

import os
import shutil
import subprocess
import sys

import pika
import pytest
from support.commands.terminal import labkit, variables
from support.project.releases import extract_package

from labkit.brokers.private_broker import PrivateBroker
from labkit.setup import conda_forge, debian
from labkit.setup.find_programs import find_rabbitmq

pytestmark = [
    pytest.mark.own_broker,
    pytest.mark.timeout(900),
    pytest.mark.skipif(
        not debian.can_unpack(), reason="The release fetched RabbitMQ only on Debian and Ubuntu."
    ),
]
RELEASE = "012149a"
PUBLISH = """
import pika
from labkit.commands import arguments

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
    """The private node in the test's folder. A current RabbitMQ is available for it, too."""
    for name in [name for name in os.environ if name.startswith("LABKIT_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("LABKIT_BROKER", "node")
    if find_rabbitmq().version < conda_forge.SERIES:
        pytest.skip("This machine has no current RabbitMQ that the node could be given by mistake.")
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    node = PrivateBroker(root=tmp_path)
    yield node
    node.delete()


def start_with_this_version():
    started = labkit("broker", "start", timeout=600)
    assert started.returncode == 0, started.stdout + started.stderr


def test_the_messages_survive_the_update_and_the_node_switches_when_it_is_moved_away(node, tmp_path):
    extract_package(RELEASE, tmp_path)
    subprocess.run([sys.executable, "-c", PUBLISH], cwd=tmp_path, env=variables({}), check=True)
    released_version = (tmp_path / "version").read_text().strip()
    if released_version == find_rabbitmq().version_text:
        pytest.skip("This system's own RabbitMQ is current.")

    start_with_this_version()
    assert node.status().rabbitmq_version == released_version
    with pika.BlockingConnection(pika.URLParameters(node.amqp_url)) as connection:
        channel = connection.channel()
        for kind in ("classic", "quorum"):
            _, _, body = next(channel.consume(kind))
            channel.cancel()
            assert body == b"from before the update"

    node.stop(say=lambda _: None)
    shutil.move(node.directory, tmp_path / "old-node")
    assert node.require_program().version >= conda_forge.SERIES
