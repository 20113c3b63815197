"""RabbitMQ runs until the last command that needs it has ended, unless the user has started it."""

import sys

import pytest
from support.brokers.stub_node import stub_node
from support.commands.terminal import Program, labkit

from labkit.commands.shared import arguments

# Python handles a signal that arrives just before a sleep only after that sleep, so each one is short.
COMMAND = """
import time
from labkit.commands.shared import arguments
with arguments.broker_meanwhile():
    print("ready", flush=True)
    while True:
        time.sleep(0.1)
"""


@pytest.fixture
def node(tmp_path, monkeypatch):
    """The lab's broker, which does not run."""
    with stub_node(tmp_path, monkeypatch) as node:
        yield node


def command():
    """A command that needs the broker until it is interrupted."""
    program = Program(sys.executable, "-c", COMMAND)
    program.wait_for("ready")
    return program


def test_the_last_command_stops_the_broker_whichever_has_started_it(node):
    with command() as first, command() as second:
        first.interrupt()
        first.end()
        assert node.running(), "the second one needs it"
        second.interrupt()
        second.end()
    assert not node.running()


def test_a_command_stops_the_broker_that_a_killed_one_has_left(node):
    with command() as killed:
        killed.process.kill()
        killed.end()
    assert node.running()
    with arguments.broker_meanwhile():
        pass
    assert not node.running()


def test_a_broker_that_the_user_has_started_keeps_running(node):
    with command() as program:
        assert labkit("broker", "start").returncode == 0
        program.interrupt()
        program.end()
    assert node.running()
    with arguments.broker_meanwhile():
        pass
    assert node.running()
