"""Check a plan on the real broker: real workers do a busy part of the workload, sped up."""

import math
from dataclasses import dataclass
from typing import overload

import numpy as np

from labkit.base import checks
from labkit.base.words import duration, plural
from labkit.compare.arguments import checked_setup
from labkit.compare.model.topology import ModelTopology
from labkit.compare.model_check.agreement import MAX_LONGER
from labkit.compare.model_check.retiming import retimed_waits
from labkit.compare.model_check.trial_race import TrialRace
from labkit.compare.strategies.strategy import Strategy
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.tasks.reading.recorded import SECONDS_PER_DOT, RecordedWorkload, Seconds
from labkit.tools.plan.plan import Plan
from labkit.tools.plan.strategy_check import StrategyCheck, check_strategies
from labkit.tools.plan.strategy_plan import StrategyPlan
from labkit.tools.plan.worker_counts import up_to

MIN_TASK_TIME = 0.02  # seconds of a sped-up task; for shorter ones the broker's own time matters
SHORTER_SHARE = 0.05  # of the tasks that may be shorter than that
PREFETCH_SECONDS = 15.0  # that the check of a prefetch count takes by default
STRATEGY_SECONDS = 30.0  # the same for the race of two strategies
MAX_WORKERS = 50  # threads in this process
NOTICEABLY_LONGER = 0.1  # from here on it is mentioned


@dataclass(frozen=True)
class Checked:
    """The waiting times that ``check`` measured on a real broker, next to the model's.

    Times are in seconds, scaled back to the workload's original speed. On a busy computer, tasks take longer than
    planned and are published late. The model is therefore given the timings from this very run, so that only the
    dispatch is compared.

    Attributes:
        workers: The number of workers.
        prefetch: The prefetch count, or None for no limit.
        tasks: The number of tasks that were replayed.
        all_tasks: The number of tasks in the whole workload.
        speed_up: How many times as fast as the recording the replay ran.
        longer: How much longer the tasks took than planned, where 0.6 means 60%.
        all_95: The plan's 95th-percentile wait for the whole workload. Most tasks wait less than the replayed ones.
        planned_median: The model's median wait for the replayed tasks, had they run exactly as planned.
        planned_95: The corresponding 95th percentile.
        model_median: The model's median wait for the replayed tasks, as they actually ran.
        model_95: The corresponding 95th percentile.
        broker_median: The median wait that was measured on the broker.
        broker_95: The corresponding 95th percentile.
        knows_waits: False if these times are only delays on top of an unknown wait.
    """

    workers: int
    prefetch: int | None
    tasks: int
    all_tasks: int
    speed_up: float
    longer: float
    all_95: float
    planned_median: float
    planned_95: float
    model_median: float
    model_95: float
    broker_median: float
    broker_95: float
    knows_waits: bool

    @property
    def shown(self) -> bool:
        """False if the check is inconclusive because the computer was too busy."""
        return self.longer <= MAX_LONGER

    def __str__(self) -> str:
        slowdown = f"this computer is busy, so the tasks took {self.longer * 100:.0f}% longer than planned"
        if not self.shown:
            return f"The check is inconclusive: {slowdown}. Try again when the load is lower."
        is_part = self.tasks < self.all_tasks
        if is_part:
            replayed = f"the busiest part ({self.tasks:,} of {self.all_tasks:,} tasks)"
        else:
            replayed = f"the whole workload ({plural(self.tasks, 'task')})"
        sentences = [f"Replayed {replayed} on your broker at {self.speed_up:.3g}× speed."]
        if not self.knows_waits:
            sentences.append(
                f"95% of the tasks started at most {duration(self.broker_95)} later than in the file, and the model"
                f" predicts {duration(self.model_95)}. The real waiting times are unknown."
            )
            return " ".join(sentences)
        sentences.append(
            f"Scaled back to real time, the median wait was {duration(self.broker_median)} and the 95th percentile"
            f" was {duration(self.broker_95)}. For the same run, the model predicts {duration(self.model_median)}"
            f" and {duration(self.model_95)}."
        )
        if self.longer > NOTICEABLY_LONGER:
            planned = f"{duration(self.planned_median)} and {duration(self.planned_95)}"
            sentences.append(
                f"Note that {slowdown}. Without that slowdown, the model would predict {planned}."
            )
        if is_part:
            sentences.append(f"Across the whole workload, the 95th percentile is {duration(self.all_95)}.")
        return " ".join(sentences)


@overload
def check(plan: Plan, lab: Lab, *, seconds: float | None = None) -> Checked: ...


@overload
def check(plan: StrategyPlan, lab: Lab, *, seconds: float | None = None) -> StrategyCheck: ...


def check(plan: Plan | StrategyPlan, lab: Lab, *, seconds: float | None = None) -> Checked | StrategyCheck:
    """Verify a plan on a real broker, by replaying the busiest part of the workload with the best setting.

    For a plan of strategies, the best two race on that part, and the result is a ``StrategyCheck``.

    Args:
        plan: The result of ``plan``.
        lab: The ``Lab`` to run the workers in. For a plan of prefetch counts, its experiment is ended first.
        seconds: Roughly how long the replay should take. The tasks are sped up to fit. The default is 15, or 30
            for a plan of strategies.

    Returns:
        The measured waiting times and the model's. Print the result to get a summary.

    Raises:
        UsageError: If the best prefetch setting has more than 50 workers, which is too many for one process.
    """
    if seconds is not None:
        checks.number("seconds", seconds, above=0)
    if isinstance(plan, StrategyPlan):
        return check_strategies(plan, lab, seconds or STRATEGY_SECONDS)
    return _check_prefetch(plan, lab, seconds or PREFETCH_SECONDS)


def _check_prefetch(plan: Plan, lab: Lab, seconds: float) -> Checked:
    best = plan.best
    if best.workers > MAX_WORKERS:
        raise UsageError(
            f"{best.workers:,} workers are too many to run on this machine.",
            do=f"Check a plan with at most {MAX_WORKERS} workers instead. It uses the same model.",
        )
    part, speed_up = busiest_part(plan, seconds)
    speeds = plan.speeds_of(best.workers)
    strategy = Strategy(prefetch=best.prefetch, confirms=False, name="plan")
    race = TrialRace(
        checked_setup([strategy], part, speeds, seconds_per_dot=SECONDS_PER_DOT * speed_up, speed_up=speed_up)
    )
    lab.begin()  # the workers of an earlier experiment would compete for this computer
    (measured,) = race.run(lab, timeout=60 + 4 * seconds)
    sped_up = part.faster(speed_up)
    waits = retimed_waits(measured, sped_up, ModelTopology.one_queue(speeds, best.prefetch))
    planned_median, planned_95 = _median_and_95(waits.planned)
    model_median, model_95 = _median_and_95(waits.model)
    broker_median, broker_95 = _median_and_95(waits.broker)
    return Checked(
        workers=best.workers,
        prefetch=best.prefetch,
        tasks=len(part),
        all_tasks=len(plan.workload),
        speed_up=sped_up.speed_up,
        longer=waits.longer,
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


def busiest_part(plan: Plan, seconds: float) -> tuple[RecordedWorkload, float]:
    """Return the part with the longest waiting time, from a moment at which all workers are idle, and its speed-up.

    With that speed-up it takes ``seconds``, as far as tasks stay longer than ``MIN_TASK_TIME``; a part that is too long
    even then is cut.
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
    return part.between(0, max(keep, 1)), speed_up
