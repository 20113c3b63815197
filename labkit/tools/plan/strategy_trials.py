"""Simulate one strategy with teams of different sizes, and find the smallest team that meets the target."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from labkit.compare.feasibility import checked_layout
from labkit.compare.model import refusals
from labkit.compare.model.replay import replay
from labkit.compare.strategies.layout import MAX_SIMULATED_QUEUES, BrokerFeatures, Layout
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.support.checking import check_model
from labkit.errors import UsageError
from labkit.results.one_run.simulated import Replayed, SimulatedWorkload
from labkit.tools.plan.search import smallest
from labkit.tools.plan.target import Target
from labkit.tools.plan.worker_counts import up_to

GROWTH = 3  # an odd factor, so that keys that a hash puts together don't stay together
MIN_LARGEST_TEAM = 16  # workers that are tried even if there are fewer tasks
# After the search, smaller teams are tried until this many tasks have been replayed.
SCAN_BUDGET = 400_000
TASKS_PER_WORKER = 3  # setting up a worker takes about as long as replaying this many tasks
HOPELESS = 3  # times as many late tasks as the target allows


@dataclass(frozen=True)
class StrategyTrial:
    """The simulated result of one strategy with one number of workers. Times are in seconds.

    Attributes:
        workers: The number of workers.
        slots: How many tasks they can process at the same time.
        waited_median: The median wait.
        waited_95: The 95th percentile of the waits.
        waited_longest: The longest wait.
        total_time: The time from the first arrival until the last task is done.
        busy: The share of that time in which a slot is busy, on average.
        complexity: A key by which the strategy that is simpler to run comes first.
        share_on_time: The share of the tasks that wait less than the target allows. It is 1 without a target.
        waited_at_target: The percentile of the waits that the target is about. It is 0 without a target.
        on_time: True if the target is met, or if there is none.
    """

    workers: int
    slots: int
    waited_median: float
    waited_95: float
    waited_longest: float
    total_time: float
    busy: float
    complexity: tuple[int, ...] = field(repr=False)
    share_on_time: float = 1.0
    waited_at_target: float = 0.0
    on_time: bool = True


class StrategyTrials:
    """The teams that one strategy has been tried with.

    Attributes:
        strategy: The strategy.
        trials: The result for each number of workers with which the strategy is possible.
        errors: Why the strategy is impossible with each of the other numbers that were tried.
    """

    def __init__(
        self,
        strategy: Strategy,
        workload: SimulatedWorkload,
        speeds: Sequence[float],
        target: Target | None,
        on_trial: Callable[[Strategy, int], object],
    ) -> None:
        self.strategy = strategy
        self.trials: dict[int, StrategyTrial] = {}
        self.errors: dict[int, UsageError] = {}
        self._workload = workload
        self._speeds = strategy.speeds or speeds
        self._target = target
        self._on_trial = on_trial
        self._queues_per_worker = 1

    def speeds(self, workers: int) -> list[float]:
        """Return the speed of each of this many workers, repeating the given speeds as often as needed."""
        return list(itertools.islice(itertools.cycle(self._speeds), workers))

    def simulate(self, workers: int) -> tuple[Layout, Replayed] | None:
        """Replay the workload with this many workers, or return None if the strategy is impossible with them.

        Raises:
            UsageError: The model can't simulate the strategy.
        """
        self._on_trial(self.strategy, workers)
        speeds = self.speeds(workers)
        tasks = self._workload.tasks
        try:
            if workers > self._largest_team:
                raise self.strategy.impossible(
                    f"needs more than {refusals.MAX_CONSUMERS:,} consumers with {workers:,} workers",
                    do=f"Use at most {self._largest_team:,} workers.",
                )
            layout = checked_layout(self.strategy, tasks, speeds, BrokerFeatures(), MAX_SIMULATED_QUEUES)
        except UsageError as error:
            self.errors[workers] = error
            return None
        check_model(self.strategy, layout)
        self._queues_per_worker = max(1, *map(len, layout.subscriptions))
        replayed = replay(self.strategy, layout, speeds, self._workload)
        self.trials[workers] = self._measure(layout, replayed)
        return layout, replayed

    def trial(self, workers: int) -> StrategyTrial | None:
        """Return the result with this many workers, or None if the strategy is impossible with them."""
        if workers not in self.trials and workers not in self.errors:
            self.simulate(workers)
        return self.trials.get(workers)

    def search(self, guess: int) -> None:
        """Try teams until ``fewest`` is known, starting from a guess at the number of workers."""
        self.trial(guess)
        most = min(self._largest_team, max(MIN_LARGEST_TEAM, len(self._workload.tasks)))
        # Strategies often need about as many workers as each other, so look close to the guess first.
        high = min(guess, most)
        step = 1
        while high > step and self._is_enough(high) and self._is_enough(high - step):
            high -= step
            step *= GROWTH
        low = max(0, high - step) if self._is_enough(high) else high
        found = smallest(self._is_enough, low, high, most, GROWTH)
        self._scan(most + 1 if found is None else found)
        # A lucky team from the scan may have another one just below it.
        while (fewest := self.fewest) and fewest.workers > 1 and self._is_enough(fewest.workers - 1):
            continue

    @property
    def fewest(self) -> StrategyTrial | None:
        """The smallest team tried that meets the target, or None if there is no such team or no target."""
        enough = [workers for workers, trial in self.trials.items() if trial.on_time]
        return self.trials[min(enough)] if enough and self._target else None

    @property
    def is_exhaustive(self) -> bool:
        """False if there is a team smaller than ``fewest`` that wasn't tried."""
        smaller = range(1, self.fewest.workers if self.fewest else 1)
        return all(workers in self.trials or workers in self.errors for workers in smaller)

    @property
    def _largest_team(self) -> int:
        return min(refusals.MAX_WORKERS, refusals.MAX_CONSUMERS // self._queues_per_worker)

    def _is_enough(self, workers: int) -> bool:
        trial = self.trial(workers)
        return trial is not None and trial.on_time

    def _scan(self, found: int) -> None:
        """Try smaller teams, because with round-robin or a hash, a team of 35 can beat one of 40 by luck."""
        if not self.trials:
            return
        affordable = SCAN_BUDGET // (len(self._workload.tasks) + TASKS_PER_WORKER * found // 2)
        if found <= affordable:
            for workers in range(1, found):
                if self._is_enough(workers):
                    return
        elif found in self.trials:
            for workers in range(found - 1, found - 1 - affordable, -1):
                if self._is_hopeless(workers + 1) and self._is_hopeless(workers):
                    return
                self.trial(workers)

    def _is_hopeless(self, workers: int) -> bool:
        trial = self.trial(workers)
        allowed = 1 - self._target.share if self._target else 1.0
        return trial is None or 1 - trial.share_on_time > HOPELESS * max(allowed, 0.01)

    def _measure(self, layout: Layout, replayed: Replayed) -> StrategyTrial:
        waits = np.maximum(replayed.started - self._workload.arrivals, 0.0)
        slots = sum(settings["concurrency"] for settings in layout.worker_settings)
        total_time = float(replayed.finished.max())
        trial = StrategyTrial(
            workers=len(layout.subscriptions),
            slots=slots,
            waited_median=float(np.median(waits)),
            waited_95=up_to(waits),
            waited_longest=float(waits.max()),
            total_time=total_time,
            busy=float((replayed.finished - replayed.started).sum()) / (slots * total_time),
            complexity=_complexity(layout),
        )
        if self._target is None:
            return trial
        share = self._target.share_on_time(waits)
        at_target = float(np.quantile(waits, self._target.share, method="inverted_cdf"))
        on_time = share >= self._target.share
        return replace(trial, share_on_time=share, waited_at_target=at_target, on_time=on_time)


def _complexity(layout: Layout) -> tuple[int, ...]:
    """Return a key by which the strategy that is easier to run and less likely to surprise comes first."""
    settings = [role.settings for role in layout.roles]
    return (
        len(layout.queues) > 1,
        any(layout.queues.values()) or any(place.priority for place in layout.distinct_destinations),
        any(own.get("poll_interval") is not None for own in settings),
        any(own["ack"] != "manual" or own["ack_when"] != "after" for own in settings),
        any(own["prefetch"] is None for own in settings),
        any(own.get("priority") is not None or own.get("queue_settings") for own in settings),
        len(layout.queues),
        max(own["prefetch"] or 0 for own in settings),
    )
