"""Say why tasks were still unacknowledged or waiting at the end, or why the lab can't tell what became of them."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator

from labkit.base.words import plural
from labkit.ledger import Kind, Outcome
from labkit.ledger.lab_actions import Action
from labkit.ledger.routing import Subscription
from labkit.results.explanation.departures import deliveries_of, departures_of
from labkit.results.explanation.disturbances import notable_departures
from labkit.results.explanation.trails import Trail, receivers, trails_of
from labkit.results.explanation.wording import names, pronouns, queue_names
from labkit.results.facts import RunFacts
from labkit.results.run_history import history_of


def _with_outcome(facts: RunFacts, outcome: Outcome) -> list[Trail]:
    return [trail for trail in facts.once(trails_of) if trail.outcome is outcome]


def missing_acks(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the messages that workers still held at the end."""
    held = [trail.deliveries[-1] for trail in _with_outcome(facts, Outcome.IN_FLIGHT)]
    held = [delivery for delivery in held if not delivery.acked_early]
    if not held:
        return
    workers = receivers(facts, held)
    yield (
        f"{names(workers)} still held {plural(len(held), 'message')} at the end, because RabbitMQ keeps waiting for an"
        " ack until the worker disconnects or any applicable consumer timeout expires"
    )


def _consumed_queues(facts: RunFacts) -> set[str]:
    """Return the queues of the workers, or none if that isn't known for all of them."""
    subscriptions = facts.ledger.routing.subscriptions
    if not subscriptions.keys() >= set(facts.workers):
        return set()
    return {queue for worker in facts.workers for queue in subscriptions[worker].queues}


def is_elsewhere(facts: RunFacts, trail: Trail) -> bool:
    """Return True if a task was published to a queue that none of the workers subscribed to."""
    consumed = facts.once(_consumed_queues)
    return bool(consumed and trail.queue and not trail.deliveries) and trail.queue not in consumed


def other_queues(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the tasks that were waiting in a different queue than the workers'."""
    if waiting := [trail for trail in _with_outcome(facts, Outcome.WAITING) if is_elsewhere(facts, trail)]:
        queues = queue_names(trail.queue for trail in waiting)
        yield (
            f"{plural(len(waiting), 'task is', 'tasks are')} waiting in {queues}, but"
            f" {names(facts.workers)} subscribed to {queue_names(facts.once(_consumed_queues))}"
        )


def backlog(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the tasks that were still in the workers' queues at the end."""
    waiting = [trail for trail in _with_outcome(facts, Outcome.WAITING) if not is_elsewhere(facts, trail)]
    if not waiting or any(action.what is Action.END_LOOP for action in facts.ledger.actions):
        return
    queues = {trail.queue for trail in waiting}
    subscriptions = facts.ledger.routing.subscriptions
    consumers = [
        worker
        for worker in facts.workers
        if None in queues or worker not in subscriptions or queues & set(subscriptions[worker].queues)
    ]
    stopped_by_cleanup = {departure.worker for departure in facts.once(departures_of) if departure.is_cleanup}
    present = [
        worker
        for worker in consumers
        if facts.records[worker].state == "connected" or worker in stopped_by_cleanup
    ]
    tasks = "the waiting task" if len(waiting) == 1 else f"the {len(waiting):,} waiting tasks"
    if not facts.workers and facts.records:
        yield f"{names(facts.records)} had already disconnected, so RabbitMQ kept {tasks}"
    elif not consumers:
        # With a single queue, its name would add nothing.
        is_ambiguous = len(facts.ledger.routing.queues) > 1 and None not in queues
        queue = queue_names(queues, "or") if is_ambiguous else "the queue"
        yield f"No worker subscribed to {queue}, so RabbitMQ kept {tasks}"
    elif not present:
        yield f"No worker was left to receive {tasks}"
    elif _are_all_full(facts, present, queues):
        yield f"RabbitMQ held back {tasks} because {names(present)} had reached the prefetch limit"


def _are_all_full(facts: RunFacts, workers: list[str], queues: set[str | None]) -> bool:
    """Return True if none of the workers had room for another task from these queues."""
    subscriptions = facts.ledger.routing.subscriptions
    all_workers = facts.ledger.workers
    held: defaultdict[str, Counter[str | None]] = defaultdict(Counter)  # by worker and queue
    for trail in _with_outcome(facts, Outcome.IN_FLIGHT):
        if not (last := trail.deliveries[-1]).acked_early:
            held[all_workers[last.worker]][trail.queue] += 1
    return all(
        worker in subscriptions and _is_full(subscriptions[worker], held[worker], queues)
        for worker in workers
    )


def _is_full(subscription: Subscription, held: Counter[str | None], queues: set[str | None]) -> bool:
    if not subscription.prefetches:
        return 0 < subscription.prefetch <= held.total()
    relevant = [queue for queue in subscription.queues if queue in queues or None in queues]
    return all(0 < subscription.prefetch_of(queue) <= held[queue] for queue in relevant)


def unseen_work(facts: RunFacts) -> Iterator[str]:
    """Yield sentences about workers whose acknowledgements say nothing about their work."""
    handed_over = [delivery for delivery in facts.once(deliveries_of) if delivery.end == Kind.HANDED_OVER]
    if handed_over:
        workers = receivers(facts, handed_over)
        killed = {left.worker for left in notable_departures(facts) if left.action is Action.KILL}
        doubt = "nothing shows whether the work was done"
        if gone := [worker for worker in workers if worker in killed]:
            doubt = f"whatever {names(gone)} hadn't finished is lost, although the lab can't tell how much that was"
        yield (
            f"{names(workers)} used `auto_ack=True`, so RabbitMQ deleted each message as soon as it was delivered,"
            f" and {doubt}"
        )
    # For tasks that take no time, an immediate acknowledgement is what a correct worker sends, too.
    hasty = history_of(facts).early_acks
    if not hasty or not all(task.cost for task in facts.tasks):
        return
    interrupted = hasty.keys() & {
        left.worker for left in notable_departures(facts) if left.kind is Kind.CRASHED
    }
    risk = (
        "the lab can't tell whether any work was lost"
        if interrupted
        else "an ack doesn't prove that the work was done"
    )
    yield f"{names(interrupted or hasty)} appeared to acknowledge tasks without working on them first, so {risk}"


def lucky_acks(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence if tasks were acknowledged before their work was done, but none was lost."""
    early = [delivery for delivery in facts.once(deliveries_of) if delivery.acked_early]
    if not early or facts.counts.lost or any(delivery.result != Kind.FINISHED for delivery in early):
        return
    automatic = [delivery for delivery in early if delivery.mode.auto_ack]
    workers = receivers(facts, automatic or early)
    they = pronouns(workers[0]).they if len(workers) == 1 else "they"
    if automatic:
        habit = "used `auto_ack=True`"
        tasks = f"every task {they} received"
    else:
        habit = "acknowledged tasks before doing the work"
        if early[0].mode.probed:  # a callback may have done part of it
            habit = "acknowledged tasks while the callback still had more to do"
        tasks = f"every task {they} had acknowledged"
    yield f"{names(workers)} {habit}, but nothing was lost because {they} finished {tasks}"
