"""Compare the tasks that the hands-on panel shows as ready with what RabbitMQ really has in the queue."""

import time
from typing import NamedTuple

from pika.adapters.blocking_connection import BlockingChannel

from labkit.errors import QueueMissingError
from labkit.lab import Lab
from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.queue_contents import QueueContents
from labkit.management.api_objects import Queue

CHECK_INTERVAL = 1.0  # seconds; far longer than a message takes from the queue to a worker


class Survivors(NamedTuple):
    """What became of the queue, and of the messages that were waiting in it.

    ``lost_persistent`` is how many of the ``lost`` ones were persistent.
    """

    queue_exists: bool
    kept: int
    lost: int
    lost_persistent: int = 0


class QueueAudit:
    """Records in the ledger which tasks have left the queue without reaching a worker."""

    def __init__(self, lab: Lab, queue: str, ledger: Ledger) -> None:
        self._lab = lab
        self._queue = queue
        self._ledger = ledger
        self._checked = time.monotonic()
        self._missing: set[str] = set()  # at the last check
        self._dropped: set[str] = set()  # at the last count

    def check(self, channel: BlockingChannel) -> None:
        """Record the tasks that an empty queue should have had twice in a row, as after a purge in the management UI.

        RabbitMQ closes the channel if the queue is gone.
        """
        if time.monotonic() - self._checked < CHECK_INTERVAL:
            return
        self._checked = time.monotonic()
        ready = channel.queue_declare(self._queue, passive=True).method.message_count
        missing = set() if ready else set(self._ledger.task_ids(Outcome.WAITING))
        for task_id in missing & self._missing:
            self._ledger.record(Kind.VANISHED, task_id)
        self._missing = missing

    def survivors(self, *, after_outage: bool) -> Survivors:
        """Record the tasks that were lost with the queue, or ``after_outage``, while no worker is connected."""
        waiting = self._ledger.task_ids(Outcome.WAITING)
        try:
            ready, _ = self._lab.depth(self._queue)
        except QueueMissingError:
            return self._record_losses(waiting, set(), queue_exists=False)
        present = set(waiting)
        if after_outage and ready != len(waiting):
            self._ledger.routing.add_queue(Queue(self._queue))
            certain, guessed = QueueContents(self._ledger, {}, {}).departed(self._queue, ready)
            present -= {message.task_id for message in certain + guessed}
        return self._record_losses(waiting, present, queue_exists=True)

    def count_dropped(self) -> int:
        """Return how many tasks auto-ack workers have lost along with their connections since the last count."""
        ledger = self._ledger
        with ledger.locked():
            dropped = {
                ledger.task_id(delivery.task)
                for delivery in ledger.deliveries()
                if delivery.acked_early and delivery.end == Kind.DISCONNECTED and not delivery.result
            }
        count = len(dropped - self._dropped)
        self._dropped = dropped
        return count

    def _record_losses(self, waiting: list[str], present: set[str], *, queue_exists: bool) -> Survivors:
        lost = [task_id for task_id in waiting if task_id not in present]
        for task_id in lost:
            self._ledger.record(Kind.LOST, task_id)
        persistent = sum(task_id not in self._ledger.routing.transient for task_id in lost)
        return Survivors(queue_exists, len(waiting) - len(lost), len(lost), persistent)
