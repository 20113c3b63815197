"""Read what is happening in each queue from the samples of ``/metrics/detailed``.

RabbitMQ 4 counts acknowledgements and redeliveries per queue. Earlier versions only count them per channel, and drop a
channel's counters when it closes, so the totals are accumulated here.

https://www.rabbitmq.com/docs/prometheus#detailed-endpoint
"""

import time
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass

from prometheus_client.samples import Sample

# The groups of metrics that a request has to name. RabbitMQ ignores a family that it doesn't know.
FAMILIES = ("queue_coarse_metrics", "queue_metrics", "queue_delivery_metrics", "channel_queue_metrics")
QUEUE = "rabbitmq_detailed_queue_"
CHANNEL = "rabbitmq_detailed_channel_"
ACKNOWLEDGED = "messages_acked_total"
REDELIVERED = "messages_redelivered_total"


@dataclass(frozen=True)
class QueueActivity:
    """The metrics of a single queue.

    Attributes:
        unacknowledged: How many messages the workers are currently holding.
        acknowledged: A counter of the messages that have been acknowledged.
        redelivered: A counter of the messages that have been redelivered.
        oldest: The age of the oldest ready or unacknowledged message in seconds. It's 0 if the queue isn't a
            classic queue or the message has no timestamp.
    """

    unacknowledged: int = 0
    acknowledged: int = 0
    redelivered: int = 0
    oldest: float = 0.0


class ActivityTracker:
    """Turns successive readings of one virtual host's metrics into the activity of its queues."""

    def __init__(self) -> None:
        self._acknowledged = _Totals(ACKNOWLEDGED)
        self._redelivered = _Totals(REDELIVERED)

    def update(self, samples: Sequence[Sample]) -> dict[str, QueueActivity]:
        """Return the activity of every queue that these samples mention, by name."""
        acknowledged = self._acknowledged.update(samples)
        redelivered = self._redelivered.update(samples)
        gauges: defaultdict[str, dict[str, float]] = defaultdict(dict)
        for sample in samples:
            if "queue" in sample.labels:
                values = gauges[sample.labels["queue"]]
                # This also skips NaN, which stands for a missing value.
                if sample.value > 0:
                    values[sample.name.removeprefix(QUEUE)] = sample.value
        now = time.time()
        return {
            queue: QueueActivity(
                unacknowledged=int(values.get("messages_unacked", 0)),
                acknowledged=acknowledged[queue],
                redelivered=redelivered[queue],
                oldest=now - values.get("head_message_timestamp", now),
            )
            for queue, values in gauges.items()
        }


class _Totals:
    """One counter for each queue, which doesn't fall when a channel closes."""

    def __init__(self, metric: str) -> None:
        self._metric = metric
        self._totals: Counter[str] = Counter()
        self._previous: Counter[tuple[str, str]] = Counter()

    def update(self, samples: Sequence[Sample]) -> Counter[str]:
        """Add what has been counted since the previous call, and return the totals by queue."""
        counters = [sample for sample in samples if sample.name == QUEUE + self._metric]
        if not counters:
            counters = [sample for sample in samples if sample.name == CHANNEL + self._metric]
        current: Counter[tuple[str, str]] = Counter()
        for sample in counters:
            current[sample.labels["queue"], sample.labels.get("channel", "")] += int(sample.value)
        for (queue, _), increase in (current - self._previous).items():
            self._totals[queue] += increase
        self._previous = current
        return self._totals
