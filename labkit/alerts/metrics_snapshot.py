"""Read the metrics of one moment: the broker's totals, and the depth and activity of each queue.

RabbitMQ's counters are up to date at once; its gauges (ready, unacked, consumers) are as old as its statistics, by
default up to 5 s. So the queues themselves are asked for ready messages and consumers, with a passive declare.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace

from pika.exceptions import AMQPError, ChannelClosedByBroker

from labkit.alerts.queue_activity import FAMILIES, QUEUE, ActivityTracker, QueueActivity
from labkit.brokers import Broker, connect
from labkit.brokers.connection import explain
from labkit.log import ignoring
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
    """The metrics at ``time`` (seconds). Counters are those of the whole broker since it started.

    ``queues`` has (ready, consumers) of each watched queue; ``unacknowledged`` is a gauge of the whole broker.
    ``activity`` has each queue's own metrics, which ``only(queue)`` puts in place of the broker's.
    ``dead_lettered`` is 0 if RabbitMQ does not count it: see ``not_counted``. ``oldest`` is the age in seconds of the
    oldest ready message, 0 without a timestamp. While the broker is ``down`` there are no metrics.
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
    not_counted: tuple[str, ...] = ()  # the fields of counters that this version of RabbitMQ does not have
    activity: Mapping[str, QueueActivity] = field(default_factory=dict)

    @property
    def ready(self) -> int:
        """Ready messages in all watched queues."""
        return sum(ready for ready, _ in self.queues.values())

    @property
    def consumers(self) -> int:
        """Consumers of all watched queues."""
        return sum(consumers for _, consumers in self.queues.values())

    def only(self, queue: str) -> Snapshot:
        """Return a snapshot of this queue alone, with its own ``activity`` in place of the broker's totals."""
        if queue not in self.queues:
            return Snapshot(self.time, down=self.down)
        alone = replace(self, queues={queue: self.queues[queue]}, activity={})
        activity = self.activity.get(queue)
        if activity is None:
            return alone
        return replace(
            alone,
            acknowledged=activity.acknowledged,
            redelivered=activity.redelivered,
            unacknowledged=activity.unacknowledged,
            oldest=activity.oldest,
        )

    @property
    def unattended(self) -> list[str]:
        """The queues with ready messages and without a consumer."""
        return [name for name, (ready, consumers) in self.queues.items() if ready and not consumers]


class MetricsReader:
    """Take snapshots of these queues; for one thread. ``clock()`` returns the time in seconds.

    If ``queues`` is None, a snapshot has every queue of the virtual host that has reported its metrics.
    ManagementError if the broker has no metrics, BrokerError if it does not answer AMQP.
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
        """Return the metrics now; a queue that does not exist has no messages and no consumers."""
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
        """Close its connections. Harmless when repeated."""
        self._metrics.close()
        with ignoring(AMQPError):
            self._connection.close()
