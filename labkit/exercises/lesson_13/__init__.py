"""Lesson 13, how many workers: two exercises, and orders that keep workers busy to a chosen degree."""

import math
import re
from pathlib import Path
from typing import Any

import numpy as np

from labkit.base import checks
from labkit.base.learner_files import reporting_write_errors
from labkit.base.shared_files import write_if_changed
from labkit.base.words import plural
from labkit.errors import UsageError
from labkit.exercises.shared.exercise import expect, expect_numbers
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.tasks.poisson_arrivals import MAX_TASKS, MAX_UTILIZATION
from labkit.tasks.reading.recorded import RecordedWorkload

texts = Texts("lesson_13")
before, pager = texts.questions("before", "pager")

SECONDS = 0.1  # that an order takes on average
WORKERS = 4
DURATION = 6.0  # seconds in which the orders arrive
MIN_ORDERS = 2  # one at each end of the duration
FALLS = 30  # per cent by which the consumer capacity falls while a learner looks at it and types
SEED = 4  # gives orders that wait about as long as in a very long run
PERCENTAGE = re.compile(r"\s*(\d+(?:\.\d+)?)\s*%\s*")


def orders(busy: float, duration: float = DURATION, *, workers: int = WORKERS) -> RecordedWorkload:
    """Return ``duration`` seconds of orders that keep the ``workers`` ``busy`` for this share of the time (0.9 is 90%).

    They arrive at random moments and take different times, 0.1 s on average. Each call returns the same orders. If
    ``busy`` is above 1, they bring more work than the workers can handle.

    Raises:
        UsageError: If an argument is out of range, or if there would be fewer than two orders or over a million.
    """
    checks.number("busy", busy, above=0, most=MAX_UTILIZATION, unit="(0.9 stands for 90%)")
    checks.number("duration", duration, above=0, unit="seconds")
    checks.whole("workers", workers, least=1)
    count = round(busy * workers * duration / SECONDS)
    if not MIN_ORDERS <= count <= MAX_TASKS:
        raise UsageError(
            f"These settings produce {plural(count, 'order')}, but the experiment needs {MIN_ORDERS} to {MAX_TASKS:,}.",
            do="Change the utilization, the duration or the number of workers.",
        )
    random = np.random.default_rng(SEED)
    work, gaps = random.exponential(1.0, count), random.exponential(1.0, count)
    arrivals = np.cumsum(gaps) - gaps[0]
    return RecordedWorkload(arrivals / arrivals[-1] * duration, work / work.mean() * SECONDS)


def example(path: str | Path) -> Path:
    """Write an example of a workload to a file, unless it exists: 400 pictures, 100 of them at each full hour."""
    path = Path(path)
    if path.exists():  # it may be the learner's own
        return path
    random = np.random.default_rng(SEED)
    rows = [
        f"2026-11-02 {hour:02}:00:{at:02},{took:.2f}"
        for hour in range(9, 13)
        for at, took in zip(sorted(random.integers(0, 20, 100)), random.uniform(0.2, 9, 100), strict=True)
    ]
    with reporting_write_errors(f"{path} can't be saved"):
        write_if_changed(path, "\n".join(["enqueued_at,runtime", *rows, ""]).encode())
    return path


def capacity(lab: Lab, queue: str) -> set[str]:
    """Return the queue's consumer capacity as a learner may write it: "60%", "60".

    It is a moving average, which falls while the workers are busy: what the page showed a moment ago is right, too.
    """
    for row in lab.management.get("queues", columns="name,consumer_capacity,consumer_utilisation"):
        if row["name"] == queue:
            share = row.get("consumer_capacity", row.get("consumer_utilisation")) or 0
            now = round(share * 100)
            return {f"{seen}{unit}" for seen in range(now, min(now + FALLS, 100) + 1) for unit in ("%", "")}
    return set()


# ---------------------------------------------------------------- staff


@texts.exercise
def staff(answer: object) -> str:
    if isinstance(answer, dict) and (percent := PERCENTAGE.fullmatch(str(answer.get("busy")))):
        answer = {**answer, "busy": float(percent[1]) / 100}
    fewest, busy = (expect_numbers(answer, "fewest", "busy")[name] for name in ("fewest", "busy"))
    expect(
        fewest != 3,
        "fewest: 3 workers would be busy all the time, so the backlog would never shrink.",
    )
    expect(
        fewest not in (5, 6),
        f"fewest: {fewest:g} workers would shrink the backlog, but so would a smaller team.",
    )
    expect(
        fewest == 4,
        "fewest: how many seconds of work arrive per minute? How much of that work can one worker handle?",
    )
    expect(
        math.isclose(busy, 60) or math.isclose(busy, 0.6),
        "busy: 5 workers have 300 seconds per minute between them. How many of those seconds are spent working?",
    )
    return "30 × 6 s is 180 s of work per minute. That keeps 3 workers fully busy, or 5 workers 60% busy."


# ---------------------------------------------------------------- little


@texts.exercise
def little(answer: Any) -> str:
    expect(checks.is_number(answer), f"The answer should be a number of seconds, not {answer!r}.")
    expect(
        answer != 20 * 300,
        "Don't multiply. If tasks arrive faster and the queue stays the same length, each task spends less time"
        " waiting.",
    )
    expect(math.isclose(answer, 15), "How long does it take for 300 new tasks to arrive?")
    return "It takes 15 s for 300 tasks to pass through the queue, so each one waits 15 s on average."
