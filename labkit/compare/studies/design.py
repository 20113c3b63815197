"""Check the settings of a study, and work out the comparison at each value and seed."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from labkit import tasks
from labkit.base import checks
from labkit.base.words import duration, listed, plural
from labkit.compare.arguments import checked_delay, checked_setup, defaults_of
from labkit.compare.feasibility import with_true_label
from labkit.compare.model import refusals
from labkit.compare.preparation.description import describe_tasks
from labkit.compare.preparation.planning import plan_comparison
from labkit.compare.preparation.utilization import as_stream, at_utilization, capacity_note, dots_per_second
from labkit.compare.scenarios import Scenario
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies import task_attributes
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.compare.strategies.strategy import STRATEGIES, Strategy
from labkit.compare.studies import varied
from labkit.compare.studies.quantities import check_class, deciding_quantity, measured_classes, parse_measure
from labkit.errors import UsageError
from labkit.results.curves.curves import AVERAGE_WAIT, Axis, Quantity
from labkit.results.ranking.focus import LONG, SHORT
from labkit.results.run_facts.notes import SPLIT_NOTE
from labkit.tasks import Task, poisson_arrivals
from labkit.tasks.patterns import Pattern, pattern_of
from labkit.tasks.poisson_arrivals import POISSON
from labkit.tasks.reading.recorded import RecordedWorkload

DEFAULT_SEEDS = 10
SIMULATED_TASKS = 5000  # unless the workload has a count
STREAM_TASKS = 2000  # to which a scenario is lengthened, so that its queues can fill up
MAX_SEEDS = 1000
MAX_STRATEGIES = 12
MAX_TASKS = 300_000_000  # of all runs together, which takes a laptop about ten minutes
OTHER_WORKLOADS_COST = 10  # times as much as poisson per task
HEAVY_SPREAD = 2  # with more, a few thousand lognormal durations tend to miss the longest ones
RUN_COST = 1000  # in tasks, for setting up a run
PROBE_TASKS = 200  # are enough to check the settings of a poisson workload
# The warm-up is at least a tenth of the measured tasks, and at most twice as many.
MIN_WARM_UP = 0.1
MAX_WARM_UP = 2.0
RELAXATIONS = (
    4  # an M/M/1 queue forgets that it started empty after about utilization / (1 - utilization)² tasks
)


@dataclass(frozen=True)
class Design:
    """Everything that a study is going to do. It is small, unless it has a list of tasks, and can be pickled.

    Attributes:
        base: The comparison before anything is varied. It has no tasks if they are generated from ``pattern``.
        follows: Whether each strategy has the varied setting.
        obstacle: Why the model can't simulate the study, or None if it can.
        quantity: The measure that decides who wins.
        model_notes: Sentences about what the model assumes for these strategies.
        is_stream: Whether the tasks of ``base`` are repeated with random gaps.
        splits_tasks: Whether the tasks are split into short and long ones, because the measure is about one of those.
        warnings: Sentences about the settings that won't take effect.
        keeps_speed: Whether the user chose the speed-up, so that the check on the broker mustn't change it.
    """

    base: ComparisonSetup
    pattern: Pattern | None
    axis: Axis
    follows: tuple[bool, ...]
    seeds: int = 1
    obstacle: UsageError | None = None
    title: str = ""
    quantity: Quantity = AVERAGE_WAIT
    model_notes: tuple[str, ...] = ()
    is_stream: bool = False
    splits_tasks: bool = False
    warnings: tuple[str, ...] = ()
    keeps_speed: bool = False

    @property
    def is_poisson(self) -> bool:
        """True for the poisson workload, which is the only one that has a steady state to warm up to."""
        return self.pattern is not None and self.pattern.name == POISSON

    @property
    def has_random_tasks(self) -> bool:
        """True if each seed has its own tasks."""
        return self.is_stream or (self.pattern is not None and self.pattern.is_random)

    @property
    def has_random_routing(self) -> bool:
        """True if a strategy may choose its queues at random."""
        return any(strategy._overrides("choose_queue") for strategy in self.base.strategies)

    @property
    def labels(self) -> tuple[str, ...]:
        """The label of each strategy's line."""
        return varied.line_labels(self.base.strategies, self.axis.name, self.follows)

    @property
    def kinds(self) -> tuple[str, ...]:
        """For each strategy, the name of the registered strategy that it's a variant of, or ""."""
        # The built-in strategies are registered first, and their names take precedence.
        names = {type(strategy): name for name, strategy in reversed(STRATEGIES.items())}
        kinds = []
        for strategy, is_varied in zip(self.base.strategies, self.follows, strict=True):
            has_limit = strategy.prefetch is not None or (is_varied and self.axis.name == "prefetch")
            if type(strategy) is Strategy and not has_limit:
                kinds.append("round-robin")
            else:
                kinds.append(names.get(type(strategy), ""))
        return tuple(kinds)

    def setup(self, value: float, seed: int, max_tasks: int = refusals.MAX_TASKS) -> ComparisonSetup:
        """Return the comparison at this value. Seeds count from 0, and ``max_tasks`` shortens a poisson workload."""
        setup = self._with_tasks(value, seed, max_tasks)
        if self.splits_tasks and len({task.cost for task in setup.tasks}) > 1:
            return replace(setup, workload=task_attributes.split_by_duration(setup.tasks))
        return setup

    def _with_tasks(self, value: float, seed: int, max_tasks: int) -> ComparisonSetup:
        setup = self._without_tasks(value)
        options = self._options(value)
        if "seed" in options:
            options["seed"] += seed
        # The arrivals follow the number of workers, but not a strategy's own varied setting.
        capacity = dots_per_second(self.base.strategies[0], setup.speeds, setup.pace)
        if self.is_poisson:
            options["count"] = min(self.tasks_at(value), max_tasks)
            return replace(setup, workload=poisson_arrivals.draw(**options, dots_per_second=capacity))
        if self.pattern is not None:
            setup = replace(setup, workload=list(tasks.recipe(self.pattern.name)(**options)))
        if self.is_stream:
            setup = replace(setup, workload=as_stream(setup.tasks, STREAM_TASKS, seed))
        if self.axis.name != "utilization":
            return setup
        utilization = poisson_arrivals.checked_utilization(value)
        return replace(setup, workload=at_utilization(setup.tasks, utilization, capacity))

    def warm_up(self, value: float) -> int:
        """Return how many of the first tasks don't count at this value."""
        return self._poisson_size(value)[0] if self.is_poisson else 0

    def utilization(self, value: float) -> float:
        """Return the utilization that the arrivals are timed for at this value, or NaN if they aren't."""
        if self.axis.name == "utilization":
            return value
        return self._options(value)["utilization"] if self.is_poisson else math.nan

    def _without_tasks(self, value: float) -> ComparisonSetup:
        name = self.axis.name
        if name == "workers":
            speed = self.base.speeds[0]
            return replace(self.base, speeds=(speed,) * len(checks.workers(checks.whole(name, value, 1))))
        if name == "latency":
            return replace(self.base, latency=checked_delay(name, value))
        strategies = tuple(
            varied.with_value(strategy, name, value) if follows else strategy
            for strategy, follows in zip(self.base.strategies, self.follows, strict=True)
        )
        return replace(self.base, strategies=strategies)

    def _options(self, value: float) -> dict[str, Any]:
        options = dict(self.pattern.options) if self.pattern else {}
        if self.axis.name in options:
            options[self.axis.name] = value
        return options

    def _poisson_size(self, value: float) -> tuple[int, int]:
        """Return the number of tasks in the warm-up, and the number of those that are measured after it."""
        count = checks.whole("count", self._options(value)["count"], 1, refusals.MAX_TASKS)
        if self.base.faults:
            return 0, count  # the faults would happen during the warm-up
        wanted = max(MIN_WARM_UP * count, 0 if self.obstacle else self._longest_settling)
        return int(min(wanted, MAX_WARM_UP * count, refusals.MAX_TASKS - count)), count

    @cached_property
    def _longest_settling(self) -> float:
        """The warm-up for all values, so that they have the same tasks."""
        return max(map(self._settling_tasks, self.axis.values))

    def _settling_tasks(self, value: float) -> float:
        """Return how many tasks it takes until a queue per worker no longer reflects its empty start, if ever."""
        options = self._options(value)
        utilization = poisson_arrivals.checked_utilization(options.get("utilization", value))
        if utilization >= 1:
            return 0.0
        workers = len(self._without_tasks(value).speeds)
        variability = max(1.0, (1 + poisson_arrivals.checked_spread(options.get("spread") or 0) ** 2) / 2)
        return RELAXATIONS * workers * variability * utilization / (1 - utilization) ** 2

    def tasks_at(self, value: float) -> int:
        """Return how many tasks each run has at this value."""
        if self.is_poisson:
            return sum(self._poisson_size(value))
        if self.is_stream:
            return STREAM_TASKS
        return checks.whole("count", self._options(value).get("count", len(self.base.tasks)), 1)

    @property
    def cost(self) -> int:
        """The work for the model, in poisson tasks."""
        weight = 1 if self.is_poisson else OTHER_WORKLOADS_COST
        per_run = sum(weight * self.tasks_at(value) + RUN_COST for value in self.axis.values)
        return per_run * self.seeds * len(self.base.strategies)

    # --- in words ----------------------------------------------------------------------------

    @property
    def description(self) -> str:
        """The workers, the workload and the faults, without whatever is varied."""
        name = self.axis.name
        base = self.base
        options = {key: value for key, value in self._options(0).items() if key not in (name, "seed")}
        if self.is_poisson:
            has_spread = name == "spread" or options.get("spread") is not None
            is_gamma = has_spread and options["durations"].lower() == "exponential"
            parts = ["Poisson arrivals", f"{'gamma' if is_gamma else options['durations']} durations"]
            if "mean" in options:
                parts[-1] += f" of {duration(options['mean'] * base.pace)}"
                parts[-1] += "" if options["durations"].lower() == "constant" else " on average"
            if options.get("spread") is not None:
                parts[-1] += f" with a spread of {options['spread']:g}"
            if "count" in options:
                parts.append(plural(options["count"], "task"))
            if "utilization" in options:
                parts.append(f"{options['utilization'] * 100:g}% utilization")
        elif self.pattern is not None:
            settings = ", ".join(f"{key}={value}" for key, value in options.items())
            parts = [f"The {self.pattern.name} workload ({settings})"]
        else:
            tasks_text = describe_tasks(base.tasks, base.pace)
            if name == "utilization":
                tasks_text = tasks_text.partition(", published")[0]
            parts = [f"{self.title}: {tasks_text}" if self.title else tasks_text]
            if self.is_stream:
                parts.append(f"repeated to {STREAM_TASKS:,} with random gaps")
        if name != "workers" and not all(strategy.workers or strategy.speeds for strategy in base.strategies):
            parts.append(plural(len(base.speeds), "worker"))
            if set(base.speeds) != {1}:
                parts[-1] += f" (speeds {'/'.join(f'{speed:g}' for speed in base.speeds)})"
        if name != "latency" and base.latency:
            parts.append(f"{duration(base.latency)} of one-way latency")
        if base.fail_once:
            parts.append(f"{base.fail_once * 100:g}% of the tasks failing once")
        if base.fail_always:
            parts.append(f"{base.fail_always * 100:g}% of the tasks always failing")
        faults = f" In each run, {listed([str(fault) for fault in base.faults])}." if base.faults else ""
        return f"{', '.join(parts)}.{faults}"

    def notes(self) -> Iterator[str]:
        """Yield what a reader has to know about the workload to interpret the curves."""
        has_utilization = self.is_poisson or self.axis.name == "utilization"
        if self.splits_tasks:
            yield SPLIT_NOTE
        if has_utilization:
            yield from capacity_note(self.base.strategies, self.base.speeds)
        if self.is_poisson and self.axis.name in ("workers", "mean"):
            yield "The arrival rate changes along the axis, so that the utilization stays the same."
        options = self._options(self.axis.values[-1])
        durations = options.get("durations", "").capitalize()
        is_heavy = durations == "Pareto" or (
            durations == "Lognormal" and (options.get("spread") or 0) > HEAVY_SPREAD
        )
        if is_heavy and self.seeds > 1:
            yield (
                f"{durations} durations have rare, huge tasks that runs can miss,"
                " so averages and bands tend to be too low."
            )
        too_short = [
            value
            for value in (self.axis.values if has_utilization and not self.base.faults else ())
            if self.tasks_at(value) < self._settling_tasks(value)
        ]
        if too_short:
            place = f" at {listed([*map(self.axis.text, too_short[:3])])}" if self.axis.name else ""
            place = "" if len(too_short) == len(self.axis.values) else place
            advice = " Raise count." if self.is_poisson else ""
            yield f"The runs are too short for the queues to fill up{place}, so the waits may be too low.{advice}"
        if self.seeds > 1 and not (self.has_random_tasks or self.has_random_routing or self.obstacle):
            yield "These tasks aren't random, so every seed gives the same result."


