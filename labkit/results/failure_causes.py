"""Say in one sentence why tasks went missing, were processed twice or finished out of order."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.ledger import Kind, Outcome
from labkit.results.facts import RunFacts
from labkit.results.phrases import capitalized, one_line, quoted, worker_names
from labkit.results.strategy_result import Result
from labkit.words import plural

MAX_EXPLAINED = 2  # strategies whose missing tasks are explained
# Queue arguments that make RabbitMQ drop messages, and what they do
_LIMITS = {
    "x-message-ttl": "has a message TTL, so they probably expired",
    "x-max-length": "has a length limit, so they were probably dropped",
    "x-max-length-bytes": "has a size limit, so they were probably dropped",
}


def of_missing_tasks(results: Sequence[Result]) -> str:
    """Return why these strategies didn't finish every task, without a period, or "" if the record doesn't show it."""
    causes: dict[str, Result] = {}
    for result in results:
        if cause := _lost_with_workers(result.facts) or _stranded(result.facts) or _dropped(result.facts):
            causes.setdefault(cause, result)
    clauses = [f"with {quoted(result.name)}, {cause}" for cause, result in causes.items()]
    return capitalized("; ".join(clauses[:MAX_EXPLAINED]))


def _lost_with_workers(facts: RunFacts) -> str:
    holders = [record for record in facts.records.values() if record.lost]
    if not holders or not facts.counts.lost:
        return ""
    when = "on delivery" if all(record.auto_ack for record in holders) else "before the work was done"
    who = worker_names([record.name for record in holders])
    return (
        f"tasks were acknowledged {when}, so RabbitMQ couldn't redeliver the ones that {who} left unfinished"
    )


def _stranded(facts: RunFacts) -> str:
    waiting = facts.ledger.task_ids(Outcome.WAITING)
    if (waiting or facts.counts.in_flight) and facts.conditions.strategy.get("ack") == "forgotten":
        return "the workers never acknowledged their tasks"
    routing = facts.ledger.routing
    queues = {routing.queue_of.get(task_id) for task_id in waiting}
    consumers = [
        name for name, subscription in routing.subscriptions.items() if queues & set(subscription.queues)
    ]
    gone = {fault.worker for fault in facts.faults if fault.kind in ("crash", "stop")}
    if consumers and gone.issuperset(consumers):
        their_queues = "queue" if len(queues) == 1 else "queues"
        return f"no worker was left to consume from the {their_queues} of {worker_names(consumers)}"
    return ""


def _dropped(facts: RunFacts) -> str:
    counts = facts.counts
    limit = next((effect for name, effect in _LIMITS.items() if name in facts.conditions.queue_arguments), "")
    if (
        limit
        and counts.total - len(facts.first_attempts) > counts.waiting + counts.in_flight + counts.unpublished
    ):
        return f"some tasks were never delivered, and a queue {limit}"
    return ""


def of_duplicates(result: Result) -> str:
    """Return why this strategy finished tasks twice, without a period, or "" if the record doesn't show it."""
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
    if not clauses:
        return ""
    them = "that task" if not_stored + not_sent == 1 else "those tasks"
    return f"With {quoted(result.name)}, {', and '.join(clauses)}, so RabbitMQ redelivered {them}"


def _overlap(facts: RunFacts, task_id: str, rival_id: str) -> bool:
    """Return True if a task had already started when the rival that overtook it finished."""
    return facts.times.started[task_id] < facts.times.finished[rival_id]


def of_disorder(result: Result) -> str:
    """Return how the first task that finished out of order was overtaken, without a period."""
    facts = result.facts
    task_id = next(task.id for task in facts.tasks if task.id in facts.overtakers)
    rival_id = facts.overtakers[task_id]
    task = f"task {one_line(facts.ledger.label(task_id))}"
    rival = f"task {one_line(facts.ledger.label(rival_id))}"
    workers = {event.task_id: event.worker or "" for event in reversed(facts.finishes)}
    worker = worker_names([workers[task_id]])
    if any(attempt.task_id == task_id and attempt.redelivered for attempt in facts.attempts):
        cause = f"{task} had to be redelivered, so {rival}, which has the same key, finished first"
    elif workers[task_id] != workers[rival_id]:
        cause = (
            f"tasks with the same key went to different workers, so {worker_names([workers[rival_id]])} could finish"
            f" {rival} before {worker} had finished {task}"
        )
    elif facts.conditions.any_pool([workers[task_id]]) and _overlap(facts, task_id, rival_id):
        cause = (
            f"{worker} processed tasks with the same key at the same time, and finished {rival} before {task}"
        )
    else:
        cause = f"{worker} finished {rival} before {task}, although they have the same key"
    return f"With {quoted(result.name)}, {cause}"
