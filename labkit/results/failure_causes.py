"""Say in one sentence why tasks went missing, were processed twice or finished out of order."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

from labkit.base.words import plural, some
from labkit.ledger import Kind, Outcome
from labkit.results.facts import RunFacts
from labkit.results.phrases import capitalized, one_line, quoted, worker_names
from labkit.results.scaling_causes import of_giving_up
from labkit.results.strategy_result import Result
from labkit.results.worker_activity import MAJORITY

MAX_EXPLAINED = 2  # strategies whose missing tasks are explained
# Queue arguments that make RabbitMQ drop messages, and what they do
_LIMITS = {
    "x-message-ttl": "has a message TTL, so they probably expired",
    "x-max-length": "has a length limit, so they were probably dropped",
    "x-max-length-bytes": "has a size limit, so they were probably dropped",
}


def of_missing_tasks(results: Sequence[Result]) -> str:
    """Return why most of these strategies' missing tasks weren't finished, without a period; "" if unclear."""
    causes: dict[str, list[str]] = {}
    for result in results:
        enough = MAJORITY * result.missing
        facts = result.facts
        cause = of_giving_up(facts) or _lost_with_workers(facts, enough)
        if cause := cause or _stranded(facts, enough) or _dropped(facts, enough):
            causes.setdefault(cause, []).append(quoted(result.name))
    clauses = [f"with {some(names, 3)}, {cause}" for cause, names in causes.items()]
    return capitalized("; ".join(clauses[:MAX_EXPLAINED]))


def _lost_with_workers(facts: RunFacts, enough: float) -> str:
    holders = [record for record in facts.records.values() if record.lost]
    if min(facts.counts.lost, sum(len(record.lost) for record in holders)) <= enough:
        return ""
    when = "on delivery" if all(record.auto_ack for record in holders) else "before the work was done"
    who = worker_names([record.name for record in holders])
    cause = (
        f"tasks were acknowledged {when}, so RabbitMQ couldn't redeliver the ones that {who} left unfinished"
    )
    if _left_only_when_dismissed(facts, {record.name for record in holders}):
        cause += " after a scale-down"
    return cause


def _left_only_when_dismissed(facts: RunFacts, workers: set[str]) -> bool:
    endings = [
        (name, ending)
        for name in workers & facts.connections.keys()
        for ending in facts.connections[name].disconnects
    ]
    scaling = facts.scaling
    return (
        scaling is not None
        and bool(endings)
        and all(scaling.removed(name, ending.time) for name, ending in endings)
    )


def _stranded(facts: RunFacts, enough: float) -> str:
    waiting = facts.ledger.task_ids(Outcome.WAITING)
    acks = {setup.ack for setup in facts.conditions.team}
    if len(waiting) + facts.counts.in_flight > enough and acks == {"forgotten"}:
        return "the workers never acknowledged their tasks"
    routing = facts.ledger.routing
    queues = {routing.queue_of.get(task_id) for task_id in waiting}
    consumers = [
        name for name, subscription in routing.subscriptions.items() if queues & set(subscription.queues)
    ]
    gone = {fault.worker for fault in facts.faults if fault.kind in ("crash", "stop")}
    if len(waiting) <= enough or not consumers or not gone.issuperset(consumers):
        return ""
    if gone.issuperset(routing.subscriptions):
        return "no worker was left to process the remaining tasks"
    if len(queues) == 1 and len(consumers) > 1:
        return f"no worker was left to consume from the queue that {worker_names(consumers)} had shared"
    their_queues = "queue" if len(queues) == 1 else "queues"
    return f"no worker was left to consume from the {their_queues} of {worker_names(consumers)}"


def _dropped(facts: RunFacts, enough: float) -> str:
    counts = facts.counts
    limit = next((effect for name, effect in _LIMITS.items() if name in facts.conditions.queue_arguments), "")
    undelivered = (
        counts.total - len(facts.first_attempts) - counts.waiting - counts.in_flight - counts.unpublished
    )
    # A broker that goes down can lose tasks as well.
    if limit and undelivered > enough and not facts.lost_broker:
        return f"some tasks were never delivered, and a queue {limit}"
    return ""


def of_duplicates(result: Result) -> str:
    """Return why most of this strategy's duplicates happened, without a period, or "" if that's unclear."""
    facts = result.facts
    duplicates = facts.ledger.done_twice()
    acknowledged: dict[str | None, float] = {}
    for event in facts.ledger.events({Kind.ACKNOWLEDGED}):
        acknowledged.setdefault(event.task_id, event.time - facts.start)
    redelivered = {attempt.task_id: attempt.delivered for attempt in facts.attempts if attempt.redelivered}
    disconnected = {name for name, times in facts.connections.items() if times.disconnects}
    not_stored = 0
    not_sent = 0
    for task_id in filter(redelivered.__contains__, duplicates):
        ack = acknowledged.get(task_id, redelivered[task_id])
        if ack >= redelivered[task_id]:
            not_sent += facts.first_attempts[task_id].worker in disconnected
        else:
            not_stored += any(ack < up and down < redelivered[task_id] for down, up in facts.outages)
    clauses = []
    if not_stored:
        acks = plural(not_stored, "acknowledgement")
        clauses.append(f"the broker hadn't yet stored {acks} when it went down")
    if not_sent:
        clauses.append(
            f"{plural(not_sent, 'task')} couldn't be acknowledged because a worker's connection had ended"
        )
    if not_stored + not_sent <= MAJORITY * len(duplicates):
        return ""
    them = "that task" if not_stored + not_sent == 1 else "those tasks"
    return f"With {quoted(result.name)}, {', and '.join(clauses)}, so RabbitMQ redelivered {them}"


def of_disorder(result: Result) -> str:
    """Return an example of how most tasks out of order were overtaken, without a period; "" if unclear."""
    facts = result.facts
    workers = {event.task_id: event.worker or "" for event in reversed(facts.finishes)}
    examples: dict[str, list[str]] = {}
    for task in facts.tasks:
        if task.id in facts.overtakers:
            examples.setdefault(_overtaking(facts, task.id, workers), []).append(task.id)
    template, task_ids = max(examples.items(), key=lambda item: len(item[1]))
    if len(task_ids) <= MAJORITY * len(facts.overtakers):
        return ""
    rival_id = facts.overtakers[task_ids[0]]
    cause = template.format(
        task=f"task {one_line(facts.ledger.label(task_ids[0]))}",
        rival=f"task {one_line(facts.ledger.label(rival_id))}",
        worker=worker_names([workers[task_ids[0]]]),
        other=worker_names([workers[rival_id]]),
    )
    return f"With {quoted(result.name)}, {cause}"


def _overtaking(facts: RunFacts, task_id: str, workers: Mapping[str | None, str]) -> str:
    """Return a template that says how a task was overtaken."""
    rival_id = facts.overtakers[task_id]
    if task_id in facts.times_redelivered:
        return "{task} had to be redelivered, so {rival}, which has the same key, finished first"
    if workers[task_id] != workers[rival_id]:
        return (
            "tasks with the same key went to different workers, so {other} could finish {rival} before {worker} had"
            " finished {task}"
        )
    overlapped = facts.times.started.get(task_id, math.inf) < facts.times.finished[rival_id]
    if overlapped and facts.conditions.any_pool([workers[task_id]]):
        return (
            "{worker} processed tasks with the same key at the same time, and finished {rival} before {task}"
        )
    return "{worker} finished {rival} before {task}, although they have the same key"
