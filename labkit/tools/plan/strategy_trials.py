"""Simulate one strategy with teams of different sizes, and find the smallest team that meets the target."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from labkit.compare.feasibility import checked_layout
from labkit.compare.model import refusals
from labkit.compare.model.replay import replay
from labkit.compare.strategies.layout import MAX_SIMULATED_QUEUES, BrokerFeatures, Layout
from labkit.compare.strategies.strategy import Strategy, built_in_class
from labkit.compare.support.checking import check_model
from labkit.errors import UsageError
from labkit.results.one_run.simulated import Replayed, SimulatedWorkload
from labkit.tools.plan.target import Target
from labkit.tools.plan.trials import Trials, waits_of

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


class Searched(NamedTuple):
    """What ``StrategyTrials`` has found out so far, in a form that can be sent to another process."""

    outcomes: dict[int, StrategyTrial | None]
    errors: dict[int, UsageError]
    replays: dict[int, Replayed]
    queues_per_worker: int


class StrategyTrials(Trials[StrategyTrial | None]):
    """The teams that one strategy has been tried with.

    Attributes:
        strategy: The strategy.
        errors: Why the strategy is impossible, for each number of workers whose outcome is None.
    """

    def __init__(
        self,
        strategy: Strategy,
        workload: SimulatedWorkload,
        speeds: Sequence[float],
        target: Target | None,
        on_trial: Callable[[Strategy, int], object],
    ) -> None:
        super().__init__(strategy.speeds or speeds, target)
        self.strategy = strategy
        self.errors: dict[int, UsageError] = {}
        self._workload = workload
        self._on_trial = on_trial
        self._replays: dict[int, Replayed] = {}
        self._queues_per_worker = 1

    @property
    def trials(self) -> dict[int, StrategyTrial]:
        """The result for each number of workers with which the strategy is possible."""
        return {workers: trial for workers, trial in self.outcomes.items() if trial}

    def searched(self) -> Searched:
        """Return what has been found out so far."""
        return Searched(self.outcomes, self.errors, self._replays, self._queues_per_worker)

    def adopt(self, searched: Searched) -> None:
        """Continue from what the same trials in another process have found out."""
        self.outcomes, self.errors, self._replays, self._queues_per_worker = searched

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
            self.outcomes.setdefault(workers, None)
            return None
        check_model(self.strategy, layout)
        self._queues_per_worker = max(1, *map(len, layout.subscriptions))
        replayed = self._replays.get(workers) or replay(self.strategy, layout, speeds, self._workload)
        self.outcomes[workers] = self._trial_of(layout, replayed)
        return layout, replayed

    def _run(self, workers: int) -> StrategyTrial | None:
        self.simulate(workers)
        return self.outcomes[workers]

    def search(self, guess: int) -> None:
        """Try teams until ``fewest`` is known, starting from a guess at the number of workers."""
        if (
            guess not in self.outcomes
            and (simulated := self.simulate(guess))
            and is_repeatable(self.strategy)
        ):
            # The plan often ends up comparing the strategies with this team.
            self._replays[guess] = simulated[1]
        most = min(self._largest_team, max(MIN_LARGEST_TEAM, len(self._workload.tasks)))
        # Strategies often need about as many workers as each other, so look close to the guess first.
        high = min(guess, most)
        step = 1
        while high > step and self.is_enough(high) and self.is_enough(high - step):
            high -= step
            step *= GROWTH
        low = max(0, high - step) if self.is_enough(high) else high
        found = self.smallest_team(low, high, most, GROWTH)
        self._scan(most + 1 if found is None else found)
        # A lucky team from the scan may have another one just below it.
        while (fewest := self.fewest) and fewest.workers > 1 and self.is_enough(fewest.workers - 1):
            continue

    @property
    def fewest(self) -> StrategyTrial | None:
        """The smallest team tried that meets the target, or None if there is no such team or no target."""
        enough = [workers for workers, trial in self.trials.items() if trial.on_time]
        return self.trials[min(enough)] if enough and self.target else None

    @property
    def is_exhaustive(self) -> bool:
        """False if there is a team smaller than ``fewest`` that wasn't tried."""
        smaller = range(1, self.fewest.workers if self.fewest else 1)
        return all(workers in self.outcomes for workers in smaller)

    @property
    def _largest_team(self) -> int:
        return min(refusals.MAX_WORKERS, refusals.MAX_CONSUMERS // self._queues_per_worker)

    def _scan(self, found: int) -> None:
        """Try smaller teams, because with round-robin or a hash, a team of 35 can beat one of 40 by luck."""
        if not self.trials:
            return
        affordable = SCAN_BUDGET // (len(self._workload.tasks) + TASKS_PER_WORKER * found // 2)
        if found <= affordable:
            for workers in range(1, found):
                if self.is_enough(workers):
                    return
        elif found in self.trials:
            for workers in range(found - 1, found - 1 - affordable, -1):
                if self._is_hopeless(workers + 1) and self._is_hopeless(workers):
                    return
                self.trial(workers)

    def _is_hopeless(self, workers: int) -> bool:
        trial = self.trial(workers)
        allowed = 1 - self.target.share if self.target else 1.0
        return trial is None or 1 - trial.share_on_time > HOPELESS * max(allowed, 0.01)

    def _trial_of(self, layout: Layout, replayed: Replayed) -> StrategyTrial:
        measures = self._measure(replayed, waits_of(replayed, self._workload.arrivals))
        slots = sum(settings.concurrency for settings in layout.worker_settings)
        return StrategyTrial(
            workers=len(layout.subscriptions),
            slots=slots,
            waited_median=measures.waited_median,
            waited_95=measures.waited_95,
            waited_longest=measures.waited_longest,
            total_time=measures.total_time,
            busy=measures.work / (slots * measures.total_time),
            complexity=_complexity(layout),
            share_on_time=measures.share_on_time,
            waited_at_target=measures.waited_at_target,
            on_time=measures.on_time,
        )


def is_repeatable(strategy: Strategy) -> bool:
    """Return True for the lab's own strategies, which are known to do the same in every replay and every process."""
    return type(strategy) is built_in_class(strategy)


def _complexity(layout: Layout) -> tuple[int, ...]:
    """Return a key by which the strategy that is easier to run and less likely to surprise comes first."""
    settings = [role.settings for role in layout.roles]
    return (
        len(layout.queues) > 1,
        any(layout.queues.values()) or any(place.priority for place in layout.distinct_destinations),
        any(own.polls for own in settings),
        any(not own.holds_tasks for own in settings),
        any(own.prefetch is None for own in settings),
        any(own.priority is not None or own.queue_settings for own in settings),
        len(layout.queues),
        max(own.prefetch or 0 for own in settings),
    )
