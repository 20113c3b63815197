"""Cut the busiest stretch out of a workload, small enough to race on this computer in a given time."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
import numpy.typing as npt

from labkit.compare.arguments import checked_setup
from labkit.compare.preparation.planning import plan_comparison
from labkit.compare.preparation.timers import round_down
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies.layout import MAX_QUEUES, BrokerFeatures
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.turns import room_for_workers
from labkit.results.one_run.simulated import Replayed, Seconds, SimulatedWorkload
from labkit.tasks import Task, timed
from labkit.tools.plan.findings import Findings
from labkit.tools.plan.strategy_option import StrategyOption

# All in seconds on the clock
AVERAGE_TASK = 0.1  # after a speed-up, at least; the broker's own time then hardly matters
MIN_AVERAGE_TASK = 0.02  # a workload with shorter tasks is slowed down
MIN_TARGET = 0.5  # after a speed-up; ten times the smallest difference that a race can show

MAX_WORKERS = 32  # of each strategy, so that two can race side by side
MAX_TASKS_PER_SECOND = 150  # for each strategy, on average
ARRIVAL_SHARE = 0.75  # of the race's time in which tasks arrive; in the rest, they finish
MAX_OVERRUN = 1.15  # times the allotted time
MAX_SHRINKING_STEPS = 12


@dataclass(frozen=True)
class Stretch:
    """A part of a workload, ready to race. Times are in the workload's own seconds.

    Attributes:
        strategies: The strategies, each with its team.
        tasks: The tasks.
        speed_up: How many times as fast as the workload the race is.
        begins: When the stretch begins, counting from the workload's first task.
        length: How long tasks keep arriving.
        carried: The number of tasks that had arrived earlier and were unfinished, and are published at the start.
        shortened: The number of tasks that were cut, because they began before the stretch or would outlast it.
        postponed: The number of tasks that were left out, because they would still be waiting when the stretch ends.
        thinning: Only one in this many tasks and workers is kept.
        is_whole: True if this is the entire workload, unchanged.
    """

    strategies: list[Strategy]
    tasks: list[Task]
    speed_up: float
    begins: float
    length: float
    carried: int = 0
    shortened: int = 0
    postponed: int = 0
    thinning: int = 1
    is_whole: bool = False

    def setup(self, plan: Findings) -> ComparisonSetup:
        """Return the setup of a race on this stretch."""
        return checked_setup(
            self.strategies,
            self.tasks,
            seconds_per_dot=plan.simulated.pace,
            speed_up=self.speed_up,
            focus=plan.focus,
        )


def busiest_stretch(
    plan: Findings, options: Sequence[StrategyOption], seconds: float, broker: BrokerFeatures
) -> Stretch:
    """Return the stretch with the most waiting that the options can race in about this many seconds.

    Raises:
        UsageError: A strategy can't run on the stretch or on this broker.
    """
    workload = plan.simulated
    replays = [option.replayed for option in options]
    room_per_team = room_for_workers(len(options)) // len(options)
    max_workers = max(1, min(MAX_WORKERS, room_per_team))
    thinning = math.ceil(max(option.compared.workers for option in options) / max_workers)
    strategies = [option.scaled_down(thinning) for option in options]
    total = max(float(replayed.finished.max()) for replayed in replays)
    speed_up = _speed_up(plan, options, max(1.0, total / seconds), broker)
    max_tasks = MAX_TASKS_PER_SECOND * seconds
    stretch = Stretch(strategies, workload.tasks, speed_up, 0.0, float(workload.arrivals[-1]), is_whole=True)
    horizon = seconds * speed_up
    if thinning > 1 or total > MAX_OVERRUN * horizon or len(workload.tasks) > max_tasks:
        stretch = _cut(stretch, workload, replays, horizon, thinning)
    for _ in range(MAX_SHRINKING_STEPS):
        excess = len(stretch.tasks) / max_tasks
        if excess <= 1:
            race = plan_comparison(replace(stretch.setup(plan), simulated=True), broker)
            queues = max(len(entry.layout.queues) for entry in race.entries)
            excess = max(race.seconds / seconds / MAX_OVERRUN, queues / MAX_QUEUES)
        if excess <= 1:
            break
        horizon = min(horizon, total) / max(excess, MAX_OVERRUN)
        stretch = _cut(stretch, workload, replays, horizon, thinning)
    return stretch


def _speed_up(
    plan: Findings, options: Sequence[StrategyOption], wanted: float, broker: BrokerFeatures
) -> float:
    """Return the highest speed-up, up to the ``wanted`` one, at which the waits can still be measured."""
    fastest_worker = max(max(option.result.facts.conditions.speeds.values()) for option in options)
    average = float(plan.simulated.seconds.mean()) / fastest_worker
    fastest = min(average / AVERAGE_TASK, plan.target.seconds / MIN_TARGET if plan.target else math.inf)
    timer_limit = min(option.max_speed_up(broker) for option in options)
    # Slowing down would also stretch a polling interval, which no shorter stretch can make up for.
    slowest = min(1.0, average / MIN_AVERAGE_TASK) if timer_limit == math.inf else 1.0
    return round_down(min(wanted, max(slowest, fastest), timer_limit))


def _cut(
    stretch: Stretch, workload: SimulatedWorkload, replays: Sequence[Replayed], horizon: float, thinning: int
) -> Stretch:
    """Return the tasks that the first replay works on during the busiest ``horizon`` seconds."""
    length = ARRIVAL_SHARE * horizon
    begins = _busiest_start(workload, replays, length)
    ends = begins + horizon
    arrivals = workload.arrivals
    started = replays[0].started
    finished = replays[0].finished
    is_present = (arrivals <= begins + length) & (finished >= begins)
    is_inside = is_present & (started < ends)
    # The task that opens the stretch is kept even if it would start too late, so that the stretch is never empty.
    is_inside[np.searchsorted(arrivals, begins)] = True
    chosen: npt.NDArray[np.intp] = np.flatnonzero(is_inside)[::thinning]
    first = np.maximum(started[chosen], begins)
    kept = np.minimum(finished[chosen], first + np.maximum(ends - first, horizon - length)) - first
    durations = finished[chosen] - started[chosen]
    shares = np.divide(kept, durations, out=np.ones(len(chosen)), where=durations > 0).clip(0, 1)
    published = np.maximum(arrivals[chosen], begins)
    delays = np.diff(published, prepend=published[0])
    tasks = [
        _shortened(workload.tasks[index], share, delay)
        for index, share, delay in zip(chosen.tolist(), shares.tolist(), delays.tolist(), strict=True)
    ]
    return replace(
        stretch,
        tasks=tasks,
        begins=float(published[0]),
        length=float(published[-1] - published[0]),
        carried=int((arrivals[chosen] < begins).sum()),
        shortened=int((shares < 1 - 1e-6).sum()),
        postponed=int((is_present & ~is_inside).sum()),
        thinning=thinning,
        is_whole=False,
    )


def _busiest_start(workload: SimulatedWorkload, replays: Sequence[Replayed], length: float) -> float:
    """Return the arrival that opens the period with the most waiting, or with the most work if nothing waits."""
    arrivals = workload.arrivals
    # A wait or a task counts only as far as it fits into the period.
    waits: Seconds = np.sum([np.minimum(replayed.started - arrivals, length) for replayed in replays], axis=0)
    weights = waits if waits.max() > MIN_AVERAGE_TASK else np.minimum(workload.seconds, length)
    sums = np.concatenate([[0.0], np.cumsum(weights)])
    totals = sums[np.searchsorted(arrivals, arrivals + length, "right")] - sums[:-1]
    return float(arrivals[np.argmax(totals)])


def _shortened(task: Task, share: float, delay: float) -> Task:
    """Return the task with this share of its cost, and with a new delay."""
    # The cost is also in the body, which is what a worker reads.
    cost = round(task.cost * share, 6)
    shorter = timed(cost, key=task.key, task_class=task.task_class, priority=task.priority, delay=delay)
    return replace(shorter, id=task.id)