def design_study(
    strategies: Iterable[Strategy | str] | None = None,
    workload: Iterable[Task | float] | str | None = None,
    workers: int | Sequence[float] | None = None,
    *,
    vary: Mapping[str, Iterable[float]] | str | None = None,
    seeds: int | None = None,
    scenario: Scenario | str | None = None,
    seconds_per_dot: float | None = None,
    title: str | None = None,
    measure: str | None = None,
    **arguments: Any,
) -> Design:
    """Check the arguments of ``study``, and return its design. Raise UsageError for an invalid or oversized study.

    ``title`` only names the workload here. The other ``arguments`` are those of ``checked_setup``.
    """
    if seconds_per_dot is None:
        seconds_per_dot = defaults_of(scenario).seconds_per_dot
    pace = checks.number("seconds_per_dot", seconds_per_dot, above=0)
    if isinstance(workload, RecordedWorkload):
        refusals.check_size(len(workload))
    if workload is None and scenario is None:
        workload = POISSON
    given = tasks.from_text(workload, seconds_per_dot=pace) if isinstance(workload, str) else workload
    setup = checked_setup(strategies, given, workers, scenario=scenario, seconds_per_dot=pace, **arguments)
    chosen = setup.strategies
    _check_strategies(chosen)
    pattern = pattern_of(given)
    base = replace(
        setup,
        strategies=tuple(with_true_label(strategy, setup.speeds) for strategy in chosen),
        workload=[] if pattern else setup.tasks,
        scenario=None,
        title="",
    )
    axis = varied.checked_axis(vary, chosen, pattern, base.pace)
    if axis.name == "workers" and len(set(base.speeds)) > 1:
        what = "The number of workers can't be varied, because these workers have different speeds."
        raise UsageError(what, do="Leave out the speeds, or give each strategy its own.", field="vary")
    is_own = axis.name and axis.name not in varied.GENERAL and not (pattern and axis.name in pattern.options)
    follows = varied.followers(axis.name, chosen) if is_own else [False] * len(chosen)
    design = Design(
        base, pattern, axis, tuple(follows), title=title or setup.title, keeps_speed="speed_up" in arguments
    )
    _check_size(design)
    design = _probed(design, measure)
    if arguments.get("overhead") is not None and design.obstacle:
        do = "A real broker's overhead can't be changed, so leave out the overhead."
        raise UsageError(design.obstacle.what, do=do, field="overhead")
    is_short_scenario = setup.scenario is not None and len(base.tasks) < STREAM_TASKS
    if is_short_scenario and axis.name == "utilization" and not design.obstacle:
        design = replace(design, is_stream=True)
    lacks_count = isinstance(workload, str) and "count" not in workload
    if pattern and design.is_poisson and lacks_count and not design.obstacle:
        design = replace(design, pattern=Pattern(POISSON, {**pattern.options, "count": SIMULATED_TASKS}))
    if seeds is None:
        is_random = design.has_random_tasks or design.has_random_routing
        seeds = DEFAULT_SEEDS if is_random and not design.obstacle else 1
    design = replace(design, seeds=checks.whole("seeds", seeds, 1, MAX_SEEDS))
    _check_size(design)
    return design


