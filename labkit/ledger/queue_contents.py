"""Work out which messages have left a queue from its depth, without fetching any.

Fetching a message marks it as redelivered, and counts toward a quorum queue's delivery limit. So the depth says how
many messages are gone, and RabbitMQ's rules say which. Where they don't, the result is marked as a guess.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from math import inf
from typing import NamedTuple

from labkit.ledger.events import Kind, Outcome
from labkit.ledger.ledger import Ledger
from labkit.ledger.routing import DEFAULT_DELIVERY_LIMIT, QueueSettings
from labkit.ledger.task_identity import ANY_QUEUE
from labkit.ledger.task_states import DISCONNECTS
from labkit.ledger.worker_record import Delivery

# After a delivery that ends in one of these ways, the broker still has the message, or a copy of it.
_RETURNS = frozenset((Kind.REQUEUED, Kind.DELAYED, Kind.DUE, *DISCONNECTS))


class Destination(NamedTuple):
    """Where and how a task was published."""

    queue: str
    transient: bool


@dataclass(eq=False, slots=True)
class Message:
    """A message that should be in a queue. It has no ``task_id`` if it's left from an earlier run."""

    task_id: str | None
    queue: str
    transient: bool = False
    published: float = -inf
    confirmed: float = inf
    last_delivered: float = -inf
    returns: int = 0


class Departed(NamedTuple):
    """The messages that have left a queue. The number of ``guessed`` ones is right, but it may have been others."""

    certain: list[Message]
    guessed: list[Message]


