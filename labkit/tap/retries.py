"""Recognize a published message as the next attempt at a task that a worker holds or has just acknowledged.

Two tasks may look exactly alike, so looking alike is never enough: a retry counter has to advance, or the message has
to take a route that retries take. The further the publish is from the delivery, the more evidence it needs.

docs/own-system/tap.md lists the retries that are recognized.
"""

import time
from collections import OrderedDict
from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, NamedTuple

from labkit.ledger import Kind
from labkit.tap.amqp_events import Message
from labkit.tap.attempts import Attempt, attempt_in
from labkit.tap.task_queues import TaskQueues, is_dramatiq_delay_queue

MAX_ACKNOWLEDGED = 20_000  # keys; Celery acknowledges a task when it starts, long before a retry
MAX_LOOKALIKES = 50  # held deliveries with the same key that are compared with a published message
REORDERING = 1.0  # seconds by which an ack may overtake a publish that was sent earlier on another connection

Tag = tuple[int, int]  # a channel, and a delivery tag on it
type Client = Any  # a ``ConnectionRecorder``, whose module imports this one


@dataclass(eq=False, slots=True)
class Original:
    """A delivery that its worker may publish again. It doesn't keep the body, because it outlasts the delivery."""

    client: Client
    tag: Tag
    task_id: str
    queue: str
    fingerprint: bytes
    has_retry_header: bool
    attempt: Attempt
    delivered_at: float = field(default_factory=time.monotonic)
    held: bool = True
    acknowledged_at: float = 0.0
    copy: Copy | None = None  # set once it has been published again

    @property
    def is_current(self) -> bool:
        """True if its worker may still be dealing with it."""
        if self.held or self is self.client.last_acknowledged:
            return True
        return time.monotonic() - self.acknowledged_at < REORDERING


class Copy(NamedTuple):
    """Where a task was published again, and the event that ends its original: DELAYED, DUE or DEAD_LETTERED."""

    queue: str
    kind: Kind


class Publish(NamedTuple):
    """A message that a client publishes to one queue."""

    client: Client
    message: Message
    queue: str
    routing_keys: list[str]


class RetryMatcher:
    """The deliveries of all connections through a tap: frameworks publish a retry on another connection."""

    def __init__(self, queues: TaskQueues) -> None:
        self._queues = queues
        self._held: dict[Hashable, dict[Original, None]] = {}  # by key, oldest first
        self._acknowledged: OrderedDict[Hashable, Original] = OrderedDict()  # by key, the latest one

    def delivered(self, original: Original) -> None:
        """Add a delivery that its worker now holds."""
        for key in original.attempt.keys:
            self._held.setdefault(key, {})[original] = None

    def released(self, original: Original) -> None:
        """Remove a delivery that its worker no longer holds."""
        original.held = False
        for key in original.attempt.keys:
            lookalikes = self._held[key]
            del lookalikes[original]
            if not lookalikes:
                del self._held[key]

    def acknowledged(self, original: Original) -> None:
        """Remember a delivery that counts as done, unless its worker still publishes a retry."""
        original.held = False
        original.acknowledged_at = time.monotonic()
        for key in original.attempt.keys:
            self._acknowledged[key] = original
            self._acknowledged.move_to_end(key)
            if len(self._acknowledged) > MAX_ACKNOWLEDGED:
                self._acknowledged.popitem(last=False)

    def forget_acknowledged(self) -> None:
        self._acknowledged.clear()

    def match(self, publish: Publish) -> tuple[Original, Copy] | None:
        """Return the delivery that this message repeats, and what that means for it; None for a new task."""
        if not (self._held or self._acknowledged):
            return None
        attempt = attempt_in(publish.message)
        marked = attempt.framework or attempt.retries is not None or publish.message.has_retry_header
        if not (marked or publish.client.is_worker or self._has_dead_letter_exchange(publish.queue)):
            return None
        decide = self._framework_retry if attempt.framework else self._plain_retry
        for original in self._candidates(publish, attempt):
            if (kind := decide(original, publish, attempt)) is not None:
                return original, Copy(publish.queue, kind)
        return None

    def _has_dead_letter_exchange(self, queue: str) -> bool:
        settings = self._queues.topology.queues.get(queue)
        return settings is not None and settings.dead_letter_exchange is not None

    def _candidates(self, publish: Publish, attempt: Attempt) -> Iterator[Original]:
        """Yield the deliveries that look like the message, the most likely one first."""
        for key in attempt.keys:
            held = list(islice(self._held.get(key, ()), MAX_LOOKALIKES))
            if (own := publish.client.original_of(publish.message.fingerprint)) is not None:
                held.append(own)
            held.sort(key=lambda original: (original.copy is not None, original.client is not publish.client))
            yield from held
            if (acknowledged := self._acknowledged.get(key)) is not None and acknowledged.copy is None:
                yield acknowledged

    def _framework_retry(self, original: Original, publish: Publish, attempt: Attempt) -> Kind | None:
        """Decide for a message with a framework's task id, which a producer may also have published twice."""
        if is_dramatiq_delay_queue(original.queue):
            return None if publish.queue == original.queue else Kind.DUE
        if attempt.follows(original.attempt):
            return Kind.DELAYED
        if original.held and _same_process(original.client, publish.client):
            return self._plain_retry(original, publish, attempt) or self._requeue(original, publish)
        return None

    def _requeue(self, original: Original, publish: Publish) -> Kind | None:
        """Decide for a task that its worker enqueues again without counting an attempt."""
        if is_dramatiq_delay_queue(publish.queue) or self._returns(original, publish):
            return Kind.DELAYED
        return None

    def _plain_retry(self, original: Original, publish: Publish, attempt: Attempt) -> Kind | None:
        """Decide for a message that has only its id or its content in common with the original."""
        client = publish.client
        same_connection = client is original.client
        counted = attempt.follows(original.attempt)
        if not _same_process(original.client, client):
            # The process behind a named or remote connection is unknown.
            unknown = client.pid is None or original.client.pid is None
            if not (unknown and original.held and counted):
                return None
        unchanged = publish.message.fingerprint == original.fingerprint
        holds_it = same_connection and original.held and unchanged
        if self._returns(original, publish):
            # A program that consumes its own delayed messages keeps publishing new ones to the same delay queue.
            first_queue = client.recorder.ledger.routing.queue_of.get(original.task_id)
            delayed = publish.queue not in (original.queue, first_queue)
            return Kind.DELAYED if holds_it or counted or (delayed and original.is_current) else None
        if holds_it:
            moved = publish.message.has_retry_header or client.recorder.ids.is_lab_task(original.task_id)
        else:
            newly_failed = publish.message.has_retry_header and (counted or not original.has_retry_header)
            moved = original.is_current and unchanged and newly_failed
        if not moved:
            return None
        goes_on = client.recorder.has_consumer(publish.queue) or self._queues.dead_letters(publish.queue)
        return Kind.DELAYED if goes_on else Kind.DEAD_LETTERED

    def _returns(self, original: Original, publish: Publish) -> bool:
        """Return True if the message goes to the original's queue, directly or through delay queues."""
        return self._queues.topology.returns_to(original.queue, publish.queue, publish.routing_keys)


def _same_process(first: Client, second: Client) -> bool:
    return first is second or (first.pid is not None and first.pid == second.pid)
