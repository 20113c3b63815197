"""Tell when each worker was connected and paused, how its connections ended, and what the broker closed and why.

https://www.rabbitmq.com/docs/channels#error-handling
"""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import pairwise
from typing import NamedTuple

from labkit.ledger.events import Event, Kind
from labkit.ledger.task_states import DISCONNECTS

CLOSED_BY_BROKER = {
    Kind.CONNECTION_CLOSED: "connection",
    Kind.CHANNEL_CLOSED: "channel",
    Kind.CONSUMER_CANCELLED: "consumer",
}
LIFECYCLE = {Kind.CONNECTED, Kind.PAUSED, Kind.RESUMED, *map(Kind, DISCONNECTS)}


@dataclass(frozen=True)
class Closure:
    """A connection or channel that the broker closed, or a consumer that it canceled.

    Attributes:
        time: Seconds since the ledger was created.
        name: The name of the client, which can be a worker or any other client that a tap observed.
        what: "connection", "channel" or "consumer".
        code: The AMQP reply code, or 0 if there is none, as for a canceled consumer.
        reason: The broker's explanation, such as "PRECONDITION_FAILED - unknown delivery tag 1".
        channel: The channel number, or 0 for the connection itself.
    """

    time: float
    name: str
    what: str
    code: int
    reason: str
    channel: int = 0

    @property
    def code_and_reason(self) -> str:
        """The reply code followed by the reason, as the broker sent them."""
        return f"{self.code} {self.reason}" if self.code else self.reason

    @property
    def sentence(self) -> str:
        """A description that starts in lowercase and has no final period, for use inside a sentence."""
        verb = "canceled" if self.what == "consumer" else "closed"
        return f"the broker {verb} {self.name}'s {self.what}: {self.code_and_reason}"

    @classmethod
    def from_event(cls, event: Event) -> Closure:
        """Create a closure from a ``CONNECTION_CLOSED``, ``CHANNEL_CLOSED`` or ``CONSUMER_CANCELLED`` event.

        The event's note holds the code and the reason. If the client isn't a worker, its name is on a second line.
        """
        text, _, client = (event.note or "").partition("\n")
        code, _, reason = text.partition(" ")
        if not code.isdecimal():
            code, reason = "0", text
        what = CLOSED_BY_BROKER[event.kind]
        return cls(event.time, event.worker or client, what, int(code), reason, event.delivery)


class Disconnect(NamedTuple):
    """The end of a connection: a crash, a close in due form (STOPPED), or a loss of the connection."""

    time: float
    kind: Kind
    reason: str | None


@dataclass
class ConnectionTimes:
    """One worker's connections and pauses as (from, to), in seconds since the ledger began; infinity is "still"."""

    connected: list[tuple[float, float]] = field(default_factory=list)
    paused: list[tuple[float, float]] = field(default_factory=list)
    disconnects: list[Disconnect] = field(default_factory=list)

    @property
    def absences(self) -> list[tuple[float, float]]:
        """The times from an exit until another worker connected under the same name."""
        exits = {ending.time for ending in self.disconnects if ending.kind is not Kind.DISCONNECTED}
        return [(left, back) for (_, left), (back, _) in pairwise(self.connected) if left in exits]

    @property
    def has_reconnected(self) -> bool:
        """True if a worker connected again after it had lost its connection, as opposed to being replaced."""
        return len(self.connected) > 1 + len(self.absences)

    def left_before(self, moment: float) -> bool:
        """Return True if the worker was connected before this moment only."""
        return bool(self.connected) and all(end <= moment for _, end in self.connected)


def connection_times(events: Iterable[Event]) -> dict[str, ConnectionTimes]:
    """Return the times of every worker in these events, which are those of ``LIFECYCLE`` in their order."""
    found: dict[str, ConnectionTimes] = {}
    for event in events:
        if event.worker is None:
            continue
        times = found.setdefault(event.worker, ConnectionTimes())
        if event.kind is Kind.CONNECTED:
            _begin(times.connected, event.time)
        elif event.kind is Kind.PAUSED:
            _begin(times.paused, event.time)
        else:
            if event.kind is not Kind.DISCONNECTED:  # a paused worker stays paused while it reconnects
                _end(times.paused, event.time)
            if event.kind is not Kind.RESUMED:
                _end(times.connected, event.time)
                times.disconnects.append(Disconnect(event.time, event.kind, event.note))
    return found


def _begin(intervals: list[tuple[float, float]], at: float) -> None:
    if not intervals or intervals[-1][1] < math.inf:
        intervals.append((at, math.inf))


def _end(intervals: list[tuple[float, float]], at: float) -> None:
    if intervals and intervals[-1][1] == math.inf:
        intervals[-1] = intervals[-1][0], at
