"""Queues, connections, channels and consumers as the management API describes them: small frozen dataclasses.

Any field of an answer may be missing, or hold ``[]`` in place of an object, until there was some traffic. It is then 0
or empty.

Listings only request the columns that ``read`` looks up in an empty row, so it must look them all up in that case.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

from labkit.base.words import as_text
from labkit.management.queue_settings import effective_setting

QueueType = Literal["classic", "quorum"]

FRESH_AGE = 1.6  # seconds: the age of the statistics with the lab's own configuration
DEFAULT_AGE = 6.5  # seconds: with RabbitMQ's defaults, which collect every 5 s

# Consumer tags that a library or the broker made up: Celery's, pika's, RabbitMQ's.
GENERATED_TAG = re.compile(r"None\d+|ctag\d+\..*|amq\.ctag-.*")

# Settings with which messages may leave a queue without a consumer.
DROPPING = ("max-length", "max-length-bytes", "message-ttl", "expires", "delivery-limit")

# A polling worker has no consumer that ties its channel to a queue, so it names one in this client property.
POLLED_QUEUE = "polled_queue"
# Workers of different runs can share a name, so the lab's workers identify their run in this client property.
RUN_ID = "labkit_run"
# The broker only sees a tap's own connections, so a lab's tap tells them apart in this client property.
TAP_ID = "labkit_tap"

Row = Mapping[str, Any]  # one object of an answer


@dataclass(frozen=True)
class Overview:
    """General information about a broker.

    Attributes:
        rabbitmq_version: The RabbitMQ version.
        erlang_version: The Erlang version.
        cluster_name: The name of the cluster.
        node: The name of the node that responded.
        statistics_age: How old the management API's statistics can be, in seconds.
        exchange_types: The available exchange types, including any that plugins add.
        counts_messages: False if ``management.rates_mode`` is ``none``, so that deliveries and acknowledgements
            aren't counted.
    """

    rabbitmq_version: str
    erlang_version: str
    cluster_name: str
    node: str
    statistics_age: float
    exchange_types: tuple[str, ...] = ()
    counts_messages: bool = True

    @classmethod
    def read(cls, row: Row) -> Overview:
        """Parse the response from ``/api/overview``."""
        spans = value_at(row, "sample_retention_policies", "basic") or [600]
        return cls(
            rabbitmq_version=row["rabbitmq_version"],
            erlang_version=string_at(row, "erlang_version"),
            cluster_name=string_at(row, "cluster_name"),
            node=string_at(row, "node"),
            # The API does not report the collection interval. Only a configuration like the lab's keeps samples for
            # no more than a minute.
            statistics_age=FRESH_AGE if max(spans) <= 60 else DEFAULT_AGE,
            exchange_types=tuple(string_at(kind, "name") for kind in row.get("exchange_types") or ()),
            counts_messages=row.get("rates_mode") != "none",
        )


@dataclass(frozen=True)
class Queue:
    """A queue's settings and message counts.

    The cumulative counts start when the queue is declared. Unlike a channel's counts, they are kept when a consumer
    disconnects.

    Attributes:
        name: The queue's name.
        type: The queue's type, such as ``"classic"`` or ``"quorum"``.
        durable: Whether the queue survives a broker restart.
        arguments: The arguments that it was declared with.
        ready: The number of messages waiting to be delivered.
        unacknowledged: The number of messages that have been delivered but not yet acknowledged.
        consumers: The number of consumers.
        delivered: The total number of deliveries, not including the ``fetched`` messages.
        acknowledged: The total number of acknowledgements.
        redelivered: The total number of redeliveries.
        automatic: The total number of messages delivered or fetched with automatic acknowledgement.
        leader: The node that hosts the queue or its leader, such as ``"a"`` for ``a@localhost``.
        members: The nodes that host a replica of a quorum queue.
        online: The members that are up.
        exclusive: Whether the queue belongs to one connection, and is deleted when that connection closes.
        auto_delete: Whether the queue is deleted when its last consumer leaves.
        policy: The combined definition of the policies that apply to the queue.
        reported: Whether the queue has reported statistics yet. Until then, ``ready`` and ``unacknowledged`` are 0.
        fetched: The total number of messages that clients have fetched with ``basic_get``.
        published: The total number of messages that publishers have routed to the queue. It includes messages that a
            length limit refused, but not those that another queue dead-lettered.
        delayed: The number of messages that a quorum queue is keeping back for a delayed retry.
        state: The queue's state, such as ``"running"`` or ``"down"``.
    """

    name: str
    type: str = "classic"
    durable: bool = True
    arguments: Mapping[str, Any] = field(default_factory=dict)
    ready: int = 0
    unacknowledged: int = 0
    consumers: int = 0
    delivered: int = 0
    acknowledged: int = 0
    redelivered: int = 0
    automatic: int = 0
    leader: str = ""
    members: tuple[str, ...] = ()
    online: tuple[str, ...] = ()
    exclusive: bool = False
    auto_delete: bool = False
    policy: Mapping[str, Any] = field(default_factory=dict)
    reported: bool = True
    fetched: int = 0
    published: int = 0
    delayed: int = 0
    state: str = ""

    def setting(self, name: str) -> Any:
        """Return a setting such as ``"max-length"``, or None if neither an argument nor a policy sets it.

        If both do, this is the value that RabbitMQ applies. See https://www.rabbitmq.com/docs/policies.
        """
        return effective_setting(self.type, name, self.arguments.get(f"x-{name}"), self.policy.get(name))

    @property
    def private(self) -> bool:
        """True if the queue is deleted when its connection closes or its last consumer leaves."""
        return self.exclusive or self.auto_delete

    @property
    def dead_letter_exchange(self) -> str | None:
        """The queue's `dead-letter exchange <https://www.rabbitmq.com/docs/dlx>`__.

        An empty string means the default exchange, and None means that rejected messages are discarded.
        """
        exchange = self.setting("dead-letter-exchange")
        return None if exchange is None else as_text(exchange)

    @property
    def dead_letter_routing_key(self) -> str:
        """The routing key for dead-lettered messages, or an empty string if they keep their own."""
        return as_text(self.setting("dead-letter-routing-key"))

    @property
    def delays(self) -> bool:
        """True if this is a delay queue, which dead-letters its messages when their TTL expires.

        See https://www.rabbitmq.com/docs/ttl.
        """
        return self.setting("message-ttl") is not None and self.dead_letter_exchange is not None

    @property
    def drops(self) -> bool:
        """True if messages can leave the queue without being consumed.

        This is always true of a quorum queue, which has a delivery limit by default.
        """
        return self.type == "quorum" or any(self.setting(name) is not None for name in DROPPING)

    @classmethod
    def read(cls, row: Row) -> Queue:
        """Parse one entry in the API's list of queues."""
        return cls(
            name=string_at(row, "name"),
            type=string_at(row, "type") or "classic",
            durable=bool(row.get("durable")),
            arguments=object_at(row, "arguments"),
            ready=integer_at(row, "messages_ready"),
            consumers=integer_at(row, "consumers"),
            automatic=_automatic(row),
            leader=short_node_name(string_at(row, "leader") or string_at(row, "node")),
            members=_node_names(row, "members"),
            online=_node_names(row, "online"),
            exclusive=bool(row.get("exclusive")),
            auto_delete=bool(row.get("auto_delete")),
            policy=object_at(row, "effective_policy_definition"),
            reported="messages_ready" in row,
            fetched=_fetched(row),
            published=integer_at(row, "message_stats", "publish"),
            delayed=integer_at(row, "messages_delayed"),
            state=string_at(row, "state"),
            **_message_counts(row),
        )


