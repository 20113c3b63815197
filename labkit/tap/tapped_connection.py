"""Show a connection through the tap as it is now, and the address that leads a client there."""

import time
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

import pika

from labkit.tap.amqp_events import Subscribed
from labkit.tap.connection_recorder import ConnectionRecorder
from labkit.tap.proxied_connection import ProxiedConnection


class TapParameters(pika.ConnectionParameters):
    """The connection parameters for a tap.

    Pass them to ``pika.BlockingConnection``, or use ``str(parameters)`` to get an AMQP URL for any other client. The
    URL includes the password, but ``repr(parameters)`` doesn't.
    """

    def __str__(self) -> str:
        user: Any = self.credentials
        login = f"{quote(user.username, safe='')}:{quote(user.password, safe='')}"
        return f"amqp://{login}@{self.host}:{self.port}/{quote(self.virtual_host, safe='')}"

    def __repr__(self) -> str:
        return f"<TapParameters {self.host}:{self.port}{self.virtual_host}>"


@dataclass(frozen=True)
class TappedConnection:
    """A snapshot of one connection through the tap.

    Attributes:
        name: The connection's name, which is usually the name of its program.
        pid: The process ID of the program, or None if it is unknown.
        opaque: The protocol that the tap can't decode, such as "TLS" or "AMQP 1.0". Empty for AMQP 0-9-1.
        undecoded: The number of frames that couldn't be decoded.
        swallowed: The number of acknowledgements and confirms that the tap has dropped on purpose.
        subscriptions: The connection's consumers, each with its queue and prefetch count.
        prefetch: The prefetch count, or None if there is no limit.
        held: The number of deliveries that are currently unacknowledged.
        published: The number of messages published so far.
        delivered: The number of messages delivered so far.
        acknowledged: The number of messages acknowledged so far.
        redelivered: The number of redeliveries so far.
        consumers: The names of the queues that the connection consumes from.
        number: A number that identifies the connection. Unlike the name, it is always unique.
        ended: True if RabbitMQ has closed the connection, but a fault is keeping the client from noticing.
        delayed: The number of held tasks that aren't due yet, such as Celery tasks with a countdown.
        longest_held: How long the oldest of the other held tasks has gone unacknowledged, in seconds.
    """

    name: str
    pid: int | None
    opaque: str  # the protocol that passes unseen: "TLS", "AMQP 1.0", …; "" for AMQP 0-9-1
    undecoded: int  # frames
    swallowed: int  # acknowledgements and confirms
    subscriptions: tuple[Subscribed, ...] = ()  # its consumers, with their prefetch counts
    prefetch: int | None = None
    # Messages:
    held: int = 0
    published: int = 0
    delivered: int = 0
    acknowledged: int = 0
    redelivered: int = 0
    consumers: tuple[
        str, ...
    ] = ()  # the queues that it consumes from; by default, those of its subscriptions
    number: int = 0  # unlike the name, no other connection has it
    ended: bool = False  # RabbitMQ has closed it, but a fault keeps the client from noticing
    delayed: int = 0  # held tasks that aren't due yet, such as Celery's with a countdown
    longest_held: float = 0.0  # seconds that the oldest of the others has gone unacknowledged

    def __post_init__(self) -> None:
        if not self.consumers:
            queues = tuple(subscription.queue for subscription in self.subscriptions)
            object.__setattr__(self, "consumers", queues)

    @classmethod
    def of(cls, connection: ProxiedConnection, pid: int | None = None) -> TappedConnection:
        """Return a snapshot of a connection. This must be called in the tap's thread."""
        observer, client = connection.observer, connection.observer.client
        about = connection.name, pid or connection.pid, observer.opaque, len(observer.undecoded)
        if client is None:
            return cls(*about, connection.swallowed, number=connection.number)
        counts = len(client.held), client.published, client.delivered, client.acknowledged, client.redelivered
        subscriptions = tuple(client.consumers.values())
        delayed, longest_held = _holding_times(client)
        return cls(
            *about,
            connection.swallowed,
            subscriptions,
            client.prefetch,
            *counts,
            number=connection.number,
            ended=observer.ended,
            delayed=delayed,
            longest_held=longest_held,
        )


def _holding_times(client: ConnectionRecorder) -> tuple[int, float]:
    """Return how many held tasks aren't due yet, and for how many seconds the oldest of the others has been held."""
    now = time.monotonic()
    wall_clock = time.time()
    longest = 0.0
    for tag, held in client.held.items():
        seconds = now - held.original.delivered_at
        if tag not in client.due_times:
            longest = max(longest, seconds)
            break  # the rest were delivered later
        # A delayed task is held on purpose, so its time only counts once it's due.
        longest = max(longest, min(seconds, wall_clock - client.due_times[tag]))
    return sum(due > wall_clock for due in client.due_times.values()), longest
