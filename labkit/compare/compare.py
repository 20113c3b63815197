"""Run the same tasks with several strategies, and return their results side by side."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from labkit.base import checks
from labkit.base.redaction import Command
from labkit.base.words import split_words
from labkit.compare.fault_injection.fault_clock import check_broker_fault
from labkit.compare.preparation.planning import ANNOUNCED_FROM, ComparisonPlan, defaults_of, plan_comparison
from labkit.compare.racing.measurement import measure
from labkit.compare.racing.race import Race, RaceHost, RaceObserver
from labkit.compare.racing.worker_kinds import WorkerKind, check_kind, check_plan
from labkit.compare.saving import file_names, save
from labkit.compare.scenarios import Focus, Scenario
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.compare.strategies.strategy import Strategy, checked_strategies
from labkit.compare.turns import ONLY_THREADS_RACE, check_room, connection_obstacle
from labkit.errors import UsageError
from labkit.experiments import hash_exchange
from labkit.experiments.fault_schedule import Fault
from labkit.experiments.workspace import Workspace
from labkit.faults import JOIN
from labkit.programs.program_lookup import command_line
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.tasks import Task

__all__ = ["compare", "file_names", "measure", "save"]


@checks.known_settings()
def compare(
    lab: RaceHost,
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
    timeout: float | None = None,
    loads: bool = True,
    speed_up: float = 1.0,
    baseline: str | int | None = None,
    worker_kind: WorkerKind | None = None,
    command: str = "",
    observers: Iterable[RaceObserver] = (),
    on_progress: Callable[[str], object] = print,
) -> Comparison:
    """Race several strategies on the same tasks in ``lab``, and return the results.

    This is the function behind ``Lab.compare``, which documents the arguments.

    Raises:
        UsageError: A setting is invalid or misspelled, or a strategy can't be used here.
        WaitTimeoutError: A run didn't finish in time.
    """
    strategies = checked_strategies(defaults_of(scenario).strategies if strategies is None else strategies)
    workspace = lab.workspace
    observers = [*observers, *lab.race_observers]
    if worker_kind is None:
        worker_kind = "command" if command else "threads"
    check_kind(worker_kind, command, strategies)
    if all(strategy.command for strategy in strategies):
        worker_kind, command = "command", strategies[0].command
    command = Command(command)
    if seconds_per_dot is None and worker_kind == "command":
        # The lab doesn't know how long a command takes for a task, so there is no ideal time to compare with.
        seconds_per_dot = 0.0
    elif seconds_per_dot is None and scenario is None:
        seconds_per_dot = workspace.seconds_per_dot
    if timeout is not None:
        checks.seconds("timeout", timeout)
    plan = plan_comparison(
        strategies,
        workload,
        workers,
        scenario=scenario,
        speeds=speeds,
        names=names,
        seconds_per_dot=seconds_per_dot,
        latency=latency,
        faults=faults,
        focus=focus,
        title=title,
        in_turn=in_turn,
        repeat=repeat,
        speed_up=speed_up,
        baseline=baseline,
        broker=BrokerFeatures(workspace.session.version, hash_exchange.is_available(workspace.session)),
        obstacle=_obstacle(worker_kind, observers),
    )
    plan = replace(plan, worker_kind=worker_kind, command=command, loads=loads, timeout=timeout)
    warnings = check_plan(plan, worker_kind, command)
    for strategy in strategies:
        if strategy.command or worker_kind == "command":
            command_line(split_words(strategy.command or command), ())  # refuses a missing program
    if worker_kind == "threads":
        check_room(max(len(entry.speeds) for entry in plan.entries), plan.latency)
    for fault in plan.faults:
        check_broker_fault(workspace, fault.kind)
    if plan.races and in_turn is None:
        plan = _within_connection_limit(plan, workspace)
    for warning in warnings:
        on_progress(warning)
    if plan.shortage:
        on_progress(plan.shortage)
    if plan.is_too_long and worker_kind != "command":
        on_progress(f"{plan} {_model_offer(plan)}")
    elif plan.seconds >= ANNOUNCED_FROM:
        on_progress(str(plan))
    rounds = [Race(workspace, plan, observers).run() for _ in range(plan.repeat)]
    return Comparison(tuple(max(results, key=_rank) for results in zip(*rounds, strict=True)))


def _model_offer(plan: ComparisonPlan) -> str:
    """Return how to simulate a long comparison from Python, or why that isn't possible."""
    try:
        plan.check_model()
    except UsageError as error:
        return f"Simulating it isn't an option. {error.what}"
    return (
        "To simulate it instead, interrupt it and call labkit.compare.simulate(strategies, workload, workers)."
        ' To find out how many workers each strategy needs, call labkit.plan.plan(workload, strategies="all").'
    )


def _obstacle(worker_kind: str, observers: Sequence[RaceObserver]) -> str:
    """Return why strategies can't run at the same time with these workers; "" if they can."""
    if worker_kind != "threads":
        return ONLY_THREADS_RACE
    if any(observer.needs_turns for observer in observers):
        return "a custom view can follow only one run at a time"
    return ""


def _within_connection_limit(plan: ComparisonPlan, workspace: Workspace) -> ComparisonPlan:
    """Return the plan, with the strategies taking turns if the broker allows too few connections for a race."""
    joins = sum(fault.what == JOIN for fault in plan.faults)
    reason = connection_obstacle(workspace.management, [len(entry.speeds) + joins for entry in plan.entries])
    return replace(plan, races=False, reason_for_turns=reason) if reason else plan


def _rank(result: Result) -> tuple[int, float]:
    """Return a key by which the better result is larger: more tasks done, then less time."""
    return result.done, -result.makespan
