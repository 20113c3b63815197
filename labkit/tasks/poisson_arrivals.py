"""Generate the workload of queueing theory: random arrivals, at a rate that keeps the workers partly busy."""

import math
from collections.abc import Callable
from random import Random
from secrets import token_hex

from labkit.base import checks
from labkit.tasks.patterns import remembered
from labkit.tasks.task import JSON, MAX_COST, Task, restart_numbering
from labkit.tasks.typed_costs import SECONDS_PER_DOT

POISSON = "poisson"
MAX_TASKS = 1_000_000
MAX_UTILIZATION = 10.0
LOGNORMAL_SIGMA = 1.0
PARETO_SHAPE = 2.5  # at 2 or less, the average wait would be infinite
MAX_SPREAD = 10.0
MIN_SPREAD = 1e-6  # with less, the durations are constant
# Each function draws a duration whose mean is 1.
DURATIONS: dict[str, Callable[[Random], float]] = {
    "exponential": lambda random: -math.log(1.0 - random.random()),
    "constant": lambda _: 1.0,
    "lognormal": lambda random: random.lognormvariate(-(LOGNORMAL_SIGMA**2) / 2, LOGNORMAL_SIGMA),
    "pareto": lambda random: random.paretovariate(PARETO_SHAPE) * (PARETO_SHAPE - 1) / PARETO_SHAPE,
}


@remembered
def poisson(
    count: int,
    mean: float = 1,
    utilization: float = 0.8,
    durations: str = "exponential",
    seed: int = 1,
    spread: float | None = None,
) -> list[Task]:
    """Return tasks that arrive at random, independently of each other.

    A comparison adjusts the arrival rate to its own workers, provided that it gets this very list. Anywhere else, the
    rate suits one worker that takes 0.1 s per dot.

    Args:
        count: The number of tasks.
        mean: The average cost, in dots. It may be a fraction.
        utilization: The share of their time that the workers need for the tasks. From 1 up, they can't keep up.
        durations: How the costs are distributed: ``"exponential"``, ``"constant"``, ``"lognormal"`` (sigma 1) or
            ``"pareto"`` (shape 2.5). The last two have a few very long tasks.
        seed: The same seed gives the same tasks.
        spread: The standard deviation of the costs divided by their mean, from 0 to 10. It sets the shape of lognormal
            and Pareto durations, and turns exponential ones, whose spread is 1, into a gamma distribution.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> [task.cost for task in poisson(2, mean=3, durations="constant")]
        [3.0, 3.0]
    """
    return draw(checks.whole("count", count, 1, MAX_TASKS), mean, utilization, durations, seed, spread=spread)


def draw(
    count: int,
    mean: float,
    utilization: float,
    durations: str,
    seed: int,
    dots_per_second: float = 1 / SECONDS_PER_DOT,
    spread: float | None = None,
) -> list[Task]:
    """Return the tasks of ``poisson`` for workers that together process this many dots per second."""
    mean = checks.number("mean", mean, above=0, most=MAX_COST, unit="dots")
    gap = mean / checked_utilization(utilization) / dots_per_second
    name = durations.lower() if isinstance(durations, str) else durations
    duration = _distribution(checks.one_of("durations", name, DURATIONS), spread)
    # With two streams, a seed has the same arrivals for all durations, and a longer list starts with the same tasks.
    work = Random(f"durations {checks.whole('seed', seed)}")
    arrival = Random(f"arrivals {seed}").random
    costs = [min(mean * duration(work), float(MAX_COST)) for _ in range(count)]
    delays = [0.0, *(-gap * math.log(1.0 - arrival()) for _ in range(count - 1))]
    run = token_hex(3)
    restart_numbering()
    # These are the tasks of ``timed``, without its checks, because a study draws millions of them.
    return [
        Task(f"{run}-{number}", b'{"task": "dots", "cost": %r}' % cost, cost, "dots", JSON, delay)
        for number, (cost, delay) in enumerate(zip(costs, delays, strict=True), 1)
    ]


def _distribution(name: str, spread: float | None) -> Callable[[Random], float]:
    """Return a function that draws durations with a mean of 1 and this standard deviation."""
    if spread is None:
        return DURATIONS[name]
    variance = checked_spread(spread) ** 2
    if spread < MIN_SPREAD:
        return DURATIONS["constant"]
    if name == "constant":
        raise checks.refused(
            "spread", spread, "Constant durations have no spread, so choose other durations."
        )
    if name == "lognormal":
        sigma = math.sqrt(math.log1p(variance))
        return lambda random: random.lognormvariate(-(sigma**2) / 2, sigma)
    if name == "pareto":
        shape = 1 + math.sqrt(1 + 1 / variance)
        return lambda random: random.paretovariate(shape) * (shape - 1) / shape
    return lambda random: random.gammavariate(1 / variance, variance)


def checked_spread(value: float) -> float:
    """Return a spread. Raise UsageError for anything else."""
    return checks.number("spread", value, most=MAX_SPREAD)


def checked_utilization(value: float) -> float:
    """Return a utilization. Raise UsageError for anything else, such as a percentage without its sign."""
    if not checks.is_number(value) or not 0 < value < MAX_UTILIZATION:
        raise checks.refused(
            "utilization", value, f"Use a number above 0 and below {MAX_UTILIZATION:g}, such as 0.8 for 80%."
        )
    return float(value)
