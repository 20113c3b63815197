"""Watch which of a worker's child processes are active. Even a task that only sleeps wakes its process up twice."""

import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import psutil

from labkit.base.log import ignoring
from labkit.base.processes import INSPECTION_ERRORS

SAMPLE_INTERVAL = 0.05  # seconds


class Usage(NamedTuple):
    """What a process has used since it started. ``bytes_read`` is 0 where the system doesn't count it."""

    bytes_read: int
    cpu_seconds: float
    context_switches: int


@dataclass
class Activity:
    """What one process has done while it was being watched. Times are those of ``time.perf_counter()``, or 0."""

    process: psutil.Process
    is_new: bool  # it started after the watch did
    before: Usage
    now: Usage
    first_active: float = 0.0
    first_read: float = 0.0
    last_active: float = 0.0
    exited: bool = False

    @property
    def cpu_seconds(self) -> float:
        return self.now.cpu_seconds - self.before.cpu_seconds

    def record(self, usage: Usage, moment: float) -> None:
        """Take note of a new sample."""
        if usage != self.now:
            self.first_active = self.first_active or moment
            self.last_active = moment
        if usage.bytes_read > self.now.bytes_read:
            self.first_read = self.first_read or moment
        self.now = usage


class ProcessWatch:
    """Records the activity of the processes that ``list_processes`` returns, from now on."""

    def __init__(self, list_processes: Callable[[], list[psutil.Process]]) -> None:
        self._list_processes = list_processes
        self._last_sample = 0.0
        self.activities: dict[psutil.Process, Activity] = {}
        for process in list_processes():
            if usage := _usage(process):
                self.activities[process] = Activity(process, False, usage, usage)

    def sample(self) -> None:
        """Look at the processes again."""
        moment = self._last_sample = time.perf_counter()
        for process in self._list_processes():
            if process not in self.activities:
                nothing = Usage(0, 0.0, 0)
                self.activities[process] = Activity(process, True, nothing, nothing, moment, moment, moment)
        for activity in self.activities.values():
            if activity.exited:
                continue
            if usage := _usage(activity.process):
                activity.record(usage, moment)
            else:
                activity.exited = True
                activity.last_active = moment

    def sample_if_due(self) -> None:
        """Look at the processes again, unless that has only just happened: listing them is expensive."""
        if time.perf_counter() - self._last_sample >= SAMPLE_INTERVAL:
            self.sample()


def descendants(pid: int) -> list[psutil.Process]:
    """Return the processes that this one has started, directly or not; none if it has exited."""
    with ignoring(*INSPECTION_ERRORS):
        return psutil.Process(pid).children(recursive=True)
    return []


def context_switches_by_thread(pid: int) -> dict[int, int]:
    """Return the number of context switches of each thread of a process. Only Linux reports them."""
    switches: dict[int, int] = {}
    with ignoring(OSError):  # the process has exited
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with ignoring(OSError):  # the thread has exited
                lines = (thread / "status").read_text(encoding="utf-8", errors="replace").splitlines()
                counts = [int(line.split()[-1]) for line in lines if "ctxt_switches:" in line]
                switches[int(thread.name)] = sum(counts)
    return switches


def _usage(process: psutil.Process) -> Usage | None:
    """Return what the process has used so far; None if it has exited or may not be inspected."""
    with ignoring(*INSPECTION_ERRORS, NotImplementedError):
        if process.is_running() and process.status() != psutil.STATUS_ZOMBIE:
            times = process.cpu_times()
            return Usage(_bytes_read(process), times.user + times.system, _context_switches(process))
    return None


def _bytes_read(process: psutil.Process) -> int:
    # Some kernels don't keep this count, and then psutil has no such method.
    with ignoring(psutil.AccessDenied, AttributeError, OSError):
        if sys.platform == "linux":
            return process.io_counters().read_chars
        if sys.platform == "win32":
            return process.io_counters().read_bytes
    return 0


def _context_switches(process: psutil.Process) -> int:
    # On Linux, psutil counts only those of the main thread.
    return sum(context_switches_by_thread(process.pid).values() or process.num_ctx_switches())
