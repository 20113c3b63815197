"""Check that a comparison can run with its kind of worker: threads, processes or the user's own command."""

from collections.abc import Sequence
from typing import Literal, NamedTuple

from labkit.base.words import duration
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare.fault_injection.fault_targets import PROCESS_ACTIONS
from labkit.compare.preparation.entry import Entry
from labkit.compare.preparation.planning import ComparisonPlan
from labkit.compare.racing import own_command
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.strategies.support_table import LATENCY
from labkit.compare.support.checking import (
    USE_THREADS,
    Used,
    check_support,
    check_worker,
    used_by,
    used_setting,
)
from labkit.errors import UsageError
from labkit.faults import FAIL, FaultKind

WorkerKind = Literal["threads", "processes", "command"]
WORKER_KINDS = {"threads": "threads", "processes": "processes", "command": "your own command"}


def check_kind(kind: str, command: str, strategies: Sequence[Strategy] = ()) -> None:
    """Raise UsageError for an unknown kind of worker, or a command that can't be run."""
    if not isinstance(kind, str) or kind not in WORKER_KINDS:
        do = 'Use "threads", "processes" or "command".'
        raise UsageError(f"Workers can't run as {kind!r}.", do=do, field="command")
    own_commands = [strategy.command for strategy in strategies]
    for own in filter(None, own_commands):
        own_command.check_command(own, field="strategies")
    if kind == "command" and not (own_commands and all(own_commands)):
        own_command.check_command(command)


def fault_refusal(fault: FaultKind, worker_kind: str) -> UsageError | None:
    """Return the error for a fault that can't hit this kind of worker, or None if it can."""
    needs_threads = fault.name == FAIL or (fault.target == "worker" and fault.name not in PROCESS_ACTIONS)
    if worker_kind != "threads" and needs_threads:
        advice = USE_THREADS
        if fault.speed_factor < 1:
            advice = 'Run the workers as threads, or use the fault "limit" to slow down a process.'
        return UsageError(
            f"The fault {fault.name!r} only works with worker threads.", do=advice, field="faults"
        )
    if worker_kind != "command" and fault.name == "swallow_confirm":
        return UsageError(
            "The lab's workers don't publish, so there is no confirm to drop.",
            do='Use the fault "swallow_ack" instead.',
            field="faults",
        )
    return None


class Warnings(NamedTuple):
    """What the user is told before a strategy runs.

    Attributes:
        caveats: The sentences that cast doubt on the label or the times. The verdict starts with them.
        notes: The sentences that follow the verdict.
        pending: The doubts that the tap will settle.
    """

    caveats: list[str]
    notes: list[str]
    pending: list[str]


def check_plan(plan: ComparisonPlan) -> list[Warnings]:
    """Return each strategy's warnings about the settings that may not take effect with its kind of worker.

    Raises:
        UsageError: A strategy, a fault or a setting can't be used with that kind of worker.
    """
    return [_check_entry(entry, plan) for entry in plan.entries]


def warning_sentences(plan: ComparisonPlan, warnings: Sequence[Warnings]) -> list[str]:
    """Return what the user is told before the comparison runs, with each sentence once."""
    sentences = []
    worker_kind = plan.setup.worker_kind
    if plan.setup.command and worker_kind != "command":
        sentences.append(f"The comparison's command isn't used, because worker_kind is {worker_kind!r}.")
    for own in warnings:
        sentences += [*own.caveats, *own.pending, *own.notes]
    return list(dict.fromkeys(sentences))


def _check_entry(entry: Entry, plan: ComparisonPlan) -> Warnings:
    strategy = entry.strategy
    layout = entry.layout
    worker_kind = plan.setup.kind_of(strategy)
    command = strategy.command or plan.setup.command
    for fault in plan.faults:
        if (error := fault_refusal(fault.kind, worker_kind)) is not None:
            raise error
    warnings = Warnings(list(layout.caveats), list(layout.notes), [])
    used = list(used_by(strategy, layout))
    used += [used_setting(WorkerSettings, "speed", speed) for speed in set(entry.speeds) - {1}]
    if worker_kind != "threads":
        column: Literal["command", "processes"] = "command" if worker_kind == "command" else "processes"
        if setting := plan.failing.setting:
            raise UsageError(f"{setting} only works with worker threads.", do=USE_THREADS, field=setting)
        if plan.latency:
            check_worker([Used(plan.latency, LATENCY)], column, field="latency")
        warnings.caveats.extend(check_support(strategy, used, column))
        if layout.is_scaled:
            warnings.notes.append(
                "New worker processes start one after another, and the time that takes is added to startup."
            )
    if worker_kind == "command":
        used.append(used_setting(Strategy, "command", command))
        warnings.pending.extend(own_command.unpassed_settings(strategy, command, layout.worker_settings))
        warnings.notes.extend(own_command.input_warnings(command, plan.tasks))
        if plan.pace:
            warnings.notes.append(
                f"The pace of {duration(plan.pace)} per dot isn't passed to your command, which sets its own."
            )
    if plan.speed_up != 1:
        warnings.caveats.extend(check_support(strategy, used, "speed_up"))
    return warnings
