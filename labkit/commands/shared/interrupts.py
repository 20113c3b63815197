"""Hold Ctrl-C back while the main thread does something that must not be left half done."""

from __future__ import annotations

import contextlib
import signal
import threading
from collections.abc import Iterator
from types import FrameType

SIGNALS = [getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP") if hasattr(signal, name)]


@contextlib.contextmanager
def deferred_interrupts() -> Iterator[None]:
    """Handle Ctrl-C, SIGTERM or SIGHUP when the block ends. A second signal is handled immediately."""
    if threading.current_thread() is not threading.main_thread():
        yield  # Python delivers signals to the main thread only
        return
    handlers = {number: handler for number in SIGNALS if callable(handler := signal.getsignal(number))}
    pending: list[int] = []

    def defer(number: int, frame: FrameType | None) -> None:
        if pending:
            handlers[pending.pop()](number, frame)
        else:
            pending.append(number)

    try:
        for number in handlers:
            signal.signal(number, defer)
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for number in pending:
            handlers[number](number, None)


@contextlib.contextmanager
def single_interrupt() -> Iterator[None]:
    """Handle only the first Ctrl-C, SIGTERM or SIGHUP in this block, so that a second can't cut the cleanup short."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    handlers = {number: handler for number in SIGNALS if callable(handler := signal.getsignal(number))}

    def interrupt(number: int, frame: FrameType | None) -> None:
        ignore_interrupts()
        handlers[number](number, frame)

    try:
        for number in handlers:
            signal.signal(number, interrupt)
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)


def ignore_interrupts() -> None:
    """Ignore all three signals for the rest of a ``single_interrupt`` block, also in programs that are started now."""
    if threading.current_thread() is threading.main_thread():
        for number in SIGNALS:
            if callable(signal.getsignal(number)):
                signal.signal(number, signal.SIG_IGN)
