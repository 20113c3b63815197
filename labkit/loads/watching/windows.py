"""Select a window, which is a stretch of consecutive readings, and measure what happened in it."""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence

from labkit.loads.load import Load, total
from labkit.loads.watching.readings import Reading, WorkerReading
from labkit.words import duration

MIN_READINGS = 3  # in a window


def backlog(reading: Reading) -> int:
    """Return the number of messages that are ready or unacknowledged, as far as the API shows them."""
    if reading.queue is None:
        return sum(map(reading.held_by, reading.workers))
    return reading.queue.ready + reading.queue.unacknowledged


def last_window(readings: Sequence[Reading], seconds: float) -> Sequence[Reading]:
    """Return the fewest latest readings that span this many seconds, or none if all of them don't."""
    for start in range(len(readings) - MIN_READINGS, -1, -1):
        if readings[-1].time - readings[start].time >= seconds:
            return readings[start:]
    return ()


def span_text(window: Sequence[Reading]) -> str:
    """Return the length of a window in words, rounded down to whole seconds."""
    return duration(math.floor(window[-1].time - window[0].time))


def throughout(window: Sequence[Reading]) -> dict[str, list[WorkerReading]]:
    """Return the readings of each worker that has real numbers in the whole window."""
    return {
        name: [reading.workers[name] for reading in window]
        for name in (window[-1].workers if window else ())
        if all(name in reading.workers and not reading.workers[name].load.late for reading in window)
    }


def count_rises(values: Sequence[int]) -> int:
    """Return how many of the values are higher than the one before."""
    return sum(later > earlier for earlier, later in itertools.pairwise(values))


def queue_counts(reading: Reading) -> Load:
    """Return the queue's own counts, which include workers that crash, or else the sum over its workers."""
    queue = reading.queue
    if queue is None:
        return total(worker.load for worker in reading.workers.values() if not worker.shared)
    return Load(
        "",
        queue.delivered + queue.fetched,
        queue.acknowledged,
        queue.redelivered,
        queue.unacknowledged,
        queue.automatic,
    )
