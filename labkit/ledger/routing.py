"""Remember which queue each task was published to and what each worker consumes from; events don't name queues."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from labkit.management.api_objects import Queue

MAX_TASKS = 20_000  # a tap may run for days
MAX_QUEUES = 1000
DROPPING_SETTINGS = ("message-ttl", "max-length", "max-length-bytes")


@dataclass(frozen=True)
class Subscription:
    """How a worker receives its tasks.

    ``queue``     its first queue; "" if that isn't known
    ``prefetch``  the prefetch count of each of its consumers; 0 means no limit, and doesn't apply if it polls
    ``queues``    all of its queues
    ``priority``  its consumer priority
    ``polls``     True if it calls ``basic_get`` instead of subscribing
    """

    queue: str
    prefetch: int
    queues: tuple[str, ...] = ()
    priority: int | None = None
    polls: bool = False

    def __post_init__(self) -> None:
        if self.queue and not self.queues:
            object.__setattr__(self, "queues", (self.queue,))


@dataclass(frozen=True)
class QueueSettings:
    """The settings that decide whether a queue keeps its messages. ``drops_by`` is one of DROPPING_SETTINGS, or ""."""

    type: str = "classic"
    durable: bool = True
    delivery_limit: int | None = None
    drops_by: str = ""


@dataclass
class Routing:
    """The queues of one experiment's tasks and workers, as far as they are known.

    Producers, workers and taps fill it in from their own threads, so iterate over copies.
    """

    queue_of: dict[str, str] = field(default_factory=dict)  # by task id; of the first MAX_TASKS tasks
    transient: set[str] = field(default_factory=set)  # ids of tasks whose messages aren't persistent
    priority_of: dict[str, int] = field(default_factory=dict)  # by task id; of messages that have a priority
    subscriptions: dict[str, Subscription] = field(default_factory=dict)  # by worker
    queues: dict[str, QueueSettings] = field(default_factory=dict)  # by name

    def add_queue(self, queue: Queue) -> None:
        """Record a queue's settings, or add those that a policy has set since."""
        if len(self.queues) >= MAX_QUEUES:
            return
        # A worker may declare a durable queue in place of a non-durable one that a restart has deleted.
        settings = self.queues.get(queue.name, QueueSettings(queue.type, bool(queue.durable)))
        limits = (queue.arguments.get("x-delivery-limit"), queue.policy.get("delivery-limit"))
        if valid_limits := [int(limit) for limit in limits if isinstance(limit, int) and limit >= 0]:
            settings = replace(settings, delivery_limit=min(valid_limits))
        for name in DROPPING_SETTINGS:
            if queue.setting(name) is not None:
                settings = replace(settings, drops_by=name)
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
