"""Check the settings of a comparison, and work out what will run, whether it races, and how long it will take."""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence, Sized
from dataclasses import dataclass, replace
from typing import Any

from labkit import tasks as workloads
from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.words import duration, plural, some
from labkit.base.worker_names import worker_names
from labkit.compare.feasibility import checked_layout, with_true_label
from labkit.compare.model import refusals
from labkit.compare.preparation import timers
from labkit.compare.preparation.description import describe
from labkit.compare.preparation.entry import Entry
from labkit.compare.preparation.shortage import shortage
from labkit.compare.preparation.utilization import capacity_note, dots_per_second
from labkit.compare.scenarios import FOCUSES, Focus, Scenario, scenario_of
from labkit.compare.strategies import task_attributes
from labkit.compare.strategies.layout import MAX_QUEUES, MAX_SIMULATED_QUEUES, BrokerFeatures
from labkit.compare.strategies.scaling.strategy import Autoscale, likely_team
from labkit.compare.strategies.strategy import Strategy, checked_strategies, with_settings
from labkit.compare.support.checking import check_model
from labkit.compare.turns import ONLY_THREADS_RACE, file_obstacle, reason_for_turns
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import JOIN, Fault, checked_schedule, fault_obstacle
from labkit.ledger.roster import free_names
from labkit.tasks import Task
from labkit.tasks.patterns import pattern_of
from labkit.tasks.poisson_arrivals import POISSON, draw
lazy from labkit.results.one_run.simulated import SimulatedWorkload
lazy from labkit.tasks.reading.recorded import RecordedWorkload

ANNOUNCED_FROM = 60.0  # seconds: a comparison that takes longer is announced
TOO_LONG_FROM = 600.0  # seconds: for a comparison that takes longer, the model is offered instead
MIN_SPED_UP = 0.02  # seconds that the shortest task keeps with the suggested speed-up
MIN_SUGGESTED_GAIN = 1.5  # a speed-up is suggested only if it makes the comparison this many times as fast
MAX_SPED_UP_SECONDS = 3600.0  # a speed-up that leaves more than this isn't a way out
MAX_LATENCY = 10.0  # seconds
DEFAULT_WORKERS = 2
DEFAULT_STRATEGIES = ("round-robin", "prefetch")


@dataclass(frozen=True)
class ComparisonPlan:
    """Everything that a comparison is going to do.

    All numbers already take ``speed_up`` into account, while ``description`` uses the workload's own units.

    Attributes:
        entries: Each strategy with its queues, its workers and its estimated time.
        tasks: The tasks that every strategy gets.
        pace: How long one dot takes, in seconds.
        races: Whether the strategies run at the same time.
        reason_for_turns: Why several strategies don't race, as a clause. Otherwise, it is empty.
        baseline: The index of the strategy that was chosen as the baseline, or None for the first one.
        max_speed_up: The highest speed-up that the timers of all the strategies can follow.
        shortage: A sentence that says so if there are far too few workers to keep up. Otherwise, it is empty.
        is_random: Whether the tasks were drawn at random, so that another seed would give different ones.
        overhead: The seconds that the predictions add to each delivery, including its acknowledgement.
        worker_kind, command, loads, timeout: As for ``Lab.compare``.
    """

    entries: tuple[Entry, ...]
    tasks: list[Task]
    pace: float
    speed_up: float
    latency: float
    faults: tuple[Fault, ...]
    repeat: int
    title: str
    description: str
    focus: str  # "" leaves the choice to the verdict
    notes: tuple[str, ...]
    races: bool
    reason_for_turns: str
    baseline: int | None = None
    max_speed_up: float = math.inf
    shortage: str = ""
    is_random: bool = False
    overhead: float = 0.0
    worker_kind: str = "threads"
    command: str = ""
    loads: bool = True
    timeout: float | None = None

    @property
    def is_too_long(self) -> bool:
        """True if the runs would take ten minutes or more, so that simulating them is the better choice."""
        return self.seconds >= TOO_LONG_FROM

    def check_model(self) -> list[str]:
        """Return sentences about what the model ignores. UsageError, with the cause, if it can't simulate this."""
        warnings = []
        refusals.check_size(len(self.tasks))
        refusals.check_workload(self.tasks, self.pace, self.faults)
        for entry in self.entries:
            # The variant for the model gets along without the exchange.
            is_replaced = entry.strategy.for_model()[0] != entry.strategy
            layout = replace(entry.layout, uses_hash_exchange=False) if is_replaced else entry.layout
            warnings += check_model(entry.strategy, layout)
        return warnings

    @property
    def in_turn(self) -> str:
        """A sentence that explains why the strategies can't race. It is empty if they race, or if there is only one."""
        return self._explain_turns("run")

    @property
    def ran_in_turn(self) -> str:
        """The same sentence as ``in_turn`` in the past tense, for the finished comparison."""
        return self._explain_turns("ran")

    def _explain_turns(self, verb: str) -> str:
        if not self.reason_for_turns:
            return ""
        return f"The strategies {verb} one after another because {self.reason_for_turns}."

    @property
    def strategies(self) -> list[Strategy]:
        """The strategies, in the order they were given."""
        return [entry.strategy for entry in self.entries]

    @property
    def seconds(self) -> float:
        """The estimated total time for all runs, in seconds."""
        times = [entry.seconds for entry in self.entries]
        return self.repeat * (max(times) if self.races else sum(times))

    @property
    def suggested_speed_up(self) -> float | None:
        """A speed-up that cuts the runs to less than an hour and keeps the tasks measurable, or None."""
        seconds = self.seconds
        costs = [task.cost for task in self.tasks if task.cost]
        shortest = min(costs, default=0.0) * self.pace / max(max(entry.speeds) for entry in self.entries)
        wanted = self.speed_up * min(seconds / ANNOUNCED_FROM, shortest / MIN_SPED_UP or math.inf)
        suggested = min(float(f"{wanted:.1e}"), self.max_speed_up)
        factor = suggested / self.speed_up
        if factor < MIN_SUGGESTED_GAIN or seconds / factor >= MAX_SPED_UP_SECONDS:
            return None
        return suggested

    def __str__(self) -> str:
        """Return how long all runs take, and the speed-up that makes that short, if there is one."""
        runs = plural(self.repeat * len(self.entries), "run")
        sentence = f"This will take about {duration(math.ceil(self.seconds))} ({runs})."
        if (suggested := self.suggested_speed_up) is None:
            return sentence
        shortened = self.seconds * self.speed_up / suggested
        return f"{sentence} With a speed-up of {suggested:g}, it would take about {duration(math.ceil(shortened))}."


