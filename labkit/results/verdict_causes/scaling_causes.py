"""Find what an autoscaler got wrong in a run, if the record shows it."""

from collections.abc import Iterable, Sequence
from itertools import pairwise

from labkit.ledger import Span
from labkit.ledger.evidence import Evidence
from labkit.results.finding import Finding
from labkit.results.ranking.measures import NOISE_SECONDS
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts import cost
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.scaling import NO_API, ScalerSettings, Scaling
from labkit.results.run_facts.slot_use import Period
from labkit.results.run_facts.worker_activity import MAJORITY
from labkit.results.verdict_causes import scaling_findings as kinds
from labkit.results.verdict_causes.cause import attributed


def of_scaling(result: Result) -> Finding | None:
    """Return what went wrong with this strategy's scaler, or None if nothing stands out."""
    return attributed(result.name, mistake(result.facts))


def mistake(facts: RunFacts) -> Finding | None:
    """Return the same as ``of_scaling``, without the strategy's name."""
    scaling = facts.scaling
    if scaling is None or scaling.gave_up:
        return None
    return (
        _interruptions(facts, scaling)
        or _unused_workers(facts, scaling)
        or _hidden_backlog(facts, scaling)
        or _uncounted_tasks(facts, scaling)
    )


def of_giving_up(facts: RunFacts) -> Finding | None:
    """Return why the lab ended a scaled run with tasks left, or None if it didn't."""
    if facts.scaling is None or not facts.scaling.gave_up:
        return None
    if facts.scaling.gave_up == NO_API:
        return kinds.NoWorkerAndNoApi()
    return kinds.NoProgress(_were_uncounted(facts, facts.scaling), _ignored_grace(facts))


def of_missing_counts(result: Result) -> Finding | None:
    """Return for how long the scaler had to do without the API, or None if it never did."""
    facts = result.facts
    if facts.scaling is None or facts.scaling.gave_up == NO_API:
        return None
    periods = _periods(facts, facts.scaling)
    outages = [
        period
        for period, reading in zip(periods, facts.scaling.readings, strict=True)
        if reading.ready is None
    ]
    if not (seconds := _length(outages)):
        return None
    return attributed(result.name, kinds.NoCounts(facts.workload_seconds(seconds)))


def _interruptions(facts: RunFacts, scaling: Scaling) -> Finding | None:
    attempts = facts.once(cost.scaler_interruptions)
    if not attempts:
        return None
    wasted = 0.0
    if all(facts.evidence[attempt.worker] is Evidence.WORK for attempt in attempts):
        wasted = sum(map(facts.working_time, attempts))
    return kinds.BusyWorkersRemoved(
        tasks=len({attempt.task_id for attempt in attempts}),
        times=len(attempts),
        wasted_seconds=facts.workload_seconds(wasted),
        were_uncounted=_were_uncounted(facts, scaling),
        ignored_grace=_ignored_grace(facts),
    )


def _were_uncounted(facts: RunFacts, scaling: Scaling) -> bool:
    """Return True if most interruptions came from a scale-down that counting the running tasks would have prevented."""
    attempts = facts.once(cost.scaler_interruptions)
    rule = ScalerSettings.of(facts.conditions.strategy)
    if rule is None or not rule.counts_only_ready:
        return False
    avoidable = 0
    for attempt in attempts:
        shift = scaling.shift_at(attempt.worker, attempt.ended)
        reading = None if shift is None else scaling.reading_at(shift.dismissed)
        if shift is None or reading is None or reading.ready is None:
            continue
        running = sum(other.started <= shift.dismissed <= other.ended for other in facts.attempts)
        # The newest worker goes first, so this one stays only if the scaler also wants all the older ones.
        older = scaling.shifts[: scaling.shifts.index(shift)]
        seniors = sum(min(other.dismissed, other.left) >= shift.dismissed for other in older)
        avoidable += rule.wanted(reading.ready + running) > seniors
    return avoidable > MAJORITY * len(attempts)


def _uncounted_tasks(facts: RunFacts, scaling: Scaling) -> Finding | None:
    """Return the finding if counting running tasks would have added a worker for most of the time that tasks queued."""
    rule = ScalerSettings.of(facts.conditions.strategy)
    if rule is None or not rule.counts_only_ready:
        return None
    too_few = []
    for period, reading in zip(_periods(facts, scaling), scaling.readings, strict=True):
        # Any further unacknowledged messages may only be waiting in a buffer.
        running = min(reading.unacknowledged or 0, reading.workers)
        if reading.ready and rule.wanted(reading.ready + running) > reading.workers:
            too_few.append(period)
    queued = _merged(
        (facts.times.ready[task_id], attempt.delivered) for task_id, attempt in facts.first_attempts.items()
    )
    seconds = _overlap(queued, too_few)
    if seconds <= MAJORITY * _length(queued):
        return None
    return kinds.RunningTasksUncounted(facts.workload_seconds(seconds))


def _ignored_grace(facts: RunFacts) -> bool:
    """Return True if tasks were interrupted, but each worker had exited before the scaler had to kill it."""
    scaling = facts.scaling
    attempts = facts.once(cost.scaler_interruptions)
    if scaling is None or not attempts or not facts.conditions.command:
        return False
    shifts = [scaling.shift_at(attempt.worker, attempt.ended) for attempt in attempts]
    return not any(shift is not None and shift.was_killed for shift in shifts)


def _unused_workers(facts: RunFacts, scaling: Scaling) -> Finding | None:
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
        return None
    held = [attempt for attempt in buffered if _overlap([(attempt.delivered, attempt.started)], periods)]
    return kinds.UnusedWorkers(len(unused), _holders(facts, held))


def _hidden_backlog(facts: RunFacts, scaling: Scaling) -> Finding | None:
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
        return None
    held = [attempt for attempt in buffered if _overlap([(attempt.delivered, attempt.started)], blind)]
    return kinds.HiddenBacklog(facts.workload_seconds(seconds), _holders(facts, held))


def _buffered(facts: RunFacts) -> list[Span]:
    """Return the attempts whose task waited at its worker."""
    return [attempt for attempt in facts.attempts if attempt.started - attempt.delivered > NOISE_SECONDS]


def _holders(facts: RunFacts, attempts: Sequence[Span]) -> tuple[str, ...]:
    return tuple(facts.conditions.in_order({attempt.worker for attempt in attempts}))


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
