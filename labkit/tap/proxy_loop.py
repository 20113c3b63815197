"""The event loop of a proxy, which behaves the same on every system."""

import asyncio
import sys

from labkit.clients.ticks import short_ticks

# On Windows, select() raises an error if it gets more than 512 sockets. A few are needed for listening.
MAX_SOCKETS = 500 if sys.platform == "win32" else sys.maxsize


class ProxyLoop(asyncio.SelectorEventLoop):
    """An event loop whose timers are accurate enough for a latency of a few milliseconds.

    It isn't Windows' default loop, the proactor, which logs an error for each connection that is reset.
    """

    def run_forever(self) -> None:
        with short_ticks():
            super().run_forever()
