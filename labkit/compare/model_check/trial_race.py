"""Race a workload on the broker at a higher speed, and predict the same race with the model."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from random import Random
from typing import Any

from labkit.compare.compare import compare
from labkit.compare.prediction import predicted
from labkit.compare.preparation.planning import ComparisonPlan, plan_comparison
from labkit.compare.racing.race import RaceHost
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
        arguments: The arguments that ``compare`` and ``plan_comparison`` share, including any ``speed_up``.
        broker: What the broker supports, if that is known.
        overhead: The model's seconds per delivery, or None for the default.
    """

    arguments: Mapping[str, Any]
    broker: BrokerFeatures | None = None
    overhead: float | None = None

    @cached_property
    def plan(self) -> ComparisonPlan:
        """What is going to run, and for how long. UsageError if the strategies can't run."""
        return plan_comparison(**self.arguments, broker=self.broker, overhead=self.overhead)

    def with_arguments(self, **arguments: Any) -> TrialRace:
        """Return the same race, with these arguments added or replaced."""
        return replace(self, arguments={**self.arguments, **arguments})

    def run(self, lab: RaceHost, timeout: float | None = None) -> Comparison:
        """Return the broker's results. It raises the same errors as ``compare``."""
        return compare(lab, **self.arguments, timeout=timeout, loads=False, on_progress=lambda _: None)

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
            for task in self.arguments["workload"]
        ]
        return self.with_arguments(workload=tasks)
