"""Judge a comparison on a large file from a sample of its tasks, because planning it in full replays every task."""

import math
from dataclasses import dataclass, replace

import numpy as np

from labkit.base.words import duration, plural
from labkit.compare.model import refusals
from labkit.compare.preparation.entry import Entry
from labkit.compare.preparation.planning import TOO_LONG_FROM, ComparisonPlan, plan_comparison
from labkit.compare.preparation.shortage import shortage
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies.layout import MAX_SIMULATED_QUEUES, BrokerFeatures
from labkit.compare.strategies.strategy import Strategy
from labkit.errors import UsageError
from labkit.results.one_run.simulated import SimulatedWorkload
lazy from labkit.tasks.reading.recorded import RecordedWorkload

SAMPLE_SIZE = 500  # tasks, in addition to one for each key, class and priority
MAX_LABELS = 2 * MAX_SIMULATED_QUEUES  # keys, classes or priorities in a sample


@dataclass(frozen=True)
class RoughPlan:
    """What is known about a comparison without replaying its workload. It reads like a ``ComparisonPlan``.

    Attributes:
        sample: The plan for the sample, which has the same strategies, workers and faults as the whole comparison.
        task_count: The number of tasks in the whole workload.
        run_seconds: A lower bound on the time that the slowest run takes.
        shortage: A sentence that says so if there are far too few workers to keep up. Otherwise, it is empty.
    """

    sample: ComparisonPlan
    task_count: int
    run_seconds: float
    shortage: str

    @property
    def strategies(self) -> list[Strategy]:
        """The strategies, in the order they were given."""
        return self.sample.strategies

    @property
    def seconds(self) -> float:
        """A lower bound on the total time for all runs, in seconds."""
        return self.sample.repeat * self.run_seconds

    @property
    def is_too_long(self) -> bool:
        """True if the runs are certain to take ten minutes or more."""
        return self.seconds >= TOO_LONG_FROM

    def check_model(self) -> None:
        """Raise UsageError, which names the cause, if the model can't simulate this comparison."""
        refusals.check_size(self.task_count)
        self.sample.check_model()

    def __str__(self) -> str:
        runs = plural(self.sample.repeat * len(self.strategies), "run")
        return f"This will take at least {duration(int(self.seconds))} ({runs})."


def rough_plan(setup: ComparisonSetup, broker: BrokerFeatures | None = None) -> RoughPlan | None:
    """Plan a sample of the workload. The arguments are the same as for ``plan_comparison``.

    Returns:
        The rough plan, or None if the workload isn't a file, or if only the full plan can tell what is wrong.

    Raises:
        UsageError: A strategy can't be used here.
    """
    workload = setup.workload
    if not isinstance(workload, RecordedWorkload):
        return None
    positions, has_all_labels = _sample_positions(workload)
    try:
        sample = plan_comparison(replace(setup, workload=_tasks_at(workload, positions)), broker)
    except UsageError:
        if has_all_labels:
            raise
        return None
    span = float(workload.arrivals[-1])
    work = float(workload.seconds.sum())
    longest_run = max(span, *(work / _max_rate(entry) for entry in sample.entries))
    # A shortage depends only on the times, so the tasks themselves aren't created.
    times = SimulatedWorkload([], sample.pace)
    times.arrivals = workload.arrivals
    times.seconds = workload.seconds
    teams = [(entry.layout, entry.speeds) for entry in sample.entries]
    return RoughPlan(sample, len(workload), longest_run / sample.speed_up, shortage(times, teams))


def _sample_positions(workload: RecordedWorkload) -> tuple[list[int], bool]:
    """Return the positions of the sample's tasks, and whether they cover every key, class and priority.

    Those labels decide which queues a strategy declares, and so whether it can be used.
    """
    count = len(workload)
    positions = set(range(0, count, math.ceil(count / SAMPLE_SIZE)))
    positions |= {int(workload.seconds.argmin()), int(workload.seconds.argmax())}
    has_all_labels = True
    for labels in (workload.keys, workload.classes, workload.priorities):
        if labels is None:
            continue
        last_positions = list(dict(zip(labels.tolist(), range(count), strict=True)).values())
        positions.update(last_positions[:MAX_LABELS])
        if len(last_positions) > MAX_LABELS:
            has_all_labels = False
    return sorted(positions), has_all_labels


def _tasks_at(workload: RecordedWorkload, positions: list[int]) -> RecordedWorkload:
    """Return the tasks at these positions. They arrive together, because a gap could exceed the longest delay."""
    columns = {
        name: column[positions]
        for name in ("seconds", "keys", "classes", "priorities")
        if (column := getattr(workload, name)) is not None
    }
    return replace(workload, arrivals=np.zeros(len(positions)), waits=None, **columns)


def _max_rate(entry: Entry) -> float:
    """Return an upper bound on the seconds of work that a strategy's workers do per second."""
    # With a pace of its own, a worker doesn't follow the file's durations.
    if any(settings.has_own_pace for settings in entry.layout.worker_settings):
        return math.inf
    return entry.layout.capacity(entry.speeds)
