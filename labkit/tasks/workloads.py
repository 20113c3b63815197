"""Functions that make workloads (lists of tasks), and ``WORKLOADS``, the table of them with their options."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from random import Random
from secrets import token_hex
from statistics import median_low
from typing import Any

from labkit.base import checks
from labkit.tasks.patterns import remembered
from labkit.tasks.poisson_arrivals import poisson
from labkit.tasks.task import (
    MAX_COST,
    MAX_COUNT,
    Task,
    checked_group,
    checked_priority,
    restart_numbering,
    text_task,
    timed,
)
from labkit.tasks.typed_costs import SECONDS_PER_DOT, looks_like_costs, parse_costs, parse_option
from labkit.tasks.typed_durations import has_durations

COST_DECIMALS = 9  # of a calculated cost, so that 0.1 + 0.2 is 0.3
BURST_GAP = 10  # times the usual gap between two tasks: a longer one separates bursts


def workload(items: Iterable[Task | float]) -> list[Task]:
    """Combine tasks or costs into a workload, and number the tasks from 1.

    Args:
        items: Tasks, costs in dots, or a mix of both. Costs may be fractions.

    Returns:
        A list of tasks with new IDs.

    Raises:
        UsageError: If an item is neither a valid task nor a valid cost.

    Example:
        >>> [(task.label, task.cost) for task in workload([5, 1, 0.5])]
        [('1', 5.0), ('2', 1.0), ('3', 0.5)]
    """
    if not isinstance(items, Iterable) or isinstance(items, str | bytes):
        raise checks.refused(
            "items", items, "Pass a list of tasks, or a list of costs in dots such as [5, 1, 5]."
        )
    run = token_hex(3)  # new for each workload, so that no id ever repeats
    tasks = []
    for number, item in enumerate(items, start=1):
        task_id = f"{run}-{number}"
        if isinstance(item, Task):
            tasks.append(replace(_checked(item), id=task_id))
        else:
            tasks.append(_task_costing(item, number, task_id))
    # Tasks that are created from now on belong to another workload, whose first label should be 1.
    restart_numbering()
    return tasks


def _checked(task: Task) -> Task:
    """Return the task if its key, class and priority are valid; it may have been built by hand."""
    if task.key == "" and task.task_class == "" and type(task.priority) is int and task.priority == 0:
        return task
    return replace(
        task,
        key=checked_group("key", task.key),
        task_class=checked_group("task_class", task.task_class),
        priority=checked_priority(task.priority),
    )


def _task_costing(cost: float, number: int, task_id: str) -> Task:
    """Make a text task if the cost can be written as dots, and a JSON task if it is a fraction."""
    cost = checks.number("cost", cost, most=MAX_COST, unit="dots")
    if cost == int(cost):
        return text_task(task_id, int(cost), f"task {number}")
    return replace(timed(cost), id=task_id)


@remembered
def equal(count: int, cost: float = 1) -> list[Task]:
    """Return ``count`` tasks that each cost ``cost`` dots.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> [task.body for task in equal(2, cost=3)]
        [b'task 1 ...', b'task 2 ...']
    """
    return workload([_cost("cost", cost)] * _count(count))


@remembered
def growing(count: int, first: float = 1, step: float = 1) -> list[Task]:
    """Return ``count`` tasks whose costs start at ``first`` dots and grow by ``step`` dots each time.

    Raises:
        UsageError: If an argument is invalid, or a negative ``step`` would make a cost negative.

    Example:
        >>> [task.cost for task in growing(3, first=1, step=2)]
        [1.0, 3.0, 5.0]
    """
    first = _cost("first", first)
    if not checks.is_number(step):
        raise checks.refused("step", step, "Use a number of dots.")
    costs = [round(first + step * index, COST_DECIMALS) for index in range(_count(count))]
    if costs[-1] < 0:
        raise checks.refused(
            "step", step, f"Use a step that keeps the cost of all {count} tasks at 0 or above."
        )
    return workload(costs)


@remembered
def alternating(count: int, heavy: float = 5, light: float = 1) -> list[Task]:
    """Return ``count`` tasks whose costs alternate between ``heavy`` and ``light`` dots, starting with ``heavy``.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> [task.cost for task in alternating(4, heavy=20, light=5)]
        [20.0, 5.0, 20.0, 5.0]
    """
    pair = _cost("heavy", heavy), _cost("light", light)
    return workload(pair[index % 2] for index in range(_count(count)))


@remembered
def random(count: int, seed: int, low: float = 1, high: float = 10) -> list[Task]:
    """Return ``count`` tasks with random costs from ``low`` to ``high`` dots, inclusive.

    The same ``seed`` gives the same costs on every machine. They are whole numbers if both limits are.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> [task.cost for task in random(4, seed=1)]
        [3.0, 10.0, 2.0, 5.0]
    """
    low = _cost("low", low)
    high = _cost("high", high)
    if low > high:
        raise checks.refused("low", low, f"Use a value no greater than high, which is {high}.")
    generator = Random(checks.whole("seed", seed))
    if low % 1 or high % 1:
        return workload(round(generator.uniform(low, high), COST_DECIMALS) for _ in range(_count(count)))
    return workload(generator.randint(int(low), int(high)) for _ in range(_count(count)))


@remembered
def bursts(count: int, size: int, pause: float, cost: float = 1) -> list[Task]:
    """Return tasks that are published in bursts.

    Args:
        count: The total number of tasks.
        size: The number of tasks in each burst.
        pause: The time between two bursts, in seconds.
        cost: The cost of each task, in dots.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> [task.delay for task in bursts(4, size=2, pause=1.5)]
        [0.0, 0.0, 1.5, 0.0]
    """
    size, pause = checks.whole("size", size, 1), checks.seconds("pause", pause)
    tasks = list(equal(count, cost))
    for index in range(size, len(tasks), size):
        tasks[index] = replace(tasks[index], delay=pause)
    return tasks


@remembered
def steady(count: int, every: float, cost: float = 1) -> list[Task]:
    """Return tasks that are published one at a time, at a steady rate.

    Args:
        count: The number of tasks.
        every: The interval between two tasks, in seconds.
        cost: The cost of each task, in dots.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> [task.delay for task in steady(3, every=0.2)]
        [0.0, 0.2, 0.2]
    """
    every = checks.seconds("every", every)
    first, *others = equal(count, cost)
    return [first, *(replace(task, delay=every) for task in others)]


def find_bursts(gaps: Sequence[float]) -> list[int]:
    """Return the index at which each burst begins, for tasks with these seconds between them; [0] without bursts.

    A pause is at least ten times as long as the usual gap, and a tenth of the usual pause. Steady arrivals, also random
    ones, have few of these: there are bursts only where most of the time is pauses.
    """
    usual = median_low(gaps) if gaps else 0.0
    pauses = [gap for gap in gaps if gap > BURST_GAP * usual]
    if not pauses or 2 * sum(pauses) < sum(gaps):
        return [0]
    shortest = max(min(pauses), median_low(pauses) / BURST_GAP)
    return [0, *(place for place, gap in enumerate(gaps, 1) if gap >= shortest)]


def _cost(name: str, value: object) -> float:
    return checks.number(name, value, most=MAX_COST, unit="dots")


def _count(value: object) -> int:
    return checks.whole("count", value, 1, MAX_COUNT)


# ---------------------------------------------------------------- all of them, with their options

SECONDS = ("pause", "every")  # options in seconds
DOTS = ("cost", "first", "step", "heavy", "light", "low", "high", "mean")


@dataclass(frozen=True)
class Recipe:
    """A ready-made workload pattern, with an example value for each of its options.

    Call a recipe to create the workload. Any option that you leave out takes its value from the example.

    Attributes:
        make: The function that creates the workload.
        example: An example value for each option, by name.
        optional: The names of further options, which are best left out by default.
    """

    make: Callable[..., list[Task]]
    example: Mapping[str, Any]
    optional: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """The name of the function in ``labkit.tasks``."""
        return self.make.__name__

    def __call__(self, **options: Any) -> list[Task]:
        """Create the workload. Raise UsageError for an unknown option or an invalid value."""
        return self.make(**{**self.example, **self.known(options)})

    def known(self, options: Mapping[str, Any]) -> Mapping[str, Any]:
        """Check that the workload supports all of these options, and return them.

        Raises:
            UsageError: If an option is unknown.
        """
        checks.setting_names(f"The workload {self.name}", options, [*self.example, *self.optional], "option")
        return options

    def code(self, options: Mapping[str, Any] | None = None) -> str:
        """Return the Python code that creates the workload with these options, such as "tasks.equal(24, cost=2)"."""
        count, *others = ({**self.example, **(options or {})}).items()
        return f"tasks.{self.name}({', '.join([f'{count[1]!r}', *(f'{name}={value!r}' for name, value in others)])})"


#: The ready-made workload patterns, by name.
WORKLOADS: dict[str, Recipe] = {
    recipe.name: recipe
    for recipe in (
        Recipe(equal, {"count": 24, "cost": 2}),
        Recipe(growing, {"count": 12, "first": 1, "step": 1}),
        Recipe(alternating, {"count": 32, "heavy": 5, "light": 1}),
        Recipe(random, {"count": 24, "seed": 1, "low": 1, "high": 10}),
        Recipe(bursts, {"count": 24, "size": 6, "pause": 1.0, "cost": 2}),
        Recipe(steady, {"count": 24, "every": 0.2, "cost": 2}),
        Recipe(
            poisson,
            {"count": 200, "mean": 1, "utilization": 0.8, "durations": "exponential", "seed": 1},
            ("spread",),
        ),
    )
}


def recipe(name: str) -> Recipe:
    """Return the ready-made workload pattern with this name.

    Raises:
        UsageError: If the name isn't in ``WORKLOADS``.

    Example:
        >>> recipe("equal").code({"count": 10})
        'tasks.equal(10, cost=2)'
    """
    return WORKLOADS[checks.one_of("workload", name, WORKLOADS)]


def from_costs(text: str, *, seconds_per_dot: float = SECONDS_PER_DOT) -> list[Task]:
    """Create a workload from a string of costs in dots, or of durations. All of its tasks are published at once.

    Args:
        text: Up to 100,000 costs, separated by commas, spaces, semicolons or line breaks. "12x10" stands for twelve
            tasks of 10 dots. You can use decimal commas as long as you don't also separate the costs with commas.
            Numbers with a unit, as in "2s, 500ms, 10x1.5s", are durations for a worker of normal speed.
        seconds_per_dot: How long a dot takes in the lab that will run the tasks. Only durations depend on it.

    Raises:
        UsageError: If a cost is invalid or ambiguous, or if only some of the numbers have a unit.

    Example:
        >>> [task.cost for task in from_costs("5, 1, 2x0.5")]
        [5.0, 1.0, 0.5, 0.5]
        >>> [task.cost for task in from_costs("2s, 500ms", seconds_per_dot=0.5)]
        [4.0, 1.0]
    """
    return workload(parse_costs(text, seconds_per_dot))


def from_text(text: str, *, seconds_per_dot: float = SECONDS_PER_DOT) -> list[Task]:
    """Create a workload from a description, as you would type it on the command line.

    Args:
        text: The name of a ready-made pattern ("alternating"), a name with options ("alternating:count=20,heavy=8"),
            or a list of costs ("5,1,5,1"). Costs and times may be durations, as in "2s,500ms" or "equal:cost=2s".
        seconds_per_dot: How long a dot takes in the lab that will run the tasks. Only durations depend on it.

    Raises:
        UsageError: If the pattern or an option is unknown, or a value is invalid.

    Example:
        >>> [task.cost for task in from_text("alternating:count=3,heavy=8")]
        [8.0, 1.0, 8.0]
    """
    if looks_like_costs(text):
        return from_costs(text, seconds_per_dot=seconds_per_dot)
    name, _, rest = text.partition(":")
    chosen = recipe(name.strip())
    options: dict[str, float | str] = {}
    for part in rest.split(",") if rest.strip() else ():
        key, _, value = (piece.strip() for piece in part.partition("="))
        chosen.known({key: 0})
        options[key] = value if key == "durations" else option_value(key, value, seconds_per_dot)
    return chosen(**options)


def is_duration_option(name: str, text: str) -> bool:
    """Return True if a duration was typed for an option that is a cost or a time."""
    return name in (*DOTS, *SECONDS) and has_durations(text)


def option_value(name: str, text: str, seconds_per_dot: float) -> float:
    """Return the number or the duration that was typed for an option, in the option's own unit."""
    if is_duration_option(name, text):
        return parse_option(name, text, seconds_per_dot, in_seconds=name in SECONDS)
    try:
        if name == "utilization" and text.endswith("%"):
            return float(text[:-1]) / 100
        return float(text) if "." in text else int(text)
    except ValueError as error:
        raise checks.refused(name, text, f"Use a number, such as {name}=5.") from error
