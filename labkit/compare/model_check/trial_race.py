"""Race a workload on the broker at a higher speed, and predict the same race with the model."""

from dataclasses import dataclass, replace
from functools import cached_property
from random import Random

from labkit.compare.compare import run_comparison
from labkit.compare.prediction import predicted
from labkit.compare.preparation.planning import ComparisonPlan, plan_comparison
from labkit.compare.racing.race import RaceHost
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.results.comparisons.comparison import Comparison
from labkit.tasks import MAX_COST

JITTER = 0.003  # seconds on the clock by which a real task may overrun
VARIATIONS = 20


@dataclass(frozen=True)
class TrialRace:
    """One race for both the broker and the model.

    The results of both record the speed-up, so that their tables and records show the workload's own time.

    Attributes:
        setup: What to race, including any ``speed_up``.
        broker: What the broker supports, if that is known.
    """

    setup: ComparisonSetup
    broker: BrokerFeatures | None = None

    @cached_property
    def plan(self) -> ComparisonPlan:
        """What is going to run, and for how long. UsageError if the strategies can't run."""
        return plan_comparison(self.setup, self.broker)

    def run(self, lab: RaceHost, timeout: float | None = None) -> Comparison:
        """Return the broker's results. It raises the same errors as ``compare``."""
        return run_comparison(lab, replace(self.setup, timeout=timeout, loads=False))

    def predict(self) -> Comparison:
        """Return the model's results. UsageError if the model can't simulate the race."""
        return predicted(self.plan)

    def variations(self) -> tuple[Comparison, ...]:
        """Return further predictions with slightly longer tasks, which can change who is free for the next task."""
        return tuple(self._with_jitter(Random(seed)).predict() for seed in range(VARIATIONS))

    def _with_jitter(self, random: Random) -> TrialRace:
        dots = JITTER / self.plan.pace
        tasks = [
            replace(task, cost=min(MAX_COST, task.cost + random.uniform(0, dots)))
            for task in self.setup.tasks
        ]
        return replace(self, setup=replace(self.setup, workload=tasks))
