"""Measure what a queue's recent readings show, once, for all symptoms and causes to share."""

import itertools
import math
import re
import statistics
from collections.abc import Sequence
from functools import cached_property

from labkit.base.words import duration
from labkit.loads.load import Load
from labkit.management import Consumer
from labkit.tools.diagnosis.measuring.balance import MessageBalance, balance, opening
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, QueueReading, WorkerReading
from labkit.tools.diagnosis.measuring.windows import (
    WINDOW,
    backlog,
    count_rises,
    counted_since,
    last_window,
    queue_counts,
    span_text,
)

# The first word of the product that a client reports to the broker. Celery connects through py-amqp.
CLIENTS = {"pika": "pika", "py-amqp": "Celery", "amqplib": "amqplib", "aiormq": "aio-pika"}
MIN_BATCH_SIZE = 5  # messages; steady workers report multiples of a smaller number by chance
DEFAULT_DELIVERY_LIMIT = 20  # of a quorum queue, since RabbitMQ 4.0
MIN_BATCHES = 3  # reports in which whole prefetch windows were acknowledged
# The tags that RabbitMQ gives to an AMQP 1.0 link, an MQTT subscription and a local shovel.
UNCOUNTED_TAG = re.compile(r"\d+|mqtt|.*_receiver", re.S)


def client_name(library: str) -> str:
    """Return the name by which users know the client that reports this library, or "" if the lab doesn't know it."""
    return CLIENTS.get(library.partition(" ")[0].lower().rpartition("/")[2], "")


def whole_seconds(seconds: float) -> str:
    """Return a duration in words, rounded down so that "for 12 s" is true."""
    return duration(math.floor(seconds)).replace(".0 ", " ")


def _listed_consumers(reading: QueueReading) -> set[tuple[str, str]]:
    """Return each consumer's channel and tag, except for a new consumer whose channel the API doesn't name yet."""
    return {(consumer.channel, consumer.tag) for consumer in reading.subscriptions if consumer.channel}


