"""Compare the time that parts of the lab take with a baseline from the same run. No broker is involved."""

import subprocess
import sys
import timeit
from collections.abc import Callable
from functools import partial
from statistics import median

from labkit import charts, tasks
from labkit.bench import load_chart
from labkit.bench.costs import alternate
from labkit.bench.results import Measure, Section
from labkit.lab import Lab
from labkit.ledger import Kind, Ledger
from labkit.tasks import Task
from labkit.tasks.handlers import parse

TIMELINE_TASKS = 30_000
WORKERS = 8
PARSED_TASKS = 50_000


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return the cost of two charts, of parsing a task and of ``--help``, each relative to its baseline."""
    # Not scaled: with fewer tasks, the fixed cost of a chart would dominate.
    count = TIMELINE_TASKS
    ledger = filled_ledger(count)
    # The first chart also loads the fonts.
    charts.timeline(Ledger()).png()
    drawing = _ratio(lambda: charts.timeline(ledger).png(), partial(filled_ledger, count), rounds)

    runs = load_chart.two_runs()
    displaying = _ratio(
        partial(load_chart.display_chart, runs), partial(load_chart.display_plain, runs), rounds, calls=3
    )

    (task,) = tasks.equal(1, cost=5)
    parsing = _ratio(
        partial(parse, task.body, task.id, task.content_type),
        partial(Task, task.id, task.body, 5.0),
        rounds,
        calls=int(PARSED_TASKS * scale),
    )

    helping = _ratio(
        partial(_python, "-m", "labkit", "--help"),
        partial(_python, "-c", "import argparse, urllib.request"),
        rounds,
    )
    return Section(
        [
            Measure(f"drawing a timeline of {count:,} tasks", drawing, "× recording them", 4),
            Measure("displaying a load chart", displaying, "× plain matplotlib", 1.5),
            Measure("parsing a task", parsing, "× creating it", 3),
            Measure("labkit --help", helping, "× starting Python", 3),
        ]
    )


def filled_ledger(count: int) -> Ledger:
    """Return a ledger of ``count`` tasks that were published, confirmed and processed."""
    ledger = Ledger()
    workers = [f"worker-{number}" for number in range(WORKERS)]
    for worker in workers:
        ledger.record(Kind.CONNECTED, None, worker, "manual")
    for number in range(count):
        task_id = f"task-{number}"
        for kind in (Kind.PUBLISHED, Kind.CONFIRMED):
            ledger.record(kind, task_id)
        for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED):
            ledger.record(kind, task_id, workers[number % WORKERS])
    ledger.counts()
    return ledger


def _ratio(
    subject: Callable[[], object], baseline: Callable[[], object], rounds: int, calls: int = 1
) -> float:
    """Return how many times as long ``subject`` takes as ``baseline``: the median of the rounds."""
    timed = partial(timeit.timeit, number=calls)
    seconds = alternate({"subject": partial(timed, subject), "baseline": partial(timed, baseline)}, rounds)
    return median(ours / base for ours, base in zip(seconds["subject"], seconds["baseline"], strict=True))


def _python(*arguments: str) -> None:
    subprocess.run([sys.executable, *arguments], capture_output=True, check=True)
