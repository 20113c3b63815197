"""Record in the ledger what passes a tap: its connections, its queues and its messages.

It has no socket and no thread; ``connection_recorder`` does the same for a single connection.
"""

import math
import re
import time
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable
from dataclasses import replace
from typing import NamedTuple, Protocol

from labkit.base import checks
from labkit.base.log import ignoring, logger
from labkit.base.words import as_text
from labkit.errors import TaskError
from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.ledger import MAX_GAPS
from labkit.ledger.routing import MAX_TASKS
from labkit.ledger.session import Session
from labkit.management.api_objects import Queue
from labkit.management.topology import ANY_QUEUE, Topology
from labkit.tap import amqp_events
from labkit.tap.amqp_events import MOST_KEPT
from labkit.tap.retries import Client, Original, RetryMatcher, Tag
from labkit.tap.task_queues import TaskQueues
from labkit.tasks.handlers import parse

MAX_RECENT_CONSUMERS = 100
MAX_ENDED_MARKS = 100  # connections that are remembered after they have ended
UNIQUE_CONSUMER_TAG = re.compile(r"ctag\d+\..+|amq\.ctag-.+")  # random, so no other client will reuse it

QUEUE_DELETED = "its queue {} was deleted"
DONE = (Outcome.DONE, Outcome.DONE_ELSEWHERE, Outcome.HANDED_OVER)


class HeldDelivery(NamedTuple):
    """A delivery that its client has not answered."""

    task_id: str
    number: int  # in the client's session
    event: amqp_events.Delivered
    original: Original  # what a retry is matched with


class WorkWatcher(Protocol):
    """Records the work of the consumers that it watches. A ``moment`` is that of the tap's current batch."""

    publishes: Counter[int | None]  # how many messages each process has published, by its ID
    results: Counter[str]  # how many messages workers have published to each queue that only collects them

    def watches(self, worker: str, consumer: str, pid: int | None, fall_back: Callable[[], object]) -> bool:
        """Return True if it sees the work of the consumer with this tag, whose process may be known.

        It calls ``fall_back``, with the ledger locked, if it loses sight of that work later.
        """

    def forget(self, session: Session) -> tuple[int, list[tuple[str, int]]]:
        """Stop watching a worker.

        Returns:
            The last delivery number, and the task and number of each unfinished delivery that needs no ack.
        """

    def delivered(self, session: Session, task_id: str, event: amqp_events.Delivered) -> int:
        """Expect work on a delivery, and return the number that the delivery has in the ledger."""

    def released(self, number: int, *, retried: bool, moment: float | None) -> None:
        """Take note that the broker no longer waits for this delivery's answer, just before the tap records that."""

    def departure(self, worker: str, pid: int | None) -> tuple[Kind, str | None]:
        """Return the event and the reason for a client that has dropped its connection; CRASHED if none is known."""

    def dropped(self, session: Session, moment: float | None) -> None:
        """Record any task whose work was over when this connection dropped, although its callback hadn't returned."""

    def catch_up(self, moment: float | None = None) -> None:
        """Record the work that has been done so far."""


