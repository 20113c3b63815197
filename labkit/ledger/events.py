"""Define what a ledger records and counts: kinds of events, outcomes of tasks, attempts at them."""

from dataclasses import dataclass
from enum import Enum, IntEnum


class Kind(IntEnum):
    """The type of an event, which says what happened to a task, a worker or the broker."""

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
    ABANDONED = 35  # a program outlived its connection, but never finished this delivery
    COPY_LEFT = 36  # the task was published more than once, and only some of its messages were lost


PLANNED_FAILURE = "PlannedFailure: "  # begins the note of a FAILED event that the lab caused on purpose
INTO_ITSELF = (
    " dead-letters into itself"  # ends the note of a REQUEUED event: the task was rejected in that queue
)
NO_SUCH_QUEUE = "there was no such queue"  # the note of a RETURNED event that the producer never heard of
# The notes of an event for a task that was missing from its queue at the end of the run
QUEUE_GONE = "its queue no longer exists"
WHICH_UNKNOWN = "the lab can tell how many messages left the queue, but not whether this was one of them"
# The note of a REQUEUED event that the worker caused without rejecting the message
RELEASED = "the worker closed its channel or called basic_recover"
WORK_CAME_FIRST = (
    "the work was done before the ack"  # the note of a FINISHED event that comes just after the ack
)
RETURNED_AT_ONCE = (
    "the callback returned at once"  # the note of a FINISHED event whose work seems to be missing
)


class Outcome(Enum):
    """The current state of a task. Every recorded task has exactly one, and ``Counts`` explains each of them."""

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
        """The name of the ``Counts`` attribute for this outcome."""
        return self.name.lower()


@dataclass(frozen=True)
class Event:
    """One thing that happened during a run.

    Attributes:
        time: Seconds since the ledger was created.
        kind: What happened.
        task_id: The task involved, if any.
        worker: The worker involved, if any.
        note: Additional detail, such as an error message.
        delivery: A number that identifies the delivery at its worker, such as the delivery tag, or 0 if it is unknown.
    """

    time: float
    kind: Kind
    task_id: str | None = None
    worker: str | None = None
    note: str | None = None
    delivery: int = 0


@dataclass(frozen=True)
class Counts:
    """The number of tasks with each outcome.

    Attributes:
        published: Tasks that were published.
        waiting: Tasks that are waiting in a queue.
        in_flight: Tasks that a worker is holding.
        done: Tasks that were finished, or acknowledged by a program whose work the lab can't see.
        dead_lettered: Tasks that were dead-lettered. If the dead-letter queue or exchange doesn't exist, they count as
            lost instead.
        unroutable: Tasks that the broker returned because no queue matched.
        lost: Tasks that were never finished, and that neither the broker nor any worker has.
        handed_over: Tasks that went to a client whose work the lab can't see, typically with automatic
            acknowledgement. Their outcome is unknown.
        done_elsewhere: Tasks that were acknowledged by a consumer that the lab didn't observe.
        unknown: Tasks that disappeared from their queue for an unknown reason.
        done_twice: Tasks that were finished more than once. They are also counted under their current outcome.
        unpublished: Tasks whose producer stopped before publishing them.
        problems: The reasons why these numbers may be incomplete. If there are any, ``adds_up`` is False.
    """

    published: int
    waiting: int
    in_flight: int
    done: int
    dead_lettered: int
    unroutable: int
    lost: int
    handed_over: int = 0
    done_elsewhere: int = 0
    unknown: int = 0
    done_twice: int = 0
    unpublished: int = 0
    problems: tuple[str, ...] = ()

    @property
    def total(self) -> int:
        """The number of tasks, including those that were never published."""
        return self.published + self.unpublished

    @property
    def adds_up(self) -> bool:
        """True if the record is consistent with the workload and with the broker. If not, ``problems`` says why.

        It is False if part of the workload wasn't published, if a tap couldn't record a connection, or if the queue
        depths that ``Lab.finish`` read contradict the number of waiting tasks. A lost task is accounted for, so it
        doesn't make this False.
        """
        return not self.problems

    def by_outcome(self) -> list[tuple[Outcome, int]]:
        """Return each outcome with its number of tasks, including outcomes that have none."""
        return [(outcome, getattr(self, outcome.counts_field)) for outcome in Outcome]


@dataclass
class Span:
    """One attempt at a task, which a timeline draws as a bar. Times are in seconds since the ledger was created.

    If the lab sees the work, ``how`` is "finished", "failed", "crashed", "stopped" or "running". For a foreign
    worker, it is one of these:

    - "acknowledged", "rejected" or "delayed" if the worker answered.
    - "held" if the worker hasn't answered yet. Answered deliveries are also just "held" if they overlapped and the
      worker's concurrency is unknown.
    - "unanswered" if the worker disconnected without answering.
    - "back" if the worker requeued the message, or if the broker did after closing the channel.
    - "handed over" for a delivery with automatic acknowledgement. Such a span has no duration.

    Attributes:
        task_id: The task's ID.
        worker: The worker's name.
        delivered: When the task was delivered.
        started: When the work started. For a foreign worker, this is the earliest time at which it could have
            started, which is the time of delivery if the worker's concurrency is unknown.
        ended: When the attempt ended.
        how: How the attempt ended.
        redelivered: True if the delivery had the ``redelivered`` flag.
        lane: A number that tells a worker's concurrent tasks apart, or None if the task never left its buffer.
    """

    task_id: str
    worker: str
    delivered: float
    started: float
    ended: float
    how: str
    redelivered: bool = False
    lane: int | None = 0
