"""Look at a program's threads, to see whether any of them is working or all are waiting."""

from __future__ import annotations

import contextlib
import gc
import linecache
import os
import re
import sys
import threading
from collections.abc import Iterator
from enum import Enum
from types import FrameType

# These run a connection's callbacks until it closes.
_PIKA_LOOPS = {
    ("pika.adapters.blocking_connection", "start_consuming"),
    ("pika.adapters.blocking_connection", "consume"),
    ("pika.adapters.select_connection", "start"),
}
# These wait for another thread.
_WAITS = {
    ("threading", "wait"),
    ("threading", "join"),
    ("threading", "_shutdown"),
    ("concurrent.futures.thread", "_worker"),
}
_PROMPT = re.compile(r"\s*input\(")
# A loop with one statement. If its condition compares anything, it may stand for work that lasts until a deadline.
_EMPTY_LOOP = re.compile(
    r"( *)while [^<>\n]*:\s+([\w.]*(sleep|process_data_events)\(.*\)|pass) *(#.*)?\n(?!\s*^\1 +\S)",
    re.MULTILINE,
)


class Activity(Enum):
    """What a thread is doing."""

    RECEIVING = "receiving"  # it waits for a delivery, or keeps polling an empty queue
    PAUSING = "pausing"  # it waits for a delivery, but runs again after a timeout
    WAITING = "waiting"  # for input or for another thread, without a timeout
    LOOPING = "looping"  # in a loop that only keeps the program running
    UNKNOWN = "unknown"  # it may be working


@contextlib.contextmanager
def current_frames() -> Iterator[dict[int, FrameType]]:
    """Yield the innermost frame of each thread, by thread ID. The frames are only safe to use within the block.

    Before Python 3.12, a garbage collection can begin in the middle of ``sys._current_frames`` or ``frame.f_back``, and
    freeze or crash the process: https://github.com/python/cpython/issues/106883
    """
    was_enabled = gc.isenabled()
    frames: dict[int, FrameType] = {}
    try:
        gc.disable()
        frames = sys._current_frames()
        yield frames
    finally:
        frames.clear()
        if was_enabled:
            gc.enable()


def stack(frame: FrameType | None) -> Iterator[FrameType]:
    """Yield a frame and its callers."""
    while frame is not None:
        yield frame
        frame = frame.f_back


def module_of(frame: FrameType) -> str:
    """Return the name of the module whose code a frame runs."""
    return str(frame.f_globals.get("__name__"))


def is_library(frame: FrameType) -> bool:
    """Return True for the code of pika, the standard library or the probe."""
    package = module_of(frame).partition(".")[0]
    return package in ("pika", __package__) or package in sys.stdlib_module_names


def started_threads() -> list[threading.Thread]:
    """Return the threads that the program has started, without pika's."""
    others = (thread for thread in threading.enumerate() if thread is not threading.main_thread())
    return [thread for thread in others if not thread.name.startswith("pika-")]


def script_lines(frame: FrameType | None) -> list[int]:
    """Return the script's lines on a thread's stack, innermost first, up to the call of a consumer's callback."""
    return [caller.f_lineno for caller in _callers(frame) if module_of(caller) == "__main__"]


def _callers(frame: FrameType | None) -> Iterator[FrameType]:
    """Yield the program's own frames on a thread's stack, up to the call of a consumer's callback."""
    for caller in stack(frame):
        if (module_of(caller), caller.f_code.co_name) == (f"{__package__}.observer", "on_message"):
            return
        if caller.f_lineno and not is_library(caller):
            yield caller


def is_in_other_module() -> bool:
    """Return True if the running callback has code of a module other than the script on its stack."""
    return any(module_of(caller) != "__main__" for caller in _callers(sys._getframe()))


def calling_line() -> dict[str, object]:
    """Return the file and line number of the code that called one of the wrappers."""
    frame = next(_callers(sys._getframe()), sys._getframe())
    return {"file": frame.f_code.co_filename, "line": frame.f_lineno}


def activity_of(frame: FrameType, *, may_loop: bool) -> Activity:
    """Return what the thread with this innermost frame is doing. ``may_loop`` allows for ``LOOPING``."""
    if (module_of(frame), frame.f_code.co_name) in _WAITS and frame.f_locals.get("timeout") is None:
        return Activity.WAITING
    for caller in stack(frame):
        if not is_library(caller):
            break
        if (module_of(caller), caller.f_code.co_name) in _PIKA_LOOPS:
            has_timeout = caller.f_locals.get("inactivity_timeout") is not None
            return Activity.PAUSING if has_timeout else Activity.RECEIVING
    # input() and sleep() have no frames of their own.
    own = next(_callers(frame), frame)
    lines = linecache.getlines(own.f_code.co_filename)
    position = (own.f_lineno or 1) - 1
    if own is frame and _PROMPT.match("".join(lines[position : position + 1])):
        return Activity.WAITING
    starts = (position, max(0, position - 1))
    if may_loop and any(_EMPTY_LOOP.match("".join(lines[start:])) for start in starts):
        in_pika = any(module_of(caller) == "pika.adapters.blocking_connection" for caller in stack(frame))
        return Activity.RECEIVING if in_pika else Activity.LOOPING
    return Activity.UNKNOWN


def only_keeps_running(main_frame: FrameType) -> bool:
    """Return True if the main thread is waiting for something other than a task from a ``queue.Queue``."""
    # Outside of any loop or function, a sleep can't be the work on a task.
    line = linecache.getline(main_frame.f_code.co_filename, main_frame.f_lineno or 0)
    if main_frame.f_back is None and line.startswith(("time.sleep(", "sleep(")):
        return True
    reads_queue = any(module_of(caller) == "queue" for caller in stack(main_frame))
    return not reads_queue and activity_of(main_frame, may_loop=True) is not Activity.UNKNOWN


def full_buffer_size(frames: dict[int, FrameType]) -> int:
    """Return the size of a ``pika.Connection``'s buffer if its I/O thread is waiting for room there; otherwise 0."""
    for thread in threading.enumerate():
        if thread.name.startswith("pika-ioloop") and thread.ident in frames:
            waiter = frames[thread.ident].f_back
            if waiter is not None and (module_of(waiter), waiter.f_code.co_name) == ("queue", "put"):
                return int(waiter.f_locals["self"].maxsize)
    return 0


def has_running_child() -> bool:
    """Return True if a child process may be running."""
    if sys.platform == "win32" or not hasattr(os, "waitid"):
        return "multiprocessing" in sys.modules
    try:
        return os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None
    except ChildProcessError:
        return False
