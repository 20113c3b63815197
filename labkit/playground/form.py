"""Hold what has been picked and typed on the page, and turn it into ``Settings``."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from labkit.base.log import ignoring, logger
from labkit.base.redaction import Command
from labkit.base.words import brief, listed
from labkit.compare import SCENARIOS, ComparisonPlan, Strategy
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import DEFAULT_FAIL_SECONDS, ScheduledFault
from labkit.faults import FAIL, JOIN, WORKER_FAULTS
from labkit.playground.goal import TypedGoal
from labkit.playground.limits import MAX_WORKERS
from labkit.playground.model_offer import ModelOffer, offer_for
from labkit.playground.picks import Picks
from labkit.playground.settings import MAX_SIMULATED_WORKERS, Settings, worker_kinds
from labkit.playground.workload import COSTS, FILE, SPEED_UP, keep_upload
from labkit.results.phrases import quoted
from labkit.tasks import WORKLOADS
from labkit.tasks.typed_durations import parse_duration
from labkit.tasks.workloads import SECONDS, is_duration_option, option_value

OWN_WORKLOAD = "own"  # in the list of scenarios
EXAMPLE_COSTS = "2s, 200ms, 200ms, 2s, 16x200ms"
ROUND_TRIP_MILLISECONDS = 2000  # for each second of latency, which counts one way
MAX_FAULTS = 6


@dataclass
class FaultRow:
    """The controls of one scheduled fault. ``which`` can only be set from code."""

    what: str = "crash"
    worker: str = "worker-1"
    after: str = "1"
    which: int | None = None
    seconds: str = f"{DEFAULT_FAIL_SECONDS:g}"

    @property
    def has_length(self) -> bool:
        """True for the fault that lasts for its ``seconds``."""
        return self.what == FAIL

    @property
    def needs_worker(self) -> bool:
        """False for a fault that hits the broker or the whole team."""
        return self.what in WORKER_FAULTS

    def fault(self) -> ScheduledFault:
        """Return the fault, which may be invalid. Raise UsageError if one of its times isn't a duration."""
        after = _duration(self.after, "A fault's time", "scheduled_faults")
        worker = self.worker if self.needs_worker else None
        seconds = _duration(self.seconds, "A fault's length", "scheduled_faults") if self.has_length else None
        return ScheduledFault(self.what, worker, after, self.which, seconds=seconds)


