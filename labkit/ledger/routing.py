"""Remember which queue each task was published to and what each worker consumes from; events don't name queues."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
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

    ``queue``        its first queue; "" if that isn't known
    ``prefetch``     the prefetch count of each of its consumers, or the most generous one if they differ; 0 means no
                     limit, and doesn't apply if it polls
    ``queues``       all of its queues
    ``priority``     its consumer priority; None if it has none, or if its consumers differ
    ``polls``        True if it calls ``basic_get`` instead of subscribing
    ``concurrency``  its number of slots; 1 if that isn't known
    ``prefetches``   the prefetch count for each of the ``queues``; empty unless they differ
    ``priorities``   the consumer priority for each of the ``queues``; empty unless they differ
    """

    queue: str
    prefetch: int
    queues: tuple[str, ...] = ()
    priority: int | None = None
    polls: bool = False
    concurrency: int = 1
    prefetches: tuple[int, ...] = ()
    priorities: tuple[int | None, ...] = ()

    def __post_init__(self) -> None:
        if self.queue and not self.queues:
            object.__setattr__(self, "queues", (self.queue,))

    @classmethod
    def of_consumers(
        cls,
        queues: Sequence[str],
        prefetches: Sequence[int],
        priorities: Sequence[int | None],
        *,
        polls: bool = False,
        concurrency: int = 1,
    ) -> Subscription:
        """Return the subscription of a worker that has this prefetch count and this priority on each queue."""
        same_prefetch = len(set(prefetches)) == 1
        same_priority = len(set(priorities)) == 1
        return cls(
            queue=queues[0],
            prefetch=max(prefetches) if all(prefetches) else 0,
            queues=tuple(queues),
            priority=priorities[0] if same_priority else None,
            polls=polls,
            concurrency=concurrency,
            prefetches=() if same_prefetch else tuple(prefetches),
            priorities=() if same_priority else tuple(priorities),
        )

    def prefetch_of(self, queue: str) -> int:
        """Return the prefetch count of the worker's consumer on this queue; 0 means no limit."""
        return dict(zip(self.queues, self.prefetches, strict=False)).get(queue, self.prefetch)

    def priority_of(self, queue: str) -> int | None:
        """Return the priority of the worker's consumer on this queue, or None if it has none."""
        return dict(zip(self.queues, self.priorities, strict=False)).get(queue, self.priority)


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
    ttl_of: dict[str, float] = field(default_factory=dict)  # by task id; seconds, of messages that expire
    subscriptions: dict[str, Subscription] = field(default_factory=dict)  # by worker
    queues: dict[str, QueueSettings] = field(default_factory=dict)  # by name

    def add_queue(self, queue: Queue) -> None:
        """Record a queue's settings, or add those that a policy has set since."""
        if len(self.queues) >= MAX_QUEUES:
            return
        # A worker may declare a durable queue in place of a non-durable one that a restart has deleted.
        settings = self.queues.get(queue.name, QueueSettings(queue.type, bool(queue.durable)))
        limit = queue.setting("delivery-limit")
        if isinstance(limit, int) and limit >= 0:
            settings = replace(settings, delivery_limit=int(limit))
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
