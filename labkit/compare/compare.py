"""Run the same tasks with several strategies, and return their results side by side."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from labkit.base import checks
from labkit.base.log import logger
from labkit.base.words import split_words
from labkit.compare.arguments import checked_setup
from labkit.compare.fault_injection.fault_clock import check_broker_fault
from labkit.compare.preparation.planning import ANNOUNCED_FROM, ComparisonPlan, plan_comparison
from labkit.compare.racing.race import Race, RaceHost, RaceObserver
from labkit.compare.racing.worker_kinds import WorkerKind, check_plan, warning_sentences
from labkit.compare.scenarios import Focus, Scenario
from labkit.compare.setup import ComparisonSetup
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.turns import check_room, connection_obstacle
from labkit.errors import UsageError
from labkit.experiments import hash_exchange
from labkit.experiments.fault_schedule import Fault
from labkit.experiments.workspace import Workspace
from labkit.faults import JOIN
from labkit.programs.program_lookup import command_line
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.tasks import Task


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
    fail_once: float | None = None,
    fail_always: float | None = None,
    focus: Focus | None = None,
    deadline: float | None = None,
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
    arguments = {
        name: value for name, value in locals().items() if name not in ("lab", "observers", "on_progress")
    }
    if seconds_per_dot is None and scenario is None:
        arguments["seconds_per_dot"] = lab.workspace.seconds_per_dot
    setup = checked_setup(**arguments)
    if seconds_per_dot is None and setup.worker_kind == "command":
        # The lab doesn't know how long a command takes for a task, so there is no ideal time to compare with.
        setup = replace(setup, pace=0.0)
    return run_comparison(lab, setup, observers, on_progress)


def run_comparison(
    lab: RaceHost,
    setup: ComparisonSetup,
    observers: Iterable[RaceObserver] = (),
    on_progress: Callable[[str], object] = logger.debug,
) -> Comparison:
    """Plan the setup for the lab's broker, run it, and return the results. It raises the same errors as ``compare``."""
    workspace = lab.workspace
    observers = [*observers, *lab.race_observers]
    broker = BrokerFeatures(workspace.session.version, hash_exchange.is_available(workspace.session))
    needs_turns = any(observer.needs_turns for observer in observers)
    plan = plan_comparison(
        setup, broker, "a custom view can follow only one run at a time" if needs_turns else ""
    )
    warnings = check_plan(plan)
    for strategy in setup.strategies:
        if setup.kind_of(strategy) == "command":
            command_line(split_words(strategy.command or setup.command), ())  # refuses a missing program
    if setup.worker_kind == "threads":
        check_room(max(len(entry.speeds) for entry in plan.entries), plan.latency)
    for fault in plan.faults:
        check_broker_fault(workspace, fault.kind)
    if plan.races and setup.in_turn is None:
        plan = _within_connection_limit(plan, workspace)
    for warning in warning_sentences(plan, warnings):
        on_progress(warning)
    if plan.shortage:
        on_progress(plan.shortage)
    if plan.is_too_long and setup.worker_kind != "command":
        on_progress(f"{plan} {_model_offer(plan)}")
    elif plan.seconds >= ANNOUNCED_FROM:
        on_progress(str(plan))
    rounds = [Race(workspace, plan, warnings, observers).run() for _ in range(plan.repeat)]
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


def _within_connection_limit(plan: ComparisonPlan, workspace: Workspace) -> ComparisonPlan:
    """Return the plan, with the strategies taking turns if the broker allows too few connections for a race."""
    joins = sum(fault.what == JOIN for fault in plan.faults)
    reason = connection_obstacle(workspace.management, [len(entry.speeds) + joins for entry in plan.entries])
    return replace(plan, races=False, reason_for_turns=reason) if reason else plan


def _rank(result: Result) -> tuple[int, float]:
    """Return a key by which the better result is larger: more tasks done, then less time."""
    return result.done, -result.makespan
