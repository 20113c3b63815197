"""Say what was unusual about a run's programs and settings, whether or not it changed where the tasks ended up."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator

from labkit.base.words import called, listed
from labkit.faults import speed_factor
from labkit.ledger import Event, Kind
from labkit.ledger.notices import NoticeKind
from labkit.results.explanation.departures import departures_of
from labkit.results.explanation.disturbances import MAX_REASON_LENGTH
from labkit.results.explanation.wording import TaskWords, as_plain_text, name, names, queue_names
from labkit.results.facts import RunFacts
from labkit.results.pace import has_programs, times_as_long

CONNECTION_FORCED = 320  # the reply code of a shutdown
MAX_ERRORS = 2  # kinds of exception that get a sentence each
SLOW = 1.4  # times as long as the next slowest worker
MAX_FACTOR = 10  # beyond that, the faster worker's time is too short to measure well
MAX_COMPARED = 20  # workers
_CONNECTION_ERRORS = ("ConnectionClosed", "StreamLost", "ConnectionWrongState", "ChannelWrongState")


def mistakes(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence for each thing that went wrong inside a program."""
    yield from facts.conditions.program_notes
    yield from _exceptions(facts)
    if needless := [event for event in facts.skips if event.task_id not in facts.only_skipped]:
        tasks = _tasks(facts, needless)
        yield (
            f"{_callback([event.worker or '' for event in needless])} returned at once for {tasks}, which"
            f" {tasks.was} processed on another delivery, so it seems to have avoided a duplicate"
        )
    if undone := [event for event in facts.skips if event.task_id in facts.only_skipped]:
        yield (
            f"{_callback([event.worker or '' for event in undone])} returned at once for {_tasks(facts, undone)},"
            " so it seems to have skipped work that nobody had finished"
        )
    for methods, programs in _notices(facts, NoticeKind.SECOND_ANSWER).items():
        first, _, second = as_plain_text(methods).partition(" ")
        what = f"called `{first}` and then `{second}` for the same message"
        if first == second == "basic_ack":
            what = "acknowledged a message twice"
        yield f"{names(programs)} {what}, but each delivery can only be answered once"
    for queue, programs in _notices(facts, NoticeKind.SECOND_SUBSCRIPTION).items():
        yield (
            f"{names(programs)} subscribed to {queue_names([queue])} more than once, and every call to"
            " `basic_consume` adds a consumer with its own turn and its own prefetch limit"
        )
    for error, workers in list(_notices(facts, NoticeKind.LISTENER_FAILED).items())[:MAX_ERRORS]:
        yield f"The `listener` or `on_event` function of {names(workers)} raised `{as_plain_text(error)}`"
    yield from _closed_producers(facts)
    for error, programs in _notices(facts, NoticeKind.EXITED).items():
        if error.startswith("exit status"):
            yield f"{names(programs)} ended with {as_plain_text(error)}"
        elif facts.ledger.downtimes() and error.startswith(_CONNECTION_ERRORS):
            yield f"{names(programs)} crashed with `{as_plain_text(error)}` when RabbitMQ went down"
        else:
            yield f"{names(programs)} crashed with `{as_plain_text(error)}`"


