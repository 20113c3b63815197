"""See if a program works on a task after acknowledging it, from the activity of its threads and processes (Linux)."""

import time
from pathlib import Path

from labkit.tools.judge.observing.process_activity import context_switches_by_thread, descendants
from labkit.tools.judge.running.trial_runner import TrialRunner

TASK_SECONDS = (0.7, 1.3, 1.0, 1.6)  # no timer of a program's own ends together with all of them
ATTEMPTS = 2  # of each: Node.js collects garbage 8 s after its start, which hides the end of a task
WATCHED_AFTERWARDS = 0.7  # seconds
# Seconds until a thread or process may begin with a task; after its end it must be quiet as soon
START_DELAY = 0.3
TOLERANCE = 0.12  # seconds by which it may end too early
POLL_INTERVAL = 0.02  # seconds


def works_after_acknowledging(runner: TrialRunner) -> bool:
    """Return True if, for each of several tasks, a thread begins with the task and ends when its time is over.

    Only Linux shows this; return False elsewhere.
    """
    return Path("/proc/self/task").is_dir() and all(
        any(_a_thread_works_on_it(runner, seconds) for _ in range(ATTEMPTS)) for seconds in TASK_SECONDS
    )


def _a_thread_works_on_it(runner: TrialRunner, seconds: float) -> bool:
    pid = runner.programs[0].pid
    before = _context_switches(pid)
    (history,) = runner.publish_new(1, seconds, measure=True)
    expected = history.task.seconds
    if not runner.wait_until(lambda: history.deliveries, 5) or expected is None:
        return False
    began = history.deliveries[0].time
    first: dict[int, float] = {}  # by thread: when it was active after the delivery, for the first time
    last: dict[int, float] = {}  # and for the last time
    while (now := time.perf_counter() - began) < expected + WATCHED_AFTERWARDS:
        switches = _context_switches(pid)
        for thread in before.keys() | switches.keys():
            if before.get(thread) != switches.get(thread):
                first.setdefault(thread, now)
                last[thread] = now
        before = switches
        time.sleep(POLL_INTERVAL)
    return any(
        first[thread] < START_DELAY and -TOLERANCE < last[thread] - expected < START_DELAY for thread in last
    )


def _context_switches(pid: int) -> dict[int, int]:
    """Return the context switches of each thread, by its id: those of the program and of the processes it started."""
    switches = context_switches_by_thread(pid)
    for process in descendants(pid):
        switches |= context_switches_by_thread(process.pid)
    return switches
