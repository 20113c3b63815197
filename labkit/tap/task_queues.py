"""Decide which queues hold tasks, and where they dead-letter them to.

By default, exclusive queues, server-named queues, auto-delete reply queues and Celery's control queues are ignored.
Selecting a dramatiq queue such as ``default`` also selects its delay queue, ``default.DQ``.
"""

from collections.abc import Iterable
from fnmatch import fnmatchcase

from labkit.management.api_objects import Queue
from labkit.management.topology import Topology

CELERY_CONTROL = ("*.pidbox", "celeryev.*")  # what Celery and Kombu declare for remote control and monitoring
MOST_LEFT_OUT = 100  # queues that are remembered by name
MOST_ROUTING_KEYS = 100  # that are remembered of a queue's messages
# dramatiq's workers hold the delayed tasks of "default" from "default.DQ", and publish them again when they are due.
DRAMATIQ_DELAY_SUFFIX = ".DQ"


def is_dramatiq_delay_queue(queue: str) -> bool:
    return queue.endswith(DRAMATIQ_DELAY_SUFFIX)


class TaskQueues:
    """The queues that the tap knows, in their ``topology``."""

    def __init__(self, only: Iterable[str] = ()) -> None:
        """``only``: names or patterns ("jobs.*") of the queues with tasks; none: all but those of a single client."""
        self.topology = Topology()
        self.left_out: dict[str, str] = {}  # queues in use that hold no tasks, and why not
        self.only = tuple(only)
        self._reply_queues: set[str] = set()  # named in a message's reply_to
        self._routing_keys: dict[str, set[str]] = {}  # of the messages that exchanges routed to the queue
        self._holds_tasks: dict[str, bool] = {}  # decided, until something new is known of the queue

    def declared(self, queue: Queue) -> None:
        """Add a queue that a client has declared."""
        self.topology.declare_queue(queue)
        self._holds_tasks.pop(queue.name, None)

    def update(self, topology: Topology) -> None:
        """Add what the broker knows."""
        self.topology.update(topology)
        self._holds_tasks.clear()

    def add_reply_queue(self, queue: str) -> None:
        """Add a queue that a message names in reply_to."""
        if queue not in self._reply_queues:
            self._reply_queues.add(queue)
            self._holds_tasks.pop(queue, None)

    def holds_tasks(self, queue: str) -> bool:
        """Return True if the messages in the queue are tasks."""
        if (decided := self._holds_tasks.get(queue)) is None:
            reason = self._reason_to_leave_out(queue)
            decided = self._holds_tasks[queue] = not reason
            if reason and queue and len(self.left_out) < MOST_LEFT_OUT:
                self.left_out[queue] = reason
            elif not reason:
                self.left_out.pop(queue, None)
        return decided

    def _reason_to_leave_out(self, queue: str) -> str:
        if not queue:
            return "it has no name"
        if self.only:
            names = {queue, queue.removesuffix(DRAMATIQ_DELAY_SUFFIX)}
            named = any(name == wanted or fnmatchcase(name, wanted) for name in names for wanted in self.only)
            return "" if named else "it isn't one of the selected queues"
        known = self.topology.queues.get(queue, Queue(queue))
        if known.exclusive:
            return "it is exclusive to one connection"
        if queue.startswith("amq."):
            return "it is a server-named queue, private to one client"
        if known.auto_delete and queue in self._reply_queues:
            return "it holds one client's replies"
        if any(fnmatchcase(queue, pattern) for pattern in CELERY_CONTROL):
            return "it holds Celery's control messages"
        return ""

    def belongs_to_dramatiq(self, queue: str) -> bool:
        """Return True for a dramatiq task queue or its delay queue."""
        return is_dramatiq_delay_queue(queue) or queue + DRAMATIQ_DELAY_SUFFIX in self.topology.queues

    def dead_letters(self, queue: str) -> bool:
        """Return True if a message that is rejected in this queue is dead-lettered."""
        known = self.topology.queues.get(queue)
        return known is not None and known.dead_letter_exchange is not None

    def deleted_with(self, queue: str) -> str:
        """Return when RabbitMQ deletes the queue by itself; "" if it does not."""
        known = self.topology.queues.get(queue, Queue(queue))
        if known.exclusive:
            return "when its connection closed"
        return "after its last consumer left" if known.auto_delete else ""

    def add_routing_keys(self, queue: str, keys: Iterable[str]) -> None:
        """Add the routing keys with which messages came to the queue: by these the queue may dead-letter them."""
        known = self._routing_keys.setdefault(queue, set())
        if len(known) < MOST_ROUTING_KEYS:
            known.update(keys)

    def follow_dead_letters(self, queue: str, target: str) -> None:
        """Note that messages were dead-lettered to the target, which may pass them on by the same routing keys."""
        self.add_routing_keys(target, tuple(self._routing_keys.get(queue, ())))

    def dead_letter_queues(self, queue: str) -> set[str]:
        """Return the queues to which this one dead-letters the messages that came to it."""
        return self.topology.dead_letter_queues(queue, {queue, *self._routing_keys.get(queue, ())})
