"""Find out which of an experiment's tasks are still in a queue, by asking the broker only for the queues' depths."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from labkit.base.log import ignoring
from labkit.clients.producer import Producer
from labkit.errors import BrokerError, ManagementError, QueueMissingError
from labkit.experiments.lab_session import LabSession
from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.events import QUEUE_GONE, WHICH_UNKNOWN
from labkit.ledger.queue_contents import Destination, QueueContents
from labkit.ledger.routing import DROPPING_SETTINGS
from labkit.ledger.task_identity import ANY_QUEUE
from labkit.management.api_objects import Queue


@dataclass
class Headcount:
    """The tasks that still have a message in a queue, and a note for some of the others.

    ``may_change`` is True if a message is missing that the broker may be about to requeue.
    """

    present: set[str | None] = field(default_factory=set)
    notes: dict[str | None, str] = field(default_factory=dict)
    may_change: bool = False


class QueueCensus:
    """Compares the depths of the ``queues`` with the ledger, once the workers are gone.

    ``earlier`` has the number of messages that each queue had before the experiment.
    """

    def __init__(
        self,
        session: LabSession,
        ledger: Ledger,
        queues: Sequence[str],
        earlier: Mapping[str, int],
        producers: Sequence[Producer],
    ) -> None:
        self._session = session
        self._queues = {name: Queue(name) for name in queues}
        for name in queues:
            with ignoring(BrokerError, ManagementError):
                self._queues[name] = session.management.queue(name)
                ledger.routing.add_queue(self._queues[name])
        self._contents = QueueContents(ledger, earlier, _destinations(producers))
        self._outcomes = ledger.outcomes()
        self._uses_exchange = any(producer.exchange for producer in producers)
        self._messages_move = (
            self._uses_exchange
            or any(queue.dead_letter_exchange is not None for queue in self._queues.values())
            or any(ledger.events({Kind.DELAYED, Kind.RETRIED, Kind.REPLAYED}))
        )

    def count(self) -> Headcount:
        """Ask the broker for the depths, and return what they show. Raises BrokerError if it doesn't answer."""
        depths: dict[str, int] = {}
        for queue in self._queues:
            with ignoring(QueueMissingError):
                depths[queue] = self._session.depth(queue)[0]
        expected = self._contents.messages
        # A queue's surplus stands for messages that aren't where they were published.
        surplus = sum(max(0, depth - len(expected[queue])) for queue, depth in depths.items())
        headcount = Headcount()
        for queue in [ANY_QUEUE, *self._queues]:
            ready = depths.get(queue, 0)
            if queue == ANY_QUEUE or self._messages_move:
                moved = min(surplus, max(0, len(expected[queue]) - ready))
                surplus -= moved
                ready += moved
            self._count_queue(headcount, queue, ready, exists=queue in depths or queue == ANY_QUEUE)
        return headcount

    def _count_queue(self, headcount: Headcount, queue: str, ready: int, *, exists: bool) -> None:
        certain, guessed = self._contents.departed(queue, ready, drops_oldest=self._drops_oldest(queue))
        departed = {*certain, *guessed}
        for message in self._contents.messages[queue]:
            if message not in departed:
                headcount.present.add(message.task_id)
            elif not exists:
                headcount.notes.setdefault(message.task_id, QUEUE_GONE)
            elif self._outcomes.get(message.task_id or "") is not Outcome.DONE:
                headcount.may_change = True
        headcount.notes.update({message.task_id: WHICH_UNKNOWN for message in guessed})

    def _drops_oldest(self, name: str) -> bool:
        """Return True if the queue removes messages from its head, and no exchange can have dropped others."""
        queue = self._queues.get(name)
        if queue is None or self._uses_exchange or queue.setting("overflow") not in (None, "drop-head"):
            return False
        return any(queue.setting(setting) is not None for setting in DROPPING_SETTINGS)


def _destinations(producers: Sequence[Producer]) -> dict[str, list[Destination]]:
    destinations = defaultdict(list)
    for producer in producers:
        for task in producer.workload:
            route = producer.routes.get(task.id)
            queue = producer.queue if route is None else route.queue
            destinations[task.id].append(Destination(queue, transient=not producer.persistent))
    return destinations
