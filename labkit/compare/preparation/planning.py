"""Work out what a comparison will run, whether it races, and how long it will take."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

from labkit.base.words import duration, plural
from labkit.base.worker_names import worker_names
from labkit.compare import failing_tasks
from labkit.compare.failing_tasks import FailingTasks
from labkit.compare.feasibility import checked_layout, with_true_label
from labkit.compare.model import refusals
from labkit.compare.preparation import failure_handling, timers
from labkit.compare.preparation.description import describe
from labkit.compare.preparation.entry import Entry
from labkit.compare.preparation.shortage import shortage
from labkit.compare.preparation.utilization import capacity_note, dots_per_second
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies import task_attributes
from labkit.compare.strategies.layout import MAX_QUEUES, MAX_SIMULATED_QUEUES, BrokerFeatures, Layout
from labkit.compare.strategies.scaling.strategy import Autoscale, likely_team
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.support.checking import check_model
from labkit.compare.turns import ONLY_THREADS_RACE, file_obstacle, reason_for_turns
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import JOIN, Fault, checked_schedule, fault_obstacle
from labkit.ledger.roster import free_names
from labkit.tasks import Task
from labkit.tasks.patterns import Pattern, pattern_of
from labkit.tasks.poisson_arrivals import POISSON, draw
lazy from labkit.compare.model.replay import replay
lazy from labkit.results.one_run.simulated import SimulatedWorkload
lazy from labkit.tasks.reading.recorded import RecordedWorkload

ANNOUNCED_FROM = 60.0  # seconds: a comparison that takes longer is announced
TOO_LONG_FROM = 600.0  # seconds: for a comparison that takes longer, the model is offered instead
MIN_SPED_UP = 0.02  # seconds that the shortest task keeps with the suggested speed-up
MIN_SUGGESTED_GAIN = 1.5  # a speed-up is suggested only if it makes the comparison this many times as fast
MAX_SPED_UP_SECONDS = 3600.0  # a speed-up that leaves more than this isn't a way out


@dataclass(frozen=True)
class ComparisonPlan:
    """Everything that a comparison is going to do.

    All numbers already take ``speed_up`` into account, while ``description`` uses the workload's own units.

    Attributes:
        setup: What was asked for.
        entries: Each strategy with its queues, its workers and its estimated time.
        tasks: The tasks that every strategy gets.
        failing: Those of them that fail.
        pace: How long one dot takes, in seconds.
        races: Whether the strategies run at the same time.
        reason_for_turns: Why several strategies don't race, as a clause. Otherwise, it is empty.
        baseline: The index of the strategy that was chosen as the baseline, or None for the first one.
        max_speed_up: The highest speed-up that the timers of all the strategies can follow.
        shortage: A sentence that says so if there are far too few workers to keep up. Otherwise, it is empty.
        is_random: Whether the tasks were drawn at random, so that another seed would give different ones.
        overhead: The seconds that the predictions add to each delivery, including its acknowledgement.
    """

    setup: ComparisonSetup
    entries: tuple[Entry, ...]
    tasks: list[Task]
    failing: FailingTasks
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
    baseline: int | None
    max_speed_up: float
    shortage: str
    is_random: bool
    overhead: float

    @property
    def is_too_long(self) -> bool:
        """True if the runs would take ten minutes or more, so that simulating them is the better choice."""
        return self.seconds >= TOO_LONG_FROM

    def check_model(self) -> list[str]:
        """Return sentences about what the model ignores. UsageError, with the cause, if it can't simulate this."""
        warnings = []
        refusals.check_size(len(self.tasks))
        refusals.check_workload(self.tasks, self.pace, self.faults)
        refusals.check_no_failures(self.setup.fail_once, self.setup.fail_always)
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
        if self.setup.has_failures:
            times = [
                entry.seconds + failure_handling.max_delay(entry.layout, self.faults)
                for entry in self.entries
            ]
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


