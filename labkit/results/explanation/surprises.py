"""Find what was unusual about a run's programs and settings, whether or not it changed where the tasks ended up."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import chain

from labkit.faults import speed_factor
from labkit.ledger import Event, Kind
from labkit.ledger.notices import NoticeKind
from labkit.results.explanation.departures import departures_of
from labkit.results.explanation.limit_causes import unused_limits
from labkit.results.explanation.surprise_findings import (
    MAX_FACTOR,
    ClientClosed,
    Noticed,
    PrefetchWithAutoAck,
    ProgramNote,
    Raised,
    SlowWorker,
    Stranded,
    TookNoTime,
)
from labkit.results.explanation.wording import TaskWords
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.pace import has_programs, times_as_long
from labkit.results.run_facts.worker_windows import limits_of

CONNECTION_FORCED = 320  # the reply code of a shutdown
MAX_ERRORS = 2  # kinds of exception that get a sentence each
SLOW = 1.4  # times as long as the next slowest worker
MAX_COMPARED = 20  # workers


def mistakes(facts: RunFacts) -> Iterator[Finding]:
    """Yield each thing that went wrong inside a program."""
    yield from _exceptions(facts)
    yield from _notices(facts, NoticeKind.LATE_EXCEPTION)[:MAX_ERRORS]
    yield from _skips(facts)
    yield from _notices(facts, NoticeKind.SECOND_ANSWER)
    yield from _notices(facts, NoticeKind.SECOND_SUBSCRIPTION)
    yield from _notices(facts, NoticeKind.LISTENER_FAILED)[:MAX_ERRORS]
    yield from _closed_clients(facts)
    yield from _notices(facts, NoticeKind.EXITED)
    yield from map(ProgramNote, facts.conditions.program_notes)


def oddities(facts: RunFacts) -> Iterator[Finding]:
    """Yield each setting that had no effect, and other things that are easy to overlook."""
    yield from _ignored_prefetch(facts)
    yield from unused_limits(facts)
    # A probe sees less than a tap, so its notices only serve where no tap has recorded the limits.
    if not any(setup.limits for setup in facts.conditions.team):
        yield from _notices(facts, NoticeKind.LATE_PREFETCH)
        yield from _notices(facts, NoticeKind.PREFETCH_ELSEWHERE)
    yield from _notices(facts, NoticeKind.SAME_BODY)
    yield from _stranded(facts)
    yield from _notices(facts, NoticeKind.POLLS)
    yield from _notices(facts, NoticeKind.STILL_PUBLISHING)
    yield from _notices(facts, NoticeKind.HANDS_OFF)


def slow_worker(facts: RunFacts) -> Iterator[SlowWorker]:
    """Yield a finding if one worker needed much longer than all the others for tasks of the same cost."""
    if len(facts.workers) < 2:
        return
    slowest = _slowest_program(facts) if has_programs(facts) else _slowest_by_setting(facts)
    if slowest is not None and slowest.factor >= SLOW:
        yield slowest


def _slowest_program(facts: RunFacts) -> SlowWorker | None:
    # If a callback takes no time for some tasks, equal costs don't mean equal work.
    if len(facts.workers) > MAX_COMPARED or facts.skips:
        return None
    candidates = []
    for worker in facts.workers:
        factors = {rival: times_as_long(facts, worker, rival) for rival in facts.workers if rival != worker}
        closest = min(factors, key=factors.__getitem__)
        candidates.append(SlowWorker(worker, closest, factors[closest]))
    return max(candidates, key=lambda candidate: candidate.factor)


def _slowest_by_setting(facts: RunFacts) -> SlowWorker | None:
    speeds = facts.conditions.final_speeds
    if not speeds.keys() >= set(facts.workers) or any(
        speed_factor(fault.kind) != 1 for fault in facts.faults
    ):
        return None
    slowest, second, *_ = sorted(facts.workers, key=speeds.__getitem__)
    factor = speeds[second] / speeds[slowest]
    # A script can change a worker's speed in the middle of a run.
    measured = times_as_long(facts, slowest, second)
    if not facts.records[slowest].delivered or 0 < measured * SLOW < min(factor, MAX_FACTOR):
        return None
    return SlowWorker(slowest, second, factor)


def _exceptions(facts: RunFacts) -> Iterator[Raised]:
    by_class: defaultdict[str, list[Event]] = defaultdict(list)
    for event in facts.ledger.events({Kind.FAILED}):
        if event.note and event.worker and facts.records[event.worker].probed:
            by_class[event.note.partition(":")[0]].append(event)
    classes = tuple(by_class)
    for error_class in classes[:MAX_ERRORS]:
        events = by_class[error_class]
        errors = tuple({event.note for event in events if event.note})
        if len(errors) > 1:
            errors = (error_class,)
        yield Raised(_workers(events), errors, _tasks(facts, events))
    if others := classes[MAX_ERRORS:]:
        events = list(chain.from_iterable(by_class[error_class] for error_class in others))
        yield Raised(_workers(events), others, _tasks(facts, events))


def _skips(facts: RunFacts) -> Iterator[TookNoTime]:
    by_fate: defaultdict[bool, list[Event]] = defaultdict(list)
    for event in facts.skips:
        by_fate[event.task_id not in facts.only_skipped].append(event)
    for processed_elsewhere, events in by_fate.items():
        yield TookNoTime(_workers(events), _tasks(facts, events), processed_elsewhere)


def _closed_clients(facts: RunFacts) -> Iterator[ClientClosed]:
    """Yield the first channel or connection that RabbitMQ closed of a client other than a worker."""
    for closure in facts.ledger.closures():
        is_error = closure.what != "consumer" and closure.code != CONNECTION_FORCED
        if is_error and closure.name not in facts.records:
            yield ClientClosed(closure.name, closure.what, closure.code_and_reason)
            return


def _stranded(facts: RunFacts) -> Iterator[Stranded]:
    """Yield a finding if the last connection of some programs ended in an outage."""
    last_departures = {departure.worker: departure for departure in facts.once(departures_of)}
    workers = []
    for worker, departure in last_departures.items():
        record = facts.records[worker]
        if departure.in_outage and record.probed and record.state != "connected":
            workers.append(worker)
    if workers:
        yield Stranded(tuple(workers))


def _ignored_prefetch(facts: RunFacts) -> Iterator[PrefetchWithAutoAck]:
    by_count: defaultdict[int, list[str]] = defaultdict(list)
    for worker in facts.workers:
        record = facts.records[worker]
        if record.auto_ack and record.automatic == record.delivered:
            consumers = [consumer for limits in limits_of(facts, worker) for consumer in limits.consumers]
            for count in {consumer.prefetch for consumer in consumers if consumer.prefetch}:
                by_count[count].append(worker)
    for count, workers in sorted(by_count.items()):
        yield PrefetchWithAutoAck(tuple(workers), count)


def _notices(facts: RunFacts, kind: NoticeKind) -> list[Noticed]:
    """Return the notices of this kind, one for each detail. The first copy of a script has no number."""
    by_detail: defaultdict[str, list[str]] = defaultdict(list)
    for notice in facts.ledger.notices:
        if notice.kind is kind:
            by_detail[notice.detail].append(re.sub(r"\.py-1$", ".py", notice.program))
    return [Noticed(kind, tuple(programs), detail) for detail, programs in by_detail.items()]


def _workers(events: Iterable[Event]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(event.worker for event in events if event.worker))


def _tasks(facts: RunFacts, events: Iterable[Event]) -> TaskWords:
    task_ids = {event.task_id for event in events}
    return TaskWords(tuple(facts.ledger.label(task.id) for task in facts.tasks if task.id in task_ids))
