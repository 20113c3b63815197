"""Check which of the tasks that were queued before a restart are still there, so that the picture doesn't assume it."""

import time
from collections.abc import Sequence

from labkit.base.log import logger
from labkit.errors import LabError, QueueMissingError
from labkit.experiments.workspace import Workspace
from labkit.ledger import Kind, Ledger, Outcome
from labkit.live.state.observations import observations_of

DELIVERY_TIME = 0.2  # seconds for a message that has left its queue to be recorded as delivered


class RestartCheck:
    """Compares the queues' depths with the ledger, and records the differences in the ledger's ``Observations``.

    A missing task is lost if a restart always deletes such a message. Any other missing task is only unaccounted for,
    because a client may just have fetched it. So is a task whose queue can't be counted.
    """

    def __init__(self, workspace: Workspace, ledger: Ledger) -> None:
        self._workspace = workspace
        self._ledger = ledger
        self._seen = observations_of(ledger)

    def count(self, *, final: bool = False) -> None:
        """Count every queue. A queue with consumers keeps changing, so it's only checked for the ``final`` picture."""
        unaccounted: list[int] = []
        for queue in list(self._seen.queues):
            try:
                unaccounted += self._check_queue(queue, final=final)
            except LabError:
                logger.debug("Could not count the queue %r after the restart", queue, exc_info=True)
                unaccounted += self._from_before_restart(self._waiting(queue))
        self._record_unaccounted(unaccounted)

    def give_up(self) -> None:
        """Record that the broker hasn't answered, which leaves every task from before the restart unaccounted for."""
        waiting = [task for queue in list(self._seen.queues) for task in self._waiting(queue)]
        self._record_unaccounted(self._from_before_restart(waiting))

    def _check_queue(self, queue: str, *, final: bool) -> list[int]:
        """Record the tasks that the restart has deleted from this queue, and return the other missing ones."""
        waiting = self._waiting(queue)
        ready, consumers = self._depth(queue)
        if consumers:
            if not final:
                return []
            time.sleep(DELIVERY_TIME)
        still_waiting = set(self._waiting(queue))
        waiting = [task for task in waiting if task in still_waiting]
        missing = max(0, len(waiting) - ready)
        at_risk = self._from_before_restart(waiting)
        deleted = [task for task in at_risk if self._cannot_survive(task, queue)]
        if len(deleted) > missing:
            return at_risk[:missing]
        self._seen.lost_in_restart.update(dict.fromkeys(deleted, self._ledger.now()))
        others = [task for task in at_risk if task not in self._seen.lost_in_restart]
        return others[: missing - len(deleted)]

    def _depth(self, queue: str) -> tuple[int, int]:
        """Return the numbers of ready messages and consumers. Raises LabError if the broker can't tell yet."""
        try:
            return self._workspace.session.depth(queue)
        except QueueMissingError:
            # AMQP's 404 can also mean that a durable queue hasn't started yet.
            if self._seen.queues[queue].durable and self._is_listed(queue):
                raise
        self._seen.gone_in_restart.setdefault(queue, self._ledger.now())
        return 0, 0

    def _is_listed(self, queue: str) -> bool:
        return any(listed.name == queue for listed in self._workspace.management.queues())

    def _waiting(self, queue: str) -> list[int]:
        """Return the tasks that should be in the queue, starting with those that a tap has already missed."""
        missed = []
        queued = []
        for task, (task_id, outcome) in enumerate(self._ledger.outcomes().items()):
            if self._ledger.routing.queue_of.get(task_id) != queue or task in self._seen.lost_in_restart:
                continue
            if outcome is Outcome.UNKNOWN:
                missed.append(task)
            elif outcome is Outcome.WAITING:
                queued.append(task)
        return missed + queued

    def _from_before_restart(self, tasks: Sequence[int]) -> list[int]:
        ledger = self._ledger
        went_down, _ = ledger.downtimes()[-1]
        newer = {event.task_id for event in ledger.events({Kind.PUBLISHED}) if event.time > went_down}
        return [task for task in tasks if ledger.task_id(task) not in newer]

    def _cannot_survive(self, task: int, queue: str) -> bool:
        """Return True if the restart has deleted the task's queue, or its message is transient in a classic queue."""
        if queue in self._seen.gone_in_restart or self._seen.queues[queue].durable is False:
            return True
        routing = self._ledger.routing
        settings = routing.queues.get(queue)
        is_classic = settings is None or settings.type == "classic"
        return is_classic and self._ledger.task_id(task) in routing.transient

    def _record_unaccounted(self, tasks: Sequence[int]) -> None:
        earlier = self._seen.unaccounted_after_restart
        now = self._ledger.now()
        self._seen.unaccounted_after_restart = {task: earlier.get(task, now) for task in tasks}
