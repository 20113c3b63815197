"""Compare strategies with the model instead of a broker."""

from collections.abc import Iterable, Sequence

from labkit.base import checks
from labkit.compare.arguments import checked_setup
from labkit.compare.prediction import predicted
from labkit.compare.preparation.planning import plan_comparison
from labkit.compare.scenarios import Focus, Scenario
from labkit.compare.strategies.strategy import Strategy
from labkit.experiments.fault_schedule import Fault
from labkit.results.comparisons.comparison import Comparison
from labkit.tasks import Task


@checks.known_settings()
def simulate(
    strategies: Iterable[Strategy | str] | None = None,
    workload: Iterable[Task | float] | None = None,
    workers: int | Sequence[float] | None = None,
    *,
    scenario: Scenario | str | None = None,
    speeds: Sequence[float] | None = None,
    names: Sequence[str] | None = None,
    seconds_per_dot: float | None = None,
    latency: float | None = None,
    faults: Iterable[Fault] | None = None,
    fail_once: float | None = None,
    fail_always: float | None = None,
    focus: Focus | None = None,
    deadline: float | None = None,
    title: str | None = None,
    baseline: str | int | None = None,
    overhead: float | None = None,
) -> Comparison:
    """Work out what a race would show, without a broker and without waiting for the tasks.

    The arguments mean the same as in ``Lab.compare``, which has further ones that control a real run. The table, the
    verdict and the charts are the same too, and say that they are simulated. To also find the fewest workers and get a
    recommendation, use ``labkit.plan.plan``.

    Args:
        overhead: The seconds that the model adds to each delivery, half before the task reaches its worker and half
            for the acknowledgement. The default is 0.0008, as for a broker on the same machine. Use 0 for the queue of
            the textbooks.

    Raises:
        UsageError: A setting is invalid, or the model can't simulate it. That includes faults and failing tasks.

    Example:
        >>> from labkit.compare import simulate
        >>> comparison = simulate(["round-robin", "prefetch"], [3600, 60] * 4, workers=2, seconds_per_dot=1)
        >>> [round(result.makespan / 3600, 1) for result in comparison]
        [4.0, 2.0]
    """
    setup = checked_setup(**locals(), simulated=True)
    return predicted(plan_comparison(setup))
