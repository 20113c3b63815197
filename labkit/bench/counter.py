"""What all benchmark consumers share: the message body, and a counter that times them."""

import threading
import time

BODY = "x" * 64


class Counter:
    """Counts ``count`` messages, and measures the ``seconds`` from the first to the last."""

    def __init__(self, count: int) -> None:
        self.left = count
        self.seconds = 0.0
        self.finished = threading.Event()
        self._began = 0.0

    def __call__(self, *_: object) -> bool:
        """Count a message; return True if it was the last."""
        self._began = self._began or time.perf_counter()
        self.left -= 1
        if not self.left:
            self.seconds = time.perf_counter() - self._began
            self.finished.set()
        return self.left <= 0
