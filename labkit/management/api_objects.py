"""Queues, connections, channels and consumers as the management API describes them: small frozen dataclasses.

Any field of an answer may be missing, or hold ``[]`` in place of an object, until there was some traffic. It is then 0
or empty.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.words import as_text

FRESH_AGE = 1.6  # seconds: the age of the statistics with the lab's own configuration
DEFAULT_AGE = 6.5  # seconds: with RabbitMQ's defaults, which collect every 5 s

# Consumer tags that a library or the broker made up: Celery's, pika's, RabbitMQ's.
GENERATED_TAG = re.compile(r"None\d+|ctag\d+\..*|amq\.ctag-.*")

# Settings with which messages may leave a queue without a consumer.
DROPPING = ("max-length", "max-length-bytes", "message-ttl", "expires", "delivery-limit")

# A polling worker has no consumer that ties its channel to a queue, so it names one in this client property.
POLLED_QUEUE = "polled_queue"

Row = Mapping[str, Any]  # one object of an answer


@dataclass(frozen=True)
class Overview:
    """The versions and names of a broker, and how old its statistics may be (``statistics_age``, seconds)."""

    rabbitmq_version: str
    erlang_version: str
    cluster_name: str
    node: str
    statistics_age: float
    exchange_types: tuple[str, ...] = ()  # plugins add to them

    @classmethod
    def read(cls, row: Row) -> Overview:
        """Read the answer to ``/api/overview``."""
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
        )


@dataclass(frozen=True)
class Queue:
    """What a queue does with its messages, by its arguments or by a policy, and how many it has.

    ``ready`` and ``unacknowledged`` are 0 until the queue has ``reported`` for the first time. ``delivered``,
    ``acknowledged`` and ``redelivered`` count since the queue was declared. Unlike those of a channel they outlive the
    consumers. ``delivered`` doesn't include the messages that clients have ``fetched`` with ``basic_get``.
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
    automatic: int = 0  # delivered with automatic acknowledgement
    leader: str = ""  # the node that has the queue, or its leader: "a" of "a@localhost"
    members: tuple[str, ...] = ()  # the nodes with a replica of a quorum queue
    online: tuple[str, ...] = ()  # those of the members that are up
    exclusive: bool = False  # to one connection, with which it is deleted
    auto_delete: bool = False  # deleted with its last consumer
    policy: Mapping[str, Any] = field(default_factory=dict)  # the definitions of the policies in force
    reported: bool = True
    fetched: int = 0

    def setting(self, name: str) -> Any:
        """Return the value of a setting such as "max-length"; None if neither an argument nor a policy has it.

        https://www.rabbitmq.com/docs/policies
        """
        return self.arguments.get(f"x-{name}", self.policy.get(name))

    @property
    def private(self) -> bool:
        """True if it is deleted with a connection, or with its last consumer."""
        return self.exclusive or self.auto_delete

    @property
    def dead_letter_exchange(self) -> str | None:
        """The exchange that gets rejected messages; "" is the default exchange, None: they are dropped.

        https://www.rabbitmq.com/docs/dlx
        """
        exchange = self.setting("dead-letter-exchange")
        return None if exchange is None else as_text(exchange)

    @property
    def dead_letter_routing_key(self) -> str:
        """The routing key that dead letters get; "": they keep their own."""
        return as_text(self.setting("dead-letter-routing-key"))

    @property
    def delays(self) -> bool:
        """True if messages go on to another queue after a time, without a consumer. https://www.rabbitmq.com/docs/ttl"""
        return self.setting("message-ttl") is not None and self.dead_letter_exchange is not None

    @property
    def drops(self) -> bool:
        """True if messages may leave it without a consumer. A quorum queue has a delivery limit by default."""
        return self.type == "quorum" or any(self.setting(name) is not None for name in DROPPING)

    @classmethod
    def read(cls, row: Row) -> Queue:
        """Read one row of a listing of queues."""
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
            **_message_counts(row),
        )


