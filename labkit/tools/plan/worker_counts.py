"""Compute the waiting times of a workload for numbers of workers and prefetches, each combination once."""

import itertools
import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from labkit.compare.model.dispatch import dispatch
from labkit.compare.model.refusals import MAX_WORKERS
from labkit.compare.model.topology import ModelTopology
from labkit.compare.preparation.timers import DEFAULT_CONSUMER_TIMEOUT
from labkit.results.one_run.simulated import Replayed
from labkit.tasks.reading.recorded import RecordedWorkload, Seconds
from labkit.tasks.workloads import find_bursts
from labkit.tools.plan.target import Target
from labkit.tools.plan.trials import Trials, team_speeds, waits_of
from labkit.tools.plan.trials import up_to as up_to

HOUR, HOURS_OF_WEEK = 3600.0, 7 * 24
LONGER_THAN_ARRIVAL = 2  # times: a burst that takes longer than that depends on the workers
SAFE_TO_HOLD = 0.8 * DEFAULT_CONSUMER_TIMEOUT  # so that a few tasks may take longer than usual
MIN_BURST_SIZE = 3  # tasks
MAX_STAND_INS = 0.5  # the share of tasks without a real arrival above which waiting times are unknown


@dataclass(frozen=True)
class Setting:
    """The simulated result for one number of workers with one prefetch count. All times are in seconds.

    A task waits from its arrival until a worker starts on it. If the plan's ``knows_waits`` is False, the waits here
    come on top of an unknown wait, and ``on_time`` only says that this added wait meets the target.

    Attributes:
        workers: The number of workers.
        prefetch: The prefetch count, or None for no limit.
        waited_median: The median wait.
        waited_95: The 95th percentile of the waits.
        waited_longest: The longest wait.
        busy: The workers' utilization, from 0 to 1.
        burst_median: The median time from a burst's first arrival until its last task is done, or None if the workload
            has no bursts.
        burst_longest: The same time for the longest burst, or None.
        on_time: True if the setting meets the target, or if there is no target.
        held: How long a worker that has reached its prefetch limit takes to acknowledge the last task it holds.
    """

    workers: int
    prefetch: int | None  # None: no limit
    waited_median: float
    waited_95: float
    waited_longest: float
    busy: float
    burst_median: float | None  # None without bursts
    burst_longest: float | None
    on_time: bool = True  # True if the target is met, or if there is none
    held: float = 0.0


class _PrefetchTrials(Trials[Setting]):
    """The teams that one prefetch count has been tried with."""

    def __init__(self, plan: TriedSettings, prefetch: int | None) -> None:
        super().__init__(plan.speeds, plan.target)
        self._plan = plan
        self._prefetch = prefetch

    def _run(self, workers: int) -> Setting:
        plan = self._plan
        arrivals = plan.workload.arrivals
        seconds = plan.workload.seconds
        replayed = plan.replay(workers, self._prefetch)
        measures = self._measure(replayed, waits_of(replayed, arrivals).round(6))  # without rounding errors
        work = measures.work / (1 - plan.redelivered)
        took = plan._burst_durations(replayed)
        has_bursts = len(took) > 0
        # A worker can't hold more work than there is.
        held = min(((self._prefetch or 1) - 1) * seconds.mean() + seconds.max(), seconds.sum())
        return Setting(
            workers=workers,
            prefetch=self._prefetch,
            waited_median=measures.waited_median,
            waited_95=measures.waited_95,
            waited_longest=measures.waited_longest,
            busy=min(1.0, work / (workers * (measures.total_time or 1.0))),
            burst_median=float(np.median(took)) if has_bursts else None,
            burst_longest=float(took.max()) if has_bursts else None,
            on_time=measures.on_time,
            held=float(held / min(plan.speeds) if self._prefetch else (replayed.finished - arrivals).max()),
        )


