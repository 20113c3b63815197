"""Describe a comparison in the playground, and check it before anything runs."""

import contextlib
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import KW_ONLY, asdict, dataclass, field, replace
from typing import Any

from labkit.base import checks
from labkit.base.redaction import Command
from labkit.compare import ComparisonPlan, Fault, Strategy, plan_comparison
from labkit.compare.arguments import MAX_LATENCY, checked_setup
from labkit.compare.preparation.rough_plan import RoughPlan, rough_plan
from labkit.compare.racing.worker_kinds import check_kind, check_plan, fault_refusal, warning_sentences
from labkit.compare.scenarios import SCENARIOS, Scenario, scenario_of
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.compare.strategies.strategy import with_settings
from labkit.compare.support.checking import USE_THREADS
from labkit.errors import SavedRunError, UsageError
from labkit.experiments.fault_schedule import ScheduledFault, never_ends
from labkit.faults import JOIN
from labkit.playground.limits import (
    MAX_REPLAYED_TASKS,
    MAX_RUN_SECONDS,
    MAX_WORKERS,
    TooLargeError,
    check_failure_delays,
    check_first_worker,
    check_length,
)
from labkit.playground.program import program, simulating_program
from labkit.playground.workload import FILE, Workload
from labkit.programs.program_launcher import MAX_PROGRAMS
from labkit.tasks import WORKLOADS, Task
from labkit.tasks.poisson_arrivals import POISSON

MAX_SIMULATED_WORKERS = checks.MOST_WORKERS
MAX_STRATEGIES = 4
MAX_SPEED = 1000.0
MAX_DOT = 60.0  # seconds
# The fields whose keys in settings.json differ from their names
SAVED_KEYS = {"scheduled_faults": "happenings", "worker_kind": "crew"}


