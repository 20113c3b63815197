"""Supply what a run's record lacks for measuring it: the plan, or the strategy, the workload and the team."""

from collections.abc import Sequence
from dataclasses import replace

from labkit.base import checks
from labkit.compare.preparation.planning import ComparisonPlan
from labkit.compare.strategies.strategy import Strategy
from labkit.results.one_run.run import Run
from labkit.results.ranking.strategy_result import Result, with_ideal
from labkit.results.run_facts.conditions import Conditions
from labkit.tasks import Task


def planned_conditions(plan: ComparisonPlan, index: int) -> Conditions:
    """Return the conditions that the plan sets for the strategy at this index, in a race or in the model."""
    return Conditions(
        compared=True,
        title=plan.title,
        description=plan.description,
        failing=plan.failing.text(),
        focus=plan.focus,
        deadline=plan.setup.deadline or 0.0,
        speed_up=plan.speed_up,
        latency=plan.latency,
        random_workload=plan.is_random,
        baseline=plan.baseline == index,
    )


def measure(
    run: Run,
    strategy: Strategy,
    workload: Sequence[Task],
    workers: int | Sequence[float],
    seconds_per_dot: float,
) -> Result:
    """Compute a strategy's ``Result`` from its run.

    Args:
        run: The finished run.
        strategy: The strategy that was used.
        workload: The tasks that were published.
        workers: The number of workers, or the speed of each.
        seconds_per_dot: How long one dot took, in seconds. Pass 0 if the tasks' durations are unknown, in which case
            the run isn't compared with an ideal schedule.
    """
    result = replace(Result.from_run(run), name=strategy.label, settings=strategy.settings())
    return with_ideal(result, workload, checks.workers(workers), seconds_per_dot)