def oddities(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence for each setting that had no effect, and for other things that are easy to overlook."""
    yield from _ignored_prefetch(facts)
    for count, programs in _notices(facts, NoticeKind.LATE_PREFETCH).items():
        whose = "on the first subscription of" if _notices(facts, NoticeKind.SECOND_SUBSCRIPTION) else "for"
        yield (
            f"`prefetch_count={as_plain_text(count)}` had no effect {whose} {names(programs)}, because `basic_qos` was"
            " called after `basic_consume`"
        )
    for count, programs in _notices(facts, NoticeKind.PREFETCH_ELSEWHERE).items():
        yield (
            f"`prefetch_count={as_plain_text(count)}` had no effect for {names(programs)}, because `basic_qos` and"
            " `basic_consume` were called on different channels"
        )
    if _notices(facts, NoticeKind.SAME_BODY):
        yield "Every message had exactly the same body"
    if facts.ledger.downtimes() and (stranded := _stranded(facts)):
        yield f"The outage closed the connection of {names(stranded)}, and there was no new one by the end of the run"
    for programs in _notices(facts, NoticeKind.POLLS).values():
        yield f"{names(programs)} asked for each message with `basic_get`, to which no prefetch limit applies"
    for programs in _notices(facts, NoticeKind.STILL_PUBLISHING).values():
        yield f"The run ended while the producer, {names(programs)}, was still running, so the lab stopped it"
    for programs in _notices(facts, NoticeKind.HANDS_OFF).values():
        yield (
            f"{_callback(programs)} appears to pass each message on to other code or a later call, so the lab"
            " can't see when the work itself ends"
        )


def slow_worker(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence if one worker needed much longer for the same work than the others."""
    workers = facts.workers
    if len(workers) < 2:
        return
    speeds = facts.conditions.final_speeds
    if has_programs(facts) and len(workers) <= MAX_COMPARED:
        factors = {
            worker: min(times_as_long(facts, worker, rival) for rival in workers if rival != worker)
            for worker in workers
        }
    elif speeds.keys() >= set(workers) and all(speed_factor(fault.kind) == 1 for fault in facts.faults):
        slowest, second, *_ = sorted(workers, key=speeds.__getitem__)
        factors = {slowest: speeds[second] / speeds[slowest]}
        # A script can change a worker's speed in the middle of a run.
        measured = min(times_as_long(facts, slowest, second), MAX_FACTOR)
        if not facts.records[slowest].delivered or (
            measured and measured * SLOW < min(factors[slowest], MAX_FACTOR)
        ):
            return
    else:
        return
    slowest = max(factors, key=factors.__getitem__)
    if factors[slowest] < SLOW:
        return
    rival = "the next slowest worker" if len(workers) > 2 else names(set(workers) - {slowest})
    factor = f"{factors[slowest]:.1f}".removesuffix(".0")
    how_much = "twice" if factor == "2" else f"{factor} times"
    if factors[slowest] > MAX_FACTOR:
        how_much = f"over {MAX_FACTOR} times"
    yield f"{name(slowest)} was slow, needing {how_much} as long as {rival} for the same work"


def _exceptions(facts: RunFacts) -> Iterator[str]:
    by_class: defaultdict[str, list[Event]] = defaultdict(list)
    for event in facts.ledger.events({Kind.FAILED}):
        if event.note and facts.records[event.worker or ""].probed:
            by_class[event.note.partition(":")[0]].append(event)
    for error_class, events in list(by_class.items())[:MAX_ERRORS]:
        error = events[0].note or ""
        if any(event.note != error for event in events):
            error = error_class
        workers = [event.worker or "" for event in events]
        yield f"{_callback(workers)} raised `{as_plain_text(error)}` on {_tasks(facts, events)}"
    if others := list(by_class)[MAX_ERRORS:]:
        yield f"Other tasks failed with {listed([f'`{as_plain_text(error)}`' for error in others])}"
    for error, programs in _notices(facts, NoticeKind.LATE_EXCEPTION).items():
        yield f"{_callback(programs)} raised `{as_plain_text(error)}` after it had dealt with its message"


def _closed_producers(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence if RabbitMQ closed a channel or a connection of a client other than a worker."""
    for closure in facts.ledger.closures():
        if (
            closure.name not in facts.records
            and closure.what != "consumer"
            and closure.code != CONNECTION_FORCED
        ):
            reason = called(as_plain_text(closure.code_and_reason), MAX_REASON_LENGTH)
            yield f"RabbitMQ closed a {closure.what} of {name(closure.name)} ({reason})"
            return


def _stranded(facts: RunFacts) -> list[str]:
    """Return the programs whose last connection ended in an outage."""
    last = {departure.worker: departure for departure in facts.once(departures_of)}
    return [
        worker
        for worker, departure in last.items()
        if departure.in_outage and facts.records[worker].probed and facts.records[worker].state != "connected"
    ]


def _ignored_prefetch(facts: RunFacts) -> Iterator[str]:
    by_count: defaultdict[int, list[str]] = defaultdict(list)
    for worker, subscription in facts.ledger.routing.subscriptions.copy().items():
        if worker in facts.workers and facts.records[worker].auto_ack and not subscription.polls:
            by_count[subscription.prefetch].append(worker)
    for count in filter(None, by_count):
        yield (
            f"`prefetch_count={count}` had no effect for {names(by_count[count])}, because it only limits"
            " unacknowledged messages, and with `auto_ack=True` there aren't any"
        )


def _notices(facts: RunFacts, kind: NoticeKind) -> dict[str, list[str]]:
    """Return the programs with a notice of this kind, by its detail. The first copy of a script has no number."""
    programs: defaultdict[str, list[str]] = defaultdict(list)
    for notice in facts.ledger.notices:
        if notice.kind is kind:
            programs[notice.detail].append(re.sub(r"\.py-1$", ".py", notice.program))
    return programs


def _callback(workers: list[str]) -> str:
    if len(set(workers)) == 1:
        return f"{name(workers[0])}'s callback"
    return f"The callback in {names(workers)}"


def _tasks(facts: RunFacts, events: list[Event]) -> TaskWords:
    task_ids = {event.task_id for event in events}
    return TaskWords([facts.ledger.label(task.id) for task in facts.tasks if task.id in task_ids])
