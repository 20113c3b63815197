"""Find why tasks went missing, were processed twice or finished out of order."""

import math
from collections.abc import Mapping, Sequence

from labkit.ledger import Kind, Outcome
from labkit.results.finding import Finding
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.worker_activity import MAJORITY
from labkit.results.verdict_causes import failure_findings as kinds
from labkit.results.verdict_causes.cause import Cause, attributed
from labkit.results.verdict_causes.scaling_causes import of_giving_up


def of_missing_tasks(results: Sequence[Result]) -> Finding | None:
    """Return the first cause that explains most of a strategy's missing tasks, for all strategies that share it."""
    strategies: dict[Finding, list[str]] = {}
    for result in results:
        enough = MAJORITY * result.missing
        facts = result.facts
        finding = of_giving_up(facts) or _lost_with_workers(facts, enough) or _stranded(facts, enough)
        if finding:
            strategies.setdefault(finding, []).append(result.name)
    if not strategies:
        return None
    first = next(iter(strategies))
    return Cause(tuple(strategies[first]), first)


def _lost_with_workers(facts: RunFacts, enough: float) -> Finding | None:
    holders = [record for record in facts.records.values() if record.lost]
    if min(facts.counts.lost, sum(len(record.lost) for record in holders)) <= enough:
        return None
    workers = tuple(record.name for record in holders)
    on_delivery = all(record.auto_ack for record in holders)
    return kinds.AcknowledgedEarly(workers, on_delivery)


def _stranded(facts: RunFacts, enough: float) -> Finding | None:
    waiting = facts.ledger.task_ids(Outcome.WAITING)
    acks = {setup.ack for setup in facts.conditions.team}
    if len(waiting) + facts.counts.in_flight > enough and acks == {"forgotten"}:
        return kinds.NeverAcknowledged()
    routing = facts.ledger.routing
    queues = {routing.queue_of.get(task_id) for task_id in waiting}
    consumers = [
        name for name, subscription in routing.subscriptions.items() if queues & set(subscription.queues)
    ]
    gone = {fault.worker for fault in facts.faults if fault.kind in ("crash", "stop")}
    if len(waiting) <= enough or not consumers or not gone.issuperset(consumers):
        return None
    if gone.issuperset(routing.subscriptions):
        return kinds.NoConsumerLeft()
    return kinds.NoConsumerLeft(tuple(consumers), len(queues))


def of_duplicates(result: Result) -> Finding | None:
    """Return why most of this strategy's duplicates happened, or None if that's unclear."""
    facts = result.facts
    duplicates = facts.ledger.done_twice()
    acknowledged: dict[str | None, float] = {}
    for event in facts.ledger.events({Kind.ACKNOWLEDGED}):
        acknowledged.setdefault(event.task_id, event.time - facts.start)
    redelivered = {attempt.task_id: attempt.delivered for attempt in facts.attempts if attempt.redelivered}
    not_stored = 0
    not_sent = 0
    for task_id in filter(redelivered.__contains__, duplicates):
        ack = acknowledged.get(task_id, redelivered[task_id])
        if ack >= redelivered[task_id]:
            not_sent += _lost_its_connection(facts, task_id)
        else:
            not_stored += any(ack < up and down < redelivered[task_id] for down, up in facts.outages)
    if not_stored + not_sent <= MAJORITY * len(duplicates):
        return None
    return attributed(result.name, kinds.LostAcknowledgements(not_stored, not_sent))


def _lost_its_connection(facts: RunFacts, task_id: str) -> bool:
    """Return True if the connection over which a task was first delivered ended during the run."""
    attempt = facts.first_attempts[task_id]
    times = facts.connections.get(attempt.worker)
    return times is not None and any(ending.time > attempt.delivered for ending in times.disconnects)


def of_disorder(result: Result) -> Finding | None:
    """Return an example of how most tasks out of order were overtaken, or None if that's unclear."""
    facts = result.facts
    workers = {event.task_id: event.worker or "" for event in reversed(facts.finishes)}
    examples: dict[type[Finding], list[Finding]] = {}
    for task in facts.tasks:
        if task.id in facts.overtakers and (finding := _overtaking(facts, task.id, workers)):
            examples.setdefault(type(finding), []).append(finding)
    for findings in examples.values():
        if len(findings) > MAJORITY * len(facts.overtakers):
            return attributed(result.name, findings[0])
    return None


def _overtaking(facts: RunFacts, task_id: str, workers: Mapping[str | None, str]) -> Finding | None:
    """Return how a task was overtaken, or None if its worker simply took the two tasks in the other order."""
    rival_id = facts.overtakers[task_id]
    task = facts.ledger.label(task_id)
    rival = facts.ledger.label(rival_id)
    if task_id in facts.times_redelivered:
        return kinds.OvertakenOnRedelivery(task, rival)
    if workers[task_id] != workers[rival_id]:
        return kinds.OvertakenElsewhere(task, rival, workers[task_id], workers[rival_id])
    overlapped = facts.times.started.get(task_id, math.inf) < facts.times.finished[rival_id]
    if overlapped and facts.conditions.any_pool([workers[task_id]]):
        return kinds.OvertakenInPool(task, rival, workers[task_id])
    return None
