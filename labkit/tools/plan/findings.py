"""Hold what the simulations of a plan have found. The advice, the tables and the check only read this."""

from dataclasses import dataclass

from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.simulated import SimulatedWorkload
from labkit.tasks.reading.recorded import RecordedWorkload
from labkit.tools.plan.recommendation import Choice
from labkit.tools.plan.strategy_option import StrategyOption
from labkit.tools.plan.strategy_trials import StrategyTrial
from labkit.tools.plan.target import Target


@dataclass(eq=False, repr=False)
class Findings:
    """The results of simulating several strategies, and the choice among them.

    Attributes:
        simulated: The workload's tasks, with any classes and priorities that the strategies needed.
        focus: What the strategies are judged on.
        has_team: True if the number of workers was given, rather than searched for.
        runner_up: The second-best option, or None if there is only one.
        assumptions: A sentence about each thing that was filled in, such as classes or priorities.
        left_out: A sentence about each strategy that doesn't suit the workload.
        is_exhaustive: True if every team below each strategy's fewest workers was tried.
    """

    workload: RecordedWorkload
    simulated: SimulatedWorkload
    target: Target | None
    focus: str
    has_team: bool
    options: list[StrategyOption]
    comparison: Comparison
    choice: Choice
    runner_up: StrategyOption | None
    assumptions: list[str]
    left_out: list[str]
    is_exhaustive: bool

    @property
    def recommended(self) -> StrategyOption:
        """The recommended option."""
        return self.choice.best

    @property
    def team(self) -> StrategyTrial:
        """The recommended team: the one that was given if that is enough, or else the smallest that is."""
        best = self.recommended
        if self.has_team and best.compared.on_time:
            return best.compared
        return best.fewest or best.compared
