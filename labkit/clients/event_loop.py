"""pika's connection and event loop, with what the lab adds: the socket, whether everything is sent, precise timers.

pika tells its loop which socket it uses, and when it wants to write there, through the interface that it has for other
loops as well. https://pika.readthedocs.io/en/stable/modules/adapters/select.html
"""

import socket
import time
from collections.abc import Callable
from typing import Any

import pika
from pika.adapters.select_connection import IOLoop

from labkit.base.log import logger
from labkit.clients.ticks import short_ticks

LOOP_RESOLUTION = 0.001  # seconds; poll and epoll round their timeouts up to a whole millisecond


class EventLoop(IOLoop):
    """The loop of a single connection."""

    unsent = False  # True while bytes wait to be sent
    _file = -1  # of the socket

    def start(self) -> None:
        with short_ticks():
            super().start()

    def duplicate_socket(self) -> socket.socket:
        """Return a socket object of its own for the open connection, with which it can be broken."""
        return socket.fromfd(self._file, socket.AF_INET, socket.SOCK_STREAM)

    def add_handler(self, fd: int, handler: Callable[[int, int], None], events: int) -> None:
        self._file = fd
        super().add_handler(fd, handler, events)

    def update_handler(self, fd: int, events: int) -> None:
        self.unsent = bool(events & self.WRITE)
        super().update_handler(fd, events)

    def remove_handler(self, fd: int) -> None:
        self.unsent = False
        super().remove_handler(fd)


class LoopConnection(pika.SelectConnection):
    """A connection that can send each frame as it is written, and not in the next turn of the loop.

    A client that waits for an answer to each frame needs half the processor time this way. Others are faster when
    several frames are sent together.
    """

    def send_unbuffered(self, broker: socket.socket) -> None:
        """Send each frame immediately from now on. TLS needs pika's own socket, which encrypts, and stays as it is."""
        loop = self.ioloop
        buffered = getattr(
            self, "_adapter_emit_data", None
        )  # pika's own method: another version may have none
        if buffered is None or self.params.ssl_options is not None:
            return

        def send(data: bytes) -> None:
            if not loop.unsent:
                # Not a ``with ignoring`` block, because this runs for every frame.
                try:
                    data = data[broker.send(data) :]
                except OSError:
                    logger.debug("The socket is full or closed; leaving the frame to pika", exc_info=True)
            if data:
                buffered(data)

        self._adapter_emit_data = send  # type: ignore[method-assign]


class PausableTimer:
    """Calls ``done`` in the ``loop`` after ``seconds`` of work at speed 1; starts immediately.

    The loop's own timers would make a task of 10.2 ms take 11 ms. So this one asks to be woken slightly early, and
    sleeps for the rest of the time.
    """

    def __init__(self, loop: IOLoop, seconds: float, speed: float, done: Callable[[], None]) -> None:
        self._loop, self._work_left, self._done = loop, seconds, done
        self._speed, self._since = 0.0, time.perf_counter()
        self._timer: Any = None
        self.run_at(speed)

    def run_at(self, speed: float) -> None:
        """Continue at this speed; 0 pauses."""
        now = time.perf_counter()
        self._work_left -= (now - self._since) * self._speed
        self._since, self._speed = now, speed
        if self._timer is not None:
            self._loop.remove_timeout(self._timer)
            self._timer = None
        if speed:
            delay = self._work_left / speed - LOOP_RESOLUTION
            self._timer = self._loop.call_later(max(0.0, delay), self._finish)

    def _finish(self) -> None:
        remaining = self._since + self._work_left / self._speed - time.perf_counter()
        if remaining > 0:
            time.sleep(remaining)
        self._done()
