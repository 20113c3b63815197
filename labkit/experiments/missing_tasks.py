"""Find the tasks that should wait in a queue when an experiment ends, and do not, and record what happened to them.

Consumers that neither the lab nor a tap observes may have them: the broker counts that. ``labkit.ledger.fate`` has the
rule for what follows from it.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from labkit.base.log import ignoring, logger
from labkit.base.waiting import becomes_true
from labkit.clients.producer import Producer
from labkit.clients.worker import Worker
from labkit.errors import BrokerError, ManagementError, QueueMissingError
from labkit.experiments.lab_session import LabSession
from labkit.experiments.queue_census import QueueCensus
from labkit.experiments.queue_counters import QueueCounters
from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.events import NO_SUCH_QUEUE
from labkit.ledger.fate import Clues, fate_of, in_order_of_leaving, never_existed
from labkit.management.api_objects import DEFAULT_AGE

METRICS_POLL_INTERVAL = 0.2  # seconds between two requests for what unobserved consumers do
METRICS_TIMEOUT = 15.0  # seconds for the broker to count what they did; a quorum queue counts every 5 s
REQUEUE_TIMEOUT = 2.0  # seconds for the broker to requeue what a lost worker had


class MissingTasks:
    """Compares the ledger with the ``queues`` of an experiment; its ``workers`` are the consumers that are known."""

    def __init__(
        self, session: LabSession, ledger: Ledger, queues: Sequence[str], workers: Sequence[Worker]
    ) -> None:
        self.others = False  # True once there was an unobserved consumer
        self.taken = (
            0  # tasks that such consumers have received, as far as it is counted; None are asked for at first
        )
        self.is_tapped: Callable[[str], bool] = lambda _: False  # by consumer tag
        self.client_queues: set[str] = set()  # those that the lab's own clients publish to or consume from
        self._dead_letter_queues: set[str] = set()  # as far as they have been looked up
        self._session, self._ledger, self._queues, self._workers = session, ledger, queues, workers
        self._last: tuple[int, Clues | None] = 0, None  # how many tasks were missing, and the clues
        self._unchanged_since = 0.0  # monotonic

    @cached_property
    def counters(self) -> QueueCounters:
        """What the broker has counted for the experiment's queues."""
        return QueueCounters(self._session, self._ledger)

    def begin(self, queue: str, *, fresh: bool) -> None:
        """Count for this queue from now on. A ``fresh`` queue has no earlier messages."""
        self.counters.begin(queue, fresh=fresh)

    # --- the queues --------------------------------------------------------------------------

    def ready_messages(self) -> int:
        """Count the messages that wait in the experiment's queues, and notice unobserved consumers there."""
        total = 0
        for queue in self._queues:
            # The broker may be down; ``record`` asks again.
            with ignoring(BrokerError, ManagementError):
                ready, consumers = self._session.depth(queue)
                if ready and not self._only_collects_dead_letters(queue):
                    total += ready
                if consumers > sum(queue in worker.queues and not worker.polls for worker in self._workers):
                    self._notice(queue)
        return total

    def _only_collects_dead_letters(self, queue: str) -> bool:
        """Return True for a dead-letter queue that no client uses: its tasks are finished, not waiting."""
        if (
            queue in self.client_queues
            or queue not in self.counters.baselines
            or self._ledger.routing.uses(queue)
        ):
            return False
        if queue not in self._dead_letter_queues:
            with ignoring(BrokerError, ManagementError):
                self._dead_letter_queues = self.counters.dead_letter_queues(self.counters.baselines)
        return queue in self._dead_letter_queues

    def _notice(self, queue: str) -> None:
        """Check the queue's consumers. After a reconnect the broker may list a worker twice, by the same name."""
        api = self._session.management
        known_tags = {tag for worker in self._workers for tag in worker.consumer_tags}
        tags = {consumer.tag for consumer in api.consumers(queue)} - known_tags
        self.others = self.others or not all(map(self.is_tapped, tags))

    def without_leader(self) -> bool:
        """Return True if a queue's node is down and no other has taken over: the queue seems to be empty then."""
        session = self._session
        if len(session.broker.nodes) == 1:
            return False
        try:
            down = session.management.down_nodes()
            return any(one.leader in down for one in session.management.queues() if one.name in self._queues)
        except BrokerError, ManagementError:
            logger.debug("Could not look up the queues' leaders", exc_info=True)
            return True

    # --- what others do with the tasks -------------------------------------------------------

    def clues(self) -> Clues | None:
        """Return what the broker counted for others; None if it does not answer, or has reset its counters."""
        try:
            unobserved = self.counters.unobserved_channels()
            self.others = self.others or bool(unobserved)
            return self.counters.clues(unobserved, others=self.others)
        except BrokerError, ManagementError:
            logger.debug("Could not read the broker's counters", exc_info=True)
            return None

    def settled(self, missing: int) -> bool:
        """Return True if others will do nothing more with ``missing`` tasks that are in no queue.

        The broker's metrics are late. They have to account for every one of these tasks, or to stay unchanged for
        as long as they can be old.
        """
        if missing <= 0:
            return True
        now, clues = time.monotonic(), self.clues()
        if (missing, clues) != self._last:
            self._last, self._unchanged_since = (missing, clues), now
        if clues is None:
            return True
        self.taken = clues.acknowledged + clues.automatic
        age = DEFAULT_AGE if clues.counted_late else self._session.overview.statistics_age
        is_explained = self.taken >= missing and self.taken - missing >= self.counters.max_carryover
        return not clues.holding and (is_explained or now - self._unchanged_since >= age)

    # --- the end -----------------------------------------------------------------------------

    def record(self, earlier: Mapping[str, int], producers: Sequence[Producer]) -> None:
        """Record what happened to the tasks that are missing; call it when the workers are gone.

        ``earlier`` has the number of messages that each queue had before the experiment.
        """
        ledger = self._ledger
        waiting = self._without_strays(ledger.task_ids(Outcome.WAITING) + ledger.task_ids(Outcome.UNKNOWN))
        # Another message with the same task may have survived.
        lost = ledger.lost() + ledger.task_ids(Outcome.UNROUTABLE) if earlier or len(producers) > 1 else []
        if not (waiting or lost) or not self._queues:
            return
        self._count_expiring_queues()
        queues = [queue for queue in self._queues if not self._only_collects_dead_letters(queue)]
        census = QueueCensus(self._session, ledger, queues, earlier, producers)
        # The broker needs a moment to requeue what the workers had.
        becomes_true(lambda: not census.count().may_change, REQUEUE_TIMEOUT)
        present = census.count().present
        for task_id in lost:
            if task_id in present:
                ledger.record(Kind.COPY_LEFT, task_id)
        count = len(set(waiting) - present)
        if not count or self.without_leader():
            return
        self.ready_messages()  # which notices other consumers
        becomes_true(lambda: self.settled(count), METRICS_TIMEOUT, poll=METRICS_POLL_INTERVAL)
        clues = self.clues()
        if clues is not None and clues.holding:
            return  # a consumer still has them, and acknowledges or requeues them after this
        headcount = census.count()
        missing = [task_id for task_id in waiting if task_id not in headcount.present]
        outcome = self.fate(len(missing), clues)
        for task_id in missing:
            ledger.record(outcome, task_id, note=headcount.notes.get(task_id))

    def _count_expiring_queues(self) -> None:
        """Count for the task queues that look like delay queues, although nobody takes their expired messages."""
        for queue in self.client_queues - self.counters.baselines.keys():
            with ignoring(ManagementError):
                targets = self.counters.dead_letter_queues([queue])
                if targets.isdisjoint(self.client_queues) and not any(
                    map(self._ledger.routing.uses, targets)
                ):
                    self.begin(queue, fresh=True)

    def _without_strays(self, waiting: list[str]) -> list[str]:
        """Ask the broker about the queue of each task, and return the tasks that this doesn't account for.

        A program can publish to a queue that the experiment doesn't use, or to one that doesn't exist.
        """
        accounted: set[str] = set()
        for queue, task_ids in self._by_queue(waiting).items():
            with ignoring(BrokerError):
                if self._is_accounted_for(queue, task_ids):
                    accounted.update(task_ids)
        return [task_id for task_id in waiting if task_id not in accounted]

    def record_unroutable(self) -> None:
        """Record the tasks that were published to a missing queue. After a restart, they would look lost."""
        for queue, task_ids in self._by_queue(self._ledger.task_ids(Outcome.WAITING)).items():
            if queue in self._queues:
                continue
            with ignoring(BrokerError):
                try:
                    self._session.depth(queue)
                except QueueMissingError:
                    self._record_if_unroutable(queue, task_ids)

    def _by_queue(self, task_ids: list[str]) -> dict[str, list[str]]:
        by_queue = defaultdict(list)
        for task_id in task_ids:
            if queue := self._ledger.routing.queue_of.get(task_id):
                by_queue[queue].append(task_id)
        return by_queue

    def _record_if_unroutable(self, missing_queue: str, task_ids: list[str]) -> bool:
        if missing_queue in self.counters.existing or not never_existed(missing_queue, self._ledger):
            return False
        for task_id in task_ids:
            self._ledger.record(fate_of(1, Clues(no_such_queue=True)), task_id, note=NO_SUCH_QUEUE)
        self._ledger.message_ids.emptied(missing_queue)
        return True

    def _is_accounted_for(self, queue: str, task_ids: list[str]) -> bool:
        try:
            ready = self._session.depth(queue)[0]
        except QueueMissingError:
            return self._record_if_unroutable(queue, task_ids)
        if queue in self._queues:
            return False
        # If there are too few, the tap may already have found out which ones have left.
        remaining = [task_id for task_id in task_ids if self._ledger.outcome(task_id) is Outcome.WAITING]
        for task_id in in_order_of_leaving(remaining, self._ledger)[: max(0, len(remaining) - ready)]:
            self._ledger.record(Kind.VANISHED, task_id, note=f"it is no longer in {queue}")
        return not any(self._ledger.events({Kind.BROKER_DOWN})) or ready >= len(task_ids)

    def fate(self, missing: int, clues: Clues | None) -> Kind:
        """Return what happened to ``missing`` tasks, by these clues of the broker's and what the ledger knows."""
        ledger = self._ledger
        if clues is None:  # nothing is known of what others did: they may have had automatic acknowledgements
            clues = Clues(automatic=int(self.others))
        dropped = any(record.lost_deliveries for record in ledger.worker_records().values())
        down = any(ledger.events({Kind.BROKER_DOWN, Kind.DISCONNECTED}))
        published = {event.task_id for event in ledger.events({Kind.PUBLISHED})}
        confirmed = {event.task_id for event in ledger.events({Kind.CONFIRMED})}
        unsafe = clues.can_be_lost or dropped or down or not published <= confirmed or self._queue_deleted()
        unsafe = unsafe or any(
            queue.drops_by and queue.dead_end for queue in ledger.routing.queues.copy().values()
        )
        # Automatic deliveries that no worker read may have been on their way to one that lost its connection.
        taken = clues.acknowledged + (0 if dropped else clues.automatic)
        return fate_of(missing, replace(clues, others=self.others or taken > 0, can_be_lost=unsafe))

    def _queue_deleted(self) -> bool:
        with ignoring(BrokerError, ManagementError):
            return bool(self.counters.baselines) and not self.counters.baselines.keys() <= {
                queue.name for queue in self._session.management.queues()
            }
        return False