class Form:
    """The page's controls.

    After ``review``, there is the ``plan`` for a race, an ``offer`` for a race that is too large, or a ``problem``.
    ``settings`` are those of the race or of the simulation on offer, and None if nothing can run. ``warnings`` name
    the settings that won't take effect in the race.
    """

    def __init__(self, settings: Settings, own_strategies: Iterable[Strategy] = ()) -> None:
        self.picks = Picks(own_strategies)
        self.scenario = ""  # the latest one; its tasks stay on offer when another workload is chosen
        self.settings: Settings | None = None
        self.plan: ComparisonPlan | None = None
        self.offer: ModelOffer | None = None
        self.problem: UsageError | None = None
        self.warnings: list[str] = []
        self.put(settings)

    def put(self, settings: Settings) -> None:
        """Show these settings."""
        if settings.workload in SCENARIOS:
            self.scenario = settings.workload
        self.workload = settings.workload
        self.options = {name: _text(value) for name, value in {**self._example(), **settings.options}.items()}
        self.file = settings.file
        self.worker_kind = settings.worker_kind
        self.in_turn = settings.in_turn
        self.goal = TypedGoal.of(settings.focus, settings.deadline)
        self.texts = {
            "costs": settings.costs or EXAMPLE_COSTS,
            "seconds_per_dot": _text(settings.seconds_per_dot),
            "speeds": _speeds_text(settings.speeds),
            "command": _typed(settings.command),
            "latency": _text(settings.latency * ROUND_TRIP_MILLISECONDS),
            "fail_once": _text(settings.fail_once * 100),
            "fail_always": _text(settings.fail_always * 100),
        }
        self.faults = _fault_rows(settings)
        self.picks.put(settings.strategies)

    def _example(self) -> dict[str, Any]:
        """Return the options of the chosen workload, with their usual values."""
        if self.workload in WORKLOADS:
            return dict(WORKLOADS[self.workload].example)
        return {SPEED_UP: 1.0} if self.workload == FILE else {}

    # --- changes -----------------------------------------------------------------------------

    def set(self, name: str, value: Any) -> str:
        """Take the new value of a control, and return a notice if other controls had to change too.

        Names such as "option.count" belong to a group of controls.
        """
        group, _, member = name.partition(".")
        if name == "scenario" and value != OWN_WORKLOAD:
            self.put(Settings.for_scenario(value))
        elif name in ("scenario", "workload"):
            return self._choose_workload(COSTS if name == "scenario" else value)
        elif name == "worker_kind":
            self.worker_kind = value
        elif name == "in_turn":
            self.in_turn = value
        elif name in ("focus", "deadline"):
            self.goal = replace(self.goal, **{name: value})
        elif name == "edited":
            self.picks.edited = min(int(value), len(self.picks.picked) - 1)
        elif name in self.texts:
            self.texts[name] = value
        elif group == "option" and member in self.options:
            self.options[member] = value
        elif group == "strategy":
            self.picks.check(member, value)
        elif group == "setting" and (pick := self.picks.current) is not None:
            if any(option.name == member for option in pick.options()):
                pick.typed[member] = value
        elif group in ("what", "worker", "after", "seconds") and int(member) < len(self.faults):
            setattr(self.faults[int(member)], group, value)
        return ""

    def _choose_workload(self, name: str) -> str:
        """Switch the tasks, and return a notice about what only suited the previous ones and has been dropped."""
        dropped = []
        if self.workload in SCENARIOS:
            for row in _scenario_faults(self.workload):
                if row in self.faults:
                    self.faults.remove(row)
                    dropped.append(f"Removed the scenario's fault ({row.fault()}).")
        self.workload = name
        self.options = {option: _text(example) for option, example in self._example().items()}
        if name in SCENARIOS:
            self.faults = (_scenario_faults(name) + self.faults)[:MAX_FAULTS]
        elif name != FILE:
            dropped += self._uncheck_routing_by_key()
        return " ".join(dropped)

    def _uncheck_routing_by_key(self) -> list[str]:
        """Drop the strategies that need tasks with keys, and return a sentence about them if there were any."""
        keyed = {pick.kind: pick.latest().label for pick in self.picks.picked if pick.latest().needs == "key"}
        for kind in keyed:
            self.picks.check(kind, False)
        if not keyed:
            return []
        return [f"Unchecked {listed([*map(quoted, keyed.values())])}, because these tasks have no keys."]

    def add_fault(self) -> None:
        """Schedule one more fault, if there is room."""
        if len(self.faults) < MAX_FAULTS:
            self.faults.append(FaultRow())

    def remove_fault(self, index: int) -> None:
        """Drop a scheduled fault."""
        del self.faults[index : index + 1]

    def upload(self, name: str, content: bytes) -> str:
        """Use an uploaded file as the workload, and return a notice if other controls had to change too."""
        self.file = keep_upload(name, content)
        return self.set("workload", FILE)

    # --- what they add up to -----------------------------------------------------------------

    def review(self, broker: BrokerFeatures | None = None) -> None:
        """Check the controls, against the ``broker`` if it is known."""
        self.settings = None
        self.plan = None
        self.offer = None
        self.problem = None
        self.warnings = []
        try:
            self._plan_or_offer(self.typed_settings(), broker)
        except UsageError as error:
            self.problem = self._with_way_out(error)
        except Exception as error:  # a user's own strategy can raise anything
            logger.debug("Could not plan the comparison", exc_info=True)
            self.problem = UsageError(f"A strategy failed with {error!r}.", field="strategies")

    def _with_way_out(self, error: UsageError) -> UsageError:
        """Point to the checkbox of a strategy that doesn't suit the tasks, because another tab may be open."""
        for pick in self.picks.picked if error.field == "strategies" else ():
            strategy = pick.latest()
            if strategy.needs and error.what.startswith(f"The strategy {strategy.label!r} "):
                other = error.do
                if strategy.needs == "key" and "have no customer" in error.what:
                    other = "Use a scenario, or a file with a customer column."
                return UsageError(
                    error.what, do=f"{other} Or uncheck the strategy under Setup.", field=error.field
                )
        return error

    def _plan_or_offer(self, settings: Settings, broker: BrokerFeatures | None) -> None:
        try:
            self.plan = settings.plan(broker)
        except UsageError as refusal:
            self.offer = offer_for(settings, refusal)
            if self.offer is None:
                raise
            self.settings = self.offer.settings
        else:
            self.settings = settings
            self.warnings = settings._warnings(self.plan)

    def typed_settings(self) -> Settings:
        """Return what the controls say, whether or not that can be raced."""
        round_trip = _duration(self.texts["latency"] or "0", "The latency", "latency", unit="ms")
        fail_once, fail_always = self._failing_shares()
        return Settings(
            workload=self.workload,
            options={name: self._option(name, text) for name, text in self.options.items()},
            speeds=self._speeds(),
            strategies=tuple(pick.strategy() for pick in self.picks.picked),
            seconds_per_dot=self._seconds_per_dot(),
            scheduled_faults=tuple(row.fault() for row in self.faults),
            worker_kind=self.worker_kind,
            command=self.texts["command"].strip() if self.worker_kind == "command" else "",
            file=self.file if self.workload == FILE else "",
            costs=self.texts["costs"] if self.workload == COSTS else "",
            latency=round_trip / 2,
            in_turn=self.in_turn,
            focus=self.goal.focus,
            deadline=self.goal.seconds(),
            fail_once=fail_once,
            fail_always=fail_always,
        )

    def _failing_shares(self) -> tuple[float, float]:
        """Return the shares of the tasks that fail once and that always fail."""
        once = _share(self.texts["fail_once"], "fail_once")
        always = _share(self.texts["fail_always"], "fail_always")
        if once + always > 1:
            raise UsageError(
                "The failing tasks add up to more than 100%.",
                do="Lower one of the percentages.",
                field="fail_once",
            )
        return once, always

    def commands(self) -> list[str]:
        """Return every command that Run would start, even while another setting is invalid.

        Secrets are shown and invisible characters spelled out, because a command may come from someone else's
        saved comparison.
        """
        shared = self.texts["command"] if self.worker_kind == "command" else ""
        commands = [_typed(pick.latest().command or shared).strip() for pick in self.picks.picked]
        return [text if text.isprintable() else repr(text) for text in dict.fromkeys(commands) if text]

    def _seconds_per_dot(self) -> float:
        return _duration(self.texts["seconds_per_dot"], "The time per dot", "seconds_per_dot")

    def _option(self, name: str, text: str) -> Any:
        if name in SECONDS:
            return _duration(text, name, name)
        if is_duration_option(name, text) or (name == "utilization" and text.endswith("%")):
            return option_value(name, text, self._seconds_per_dot())
        return _number(text)

    def _speeds(self) -> tuple[Any, ...]:
        """Return the workers' speeds: "3" is three normal workers, "1, 0.5" is two, and "0.5" is one."""
        numbers = tuple(map(_number, self.texts["speeds"].replace(",", " ").split()))
        if len(numbers) == 1 and isinstance(numbers[0], int):
            return (1.0,) * max(0, min(numbers[0], MAX_SIMULATED_WORKERS + 1))
        return numbers

    # --- what the menus offer ----------------------------------------------------------------

    def workloads(self) -> list[tuple[str, str]]:
        """Return the name and the text of each workload."""
        scenario = [(self.scenario, SCENARIOS[self.scenario].title)] if self.scenario in SCENARIOS else []
        ready_made = [(name, f"Built-in: {name}") for name in WORKLOADS]
        return [*scenario, (COSTS, "Custom costs"), (FILE, "Uploaded file"), *ready_made]

    def worker_kinds(self) -> Collection[str]:
        """Return the kinds of worker that a scheduled fault has to suit."""
        return worker_kinds((pick.latest() for pick in self.picks.picked), self.worker_kind)

    def worker_names(self, row: FaultRow) -> list[str]:
        """Return the workers that a scheduled fault can hit, and the one that it is set to."""
        size = len(self._speeds())
        strategies = [pick.latest() for pick in self.picks.picked]
        sizes = [strategy.max_workers if isinstance(strategy, Autoscale) else size for strategy in strategies]
        count = min([*(sizes or [size]), MAX_WORKERS]) + sum(other.what == JOIN for other in self.faults)
        names = [f"worker-{number}" for number in range(1, count + 1)]
        return names if row.worker in names else [*names, row.worker]

    @property
    def focus(self) -> str:
        """The chosen focus or else the scenario's, or "" if the lab will pick one from the results."""
        scenario = SCENARIOS.get(self.workload)
        return self.goal.focus or (scenario.focus if scenario else "")

    @property
    def file_name(self) -> str:
        """The name of the uploaded file."""
        return Path(self.file).name


