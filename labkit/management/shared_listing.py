"""Let several threads share one answer of the management API, instead of each asking for the same listing."""

import threading
import time
from collections.abc import Callable

from labkit.errors import LabError

MAX_AGE = 0.2  # seconds; the broker's own statistics change about once per second


class SharedListing[Row]:
    """The latest answer, for up to ``max_age`` seconds after it arrived."""

    def __init__(self, max_age: float = MAX_AGE) -> None:
        self._max_age = max_age
        self._lock = threading.Lock()
        self._answer: list[Row] | LabError = []
        self._expires = float("-inf")  # monotonic

    def get(self, fetch: Callable[[], list[Row]]) -> list[Row]:
        """Return the latest answer, or call ``fetch`` if it's too old.

        An error is shared too, so that threads don't wait for a hanging API one after another.
        """
        with self._lock:
            if time.monotonic() >= self._expires:
                try:
                    self._answer = fetch()
                except LabError as error:
                    self._answer = error
                self._expires = time.monotonic() + self._max_age
            if isinstance(self._answer, LabError):
                raise self._answer
            return list(self._answer)
