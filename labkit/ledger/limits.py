"""Record a worker's prefetch limits as RabbitMQ applies them: per consumer and per channel.

``windows`` works out what they let the worker hold. https://www.rabbitmq.com/docs/consumer-prefetch
"""

from dataclasses import dataclass
from typing import Literal

# Why a call to basic_qos didn't do what it appears to:
#   late       the channel's consumers had already subscribed, and none came later
#   partial    it limits a later consumer, but an earlier one still has no limit
#   erasing    it was late, but it removed the channel-wide limit
#   elsewhere  its channel never had a consumer
#   replaced   another call came before any consumer subscribed
QosMistake = Literal["late", "partial", "erasing", "elsewhere", "replaced"]


@dataclass(frozen=True)
class ConsumerLimit:
    """One consumer. Its ``prefetch`` count is 0 if it has none, and None if the lab can't be sure of it."""

    queue: str
    prefetch: int | None
    automatic: bool = False


@dataclass(frozen=True)
class ChannelLimits:
    """One channel.

    Attributes:
        consumers: Its active consumers.
        shared: The channel-wide limit. It's 0 if there is none, and None if the lab can't be sure that it applies.
        kept: How many messages it holds for consumers that have been canceled.
        surplus: How many messages it holds beyond a channel-wide limit that came after them.
    """

    consumers: tuple[ConsumerLimit, ...] = ()
    shared: int | None = 0
    kept: int = 0
    surplus: int = 0


@dataclass(frozen=True)
class UnusedQos:
    """A call to ``basic_qos`` that has missed some or all consumers."""

    prefetch: int
    channel_wide: bool
    mistake: QosMistake


@dataclass(frozen=True)
class Limits:
    """A worker's channels from a ``time`` of the ledger until its next change, and the calls that were ``unused``."""

    time: float
    channels: tuple[ChannelLimits, ...] = ()
    unused: tuple[UnusedQos, ...] = ()

    @property
    def consumers(self) -> list[ConsumerLimit]:
        """The active consumers of all channels."""
        return [consumer for channel in self.channels for consumer in channel.consumers]
