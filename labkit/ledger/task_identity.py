"""Decide which task a message is: every message is a task of its own, even if several carry the same id.

A message's id is a label for people; a task and its result may share it. The first message with an id is the task
"order-1", the next ones are "order-1 (2)" and "order-1 (3)"; a message without an id gets a number. A delivery is
recognised by its queue and a fingerprint (see ``clients.messages``). Of messages with the same fingerprint
the first one published is taken to be the first one delivered, because nothing tells them apart. The counts are then
correct, but the labels may be swapped.
"""

import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence

from labkit.tasks.task import is_made_by_lab

ANY_QUEUE = ""  # stands for the queue of a message that may be in any
GENERATED_PREFIX = "message#"
# Bytes of a checksum, and of the whole fingerprint of a message without an id: every other fingerprint is longer.
CHECKSUM_SIZE = 8


def is_generated(task_id: str) -> bool:
    """Return True for an id that the lab made up, because the message has none."""
    return task_id.startswith(GENERATED_PREFIX)


class MessageIds:
    """The task ids of messages that are published, in a queue, or delivered.

    All observers of one broker share it, because one may see the publisher and another the consumer. It is safe to use
    from any thread; holding the ``lock`` keeps the others waiting.
    """

    def __init__(
        self, earlier: MessageIds | None = None, lab_task: Callable[[str], bytes | None] = lambda _: None
    ) -> None:
        """``earlier``: those of an earlier ledger, whose messages are still in the broker.

        ``lab_task(id)`` returns the body of the task that the lab's own producer publishes with this id: it stays one
        task, however often it is published.
        """
        self._lab_task = lab_task
        # By id: how many messages of this ledger have it; 0: a task of the lab's
        self._used: dict[str, int] = {}
        self.lock: threading.RLock = earlier.lock if earlier else threading.RLock()
        self._published: QueuedIds = earlier._published if earlier else QueuedIds()
        self._requeued: QueuedIds = earlier._requeued if earlier else QueuedIds()
        self._last_number: list[int] = earlier._last_number if earlier else [0]
        # Ids that several messages have: only this object knows which of them a delivery is.
        self.shared: set[str] = earlier.shared if earlier else set()
        # A tap notes what is published: a worker has to say which of these messages it was delivered.
        self.tapped = False

    def published(
        self, queue: str, fingerprint: bytes, message_id: str | None = None, body: bytes | None = None
    ) -> str:
        """Return the task id of a message that is published to this queue."""
        with self.lock:
            task_id = None
            unused = message_id and not self._used.get(message_id)
            if message_id and unused and (lab_body := self._lab_task(message_id)) is not None:
                self._used[message_id] = 0
                task_id = message_id if lab_body == body else None
            task_id = task_id or self._new(message_id)
            self._published.add(queue, fingerprint, task_id)
            return task_id

    def is_lab_task(self, task_id: str) -> bool:
        """Return True for a task that the lab's own producer publishes."""
        return self._used.get(task_id) == 0

    def delivered(
        self,
        queue: str,
        fingerprint: bytes,
        redelivered: bool,
        message_id: str | None = None,
        dead_lettered_from: Sequence[str] = (),
    ) -> str:
        """Return the task id of a message that is delivered; a new one if its publish was not seen.

        ``dead_lettered_from`` are the queues that it came through, the last one first.
        https://www.rabbitmq.com/docs/dlx#effects
        """
        requeued, published = self._requeued, self._published
        first, then = (requeued, published) if redelivered else (published, requeued)
        with self.lock:
            if not dead_lettered_from and (task_id := first.take(queue, fingerprint)):  # the usual case
                return task_id
            for origin in (
                (*dead_lettered_from, ANY_QUEUE, queue) if dead_lettered_from else (queue, ANY_QUEUE)
            ):
                if task_id := first.take(origin, fingerprint) or then.take(origin, fingerprint):
                    return task_id
            message_id = message_id or id_in(fingerprint)
            if message_id is None:
                return self._new(None)
            used = self._used.get(message_id)
            if used is None:
                self._used[message_id] = 1 if self._lab_task(message_id) is None else 0
                return message_id
            # Its publish was not seen. If it was delivered before, or is a task of the lab's, it is the known one.
            is_known = redelivered or used == 0 or is_made_by_lab(message_id)
            return message_id if is_known else self._new(message_id)

    def returned(self, queue: str, fingerprint: bytes, unconfirmed: Iterable[str]) -> str | None:
        """Return the task id of a message that no queue took, the oldest unconfirmed one; None if it was no task."""
        with self.lock:
            return self._published.take(queue, fingerprint, unconfirmed)

    def refused(self, task_id: str) -> None:
        """Note that a publish was nacked, so that the delivery of an identical message isn't mistaken for it."""
        with self.lock:
            self._published.refused.add(task_id)

    def moved(self, fingerprint: bytes, task_id: str, to: str = ANY_QUEUE) -> None:
        """Note that a message will be delivered from another queue, as if it were new there.

        It was dead-lettered, or a worker that holds it has published it once more.
        """
        with self.lock:
            self._published.add(to, fingerprint, task_id)

    def requeued(self, queue: str, fingerprint: bytes, task_id: str) -> None:
        """Note that a message is in its queue again, and will be redelivered."""
        with self.lock:
            self._requeued.add(queue, fingerprint, task_id)

    def emptied(self, queue: str) -> None:
        with self.lock:
            for ids in (self._published, self._requeued):
                ids.pop(queue, None)
                ids.counts.pop(queue, None)

    def largest_counts(self) -> dict[str, int]:
        """Return how many messages each queue has at most; other clients may have taken some unseen."""
        with self.lock:
            counts = self._requeued.counts + self._published.counts
            return {queue: count for queue, count in counts.items() if queue}

    def is_in_queue(self, queue: str, fingerprint: bytes) -> bool:
        with self.lock:
            everywhere = (
                ids.get(name, {}) for ids in (self._requeued, self._published) for name in (queue, ANY_QUEUE)
            )
            return any(fingerprint in messages for messages in everywhere)

    def in_queue(self, queue: str) -> list[str]:
        """Return the task ids of the messages in this queue, the requeued ones first."""
        with self.lock:
            messages = self._requeued.messages(queue) + self._published.messages(queue)
            return [task_id for _, task_id in messages]

    def remove(self, queue: str, task_ids: Iterable[str], to: str | None = None) -> None:
        """Note that these messages are not in the queue any more; they may be delivered from another, ``to``."""
        removed = set(task_ids)
        with self.lock:
            for ids in (self._requeued, self._published) if removed else ():
                for fingerprint, task_id in ids.messages(queue):
                    if task_id in removed:
                        ids.take(queue, fingerprint, [task_id])
                        if to is not None:
                            self._published.add(to, fingerprint, task_id)

    def _new(self, message_id: str | None) -> str:
        """Return an id that no message of this ledger has yet."""
        if message_id is None:
            self._last_number[0] += 1
            return f"{GENERATED_PREFIX}{self._last_number[0]}"
        if (number := self._used.get(message_id)) is None:
            self._used[message_id] = 1
            return message_id
        self.shared.add(message_id)
        task_id = message_id
        while task_id in self._used:  # which may be another message's id
            number = max(number, 1) + 1
            task_id = f"{message_id} ({number})"
        self._used[message_id], self._used[task_id] = number, 1
        return task_id


