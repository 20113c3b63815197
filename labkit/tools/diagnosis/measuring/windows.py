"""Select a window, which is a stretch of consecutive readings, and measure what happened in it."""

import itertools
import math
from collections.abc import Callable, Sequence
from dataclasses import replace

from labkit.base.words import duration, plural
from labkit.loads.load import Load, total
from labkit.tools.diagnosis.measuring.balance import deliveries, waiting
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, QueueReading, WorkerReading

MIN_READINGS = 3  # in a window
MIN_STEPS = 6  # reports that show a pace
REGULAR_SHARE = 0.8  # of the reports, which must agree on it
REPORT_INTERVAL = MAX_LAG / 2  # seconds
WINDOW = MAX_LAG + 2  # seconds for which a comparison between workers must hold
TREND = 18.0  # seconds for a trend; a third of it is longer than one statistics interval
SUSTAINED = 45.0  # seconds that a symptom must last for a warning, if a healthy system shows it briefly


def backlog(reading: QueueReading) -> int:
    """Return the number of messages that are ready or unacknowledged, as far as the API shows them."""
    if reading.queue is None:
        return sum(map(reading.held_by, reading.workers))
    return waiting(reading.queue) + reading.queue.unacknowledged


def last_window(readings: Sequence[QueueReading], seconds: float) -> Sequence[QueueReading]:
    """Return the fewest latest readings that span this many seconds, or none if all of them don't."""
    for start in range(len(readings) - MIN_READINGS, -1, -1):
        if readings[-1].time - readings[start].time >= seconds:
            return readings[start:]
    return ()


def streak(readings: Sequence[QueueReading], applies: Callable[[QueueReading], object]) -> list[QueueReading]:
    """Return the latest readings in a row to which a condition applies, oldest first."""
    return list(itertools.takewhile(applies, reversed(readings)))[::-1]


def span_text(window: Sequence[QueueReading]) -> str:
    """Return the length of a window in words, rounded down to whole seconds."""
    return duration(math.floor(window[-1].time - window[0].time))


def throughout(window: Sequence[QueueReading]) -> dict[str, list[WorkerReading]]:
    """Return the readings of each worker that has real numbers in the whole window."""
    return {
        name: [reading.workers[name] for reading in window]
        for name in (window[-1].workers if window else ())
        if all(name in reading.workers and not reading.workers[name].load.late for reading in window)
    }


def count_rises(values: Sequence[int]) -> int:
    """Return how many of the values are higher than the one before."""
    return sum(later > earlier for earlier, later in itertools.pairwise(values))


def climbs(values: Sequence[int]) -> bool:
    """Return True if the values rise in each third, and end up above every early peak. Bursts alone don't do that."""
    marks = [round(third * (len(values) - 1) / 3) for third in range(4)]
    if not values or count_rises([values[mark] for mark in marks]) < 3:
        return False
    return min(values[marks[2] :]) > max(values[: marks[1] + 1])


def has_fixed_pace(readings: Sequence[QueueReading], name: str) -> bool:
    """Return True if the worker acknowledged nearly the same number of messages in most of RabbitMQ's reports.

    A worker with a backlog does that if its tasks are alike. A pool's pace follows its load, and varies by chance.
    """
    totals = [(each.time, each.workers[name].load.acknowledged) for each in readings if name in each.workers]
    steps: list[set[float]] = []
    since, counted = totals[0]
    for (before, _), (time, count) in itertools.pairwise(totals):
        if count > counted and time - since > REPORT_INTERVAL / 2:
            # If the broker is sampled only rarely, a step spans one of two numbers of reports.
            reports = max(1, (time - before) / REPORT_INTERVAL)
            steps.append({(count - counted) / whole(reports) for whole in (math.floor, math.ceil)})
            since = time
            counted = count
    expected = min(len(totals) - 1, (totals[-1][0] - totals[0][0]) / REPORT_INTERVAL)
    return any(
        sum(any(low <= pace <= max(low + 1, 1.15 * low) for pace in step) for step in steps)
        >= max(MIN_STEPS, REGULAR_SHARE * max(expected, len(steps)))
        for low in set().union(*steps)
    )


def has_drained(rows: Sequence[WorkerReading]) -> bool:
    """Return True if a worker has gone on to acknowledge most of what it held at the peak of these readings."""
    loads = [row.load for row in rows]
    most = max((load.unacknowledged for load in loads), default=0)
    since_peak = list(itertools.dropwhile(lambda load: 2 * load.unacknowledged <= most, loads))
    # With a prefetch count of 1, an acknowledgement can only be for the message that it held.
    return any(
        load.acknowledged > since_peak[0].acknowledged
        and (4 * load.unacknowledged < most or load.prefetch == 1)
        for load in since_peak
    )


def queue_counts(reading: QueueReading) -> Load:
    """Return the queue's own counts, which include workers that crash, or else the sum over its workers."""
    queue = reading.queue
    if queue is None:
        return total(worker.load for worker in reading.workers.values() if not worker.shared)
    delivered = deliveries(queue)
    return Load("", delivered, queue.acknowledged, queue.redelivered, queue.unacknowledged, queue.automatic)


def counted_since(earlier: Load, later: Load) -> Load:
    """Return the later load, with only the deliveries and acknowledgements that came after the earlier one."""
    return replace(
        later,
        delivered=later.delivered - earlier.delivered,
        acknowledged=later.acknowledged - earlier.acknowledged,
        redelivered=later.redelivered - earlier.redelivered,
        automatic=later.automatic - earlier.automatic,
    )


def acks_text(count: int) -> str:
    """Return a number of acknowledgements in words."""
    return plural(count, "acknowledgement") if count else "no acknowledgements"


def backlog_change(readings: Sequence[QueueReading]) -> str:
    """Return a clause that says how the backlog changed in these readings."""
    backlogs = list(map(backlog, readings))
    if min(backlogs) == max(backlogs):
        return f"the backlog stayed at {backlogs[0]:,}"
    if 2 * abs(backlogs[-1] - backlogs[0]) <= max(backlogs) - min(backlogs):
        return f"the backlog was between {min(backlogs):,} and {max(backlogs):,}"
    verb = "grew" if backlogs[-1] > backlogs[0] else "fell"
    return f"the backlog {verb} from {backlogs[0]:,} to {backlogs[-1]:,}"
