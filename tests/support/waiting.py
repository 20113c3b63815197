"""The one way in which a test waits: for a condition, never for a fixed time."""

import time
from collections.abc import Callable, Iterator

POLL = 0.02  # seconds between two looks
PAUSE = 4  # times as long as a look took: one that asks the broker costs processor time on both sides
MAX_PAUSE = 0.25  # seconds
PATIENCE = 60  # seconds, generous for a busy machine: only a test that fails takes so long
FOREVER = 3600  # seconds, for a delay that the code must not wait for: if it does, the test times out


def until[Value](
    condition: Callable[[], Value],
    what: str | Callable[[], str],
    timeout: float = PATIENCE,
    *,
    poll: float = POLL,
) -> Value:
    """Return the first true value of ``condition()``, which is called every ``poll`` seconds; a slow one less often.

    Raises AssertionError after ``timeout`` seconds. It names ``what`` was waited for: a string, or a function that
    returns one and is called only then.
    """
    began = asked = time.monotonic()
    while not (value := condition()):
        answered = time.monotonic()
        if answered - began > timeout:
            raise AssertionError(f"Waited {timeout:g} s for {what() if callable(what) else what}.")
        time.sleep(max(poll, min(PAUSE * (answered - asked), MAX_PAUSE)))
        asked = time.monotonic()
    assert not isinstance(value, Iterator), "An iterator is true even if it is empty: use any() or list()."
    return value
