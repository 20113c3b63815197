"""What the management API says about a queue, its consumers and its broker at one moment."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from labkit.management.api_objects import GENERATED_TAG, Alarm, Channel, Connection, Consumer, Queue


class QueueId(NamedTuple):
    """What identifies a queue on a broker."""

    vhost: str
    name: str


class Holder(NamedTuple):
    """A client with a channel that has no consumer, but holds messages of some queue in the virtual host."""

    name: str
    held: int


class Sibling(NamedTuple):
    """One of several queues with similar names, with its publishes so far."""

    name: str
    published: int
    has_idle_worker: bool


class OverallLoad(NamedTuple):
    """A worker's load across all the watched queues, and any others that share its channels.

    Attributes:
        queues: The watched queues that deliver to it.
        held: Its unacknowledged messages.
        ready: The ready messages of the queues that deliver to it alone.
        acknowledged: Its acknowledgements since its channels opened.
    """

    queues: tuple[str, ...] = ()
    held: int = 0
    ready: int = 0
    acknowledged: int = 0


@dataclass(frozen=True)
class ConsumingChannel:
    """A channel that consumes from a queue, or has done so and is still open.

    Attributes:
        counts: The channel's counts, which cover all the queues that it consumes from.
        consumers: Its consumers on this queue.
        client: Its connection.
        shared: True if it also has consumers on other queues.
        published: How many messages it has published, to any queue.
        uncommitted: How many of its acknowledgements are waiting in an open transaction.
        late_limit: The prefetch count that it set after it had subscribed without one, or 0.
    """

    counts: Channel
    consumers: tuple[Consumer, ...]
    client: Connection
    shared: bool = False
    published: int = 0
    uncommitted: int = 0
    late_limit: int = 0

    @property
    def address(self) -> str:
        """The client's host and port, as the broker sees them."""
        return self.client.name.partition(" -> ")[0]

    @property
    def is_active(self) -> bool:
        """True if the queue delivers to it, and the API shows what it holds."""
        return self.counts.reported and any(each.active and each.acknowledges for each in self.consumers)

    @property
    def held(self) -> int:
        """The messages that it's holding. The counters are fresher than the gauge, so they can lower that number."""
        counts = self.counts
        outstanding = max(0, counts.delivered - counts.acknowledged - counts.automatic)
        return min(counts.unacknowledged, outstanding) if counts.delivered else counts.unacknowledged

    @property
    def chosen_name(self) -> str:
        """The name that the client gave its connection, or else its consumer; "" if it named neither."""
        tags = [consumer.tag for consumer in self.consumers if not GENERATED_TAG.fullmatch(consumer.tag)]
        return self.client.user_provided_name or min(tags, key=len, default="")


@dataclass(frozen=True)
class BrokerState:
    """What surrounds a queue.

    Attributes:
        version: RabbitMQ's version, such as ``(4, 2, 5)``.
        alarms: The resource alarms in effect, or None if the user isn't allowed to see them.
        published: How many messages have been published in the queue's virtual host.
        unroutable: How many of them matched no queue.
        vhost: The name of that virtual host.
        totals: The number of connections, channels and queues on the whole broker, by those words.
    """

    version: tuple[int, ...] = ()
    alarms: tuple[Alarm, ...] | None = ()
    published: int = 0
    unroutable: int = 0
    vhost: str = "/"
    totals: Mapping[str, int] = field(default_factory=dict)

    @property
    def hides_global_prefetch(self) -> bool:
        """True if this version enforces a prefetch limit for a whole channel without reporting it."""
        return (4, 0, 3) <= self.version < (4, 3)


@dataclass(frozen=True)
class QueueReport:
    """What the management API says about a queue at one moment.

    Attributes:
        queue: The queue's settings and counts, or None if the user isn't allowed to see them.
        consumers: All of its consumers, including any whose channel the API doesn't list.
        channels: The channels of those consumers.
        broker: The state of the broker and the virtual host.
        holders: If the channels don't account for all unacknowledged messages, the clients that may have the rest.
        dead_letter_targets: Where its dead-letter exchange can route a message to, or None if that's unknown.
        lapsed: How many workers have lost their channel during the watch, but are still connected.
        siblings: The watched queues of its family, including itself.
        overall: The overall load of each worker that has more than one queue, by the name of its connection.
    """

    queue: Queue | None
    consumers: tuple[Consumer, ...]
    channels: tuple[ConsumingChannel, ...]
    broker: BrokerState = field(default_factory=BrokerState)
    holders: tuple[Holder, ...] = ()
    dead_letter_targets: tuple[str, ...] | None = None
    lapsed: int = 0
    siblings: Sequence[Sibling] = ()
    overall: Mapping[str, OverallLoad] = field(default_factory=dict)


def joint_prefetch(subscribers: Iterable[Consumer | Channel]) -> int:
    """Return the most messages that these consumers or channels may hold together, or 0 if there is no limit."""
    limits = [subscriber.prefetch for subscriber in subscribers]
    return sum(limits) if all(limits) else 0
