"""Read the depths of an experiment's queues when it ends, so that its ledger can be checked against the broker."""

from collections import Counter

from labkit.base.log import logger
from labkit.base.waiting import becomes_true
from labkit.errors import BrokerError, QueueMissingError
from labkit.experiments.lab_session import LabSession
from labkit.ledger import Ledger, Outcome

REQUEUE_TIMEOUT = 5.0  # seconds for the broker to requeue the messages of channels that have just closed


class FinalDepths:
    """The queues of one experiment, and how many messages were already in them."""

    def __init__(self, session: LabSession, ledger: Ledger) -> None:
        self._session = session
        self._ledger = ledger
        self._earlier: dict[str, int | None] = {}  # by queue; None: unknown
        self._own: Counter[str] = Counter()  # how many of those are this experiment's tasks

    def begin(self, queue: str, *, fresh: bool) -> None:
        """Count the messages that a queue has before the experiment uses it. A ``fresh`` queue has none."""
        if fresh:
            self._earlier[queue] = 0
        elif queue not in self._earlier:
            self._earlier[queue] = self._depth(queue)
            # A program may have published this run's tasks through a tap.
            waiting = self._ledger.task_ids(Outcome.WAITING)
            self._own[queue] = sum(self._ledger.routing.queue_of.get(task_id) == queue for task_id in waiting)

    @property
    def leftovers(self) -> dict[str, int]:
        """The number of messages from before this experiment, for the queues that had any."""
        return Counter({queue: count or 0 for queue, count in self._earlier.items()}) - self._own

    def allow_other_messages(self, queue: str) -> None:
        """Take note that a queue has received messages that aren't tasks."""
        self._earlier[queue] = None

    def record(self) -> None:
        """Record the depths in the ledger, or a gap if the broker does not report them. The workers must be gone."""
        # Programs behind a tap may use queues that the experiment does not know.
        queues = [*self._earlier, *self._ledger.message_ids.largest_counts()]
        waiting = self._ledger.counts().waiting
        ready: dict[str, int] = {}

        def has_waiting_tasks() -> bool:
            ready.clear()
            for queue in dict.fromkeys(queues):
                if (depth := self._depth(queue)) is not None:
                    ready[queue] = depth
            return sum(ready.values()) >= waiting

        if not queues:
            return
        becomes_true(has_waiting_tasks, REQUEUE_TIMEOUT)
        if unanswered := [queue for queue in queues if queue not in ready]:
            self._ledger.record_gap(f"RabbitMQ did not report the depth of queue {unanswered[0]!r}")
            return
        earlier = 0
        for queue, depth in ready.items():
            known = self._earlier.get(queue)
            earlier += depth if known is None else known
        self._ledger.record_depths(ready, earlier=earlier)

    def _depth(self, queue: str) -> int | None:
        """Return the number of ready messages: 0 if the queue does not exist, None if the broker does not say."""
        try:
            return self._session.depth(queue)[0]
        except QueueMissingError:
            return 0
        except BrokerError:
            logger.debug("Could not read the depth of queue %r", queue, exc_info=True)
            return None
