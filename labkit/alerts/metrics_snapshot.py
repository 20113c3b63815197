"""Read the metrics of one moment: the broker's totals, and the depth and activity of each queue.

RabbitMQ's counters are up to date at once; its gauges (ready, unacked, consumers) are as old as its statistics, by
default up to 5 s. So the queues themselves are asked for ready messages and consumers, with a passive declare.
"""

import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace

from pika.exceptions import AMQPError, ChannelClosedByBroker

from labkit.alerts.queue_activity import FAMILIES, QUEUE, ActivityTracker, QueueActivity
from labkit.base.log import ignoring
from labkit.brokers import Broker, connect
from labkit.brokers.connection import explain
from labkit.management import metrics_of
from labkit.management.prometheus import GLOBAL

UNACKNOWLEDGED = "rabbitmq_channel_messages_unacked"  # about a second old
ALARMS = "rabbitmq_alarms_"
COUNTS_DEAD_LETTERS = (3, 10)  # the first version of RabbitMQ that does
# Without expired messages: those that wait for their next attempt expire on purpose.
DEAD_LETTERED = tuple(f"{GLOBAL}dead_lettered_{why}_total" for why in ("rejected", "delivery_limit"))
UNROUTABLE = tuple(f"{GLOBAL}unroutable_{what}_total" for what in ("dropped", "returned"))


@dataclass(frozen=True)
class Snapshot:
    """The broker's metrics at one point in time.

    The counters cover the whole broker since it started. To get a single queue's numbers, call ``only``.

    Attributes:
        time: When the snapshot was taken, in seconds on the reader's clock.
        queues: The number of ready messages and the number of consumers of each watched queue, by queue name.
        delivered: A counter of delivered messages.
        acknowledged: A counter of acknowledged messages.
        redelivered: A counter of redelivered messages.
        dead_lettered: A counter of messages that were dead-lettered after a reject or at the delivery limit.
        unroutable: A counter of messages that couldn't be routed to any queue.
        unacknowledged: How many messages the broker's consumers are currently holding.
        alarms: How many resource alarms are in effect.
        oldest: The age of the oldest ready or unacknowledged message in seconds, or 0 if it has no timestamp.
        down: Whether the broker failed to respond, in which case the snapshot has no metrics.
        not_counted: The names of the counters that this RabbitMQ version doesn't provide. Their value is 0.
        activity: Each watched queue's own metrics, by queue name.
    """

    time: float
    queues: Mapping[str, tuple[int, int]] = field(default_factory=dict)
    delivered: int = 0
    acknowledged: int = 0
    redelivered: int = 0
    dead_lettered: int = 0
    unroutable: int = 0
    unacknowledged: int = 0
    alarms: int = 0
    oldest: float = 0.0
    down: bool = False
    not_counted: tuple[str, ...] = ()
    activity: Mapping[str, QueueActivity] = field(default_factory=dict)

    @property
    def ready(self) -> int:
        """The total number of ready messages in the watched queues."""
        return sum(ready for ready, _ in self.queues.values())

    @property
    def consumers(self) -> int:
        """The total number of consumers of the watched queues."""
        return sum(consumers for _, consumers in self.queues.values())

    def only(self, queue: str) -> Snapshot:
        """Return a snapshot of just this queue, with its own ``activity`` in place of the broker's totals.

        The result has no metrics if the queue isn't being watched.
        """
        if queue not in self.queues:
            return Snapshot(self.time, down=self.down)
        own = self.activity.get(queue, self)
        return replace(
            self,
            queues={queue: self.queues[queue]},
            activity={},
            acknowledged=own.acknowledged,
            redelivered=own.redelivered,
            unacknowledged=own.unacknowledged,
            oldest=own.oldest,
        )

    @property
    def unattended(self) -> list[str]:
        """The names of the queues that have ready messages but no consumer."""
        return [name for name, (ready, consumers) in self.queues.items() if ready and not consumers]


class MetricsReader:
    """Take snapshots of a broker's metrics. A reader isn't thread-safe.

    Args:
        broker: The broker to read from.
        queues: The names of the queues to watch, or None for every queue in the virtual host that has reported its
            metrics.
        clock: A function that returns the current time in seconds.

    Raises:
        ManagementError: If the broker doesn't provide metrics.
        BrokerError: If the broker doesn't accept an AMQP connection.
    """

    def __init__(
        self, broker: Broker, queues: Iterable[str] | None, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self.queues = list(queues or ())
        self._watches_all = queues is None
        self._tracker = ActivityTracker()
        self._clock, self._vhost = clock, broker.vhost
        self._metrics = metrics_of(broker)
        self._parameters = broker.parameters("alerts")
        self._connection = connect(self._parameters)

    def take(self) -> Snapshot:
        """Return a snapshot of the current metrics. A queue that doesn't exist counts as empty, with no consumers.

        Raises:
            ManagementError: If the metrics can't be fetched.
            BrokerError: If the AMQP connection has failed.
        """
        samples = self._metrics.detailed(*FAMILIES, vhost=self._vhost)
        reported = self._tracker.update(samples)
        names = self.queues
        if self._watches_all:
            # A deleted queue's counters linger for a while, so go by a gauge.
            names = [sample.labels["queue"] for sample in samples if sample.name == f"{QUEUE}messages_ready"]
        queues = {name: self._depth(name) for name in names}
        activity = {name: reported.get(name, QueueActivity()) for name in queues}
        total = self._metrics.totals(GLOBAL, UNACKNOWLEDGED, ALARMS)

        def sum_of(*names: str) -> int:
            return int(sum(total.get(name, 0) for name in names))

        return Snapshot(
            time=self._clock(),
            queues=queues,
            delivered=sum_of(f"{GLOBAL}delivered_total"),
            acknowledged=sum_of(f"{GLOBAL}acknowledged_total"),
            redelivered=sum_of(f"{GLOBAL}redelivered_total"),
            dead_lettered=sum_of(*DEAD_LETTERED),
            unroutable=sum_of(*UNROUTABLE),
            unacknowledged=sum_of(UNACKNOWLEDGED),
            alarms=sum_of(*(name for name in total if name.startswith(ALARMS))),
            oldest=max((queue.oldest for queue in activity.values()), default=0.0),
            not_counted=() if total.keys() & set(DEAD_LETTERED) else ("dead_lettered",),
            activity=activity,
        )

    def _depth(self, queue: str) -> tuple[int, int]:
        try:
            channel = self._connection.channel()
            found = channel.queue_declare(queue, passive=True).method
            channel.close()
        except ChannelClosedByBroker:
            return 0, 0
        except AMQPError as error:
            raise explain(error, self._parameters) from error
        return found.message_count, found.consumer_count

    def close(self) -> None:
        """Close the reader's connections. It's safe to call this more than once."""
        self._metrics.close()
        with ignoring(AMQPError):
            self._connection.close()
