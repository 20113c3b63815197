"""Measure a strategy's run: its total time, how long tasks waited, and how evenly the work was shared."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from statistics import median

from labkit import checks
from labkit.compare.strategy import Strategy
from labkit.compare.time_estimate import too_short
from labkit.ledger import Event, Kind
from labkit.results.run import Run
from labkit.results.strategy_result import Result
from labkit.tasks import Task
from labkit.tasks.schedule import Schedule, bursts, jain


def measure(
    run: Run,
    strategy: Strategy,
    workload: Sequence[Task],
    workers: int | Sequence[float],
    seconds_per_dot: float,
) -> Result:
    """Compute a strategy's ``Result`` from its run.

    Args:
        run: The finished run.
        strategy: The strategy that was used.
        workload: The tasks that were published.
        workers: The number of workers, or the speed of each.
        seconds_per_dot: How long one dot took, in seconds. Pass 0 if the tasks' durations are unknown, in which case
            the run isn't compared with an ideal schedule.
    """
    ledger, counts, speeds = run.ledger, run.counts, checks.workers(workers)
    # Behind a tap only the acknowledgement shows when a task was done.
    foreign = {name for name, record in ledger.worker_records().items() if record.foreign}
    published = _first_times(ledger.events({Kind.PUBLISHED}))
    ended = [
        event
        for event in ledger.events({Kind.FINISHED, Kind.ACKNOWLEDGED})
        if event.kind == Kind.FINISHED or event.worker in foreign
    ]
    connected = next((event.time for event in ledger.events({Kind.CONNECTED})), 0.0)
    begin = max(min(published.values(), default=0.0), connected)
    makespan = max(0.0, max((event.time for event in ended), default=begin) - begin)
    started = {span.task_id: span.started for span in reversed(ledger.spans())}  # for the first time
    waited = sorted(max(0.0, at - max(published.get(task, begin), begin)) for task, at in started.items())
    busy = list(ledger.busy_seconds().values())
    ideal = Schedule(workload, speeds, seconds_per_dot) if seconds_per_dot else None
    finished, burst_times = _first_times(ended), []
    for places in bursts(workload, seconds_per_dot):
        ids = [workload[place].id for place in places]
        if ends := [finished[one] for one in ids if one in finished]:
            burst_times.append(max(ends) - max(begin, min(published.get(one, begin) for one in ids)))
    return Result(
        name=strategy.label,
        settings=strategy.settings(),
        run=run,
        makespan=makespan,
        greedy=ideal.greedy() if ideal else 0.0,
        bound=ideal.lower_bound() if ideal else 0.0,
        waiting_median=median(waited) if waited else 0.0,
        waiting_95=waited[math.ceil(0.95 * len(waited)) - 1] if waited else 0.0,
        spread=jain(busy) if busy else 1.0,
        throughput=counts.done / makespan if makespan else 0.0,
        published=counts.published,
        unpublished=counts.unpublished,
        done=counts.done,
        redelivered=sum(1 for _ in ledger.events({Kind.REDELIVERED})),
        done_twice=counts.done_twice,
        lost=counts.lost,
        workers=len(speeds),
        arrives=any(task.delay for task in workload),
        bursts=tuple(burst_times),
        too_short=0 if run.about.get("latency") else too_short(workload, speeds, seconds_per_dot),
    )


def _first_times(events: Iterable[Event]) -> dict[str, float]:
    """Return by task the time of its first event."""
    return {event.task_id or "": event.time for event in reversed([*events])}
