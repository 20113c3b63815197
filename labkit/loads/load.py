"""Add up what the broker counted for one worker.

RabbitMQ counts by channel, and its counts vanish with the channel; a worker that reconnects begins a new one at zero. A
queue's counts begin again at zero, too, after a restart of the broker.
"""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import dataclass, replace

COUNTED = ("delivered", "acknowledged", "redelivered")  # what channels, queues and the ledger all count
ALL_COUNTS = (*COUNTED, "unacknowledged", "automatic")  # what queues do not count as well


@dataclass(frozen=True)
class Load:
    """What was counted for one worker; all in messages.

    ``automatic`` are the deliveries that need no acknowledgement. ``stale`` means that a channel of this worker was
    closed at the end: the counts are the last ones that the broker showed. ``late`` means that it had not shown any
    yet: the zeros are not counts. ``prefetch`` is the prefetch count of its consumers; 0: no limit, or not known.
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

    @classmethod
    def of(cls, worker: str, source: object, prefetch: int = 0) -> Load:
        """Return the counts of an object that has them as attributes, such as a channel."""
        return cls(worker, **{count: getattr(source, count) for count in ALL_COUNTS}, prefetch=prefetch)

    def __add__(self, other: Load) -> Load:
        sums = {count: getattr(self, count) + getattr(other, count) for count in ALL_COUNTS}
        stale, late = self.stale or other.stale, self.late or other.late
        return replace(self, **sums, stale=stale, late=late, prefetch=max(self.prefetch, other.prefetch))

    def agrees(self, other: Load, counts: tuple[str, ...] = COUNTED) -> bool:
        """Return True if these counts are equal in both."""
        return all(getattr(self, count) == getattr(other, count) for count in counts)


class RunningTotal:
    """The counts of a channel or a queue, added up over restarts from zero.

    ``zero`` is what the broker had counted before, which is left out.
    """

    def __init__(self, baseline: Load) -> None:
        self.present = True
        self._before = Load(
            baseline.worker,
            -baseline.delivered,
            -baseline.acknowledged,
            -baseline.redelivered,
            automatic=-baseline.automatic,
        )
        self._now = Load(baseline.worker)
        self._updated_at = time.monotonic()

    def update(self, counts: Load, *, restarted: bool = False) -> None:
        """Take the counts of now; they began again at zero if they are lower, or if the broker has ``restarted``."""
        if restarted or counts.delivered < self._now.delivered:
            self._before += replace(self._now, unacknowledged=0, late=False)
        self._now = counts
        self._updated_at = time.monotonic()

    @property
    def age(self) -> float:
        """The seconds since the last update."""
        return time.monotonic() - self._updated_at

    @property
    def load(self) -> Load:
        """The sum up to now."""
        load = self._before + self._now
        # What a closed channel had not acknowledged was requeued.
        return load if self.present else replace(load, unacknowledged=0, stale=True)


def total(loads: Iterable[Load]) -> Load:
    """Return the sum of all loads."""
    return sum(loads, Load(""))