@dataclass(frozen=True)
class Connection:
    """A connection; ``name`` is RabbitMQ's ("address -> address"), ``user_provided_name`` the client's."""

    name: str
    user_provided_name: str
    user: str
    state: str
    node: str  # the node that it leads to: "a" of "a@localhost"
    product: str  # the client's library
    polled_queue: str = ""  # the first queue of a polling worker

    @property
    def label(self) -> str:
        """A name for a client that gave itself none: its library and its port, as far as they are known."""
        port = self.name.partition(" -> ")[0].rpartition(":")[2]
        return f"{self.product} {port}" if self.product and port.isdigit() else self.name

    @classmethod
    def read(cls, row: Row) -> Connection:
        """Read one row of a listing of connections."""
        return cls(
            name=row["name"],
            user_provided_name=string_at(row, "user_provided_name"),
            user=string_at(row, "user"),
            state=string_at(row, "state"),
            node=short_node_name(string_at(row, "node")),
            product=string_at(row, "client_properties", "product"),
            polled_queue=string_at(row, "client_properties", POLLED_QUEUE),
        )


@dataclass(frozen=True)
class Exchange:
    """An exchange; its ``type`` is "direct", "fanout", "topic" or another.

    ``alternate`` is the exchange that gets what this one cannot route. https://www.rabbitmq.com/docs/ae
    """

    name: str
    type: str
    alternate: str = ""


class Binding(NamedTuple):
    """A binding from the exchange ``source`` to a queue, or to another exchange (``onwards``)."""

    source: str
    routing_key: str
    destination: str
    onwards: bool = False
    arguments: Mapping[str, Any] | None = None  # the headers that a headers exchange compares; None: unknown

    @classmethod
    def read(cls, row: Row) -> Binding:
        """Read one row of a listing of bindings."""
        return cls(
            string_at(row, "source"),
            string_at(row, "routing_key"),
            string_at(row, "destination"),
            string_at(row, "destination_type") == "exchange",
            object_at(row, "arguments"),
        )


@dataclass(frozen=True)
class Consumer:
    """A consumer: its tag, its queue and its channel."""

    tag: str
    queue: str
    channel: str
    acknowledges: bool
    prefetch: int
    active: bool

    @classmethod
    def read(cls, row: Row) -> Consumer:
        """Read one row of a listing of consumers."""
        return cls(
            tag=string_at(row, "consumer_tag"),
            queue=string_at(row, "queue", "name"),
            channel=string_at(row, "channel_details", "name"),
            acknowledges=bool(row.get("ack_required", True)),
            prefetch=integer_at(row, "prefetch_count"),
            active=bool(row.get("active", True)),
        )


@dataclass(frozen=True)
class Channel:
    """A channel and its message counts. ``worker`` is the client's name for the connection.

    ``delivered`` counts every delivery, also by ``basic_get``, and ``automatic`` those with automatic acknowledgement.
    Until the channel has ``reported`` since it subscribed or began to poll, ``unacknowledged`` is a placeholder of 0.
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

    @property
    def consumer_count(self) -> int:
        """The number of consumers on this channel."""
        return len(self.tags)

    @classmethod
    def read(cls, row: Row, connections: Mapping[str, Connection], consumers: Sequence[Consumer]) -> Channel:
        """Read one row of a listing of channels, with the ``connections`` by name and the channel's consumers."""
        connection = string_at(row, "connection_details", "name")
        client = connections.get(connection)
        chosen_tags = [one.tag for one in consumers if not GENERATED_TAG.fullmatch(one.tag)]
        queues = {consumer.queue for consumer in consumers}
        automatic = _automatic(row)
        counts = _message_counts(row)
        counts["delivered"] += _fetched(row)
        # A channel's first report is made when it opens, so that report doesn't include its consumers.
        reported = not consumers or integer_at(row, "consumer_count") > 0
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
            prefetch=consumers[0].prefetch if consumers else integer_at(row, "prefetch_count"),
            reported=reported,
            **counts,
        )


@dataclass(frozen=True)
class Alarm:
    """A node that blocks its publishers because ``resource`` ("memory" or "disk") runs low."""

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


def policy_for(queue: str, policies: Iterable[Row]) -> dict[str, Any]:
    """Return the definition of the policy that applies to a queue of this name: of several, that of highest priority.

    https://www.rabbitmq.com/docs/policies#how-policies-work
    """
    matching = [
        row
        for row in policies
        if string_at(row, "apply-to") != "exchanges" and _matches(string_at(row, "pattern"), queue)
    ]
    return object_at(max(matching, key=lambda row: integer_at(row, "priority"), default={}), "definition")


def _matches(pattern: str, name: str) -> bool:
    try:
        return re.search(pattern, name) is not None
    except re.error:  # RabbitMQ's patterns are Perl's
        return False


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
