"""Declare queues for other people's code, publish to them, and look into them."""

import copy
from collections.abc import Iterable, Mapping
from typing import Any

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError

from labkit.base.log import ignoring
from labkit.brokers.connection import connect, cut, quiet_pika
from labkit.errors import LabError

Messages = Iterable[tuple[bytes, pika.BasicProperties]]


def publish(channel: BlockingChannel, queue: str, messages: Messages) -> None:
    """Publish bodies with their properties to the queue, and return when RabbitMQ has confirmed all of them.

    The channel stays in confirm mode. Raises pika's UnroutableError if the queue doesn't exist.
    """
    channel.confirm_delivery()
    for body, properties in messages:
        channel.basic_publish("", queue, body, properties, mandatory=True)


class TrialQueues:
    """The queues of one trial, for one thread. Use it as a context manager: in the end the queues are deleted.

    The connection is opened when it is needed, and again when it is lost.
    """

    def __init__(self, parameters: pika.ConnectionParameters) -> None:
        quiet_pika()
        self._parameters = copy.copy(parameters)
        self._parameters.heartbeat = 0  # nobody answers heartbeats between two calls
        self._connection: pika.BlockingConnection | None = None
        self._channel: BlockingChannel | None = None
        self.names: list[str] = []  # to be deleted, whoever declares them
        self._connection_lost = False

    def __enter__(self) -> TrialQueues:
        """Connect, so that a broker that is down is noticed before anything else."""
        assert self.channel
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is KeyboardInterrupt and self._connection is not None:
            cut(self._connection)  # perhaps in the middle of a frame
            self._connection = self._channel = None
        with ignoring(AMQPError, LabError):
            for name in self.names:
                self.channel.queue_delete(name)
        self._disconnect()

    @property
    def channel(self) -> BlockingChannel:
        with ignoring(AMQPError):
            if self._connection is not None and self._connection.is_open:  # or pika raises ValueError
                self._connection.process_data_events(0)  # it may have been lost
        if self._connection is not None and not self._connection.is_open:
            self._connection_lost = True
        if self._channel is None or not self._channel.is_open:
            self._disconnect()
            self._connection = connect(self._parameters)
            self._channel = self._connection.channel()
        return self._channel

    def was_disconnected(self) -> bool:
        """Return True if the connection was lost since the last call. Raises BrokerDownError if it still is."""
        with ignoring(AMQPError):
            # A round trip, because news of a broker that has just failed may not have arrived yet.
            self.channel.exchange_declare("amq.fanout", "fanout", passive=True)
        assert self.channel
        lost = self._connection_lost
        self._connection_lost = False
        return lost

    def _disconnect(self) -> None:
        with ignoring(AMQPError):
            if self._connection is not None:
                self._connection.close()
        self._connection = self._channel = None

    def declare(self, name: str, arguments: Mapping[str, Any], **settings: bool) -> str:
        """Declare a queue, by default a durable one, and return its name."""
        self.names.append(name)
        self.channel.queue_declare(name, **{"durable": True, **settings}, arguments=dict(arguments))
        return name

    def publish(self, queue: str, messages: Messages) -> None:
        """Publish bodies with their properties, and return when RabbitMQ has confirmed each of them.

        Raises pika's UnroutableError if the queue does not exist.
        """
        publish(self.channel, queue, messages)

    def ready_count(self, queue: str) -> int:
        return self.channel.queue_declare(queue, passive=True).method.message_count or 0

    def consumer_count(self, queue: str) -> int:
        return self.channel.queue_declare(queue, passive=True).method.consumer_count or 0