@dataclass(frozen=True)
class Connection:
    """A client's connection to the broker.

    Attributes:
        name: RabbitMQ's name for the connection, in the form ``"address -> address"``.
        user_provided_name: The name that the client gave the connection.
        user: The user who is logged in.
        state: The connection's state, such as ``"running"`` or ``"blocked"``.
        node: The node that the client is connected to, such as ``"a"`` for ``a@localhost``.
        product: The name of the client library.
        polled_queue: For a polling worker, the first queue that it polls.
        heartbeat: The heartbeat timeout in seconds, or 0 if heartbeats are off.
        run_id: For a worker thread of a lab, the run that it belongs to.
        tap_id: For a connection through a lab's tap, what the tap knows it by.
    """

    name: str
    user_provided_name: str
    user: str
    state: str
    node: str
    product: str
    polled_queue: str = ""
    heartbeat: int = 0
    run_id: str = field(default="", repr=False)
    tap_id: str = field(default="", repr=False)

    @property
    def label(self) -> str:
        """A fallback name for an unnamed client, made up of its library and port if those are known."""
        port = self.name.partition(" -> ")[0].rpartition(":")[2]
        return f"{self.product} {port}" if self.product and port.isdigit() else self.name

    @classmethod
    def read(cls, row: Row) -> Connection:
        """Parse one entry in the API's list of connections."""
        return cls(
            name=row["name"],
            user_provided_name=string_at(row, "user_provided_name"),
            user=string_at(row, "user"),
            state=string_at(row, "state"),
            node=short_node_name(string_at(row, "node")),
            product=string_at(row, "client_properties", "product"),
            polled_queue=string_at(row, "client_properties", POLLED_QUEUE),
            heartbeat=integer_at(row, "timeout"),
            run_id=string_at(row, "client_properties", RUN_ID),
            tap_id=string_at(row, "client_properties", TAP_ID),
        )


