"""Hold Ctrl-C back while the main thread does something that must not be left half done."""

import contextlib
import signal
import threading
from collections.abc import Callable, Iterator
from types import FrameType

SIGNALS = [getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP") if hasattr(signal, name)]

type Handler = Callable[[int, FrameType | None], object]


def _handlers() -> dict[int, Handler]:
    """Return the signals' Python handlers. Other threads get none, because only the main thread receives signals."""
    if threading.current_thread() is not threading.main_thread():
        return {}
    return {number: handler for number in SIGNALS if callable(handler := signal.getsignal(number))}


@contextlib.contextmanager
def _replacing(handlers: dict[int, Handler], replacement: Handler) -> Iterator[None]:
    try:
        for number in handlers:
            signal.signal(number, replacement)
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)


@contextlib.contextmanager
def deferred_interrupts() -> Iterator[None]:
    """Handle Ctrl-C, SIGTERM or SIGHUP when the block ends. A second signal is handled immediately."""
    handlers = _handlers()
    pending: list[int] = []

    def defer(number: int, frame: FrameType | None) -> None:
        if pending:
            handlers[pending.pop()](number, frame)
        else:
            pending.append(number)

    try:
        with _replacing(handlers, defer):
            yield
    finally:
        for number in pending:
            handlers[number](number, None)


@contextlib.contextmanager
def single_interrupt() -> Iterator[None]:
    """Handle only the first Ctrl-C, SIGTERM or SIGHUP in this block, so that a second can't cut the cleanup short."""
    handlers = _handlers()

    def interrupt(number: int, frame: FrameType | None) -> None:
        ignore_interrupts()
        handlers[number](number, frame)

    with _replacing(handlers, interrupt):
        yield


def ignore_interrupts() -> None:
    """Ignore all three signals for the rest of a ``single_interrupt`` block, also in programs that are started now."""
    for number in _handlers():
        signal.signal(number, signal.SIG_IGN)
