"""Tell whether a program can still be doing a task outside its callbacks: in a thread, a child process or a timer."""

from __future__ import annotations

import threading
import time
from types import FrameType

from . import threads
from .threads import Activity

SETTLING_TIME = 0.5  # seconds for the main thread to get from basic_consume to the place where it waits
BATCH_TIME = 5.0  # seconds for which a program may poll an empty queue before it acknowledges a batch
POLL_INTERVAL = 0.005  # seconds


class Idleness:
    """The threads, timers and polling loops of one program."""

    def __init__(self) -> None:
        self._last_timer = 0.0  # when it is due
        # By thread and queue: when it was first and last found empty since the thread's last message
        self._empty_fetches: dict[int, dict[str, tuple[float, float]]] = {}
        self._fetching_threads: set[int] = set()
        self._main_waits = False

    @property
    def found_nothing(self) -> bool:
        """True if a thread's last attempt to fetch a message returned none."""
        return bool(self._empty_fetches)

    def note_timer(self, delay: float) -> None:
        """Remember that some of the program's code will run after this many seconds."""
        self._last_timer = max(self._last_timer, time.monotonic() + delay)

    def note_fetch(self, queue: str, *, is_empty: bool) -> None:
        """Remember whether this thread has just got a message from ``basic_get`` or ``consume``."""
        self._fetching_threads.add(threading.get_ident())
        if is_empty:
            now = time.monotonic()
            times = self._empty_fetches.setdefault(threading.get_ident(), {})
            first, _ = times.get(queue, (now, now))
            times[queue] = (first, now)
        else:
            self._empty_fetches.pop(threading.get_ident(), None)

    def has_helpers(self) -> bool:
        """Return True if the program has started another thread, a child process or a timer that could do a task."""
        has_threads = any(thread is not threading.current_thread() for thread in threads.started_threads())
        return has_threads or self._has_later_work()

    def main_may_work(self) -> bool:
        """Return True if the main thread may be doing tasks while pika runs the callbacks in this one."""
        main_thread = threading.main_thread()
        deadline = time.monotonic() + SETTLING_TIME
        while not self._main_waits and main_thread is not threading.current_thread():
            with threads.current_frames() as frames:
                frame = frames.get(main_thread.ident or 0)
                self._main_waits = frame is None or threads.only_keeps_running(frame)
            if not self._main_waits:
                if time.monotonic() > deadline:
                    return True
                time.sleep(POLL_INTERVAL)
        return False

    def activities(self, frames: dict[int, FrameType], *, owes_answers: bool) -> set[Activity]:
        """Return how the threads are waiting, or nothing if any of them may run before the next delivery."""
        main_thread = threading.main_thread()
        activities = set()
        for thread in (main_thread, *threads.started_threads()):
            if self._seconds_of_polling(thread) > (BATCH_TIME if owes_answers else 0):
                activities.add(Activity.RECEIVING)
            elif frame := frames.get(thread.ident or 0):
                may_loop = thread is main_thread and thread.ident not in self._fetching_threads
                activities.add(threads.activity_of(frame, may_loop=may_loop))
        # After a timeout, the program may acknowledge a batch.
        if owes_answers and Activity.PAUSING in activities:
            return set()
        if Activity.UNKNOWN in activities or self._has_later_work():
            return set()
        return activities

    def _seconds_of_polling(self, thread: threading.Thread) -> float:
        """Return for how long a thread has kept finding a queue empty; 0 after the first time."""
        times = list(self._empty_fetches.get(thread.ident or 0, {}).values())
        return max((last - first for first, last in times), default=0.0)

    def _has_later_work(self) -> bool:
        return self._last_timer > time.monotonic() or threads.has_running_child()
