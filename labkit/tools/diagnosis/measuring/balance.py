"""Account for a queue's messages between two readings, and say how far the API's lag may put the result off.

RabbitMQ counts publishes, deliveries, redeliveries and acknowledgements for each queue. It doesn't count rejections,
expiry, overflow or purges, nor messages that another queue dead-letters into this one. Those can only be found by
subtraction, from the numbers of ready and held messages. Only traffic on AMQP 0-9-1 channels is counted at all.

These two numbers can be several seconds older than the counters in the same response. A remainder therefore jitters,
and it only counts if all readings at the end differ from all readings at the start.

A publish counts even if a length limit refuses it. A closed channel's traffic stays counted, except that up to five
seconds of it are lost every ``CLEANUP_INTERVAL``; the margin allows for that if workers keep reconnecting. This
behavior was measured on RabbitMQ 3.13.7, 4.2.5 and 4.3.6. The balance starts over when the broker restarts.
"""

import itertools
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from labkit.management import Queue
from labkit.tools.diagnosis.api_readers.reports import joint_prefetch
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, QueueReading

MIN_LIKELY = 3  # messages; a smaller remainder can persist by chance
LIKELY_SHARE = 0.2  # of the margin, for the same reason
# RabbitMQ regularly deletes the counters of closed channels, even if it hasn't collected their last few seconds yet.
CLEANUP_INTERVAL = 120.0  # seconds
MIN_EDGE = 3  # readings at each end of a period, however far apart they are

Count = Callable[[Queue], int]


@dataclass(frozen=True)
class Remainder:
    """A number of messages that is found by subtraction.

    Attributes:
        value: The difference between the first and the last reading.
        margin: By how much the API's lag may put it off, in either direction.
        least: How much of it shows in all readings near the end. Only messages that come and go in step with
            RabbitMQ's reports could fake that much.
    """

    value: int
    margin: int
    least: int

    @property
    def is_certain(self) -> bool:
        """True if the lag can't explain it."""
        return self.value > self.margin

    @property
    def is_likely(self) -> bool:
        """True if it's certain, or has persisted."""
        return self.is_certain or self.least >= max(MIN_LIKELY, self.margin * LIKELY_SHARE)


@dataclass(frozen=True)
class MessageBalance:
    """What happened to a queue's messages in a period.

    Attributes:
        seconds: The length of the period.
        start: The messages that were ready or held at its start.
        published: The messages that publishers routed to the queue.
        delivered: The deliveries, including redeliveries and ``basic.get``.
        acknowledged: The acknowledgements.
        automatic: The deliveries that needed no acknowledgement.
        redelivered: The deliveries of messages that had been returned to the queue.
        ready: The messages that were waiting at the end.
        held: The messages that were delivered but unacknowledged at the end.
        missing: The messages that none of these numbers account for. It's negative if more arrived than were counted.
        released: The deliveries that ended without an acknowledgement, and weren't followed by a redelivery.
        dropped: The messages that left without being delivered.
        uncounted: The messages that became ready without being published, such as dead letters.
        workers_acknowledged: The acknowledgements according to the listed workers' own counters.
        workers_held: What the listed workers held at the end, according to their own counts.
    """

    seconds: float
    start: int
    published: int
    delivered: int
    acknowledged: int
    automatic: int
    redelivered: int
    ready: int
    held: int
    missing: Remainder
    released: Remainder
    dropped: Remainder
    uncounted: Remainder
    workers_acknowledged: int
    workers_held: int

    @property
    def arrived_otherwise(self) -> int:
        """The messages that arrived without being published, if the readings show any."""
        return self.uncounted.value if self.uncounted.is_likely else 0

    @property
    def left_otherwise(self) -> Remainder:
        """The messages that left without an acknowledgement. With these, the balance adds up exactly."""
        return self.released if self.uncounted.is_likely else self.missing

    @property
    def finished(self) -> int:
        """The messages that were acknowledged, manually or automatically."""
        return self.acknowledged + self.automatic


def waiting(queue: Queue) -> int:
    """Return the number of messages that are ready, or are waiting for a delayed retry."""
    return queue.ready + queue.delayed


def finished(queue: Queue) -> int:
    """Return how many messages have ever been acknowledged, manually or automatically."""
    return queue.acknowledged + queue.automatic


def deliveries(queue: Queue) -> int:
    """Return how many deliveries there have ever been, including those by ``basic.get``."""
    return queue.delivered + queue.fetched