@checks.known_settings()
def plan_comparison(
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
    focus: Focus | None = None,
    title: str | None = None,
    in_turn: bool | None = None,
    repeat: int = 1,
    speed_up: float = 1.0,
    baseline: str | int | None = None,
    broker: BrokerFeatures | None = None,
    obstacle: str = "",
    simulated: bool = False,
    overhead: float | None = None,
) -> ComparisonPlan:
    """Validate the settings of a comparison and return its plan, without using a broker.

    The arguments are the same as for ``Lab.compare``, with four additions.

    Args:
        broker: What the broker supports. Anything that depends on RabbitMQ's version is only checked if you pass this.
        obstacle: A reason why the caller can't run strategies at the same time.
        simulated: Whether the plan is for the model, which can have many more queues than a race.
        overhead: The model's seconds per delivery, as for ``simulate``.

    Raises:
        UsageError: A setting is invalid, or a strategy can't be used here.
    """
    # These load NumPy, which every Lab and the judge would otherwise wait for.
    from labkit.compare.model.dispatch import OVERHEAD
    from labkit.compare.model.replay import replay

    base = defaults_of(scenario)
    chosen = checked_strategies(base.strategies if strategies is None else strategies)
    baseline_index = _baseline(baseline, chosen)
    variants = [strategy.for_model() if simulated else (strategy, ()) for strategy in chosen]
    chosen = [strategy for strategy, _ in variants]
    if simulated and isinstance(workload, Sized):
        refusals.check_size(len(workload))
    speed_up = checks.number("speed_up", speed_up, above=0)
    pace = (
        base.seconds_per_dot
        if seconds_per_dot is None
        else checks.seconds("seconds_per_dot", seconds_per_dot)
    )
    if pace and isinstance(workload, RecordedWorkload):
        pace = workload.seconds_per_dot(pace)
    team = checked_team(workers, speeds, base.speeds)
    chosen = [with_true_label(strategy, team) for strategy in chosen]
    pattern = pattern_of(workload)
    is_fitted = False
    if pattern is not None and pattern.name == POISSON and pace:
        workload = draw(**pattern.options, dots_per_second=dots_per_second(chosen[0], team, pace))
        is_fitted = True
    own_tasks = checked_tasks(base.tasks() if workload is None and scenario is not None else workload, pace)
    goal = base.focus if focus is None else checked_focus(focus)
    own_tasks, notes = task_attributes.complete(own_tasks, chosen, goal)
    if isinstance(workload, RecordedWorkload) and any(caveat.suggests_batch for caveat in workload.caveats):
        notes.append(
            "The file has start times instead of arrival times, which hides the queue that a strategy manages."
        )
    if pattern is not None and pattern.name == POISSON and not pace:
        notes.append("Without seconds_per_dot, the arrivals can't be timed for the workload's utilization.")
    notes += capacity_note(chosen, team) if is_fitted else []
    notes += [note for _, differences in variants for note in differences]
    tasks = own_tasks
    if speed_up != 1:
        tasks = [replace(task, delay=task.delay / speed_up) for task in own_tasks]
    latency = checks.number(
        "latency", base.latency if latency is None else latency, most=MAX_LATENCY, unit="seconds"
    )
    overhead = checks.number(
        "overhead", OVERHEAD if overhead is None else overhead, most=MAX_LATENCY, unit="seconds"
    )
    broker = broker or BrokerFeatures()
    own_workload = SimulatedWorkload(own_tasks, pace)
    # The broker's own delay doesn't speed up, so it grows in the workload's time.
    delay = latency + overhead / 2 * speed_up
    teams = [(strategy.label, _names(names, strategy, len(strategy.team(team)))) for strategy in chosen]
    scheduled = checked_schedule(base.faults if faults is None else faults, teams, speed_up)
    entries = []
    for number, (strategy, (_, own_names)) in enumerate(zip(chosen, teams, strict=True), 1):
        joins = sum(fault.what == JOIN and fault.hits(number) for fault in scheduled)
        own_team = tuple(strategy.team(team))
        max_queues = MAX_SIMULATED_QUEUES if simulated else MAX_QUEUES
        layout = checked_layout(strategy, tasks, own_team, broker, max_queues, joins)
        if isinstance(strategy, Autoscale):
            layout = strategy.fitted(layout, team, joins)
        likely = likely_team(strategy, layout)
        prediction = replay(strategy, likely, own_team[: len(likely.subscriptions)], own_workload, delay)
        prediction = prediction.faster(speed_up)
        entries.append(Entry(strategy, layout, own_team, own_names, prediction))
    all_timers = [timers.StrategyTimers(entry.strategy, entry.layout) for entry in entries]
    max_speed_up = timers.checked_limit(all_timers, speed_up, broker)
    if speed_up != 1:
        longest_task = max(task.cost for task in tasks) * pace
        entries = [
            _sped_up(entry, speed_up, own_timers.notes(longest_task / min(entry.speeds), speed_up, broker))
            for entry, own_timers in zip(entries, all_timers, strict=True)
        ]
    if any(strategy.command for strategy in chosen):
        obstacle = ONLY_THREADS_RACE
    obstacle = obstacle or fault_obstacle(scheduled)
    if not (obstacle or simulated):
        obstacle = file_obstacle([len(entry.speeds) for entry in entries], latency)
    reason = _reason_for_turns(in_turn, obstacle, tasks, entries, pace, speed_up)
    is_unchanged = (
        workload is None
        and (tuple(team), pace, speed_up) == (base.speeds, base.seconds_per_dot, 1)
        and (latency, scheduled) == (base.latency, base.faults)
    )
    # A scenario with scalers describes their settings instead of a team.
    if any(isinstance(strategy, Autoscale) for strategy in base.strategies):
        is_unchanged = is_unchanged and all(strategy in base.strategies for strategy in chosen)
    is_scaled = all(entry.layout.is_scaled for entry in entries)
    subject = ""
    if any(entry.layout.is_scaled for entry in entries):
        subject = "Autoscaled workers" if is_scaled else "Fixed and autoscaled teams"
    description = describe(own_tasks, team, pace, latency, speed_up, subject=subject)
    if is_scaled and (workers is not None or speeds is not None) and tuple(team) != base.speeds:
        notes.append("The comparison's workers aren't used, because every strategy scales its own.")
    own_title = base.title if workload is None else ""
    return ComparisonPlan(
        entries=tuple(entries),
        tasks=tasks,
        pace=pace / speed_up,
        speed_up=speed_up,
        latency=latency / speed_up,
        faults=scheduled,
        repeat=checks.whole("repeat", repeat, 1),
        title=own_title if title is None else _title(title),
        description=base.description if is_unchanged else description,
        focus=goal,
        notes=tuple(notes),
        races=len(entries) > 1 and not reason,
        reason_for_turns=reason,
        baseline=baseline_index,
        max_speed_up=max_speed_up,
        shortage=shortage(own_workload, [(entry.layout, entry.speeds) for entry in entries]),
        is_random=pattern is not None and pattern.is_random,
        overhead=overhead,
    )


