"""The labs that are open in this Python, and what an interrupt does to them.

An interrupt (Ctrl-C, the stop button) ends the experiment, so that the next one does not get its tasks. Leaving Python
closes all labs.
"""

import atexit
import contextlib
import functools
import signal
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from labkit.base import notebook
from labkit.base.log import ignoring
from labkit.errors import BrokenProgramError, LabError

Tap = Any  # a ``LabTap``: that module's lab is built on this one
_open: dict[str, Any] = {}  # each ``Lab`` by its lesson
SHUTDOWN_REQUEST_DELAY = 1.0  # seconds; the request normally follows the interrupt within milliseconds


def add(lab: Any) -> None:
    _open[lab.lesson] = lab


def discard(lab: Any) -> None:
    if is_open(lab):
        del _open[lab.lesson]


def close_previous(lesson: str) -> None:
    """Close the lab that an earlier run of the same set-up cell has opened."""
    if previous := _open.pop(lesson, None):
        previous.close()


def is_open(lab: object) -> bool:
    return any(lab is each for each in _open.values())


def labs() -> list[Any]:
    return list(_open.values())


def taps() -> list[Tap]:
    return [tap for lab in _open.values() for tap in lab.taps]


def begin_all(keep: Sequence[object]) -> None:
    """Begin an experiment without workers and queues in each open lab, and close all taps but those to ``keep``."""
    for lab in labs():
        lab.ledger.record_cleanup()
    for tap in taps():
        if tap not in keep:
            tap.close()
    # An ExitStack runs these in reverse order, and runs all of them even if an ``at_end`` callback raises.
    with contextlib.ExitStack() as cleanup:
        for lab in labs():
            cleanup.callback(lab.delete_queues)
            cleanup.callback(lab.begin)


@notebook.when_interrupted
def abandon_all() -> None:
    with contextlib.ExitStack() as cleanup:
        for lab in labs():
            cleanup.callback(lab.abandon)


@atexit.register
def close_all() -> None:
    """Close all open labs; an error in one does not keep the others open."""
    with contextlib.ExitStack() as closing:
        for lab in labs():
            closing.enter_context(ignoring(LabError))  # the broker is down; the next lab cleans up
            closing.callback(lab.close)


def abandon_if_interrupted[F: Callable[..., Any]](method: F) -> F:
    """Decorate a method of a lab: an interrupt or a broken program during the call abandons the experiment."""

    @functools.wraps(method)
    def call(lab: Any, *args: Any, **kwargs: Any) -> Any:
        try:
            return method(lab, *args, **kwargs)
        except KeyboardInterrupt, BrokenProgramError:
            lab.abandon()
            raise

    return call  # type: ignore[return-value]


def wait_for_shutdown_request() -> None:
    """Wait until it's clear whether this kernel lives on: Jupyter also interrupts a kernel before shutting it down."""
    if not notebook.in_notebook():
        return
    deadline = time.monotonic() + SHUTDOWN_REQUEST_DELAY
    while not notebook.kernel_is_shutting_down() and time.monotonic() < deadline:
        time.sleep(0.01)


@contextlib.contextmanager
def sigint_masked() -> Iterator[None]:
    """Ignore interrupts within this block: a second press of the stop button must not cut the clean-up short."""
    if threading.current_thread() is not threading.main_thread():
        yield  # Python delivers signals to the main thread only
        return
    # Not SIG_IGN, which a broker that is started here would inherit.
    before = signal.signal(signal.SIGINT, lambda *_: None)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)