@dataclass(frozen=True)
class Settings:
    """The settings for a comparison in the playground.

    The constructor accepts invalid settings. To check them, call ``problems()`` or ``validate()``.

    With a file's ``speed_up``, give the latency and the times of faults as they are on your clock. The results, the
    deadline and the retry delays are in the file's own time.

    Attributes:
        workload: The source of the tasks. Use the name of a scenario, a name in ``tasks.WORKLOADS``, ``"costs"`` or
            ``"your file"``.
        options: The options of a built-in workload. For a file, the only option is ``speed_up``.
        speeds: One speed per worker, where 1 is normal.
        strategies: The strategies to compare, at most four.
        seconds_per_dot: How long one unit of work takes, in seconds.
        scheduled_faults: The faults to inject.
        worker_kind: ``"threads"``, ``"processes"`` or ``"command"``. See ``Lab.compare``.
        command: The command that starts one worker, if ``worker_kind`` is ``"command"``. A strategy's own
            ``command`` takes its place.
        file: The path of the workload's file, if ``workload`` is ``"your file"``.
        costs: The tasks' costs in dots, such as ``"5, 1, 12x0.5"``, or their durations, such as ``"2s, 12x500ms"``,
            if ``workload`` is ``"costs"``.
        latency: The one-way latency between the workers and the broker, in seconds.
        in_turn: If True, run the strategies one after another even if they could race side by side.
        simulated: If True, work out the results with the model instead of a broker. This allows any length of run
            and up to 1,000 workers, but no faults or failing tasks. A file's ``speed_up`` is ignored.
        focus: What the verdict is about; see ``Scenario`` for the choices. An empty string leaves that to the
            scenario or the workload.
        deadline: The seconds within which a task should finish, or None. The share of tasks on time then decides.
        fail_once: The share of the tasks, from 0 to 1, that fail at their first attempt.
        fail_always: The share of the tasks that fail at every attempt.

    Example:
        >>> settings = Settings.for_scenario("uneven", speeds=(1, 0.5))
        >>> settings.workers
        ['worker-1', 'worker-2']
        >>> settings.problems()
        {}
    """

    workload: str = "alternating"
    options: Mapping[str, float] = field(default_factory=lambda: dict(WORKLOADS["alternating"].example))
    speeds: tuple[float, ...] = (1.0, 1.0, 1.0, 1.0)
    strategies: tuple[Strategy, ...] = (Strategy(), Strategy(prefetch=1))
    seconds_per_dot: float = 0.1
    scheduled_faults: tuple[Fault, ...] = ()
    worker_kind: str = "threads"
    command: str = ""
    file: str = ""
    costs: str = ""
    latency: float = 0.0
    in_turn: bool = False
    simulated: bool = False
    focus: str = ""
    _: KW_ONLY
    deadline: float | None = None
    fail_once: float = 0.0
    fail_always: float = 0.0

    def __post_init__(self) -> None:
        if isinstance(self.command, str):  # ``plan`` refuses anything else
            object.__setattr__(self, "command", Command(self.command))

    @classmethod
    def for_scenario(cls, name: Scenario | str, **changes: Any) -> Settings:
        """Return the settings for a scenario. Keyword arguments override individual settings.

        Args:
            name: The name of a scenario, or your own ``Scenario``, which is then registered under its name.
            **changes: The settings to override.

        Raises:
            UsageError: If no scenario has this name, or if your own has the name of a built-in one.
        """
        scenario = scenario_of(name)
        if SCENARIOS.get(scenario.name) != scenario:
            # On the page, an error in make_tasks would have no traceback.
            scenario.tasks()
            scenario.register(scenario.name)
        settings = cls(
            workload=scenario.name,
            options={},
            speeds=scenario.speeds,
            strategies=scenario.strategies,
            seconds_per_dot=scenario.seconds_per_dot,
            scheduled_faults=tuple(ScheduledFault(**vars(fault)) for fault in scenario.faults),
            latency=scenario.latency,
            fail_once=scenario.fail_once,
            fail_always=scenario.fail_always,
        )
        return replace(settings, **changes)

    @property
    def source(self) -> Workload:
        """The source of the tasks."""
        options = {} if self.simulated and self.workload == FILE else self.options
        return Workload(self.workload, options, self.costs, self.file)

    @property
    def faults(self) -> list[ScheduledFault]:
        """The scheduled faults, each converted to a ``ScheduledFault``."""
        return [ScheduledFault(**vars(fault)) for fault in self.scheduled_faults]

    @property
    def workers(self) -> list[str]:
        """The names of the workers in the strategy that uses the most."""
        teams = [strategy.team(self.speeds) for strategy in self.strategies]
        return [f"worker-{number}" for number in range(1, max(map(len, teams), default=len(self.speeds)) + 1)]

    def tasks(self) -> list[Task]:
        """Return the workload's tasks, with new IDs.

        Raises:
            UsageError: If the workload or its options are invalid.
        """
        return self.source.tasks(self._dot())

    def _dot(self) -> float:
        """Return the seconds per dot. Tasks that take days can be simulated, but only with a longer dot."""
        if self.simulated and self.workload == FILE and self.seconds_per_dot:
            return self.source.recorded().seconds_per_dot(self.seconds_per_dot)
        return self.seconds_per_dot

    def estimate(self) -> list[float]:
        """Return each strategy's estimated duration, in seconds."""
        return [entry.seconds for entry in self._plan(None).entries]

    # --- what runs ---------------------------------------------------------------------------

    def _worker_kinds(self) -> set[str]:
        """Return the kinds of worker that the strategies run."""
        return worker_kinds(self.strategies, self.worker_kind)

    def _has_scaler(self) -> bool:
        """Return True if a scaler decides the number of workers for at least one strategy."""
        return any(isinstance(strategy, Autoscale) for strategy in self.strategies)

    def _compare_faults(self) -> list[Fault]:
        """Return plain faults, except for those that hit a single strategy or that you have to end with a button."""
        # Threads have no button that ends a silence.
        manual = ("pause",) if "threads" in self._worker_kinds() else ("pause", "silence")
        faults: list[Fault] = []
        for fault in self.faults:
            needs_button = fault.what in manual and never_ends(fault, self.faults)
            faults.append(fault if fault.which is not None or needs_button else fault.plain())
        return faults

    def arguments(self) -> dict[str, Any]:
        """Return the keyword arguments for ``compare``, other than the strategies and the tasks.

        Values that the scenario already supplies are omitted.
        """
        scenario = self.source.scenario
        faults = self._compare_faults()
        arguments: dict[str, Any] = {}
        if scenario is None or tuple(self.speeds) != scenario.speeds:
            if set(self.speeds) == {1}:
                arguments["workers"] = len(self.speeds)
            else:
                arguments["speeds"] = list(self.speeds)
        if scenario is None or self.seconds_per_dot != scenario.seconds_per_dot:
            arguments["seconds_per_dot"] = self._dot()
        if self.latency != (scenario.latency if scenario else 0):
            arguments["latency"] = self.latency
        if tuple(faults) != (scenario.faults if scenario else ()):
            arguments["faults"] = faults
        if self.fail_once != (scenario.fail_once if scenario else 0):
            arguments["fail_once"] = self.fail_once
        if self.fail_always != (scenario.fail_always if scenario else 0):
            arguments["fail_always"] = self.fail_always
        if scenario is None:
            arguments["title"] = self.source.title
        elif arguments:
            arguments = {"scenario": scenario.name, **arguments, "title": f"{scenario.title}, modified"}
        else:
            arguments["scenario"] = scenario.name
        if self.in_turn and not self.simulated:
            arguments["in_turn"] = True
        if self.focus:
            arguments["focus"] = self.focus
        if self.deadline is not None:
            arguments["deadline"] = self.deadline
        return arguments

    def _speed_up(self) -> float:
        """Return the speed-up that ``compare`` applies. A command keeps its own pace, so its file is just shortened."""
        return 1.0 if "command" in self._worker_kinds() else self.source.speed_up

    def _compare_tasks(self) -> list[Task] | None:
        """Return the tasks at their original speed, or None for those of a scenario."""
        if self.source.scenario:
            return None
        factor = self._speed_up()
        if factor == 1:
            return self.tasks()
        return [replace(task, delay=task.delay * factor) for task in self.tasks()]

    def _sped_up_arguments(self) -> dict[str, Any]:
        """Return ``arguments()`` for ``_compare_tasks()``. The page's times are on the clock, so they are scaled."""
        arguments = self.arguments()
        factor = self._speed_up()
        if factor == 1:
            return arguments
        for name in arguments.keys() & {"seconds_per_dot", "latency"}:
            arguments[name] *= factor
        if "faults" in arguments:
            arguments["faults"] = [fault.faster(1 / factor) for fault in arguments["faults"]]
        return {**arguments, "speed_up": factor}

    def _worker_arguments(self) -> dict[str, Any]:
        """Return the arguments that choose the kind of worker."""
        if self.worker_kind == "command":
            return {"worker_kind": "command", "command": self.command}
        return {} if self.worker_kind == "threads" else {"worker_kind": self.worker_kind}

    def _compare_arguments(self) -> dict[str, Any]:
        """Return the arguments that run ``_compare_tasks()`` on a broker."""
        arguments = self._sped_up_arguments() | self._worker_arguments()
        if "command" in self._worker_kinds():
            arguments["timeout"] = MAX_RUN_SECONDS
        # A command's pace is unknown, but arrivals can't be fitted to a utilization without assuming one.
        if self._worker_kinds() == {"command"} and self.workload != POISSON:
            arguments["seconds_per_dot"] = 0
        return arguments

    def _race_setup(self) -> ComparisonSetup:
        """Return the setup that the program from ``code()`` runs."""
        return checked_setup(self.strategies, self._compare_tasks(), **self._compare_arguments())

    def code(self, injected_faults: tuple[ScheduledFault, ...] = ()) -> str:
        """Return a Python program that runs this comparison, with the ``injected_faults`` added to its faults."""
        if self.simulated:
            return simulating_program(
                self.strategies, self.source.code(self.seconds_per_dot), self.arguments()
            )
        settings = replace(self, scheduled_faults=(*self.scheduled_faults, *injected_faults))
        workload = self.source.code(self.seconds_per_dot, sped_up=self._speed_up() == 1)
        if self.workload == FILE and self._worker_kinds() == {"command"}:
            # ``compare`` gets no pace with which to convert the file's seconds to dots.
            workload += f".tasks(seconds_per_dot={self.seconds_per_dot!r})"
        return program(self.strategies, workload, settings._compare_arguments())

    # --- checking ----------------------------------------------------------------------------

    def plan(self, broker: BrokerFeatures | None = None) -> ComparisonPlan:
        """Check the settings, and return the plan for the comparison.

        Args:
            broker: The broker's version and features, if known. Strategies that it doesn't support are rejected.

        Raises:
            UsageError: If a setting is invalid. The error's ``field`` names the setting or workload option to fix.
        """
        self._check_controls()
        with self._naming_the_setting():
            if not self.simulated and (rough := self._rough_plan(broker)) is not None:
                check_length(rough, self.source)
            plan = self._plan(broker)
        if self.simulated:
            self._check_model(plan)
        else:
            self._warnings(plan)
            check_length(plan, self.source)
            check_first_worker(plan)
            check_failure_delays(plan)
        return plan

    def _warnings(self, plan: ComparisonPlan) -> list[str]:
        """Return a sentence about each setting that won't take effect. Raise UsageError if the plan can't run."""
        with self._naming_the_setting():
            # The banner already says that a command's pace is only an assumption.
            return warning_sentences(plan, check_plan(replace(plan, pace=0.0)))

    def outline(self) -> ComparisonPlan | RoughPlan:
        """Return the plan, or only a rough one for a large file. It may be too long to race.

        Raises:
            UsageError: If a setting is invalid.
        """
        self._check_controls()
        with self._naming_the_setting():
            return self._rough_plan(None) or self._plan(None)

    def _check_controls(self) -> None:
        self._check_workers()
        self._check_strategies()
        for fault in self.faults:
            if problem := fault.problem():
                raise UsageError("A scheduled fault is invalid.", do=problem, field="scheduled_faults")
            self._check_fault(fault)

    def _check_model(self, plan: ComparisonPlan | RoughPlan) -> None:
        if self.faults:
            raise UsageError("The model can't simulate faults.", do="Remove them.", field="scheduled_faults")
        with self._naming_the_setting():
            plan.check_model()

    @contextlib.contextmanager
    def _naming_the_setting(self) -> Iterator[None]:
        """Give an error about an argument of ``compare`` the name of the setting or option behind it."""
        try:
            yield
        except TooLargeError:
            raise
        except UsageError as error:
            name = {"faults": "scheduled_faults"}.get(error.field, error.field)
            if name not in (*vars(self), *self.options):
                name = "workload"
            raise UsageError(error.what, do=error.do, field=name) from error

    def problems(self) -> dict[str, str]:
        """Return the first problem as ``{name: message}``, or an empty dict if the settings are valid."""
        try:
            if self.simulated:
                self._check_model(self.outline())
            else:
                self.plan()
        except UsageError as error:
            return {error.field: f"{error.what} {error.do}".rstrip()}
        return {}

    def validate(self) -> None:
        """Raise ``UsageError`` if any setting is invalid."""
        for name, problem in self.problems().items():
            raise UsageError(f"{name}: {problem}", field=name)

    def _setup(self, workload: Iterable[Task] | None) -> ComparisonSetup:
        """Return the setup to plan. Its estimates assume that a command keeps to ``seconds_per_dot``."""
        arguments = self._sped_up_arguments() | self._worker_arguments()
        return checked_setup(self.strategies, workload, **arguments, simulated=self.simulated)

    def _plan(self, broker: BrokerFeatures | None) -> ComparisonPlan:
        return plan_comparison(self._setup(self._compare_tasks()), broker)

    def _rough_plan(self, broker: BrokerFeatures | None) -> RoughPlan | None:
        """Return a rough plan for a file with too many tasks, or too long a task, to plan a race right away."""
        if self.workload != FILE or not self.seconds_per_dot:
            return None
        workload = self.source.recorded().faster(1 / self._speed_up())
        setup = self._setup(workload)
        if len(workload) <= MAX_REPLAYED_TASKS and setup.pace == self._dot() * self._speed_up():
            return None
        return rough_plan(setup, broker)

    def _max_workers(self) -> int:
        if self.simulated:
            return MAX_SIMULATED_WORKERS
        return MAX_WORKERS if self._worker_kinds() == {"threads"} else MAX_PROGRAMS

    def _check_workers(self) -> None:
        check_kind(self.worker_kind, self.command, self.strategies)
        if self.simulated and self.worker_kind != "threads":
            raise UsageError("The model simulates only worker threads.", do=USE_THREADS, field="worker_kind")
        if (self.fail_once or self.fail_always) and self._worker_kinds() != {"threads"}:
            setting = "fail_once" if self.fail_once else "fail_always"
            raise UsageError("Failing tasks only work with worker threads.", do=USE_THREADS, field=setting)
        limit = self._max_workers()
        noun = "workers" if self._worker_kinds() == {"threads"} else "worker processes"
        if len(self.speeds) > limit and not self.simulated:
            raise TooLargeError(f"A race can have at most {limit} {noun}.", field="speeds")
        if not 1 <= len(self.speeds) <= limit:
            raise UsageError(f"Use 1 to {limit:,} {noun}.", field="speeds")
        if not all(checks.is_number(speed) and 0 < speed <= MAX_SPEED for speed in self.speeds):
            do = f"Each speed must be greater than 0 and at most {MAX_SPEED:g}; normal speed is 1."
            raise UsageError("Enter the number of workers, or one speed per worker.", do=do, field="speeds")
        if not (checks.is_number(self.seconds_per_dot) and 0 <= self.seconds_per_dot <= MAX_DOT):
            raise UsageError(f"Use a value from 0 to {MAX_DOT:g} seconds per dot.", field="seconds_per_dot")
        if not (checks.is_number(self.latency) and 0 <= self.latency <= MAX_LATENCY):
            raise UsageError(
                f"Use a latency of 0 to {2000 * MAX_LATENCY:,.0f} ms per round trip.", field="latency"
            )

    def _check_strategies(self) -> None:
        if not 1 <= len(self.strategies) <= MAX_STRATEGIES:
            raise UsageError(f"Pick 1 to {MAX_STRATEGIES} strategies.", field="strategies")
        limit = self._max_workers()
        labels = set()
        for strategy in self.strategies:
            team = strategy.team(self.speeds)
            if isinstance(strategy, Autoscale) and len(team) > limit and not self.simulated:
                raise strategy.impossible(
                    f"can scale up to {len(team):,} workers, but a race can have at most {limit}",
                    do="Lower max_workers.",
                )
            if len(team) > limit:
                do = f"Use at most {limit:,}." if self.simulated else f"A race can have at most {limit}."
                error = strategy.impossible(f"has {len(team):,} workers", do=do)
                raise TooLargeError(error.what, do=error.do, field=error.field)
            if strategy.label in labels:
                raise strategy.impossible(
                    "is selected twice", do="Change the settings of one copy, or remove it."
                )
            labels.add(strategy.label)

    def _check_fault(self, fault: ScheduledFault) -> None:
        for kind in sorted(self._worker_kinds()):
            if (error := fault_refusal(fault.kind, kind)) is not None:
                raise UsageError(error.what, do=error.do, field="scheduled_faults")
        for number, strategy in enumerate(self.strategies, 1):
            if fault.what == JOIN and fault.hits(number):
                check_join(strategy)

    # --- as a file ---------------------------------------------------------------------------

    def to_dict(self) -> dict[str, Any]:
        """Return the settings as a dict that can be saved as JSON."""
        saved = {SAVED_KEYS.get(name, name): value for name, value in asdict(self).items()}
        return {**saved, "strategies": [strategy.settings() for strategy in self.strategies]}

    @classmethod
    def from_dict(cls, saved: Mapping[str, Any]) -> Settings:
        """Restore the settings from a dict that ``to_dict`` returned.

        Raises:
            SavedRunError: If the dict doesn't contain valid settings.
        """
        names = {key: name for name, key in SAVED_KEYS.items()}
        try:
            fields = {names.get(key, key): value for key, value in dict(saved).items()}
            restored = {
                "strategies": tuple(map(Strategy.from_settings, saved["strategies"])),
                "scheduled_faults": tuple(ScheduledFault(**fault) for fault in fields["scheduled_faults"]),
                "speeds": tuple(map(float, saved["speeds"])),
            }
            return cls(**{**fields, **restored})
        except (KeyError, TypeError, ValueError) as error:
            what = f"The saved settings are corrupted: {error}."
            raise SavedRunError(what, do="Choose another folder, or save the comparison again.") from error


def worker_kinds(strategies: Iterable[Strategy], usual_kind: str) -> set[str]:
    """Return the kinds of worker that these strategies run. Those without a command run the ``usual_kind``."""
    return {"command" if strategy.command else usual_kind for strategy in strategies} or {usual_kind}


def check_join(strategy: Strategy) -> None:
    """Raise UsageError if a worker can't be added to this strategy's team."""
    if isinstance(strategy, Autoscale):
        raise UsageError(
            f"A worker can't be added to {strategy.label!r}, because the scaler decides how many workers there are.",
            do="Leave out the fault, or raise min_workers instead.",
            field="scheduled_faults",
        )


def without_scenario_name(strategy: Strategy) -> Strategy:
    """Return a changed strategy without a name from a scenario, such as "Celery defaults", which is no longer true."""
    names = {own.name for scenario in SCENARIOS.values() for own in scenario.strategies}
    return with_settings(strategy, name="") if strategy.name in names else strategy