def defaults_of(scenario: Scenario | str | None) -> Scenario:
    """Return the scenario that supplies whatever a comparison leaves out. Without a scenario, it has no tasks."""
    if scenario is not None:
        return scenario_of(scenario)
    strategies = tuple(map(Strategy.named, DEFAULT_STRATEGIES))
    return Scenario("", "", "", "", list, strategies, focus="", speeds=(1.0,) * DEFAULT_WORKERS)


def _sped_up(entry: Entry, speed_up: float, notes: tuple[str, ...]) -> Entry:
    layout = timers.scaled_layout(entry.layout, speed_up)
    return replace(entry, layout=replace(layout, notes=(*layout.notes, *notes)), speed_up=speed_up)


def _baseline(baseline: object, strategies: Sequence[Strategy]) -> int | None:
    """Return the index of the strategy with this index, label or description, such as "prefetch=1"."""
    if baseline is None:
        return None
    labels = [strategy.label for strategy in strategies]
    if isinstance(baseline, int) and not isinstance(baseline, bool) and 0 <= baseline < len(labels):
        return baseline
    if isinstance(baseline, str) and baseline in labels:
        return labels.index(baseline)
    if isinstance(baseline, str):
        with ignoring(UsageError, ValueError):
            described = Strategy.parse(baseline)
            # Two strategies can have the same label, and a strategy that was given a name has a different one.
            if described in strategies:
                return strategies.index(described)
            return [with_settings(strategy, name="").label for strategy in strategies].index(described.label)
    choices = some([repr(label) for label in labels])
    raise checks.refused("baseline", baseline, f"Name one of the strategies in the comparison: {choices}.")


