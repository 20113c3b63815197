"""Define what can happen on an AMQP connection, as the tap reports it: an event for each method that matters."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from pika import spec

from labkit.base.words import as_text as text
from labkit.clients.messages import death_history, fingerprint_of, id_of
from labkit.management.api_objects import Binding, Exchange, Queue

MOST_KEPT = 1000  # bytes of a body: a tap may run for days beside programs with large messages

RETRY_HEADER = re.compile(r"(?i)attempt|retr|error|exception|fail")  # in the name of a header


class Message(NamedTuple):
    """What the tap needs of a message to recognise it."""

    id: str | None  # its publisher's
    fingerprint: bytes  # equal for messages that nothing tells apart
    body: bytes
    content_type: str | None
    persistent: bool = False
    death_history: str | None = None  # the queues that it was dead-lettered from, in words
    dead_lettered_from: tuple[str, ...] = ()  # the same as names, the last one first
    reply_to: str = ""
    has_retry_header: bool = False  # a header counts attempts, or has an error
    ttl: float | None = None  # its own time to live, in seconds
    headers: Mapping[str, Any] | None = None  # by which a headers exchange routes it
    properties: spec.BasicProperties | None = None  # all of them

    @classmethod
    def of(cls, properties: spec.BasicProperties, body: bytes) -> Message:
        """Return what is needed of a message with these properties."""
        message_id, headers = id_of(properties, body), properties.headers
        fingerprint = fingerprint_of(message_id, properties, body)
        persistent = properties.delivery_mode == spec.PERSISTENT_DELIVERY_MODE
        if not (headers or properties.reply_to or properties.expiration):  # the usual case
            return cls(
                message_id, fingerprint, body, properties.content_type, persistent, properties=properties
            )
        deaths = headers.get("x-death") if headers else None
        deaths = [one for one in deaths if isinstance(one, dict)] if isinstance(deaths, list) else []
        milliseconds = text(properties.expiration)
        return cls(
            message_id,
            fingerprint,
            body,
            properties.content_type,
            persistent,
            death_history(headers),
            tuple(text(one.get("queue")) for one in deaths),
            text(properties.reply_to),
            any(RETRY_HEADER.search(text(header)) for header in headers or ()),
            int(milliseconds) / 1000 if milliseconds.isdecimal() else None,
            headers,
            properties,
        )


class LoggedIn(NamedTuple):
    """The client has logged in; ``name`` is its connection's, ``product`` its library's."""

    name: str
    product: str
    parallel: int | None  # how many tasks it does in parallel, if it says so itself
    platform: str = ""  # "Python 3.11.7", "Node.JS v20.1.0", "Java"
    version: str = ""  # of the library

    @classmethod
    def of(cls, method: Any) -> LoggedIn:
        """Return the event of a client's connection.start-ok."""
        known = method.client_properties or {}
        name, product, platform, version = (
            text(known.get(each)) for each in ("connection_name", "product", "platform", "version")
        )
        parallel = known.get("at_once")
        parallel = parallel if isinstance(parallel, int) and parallel > 0 else None
        return cls(name, product, parallel, platform, version)


class HeartbeatAgreed(NamedTuple):
    """Client and broker have agreed on a heartbeat in seconds; 0 is none."""

    heartbeat: int


class QueueDeclared(NamedTuple):
    """A queue exists; ``settings`` are those that the client gave it."""

    queue: str
    settings: Queue


class QueueEmptied(NamedTuple):
    """A queue was purged, or ``deleted``, and the broker discarded its messages."""

    queue: str
    deleted: bool
    discarded: int | None = None  # how many messages; None if the client did not ask


class RoutesChanged(NamedTuple):
    """An exchange or a binding was made or removed; ``change`` is the name of the method of ``Topology`` for that."""

    change: str
    what: Exchange | Binding | str


class Published(NamedTuple):
    """A message was published; the broker will confirm it as ``number`` on this channel, 0 if it will not."""

    channel: int
    number: int
    exchange: str
    routing_key: str
    message: Message


class Confirmed(NamedTuple):
    """The broker has acked the message of this number, or nacked it."""

    channel: int
    number: int
    acked: bool


class Returned(NamedTuple):
    """No queue took a mandatory message."""

    exchange: str
    routing_key: str
    message: Message


class QosSet(NamedTuple):
    """The client has set a prefetch count for its next consumers, or one that is ``channel_wide``; 0 is no limit."""

    channel: int
    prefetch: int
    channel_wide: bool


class ChannelEnded(NamedTuple):
    """A channel that had a consumer or a prefetch count has ended, so its number is free again."""

    channel: int


class Subscribed(NamedTuple):
    """A consumer has subscribed; ``prefetch`` 0 is no limit, ``automatic`` means that it needs no acknowledgements."""

    channel: int
    tag: str
    queue: str
    automatic: bool
    prefetch: int


class Unsubscribed(NamedTuple):
    """A subscription has ended."""

    channel: int
    tag: str


class Delivered(NamedTuple):
    """A message was delivered to a consumer, or fetched with basic.get; the consumer ``tag`` is empty then."""

    channel: int
    delivery_tag: int
    tag: str
    queue: str
    automatic: bool
    redelivered: bool
    message: Message


class GetEmpty(NamedTuple):
    """The client tried to fetch a message with basic.get, and the queue was empty."""

    channel: int
    queue: str


class Answered(NamedTuple):
    """The client answered a delivery with "ack", "requeue" or "reject"."""

    channel: int
    delivery_tag: int
    verdict: str


class Requeued(NamedTuple):
    """The broker requeued a delivery without an answer: the channel was closed, or the client sent basic.recover."""

    channel: int
    delivery_tag: int
    reason: str = ""


class ConnectionBlocked(NamedTuple):
    """The broker has stopped reading from the client because of a resource alarm, or (False) reads again.

    https://www.rabbitmq.com/docs/connection-blocked
    """

    blocked: bool


class ConnectionClosed(NamedTuple):
    """The "client" or the "broker" closed the connection in due form."""

    by: str
    code: int
    text: str


class ChannelClosed(NamedTuple):
    """The broker closed a channel; it ignores what the client still sends on it.

    https://www.rabbitmq.com/docs/channels#error-handling
    """

    channel: int
    code: int
    text: str


class IgnoredByBroker(NamedTuple):
    """What the client had sent when the broker closed a channel, and the broker has not processed.

    ``tags`` are deliveries that it had answered, ``publishes`` is how many messages it had published last.
    """

    channel: int
    tags: tuple[int, ...]
    publishes: int


class ConsumerCancelled(NamedTuple):
    """The broker ended a subscription: the queue was deleted, or (RabbitMQ 4.3) the consumer took too long."""

    channel: int
    tag: str
    queue: str


class Disconnected(NamedTuple):
    """The connection ended: by the "client", the "broker", or a fault of the "tap"."""

    by: str


class Undecoded(NamedTuple):
    """A frame could not be decoded, for this reason; it was forwarded all the same."""

    reason: str
    missed: bool = True  # False if only a message's properties were unreadable, so the message still counts
