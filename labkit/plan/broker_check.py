"""Check a plan on the real broker: real workers do a busy part of the workload, sped up."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol

import numpy as np

from labkit.compare.compare import HasWorkers
from labkit.errors import UsageError
from labkit.ledger import Kind
from labkit.ledger.events import Span
from labkit.plan.dispatch import dispatch
from labkit.plan.plan import Plan
from labkit.plan.worker_counts import up_to
from labkit.results.run import Run
from labkit.tasks.reading.recorded import RecordedWorkload, Seconds
from labkit.words import duration

MIN_TASK_TIME = 0.02  # seconds of a sped-up task; for shorter ones the broker's own time matters
SHORTER_SHARE = 0.05  # of the tasks that may be shorter than that
MAX_WORKERS = 50  # threads in this process
MAX_LONGER = 0.5  # the share by which tasks may take longer than planned: beyond that the run says nothing
NOTICEABLY_LONGER = 0.1  # from here on it is mentioned
QUEUE = "plan"


class HasExperiments(HasWorkers, Protocol):
    """The methods of ``Lab`` that are used here."""

    def begin(self) -> None: ...


@dataclass(frozen=True)
class Checked:
    """Waiting times in the busiest part, on the broker and in the model, in seconds of the workload as it was.

    On a busy computer tasks take longer than planned, and are published late. The model replays them as they were in
    this very run, so that only the dispatch is compared. ``planned_median`` and ``planned_95`` are without that.
    ``all_95`` is the plan's result for all tasks, most of which wait less than those in the busiest part.
    """

    workers: int
    prefetch: int | None
    tasks: int
    # The defaults are for programs from an earlier release, which had no ``all_tasks`` and ``all_95``.
    all_tasks: int = 0
    speed_up: float = 0.0
    longer: float = 0.0  # by which share the tasks took longer than planned: 0.6 is 60 %
    all_95: float = 0.0
    planned_median: float = 0.0
    planned_95: float = 0.0
    model_median: float = 0.0
    model_95: float = 0.0
    broker_median: float = 0.0
    broker_95: float = 0.0
    # If False, the times are only delays on top of an unknown wait.
    knows_waits: bool = True

    @property
    def shown(self) -> bool:
        """False if the computer was too busy for the run to say anything about the plan."""
        return self.longer <= MAX_LONGER

    def __str__(self) -> str:
        busy = f"the tasks took {self.longer * 100:.0f}% longer than planned, because this computer is busy"
        if not self.shown:
            return f"Not shown: {busy}. Try again when it has less to do."
        part = self.tasks < self.all_tasks
        which = f"the busiest part, {self.tasks:,} of {self.all_tasks:,}" if part else f"all {self.tasks:,}"
        text = (
            f"Checked on your broker with {which} tasks, {self.speed_up:.3g} times as fast: 95% wait up to"
            f" {duration(self.broker_95)}{' there' * part}, half up to {duration(self.broker_median)}."
            f" Calculated for the tasks as they ran, it is {duration(self.model_95)} and {duration(self.model_median)}."
        )
        if not self.knows_waits:
            return (
                f"Checked on your broker with {which} tasks: 95% start at most {duration(self.broker_95)} later than in"
                f" the file, and the model says {duration(self.model_95)}. The real waiting times are unknown."
            )
        if self.longer > NOTICEABLY_LONGER:
            planned = f"{duration(self.planned_95)} and {duration(self.planned_median)}"
            text += f" Without delays it would be {planned}: {busy}."
        return text + f" Of all tasks, 95% wait up to {duration(self.all_95)}." * part


def check(plan: Plan, lab: HasExperiments, *, seconds: float = 15.0) -> Checked:
    """Replay the busiest part of the workload with the plan's best setting, which takes about ``seconds``.

    UsageError if the setting has more workers than one process can run.
    """
    best = plan.best
    if best.workers > MAX_WORKERS:
        raise UsageError(
            f"{best.workers:,} workers are too many to run on this machine.",
            do=f"Check a plan with at most {MAX_WORKERS}; the model is the same.",
        )
    part, speeds = busiest_part(plan, seconds), plan.speeds_of(best.workers)
    lab.begin()  # no worker of an earlier experiment may take part
    queue = lab.queue(QUEUE, type="classic")
    workers = lab.workers(best.workers, queue, speed=speeds, prefetch=best.prefetch, loads=False)
    lab.publish(queue, list(part.tasks(lab.seconds_per_dot)), confirms=False, wait=False)
    run = lab.finish(name="plan", timeout=60 + 4 * seconds)
    arrivals, took, ways = as_measured(run, {one.name: one.speed for one in workers})
    planned = dispatch(part.arrivals, part.seconds, speeds, best.prefetch).started - part.arrivals
    model = dispatch(arrivals + ways, took, speeds, best.prefetch).started - arrivals
    planned_median, planned_95 = _median_and_95(np.maximum(planned, 0.0) * part.speed_up)
    model_median, model_95 = _median_and_95(model * part.speed_up)
    broker_median, broker_95 = _median_and_95(np.array(waited(run)) * part.speed_up)
    return Checked(
        workers=best.workers,
        prefetch=best.prefetch,
        tasks=len(part),
        all_tasks=len(plan.workload),
        speed_up=part.speed_up,
        longer=float(took.sum() / part.seconds.sum()) - 1,
        all_95=best.waited_95,
        planned_median=planned_median,
        planned_95=planned_95,
        model_median=model_median,
        model_95=model_95,
        broker_median=broker_median,
        broker_95=broker_95,
        knows_waits=plan.knows_waits,
    )


def _median_and_95(waits: Seconds) -> tuple[float, float]:
    return float(np.median(waits)), up_to(waits)


def busiest_part(plan: Plan, seconds: float) -> RecordedWorkload:
    """Return the part with the longest waiting time, from a moment at which all workers are idle.

    It is sped up to take ``seconds``, as far as tasks stay longer than ``MIN_TASK_TIME``; a part that is too long even
    then is cut.
    """
    work, best = plan.workload, plan.best
    replayed = plan.replay(best.workers, best.prefetch)
    longest = int(np.argmax(replayed.started - work.arrivals))
    done = np.maximum.accumulate(replayed.finished)  # when all tasks up to each are done
    # Tasks that arrive when all workers are idle
    idle = np.flatnonzero(np.concatenate([[True], done[:-1] <= work.arrivals[1:]]))
    first = int(idle[idle <= longest][-1])
    last = int(min([*idle[idle > longest][:1], len(work)]))
    part = work.between(first, last)
    short = float(np.quantile(part.seconds, SHORTER_SHARE))
    fastest = max(short / MIN_TASK_TIME, 1e-6) if short else math.inf
    took = float(done[last - 1] - work.arrivals[first])
    speed_up = min(fastest, max(1.0, took / seconds))
    keep = int(np.searchsorted(replayed.started[first:last] - work.arrivals[first], seconds * speed_up))
    return part.between(0, max(keep, 1)).faster(speed_up)


def waited(run: Run) -> list[float]:
    """Return the seconds that each task of a run waited between publishing and the start of the work."""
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
