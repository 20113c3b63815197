"""Work out a worker's window: how many unacknowledged messages its limits let it hold.

No other code adds up prefetch counts. ``tests/tap/test_generated_limits.py`` checks these rules against RabbitMQ.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from math import inf

from labkit.ledger.limits import ChannelLimits, ConsumerLimit, Limits
from labkit.ledger.routing import QueueSettings, Routing
from labkit.ledger.worker_setup import WorkerSetup

# Depending on its version, a quorum queue may cap a higher prefetch count.
MAX_QUORUM_PREFETCH = 2000
OWN_KINDS = ("thread", "process", "simulated")  # of workers whose limits the lab has set itself


@dataclass(frozen=True)
class Window:
    """What a worker can hold.

    Attributes:
        capacity: The number of messages. It's infinite if the worker set no limit, and None if it's uncertain.
        consumers: The number of consumers that share it.
        prefetch: The prefetch count, if that alone gives the capacity for each of the worker's queues. Otherwise 0.
        channel_wide: True if a channel-wide limit leaves less room than the consumers' own limits.
        kept: How much of the capacity is taken up by the messages of canceled consumers.
    """

    capacity: float | None = None
    consumers: int = 0
    prefetch: int = 0
    channel_wide: bool = False
    kept: int = 0

    @property
    def limit(self) -> int:
        """The capacity, or 0 if it isn't a number."""
        if self.capacity is None or self.capacity == inf:
            return 0
        return int(self.capacity)


def history_of(setup: WorkerSetup) -> tuple[Limits, ...]:
    """Return a worker's limits over time. Without a record from a tap, it has one consumer for each of its queues."""
    subscription = setup.subscription
    if setup.limits or subscription is None or subscription.polls:
        return setup.limits
    automatic = setup.ack == "automatic"
    queues = subscription.queues or ("",)
    consumers = tuple(ConsumerLimit(queue, subscription.prefetch_of(queue), automatic) for queue in queues)
    return (Limits(setup.since, (ChannelLimits(consumers),)),)


def limits_at(routing: Routing, worker: str, time: float) -> Limits:
    """Return the limits of the worker with this name at a time of the ledger, as of the last time it had a consumer."""
    history = [limits for setup in routing.roster.named(worker) for limits in history_of(setup)]
    for limits in reversed(history):
        if limits.time <= time and limits.consumers:
            return limits
    return history[0] if history else Limits(time)


def window_at(routing: Routing, worker: str, time: float, held: int) -> Window:
    """Return a worker's window at a time of the ledger. It's uncertain if a program ``held`` more than that."""
    window = window_of(limits_at(routing, worker, time), routing.queues)
    is_own = all(setup.kind in OWN_KINDS for setup in routing.roster.named(worker))
    return Window() if 0 < window.limit < held and not is_own else window


def window_of(limits: Limits, queues: Mapping[str, QueueSettings], only: str | None = None) -> Window:
    """Return the window that these limits give, or the most room that they leave for ``only`` one of the queues."""
    channels = limits.channels
    if only is not None:
        channels = tuple(_for_queue(channel, only) for channel in channels)
    consumers = [consumer for channel in channels for consumer in channel.consumers]
    if consumers and all(consumer.automatic for consumer in consumers):
        return Window(inf, len(consumers))
    if not consumers or _has_standby(consumers, queues):
        return Window()
    capacity = 0.0
    kept = 0
    channel_wide = False
    for channel in channels:
        window = _channel_window(channel, queues)
        if window.capacity is None:
            return Window()
        capacity += window.capacity
        kept += window.kept
        channel_wide = channel_wide or window.channel_wide
    if capacity == inf:
        return Window(inf, len(consumers))
    window = Window(capacity, len(consumers), channel_wide=channel_wide, kept=kept)
    return replace(window, prefetch=_single_count(channels, window))


def ignored_by_quorum_queues(limits: Limits, queues: Mapping[str, QueueSettings]) -> list[int]:
    """Return the channel-wide limits that don't apply, because their channels only consume from quorum queues."""
    counts = set()
    for channel in limits.channels:
        if channel.shared and {_type_of(consumer, queues) for consumer in channel.consumers} == {"quorum"}:
            counts.add(channel.shared)
    return sorted(counts)


def _type_of(consumer: ConsumerLimit, queues: Mapping[str, QueueSettings]) -> str:
    return queues[consumer.queue].type if consumer.queue in queues else ""


def _for_queue(channel: ChannelLimits, queue: str) -> ChannelLimits:
    consumers = tuple(consumer for consumer in channel.consumers if consumer.queue == queue)
    return replace(channel, consumers=consumers)


def _has_standby(consumers: list[ConsumerLimit], queues: Mapping[str, QueueSettings]) -> bool:
    """Return True if two of the consumers share a queue that only delivers to one at a time."""
    names = [consumer.queue for consumer in consumers]
    exclusive = [name for name in names if name in queues and queues[name].single_active]
    return len(set(exclusive)) < len(exclusive)


def _channel_window(channel: ChannelLimits, queues: Mapping[str, QueueSettings]) -> Window:
    capacity = float(channel.kept)
    types = set()
    for consumer in channel.consumers:
        queue_type = _type_of(consumer, queues)
        if consumer.prefetch is None or consumer.automatic or queue_type == "stream":
            return Window()
        if queue_type == "quorum" and consumer.prefetch > MAX_QUORUM_PREFETCH:
            return Window()
        types.add(queue_type)
        capacity += consumer.prefetch or inf
    if channel.shared == 0 or not types:
        return Window(capacity, kept=channel.kept)
    # A quorum queue ignores a channel-wide limit that is set after its consumer has subscribed.
    if channel.shared is not None and types == {"quorum"}:
        return Window(capacity, kept=channel.kept)
    if channel.shared is None or types != {"classic"}:
        return Window()
    if channel.shared + channel.surplus < capacity:
        return Window(channel.shared + channel.surplus, channel_wide=not channel.surplus)
    return Window(capacity, kept=channel.kept)


def _single_count(channels: tuple[ChannelLimits, ...], window: Window) -> int:
    """Return the one prefetch count that describes a window, or 0 if there is none."""
    if any(channel.kept or channel.surplus for channel in channels):
        return 0
    if window.consumers == 1:
        return window.limit
    consumers = [consumer for channel in channels for consumer in channel.consumers]
    counts = {consumer.prefetch or 0 for consumer in consumers}
    has_one_per_queue = len({consumer.queue for consumer in consumers}) == len(consumers)
    if len(counts) == 1 and has_one_per_queue and not window.channel_wide:
        return counts.pop()
    return 0