def id_in(fingerprint: bytes) -> str | None:
    """Return the message's id from its fingerprint; None if it has none."""
    return fingerprint[:-CHECKSUM_SIZE].decode() if len(fingerprint) > CHECKSUM_SIZE else None


class QueuedIds(dict[str, dict[bytes, "str | deque[str]"]]):
    """Task ids by queue and fingerprint, the oldest first; ``counts`` has their number by queue."""

    def __init__(self) -> None:
        super().__init__()
        self.counts: Counter[str] = Counter()
        # Tasks whose publish was nacked. They stay, because the broker may still deliver them.
        self.refused: set[str] = set()

    def add(self, queue: str, fingerprint: bytes, task_id: str) -> None:
        if (by_fingerprint := self.get(queue)) is None:
            by_fingerprint = self[queue] = {}
            self.counts[queue] = 0
        self.counts[queue] += 1
        self.refused.discard(task_id)
        if (same := by_fingerprint.get(fingerprint)) is None:
            by_fingerprint[fingerprint] = task_id
        elif isinstance(same, str):
            by_fingerprint[fingerprint] = deque((same, task_id))
        else:
            same.append(task_id)

    def take(self, queue: str, fingerprint: bytes, preferred: Iterable[str] = ()) -> str | None:
        """Remove and return the first ``preferred`` task id, or else the oldest; None if there is none."""
        if (by_fingerprint := self.get(queue)) is None or (same := by_fingerprint.get(fingerprint)) is None:
            return None
        self.counts[queue] -= 1
        if isinstance(same, str):
            del by_fingerprint[fingerprint]
            return same
        while same[0] in self.refused:
            self.refused.remove(same[0])
            same.rotate(-1)
        task_id = next((one for one in preferred if one in same), same[0])
        same.remove(task_id)
        if not same:
            del by_fingerprint[fingerprint]
        return task_id

    def messages(self, queue: str) -> list[tuple[bytes, str]]:
        """Return the fingerprints and task ids in this queue, the oldest first as far as that is known."""
        return [
            (fingerprint, task_id)
            for fingerprint, same in self.get(queue, {}).items()
            for task_id in ((same,) if isinstance(same, str) else same)
        ]