class TriedSettings:
    """The settings that were tried on a workload, and the best of them."""

    def __init__(
        self,
        workload: RecordedWorkload,
        speeds: Sequence[float],
        prefetches: Sequence[int | None],
        target: Target | None,
        redelivered: float = 0.0,
    ) -> None:
        self.workload, self.speeds, self.redelivered = workload, tuple(speeds), redelivered
        self.prefetches, self.target = tuple(prefetches), target
        self.bursts = bursts(workload.arrivals)
        self._is_burst = self._find_real_bursts()
        self.numbers: list[int] = []  # of workers, in the table
        self._trials: dict[int | None, _PrefetchTrials] = {}

    def _find_real_bursts(self) -> npt.NDArray[np.bool_]:
        """Return for each group of tasks between two pauses whether its work arrives faster than a worker can do it."""
        work = np.add.reduceat(self.workload.seconds, self.bursts[:-1])
        is_burst = (np.diff(self.bursts) >= MIN_BURST_SIZE) & (work > self._arrival_spans())
        # A single group is the whole workload, which is only a burst if it arrives at once.
        return is_burst if len(is_burst) > 1 and not self.is_batch else np.array([self.is_batch])

    def _arrival_spans(self) -> Seconds:
        """Return the seconds from the first arrival to the last in each group."""
        edges = np.array(self.bursts)
        return self.workload.arrivals[edges[1:] - 1] - self.workload.arrivals[edges[:-1]]

    def _burst_durations(self, replayed: Replayed) -> Seconds:
        """Return the seconds from each burst's first arrival until its last task is done."""
        starts = self.bursts[:-1]
        durations: Seconds = np.maximum.reduceat(replayed.finished, starts) - self.workload.arrivals[starts]
        return durations[self._is_burst]

    @property
    def burst_count(self) -> int:
        """The number of bursts in the workload."""
        return int(self._is_burst.sum())

    @property
    def knows_waits(self) -> bool:
        """False if most arrival times are really start times, so that the true waits are unknown."""
        return self.workload.stand_in_share <= MAX_STAND_INS

    @property
    def trusts_arrivals(self) -> bool:
        """False if some tasks may have arrived earlier than the file says, and so waited longer than it seems."""
        return not any(caveat.is_about_arrivals for caveat in self.workload.caveats)

    @property
    def load(self) -> float:
        """The number of workers that the workload would keep fully busy, on average."""
        span = float(self.workload.arrivals[-1]) or float(self.workload.seconds.max())
        return float(self.workload.seconds.sum()) / (span or 1.0) / float(np.mean(self.speeds))

    @property
    def settings(self) -> list[Setting]:
        """The results for all settings, ordered by number of workers and then in the order of ``prefetches``."""
        return [self.setting(*each) for each in itertools.product(self.numbers, self.prefetches)]

    @property
    def best(self) -> Setting:
        """The setting that meets the target with the fewest workers, or else the one with the shortest waits.

        A setting that risks RabbitMQ's consumer timeout is only chosen if all settings do.
        """
        safe = [one for one in self.settings if one.held <= SAFE_TO_HOLD] or self.settings
        good = [one for one in safe if one.on_time] if self.target else []
        fewest = [one for one in good if one.workers == good[0].workers]
        return min(fewest or safe, key=lambda one: (round(self.cost(one), 3), one.workers))

    @property
    def is_batch(self) -> bool:
        """True if all tasks arrive at once, as a single burst."""
        return not self.workload.arrivals[-1]

    @property
    def by_burst(self) -> bool:
        """True if the tasks arrive in bursts whose duration depends on the workers more than on the arrival rate."""
        if self.is_batch:
            return True
        sizes = np.diff(self.bursts)[self._is_burst]
        if not self.knows_waits or len(sizes) < 2 or 2 * sizes.sum() < len(self.workload):
            return False
        # Of the burst that a typical task is in, so that many small bursts don't outvote a day of steady traffic.
        arrive = float(np.median(np.repeat(self._arrival_spans()[self._is_burst], sizes)))
        return min(one.burst_median or 0.0 for one in self.settings) > LONGER_THAN_ARRIVAL * arrive

    def cost(self, setting: Setting) -> float:
        """Return the time by which settings are ranked, in seconds.

        That is the 95th-percentile wait, or the median duration of a burst if ``by_burst`` and there is no target.
        """
        return setting.waited_95 if self.target or not self.by_burst else setting.burst_median or 0.0

    def speeds_of(self, workers: int) -> list[float]:
        """Return the speed of each of this many workers, repeating ``speeds`` as often as needed."""
        return team_speeds(self.speeds, workers)

    def replay(self, workers: int, prefetch: int | None) -> Replayed:
        """Simulate one setting, and return when each task ``started`` and ``finished``, in seconds."""
        work = self.workload
        topology = ModelTopology.one_queue(self.speeds_of(workers), prefetch)
        return dispatch(topology, work.arrivals, work.seconds, latency=0.0, redelivered=self.redelivered)

    def setting(self, workers: int, prefetch: int | None) -> Setting:
        """Return the result for any number of workers and prefetch count. Results are cached."""
        return self._trials_with(prefetch).trial(workers)

    def _trials_with(self, prefetch: int | None) -> _PrefetchTrials:
        if prefetch not in self._trials:
            self._trials[prefetch] = _PrefetchTrials(self, prefetch)
        return self._trials[prefetch]

    def fewest(self, prefetch: int | None, minimum: int = 1) -> int | None:
        """Return the smallest number of workers, at least ``minimum``, that meets the target, or None if none does."""
        most = min(MAX_WORKERS, len(self.workload))
        first_try = min(most, max(minimum, math.floor(self.load)))
        return self._trials_with(prefetch).smallest_team(minimum - 1, first_try, most)

    def longest_queue(self, setting: Setting) -> int:
        """Return the largest number of tasks that wait at the same time, including those that workers prefetched."""
        arrivals, started = self.workload.arrivals, self.replay(setting.workers, setting.prefetch).started
        begun = np.searchsorted(np.sort(started), arrivals, "right")
        return int((np.arange(1, len(arrivals) + 1) - begun).max())

    def by_hour(self, setting: Setting) -> dict[int, float]:
        """Return the 95th-percentile wait for each hour with this setting, in seconds.

        If the workload has dates, the keys are hours of the week, counted from midnight at the start of Monday.
        Otherwise, they are hours since the first task.
        """
        arrivals, began = self.workload.arrivals, self.workload.began
        waited = waits_of(self.replay(setting.workers, setting.prefetch), arrivals)
        hours = (arrivals // HOUR).astype(int)
        if began is not None:
            since_monday = (began.weekday() * 24 + began.hour) * HOUR + began.minute * 60 + began.second
            hours = ((arrivals + since_monday) // HOUR).astype(int) % HOURS_OF_WEEK
        order = np.argsort(hours, kind="stable")
        found, edges = np.unique(hours[order], return_index=True)
        parts = np.split(waited[order], edges[1:])
        return {int(hour): up_to(part) for hour, part in zip(found, parts, strict=True)}


def bursts(arrivals: Seconds) -> list[int]:
    """Return the index at which each group between two pauses begins, then the number of tasks."""
    return [*find_bursts(np.diff(arrivals).tolist()), len(arrivals)]
