"""Describe how one strategy does in a plan."""

import math
from dataclasses import dataclass, field

from labkit.compare.preparation.timers import StrategyTimers
from labkit.compare.strategies.layout import BrokerFeatures, Layout
from labkit.compare.strategies.strategy import Strategy, with_settings
from labkit.results.one_run.simulated import Replayed
from labkit.results.phrases import quoted
from labkit.results.ranking.strategy_result import Result
from labkit.tools.plan.strategy_trials import StrategyTrial


@dataclass(frozen=True, eq=False)
class StrategyOption:
    """One strategy in a ``StrategyPlan``. All of its numbers are simulated.

    Attributes:
        strategy: The strategy.
        result: Its measures with the team on which the plan compares the strategies, as in a race. See its
            ``waits_by_class`` and ``waits_by_key``.
        compared: The waits and the utilization with that team.
        fewest: The same for the smallest team that meets the target, or None if no team that was tried does.
        trials: The same for each number of workers in the plan's table.
        largest_tried: The largest number of workers that was tried.
        layout: The queues and the workers' settings behind ``result``.
        replayed: When each task was delivered, started and finished there.
    """

    strategy: Strategy
    result: Result = field(repr=False)
    compared: StrategyTrial
    fewest: StrategyTrial | None
    trials: tuple[StrategyTrial, ...] = field(repr=False)
    largest_tried: int
    layout: Layout = field(repr=False)
    replayed: Replayed = field(repr=False)

    @property
    def fewest_workers(self) -> int | None:
        """The fewest workers that meet the target, or None if there is no target or no team that was tried does."""
        return self.fewest.workers if self.fewest else None

    @property
    def fewest_slots(self) -> float:
        """How many tasks those workers can process at the same time, or infinity if there is no such team."""
        return self.fewest.slots if self.fewest else math.inf

    @property
    def name(self) -> str:
        """The strategy's label in quotation marks, for a sentence."""
        return quoted(self.strategy.label)

    def scaled_down(self, factor: int) -> Strategy:
        """Return the strategy under its own label, with the compared team divided by this factor."""
        speeds = list(self.result.facts.conditions.speeds.values())
        team = tuple(speeds[: max(1, round(len(speeds) / factor))])
        return with_settings(self.strategy, name=self.strategy.label, workers=None, speeds=team)

    def max_speed_up(self, broker: BrokerFeatures) -> float:
        """Return the highest speed-up that the strategy's timers can follow in a race."""
        return StrategyTimers(self.strategy, self.layout).max_speed_up(broker)
