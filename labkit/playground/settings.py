"""Describe a comparison in the playground, and check it before anything runs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from labkit import checks
from labkit.compare import ComparisonPlan, Fault, Strategy, plan_comparison
from labkit.compare.faults import BROKER_FAULTS, JOIN, PHRASES, is_endless_pause
from labkit.compare.layout import BrokerFeatures
from labkit.compare.planning import MAX_LATENCY
from labkit.compare.scenarios import scenario_of
from labkit.errors import SavedRunError, UsageError
from labkit.lab.program_launcher import MAX_PROGRAMS
from labkit.live.faults import FAULTS as TAP_FAULTS
from labkit.playground.program import program
from labkit.playground.scheduled_fault import PROCESS_FAULTS, ScheduledFault
from labkit.playground.worker_pool import USE_THREADS, as_command_runs_it, check_kind, needs_threads
from labkit.playground.workload import COSTS, FILE, SPEED_UP, Workload
from labkit.tasks import WORKLOADS, Task
from labkit.tasks.workloads import SECONDS
from labkit.words import duration, listed

MAX_WORKERS = 64
MAX_STRATEGIES = 4
MAX_SPEED = 1000.0
MAX_RUN_SECONDS = 600.0  # estimated, for one strategy
SUGGESTED_RUN_SECONDS = 60.0  # what a run that is too long takes with the suggested settings
MIN_DOT = 0.001  # seconds; shorter tasks mostly measure the speed of this machine
MAX_DOT = 60.0  # seconds


@dataclass(frozen=True)
class Settings:
    """The settings of a comparison. ``Settings.for_scenario("flood")`` returns those of a scenario.

    ``workload``    the name of a scenario, for its tasks; one of ``tasks.WORKLOADS``, with its ``options``; "costs",
                    with ``costs`` such as "5, 1, 12x0.5"; or "your file", with the path in ``file`` and the option
                    ``speed_up``
    ``speeds``      a number for each worker; 1 is normal
    ``happenings``  scheduled faults
    ``crew``        how workers run (see ``WorkerPool``), with the ``command`` that starts one
    ``latency``     seconds each way between the workers and the broker
    ``in_turn``     True runs one strategy after another even if they could race

    Invalid settings are accepted here: ``problems()`` names them, and ``validate()`` raises UsageError.
    """

    workload: str = "alternating"
    options: Mapping[str, float] = field(default_factory=lambda: dict(WORKLOADS["alternating"].example))
    speeds: tuple[float, ...] = (1.0, 1.0, 1.0, 1.0)
    strategies: tuple[Strategy, ...] = (Strategy(), Strategy(prefetch=1))
    seconds_per_dot: float = 0.1
    happenings: tuple[Fault, ...] = ()
    crew: str = "threads"
    command: str = ""
    file: str = ""
    costs: str = ""
    latency: float = 0.0
    in_turn: bool = False

    @classmethod
    def for_scenario(cls, name: str, **changes: Any) -> Settings:
        """Return a scenario's settings with these ``changes``. Raises UsageError for an unknown name."""
        scenario = scenario_of(name)
        settings = cls(
            workload=scenario.name,
            options={},
            speeds=scenario.speeds,
            strategies=scenario.strategies,
            seconds_per_dot=scenario.seconds_per_dot,
            happenings=tuple(ScheduledFault(**vars(fault)) for fault in scenario.faults),
            latency=scenario.latency,
        )
        return replace(settings, **changes)

    @property
    def source(self) -> Workload:
        """Where the tasks come from."""
        return Workload(self.workload, self.options, self.costs, self.file)

    @property
    def faults(self) -> list[ScheduledFault]:
        """All scheduled faults."""
        return [ScheduledFault(**vars(fault)) for fault in self.happenings]

    @property
    def workers(self) -> list[str]:
        """The names of the workers, for the strategy that has the most."""
        teams = [strategy.team(self.speeds) for strategy in self.strategies]
        return [f"worker-{number}" for number in range(1, max(map(len, teams), default=len(self.speeds)) + 1)]

    def tasks(self) -> list[Task]:
        """Return the tasks of the workload, with new ids. Raises UsageError for invalid options."""
        return self.source.tasks(self.seconds_per_dot)

    def estimate(self) -> list[float]:
        """Return the estimated seconds for each strategy."""
        return [entry.seconds for entry in self._plan(None).entries]

    # --- what runs ---------------------------------------------------------------------------

    def runnable_strategies(self) -> list[Strategy]:
        """Return the strategies as the workers will really follow them."""
        if self.crew == "command":
            return [as_command_runs_it(strategy) for strategy in self.strategies]
        return list(self.strategies)

    def faults_for_happen(self) -> list[ScheduledFault]:
        """Return the faults that ``compare`` can't inject itself.

        Those are faults for processes or for only one strategy, and pauses that the user has to end by hand.
        """
        return [
            fault
            for fault in self.faults
            if fault.which is not None or self.crew != "threads" or is_endless_pause(fault, self.faults)
        ]

    def arguments(self) -> dict[str, Any]:
        """Return the keyword arguments for ``compare``, except for the strategies and the tasks.

        Whatever the scenario supplies is left out.
        """
        scenario = self.source.scenario
        for_happen = self.faults_for_happen()
        faults = [fault.plain() for fault in self.faults if fault not in for_happen]
        arguments: dict[str, Any] = {}
        if scenario is None or tuple(self.speeds) != scenario.speeds:
            if set(self.speeds) == {1}:
                arguments["workers"] = len(self.speeds)
            else:
                arguments["speeds"] = list(self.speeds)
        if scenario is None or self.seconds_per_dot != scenario.seconds_per_dot:
            arguments["seconds_per_dot"] = self.seconds_per_dot
        if self.latency != (scenario.latency if scenario else 0):
            arguments["latency"] = self.latency
        if tuple(faults) != (scenario.faults if scenario else ()):
            arguments["faults"] = faults
        if scenario is None:
            arguments["title"] = self.source.title
        elif arguments:
            arguments = {"scenario": scenario.name, **arguments, "title": f"{scenario.title}, modified"}
        else:
            arguments["scenario"] = scenario.name
        if self.in_turn:
            arguments["in_turn"] = True
        return arguments

    def code(self, happened: tuple[ScheduledFault, ...] = ()) -> str:
        """Return a program that does the same; ``happened`` are faults that were injected by hand."""
        settings = replace(self, happenings=(*self.happenings, *happened))
        arguments = settings.arguments()
        pool = [] if self.crew == "threads" else [self.crew]
        if self.crew == "command":
            pool.append(self.command)
            arguments |= {"seconds_per_dot": 0, "timeout": MAX_RUN_SECONDS}
        happenings = settings.faults_for_happen()
        return program(
            self.runnable_strategies(), self.source.code(), arguments, pool=pool, happenings=happenings
        )

    # --- checking ----------------------------------------------------------------------------

    def plan(self, broker: BrokerFeatures | None = None) -> ComparisonPlan:
        """Return what will run. Raises UsageError, whose ``field`` is the setting or workload option to fix."""
        self._check_workers()
        self._check_strategies()
        for fault in self.faults:
            if problem := fault.problem():
                raise UsageError("A scheduled fault is invalid.", do=problem, field="happenings")
            self._check_fault(fault)
        try:
            plan = self._plan(broker)
        except UsageError as error:
            name = {"faults": "happenings"}.get(error.field, error.field)
            if name not in (*vars(self), *self.options):
                name = "workload"
            raise UsageError(error.what, do=error.do, field=name) from error
        if self.crew != "threads":
            _check_without_threads(plan)
        if (seconds := max(entry.seconds for entry in plan.entries)) > MAX_RUN_SECONDS:
            raise self._too_long(seconds)
        return plan

    def problems(self) -> dict[str, str]:
        """Return the first problem, by the name of the setting or workload option; {} if there is none."""
        try:
            self.plan()
        except UsageError as error:
            return {error.field: f"{error.what} {error.do}".rstrip()}
        return {}

    def validate(self) -> None:
        """Raise UsageError for the first invalid setting."""
        for name, problem in self.problems().items():
            raise UsageError(f"{name}: {problem}", field=name)

    def _plan(self, broker: BrokerFeatures | None) -> ComparisonPlan:
        obstacle = ""
        if self.crew != "threads":
            obstacle = "only the lab's own worker threads can race"
            broker = BrokerFeatures(broker.version if broker else None, has_hash_exchange=False)
        elif self.faults_for_happen():
            obstacle = "a fault is scheduled for only one of them"
        tasks = None if self.source.scenario else self.tasks()
        return plan_comparison(
            self.runnable_strategies(), tasks, **self.arguments(), broker=broker, obstacle=obstacle
        )

    def _check_workers(self) -> None:
        check_kind(self.crew, self.command)
        limit = MAX_WORKERS if self.crew == "threads" else MAX_PROGRAMS
        noun = "workers" if self.crew == "threads" else "worker processes"
        if not 1 <= len(self.speeds) <= limit:
            raise UsageError(f"Use 1 to {limit} {noun}.", field="speeds")
        if not all(checks.is_number(speed) and 0 < speed <= MAX_SPEED for speed in self.speeds):
            do = f"Each speed is a number above 0 and up to {MAX_SPEED:g}, where 1 is normal."
            raise UsageError("Enter a number of workers, or a speed for each.", do=do, field="speeds")
        if not (checks.is_number(self.seconds_per_dot) and 0 <= self.seconds_per_dot <= MAX_DOT):
            raise UsageError(f"Use 0 to {MAX_DOT:g} seconds per dot.", field="seconds_per_dot")
        if not (checks.is_number(self.latency) and 0 <= self.latency <= MAX_LATENCY):
            raise UsageError(
                f"Use a latency of 0 to {2000 * MAX_LATENCY:,.0f} ms per round trip.", field="latency"
            )
        if self.latency and self.crew != "threads":
            do = "Set it to 0, or run the workers as threads."
            raise UsageError("Latency can only be simulated for worker threads.", do=do, field="latency")
        if self.crew == "command" and set(self.speeds) != {1}:
            do = "Enter the number of workers instead of their speeds."
            raise UsageError("Your command works at its own speed.", do=do, field="speeds")

    def _check_strategies(self) -> None:
        if not 1 <= len(self.strategies) <= MAX_STRATEGIES:
            raise UsageError(f"Pick 1 to {MAX_STRATEGIES} strategies.", field="strategies")
        limit = MAX_WORKERS if self.crew == "threads" else MAX_PROGRAMS
        by_label: dict[str, Strategy] = {}
        for strategy, runnable in zip(self.strategies, self.runnable_strategies(), strict=True):
            team = strategy.team(self.speeds)
            if len(team) > limit:
                raise strategy.impossible(f"has {len(team):,} workers", do=f"Use at most {limit}.")
            if self.crew == "command" and set(team) != {1}:
                raise strategy.impossible("sets speeds, which your command can't follow", do=USE_THREADS)
            twin = by_label.get(runnable.label)
            if twin is not None and twin.label == strategy.label:
                raise strategy.impossible("is picked twice", do="Change a setting of one, or remove it.")
            if twin is not None:
                raise strategy.impossible(
                    f"would run just like {twin.label!r}, because your command sets its own prefetch and acks",
                    do="Remove one of them.",
                )
            by_label[runnable.label] = strategy

    def _check_fault(self, fault: ScheduledFault) -> None:
        if fault.which is not None and not 1 <= fault.which <= len(self.strategies):
            what = f"A fault is scheduled for strategy {fault.which}, which doesn't exist."
            raise UsageError(what, field="happenings")
        if self.crew == "threads" and fault.what not in PHRASES:
            raise UsageError(f"The fault {fault.what!r} only works on worker processes.", field="happenings")
        if self.crew != "threads" and fault.what not in (*PROCESS_FAULTS, *TAP_FAULTS, *BROKER_FAULTS):
            raise UsageError(f"The fault {fault.what!r} only works with worker threads.", field="happenings")
        needs_worker = fault.what not in (JOIN, *BROKER_FAULTS)
        if fault in self.faults_for_happen() and needs_worker and fault.worker not in self.workers:
            what = f"A fault should hit {fault.worker}, but the last worker is {self.workers[-1]}."
            raise UsageError(what, field="happenings")

    def _too_long(self, seconds: float) -> UsageError:
        """Return the error for a run that would take too long, with settings that would make it short."""
        what = f"A run would take {duration(seconds)}, and the limit is {duration(MAX_RUN_SECONDS)}."
        factor = seconds / SUGGESTED_RUN_SECONDS
        takes = f"it would take about {duration(SUGGESTED_RUN_SECONDS)}."
        if self.workload == FILE:
            speed_up = float(f"{factor * self.options.get(SPEED_UP, 1.0):.2g}")
            return UsageError(what, do=f"With a speed-up of {speed_up:g}, {takes}", field=SPEED_UP)
        shorter = {name: value / factor for name, value in self.options.items() if name in SECONDS and value}
        if self.seconds_per_dot:
            shorter = {"1 dot": self.seconds_per_dot / factor, **shorter}
        name = (
            "count" if self.workload in WORKLOADS else COSTS if self.workload == COSTS else "seconds_per_dot"
        )
        if self.latency > self.seconds_per_dot:
            return UsageError(what, do="Use less latency, or fewer tasks.", field="latency")
        if min(shorter.values(), default=0.0) < MIN_DOT:
            return UsageError(what, do="Use fewer tasks, or faster workers.", field=name)
        scale = listed([f"{name} = {value:.2g} s" for name, value in shorter.items()])
        return UsageError(what, do=f"With {scale}, {takes}", field=name)

    # --- as a file ---------------------------------------------------------------------------

    def to_dict(self) -> dict[str, Any]:
        """Return the settings as plain data for a JSON file."""
        return {**asdict(self), "strategies": [strategy.settings() for strategy in self.strategies]}

    @classmethod
    def from_dict(cls, saved: Mapping[str, Any]) -> Settings:
        """Return the settings that ``to_dict`` turned into ``saved``. Raises SavedRunError for other data."""
        try:
            restored = {
                "strategies": tuple(map(Strategy.from_settings, saved["strategies"])),
                "happenings": tuple(ScheduledFault(**fault) for fault in saved["happenings"]),
                "speeds": tuple(map(float, saved["speeds"])),
            }
            return cls(**{**saved, **restored})
        except (KeyError, TypeError, ValueError) as error:
            what = f"The saved settings are damaged: {error}."
            raise SavedRunError(what, do="Choose another folder, or save again.") from error


def _check_without_threads(plan: ComparisonPlan) -> None:
    """Refuse the first strategy that worker processes can't follow."""
    for entry in plan.entries:
        for worker, queues in enumerate(entry.layout.subscriptions):
            if feature := needs_threads(queues, entry.strategy.settings_for(worker, entry.speeds)):
                raise entry.strategy.impossible(
                    f"relies on {feature}, which only worker threads support",
                    do="Pick another strategy, or run the workers as threads.",
                )