def plan_comparison(
    setup: ComparisonSetup, broker: BrokerFeatures | None = None, obstacle: str = ""
) -> ComparisonPlan:
    """Return the plan for a setup, without using a broker.

    Args:
        setup: What to compare.
        broker: What the broker supports. Anything that depends on RabbitMQ's version is only checked if you pass this.
        obstacle: A reason why the caller can't run strategies at the same time.

    Raises:
        UsageError: A strategy can't be used with these tasks, workers or faults, or on this broker.
    """
    broker = broker or BrokerFeatures()
    speed_up = setup.speed_up
    variants = [strategy.for_model() if setup.simulated else (strategy, ()) for strategy in setup.strategies]
    strategies = [with_true_label(strategy, setup.speeds) for strategy, _ in variants]
    pattern = pattern_of(setup.workload)
    own_tasks, notes = _tasks_for(strategies, setup, pattern)
    notes += [note for _, differences in variants for note in differences]
    tasks = own_tasks
    if speed_up != 1:
        tasks = [replace(task, delay=task.delay / speed_up) for task in own_tasks]
    workload = SimulatedWorkload(own_tasks, setup.pace)
    teams = [(strategy.label, _names(setup, strategy)) for strategy in strategies]
    faults = checked_schedule(setup.faults, teams, speed_up)
    # The broker's own delay doesn't speed up, so it grows in the workload's time.
    delay = setup.latency + setup.overhead / 2 * speed_up
    max_queues = MAX_SIMULATED_QUEUES if setup.simulated else MAX_QUEUES
    entries = []
    for number, (strategy, (_, names)) in enumerate(zip(strategies, teams, strict=True), 1):
        joins = sum(fault.what == JOIN and fault.hits(number) for fault in faults)
        team = tuple(strategy.team(setup.speeds))
        layout = checked_layout(strategy, tasks, team, broker, max_queues, joins)
        if isinstance(strategy, Autoscale):
            layout = strategy.fitted(layout, setup.speeds, joins)
        likely = likely_team(strategy, layout)
        prediction = replay(strategy, likely, team[: len(likely.subscriptions)], workload, delay)
        entries.append(Entry(strategy, layout, team, names, prediction.faster(speed_up)))
    all_timers = [timers.StrategyTimers(entry.strategy, entry.layout) for entry in entries]
    max_speed_up = timers.checked_limit(all_timers, speed_up, broker)
    if speed_up != 1:
        longest_task = max(task.cost for task in tasks) * setup.pace
        entries = [
            _sped_up(entry, speed_up, own_timers.notes(longest_task / min(entry.speeds), speed_up, broker))
            for entry, own_timers in zip(entries, all_timers, strict=True)
        ]
    if setup.has_own_team and all(entry.layout.is_scaled for entry in entries):
        notes.append("The comparison's workers aren't used, because every strategy scales its own.")
    failing = failing_tasks.choose(tasks, setup.fail_once, setup.fail_always)
    if setup.has_failures and any(_discards_failed_tasks(entry.layout) for entry in entries):
        notes.append(failure_handling.DEFAULT_NOTE)
    reason = _reason_for_turns(setup, obstacle or fault_obstacle(faults), tasks, entries)
    return ComparisonPlan(
        setup=setup,
        entries=tuple(entries),
        tasks=tasks,
        failing=failing,
        pace=setup.pace / speed_up,
        speed_up=speed_up,
        latency=setup.latency / speed_up,
        faults=faults,
        repeat=setup.repeat,
        title=setup.title,
        description=describe(setup, own_tasks, entries, failing),
        focus=setup.focus,
        notes=tuple(notes),
        races=len(entries) > 1 and not reason,
        reason_for_turns=reason,
        baseline=setup.baseline,
        max_speed_up=max_speed_up,
        shortage=shortage(workload, [(entry.layout, entry.speeds) for entry in entries]),
        is_random=pattern is not None and pattern.is_random,
        overhead=setup.overhead,
    )


def _tasks_for(
    strategies: Sequence[Strategy], setup: ComparisonSetup, pattern: Pattern | None
) -> tuple[list[Task], list[str]]:
    """Return the tasks with the arrivals and attributes that these strategies need, and notes about them."""
    tasks = setup.tasks
    notes = []
    if isinstance(setup.workload, RecordedWorkload):
        if any(caveat.suggests_batch for caveat in setup.workload.caveats):
            notes = [
                "The file has start times instead of arrival times, which hides the queue that a strategy manages."
            ]
    elif pattern is not None and pattern.name == POISSON:
        if setup.pace:
            capacity = dots_per_second(strategies[0], setup.speeds, setup.pace)
            tasks = draw(**pattern.options, dots_per_second=capacity)
            notes = capacity_note(strategies, setup.speeds)
        else:
            notes = ["Without seconds_per_dot, the arrivals can't be timed for the workload's utilization."]
    tasks, additions = task_attributes.complete(tasks, strategies, setup.focus)
    return tasks, additions + notes


def _discards_failed_tasks(layout: Layout) -> bool:
    return any(failure_handling.would_discard(role.settings, layout) for role in layout.roles)


def _sped_up(entry: Entry, speed_up: float, notes: tuple[str, ...]) -> Entry:
    layout = timers.scaled_layout(entry.layout, speed_up)
    return replace(entry, layout=replace(layout, notes=(*layout.notes, *notes)), speed_up=speed_up)


def _names(setup: ComparisonSetup, strategy: Strategy) -> tuple[str, ...]:
    """Return the names of a strategy's workers. A team of its own that outnumbers the names gets numbers."""
    workers = len(strategy.team(setup.speeds))
    numbered = tuple(f"worker-{number}" for number in range(1, workers + 1))
    if setup.names is None:
        return numbered
    own_names = worker_names(workers, setup.names)
    if (strategy.workers or strategy.speeds) and len(setup.names) < workers:
        return numbered
    return tuple(free_names(own_names))


def _reason_for_turns(
    setup: ComparisonSetup, obstacle: str, tasks: Sequence[Task], entries: Sequence[Entry]
) -> str:
    if len(entries) == 1:
        return ""
    if setup.worker_kind != "threads" or any(strategy.command for strategy in setup.strategies):
        obstacle = ONLY_THREADS_RACE
    if not (obstacle or setup.simulated):
        obstacle = file_obstacle([len(entry.speeds) for entry in entries], setup.latency)
    if setup.in_turn is None:
        teams = [entry.speeds for entry in entries]
        slots = [entry.slots for entry in entries]
        reason = reason_for_turns(tasks, teams, setup.pace / setup.speed_up, slots)
        # The reason may quote a time or a rate, which isn't in the workload's own units.
        if reason and setup.speed_up != 1 and reason != reason_for_turns(tasks, teams, setup.pace, slots):
            reason = f"at {setup.speed_up:g}× speed, {reason}"
        return obstacle or reason
    if setup.in_turn:
        return "you chose that option"
    if obstacle:
        raise UsageError(
            f"The strategies can't race because {obstacle}.",
            do="Run them one after another instead.",
            field="in_turn",
        )
    return ""