def opening(readings: Sequence[QueueReading]) -> list[QueueReading]:
    """Return the first readings with the queue's numbers, as many as ``balance`` needs."""
    edge: list[QueueReading] = []
    for reading in readings:
        if len(edge) >= MIN_EDGE and abs(reading.time - edge[0].time) > MAX_LAG:
            break
        if reading.ready is not None:
            edge.append(reading)
    return edge


def closing(readings: Sequence[QueueReading]) -> list[QueueReading]:
    """Return the last readings with the queue's numbers, as many as ``balance`` needs."""
    return opening(readings[::-1])[::-1]


def balance(head: Sequence[QueueReading], readings: Sequence[QueueReading]) -> MessageBalance | None:
    """Return the balance from the ``opening`` readings until the last of ``readings``, or None if there is none."""
    if not head or not readings or readings[-1].ready is None:
        return None
    now = readings[-1]
    tail = closing(readings)
    edges = _Edges(_queues(head), _queues(tail))
    first = edges.head[0]
    last = edges.tail[-1]

    def backlog(queue: Queue) -> int:
        return waiting(queue) + queue.unacknowledged

    def first_deliveries(queue: Queue) -> int:
        return deliveries(queue) - queue.redelivered

    def undelivered(queue: Queue) -> int:
        return queue.published - first_deliveries(queue)

    flow = edges.largest_step(lambda queue: queue.published, deliveries, finished)
    # What the listed workers didn't receive went to channels that have closed, and some of that goes uncounted.
    unlisted = last.delivered - first.delivered - (now.counted.delivered - head[0].counted.delivered)
    if unlisted > flow:
        edges = replace(edges, uncounted=flow * math.ceil((now.time - head[0].time) / CLEANUP_INTERVAL))
    limits = [joint_prefetch(reading.subscriptions) for reading in (*head, *tail)]
    held_flow = min(flow, max(limits)) if all(limits) else flow
    return MessageBalance(
        now.time - head[0].time,
        backlog(first),
        last.published - first.published,
        deliveries(last) - deliveries(first),
        last.acknowledged - first.acknowledged,
        last.automatic - first.automatic,
        last.redelivered - first.redelivered,
        waiting(last),
        last.unacknowledged,
        edges.remainder(lambda queue: queue.published - finished(queue), backlog, flow),
        edges.remainder(
            lambda queue: first_deliveries(queue) - finished(queue),
            lambda queue: queue.unacknowledged,
            held_flow,
        ),
        edges.remainder(undelivered, waiting, flow),
        edges.remainder(lambda queue: -undelivered(queue), lambda queue: -waiting(queue), flow),
        now.counted.acknowledged - head[0].counted.acknowledged,
        sum(worker.load.unacknowledged for worker in now.workers.values()),
    )


@dataclass(frozen=True)
class _Edges:
    """A queue's numbers in the first and the last seconds of a period."""

    head: list[Queue]
    tail: list[Queue]
    uncounted: int = 0  # how many events the counters may have missed

    def largest_step(self, *counts: Count) -> int:
        return max(_step(edge, count) for edge in (self.head, self.tail) for count in counts)

    def remainder(self, counted: Count, present: Count, flow: int) -> Remainder:
        """Return by how much the counters grew more than the messages that are present.

        ``flow`` is the most messages that can come and go between two reports without showing as present.
        """
        before = [counted(queue) - present(queue) for queue in self.head]
        after = [counted(queue) - present(queue) for queue in self.tail]
        # While the messages that are present change steadily, every reading lags by up to one step.
        slack = _step(self.head, present) + _step(self.tail, present)
        value = after[-1] - before[0]
        least = min(after) - max(before) - slack
        most = max(after) - min(before) + slack
        # A steady loss also spreads the readings at each end, but no reading lags by more than two steps.
        spread = min(max(value - least, most - value), 2 * flow + slack)
        # One end may miss a burst that has just arrived, and the other may still show one that has left.
        lingering = min(flow, max(abs(present(queue)) for queue in (*self.head, *self.tail)))
        return Remainder(value, max(spread, flow + lingering) + self.uncounted, least - self.uncounted)


def _queues(readings: Sequence[QueueReading]) -> list[Queue]:
    return [reading.queue for reading in readings if reading.queue]


def _step(queues: Sequence[Queue], count: Count) -> int:
    return max(
        (abs(count(later) - count(earlier)) for earlier, later in itertools.pairwise(queues)), default=0
    )
