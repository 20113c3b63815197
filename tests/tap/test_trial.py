"""The helpers that exercises and the judge use to publish tasks and follow a program's connections."""

import pika
import pytest
from support.waiting import until

from labkit.tap import amqp_events, trial


def test_publish_returns_when_the_messages_are_in_the_queue(channel, queue):
    messages = [(b"task", pika.BasicProperties(message_id=str(number))) for number in range(3)]
    with pytest.raises(pika.exceptions.UnroutableError):
        trial.publish(channel, queue, messages)
    channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "classic"})
    trial.publish(channel, queue, messages)
    assert [channel.basic_get(queue, auto_ack=True)[1].message_id for _ in messages] == ["0", "1", "2"]


def test_a_wire_log_is_connected_until_the_last_connection_closes(broker):
    wire = trial.WireLog()
    with trial.start_tap(broker.parameters("tap"), wire.record) as tap:
        assert not wire.connected
        with pika.BlockingConnection(tap.parameters):
            pika.BlockingConnection(tap.parameters).close()
            until(lambda: wire.all(amqp_events.Disconnected), "the second connection to close")
            assert wire.connected
        until(lambda: not wire.connected, "the first connection to close")
