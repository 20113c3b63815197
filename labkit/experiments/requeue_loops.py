"""Notice that a run's workers do nothing but requeue the same failing tasks, so that it would never end."""

import time
from collections import Counter

from labkit.clients.planned_failures import PlannedFailures
from labkit.ledger import Kind, Ledger, Outcome

MIN_ROUNDS = 3  # requeues of a task since anything else happened
# A handler's error may be temporary, and only time can tell.
HANDLER_PATIENCE = 10.0  # seconds
_PROGRESS = frozenset(
    map(int, (Kind.PUBLISHED, Kind.FINISHED, Kind.DELAYED, Kind.DEAD_LETTERED, Kind.REJECTED, Kind.CONNECTED))
)


class LoopWatch:
    """Follows a ledger, and tells when a requeue loop is all that's left of a run.

    Args:
        delivery_limit: The number of requeues after which RabbitMQ ends a loop itself, or 0 if it never does.
        grace: How many seconds the tasks that are stuck behind a loop get to reach a worker.
    """

    def __init__(self, ledger: Ledger, failures: PlannedFailures, delivery_limit: int, grace: float) -> None:
        self._ledger = ledger
        self._failures = failures
        self._delivery_limit = delivery_limit
        self._grace = grace
        self._events_read = 0
        self._requeues: Counter[str] = Counter()
        self._rounds: Counter[str] = Counter()  # the requeues since the last progress
        self._last_progress = time.monotonic()

    def is_endless(self) -> bool:
        """Return True if the workers hold only tasks that keep failing. Call this regularly."""
        self._read_events()
        if self._failures.in_outage:
            self._note_progress()
        looping = {
            task_id
            for task_id, rounds in self._rounds.items()
            if rounds >= MIN_ROUNDS and self._requeues[task_id] > self._delivery_limit + 1
        }
        if not looping or not looping.issuperset(self._ledger.task_ids(Outcome.IN_FLIGHT)):
            return False
        patience = 0.0
        # A classic queue puts a requeued message back at its head, so a loop can hold up every other task.
        if not looping.issuperset(self._ledger.task_ids(Outcome.WAITING)):
            patience = self._grace
        if not looping <= self._failures.always:
            patience = max(patience, HANDLER_PATIENCE)
        return time.monotonic() - self._last_progress >= patience

    def _read_events(self) -> None:
        _, kinds, tasks, _, _ = self._ledger.columns(self._events_read)
        self._events_read += len(kinds)
        for kind, task in zip(kinds, tasks, strict=True):
            if kind in _PROGRESS:
                self._note_progress()
            elif kind == Kind.REQUEUED:
                task_id = self._ledger.task_id(task)
                self._requeues[task_id] += 1
                self._rounds[task_id] += 1

    def _note_progress(self) -> None:
        self._rounds.clear()
        self._last_progress = time.monotonic()
