"""Remember which queue each task was published to and what each worker consumes from; events don't name queues."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import islice

from labkit.ledger.roster import Roster, Subscriptions
from labkit.ledger.worker_setup import Subscription as Subscription
lazy from labkit.management.api_objects import Queue

MAX_TASKS = 20_000  # a tap may run for days
MAX_QUEUES = 1000
# Of a quorum queue, since RabbitMQ 4.0: https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling
DEFAULT_DELIVERY_LIMIT = 20
DROPPING_SETTINGS = ("message-ttl", "max-length", "max-length-bytes")


@dataclass(frozen=True)
class QueueSettings:
    """The settings that decide whether a queue keeps its messages.

    ``drops_by`` lists its DROPPING_SETTINGS, separated by spaces. ``dead_end`` says why its dead letters reach no
    queue, or is "".
    """

    type: str = "classic"
    durable: bool = True
    delivery_limit: int | None = None
    drops_by: str = ""
    dead_end: str = ""
    single_active: bool = False  # it delivers to only one consumer at a time


@dataclass
class Routing:
    """The queues of one experiment's tasks and workers, as far as they are known.

    Producers, workers and taps fill it in from their own threads, so iterate over copies.
    """

    queue_of: dict[str, str] = field(default_factory=dict)  # by task id; of the first MAX_TASKS tasks
    transient: set[str] = field(default_factory=set)  # ids of tasks whose messages aren't persistent
    priority_of: dict[str, int] = field(default_factory=dict)  # by task id; of messages that have a priority
    ttl_of: dict[str, float] = field(default_factory=dict)  # by task id; seconds, of messages that expire
    roster: Roster = field(default_factory=Roster)
    queues: dict[str, QueueSettings] = field(default_factory=dict)  # by name

    @property
    def subscriptions(self) -> Subscriptions:
        """A view of the roster: what the latest worker with each name consumes from."""
        return Subscriptions(self.roster)

    def add_queue(self, queue: Queue) -> None:
        """Record a queue's settings, or add those that a policy has set since."""
        if len(self.queues) >= MAX_QUEUES:
            return
        # A worker may declare a durable queue in place of a non-durable one that a restart has deleted.
        settings = self.queues.get(queue.name, QueueSettings(queue.type, bool(queue.durable)))
        if queue.arguments.get("x-single-active-consumer"):
            settings = replace(settings, single_active=True)
        limit = queue.setting("delivery-limit")
        if isinstance(limit, int) and limit >= 0:
            settings = replace(settings, delivery_limit=int(limit))
        if dropping := [name for name in DROPPING_SETTINGS if queue.setting(name) is not None]:
            settings = replace(settings, drops_by=" ".join(dropping))
        self.queues[queue.name] = settings

    def add_task(self, task_id: str, queue: str, persistent: bool, priority: int | None = None) -> None:
        """Record where a task was published, whether its message is persistent, and the message's priority."""
        if len(self.queue_of) < MAX_TASKS:
            self.queue_of[task_id] = queue
            if not persistent:
                self.transient.add(task_id)
            if priority is not None:
                self.priority_of[task_id] = priority

    def add_tasks(
        self, queue_of: Mapping[str, str], persistent: bool, priority_of: Mapping[str, int]
    ) -> None:
        """Record the same for a whole workload; the queues and the priorities are by task id."""
        room = max(0, MAX_TASKS - len(self.queue_of))
        added = dict(islice(queue_of.items(), room))
        if not persistent:
            self.transient.update(added)
        self.priority_of.update(
            {task_id: priority_of[task_id] for task_id in priority_of if task_id in added}
        )
        self.queue_of.update(added)

    def uses(self, queue: str) -> bool:
        """Return True if a task was published to this queue, or a worker consumes from it."""
        subscriptions = self.subscriptions.copy().values()
        consumed = any(queue in subscription.queues for subscription in subscriptions)
        return consumed or queue in self.queue_of.copy().values()
