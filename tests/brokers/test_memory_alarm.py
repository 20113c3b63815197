"""A memory alarm on the lab's own broker: it blocks publishers, and always ends."""

import subprocess
import sys

import pika
import pytest
from pika.exceptions import ConnectionBlockedTimeout
from support.waiting import until

from labkit.brokers.faults import LONGEST, can_alarm, memory_alarm
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import UsageError

CLASSIC = {"x-queue-type": "classic"}
BLOCKED = 1.5  # seconds until a blocked publisher gives up

# Its alarm would outlast the test's wait, so only the program's death can end it in time.
RAISES_AND_HANGS = """
import time
from labkit import brokers
from labkit.brokers import faults
faults.LONGEST = 180
with faults.memory_alarm(brokers.find(), faults.LONGEST):
    print("raised", flush=True)
    time.sleep(300)
"""


@pytest.fixture(autouse=True)
def own(broker):
    if not can_alarm(broker):
        pytest.skip("This broker is not the lab's own.")


@pytest.fixture
def count_messages(channel, queue):
    """Declare the queue; a function that counts its messages."""
    declare = lambda **more: channel.queue_declare(queue, durable=True, arguments=CLASSIC, **more)  # noqa: E731
    declare()
    return lambda: declare(passive=True).method.message_count


def publish(broker, queue):
    """Publish one confirmed message; raise ConnectionBlockedTimeout if the broker does not read it."""
    with pika.BlockingConnection(broker.parameters("shop", blocked_connection_timeout=BLOCKED)) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"order")


def blocked(broker, queue):
    try:
        publish(broker, queue)
    except ConnectionBlockedTimeout:
        return True
    return False


@pytest.mark.timeout(300)
def test_a_blocked_publishers_message_is_stored_when_the_alarm_ends(broker, channel, queue, count_messages):
    # Only a publisher that stays connected can count on it. Once a connection has closed, RabbitMQ shuts its channel
    # down, and the shutdown can overtake the message. The tests of lesson 07 cover the publisher that gives up.
    with pika.BlockingConnection(broker.parameters("patient")) as patient:
        patient_channel = patient.channel()
        with memory_alarm(broker, LONGEST):
            patient_channel.basic_publish("", queue, b"patient")
            assert blocked(broker, queue), "the alarm struck"
            assert count_messages() == 0
        until(
            lambda: channel.basic_get(queue, auto_ack=True)[2] == b"patient",
            "the waiting publisher's message",
        )
    assert not blocked(broker, queue)


@pytest.mark.timeout(300)
def test_an_error_in_the_block_does_not_leave_the_alarm_on(broker, queue, count_messages):
    with pytest.raises(ZeroDivisionError), memory_alarm(broker, LONGEST):
        assert blocked(broker, queue)
        raise ZeroDivisionError
    publish(broker, queue)


@pytest.mark.timeout(300)
def test_the_alarm_ends_although_the_program_that_raised_it_was_killed(broker, queue, count_messages):
    program = subprocess.Popen([sys.executable, "-c", RAISES_AND_HANGS], stdout=subprocess.PIPE, text=True)
    try:
        assert program.stdout.readline() == "raised\n"
        assert blocked(broker, queue), "the alarm struck"
    finally:
        program.kill()
        program.wait()
    until(lambda: not blocked(broker, queue), "an end of the alarm", timeout=60)


def test_the_alarm_is_refused_on_a_remote_broker(broker):
    elsewhere = RemoteBroker(broker.amqp_url)
    assert not can_alarm(elsewhere)
    with pytest.raises(UsageError, match="blocks every publisher"), memory_alarm(elsewhere, LONGEST):
        pass
