"""Follow one channel's calls to basic.qos, basic.consume and basic.cancel, and keep the limits that they leave.

A consumer keeps the count that was set when it subscribed. A channel-wide limit applies on top and changes immediately,
and the next per-consumer call removes it. RabbitMQ 4.3 treats a channel-wide call as a per-consumer one by default.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from labkit.ledger.limits import ChannelLimits, ConsumerLimit, Limits, QosMistake, UnusedQos
from labkit.tap.amqp_events import Delivered, QosSet, Subscribed

MAX_UNUSED = 4  # calls that a channel remembers


@dataclass
class _Consumer:
    limit: ConsumerLimit
    is_active: bool = True
    held: int = 0


class LimitTracker:
    """The limits of one channel.

    Args:
        trusts_shared: True if the broker is known to apply channel-wide limits, and to have no default prefetch count.
    """

    def __init__(self, *, trusts_shared: bool) -> None:
        self._trusts_shared = trusts_shared
        self._next_prefetch: int | None = 0
        self._shared: int | None = 0
        self._consumers: dict[str, _Consumer] = {}  # by tag, including canceled ones that hold messages
        self._holders: dict[int, tuple[str, _Consumer]] = {}  # by delivery tag
        self._fetcher: tuple[ConsumerLimit, ...] = ()  # stands for basic.get, to which no limit applies
        self._had_consumer = False
        self._waiting: list[QosSet] = []  # calls that no consumer has been subject to yet
        self._has_erased = False  # True if the waiting call removed a channel-wide limit
        self._unused: list[UnusedQos] = []

    @property
    def _active(self) -> list[ConsumerLimit]:
        return [consumer.limit for consumer in self._consumers.values() if consumer.is_active]

    @property
    def limits(self) -> ChannelLimits:
        """The limits that are in force."""
        kept = len(self._holders) - sum(
            consumer.held for consumer in self._consumers.values() if consumer.is_active
        )
        surplus = max(0, len(self._holders) - self._shared) if self._shared else 0
        return ChannelLimits((*self._active, *self._fetcher), self._shared, kept, surplus)

    @property
    def unused(self) -> list[UnusedQos]:
        """The calls that have missed some or all consumers so far."""
        unused = self._unused.copy()
        counts = {consumer.prefetch for consumer in self._active}
        for call in self._waiting:
            if not self._had_consumer:
                if call.prefetch:
                    unused.append(_unused(call, "elsewhere"))
            elif call.channel_wide or self._shared is None:
                continue
            elif self._has_erased:
                if call.prefetch and self._trusts_shared:
                    unused.append(_unused(call, "erasing"))
            elif counts and counts != {call.prefetch}:
                unused.append(_unused(call, "late"))
        return unused

    def prefetch_of(self, tag: str) -> int | None:
        """Return the most that the consumer with this tag can hold: 0 for no limit, or None if that is uncertain."""
        prefetch = self._consumers[tag].limit.prefetch
        if prefetch is None or self._shared is None:
            return None
        return min(prefetch, self._shared) or prefetch or self._shared

    def qos_set(self, call: QosSet) -> None:
        """Apply a call to basic.qos."""
        self._replace_waiting(call)
        if not call.channel_wide:
            self._has_erased = self._shared != 0 and bool(self._active)
            self._next_prefetch = call.prefetch
            self._shared = 0
        elif self._trusts_shared:
            self._shared = call.prefetch
        else:
            self._next_prefetch = None
            self._shared = None
        if not (call.channel_wide and self._active):
            self._waiting.append(call)

    def _replace_waiting(self, call: QosSet) -> None:
        """Drop the waiting calls that this one overrides. A channel-wide call leaves a per-consumer count alone."""
        replaced = [earlier for earlier in self._waiting if earlier.channel_wide or not call.channel_wide]
        for earlier in replaced:
            self._waiting.remove(earlier)
            had_effect = self._has_erased and not earlier.channel_wide
            if earlier.prefetch not in (0, call.prefetch) and not had_effect:
                self._remember(_unused(earlier, "replaced"))

    def _remember(self, unused: UnusedQos) -> None:
        if unused not in self._unused and len(self._unused) < MAX_UNUSED:
            self._unused.append(unused)

    def subscribed(self, event: Subscribed) -> None:
        """Add a consumer, with the count that is set now."""
        prefetch = self._next_prefetch
        has_unlimited = any(limit.prefetch == 0 and not limit.automatic for limit in self._active)
        if prefetch and has_unlimited and self._shared == 0 and not event.automatic:
            self._remember(UnusedQos(prefetch, False, "partial"))
        # If a tag's earlier messages are still held, the queue confuses them with those of the new consumer.
        if event.tag in self._consumers and prefetch:
            prefetch = None
        self._consumers[event.tag] = _Consumer(ConsumerLimit(event.queue, prefetch, event.automatic))
        self.mark_as_used()

    def mark_as_used(self) -> None:
        """Note that a consumer has subscribed, even if its queue holds no tasks, so the calls so far have an effect."""
        self._had_consumer = True
        self._waiting.clear()
        self._has_erased = False

    def unsubscribed(self, tag: str) -> None:
        """Cancel a consumer, which keeps what it holds."""
        if tag in self._consumers:
            self._consumers[tag].is_active = False
            self._forget_if_done(tag)

    def delivered(self, event: Delivered) -> bool:
        """Count a delivery that needs an acknowledgement, and return True if that has changed the ``limits``."""
        consumer = self._consumers.get(event.tag)
        if consumer is None:  # it was fetched, or it was in flight when its consumer was canceled
            consumer = _Consumer(ConsumerLimit(event.queue, None), is_active=False)
            self._consumers[event.tag] = consumer
        if not event.tag:
            self._fetcher = (consumer.limit,)
        consumer.held += 1
        self._holders[event.delivery_tag] = event.tag, consumer
        return not consumer.is_active

    def released(self, delivery_tag: int) -> bool:
        """Stop counting a delivery, and return True if that has changed the ``limits``."""
        if delivery_tag not in self._holders:
            return False
        had_surplus = 0 < (self._shared or 0) < len(self._holders)
        tag, consumer = self._holders.pop(delivery_tag)
        consumer.held -= 1
        if consumer.is_active:
            return had_surplus
        self._forget_if_done(tag)
        return True

    def _forget_if_done(self, tag: str) -> None:
        consumer = self._consumers.get(tag)
        if consumer is not None and not (consumer.is_active or consumer.held):
            del self._consumers[tag]


class ConnectionLimits(dict[int, LimitTracker]):
    """The trackers of one connection, by channel number. A channel that isn't known yet gets a new one."""

    def __init__(self, *, trusts_shared: bool) -> None:
        super().__init__()
        self._trusts_shared = trusts_shared

    def __missing__(self, channel: int) -> LimitTracker:
        self[channel] = LimitTracker(trusts_shared=self._trusts_shared)
        return self[channel]


def joint_limits(connections: Iterable[ConnectionLimits], time: float) -> Limits:
    """Return the limits of a worker with these connections, as of a time of the ledger."""
    channels = []
    unused = []
    for connection in connections:
        for tracker in connection.values():
            limits = tracker.limits
            if limits.consumers or limits.kept:
                channels.append(limits)
            unused += tracker.unused
    # A saved run has its times in microseconds.
    return Limits(round(time, 6), tuple(channels), tuple(dict.fromkeys(unused)))


def _unused(call: QosSet, mistake: QosMistake) -> UnusedQos:
    return UnusedQos(call.prefetch, call.channel_wide, mistake)