def checked_focus(focus: object) -> str:
    """Return the focus. Raise UsageError for anything else, with a pointer for those who want a percentile."""
    try:
        return checks.one_of("focus", focus, FOCUSES)
    except UsageError as error:
        error.do += " For curves of a percentile, choose a measure such as wait-p99 instead."
        raise


def checked_tasks(workload: Any, pace: float) -> list[Task]:
    """Return a list of tasks or costs, or a recorded workload, as tasks. UsageError for anything else."""
    # A file has seconds and not dots; a program has a pace of its own.
    if callable(recorded_tasks := getattr(workload, "tasks", None)):
        workload = recorded_tasks(pace) if pace else recorded_tasks()
    is_list = isinstance(workload, Iterable) and not isinstance(workload, str | bytes | Mapping)
    tasks = list(workload) if is_list else []
    if not tasks or not all(isinstance(task, Task) or checks.is_number(task) for task in tasks):
        raise checks.refused(
            "workload",
            workload,
            'Pass a list of tasks or costs, such as tasks.alternating(12) or [5, 1, 5], or use scenario="uneven".',
        )
    checked = workloads.workload(tasks)  # also refuses invalid keys, classes and priorities
    if not all(isinstance(task, Task) for task in tasks):
        tasks = checked  # otherwise the tasks keep their ids
    return tasks


def checked_team(workers: Any, speeds: Any, default: Sequence[float]) -> list[float]:
    """Return the speed of each worker."""
    if speeds is None:
        return checks.workers(default if workers is None else workers)
    if not isinstance(speeds, Collection) or isinstance(speeds, str):
        raise checks.refused("speeds", speeds, "Pass one speed per worker, for example [1, 3].")
    if workers is not None and workers != len(speeds):
        raise checks.refused(
            "speeds", speeds, f"Pass one speed per worker (workers={workers}), or leave out workers=."
        )
    return checks.workers(speeds)


def _names(names: Sequence[str] | None, strategy: Strategy, workers: int) -> tuple[str, ...]:
    """Return the names of a strategy's workers. A team of its own that outnumbers the names gets numbers."""
    numbered = tuple(f"worker-{number}" for number in range(1, workers + 1))
    if names is None:
        return numbered
    own_names = worker_names(workers, names)
    if (strategy.workers or strategy.speeds) and len(names) < workers:
        return numbered
    return tuple(free_names(own_names))


def _reason_for_turns(
    in_turn: bool | None,
    obstacle: str,
    tasks: Sequence[Task],
    entries: Sequence[Entry],
    pace: float,
    speed_up: float,
) -> str:
    if in_turn is not None:
        checks.boolean("in_turn", in_turn)
    if len(entries) == 1:
        return ""
    if in_turn is None:
        teams = [entry.speeds for entry in entries]
        slots = [entry.slots for entry in entries]
        reason = reason_for_turns(tasks, teams, pace / speed_up, slots)
        # The reason may quote a time or a rate, which isn't in the workload's own units.
        if reason and speed_up != 1 and reason != reason_for_turns(tasks, teams, pace, slots):
            reason = f"at {speed_up:g}× speed, {reason}"
        return obstacle or reason
    if in_turn:
        return "you chose that option"
    if obstacle:
        raise UsageError(
            f"The strategies can't race because {obstacle}.",
            do="Run them one after another instead.",
            field="in_turn",
        )
    return ""


def _title(title: object) -> str:
    if not isinstance(title, str):
        raise checks.refused("title", title, "Use a string.")
    return checks.encodable(title)
