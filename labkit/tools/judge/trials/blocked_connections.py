"""Record which of a worker's connections RabbitMQ blocks during an alarm, and what the worker does about it.

RabbitMQ stops reading from a connection that publishes, so it sees neither acknowledgements nor the close of that
connection until the alarm ends. https://www.rabbitmq.com/docs/connection-blocked
"""

import time
from dataclasses import dataclass
from typing import Any

from labkit.tap import amqp_events


@dataclass
class BlockedConnection:
    """One blocked connection. Times are seconds of ``time.perf_counter()``, or 0 for what hasn't happened.

    It was ``dropped`` when the worker closed its socket, and ``replaced`` when the worker subscribed on another one.
    """

    blocked: float
    consumes: bool
    has_published: bool = False
    dropped: float = 0.0
    replaced: float = 0.0


class BlockedConnections:
    """Follows the traffic of the workers of one trial. ``record`` is the listener, and any thread may read."""

    def __init__(self) -> None:
        self.alarm_is_on = False
        self._consumed_queues: dict[int, set[str]] = {}  # by connection
        self._blocked: dict[int, BlockedConnection] = {}

    def all(self) -> list[BlockedConnection]:
        """Return the connections that were blocked during the alarm, oldest first."""
        return list(self._blocked.values())

    def abandoned(self) -> list[BlockedConnection]:
        """Return the blocked connections that the worker gave up on."""
        return [connection for connection in self.all() if connection.dropped or connection.replaced]

    def record(self, number: int, event: Any) -> None:
        """Note an event on the connection of this number."""
        if isinstance(event, amqp_events.Subscribed | amqp_events.Delivered | amqp_events.GetEmpty):
            self._note_consumer(number, event.queue)
        elif isinstance(event, amqp_events.ConnectionBlocked):
            if event.blocked:
                self._block(number)
        elif not self.alarm_is_on:
            return
        # A client that doesn't ask for connection.blocked is blocked without being told.
        elif isinstance(event, amqp_events.Published):
            self._block(number).has_published = True
        elif isinstance(event, amqp_events.Disconnected) and event.by == "client" and number in self._blocked:
            self._blocked[number].dropped = time.perf_counter()

    def _block(self, number: int) -> BlockedConnection:
        connection = BlockedConnection(time.perf_counter(), consumes=number in self._consumed_queues)
        return self._blocked.setdefault(number, connection)

    def _note_consumer(self, number: int, queue: str) -> None:
        queues = self._consumed_queues.setdefault(number, set())
        if queue in queues:
            return
        queues.add(queue)
        for other, connection in self._blocked.items():
            if self.alarm_is_on and other != number and queue in self._consumed_queues.get(other, ()):
                connection.replaced = connection.replaced or time.perf_counter()