class QueueContents:
    """The messages that the broker should have, once no worker holds any.

    Args:
        earlier: How many messages each queue had before the run.
        destinations: Where each task was published, in order. The ledger's routing has only the last time.

    Attributes:
        messages: The messages by queue, oldest first. Those in an unknown queue are under ``ANY_QUEUE``.
    """

    def __init__(
        self, ledger: Ledger, earlier: Mapping[str, int], destinations: Mapping[str, Sequence[Destination]]
    ) -> None:
        self._ledger = ledger
        self._routing = ledger.routing
        self._outcomes = ledger.outcomes()
        self._workers = ledger.workers
        self._outages = ledger.downtimes()
        self._earlier = dict(earlier)
        self._copies: defaultdict[str, list[Message]] = defaultdict(list)  # by task ID
        self._repeated = {task_id for task_id, places in destinations.items() if len(places) > 1}
        self._add_published(destinations)
        for delivery in ledger.deliveries():
            self._apply(delivery)
        remaining = [message for task_id in self._outcomes for message in self._remaining(task_id)]
        self.messages: defaultdict[str, list[Message]] = defaultdict(list)
        for queue, count in self._earlier.items():
            self.messages[queue] = [Message(None, queue) for _ in range(count)]
        for message in sorted(remaining, key=lambda message: message.published):
            self.messages[message.queue].append(message)

    # --- what should be there ----------------------------------------------------------------

    def _add_published(self, destinations: Mapping[str, Sequence[Destination]]) -> None:
        unused = {task_id: list(places) for task_id, places in destinations.items()}
        for event in self._ledger.events({Kind.PUBLISHED, Kind.CONFIRMED, Kind.NACKED, Kind.RETURNED}):
            task_id = event.task_id or ""
            copies = self._copies[task_id]
            if event.kind is Kind.PUBLISHED:
                if unused.get(task_id):
                    copies.append(Message(task_id, *unused[task_id].pop(0)))
                elif not copies:  # otherwise the producer is repeating a message that wasn't confirmed
                    copies.append(self._message_by_routing(task_id))
                copies[-1].published = event.time
            elif copies and event.kind is Kind.CONFIRMED:
                copies[-1].confirmed = event.time
            elif copies:
                copies.pop()

    def _message_by_routing(self, task_id: str) -> Message:
        queue = self._routing.queue_of.get(task_id, ANY_QUEUE)
        return Message(task_id, queue, task_id in self._routing.transient)

    def _apply(self, delivery: Delivery) -> None:
        task_id = self._ledger.task_id(delivery.task)
        message = self._delivered_copy(task_id, delivery)
        if message is None:
            return
        if delivery.end in _RETURNS and not delivery.acked_early:
            message.last_delivered = delivery.delivered
            message.returns += 1
        else:
            self._copies[task_id].remove(message)

    def _delivered_copy(self, task_id: str, delivery: Delivery) -> Message | None:
        """Return the oldest message that this delivery can have been."""
        queues: tuple[str, ...] = ()
        for setup in self._routing.roster.named(self._workers[delivery.worker]):
            if setup.subscription is not None and setup.since <= delivery.delivered:
                queues = setup.subscription.queues
        copies = self._copies[task_id]
        possible = [message for message in copies if message.published <= delivery.delivered]
        for message in possible:
            if message.queue in queues and not self._is_wiped(message, delivery.delivered):
                return message
        for queue in queues:
            if self._earlier.get(queue):
                self._earlier[queue] -= 1
                self._repeated.add(task_id)
                copies.insert(0, Message(task_id, queue))
                return copies[0]
        # An exchange or a retry can move a message to another queue.
        return possible[0] if possible and task_id not in self._repeated else None

    def _remaining(self, task_id: str) -> list[Message]:
        copies = self._copies[task_id]
        outcome = self._outcomes[task_id]
        if outcome in (Outcome.WAITING, Outcome.UNKNOWN):
            return copies or [self._message_by_routing(task_id)]
        return copies if task_id in self._repeated else []

    # --- what has left -----------------------------------------------------------------------

    def departed(self, queue: str, ready: int, *, drops_oldest: bool = False) -> Departed:
        """Return which messages have left a queue that has only ``ready`` of them.

        A queue ``drops_oldest`` if it has a TTL or a length limit that removes messages from its head.
        """
        wiped, messages = _split(self.messages[queue], self._is_wiped)
        count = len(messages) - ready
        if count <= 0:
            return Departed(wiped, [])
        if not ready:
            return Departed(wiped + messages, [])
        overdue, others = _split(messages, self._is_overdue)
        if len(overdue) == count:
            return Departed(wiped + overdue, [])
        if drops_oldest and not overdue and self._are_in_order(messages):
            return Departed(wiped + messages[:count], [])
        # What never reaches the queue or the disk is the end of a batch.
        may_refuse = self._outages or (self._settings(queue).drops_by and not drops_oldest)
        unsafe, others = _split(others, lambda message: bool(may_refuse) and message.confirmed == inf)
        if len(overdue) + len(unsafe) == count:
            return Departed(wiped + overdue + unsafe, [])
        likeliest = [*overdue, *reversed(unsafe), *others]
        # Some were already missed while the run was going on.
        likeliest.sort(key=lambda message: self._outcomes.get(message.task_id or "") is not Outcome.UNKNOWN)
        return Departed(wiped, likeliest[:count])

    def _settings(self, queue: str) -> QueueSettings:
        return self._routing.queues.get(queue, QueueSettings(type=""))

    def _is_wiped(self, message: Message, time: float = inf) -> bool:
        """Return True if a restart before this time must have deleted the message."""
        settings = self._settings(message.queue)
        if settings.durable and not (message.transient and settings.type == "classic"):
            return False
        return any(
            message.published < down < time and message.last_delivered < up for down, up in self._outages
        )

    def _is_overdue(self, message: Message) -> bool:
        """Return True if the message is past its own TTL, or past its queue's delivery limit."""
        ttl = self._routing.ttl_of.get(message.task_id or "")
        if ttl is not None and message.published + ttl <= self._ledger.now():
            return True
        settings = self._settings(message.queue)
        limit = DEFAULT_DELIVERY_LIMIT if settings.delivery_limit is None else settings.delivery_limit
        return settings.type == "quorum" and message.returns > limit

    def _are_in_order(self, messages: Sequence[Message]) -> bool:
        """Return True if the queue must have had these messages in this order, and lost none in another way."""
        if any(message.returns or message.task_id in self._routing.priority_of for message in messages):
            return False
        return not self._outages or all(message.confirmed < inf for message in messages)


def _split(
    messages: Sequence[Message], matches: Callable[[Message], bool]
) -> tuple[list[Message], list[Message]]:
    """Return the messages that match, and the others."""
    matching: list[Message] = []
    others: list[Message] = []
    for message in messages:
        if matches(message):
            matching.append(message)
        else:
            others.append(message)
    return matching, others
