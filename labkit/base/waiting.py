"""Wait for a condition, with a time limit: the one way in which this package does so."""

import time
from collections.abc import Callable

from labkit.errors import WaitTimeoutError

POLL_INTERVAL = 0.02  # seconds between two calls of a condition


def becomes_true(condition: Callable[[], object], timeout: float, *, poll: float = POLL_INTERVAL) -> bool:
    """Call the condition every ``poll`` seconds. Return True once it holds, False after ``timeout`` seconds."""
    deadline = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(poll)
    return True


def wait_until(
    condition: Callable[[], object],
    what: str,
    timeout: float,
    *,
    poll: float = POLL_INTERVAL,
    advice: Callable[[], str] = str,
) -> None:
    """Return once the condition holds. It is called every ``poll`` seconds.

    Raises WaitTimeoutError after ``timeout`` seconds. The error says ``what`` was waited for, and what ``advice()``
    returns at that moment.
    """
    if not becomes_true(condition, timeout, poll=poll):
        limit = max(0.0, round(timeout, 1))
        raise WaitTimeoutError(f"Timed out after {limit:g} s waiting for {what}.", do=advice(), limit=timeout)
