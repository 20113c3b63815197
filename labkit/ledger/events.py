"""Define what a ledger records and counts: kinds of events, outcomes of tasks, attempts at them."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, IntEnum


class Kind(IntEnum):
    """What happened to a task, to a worker, or to the broker."""

    PUBLISHED = 0
    CONFIRMED = 1  # by the broker, to the publisher
    NACKED = 2  # the broker refused the message
    RETURNED = 3  # no queue took the message (mandatory)
    DELIVERED = 4
    REDELIVERED = 5  # delivered with the redelivered flag
    STARTED = 6
    FINISHED = 7
    FAILED = 8  # the handler raised
    ACKNOWLEDGED = 9
    REQUEUED = 10  # nack or reject with requeue=True
    REJECTED = 11  # without requeue, and the queue has no dead-letter exchange
    DEAD_LETTERED = 12  # without requeue, to the queue's dead-letter exchange
    LOST = 13  # neither the broker nor a worker has the task any more
    CONNECTED = 14  # a worker; the note is its mode, see worker_record
    DISCONNECTED = 15
    CRASHED = 16
    STOPPED = 17
    PAUSED = 18
    RESUMED = 19
    BROKER_DOWN = 20
    BROKER_UP = 21
    HANDED_OVER = 22  # sent with automatic acknowledgement to a client whose work is not seen
    DONE_ELSEWHERE = 23  # acknowledged by a consumer that the lab did not observe
    # The worker failed, and published the message to a queue where it waits for its next attempt
    DELAYED = 24
    REPLAYED = 25  # published again from the queue of tasks that were given up
    # What the broker closed: the note has its code and reason, the delivery number is the channel's.
    CHANNEL_CLOSED = 26
    CONNECTION_CLOSED = 27
    CONSUMER_CANCELLED = 28
    IGNORED = 29  # the broker never read this acknowledgement: it had closed the channel
    CONSUMING = 30  # a connected worker has subscribed again, in another mode: see CONNECTED
    VANISHED = 31  # gone from its queue without a delivery: expired, dropped, or taken by an unknown client
    UNPUBLISHED = 32  # its producer stopped before publishing it; the note says why
    DUE = 33  # the worker held a delayed task until it was due, and then published it to its task queue
    RETRIED = 34  # the worker published the task again after acknowledging it, so it isn't done after all


INTO_ITSELF = (
    " dead-letters into itself"  # ends the note of a REQUEUED event: the task was rejected in that queue
)


class Outcome(Enum):
    """Where a task is now. Every known task has exactly one."""

    WAITING = "waiting"
    IN_FLIGHT = "in flight"
    DONE = "done"
    DEAD_LETTERED = "dead-lettered"
    UNROUTABLE = "unroutable"
    LOST = "lost"
    HANDED_OVER = "handed over"
    DONE_ELSEWHERE = "done elsewhere"
    UNKNOWN = "unknown"
    UNPUBLISHED = "never published"

    @property
    def counts_field(self) -> str:
        return self.name.lower()


@dataclass(frozen=True)
class Event:
    """One thing that happened; ``time`` in seconds since the ledger began."""

    time: float
    kind: Kind
    task_id: str | None = None
    worker: str | None = None
    note: str | None = None
    delivery: int = 0  # the number of the delivery among those that the worker holds; 0: unknown


@dataclass(frozen=True)
class Counts:
    """How many tasks have each outcome; those ``done_twice`` are also among the done or the unfinished ones.

    ``problems`` lists the reasons why these numbers are not the whole story; see ``adds_up``.
    """

    published: int
    waiting: int  # from here on in the order of Outcome
    in_flight: int
    done: int
    dead_lettered: int
    unroutable: int
    lost: int
    handed_over: int = 0
    done_elsewhere: int = 0
    unknown: int = 0
    done_twice: int = 0
    unpublished: int = 0  # tasks whose producer stopped before publishing them
    problems: tuple[str, ...] = ()

    @property
    def total(self) -> int:
        """The number of tasks, including those that were never published."""
        return self.published + self.unpublished

    @property
    def adds_up(self) -> bool:
        """Return True if the record agrees with the workload and with the broker; otherwise see ``problems``.

        It is False if part of the workload has not been published, if a tap could not record a connection, or if the
        queue depths that ``Lab.finish`` read contradict the number of waiting tasks. A lost task is accounted for, so
        it does not make this False.
        """
        return not self.problems

    def by_outcome(self) -> list[tuple[Outcome, int]]:
        return [(outcome, getattr(self, outcome.counts_field)) for outcome in Outcome]


@dataclass
class Span:
    """One attempt at a task, in seconds since the ledger began; ``how`` says how it ended.

    Of a worker whose work is not seen, a delivery that it answered is "acknowledged" or "rejected", and ``started`` is
    when that work can have begun. Without an answer it is "held", or "unanswered" if the worker has left. It went
    "back" to the queue if the worker requeued it, or if the broker did because it had closed the channel. If it is
    unknown how many tasks the worker does in parallel, ``started`` equals ``delivered`` and every answered delivery was
    just "held". A delivery with automatic acknowledgement is "handed over" and takes no time.

    ``lane`` separates the tasks that a worker has at the same time; None if the task still waited at the worker.
    """

    task_id: str
    worker: str
    delivered: float
    started: float
    ended: float
    how: str  # "finished" | "failed" | "crashed" | "stopped" | "running", or see above
    redelivered: bool = False
    lane: int | None = 0
