"""Forward the bytes of one direction as they arrive, unless a fault holds, delays or limits them.

Nothing is dropped or reordered: what is held is sent when the fault is over.
"""

import asyncio
from collections import deque
from collections.abc import Callable

MOST_HELD = 64 * 1024 * 1024  # bytes; beyond, the other side is not read any more
BURST = 0.05  # seconds of bandwidth that may be sent in one piece
SHORTEST_WAIT = 0.001  # seconds


class ByteForwarder:
    """Send bytes to ``transport``, which may be silent, delayed or limited for a while."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        transport: asyncio.Transport,
        set_reading: Callable[[bool], None] = lambda _: None,
        write: Callable[[bytes], object] | None = None,
    ) -> None:
        """``set_reading(False)`` is called when too much is held, ``set_reading(True)`` when there is room again.

        ``write`` gets the bytes when they may be sent, instead of the transport.
        """
        self._loop, self._transport, self._set_reading = loop, transport, set_reading
        self._write_to = write or transport.write
        self._full = False
        self._when_empty: Callable[[], None] | None = None
        self._queue: deque[tuple[float, bytes]] = deque()  # from when on it may be sent, and what
        self._held = 0  # bytes in the queue
        self._timer: asyncio.TimerHandle | None = None
        self._delay = 0.0
        self._rate: float | None = None
        self._allowance, self._allowance_at = 0.0, 0.0  # bytes that could be sent in one piece at that time
        self._silent = False

    @property
    def held(self) -> int:
        return self._held

    def send(self, data: bytes) -> None:
        """Send the bytes, now or when the faults allow it."""
        if not (self._queue or self._delay or self._rate or self._silent):
            self._write(data)
            return
        self._queue.append((self._loop.time() + self._delay, data))
        self._held += len(data)
        if self._held > MOST_HELD and not self._full:
            self._full = True
            self._set_reading(False)
        self._send_due()

    def when_empty(self, callback: Callable[[], None]) -> None:
        """Call back as soon as everything that has arrived was sent."""
        if self._queue or self._silent:
            self._when_empty = callback
        else:
            callback()

    def set_silent(self, silent: bool) -> None:
        """Hold everything from now on, or send it."""
        self._silent = silent
        self._send_due()

    def set_delay(self, seconds: float) -> None:
        """Hold everything that arrives from now on for this number of seconds."""
        self._delay = seconds

    def set_rate(self, rate: float | None) -> None:
        """Limit the bytes a second from now on; None is no limit."""
        self._rate, self._allowance, self._allowance_at = rate, 0.0, self._loop.time()
        self._send_due()

    def close(self) -> None:
        """Drop what is held, and send nothing more."""
        if self._timer is not None:
            self._timer.cancel()
        self._queue.clear()
        self._held, self._when_empty = 0, None

    def _send_due(self) -> None:
        """Send what may be sent, and set a timer for the rest."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        while self._queue and not self._silent:
            due, data = self._queue[0]
            wait = due - self._loop.time()
            if wait <= 0 and self._rate:
                data, wait = self._within_rate(data)
            if wait > 0:
                self._timer = self._loop.call_later(max(wait, SHORTEST_WAIT), self._send_due)
                return
            self._send_first(data)
        if self._full and self._held < MOST_HELD // 2:
            self._full = False
            self._set_reading(True)
        if not self._queue and not self._silent and (callback := self._when_empty) is not None:
            self._when_empty = None
            callback()

    def _send_first(self, data: bytes) -> None:
        """Send the first piece of the queue, or only ``data``, its beginning."""
        due, first = self._queue.popleft()
        if len(data) < len(first):
            self._queue.appendleft((due, first[len(data) :]))
        self._held -= len(data)
        self._write(data)

    def _write(self, data: bytes) -> None:
        if not self._transport.is_closing():
            self._write_to(data)

    def _within_rate(self, data: bytes) -> tuple[bytes, float]:
        """Return as much of the bytes as the rate allows now, or the seconds to wait until it allows any."""
        rate, now = self._rate or 1.0, self._loop.time()
        allowance = self._allowance + (now - self._allowance_at) * rate
        self._allowance, self._allowance_at = min(allowance, max(rate * BURST, 1.0)), now
        # Writing a few bytes takes as long as earning the next few, so tiny pieces would keep the loop to themselves.
        smallest_piece = min(len(data), max(rate * BURST / 2, 1.0))
        if self._allowance < smallest_piece:
            return data, (smallest_piece - self._allowance) / rate
        part = data[: int(self._allowance)]
        self._allowance -= len(part)
        return part, 0.0
