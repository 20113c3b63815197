"""Add up what the broker counted for one worker.

RabbitMQ counts by channel, and its counts vanish with the channel; a worker that reconnects begins a new one at zero. A
queue's counts begin again at zero, too, after a restart of the broker.
"""

import time
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from labkit.management.api_objects import Channel

#: The ``Load`` attributes that channels, queues and the ledger all count.
COUNTED = ("delivered", "acknowledged", "redelivered")
ALL_COUNTS = (*COUNTED, "unacknowledged", "automatic")  # what queues do not count as well


class Balance(NamedTuple):
    """What the counters of a worker's open channels say about its load.

    ``outstanding`` is their deliveries minus their acknowledgements. RabbitMQ doesn't count rejections, so this is the
    load plus every message that the worker has rejected. ``limit`` is the most that its consumers may hold together,
    or 0 if there is no such limit.
    """

    outstanding: int
    limit: int = 0


@dataclass(frozen=True)
class Load:
    """The broker's message counts for one worker. Adding two loads adds up their counts.

    Attributes:
        worker: The worker's name, which is the name of its connection.
        delivered: The number of deliveries, including redeliveries.
        acknowledged: The number of acknowledgements.
        redelivered: The number of redeliveries.
        unacknowledged: The number of messages that the worker is holding.
        automatic: The number of deliveries with automatic acknowledgement.
        stale: True if one of the worker's channels has closed, so its counts are the last ones that were reported.
        late: True if the broker hasn't reported on this worker yet, so the zeros aren't real counts.
        prefetch: The prefetch count of the worker's consumers, or 0 if it is unlimited or unknown.
        balance: The ``outstanding`` deliveries and the total prefetch ``limit`` of the worker's open channels, or None
            if they are unknown.
        at_least: True if a run's final totals are only lower bounds, for example because a channel closed before its
            last report. It is always False in a sample, whose counts lag in any case.
    """

    worker: str
    delivered: int = 0
    acknowledged: int = 0
    redelivered: int = 0
    unacknowledged: int = 0
    automatic: int = 0
    stale: bool = False
    late: bool = False
    prefetch: int = 0
    balance: Balance | None = field(default=None, compare=False, repr=False)
    at_least: bool = False

    @classmethod
    def of(cls, worker: str, source: object, prefetch: int = 0) -> Load:
        """Create a load from any object that has the counts as attributes, such as a channel."""
        return cls(worker, **{count: getattr(source, count) for count in ALL_COUNTS}, prefetch=prefetch)

    @classmethod
    def of_channel(cls, channel: Channel) -> Load:
        """Create a load from everything that the API reports about a channel."""
        outstanding = channel.delivered - channel.acknowledged - channel.automatic
        balance = Balance(max(outstanding, 0), channel.prefetch * channel.consumer_count)
        load = cls.of(channel.worker, channel, channel.prefetch)
        return replace(load, late=not channel.reported, balance=balance)

    def __add__(self, other: Load) -> Load:
        return Load(
            self.worker,
            delivered=self.delivered + other.delivered,
            acknowledged=self.acknowledged + other.acknowledged,
            redelivered=self.redelivered + other.redelivered,
            unacknowledged=self.unacknowledged + other.unacknowledged,
            automatic=self.automatic + other.automatic,
            stale=self.stale or other.stale,
            late=self.late or other.late,
            prefetch=max(self.prefetch, other.prefetch),
            balance=_joint_balance(self.balance, other.balance),
            at_least=self.at_least or other.at_least,
        )

    def is_behind(self, other: Load) -> bool:
        """Return True if this load has fewer deliveries or fewer acknowledgements than the other."""
        return self.delivered < other.delivered or self.acknowledged < other.acknowledged

    def agrees(self, other: Load, counts: tuple[str, ...] = COUNTED) -> bool:
        """Return True if both loads have the same value for each attribute named in ``counts``."""
        return all(getattr(self, count) == getattr(other, count) for count in counts)


def _joint_balance(first: Balance | None, second: Balance | None) -> Balance | None:
    if first is None or second is None:
        return first or second
    limit = first.limit + second.limit if first.limit and second.limit else 0
    return Balance(first.outstanding + second.outstanding, limit)


class RunningTotal:
    """The total for a channel or a queue, which keeps growing even when the broker's counters reset to zero.

    Args:
        baseline: The counts from before the run, which are subtracted from the total.

    Attributes:
        present: False once the channel has closed.
        was_reset: True if the counters have started over, which loses whatever they hadn't reported yet.
    """

    def __init__(self, baseline: Load) -> None:
        self.present = True
        self.was_reset = False
        self._before = Load(
            baseline.worker,
            -baseline.delivered,
            -baseline.acknowledged,
            -baseline.redelivered,
            automatic=-baseline.automatic,
        )
        self._now = baseline
        self._updated_at = time.monotonic()

    def update(self, counts: Load, *, restarted: bool = False) -> None:
        """Record the latest counts. The counters are treated as reset if they went down or if ``restarted`` is True."""
        if restarted or counts.delivered < self._now.delivered:
            self.was_reset = True
            self._before += replace(self._now, unacknowledged=0, late=False, balance=None)
        self._now = counts
        self._updated_at = time.monotonic()

    @property
    def age(self) -> float:
        """The time since the last update, in seconds."""
        return time.monotonic() - self._updated_at

    @property
    def load(self) -> Load:
        """The total so far."""
        load = self._before + self._now
        # What a closed channel had not acknowledged was requeued.
        return load if self.present else replace(load, unacknowledged=0, stale=True, balance=None)


def total(loads: Iterable[Load]) -> Load:
    """Return the sum of the loads, with an empty worker name."""
    return sum(loads, Load(""))
