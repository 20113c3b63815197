"""Explain what was unusual about a run's programs and settings, whether or not it changed where the tasks ended up."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import chain

from labkit.base.words import called, listed
from labkit.faults import speed_factor
from labkit.ledger import Event
from labkit.ledger.notices import EXIT_STATUS, NORMAL_EXIT, NoticeKind
from labkit.results.explanation.departures import departures_of
from labkit.results.explanation.limits import unused_limits
from labkit.results.explanation.wording import (
    MAX_REASON_LENGTH,
    TaskWords,
    as_plain_text,
    name,
    names,
    queue_names,
)
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.pace import has_programs, times_as_long
from labkit.results.run_facts.worker_windows import limits_of

CONNECTION_FORCED = 320  # the reply code of a shutdown
MAX_ERRORS = 2  # kinds of exception that get a sentence each
SLOW = 1.4  # times as long as the next slowest worker
MAX_FACTOR = 10  # beyond that, the faster worker's time is too short to measure well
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


@dataclass(frozen=True)
class ProgramNote(Finding):
    """A sentence about a program that was saved with the run."""

    sentence: str

    def text(self) -> str:
        return self.sentence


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


def _exceptions(facts: RunFacts) -> Iterator[Raised]:
    by_class: defaultdict[str, list[Event]] = defaultdict(list)
    in_handlers = True
    for event in facts.errors:
        error_class = (event.note or "").partition(":")[0]
        is_probed = bool(event.worker) and facts.records[event.worker or ""].probed
        # A built-in worker records an invalid task as a sentence, without a class.
        if is_probed or (event.worker and error_class.isidentifier()):
            by_class[error_class].append(event)
            in_handlers = in_handlers and not is_probed
    classes = tuple(by_class)
    for error_class in classes[:MAX_ERRORS]:
        events = by_class[error_class]
        errors = tuple({event.note for event in events if event.note})
        if len(errors) > 1:
            errors = (error_class,)
        yield Raised(_workers(events), errors, _tasks(facts, events), in_handlers)
    if others := classes[MAX_ERRORS:]:
        events = list(chain.from_iterable(by_class[error_class] for error_class in others))
        yield Raised(_workers(events), others, _tasks(facts, events), in_handlers)


@dataclass(frozen=True)
class Raised(Finding):
    """The workers' callbacks or handlers raised these ``errors``: one exception with its message, or class names."""

    workers: tuple[str, ...]
    errors: tuple[str, ...]
    tasks: TaskWords
    in_handlers: bool = False

    def text(self) -> str:
        errors = listed([f"`{as_plain_text(error)}`" for error in self.errors], "or")
        source = "The handler" if self.in_handlers else _callback(self.workers)
        return f"{source} raised {errors} on {self.tasks}"


def _skips(facts: RunFacts) -> Iterator[TookNoTime]:
    by_fate: defaultdict[bool, list[Event]] = defaultdict(list)
    for event in facts.skips:
        by_fate[event.task_id not in facts.only_skipped].append(event)
    for processed_elsewhere, events in by_fate.items():
        yield TookNoTime(_workers(events), _tasks(facts, events), processed_elsewhere)


@dataclass(frozen=True)
class TookNoTime(Finding):
    """Callbacks that normally take a while took no time for these tasks, which another delivery may have finished."""

    workers: tuple[str, ...]
    tasks: TaskWords
    processed_elsewhere: bool

    def text(self) -> str:
        sentence = f"{_callback(self.workers)} took almost no time for {self.tasks}"
        if self.processed_elsewhere:
            sentence += f", which {self.tasks.was} handled on another delivery"
        return sentence


def _closed_clients(facts: RunFacts) -> Iterator[ClientClosed]:
    """Yield the first channel or connection that RabbitMQ closed of a client other than a worker."""
    for closure in facts.ledger.closures():
        is_error = closure.what != "consumer" and closure.code != CONNECTION_FORCED
        if is_error and closure.name not in facts.records:
            yield ClientClosed(closure.name, closure.what, closure.code_and_reason)
            return


@dataclass(frozen=True)
class ClientClosed(Finding):
    """RabbitMQ closed a "channel" or a "connection" of a client other than a worker."""

    client: str
    what: str
    reason: str

    def text(self) -> str:
        reason = called(as_plain_text(self.reason), MAX_REASON_LENGTH)
        return f"RabbitMQ closed a {self.what} of {name(self.client)} ({reason})"


def _stranded(facts: RunFacts) -> Iterator[Stranded]:
    last_departures = {departure.worker: departure for departure in facts.once(departures_of)}
    workers = []
    for worker, departure in last_departures.items():
        record = facts.records[worker]
        if departure.in_outage and record.probed and record.state != "connected":
            workers.append(worker)
    if workers:
        yield Stranded(tuple(workers))