class QueueEvidence:
    """The measures of some readings, which are oldest first and have no gap between them.

    Attributes:
        readings: The readings since the queue first reported its numbers, or all of them if it's hidden.
        now: The last one.
        queue: The queue as of now, or None if it's hidden.
        longest_task: The most seconds that a healthy worker needs for one task, if the user has said so.
    """

    def __init__(self, readings: Sequence[QueueReading], longest_task: float | None = None) -> None:
        self.now = readings[-1]
        self.queue = self.now.queue
        self.readings = [reading for reading in readings if reading.ready is not None] or list(readings)
        self.longest_task = longest_task

    @property
    def seconds(self) -> float:
        """How long the readings cover."""
        return self.now.time - self.readings[0].time

    @property
    def span(self) -> str:
        """How long the readings cover, in words."""
        return span_text(self.readings)

    @cached_property
    def window(self) -> Sequence[QueueReading]:
        """The latest readings that outlast the API's lag, or none if all of them don't."""
        return last_window(self.readings, WINDOW)

    @cached_property
    def balance(self) -> MessageBalance | None:
        """The balance over all readings, or None if the API lacks some of its numbers."""
        return None if self.has_uncounted_consumers else balance(opening(self.readings), self.readings)

    @cached_property
    def has_uncounted_consumers(self) -> bool:
        """True if any reading has a consumer without an AMQP 0-9-1 channel, which is what counts deliveries."""
        tags: set[str] = set()
        for reading in self.readings:
            # A new AMQP 0-9-1 consumer can look the same if it chose such a tag, but its channel soon appears.
            if tags:
                tags -= {consumer.tag for consumer in reading.subscriptions}
            for consumer in reading.subscriptions if reading.unlisted else ():
                if not consumer.channel and UNCOUNTED_TAG.fullmatch(consumer.tag):
                    tags.add(consumer.tag)
        return bool(tags) or (self.queue is not None and self.queue.type == "rabbit_mqtt_qos0_queue")

    @cached_property
    def counts(self) -> list[Load]:
        """The queue's counts in each reading."""
        return list(map(queue_counts, self.readings))

    @cached_property
    def backlogs(self) -> list[int]:
        """The ready and held messages in each reading."""
        return list(map(backlog, self.readings))

    @cached_property
    def finished(self) -> list[int]:
        """The manual and automatic acknowledgements so far in each reading."""
        return [counts.acknowledged + counts.automatic for counts in self.counts]

    @cached_property
    def traffic(self) -> Load:
        """The queue's deliveries and acknowledgements during the readings."""
        return counted_since(self.counts[0], self.counts[-1])

    @property
    def work_done(self) -> int:
        """The manual and automatic acknowledgements during the readings."""
        return self.finished[-1] - self.finished[0]

    @property
    def is_backed_up(self) -> bool:
        """True if messages were ready throughout the ``window``."""
        return bool(self.window) and all(reading.ready for reading in self.window)

    @cached_property
    def pauses(self) -> list[float]:
        """The lengths of the periods without an acknowledgement. The last one is still going on."""
        steps = zip(self.readings[1:], itertools.pairwise(self.finished), strict=True)
        times = [reading.time for reading, (earlier, later) in steps if later != earlier]
        return [
            end - start for start, end in itertools.pairwise([self.readings[0].time, *times, self.now.time])
        ]

    @property
    def usual_pause(self) -> float:
        """The longest period without an acknowledgement that these workers have been seen to come out of."""
        return max(self.pauses[:-1], default=0.0)

    def since(self, seconds: float) -> list[QueueReading]:
        """Return the readings of the last ``seconds``."""
        return [reading for reading in self.readings if self.now.time - reading.time <= seconds]

    @cached_property
    def settled(self) -> list[QueueReading]:
        """The readings without the first few, in which a new queue may still report that it's empty."""
        return self.since(max(WINDOW, self.seconds - MAX_LAG))

    @property
    def largest_delivery_step(self) -> int:
        """The most deliveries between two readings."""
        steps = (later.delivered - earlier.delivered for earlier, later in itertools.pairwise(self.counts))
        return max(steps, default=0)

    @cached_property
    def departures(self) -> list[tuple[QueueReading, Consumer]]:
        """Each consumer that left, with the last reading that had it."""
        departed = []
        for earlier, later in itertools.pairwise(self.readings):
            if earlier.subscriptions != later.subscriptions:
                remaining = {(consumer.channel, consumer.tag) for consumer in later.subscriptions}
                # A new consumer can be listed for a moment before its channel is.
                remaining |= {("", consumer.tag) for consumer in later.subscriptions}
                departed += [
                    (earlier, consumer)
                    for consumer in earlier.subscriptions
                    if (consumer.channel, consumer.tag) not in remaining
                ]
        return departed

    @cached_property
    def usual_stay(self) -> float:
        """The most seconds for which the majority of the consumers that left can have been subscribed."""
        absent_at: dict[tuple[str, str], float] = {}
        stays = []
        for earlier, later in itertools.pairwise(self.readings):
            before = _listed_consumers(earlier)
            after = _listed_consumers(later)
            absent_at |= dict.fromkeys(after - before, earlier.time)
            stays += [later.time - absent_at.get(key, -math.inf) + MAX_LAG for key in before - after]
        return statistics.median_high(stays) if stays else math.inf

    @property
    def leave_together(self) -> bool:
        """True if most workers that left did so in groups, and each had been holding messages of its own."""
        sizes = []
        for earlier, later in itertools.pairwise(self.readings):
            gone = earlier.workers.keys() - later.workers.keys()
            sizes.append((len(gone), sum(earlier.held_by(name) > 0 for name in gone)))
        return 2 * sum(busy for _, busy in sizes if busy > 1) > sum(gone for gone, _ in sizes)

    def is_busy_elsewhere(self, name: str, seconds: float) -> bool:
        """Return True if the worker has spent the last ``seconds`` on a backlog that it holds from other queues."""
        period = [reading for reading in self.since(max(seconds, WINDOW)) if name in reading.workers]
        counts = [
            (reading.time, overall.acknowledged)
            for reading in period
            if (overall := reading.workers[name].overall) and not reading.workers[name].load.late
        ]
        if not counts:
            return False
        latest = counts[-1][1]
        is_working = any(count < latest for time, count in counts if self.now.time - time <= WINDOW)
        # Any more acknowledgements would be for newer messages, which have overtaken those of this queue.
        return is_working and latest - counts[0][1] <= max(reading.held_elsewhere(name) for reading in period)

    @cached_property
    def vanished(self) -> int:
        """How many consumers have left without being replaced, if they're more than a small part of them all."""
        # The most consumers at any time would include both the old and the new ones of a deployment.
        attended = [reading for reading in self.readings if reading.consumers]
        most = max((reading.consumers for reading in opening(attended) or attended[:1]), default=0)
        missing = most - self.now.consumers
        return missing if missing >= most / 5 else 0

    @property
    def lapsed(self) -> int:
        """How many of those have lost their channel but kept their connection. A clean exit closes both in turn."""
        return min(self.vanished, *(reading.lapsed for reading in self.readings[-2:]))

    @cached_property
    def usual_silence(self) -> float:
        """The longest that any worker has held messages without acknowledging, and then acknowledged after all."""
        silences = (
            later.time - worker.silence.since
            for earlier, later in itertools.pairwise(self.readings)
            for name, worker in earlier.workers.items()
            if worker.silence and later.workers.get(name, worker).load.acknowledged > worker.load.acknowledged
        )
        return max(silences, default=0.0)

    @cached_property
    def is_polled(self) -> bool:
        """True if a client has fetched messages with ``basic.get`` during the readings."""
        first = self.readings[0].queue
        return bool(self.queue and first and self.queue.fetched > first.fetched)

    @cached_property
    def has_brief_workers(self) -> bool:
        """True if many deliveries went to workers that came and went between two of RabbitMQ's reports."""
        first = self.readings[0]
        if not self.queue or not first.queue or all(reading.unlisted for reading in self.readings):
            return False
        delivered = self.queue.delivered - first.queue.delivered
        unseen = delivered - (self.now.counted.delivered - first.counted.delivered)
        lag = self.largest_delivery_step if all(reading.workers for reading in self.readings) else 0
        return unseen > max(lag, delivered / 4)

    @property
    def has_turnover(self) -> bool:
        """True if any worker has left."""
        return bool(self.departures) or self.has_brief_workers

    @cached_property
    def workers(self) -> dict[str, WorkerReading]:
        """The latest reading of each worker, including those that have left."""
        return {name: worker for reading in self.readings for name, worker in reading.workers.items()}

    @cached_property
    def histories(self) -> dict[str, list[WorkerReading]]:
        """Each worker's readings that have real numbers."""
        histories: dict[str, list[WorkerReading]] = {}
        for reading in self.readings:
            for name, worker in reading.workers.items():
                if not worker.load.late:
                    histories.setdefault(name, []).append(worker)
        return histories

    @cached_property
    def clients(self) -> set[str]:
        """The names of the workers' client libraries, as far as the lab knows them."""
        return {client_name(worker.library) for worker in self.workers.values()} - {""}

    @property
    def active(self) -> list[WorkerReading]:
        """The connected workers that RabbitMQ delivers to."""
        return [worker for worker in self.now.workers.values() if not worker.standby]

    def has_no_limit(self, worker: WorkerReading) -> bool:
        """Return True if the worker has no prefetch limit, as opposed to one that RabbitMQ doesn't report."""
        if worker.load.prefetch or worker.automatic:
            return False
        may_have_one = client_name(worker.library) == "Celery" or self.is_backed_up
        return not (may_have_one and self.now.broker.hides_global_prefetch)

    @property
    def windows_are_full(self) -> bool:
        """True if every active worker is holding as many messages as its prefetch count allows."""
        active = self.active
        # The messages of a worker's other queues don't count toward its limit for this one.
        is_shared = any(worker.shared for worker in active)
        if is_shared and self.counts[-1].unacknowledged < sum(worker.load.prefetch for worker in active):
            return False
        return bool(active) and all(0 < each.load.prefetch <= each.load.unacknowledged for each in active)

    @cached_property
    def batch_size(self) -> int:
        """The prefetch count, if each worker's acknowledgements only ever grow by multiples of it; otherwise 0."""
        sizes = {consumer.prefetch for consumer in self.now.subscriptions}
        size = sizes.pop() if len(sizes) == 1 else 0
        is_batched = size >= MIN_BATCH_SIZE and all(
            (row.load.acknowledged - rows[0].load.acknowledged) % size == 0
            for rows in self.histories.values()
            for row in rows
        )
        rises = count_rises([reading.counted.acknowledged for reading in self.readings])
        return size if is_batched and rises >= MIN_BATCHES and not self.has_brief_workers else 0

    @property
    def has_consumers_sharing_a_channel(self) -> bool:
        """True if a channel has subscribed to the queue more than once."""
        return len({consumer.channel for consumer in self.now.subscriptions}) < self.now.consumers

    @property
    def keeps_only_the_latest(self) -> bool:
        """True if the queue pushes out its oldest messages at a length limit, and has never had a subscriber."""
        queue = self.queue
        if queue is None or queue.delivered or self.now.consumers:
            return False
        return self.overflow == "drop-head"

    @property
    def overflow(self) -> str | None:
        """What the queue does when it's full, such as ``"drop-head"``, or None if it has no length limit."""
        if self.queue is None or (self.limit("max-length"), self.limit("max-length-bytes")) == (None, None):
            return None
        return self.queue.setting("overflow") or "drop-head"

    @property
    def delivery_limit(self) -> int | None:
        """How often a message can be redelivered before the queue drops it, or None if there is no such limit."""
        if self.queue is None or self.queue.type != "quorum":
            return None
        limit = self.limit("delivery-limit")
        if limit is None and self.now.broker.version >= (4,):
            return DEFAULT_DELIVERY_LIMIT
        return None if limit is None or limit < 0 else limit

    def limit(self, name: str) -> int | None:
        """Return the effective value of a limit such as ``"message-ttl"``, or None if there is none."""
        value = self.queue.setting(name) if self.queue else None
        return value if isinstance(value, int) else None

    @property
    def consumer_timeout(self) -> float | None:
        """The seconds after which RabbitMQ takes a delivery back, or None if it doesn't or the API doesn't say.

        Since RabbitMQ 4.3, each consumer can have its own timeout, and this is the shortest.
        """
        if self.queue and self.queue.type == "classic" and self.now.broker.version >= (4, 3):
            return None
        subscriptions = next(filter(None, (reading.subscriptions for reading in reversed(self.readings))), ())
        reported = min((consumer.timeout for consumer in subscriptions if consumer.timeout), default=None)
        if self.now.broker.version >= (4, 3):
            milliseconds = reported or self.limit("consumer-timeout")
        else:
            milliseconds = self.limit("consumer-timeout") or reported
        return milliseconds / 1000 if milliseconds else None