def _fault_rows(settings: Settings) -> list[FaultRow]:
    rows = []
    for fault in settings.faults:
        row = FaultRow(fault.what, fault.worker or "worker-1", _text(fault.after), fault.which)
        if fault.seconds is not None:
            row.seconds = _text(fault.seconds)
        rows.append(row)
    return rows


def _scenario_faults(name: str) -> list[FaultRow]:
    return _fault_rows(Settings.for_scenario(name))


def _duration(text: str, label: str, field: str, unit: str = "s") -> float:
    """Return the typed duration in seconds. Raise UsageError for the control ``field`` if it is invalid."""
    try:
        seconds = parse_duration(text, label, unit=unit)
    except UsageError as error:
        raise UsageError(error.what, do=error.do, field=field) from error
    # The generated code should say 2, not 2.0.
    return int(seconds) if seconds.is_integer() else seconds


def _share(text: str, field: str) -> float:
    """Return a typed percentage as a share from 0 to 1. Raise UsageError for the control ``field`` if it is invalid."""
    percentage = _number(text.strip().removesuffix("%") or "0")
    if isinstance(percentage, str) or not 0 <= percentage <= 100:
        raise UsageError(
            f"The share of failing tasks can't be {brief(text.strip())}.",
            do="Enter a percentage from 0 to 100.",
            field=field,
        )
    # The generated code should say 0.007, not 0.006999999999999999.
    return float(_text(percentage / 100))


def _number(text: str) -> Any:
    """Return the typed number, or else the text itself, which ``Settings`` then refuses."""
    for number_type in (int, float):
        with ignoring(ValueError):
            return number_type(text)
    return text.strip()


def _typed(command: object) -> str:
    return command.typed if isinstance(command, Command) else str(command)


def _text(number: Any) -> str:
    return f"{number:.12g}" if isinstance(number, float) else str(number)


def _speeds_text(speeds: tuple[float, ...]) -> str:
    if set(speeds) == {1}:
        return str(len(speeds))
    if len(speeds) == 1:
        return str(float(speeds[0]))  # "2" would mean two workers
    return ", ".join(map(_text, speeds))