@dataclass(frozen=True)
class Stranded(Finding):
    """Programs lost their connections in an outage, and were still without one at the end."""

    workers: tuple[str, ...]

    def text(self) -> str:
        return f"{names(self.workers)} didn't reconnect after the outage"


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


@dataclass(frozen=True)
class PrefetchWithAutoAck(Finding):
    """Workers set this prefetch count for consumers with automatic acknowledgement."""

    workers: tuple[str, ...]
    count: int

    def text(self) -> str:
        return (
            f"`prefetch_count={self.count}` had no effect for {names(self.workers)}, because it only limits"
            " unacknowledged messages, and with `auto_ack=True` there aren't any"
        )


def _notices(facts: RunFacts, kind: NoticeKind) -> list[Noticed]:
    """Return the notices of this kind, one for each detail. The first copy of a script has no number."""
    by_detail: defaultdict[str, list[str]] = defaultdict(list)
    for notice in facts.ledger.notices:
        if notice.kind is kind:
            by_detail[notice.detail].append(re.sub(r"\.py-1$", ".py", notice.program))
    return [Noticed(kind, tuple(programs), detail) for detail, programs in by_detail.items()]


@dataclass(frozen=True)
class Noticed(Finding):
    """The record has the same notice for each of these programs. ``NoticeKind`` says what its ``detail`` is."""

    kind: NoticeKind
    programs: tuple[str, ...]
    detail: str = ""

    def text(self) -> str:
        detail = as_plain_text(self.detail)
        if self.kind is NoticeKind.EXITED and detail == NORMAL_EXIT:
            return f"{names(self.programs)} exited normally, without being stopped by the lab"
        if self.kind is NoticeKind.EXITED and detail.startswith(EXIT_STATUS):
            return f"{names(self.programs)} ended with {detail}"
        return _NOTICES[self.kind].format(
            who=names(self.programs),
            callback=_callback(self.programs),
            detail=detail,
            queue=queue_names([detail]),
            answers=_answers(detail),
        )


_NOTICES = {
    NoticeKind.EXITED: "{who} crashed with `{detail}`",
    NoticeKind.STILL_PUBLISHING: "The run ended while {who}, which had published tasks, was still running",
    NoticeKind.HANDS_OFF: "The lab couldn't follow the work in {who}, so it can't tell whether each task succeeded",
    NoticeKind.SECOND_ANSWER: "{who} {answers}, but each delivery can only be answered once",
    NoticeKind.SECOND_SUBSCRIPTION: (
        "{who} subscribed to {queue} more than once, and every call to `basic_consume` adds a consumer"
    ),
    NoticeKind.SAME_BODY: "Every message had exactly the same body",
    NoticeKind.LATE_PREFETCH: (
        "`prefetch_count={detail}` had no effect on the consumers that {who} already had, because `basic_qos` was"
        " called after `basic_consume`"
    ),
    NoticeKind.PREFETCH_ELSEWHERE: (
        "`prefetch_count={detail}` had no effect for {who}, because `basic_qos` and `basic_consume` were called on"
        " different channels"
    ),
    NoticeKind.POLLS: "{who} asked for messages with `basic_get`, to which no prefetch limit applies",
    NoticeKind.LATE_EXCEPTION: "{callback} raised `{detail}`",
    NoticeKind.LISTENER_FAILED: "The `listener` or `on_event` function of {who} raised `{detail}`",
}


def _answers(methods: str) -> str:
    first, _, second = methods.partition(" ")
    if first == second == "basic_ack":
        return "acknowledged a message twice"
    return f"called `{first}` and then `{second}` for the same message"


def slow_worker(facts: RunFacts) -> Iterator[SlowWorker]:
    if len(facts.workers) < 2:
        return
    slowest = _slowest_program(facts) if has_programs(facts) else _slowest_by_setting(facts)
    if slowest is not None and slowest.factor >= SLOW:
        yield slowest


@dataclass(frozen=True)
class SlowWorker(Finding):
    """A worker took ``factor`` times as long as the next slowest, its ``rival``, for tasks of the same cost."""

    worker: str
    rival: str
    factor: float

    def text(self) -> str:
        factor = f"{self.factor:.1f}".removesuffix(".0")
        how_much = "twice" if factor == "2" else f"{factor} times"
        if self.factor > MAX_FACTOR:
            how_much = f"over {MAX_FACTOR} times"
        return (
            f"{name(self.worker)} needed {how_much} as long as {name(self.rival)} for tasks of the same cost"
        )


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


def _callback(workers: tuple[str, ...]) -> str:
    if len(set(workers)) == 1:
        return f"{name(workers[0])}'s callback"
    return f"The callback in {names(workers)}"


def _workers(events: Iterable[Event]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(event.worker for event in events if event.worker))


def _tasks(facts: RunFacts, events: Iterable[Event]) -> TaskWords:
    task_ids = {event.task_id for event in events}
    return TaskWords(tuple(facts.ledger.label(task.id) for task in facts.tasks if task.id in task_ids))