def _check_strategies(strategies: Sequence[Strategy]) -> None:
    if len(strategies) > MAX_STRATEGIES:
        raise UsageError(
            f"A study can have at most {MAX_STRATEGIES} strategies.", do="Use fewer.", field="strategies"
        )
    for strategy in strategies:
        if strategy.command:
            raise strategy.impossible(
                "runs your own command, which a study can't do", do="Race it with compare instead."
            )
        # A study ranks strategies by time alone, and its utilization and warm-up assume a fixed team.
        if isinstance(strategy, Autoscale):
            raise strategy.impossible(
                "uses autoscaling, but a study of several values or seeds needs a fixed number of workers",
                do="Race it with compare instead. To try several values of a setting, add a strategy for each.",
            )


def _probed(design: Design, measure: str | None) -> Design:
    """Check every value, and plan the comparison at both ends of the axis to fill in the rest of the design."""
    for value in design.axis.values:
        design._without_tasks(value)
    ends = dict.fromkeys([design.axis.values[0], design.axis.values[-1]])
    setups = [design.setup(value, 0, PROBE_TASKS) for value in ends]
    plans = [plan_comparison(setup.for_model()) for setup in setups]
    quantity, label = (deciding_quantity(plans), "") if measure is None else parse_measure(measure)
    is_by_duration = label in (SHORT, LONG)
    if is_by_duration and not design.splits_tasks and not measured_classes(plans[0].tasks):
        return _probed(replace(design, splits_tasks=True), measure)
    axis = design.axis
    for value, plan in zip(ends, plans, strict=True) if label else ():
        changes_tasks = design.splits_tasks and axis.name in design._options(value)
        check_class(label, plan.tasks, f" when {axis.name} is {axis.text(value)}" if changes_tasks else "")
    layouts = [entry.layout for plan in plans for entry in plan.entries]
    warnings = [caveat for layout in layouts for caveat in layout.caveats]
    warnings += [note for layout in layouts for note in layout.notes]
    design = replace(design, quantity=quantity, warnings=tuple(dict.fromkeys(warnings)))
    try:
        notes = [note for plan in plans for note in (*plan.notes, *plan.check_model())]
    except UsageError as error:
        return replace(design, obstacle=error)
    return replace(design, model_notes=tuple(notes))


def _check_size(design: Design) -> None:
    refusals.check_size(max(map(design.tasks_at, design.axis.values)))
    if design.cost > MAX_TASKS:
        runs = len(design.axis.values) * design.seeds * len(design.base.strategies)
        raise UsageError(
            f"This study is about {design.cost / MAX_TASKS:.1f} times as large as the limit: it has {runs:,} runs of up"
            f" to {plural(max(map(design.tasks_at, design.axis.values)), 'task')}.",
            do="Use fewer values, seeds, strategies or tasks.",
            field="vary",
        )