class TrafficRecorder:
    """Record what all connections of a tap do, in one ledger.

    ``with recorder.locked:`` locks the ledger: readers never see half of what one read of a socket brought, and all of
    it gets the moment at which it passed.
    """

    def __init__(
        self,
        ledger: Ledger,
        *,
        parallel: int | None = None,
        queues: Iterable[str] = (),
        request_topology: Callable[[], object] = lambda: None,
    ) -> None:
        """``parallel`` is how many tasks each program does in parallel, if that is known.

        ``queues``: see ``TaskQueues``. ``request_topology()`` is called when the broker may know more of its queues and
        bindings than the tap: it is to call ``update_topology``.
        """
        self.parallel = parallel
        self.trusts_shared_limits = False  # see ``LimitTracker``
        self.watcher: WorkWatcher | None = None  # for the current ledger
        self._record_in(ledger)
        self.queues: TaskQueues = TaskQueues(queues)
        self.retries = RetryMatcher(self.queues)
        self.request_topology = request_topology
        self._unexplained: list[tuple[Client, amqp_events.ConsumerCancelled]] = []
        self.added: set[str] = set()  # tasks that the ledger knows
        self.undecoded = 0  # frames
        self.gaps: list[str] = []  # what could not be recorded, in this ledger or an earlier one
        self._expires: dict[str, float] = {}  # by task, if its message has a time to live of its own
        self.unseen_messages: dict[str, int] = {}  # by queue: messages in it that did not pass the tap
        # Tasks whose consumer the broker has cancelled, with the connection that held them.
        self.of_cancelled_consumers: dict[str, tuple[Client, Tag]] = {}
        # Tasks that a client has published again, and not answered yet.
        self.republished: dict[str, Original] = {}
        self._connections: list[Client] = []
        self._recent_consumers: deque[tuple[str, Client]] = deque(maxlen=MAX_RECENT_CONSUMERS)
        self._marked: dict[str, Client] = {}  # by TAP_ID, oldest first

    def remember_mark(self, mark: str, client: Client) -> None:
        """Remember which connection has this TAP_ID, even after it has ended: the broker's statistics outlast it."""
        self._marked[mark] = client
        if len(self._marked) > len(self._connections) + 2 * MAX_ENDED_MARKS:
            ended = [key for key, known in self._marked.items() if known not in self._connections]
            for key in ended[:-MAX_ENDED_MARKS]:
                del self._marked[key]

    def marked_name(self, mark: str) -> str | None:
        """Return the name of the connection with this TAP_ID; None if there is none."""
        client = self._marked.get(mark)
        return None if client is None else client.name

    def remember_consumer(self, tag: str, client: Client) -> None:
        """Remember whose consumer tag this is, because the broker's statistics outlast a connection."""
        if UNIQUE_CONSUMER_TAG.fullmatch(tag):
            self._recent_consumers.append((tag, client))

    def recent_consumer(self, tags: Collection[str]) -> str | None:
        """Return the name of the client that recently had one of these consumer tags; None if there is none."""
        return next((client.name for tag, client in self._recent_consumers.copy() if tag in tags), None)

    def _record_in(self, ledger: Ledger) -> None:
        # Attributes and no properties or methods, because every message needs them.
        self.ledger, self.locked = ledger, ledger.locked()
        self.record, self.ids = self.locked.record, ledger.message_ids
        self.ids.tapped = True
        self.program_names: frozenset[str] = frozenset()  # those that the lab has given to its programs

    @property
    def topology(self) -> Topology:
        """The queues, exchanges and bindings that are known."""
        return self.queues.topology

    def record_gap(self, what: str, reason: str, error: Exception | None = None) -> None:
        """Report that ``what``, such as a connection, is not fully in the ledger. Each gap is logged once."""
        gap = f"the tap could not fully record {what} ({reason})"
        self.ledger.record_gap(gap)
        if gap not in self.gaps and len(self.gaps) < MAX_GAPS:
            self.gaps.append(gap)
            logger.warning("%s", gap, exc_info=error)

    def record_failure(self, what: str, error: Exception) -> None:
        """Report a gap that an exception caused."""
        self.record_gap(what, f"{type(error).__name__}: {checks.error_text(error)}", error)

    def record_closure(self, client: Client, what: str, code: int, reason: str, channel: int = 0) -> None:
        """Record what the broker closed, with its code and reason."""
        record, worker, moment = self.ledger.record_closure, client.is_worker, self.locked.moment
        record(what, client.name, code, reason, channel=channel, worker=worker, moment=moment)

    def cancelled(self, client: Client, event: amqp_events.ConsumerCancelled, *, holds: bool) -> None:
        """Record that the broker cancelled a consumer, which ``holds`` tasks or not; its queue shows why."""
        if holds:
            self._unexplained.append((client, event))
            self.request_topology()
        else:
            self.record_closure(client, "consumer", 0, QUEUE_DELETED.format(event.queue), event.channel)

    def _explain_cancellations(self, queues: Collection[str]) -> None:
        """Record why consumers were cancelled, with the ``queues`` that exist; none if the broker did not answer."""
        unexplained, self._unexplained = self._unexplained, []
        for client, event in unexplained:
            deleted, late = QUEUE_DELETED.format(event.queue), "it took too long to acknowledge"
            reason = late if event.queue in queues else deleted if queues else f"{deleted}, or {late}"
            self.record_closure(client, "consumer", 0, reason, event.channel)

    # --- connections -------------------------------------------------------------------------

    def add_connection(self, name: str, client: Client) -> str:
        """Add a connection; return its name, with a number if another connection has the same one."""
        name = checks.encodable(name)  # it may come from a file name that is not UTF-8
        taken = {connection.name for connection in self._connections}
        if self._is_connected_thread(name):
            taken.add(name)
        unique, number = name, 1
        while unique in taken:
            number += 1
            unique = f"{name} {number}"
        self._connections.append(client)
        return unique

    def must_identify(self, label: str) -> bool:
        """Return True if a connection with this name may belong to one of the lab's programs."""
        setup = self.ledger.routing.roster.present(label)
        return self.watcher is not None and (setup is None or setup.kind == "program")

    def _is_connected_thread(self, name: str) -> bool:
        """Return True if a built-in worker has this name, and already has a connection."""
        setup = self.ledger.routing.roster.present(name)
        if setup is None or setup.kind != "thread":
            return False
        record = self.ledger.worker_records().get(name)
        return record is not None and record.state == "connected"

    def remove_connection(self, client: Client) -> None:
        """Remove a connection that has ended; its name is free again."""
        self._connections = [connection for connection in self._connections if connection is not client]

    def worker_to_join(self, client: Client, queue: str) -> Client | None:
        """Return another connection of the worker that subscribes to this queue; None if the client is a new worker.

        A dramatiq worker opens one connection for each of its queues, and one for each delay queue.
        """
        if not self.queues.belongs_to_dramatiq(queue):
            return None
        for other in self._connections:
            if (other.program, other.pid) == (client.program, client.pid):
                consumed = [consumer.queue for consumer in other.worker_consumers]
                if consumed and queue not in consumed and all(map(self.queues.belongs_to_dramatiq, consumed)):
                    return other
        return None

    def is_blocked(self) -> bool:
        """Return True if the broker does not read from a client now, because of a resource alarm."""
        return any(client.blocked for client in list(self._connections))

    def continue_in(self, ledger: Ledger) -> None:
        """Record in another ledger from now on. The workers leave the old one, and go on in the new one."""
        clients = [client for client in self._connections if client is client.siblings[0]]
        for client in clients:
            if client.is_worker:
                self.record(Kind.STOPPED, None, client.name, "the run is over")
        self._record_in(ledger)
        self.watcher = None
        self.added.clear()
        self.retries.forget_acknowledged()
        for client in clients:
            client.continue_in(ledger)

    def requeue_held(self, queue: str, fingerprint: bytes) -> None:
        """Record that the broker requeued a message that a client still holds: it could not redeliver it otherwise.

        The reason is not seen yet: the broker closes a channel or cancels a consumer on another connection than that of
        the redelivery, or it has not answered the client's own close.
        """
        if self.ids.is_in_queue(queue, fingerprint):
            return
        for client in self._connections:
            if (tag := client.held_tag(queue, fingerprint)) is not None:
                client.requeued_by_broker(tag, "the broker requeued it")
                return

    def requeue_cancelled(self, queue: str) -> None:
        """Record that the broker requeued what cancelled consumers of this queue held."""
        for task_id, (client, tag) in list(self.of_cancelled_consumers.items()):
            held = client.held.get(tag)
            if held is None:  # it was answered meanwhile
                del self.of_cancelled_consumers[task_id]
            elif held.event.queue == queue:
                client.requeued_by_broker(tag, "")

    # --- queues ------------------------------------------------------------------------------

    def queue_declared(self, event: amqp_events.QueueDeclared) -> None:
        """Add a queue that was declared through the tap."""
        self.queues.declared(event.settings)
        self.ledger.routing.add_queue(event.settings)
        self._count_unseen([event.settings])

    def routes_changed(self, event: amqp_events.RoutesChanged) -> None:
        """Update an exchange or a binding that a client has changed."""
        getattr(self.topology, event.change)(event.what)

    def update_topology(self, topology: Topology) -> None:
        """Add what the broker knows: queues and bindings that were made elsewhere, and policies."""
        with self.locked:  # the search for missing tasks reads it in another thread
            self.queues.update(topology)
            for name in topology.queues.keys() & self.ledger.routing.queues.copy():
                self.ledger.routing.add_queue(topology.queues[name])
            self._count_unseen(topology.queues.values())
            self._explain_cancellations(topology.queues)

    def _count_unseen(self, queues: Iterable[Queue]) -> None:
        """Note how many messages were in these queues that did not pass the tap."""
        if new := [queue for queue in queues if queue.name not in self.unseen_messages]:
            known = self.ids.largest_counts()
            self.unseen_messages |= {
                queue.name: max(0, queue.ready - known.get(queue.name, 0)) for queue in new
            }

    def queue_emptied(self, event: amqp_events.QueueEmptied) -> None:
        """Record that the messages of a queue were discarded.

        If the tap knows of more than the broker has counted, some are on their way to a consumer, and ``DepthCheck``
        finds the others.
        """
        waiting = self.waiting_in(event.queue)
        if event.discarded is not None and event.discarded >= len(waiting):
            note = f"{event.queue} was {'deleted' if event.deleted else 'purged'}"
            for task_id in waiting:
                self.record(Kind.LOST, task_id, note=note)
            self.ids.emptied(event.queue)
            self.unseen_messages[event.queue] = 0
        if event.deleted:
            self.topology.delete_queue(event.queue)

    def task_queues_of(self, event: amqp_events.Published | amqp_events.Returned) -> list[str]:
        """Return the queues with tasks to which a message goes, as far as the tap knows."""
        headers = event.message.headers
        if not (event.exchange or headers):  # the usual case: the default exchange
            return [event.routing_key] if self.queues.holds_tasks(event.routing_key) else []
        keys = routing_keys(event)
        if not event.exchange:  # the keys may be those of a message that a client has copied with its headers
            keys = [key for key in keys if key == event.routing_key or key in self.topology.queues]
        found = self.topology.routes(event.exchange, *keys, headers=headers)
        if found == {ANY_QUEUE} and event.exchange and not self.queues.only:
            return [ANY_QUEUE]
        queues = sorted(queue for queue in found if self.queues.holds_tasks(queue))
        for queue in queues if event.exchange else ():
            self.queues.add_routing_keys(queue, keys)
        if not queues:
            self.request_topology()
        return queues

    def unnamed_queues_of(self, event: amqp_events.Published) -> list[str]:
        """Return the queues to which a message goes that are left out because the user named others."""
        if not self.queues.only:
            return []
        queues = self.topology.routes(event.exchange, *routing_keys(event), headers=event.message.headers)
        return sorted(queue for queue in queues if queue and not self.queues.holds_tasks(queue))

    def waiting_in(self, queue: str) -> list[str]:
        """Return the tasks that should be in this queue, and forget those that a worker got past the tap."""
        task_ids = self.ids.in_queue(queue)
        outcomes = self.ledger.outcomes_of(task_ids)
        self.ids.remove(queue, [task_id for task_id in task_ids if outcomes.get(task_id) in DONE])
        return [task_id for task_id in task_ids if outcomes.get(task_id) is Outcome.WAITING]

    def collects_results(self, queue: str) -> bool:
        """Return True if the queue exists, has no tasks, and no worker or dead-letter exchange takes its messages."""
        if queue not in self.topology.queues or self.queues.dead_letters(queue):
            return False
        subscriptions = self.ledger.routing.subscriptions.copy().values()
        if self.has_consumer(queue) or any(queue in subscription.queues for subscription in subscriptions):
            return False
        return not self.ids.in_queue(queue)

    def has_consumer(self, queue: str) -> bool:
        """Return True if a client behind the tap consumes from the queue."""
        clients = self._connections
        return any(consumer.queue == queue for client in clients for consumer in client.consumers.values())

    # --- tasks -------------------------------------------------------------------------------

    def add_task(self, task_id: str, message: amqp_events.Message) -> None:
        """Add the task of a new message to the ledger, so that charts can show its cost."""
        self.added.add(task_id)
        if message.ttl is not None:
            self._expires[task_id] = time.monotonic() + message.ttl
            if len(self.ledger.routing.ttl_of) < MAX_TASKS:
                self.ledger.routing.ttl_of[task_id] = message.ttl
        with ignoring(TaskError):  # a body that the lab cannot read is a task of unknown cost
            task = parse(message.body, task_id, message.content_type)
            if len(task.body) > MOST_KEPT:
                task = replace(task, body=task.body[:MOST_KEPT])
            self.ledger.add([task])

    def has_expired(self, task_id: str) -> bool:
        """Return True if the message had a time to live of its own, and that is over."""
        return self._expires.get(task_id, math.inf) <= time.monotonic()


def routing_keys(event: amqp_events.Published | amqp_events.Returned) -> list[str]:
    """Return all routing keys of a message; there may be more in CC and BCC.

    https://www.rabbitmq.com/docs/sender-selected
    """
    copies = [(event.message.headers or {}).get(name) for name in ("CC", "BCC")]
    return [event.routing_key, *(as_text(key) for each in copies if isinstance(each, list) for key in each)]
