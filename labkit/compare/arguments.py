"""Check the arguments of a comparison, fill in their defaults, and return them as a setup."""

from collections.abc import Collection, Iterable, Mapping, Sequence, Sized
from typing import Any, cast

from labkit import tasks
from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.redaction import Command
from labkit.base.words import some
from labkit.compare.failing_tasks import check_shares
from labkit.compare.model import refusals
from labkit.compare.racing.worker_kinds import check_kind
from labkit.compare.scenarios import FOCUSES, Scenario, scenario_of
from labkit.compare.setup import ComparisonSetup, Workload
from labkit.compare.strategies.strategy import Strategy, checked_strategies, with_settings
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import Fault
from labkit.results.ranking.goal import checked_deadline
from labkit.tasks import Task
from labkit.tasks.patterns import pattern_of
lazy from labkit.compare.model.dispatch import OVERHEAD
lazy from labkit.tasks.reading.recorded import RecordedWorkload

MAX_LATENCY = 10.0  # seconds
DEFAULT_WORKERS = 2
DEFAULT_STRATEGIES = ("round-robin", "prefetch")


def checked_setup(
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
    focus: str | None = None,
    deadline: float | None = None,
    title: str | None = None,
    in_turn: bool | None = None,
    repeat: int = 1,
    timeout: float | None = None,
    loads: bool = True,
    speed_up: float = 1.0,
    baseline: str | int | None = None,
    worker_kind: str | None = None,
    command: str = "",
    overhead: float | None = None,
    simulated: bool = False,
) -> ComparisonSetup:
    """Return the setup for the arguments of ``Lab.compare`` or ``simulate``. UsageError if one is invalid.

    Only planning can tell whether the strategies can run with these tasks, workers and faults.
    """
    base = defaults_of(scenario)
    chosen = tuple(checked_strategies(base.strategies if strategies is None else strategies))
    if worker_kind is None:
        worker_kind = "command" if command else "threads"
    if not simulated:
        check_kind(worker_kind, command, chosen)
    elif isinstance(workload, Sized):
        refusals.check_size(len(workload))
    if all(strategy.command for strategy in chosen):
        worker_kind = "command"
        command = chosen[0].command
    pace = base.seconds_per_dot
    if seconds_per_dot is not None:
        pace = checks.seconds("seconds_per_dot", seconds_per_dot)
    if pace and isinstance(workload, RecordedWorkload):
        pace = workload.seconds_per_dot(pace)
    team = tuple(_team(workers, speeds, base.speeds))
    has_scenario_tasks = workload is None and scenario is not None
    if title is None:
        title = base.title if has_scenario_tasks else ""
    fail_once = base.fail_once if fail_once is None else fail_once
    fail_always = base.fail_always if fail_always is None else fail_always
    check_shares(fail_once, fail_always)
    return ComparisonSetup(
        strategies=chosen,
        baseline=_baseline(baseline, chosen),
        speed_up=checks.number("speed_up", speed_up, above=0),
        workload=base.tasks() if has_scenario_tasks else _workload(workload),
        scenario=base if has_scenario_tasks else None,
        speeds=team,
        has_own_team=team != base.speeds,
        names=names,
        pace=pace,
        focus=base.focus if focus is None else _focus(focus),
        deadline=checked_deadline(deadline),
        latency=checked_delay("latency", base.latency if latency is None else latency),
        overhead=checked_delay("overhead", OVERHEAD if overhead is None else overhead),
        faults=_faults(base.faults if faults is None else faults),
        fail_once=fail_once,
        fail_always=fail_always,
        in_turn=None if in_turn is None else checks.boolean("in_turn", in_turn),
        repeat=checks.whole("repeat", repeat, 1),
        title=_title(title),
        simulated=simulated,
        worker_kind=worker_kind,
        command=Command(command),
        loads=loads,
        timeout=None if timeout is None else checks.seconds("timeout", timeout),
    )


def defaults_of(scenario: Scenario | str | None) -> Scenario:
    """Return the scenario that supplies whatever a comparison leaves out. Without a scenario, it has no tasks."""
    if scenario is not None:
        return scenario_of(scenario)
    strategies = tuple(map(Strategy.named, DEFAULT_STRATEGIES))
    return Scenario("", "", "", "", list, strategies, focus="", speeds=(1.0,) * DEFAULT_WORKERS)


def checked_delay(name: str, seconds: object) -> float:
    """Return a latency or an overhead, in seconds. UsageError if it's out of range."""
    return checks.number(name, seconds, most=MAX_LATENCY, unit="seconds")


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


def _focus(focus: object) -> str:
    """Return the focus. Raise UsageError for anything else, with a pointer for those who want a percentile."""
    try:
        return checks.one_of("focus", focus, FOCUSES)
    except UsageError as error:
        error.do += " For curves of a percentile, choose a measure such as wait-p99 instead."
        raise


def _workload(workload: Any) -> Workload:
    """Return the workload, with any costs as tasks. Raise UsageError if it isn't a workload."""
    # The lab made these itself, and a generated workload has to keep its pattern.
    if isinstance(workload, RecordedWorkload) or pattern_of(workload):
        return cast(Workload, workload)
    is_list = isinstance(workload, Iterable) and not isinstance(workload, str | bytes | Mapping)
    items = list(workload) if is_list else []
    if not items or not all(isinstance(item, Task) or checks.is_number(item) for item in items):
        raise checks.refused(
            "workload",
            workload,
            'Pass a list of tasks or costs, such as tasks.alternating(12) or [5, 1, 5], or use scenario="uneven".',
        )
    checked = tasks.workload(items)  # also refuses invalid keys, classes and priorities
    # Tasks keep their IDs, unless they're mixed with costs.
    return items if all(isinstance(item, Task) for item in items) else checked


def _team(workers: Any, speeds: Any, default: Sequence[float]) -> list[float]:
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


def _faults(faults: Any) -> tuple[Fault, ...]:
    """Return one fault or several as a tuple. Raise UsageError if one is invalid."""
    given = tuple(faults) if isinstance(faults, Iterable) else (faults,)
    if not all(isinstance(fault, Fault) for fault in given):
        raise checks.refused(
            "faults", faults, 'Pass a list, for example [Fault("crash", "worker-1", after=1)].'
        )
    for fault in given:
        if problem := fault.problem():
            raise checks.refused("A fault", fault, problem)
    return given


def _title(title: object) -> str:
    if not isinstance(title, str):
        raise checks.refused("title", title, "Use a string.")
    return checks.encodable(title)