@dataclass(frozen=True)
class Exchange:
    """An exchange.

    Attributes:
        name: The exchange's name.
        type: Its type, such as ``"direct"``, ``"fanout"`` or ``"topic"``.
        alternate: Its `alternate exchange <https://www.rabbitmq.com/docs/ae>`__, which receives the messages that
            this one can't route.
    """

    name: str
    type: str
    alternate: str = ""


class Binding(NamedTuple):
    """A binding from an exchange to a queue or to another exchange.

    Attributes:
        source: The exchange that the messages come from.
        routing_key: The binding's routing key.
        destination: The queue or exchange that the messages are routed to.
        onwards: True if the destination is an exchange.
        arguments: The headers that a headers exchange matches on, or None if they are unknown.
    """

    source: str
    routing_key: str
    destination: str
    onwards: bool = False
    arguments: Mapping[str, Any] | None = None

    @classmethod
    def read(cls, row: Row) -> Binding:
        """Parse one entry in the API's list of bindings."""
        return cls(
            string_at(row, "source"),
            string_at(row, "routing_key"),
            string_at(row, "destination"),
            string_at(row, "destination_type") == "exchange",
            object_at(row, "arguments"),
        )


@dataclass(frozen=True)
class Consumer:
    """A subscription to a queue.

    Attributes:
        tag: The consumer tag.
        queue: The name of the queue.
        channel: The name of the consumer's channel.
        acknowledges: True for manual acknowledgement, False for auto-ack.
        prefetch: The prefetch count, where 0 means no limit.
        active: False if the consumer is on standby, as with a single active consumer.
        priority: The consumer's priority. RabbitMQ only delivers to it while all those with a higher one are busy.
        timeout: The consumer timeout in milliseconds, or 0 if the API reports none.
    """

    tag: str
    queue: str
    channel: str
    acknowledges: bool
    prefetch: int
    active: bool
    priority: int = 0
    timeout: int = 0

    @classmethod
    def read(cls, row: Row) -> Consumer:
        """Parse one entry in the API's list of consumers."""
        return cls(
            tag=string_at(row, "consumer_tag"),
            queue=string_at(row, "queue", "name"),
            channel=string_at(row, "channel_details", "name"),
            acknowledges=bool(row.get("ack_required", True)),
            prefetch=integer_at(row, "prefetch_count"),
            active=bool(row.get("active", True)),
            priority=integer_at(row, "arguments", "x-priority"),
            timeout=integer_at(row, "consumer_timeout"),
        )


