"""Make attempts at tasks fail on purpose, as if their handler had raised an exception."""

import threading
import time
from collections.abc import Iterable


# Not a TaskError: a real worker can't tell that a task will never succeed, so these use up their retries.
class PlannedFailure(Exception):
    """The error of an attempt that the lab made fail."""


class PlannedFailures:
    """Decides which attempts fail. All worker threads of an experiment share it.

    Attributes:
        always: The IDs of the tasks that fail at every attempt.
        is_used: False until any failure has been planned.
    """

    def __init__(self) -> None:
        self.always: frozenset[str] = frozenset()
        self.is_used = False
        self._once: set[str] = set()
        self._outage_ends = 0.0
        self._lock = threading.Lock()

    def choose(self, once: Iterable[str], always: Iterable[str]) -> None:
        """Make the tasks with these IDs fail at their first attempt, or at every attempt."""
        self._once = set(once)
        self.always = frozenset(always)
        self.is_used = self.is_used or bool(self._once or self.always)

    def fail_for(self, seconds: float) -> None:
        """Make every attempt fail that ends within this many seconds from now."""
        with self._lock:
            self._outage_ends = max(self._outage_ends, time.monotonic() + seconds)
            self.is_used = True

    @property
    def in_outage(self) -> bool:
        """Whether every attempt fails at the moment."""
        return time.monotonic() < self._outage_ends

    def error_for(self, task_id: str) -> PlannedFailure | None:
        """Return the error of an attempt that has just ended, or None if it succeeds. Call this once per attempt."""
        if task_id in self.always:
            return PlannedFailure("this task always fails")
        with self._lock:
            if task_id in self._once:
                self._once.remove(task_id)
                return PlannedFailure("this task fails once")
        if self.in_outage:
            return PlannedFailure("every task fails for a while")
        return None
