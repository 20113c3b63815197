"""Remember which queue each task was published to and what each worker subscribed to; events don't name queues."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

MAX_TASKS = 20_000  # a tap may run for days


class Subscription(NamedTuple):
    """A worker's queue and prefetch count; 0 means no limit."""

    queue: str
    prefetch: int


@dataclass
class Routing:
    """The queues of one experiment's tasks and workers, as far as they are known. It isn't saved with a run."""

    queue_of: dict[str, str] = field(default_factory=dict)  # by task id
    transient: set[str] = field(default_factory=set)  # ids of tasks whose messages aren't persistent
    subscriptions: dict[str, Subscription] = field(default_factory=dict)  # by worker

    def add_task(self, task_id: str, queue: str, persistent: bool) -> None:
        """Record where a task was published, and whether its message is persistent."""
        if len(self.queue_of) < MAX_TASKS:
            self.queue_of[task_id] = queue
            if not persistent:
                self.transient.add(task_id)

    def uses(self, queue: str) -> bool:
        """Return True if a task was published to this queue, or a worker has subscribed to it."""
        # Copies, because a tap adds to both from its own thread.
        subscriptions = self.subscriptions.copy().values()
        consumed = any(subscription.queue == queue for subscription in subscriptions)
        return consumed or queue in self.queue_of.copy().values()
