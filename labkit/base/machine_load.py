"""Tell whether this computer was so busy during an experiment that the measured times say little about RabbitMQ."""

import threading
import time
from collections.abc import Collection
from dataclasses import dataclass

import psutil

from labkit.base.log import ignoring

TOO_BUSY = "this computer was too busy to tell"
INTERVAL = 0.25  # seconds between two samples
MIN_IDLE_SHARE = 0.1  # of all processors together
MAX_WRITING_SHARE = 0.5  # of the time that programs wait for the disk
MAX_DELAY = 0.05  # seconds by which a sleeping thread may wake up late
MAX_STRAINED_SECONDS = 0.5
MAX_STRAINED_SHARE = 0.25
MIN_WATCHED_SECONDS = 1.0
MIN_PAUSE = 5.0  # seconds without a sample, for which this process must have been suspended
MIN_OWN_SHARE = (
    1 / 3
)  # of the processor time in use, if an experiment and its broker cause the strain themselves


@dataclass(frozen=True)
class MachineSample:
    """The clock and the system's counters at one moment, all in seconds. A counter that can't be read is 0."""

    clock: float
    processors: float = 0.0
    idle: float = 0.0
    writing: float = 0.0
    own: float = 0.0
    wall_clock: float = 0.0

    @classmethod
    def take(cls) -> MachineSample:
        """Read the clock and the counters."""
        processors = 0.0
        idle = 0.0
        writing = 0.0
        # Sandboxes hide some of these counters, and psutil reports that in several ways.
        with ignoring(OSError, RuntimeError, ValueError, psutil.Error):
            times = psutil.cpu_times()
            processors = sum(times)
            idle = times.idle
            writing = getattr(psutil.disk_io_counters(), "write_time", 0) / 1000
        return cls(time.monotonic(), processors, idle, writing, time.process_time(), time.time())

    def is_strained_since(self, earlier: MachineSample) -> bool:
        """Return True if the processors or the disk had no capacity to spare, or if this sample came late."""
        seconds = self.clock - earlier.clock
        return (
            seconds > INTERVAL + MAX_DELAY
            or self.idle - earlier.idle < MIN_IDLE_SHARE * (self.processors - earlier.processors)
            or self.writing - earlier.writing > MAX_WRITING_SHARE * seconds
        )


class LoadWatch:
    """Samples the computer's load in the background, between ``start`` and ``stop`` or within a ``with`` block."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self.paused_seconds = 0.0
        self._strained_seconds = 0.0
        self._foreign_seconds = 0.0  # those of the strained seconds that other programs are to blame for
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._sample, name="machine load", daemon=True)

    def __enter__(self) -> LoadWatch:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self.stop()

    def start(self) -> None:
        """Start sampling."""
        self._thread.start()

    def stop(self) -> None:
        """Stop sampling. The result stays available."""
        self._stopped.set()
        if self._thread.is_alive():
            self._thread.join()

    def add(self, earlier: MachineSample, later: MachineSample) -> None:
        """Count the time between two consecutive samples."""
        seconds = later.clock - earlier.clock
        self.seconds += seconds
        self._add_pause(earlier, later)
        if later.is_strained_since(earlier):
            self._strained_seconds += seconds
            used = (later.processors - later.idle) - (earlier.processors - earlier.idle)
            if later.own - earlier.own < MIN_OWN_SHARE * used:
                self._foreign_seconds += seconds

    def _add_pause(self, earlier: MachineSample, later: MachineSample) -> None:
        # On some systems, only the wall clock advances while the computer is asleep.
        gap = max(later.clock - earlier.clock, later.wall_clock - earlier.wall_clock)
        if gap >= MIN_PAUSE:
            self.paused_seconds += gap

    @property
    def busy(self) -> bool:
        """Whether the computer has been strained for long enough to distort a measurement."""
        return self._strained_seconds > min(MAX_STRAINED_SECONDS, MAX_STRAINED_SHARE * self.seconds)

    @property
    def busy_with_other_programs(self) -> bool:
        """Whether other programs, rather than this one, strained the computer for a good part of the time."""
        return self._foreign_seconds > MAX_STRAINED_SHARE * self.seconds

    def _sample(self) -> None:
        earlier = MachineSample.take()
        while not self._stopped.wait(INTERVAL):
            later = MachineSample.take()
            self.add(earlier, later)
            earlier = later
        self._add_pause(earlier, MachineSample.take())


def was_busy(watches: Collection[LoadWatch]) -> bool:
    """Return True if any of these watches saw a busy computer. If they ran too briefly to tell, look at it now."""
    if any(watch.busy for watch in watches):
        return True
    if sum(watch.seconds for watch in watches) >= MIN_WATCHED_SECONDS:
        return False
    with LoadWatch() as present:
        time.sleep(MIN_WATCHED_SECONDS)
    return present.busy
