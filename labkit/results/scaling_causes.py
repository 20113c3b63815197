"""Say in one sentence what an autoscaler got wrong in a run, if the record shows it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise

from labkit.base.words import plural
from labkit.ledger import Span
from labkit.ledger.evidence import Evidence
from labkit.results import cost
from labkit.results.facts import RunFacts
from labkit.results.measures import NOISE_SECONDS
from labkit.results.phrases import quoted, worker_names
from labkit.results.scaling import NO_API, Scaling
from labkit.results.slot_use import Period
from labkit.results.strategy_result import Result
from labkit.results.worker_activity import MAJORITY


def of_scaling(result: Result) -> str:
    """Return what went wrong with this strategy's scaler, without a period; "" if nothing stands out."""
    finding = mistake(result.facts)
    return f"With {quoted(result.name)}, {finding}" if finding else ""


def mistake(facts: RunFacts) -> str:
    """Return the same as ``of_scaling``, as a clause without the strategy's name."""
    scaling = facts.scaling
    if scaling is None or scaling.gave_up:
        return ""
    return _interruptions(facts) or _unused_workers(facts, scaling) or _hidden_backlog(facts, scaling)


def of_giving_up(facts: RunFacts) -> str:
    """Return why the lab ended a scaled run with tasks left, as a clause; "" if it didn't."""
    if facts.scaling is None or not facts.scaling.gave_up:
        return ""
    if facts.scaling.gave_up == NO_API:
        return "the scaler had no worker running and got no answer from the management API, so the lab ended the run"
    finding = _interruptions(facts) or "the scaler kept removing its workers"
    advice = "" if _ignored_grace(facts) else "a longer grace period, or "
    return f"{finding}. The lab ended the run because no task was finishing; try {advice}min_workers=1"


def of_missing_counts(result: Result) -> str:
    """Return for how long the scaler had to do without the API, without a period; "" if it never did."""
    facts = result.facts
    if facts.scaling is None or facts.scaling.gave_up == NO_API:
        return ""
    periods = _periods(facts, facts.scaling)
    outages = [
        period
        for period, reading in zip(periods, facts.scaling.readings, strict=True)
        if reading.ready is None
    ]
    if not (seconds := _length(outages)):
        return ""
    return (
        f"With {quoted(result.name)}, the scaler got no counts from the management API for about"
        f" {facts.time_text(seconds)}, and held the team's size"
    )


def _interruptions(facts: RunFacts) -> str:
    attempts = facts.once(cost.scaler_interruptions)
    if not attempts:
        return ""
    tasks = len({attempt.task_id for attempt in attempts})
    finding = f"the scaler removed busy workers, which interrupted {plural(tasks, 'task')}"
    if len(attempts) == 1:
        finding = "the scaler removed a busy worker, which interrupted its task"
    elif len(attempts) > tasks:
        finding += f" {len(attempts):,} times{' in all' if tasks > 1 else ''}"
    if all(facts.evidence[attempt.worker] is Evidence.WORK for attempt in attempts):
        finding += f" and threw away {facts.time_text(sum(map(facts.working_time, attempts)))} of work"
    if _ignored_grace(facts):
        finding += (
            ". Your workers exit on SIGTERM without finishing their tasks, so a grace period doesn't help"
        )
    return finding


def _ignored_grace(facts: RunFacts) -> bool:
    """Return True if tasks were interrupted, but each worker had exited before the scaler had to kill it."""
    scaling = facts.scaling
    attempts = facts.once(cost.scaler_interruptions)
    if scaling is None or not attempts or not facts.conditions.command:
        return False
    shifts = [scaling.shift_at(attempt.worker, attempt.ended) for attempt in attempts]
    return not any(shift is not None and shift.was_killed for shift in shifts)


def _unused_workers(facts: RunFacts, scaling: Scaling) -> str:
    """Return how many added workers got nothing if, for most of their time, tasks waited at other workers."""
    buffered = _buffered(facts)
    waiting = _merged((attempt.delivered, attempt.started) for attempt in buffered)
    used = {scaling.shift_at(attempt.worker, attempt.delivered) for attempt in facts.attempts}
    unused = set()
    periods = []
    for name, times in facts.connections.items():
        for connected, left in times.connected:
            shift = scaling.shift_at(name, connected)
            if shift is not None and connected > 0 and shift not in used:
                unused.add(shift)
                periods.append((connected, min(left, facts.once(cost.end_of_run))))
    if _overlap(waiting, periods) <= MAJORITY * _length(periods):
        return ""
    held = [attempt for attempt in buffered if _overlap([(attempt.delivered, attempt.started)], periods)]
    added = plural(len(unused), "worker")
    return f"the scaler added {added} that processed nothing, while tasks waited in {_buffers(facts, held)}"


def _hidden_backlog(facts: RunFacts, scaling: Scaling) -> str:
    """Return the finding if, for most of the run, tasks waited at workers while the scaler counted no message."""
    settings = facts.conditions.strategy
    blind = []
    for period, reading in zip(_periods(facts, scaling), scaling.readings, strict=True):
        is_counted = reading.ready or (settings.get("metric") != "ready" and reading.unacknowledged)
        if reading.ready is not None and not is_counted and reading.workers != settings.get("max_workers"):
            blind.append(period)
    buffered = _buffered(facts)
    waiting = _merged((attempt.delivered, attempt.started) for attempt in buffered)
    seconds = _overlap(waiting, blind)
    if seconds <= MAJORITY * facts.once(cost.end_of_run):
        return ""
    held = [attempt for attempt in buffered if _overlap([(attempt.delivered, attempt.started)], blind)]
    return (
        f"the queue looked empty to the scaler for {facts.time_text(seconds)}, while tasks waited in"
        f" {_buffers(facts, held)}"
    )


def _buffered(facts: RunFacts) -> list[Span]:
    """Return the attempts whose task waited at its worker."""
    return [attempt for attempt in facts.attempts if attempt.started - attempt.delivered > NOISE_SECONDS]


def _buffers(facts: RunFacts, attempts: Sequence[Span]) -> str:
    workers = facts.conditions.in_order({attempt.worker for attempt in attempts})
    return f"the prefetch {'buffer' if len(workers) == 1 else 'buffers'} of {worker_names(workers)}"


def _periods(facts: RunFacts, scaling: Scaling) -> list[Period]:
    """Return the part of the run in which each reading held."""
    end = facts.once(cost.end_of_run)
    times = [min(max(0.0, reading.time), end) for reading in scaling.readings]
    return list(pairwise([*times, end]))


def _merged(periods: Iterable[Period]) -> list[Period]:
    merged: list[Period] = []
    for begin, end in sorted(periods):
        if merged and begin <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(end, merged[-1][1]))
        else:
            merged.append((begin, end))
    return merged


def _overlap(periods: Sequence[Period], others: Sequence[Period]) -> float:
    return _length(
        (max(begin, other_begin), min(end, other_end))
        for begin, end in periods
        for other_begin, other_end in others
    )


def _length(periods: Iterable[Period]) -> float:
    return sum(max(0.0, end - begin) for begin, end in periods)
