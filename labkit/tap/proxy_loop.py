"""The event loop of a proxy, which behaves the same on every system."""

import asyncio
import sys
import time

from labkit.clients.ticks import short_ticks

# On Windows, select() raises an error if it gets more than 512 sockets. A few are needed for listening.
MAX_SOCKETS = 500 if sys.platform == "win32" else sys.maxsize


class ProxyLoop(asyncio.SelectorEventLoop):
    """An event loop whose timers are accurate enough for a latency of a few milliseconds.

    asyncio uses ``time.monotonic``, which advances in steps of 15.6 ms on Windows before Python 3.13. And its default
    loop there, the proactor, logs an error for each connection that is reset.
    """

    def __init__(self) -> None:
        super().__init__()
        # asyncio fires a timer this much too early.
        self._clock_resolution = time.get_clock_info("perf_counter").resolution

    def time(self) -> float:
        return time.perf_counter()

    def run_forever(self) -> None:
        with short_ticks():
            super().run_forever()
