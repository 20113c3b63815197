"""Find tasks that left their queue without a delivery: they expired, or the broker dropped, moved or lost them.

The tap knows which messages should be in a queue, and the broker how many are. If some are missing in two checks in a
row, they are in the queue to which the first one dead-letters, or it cannot be known what happened to them.
https://www.rabbitmq.com/docs/ttl, https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling

A task only counts as lost if the tap saw its queue being purged or deleted. Clients that bypass the tap can also take
tasks, and ``Lab.finish`` asks the broker how many they acknowledged.
"""

import copy
import threading
from typing import NamedTuple

import pika
from pika.exceptions import AMQPError, ChannelClosedByBroker

from labkit.base.log import ignoring, logger
from labkit.brokers.connection import connect
from labkit.errors import LabError
from labkit.ledger import Kind
from labkit.ledger.events import NO_SUCH_QUEUE
from labkit.ledger.fate import Clues, fate_of, in_order_of_leaving, never_existed
from labkit.ledger.task_identity import ANY_QUEUE
from labkit.tap.traffic_recorder import TrafficRecorder

NOT_FOUND = 404
ANSWER_TIMEOUT = 2.0  # seconds
INTERVAL = 0.7  # seconds between two checks


class QueueDepth(NamedTuple):
    """What the broker counts in a queue now."""

    ready: int
    consumers: int
    exists: bool = True


class DepthCheck:
    """Compare the queues of the ``recorder`` with those of the broker; safe to use from any thread."""

    def __init__(self, recorder: TrafficRecorder, parameters: pika.ConnectionParameters) -> None:
        self._recorder, self._lock = recorder, threading.Lock()
        self._parameters = copy.copy(parameters)
        self._parameters.heartbeat = 0  # it is silent for as long as no task waits
        self._parameters.blocked_connection_timeout = ANSWER_TIMEOUT
        self._parameters.client_properties = {"connection_name": "labkit queue monitor"}
        self._connection: pika.BlockingConnection | None = None
        self._missing: dict[str, int] = {}  # by queue, in the check before
        self._closed = threading.Event()

    def start(self) -> None:
        """Check again and again until ``close``, in a thread: a timer would slow down each turn of the tap's loop."""

        def check() -> None:
            while not self._closed.wait(INTERVAL):
                with self._lock:  # ``close`` may have had it: a check would connect again
                    if not self._closed.is_set():
                        self._check()

        threading.Thread(target=check, name="labkit queue monitor", daemon=True).start()

    def close(self) -> None:
        """End the checks, and close the connection. Harmless when repeated."""
        self._closed.set()
        with self._lock:
            connection, self._connection = self._connection, None
            if connection is not None and connection.is_open:
                with ignoring(AMQPError):
                    connection.close()

    def check(self) -> int:
        """Record which tasks have left their queue; return the number of those whose fate is unknown."""
        with self._lock:
            return self._check()

    def _check(self) -> int:
        recorder = self._recorder
        self._check_cancelled_consumers()
        if recorder.is_blocked() or not recorder.ledger.counts().waiting:
            self._missing.clear()
            return 0
        expected = recorder.ids.largest_counts()
        with recorder.locked:  # clients may declare and bind at any time
            targets = {target for queue in expected for target in recorder.queues.dead_letter_queues(queue)}
        found = {queue: self._depth(queue) for queue in {*expected, *targets}}
        depths = {queue: depth for queue, depth in found.items() if depth is not None}
        missing: dict[str, int] = {}
        for queue, depth in depths.items():
            # The smaller count: messages that passed during the check are in only one of them.
            known = min(expected.get(queue, 0), recorder.ids.largest_counts().get(queue, 0))
            recorder.unseen_messages.setdefault(queue, max(0, depth.ready - known))
            if known > depth.ready:
                missing[queue] = min(known, len(recorder.waiting_in(queue))) - depth.ready
        unknown = 0
        for queue, count in missing.items():
            if (confirmed := min(count, self._missing.get(queue, 0))) > 0:
                unknown += self._record_missing(queue, confirmed, depths)
        self._missing = missing
        return unknown

    def _check_cancelled_consumers(self) -> None:
        """Record that what a cancelled consumer holds was requeued, if its queue has more messages than expected."""
        recorder = self._recorder
        for queue in {
            held.event.queue
            for client, tag in list(recorder.of_cancelled_consumers.values())
            if (held := client.held.get(tag)) is not None
        }:
            depth = self._depth(queue)
            if depth is not None and depth.ready > self._expected(queue):
                with recorder.locked:
                    recorder.requeue_cancelled(queue)

    def _expected(self, queue: str) -> int:
        """Return the number of messages that should be in this queue."""
        return len(self._recorder.waiting_in(queue)) + self._recorder.unseen_messages.get(queue, 0)

    def _record_missing(self, queue: str, count: int, depths: dict[str, QueueDepth]) -> int:
        """Record that ``count`` tasks left the queue, expired ones first; return how many fates are unknown."""
        recorder = self._recorder
        with recorder.locked:
            expired = recorder.has_expired
            waiting = in_order_of_leaving(recorder.waiting_in(queue), recorder.ledger)
            left = sorted(waiting, key=lambda task_id: not expired(task_id))[:count]
            for target in recorder.queues.dead_letter_queues(queue):
                if (depth := depths.get(target)) is None:
                    continue
                arrived = max(0, depth.ready - self._expected(target))
                moved, left = left[:arrived], left[arrived:]
                recorder.queues.follow_dead_letters(queue, target)
                consumers = depth.consumers or recorder.has_consumer(target)
                goes_on = consumers or recorder.queues.dead_letter_queues(target)
                recorder.ids.remove(queue, moved, to=target)
                for task_id in () if goes_on else moved:
                    note = f"the broker moved it from {queue} to {target}"
                    recorder.record(Kind.DEAD_LETTERED, task_id, note=note)
            deleted = "" if depths[queue].exists else recorder.queues.deleted_with(queue)
            is_unknown = not depths[queue].exists and queue not in recorder.topology.queues
            unroutable = is_unknown and never_existed(queue, recorder.ledger)
            fate = fate_of(len(left), Clues(deleted_with_queue=bool(deleted), no_such_queue=unroutable))
            note = f"RabbitMQ deleted {queue} {deleted}" if deleted else f"it is no longer in {queue}"
            for task_id in left:
                reason = "its time to live expired" if expired(task_id) else note
                recorder.record(fate, task_id, note=NO_SUCH_QUEUE if unroutable else reason)
            # Unless it was deleted with the queue or never got there, it may be delivered after all.
            recorder.ids.remove(queue, left, to=None if deleted or unroutable else ANY_QUEUE)
        return 0 if deleted or unroutable else len(left)

    # --- the broker --------------------------------------------------------------------------

    def _depth(self, queue: str) -> QueueDepth | None:
        """Return how many messages are in the queue, 0 if it does not exist; None if the broker does not answer."""
        try:
            if self._connection is None or not self._connection.is_open:
                self._connection = connect(self._parameters)
            channel = self._connection.channel()
            found = channel.queue_declare(queue, passive=True).method
            channel.close()
            return QueueDepth(found.message_count or 0, found.consumer_count or 0)
        except ChannelClosedByBroker as error:
            return QueueDepth(0, 0, exists=False) if error.reply_code == NOT_FOUND else None
        except AMQPError, LabError, OSError:
            logger.debug("Could not look for missing tasks", exc_info=True)
            self._connection = None
            return None