@dataclass(frozen=True)
class Channel:
    """A channel and its message counts.

    Attributes:
        name: RabbitMQ's name for the channel.
        connection: RabbitMQ's name for the channel's connection.
        worker: The worker's name, which is usually the name that the client gave its connection.
        queues: The queues that the channel consumes from or polls.
        tags: The tags of its consumers.
        delivered: The total number of deliveries, including messages fetched with ``basic_get``.
        automatic: How many of those deliveries used automatic acknowledgement.
        acknowledged: The total number of acknowledgements.
        redelivered: The total number of redeliveries.
        unacknowledged: The number of messages that have been delivered but not yet acknowledged.
        prefetch: The prefetch count, where 0 means no limit. If the consumers differ, this is the most generous one.
        reported: Whether the channel has reported statistics since it subscribed or started polling. Until then,
            ``unacknowledged`` is 0.
        run_id: For a worker thread of a lab, the run that it belongs to.
        tap_id: For a connection through a lab's tap, what the tap knows it by.
        is_orphan: True if the API no longer lists its connection, which has just closed.
    """

    name: str
    connection: str
    worker: str
    queues: tuple[str, ...]
    tags: tuple[str, ...]
    delivered: int
    automatic: int
    acknowledged: int
    redelivered: int
    unacknowledged: int
    prefetch: int
    reported: bool = True
    run_id: str = field(default="", repr=False)
    tap_id: str = field(default="", repr=False)
    is_orphan: bool = field(default=False, repr=False, compare=False)

    @property
    def consumer_count(self) -> int:
        """The number of consumers on this channel."""
        return len(self.tags)

    @classmethod
    def read(cls, row: Row, connections: Mapping[str, Connection], consumers: Sequence[Consumer]) -> Channel:
        """Parse one entry in the API's list of channels, given the ``connections`` by name and its ``consumers``."""
        connection = string_at(row, "connection_details", "name")
        client = connections.get(connection)
        chosen_tags = [one.tag for one in consumers if not GENERATED_TAG.fullmatch(one.tag)]
        queues = {consumer.queue for consumer in consumers}
        automatic = _automatic(row)
        counts = _message_counts(row)
        counts["delivered"] += _fetched(row)
        # A channel's first report is made when it opens, so that report doesn't include its consumers.
        reported = integer_at(row, "consumer_count") > 0 or not consumers
        if client is not None and client.polled_queue:
            queues.add(client.polled_queue)
            reported = counts["delivered"] + integer_at(row, "message_stats", "get_empty") > 0
        if 0 < counts["delivered"] == counts["acknowledged"] + automatic:
            counts["unacknowledged"] = 0  # this number lags behind the counters
            reported = True
        return cls(
            name=row["name"],
            connection=connection,
            worker=(client.user_provided_name if client else "")
            or min(chosen_tags, key=len, default=client.label if client else connection),
            queues=tuple(sorted(queues)),
            tags=tuple(consumer.tag for consumer in consumers),
            automatic=automatic,
            # basic_qos sets the limit of a consumer; the channel's number is only the default for its next consumer.
            prefetch=_most_generous(consumers) if consumers else integer_at(row, "prefetch_count"),
            reported=reported,
            run_id=client.run_id if client else "",
            tap_id=client.tap_id if client else "",
            is_orphan=client is None,
            **counts,
        )


@dataclass(frozen=True)
class Alarm:
    """A resource alarm, which blocks publishers.

    Attributes:
        node: The node that raised the alarm.
        resource: What the node is low on, either ``"memory"`` or ``"disk"``.
    """

    node: str
    resource: str


def value_at(row: Any, *path: str) -> Any:
    """Return the value at the end of the path; None where RabbitMQ has no content yet, or ``[]`` for an object."""
    for name in path:
        row = row.get(name) if isinstance(row, dict) else None
    return row


def integer_at(row: Any, *path: str) -> int:
    """Return the integer at the end of the path, or 0."""
    value = value_at(row, *path)
    return value if isinstance(value, int) and not isinstance(value, bool) else 0


def string_at(row: Any, *path: str) -> str:
    """Return the string at the end of the path, or an empty one."""
    value = value_at(row, *path)
    return value if isinstance(value, str) else ""


def object_at(row: Any, *path: str) -> dict[str, Any]:
    """Return the object at the end of the path, or an empty one."""
    value = value_at(row, *path)
    return value if isinstance(value, dict) else {}


def short_node_name(name: str) -> str:
    """Return "a" for "a@localhost", but "rabbit@host" as it is: every such node is called rabbit."""
    short = name.partition("@")[0]
    return name if short == "rabbit" else short


def _node_names(row: Row, field: str) -> tuple[str, ...]:
    names = row.get(field)
    return tuple(sorted(short_node_name(name) for name in names)) if isinstance(names, list) else ()


def _automatic(row: Row) -> int:
    """Return how many messages were delivered or fetched with automatic acknowledgement."""
    return integer_at(row, "message_stats", "deliver_no_ack") + integer_at(row, "message_stats", "get_no_ack")


def _fetched(row: Row) -> int:
    """Return how many messages were fetched with ``basic_get``, which RabbitMQ counts apart from deliveries."""
    return integer_at(row, "message_stats", "get") + integer_at(row, "message_stats", "get_no_ack")


def _message_counts(row: Row) -> dict[str, int]:
    """Return the counters that channels and queues have in common."""
    automatic = integer_at(row, "message_stats", "deliver_no_ack")
    return {
        "delivered": integer_at(row, "message_stats", "deliver") + automatic,
        "acknowledged": integer_at(row, "message_stats", "ack"),
        "redelivered": integer_at(row, "message_stats", "redeliver"),
        "unacknowledged": integer_at(row, "messages_unacknowledged"),
    }


def _most_generous(consumers: Iterable[Consumer]) -> int:
    """Return the highest prefetch count of these consumers, or 0 if one of them has no limit."""
    counts = [consumer.prefetch for consumer in consumers]
    return max(counts) if all(counts) else 0
