"""Replay a race in the model with the timings that were measured, so that only the dispatch is compared."""

from collections import defaultdict
from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from labkit.compare.model.dispatch import dispatch
from labkit.compare.model.topology import ModelTopology
from labkit.ledger import Kind
from labkit.ledger.events import Span
from labkit.results.one_run.run import Run
from labkit.results.ranking.strategy_result import Result
from labkit.tasks.reading.recorded import RecordedWorkload, Seconds


class RetimedWaits(NamedTuple):
    """The waits of a race's tasks, converted back to the workload's own seconds.

    Attributes:
        planned: The model's waits, had the tasks run exactly as planned.
        model: The model's waits for the tasks as they actually ran.
        broker: The waits that were measured.
        longer: How much longer the tasks took than planned, where 0.6 means 60%.
    """

    planned: Seconds
    model: Seconds
    broker: Seconds
    longer: float


def retimed_waits(measured: Result, sped_up: RecordedWorkload, topology: ModelTopology) -> RetimedWaits:
    """Return the waits of a workload that ran on a single queue. ``sped_up`` is the workload at the race's speed."""
    run = measured.run
    arrivals, took, ways = as_measured(run, measured.facts.conditions.final_speeds)
    planned = dispatch(topology, sped_up.arrivals, sped_up.seconds, latency=0.0).started - sped_up.arrivals
    # A message can't overtake an earlier one.
    delivered = np.maximum.accumulate(arrivals + ways)
    model = dispatch(topology, delivered, took, latency=0.0).started - arrivals
    return RetimedWaits(
        planned=np.maximum(planned, 0.0) * sped_up.speed_up,
        model=model * sped_up.speed_up,
        broker=np.array(waited(run)) * sped_up.speed_up,
        longer=float(took.sum() / sped_up.seconds.sum()) - 1,
    )


def waited(run: Run) -> list[float]:
    """Return how long each task in a run waited between being published and being started, in seconds."""
    published, started = _published(run), dict[str, float]()
    for span in run.ledger.spans():
        started.setdefault(span.task_id, span.started)
    return [max(0.0, at - published[task]) for task, at in started.items()]


def as_measured(run: Run, speeds: Mapping[str, float]) -> tuple[Seconds, Seconds, Seconds]:
    """Return when each task was published, how long it kept a worker of speed 1 busy, and its message's way in seconds.

    ``speeds`` has the speed of each worker by its name. A worker whose next task waits already is busy until that
    begins: before, its acknowledgement has to reach the broker, and the next delivery the worker. A message's way is
    the time between its publishing and the start of the work if its worker is idle; for the others the median.
    """
    published = _published(run)
    by_worker: defaultdict[str, list[Span]] = defaultdict(list)
    for span in run.ledger.spans():
        by_worker[span.worker].append(span)
    tasks = []
    for worker, spans in by_worker.items():
        idle_since = 0.0
        for span, following in zip(spans, [*spans[1:], None], strict=True):
            at = published[span.task_id]
            way = span.started - at if idle_since <= at else np.nan
            waits = following is not None and published[following.task_id] < span.ended
            free = following.started if following is not None and waits else span.ended
            tasks.append((at, (free - span.started) * speeds[worker], way))
            idle_since = span.ended
    arrivals, seconds, ways = np.array(sorted(tasks)).T
    return arrivals, seconds, np.where(np.isnan(ways), np.nanmedian(ways), ways)


def _published(run: Run) -> dict[str, float]:
    return {event.task_id: event.time for event in run.ledger.events({Kind.PUBLISHED}) if event.task_id}
