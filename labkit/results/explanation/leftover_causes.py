"""Find out why tasks were still unacknowledged or waiting at the end, or why the lab can't tell their fate."""

from collections import Counter, defaultdict
from collections.abc import Iterator

from labkit.ledger import Kind, Outcome
from labkit.ledger.lab_actions import Action
from labkit.ledger.notices import has_crashed
from labkit.ledger.worker_record import Delivery
from labkit.results.explanation.departures import automatic_deliveries, deliveries_of, departures_of
from labkit.results.explanation.disturbances import notable_departures
from labkit.results.explanation.leftover_findings import (
    EarlyAck,
    HandedOver,
    HastyAcks,
    HeldBack,
    Incomplete,
    LuckyAcks,
    NoConsumer,
    StillHeld,
    Unidentified,
    Unsubscribed,
    WaitingElsewhere,
)
from labkit.results.explanation.trails import Trail, receivers, trails_behind, trails_of
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import history_of
from labkit.results.run_facts.worker_windows import is_full, limits_of


def _with_outcome(facts: RunFacts, outcome: Outcome) -> list[Trail]:
    return [trail for trail in facts.once(trails_of) if trail.outcome is outcome]


def missing_acks(facts: RunFacts) -> Iterator[StillHeld]:
    """Yield a finding if workers still held messages at the end."""
    held = [trail.deliveries[-1] for trail in _with_outcome(facts, Outcome.IN_FLIGHT)]
    held = [delivery for delivery in held if not delivery.acked_early]
    if held:
        yield StillHeld(tuple(receivers(facts, held)), len(held))


def _consumed_queues(facts: RunFacts) -> set[str]:
    """Return the queues that the workers have used, or none if that isn't known for all of them."""
    subscriptions = facts.ledger.routing.subscriptions
    if not facts.workers or not subscriptions.keys() >= set(facts.workers):
        return set()
    # A worker's subscription doesn't include the queues that it has left.
    earlier = {trail.queue for trail in facts.once(trails_of) if trail.deliveries and trail.queue}
    return earlier.union(*(subscriptions[worker].queues for worker in facts.workers))


def _is_elsewhere(facts: RunFacts, trail: Trail) -> bool:
    """Return True if a task was published to a queue that none of the workers subscribed to."""
    consumed = facts.once(_consumed_queues)
    return bool(consumed and trail.queue and not trail.deliveries) and trail.queue not in consumed


def other_queues(facts: RunFacts) -> Iterator[WaitingElsewhere]:
    """Yield a finding if tasks were waiting in a different queue than the workers'."""
    if waiting := [trail for trail in _with_outcome(facts, Outcome.WAITING) if _is_elsewhere(facts, trail)]:
        queues = sorted({trail.queue for trail in waiting if trail.queue})
        consumed = sorted(facts.once(_consumed_queues))
        yield WaitingElsewhere(len(waiting), tuple(queues), tuple(facts.workers), tuple(consumed))


def backlog(facts: RunFacts) -> Iterator[Finding]:
    """Yield why tasks were still in the workers' queues at the end, if the record shows it."""
    waiting = [trail for trail in _with_outcome(facts, Outcome.WAITING) if not _is_elsewhere(facts, trail)]
    if not waiting or any(action.what is Action.END_LOOP for action in facts.ledger.actions):
        return
    queues = {trail.queue for trail in waiting}
    stopped_by_cleanup = {departure.worker for departure in facts.once(departures_of) if departure.is_cleanup}
    consumers = []
    unsubscribed = []
    for worker in facts.workers:
        if facts.records[worker].state != "connected" and worker not in stopped_by_cleanup:
            continue
        if _has_unsubscribed(facts, worker, queues):
            unsubscribed.append(worker)
        elif _may_consume(facts, worker, queues):
            consumers.append(worker)
    if consumers:
        if _are_all_full(facts, consumers, queues):
            yield HeldBack(len(waiting), tuple(consumers))
    elif unsubscribed:
        yield Unsubscribed(len(waiting), tuple(unsubscribed))
    else:
        yield NoConsumer(len(waiting), had_workers=bool(facts.records))


def _has_unsubscribed(facts: RunFacts, worker: str, queues: set[str | None]) -> bool:
    """Return True if a worker once had a consumer on one of these queues, and had none at the end."""
    had_consumer = False
    has_consumer = False
    for limits in limits_of(facts, worker):
        has_consumer = any(consumer.queue in queues or None in queues for consumer in limits.consumers)
        had_consumer = had_consumer or has_consumer
    return had_consumer and not has_consumer


def _may_consume(facts: RunFacts, worker: str, queues: set[str | None]) -> bool:
    """Return False if a worker is known to use none of these queues. None is a queue that the record doesn't name."""
    subscription = facts.ledger.routing.subscriptions.get(worker)
    return subscription is None or None in queues or not queues.isdisjoint(subscription.queues)


def _are_all_full(facts: RunFacts, workers: list[str], queues: set[str | None]) -> bool:
    """Return True if none of the workers had room for another task from these queues."""
    all_workers = facts.ledger.workers
    held: defaultdict[str, Counter[str | None]] = defaultdict(Counter)  # by worker and queue
    for trail in _with_outcome(facts, Outcome.IN_FLIGHT):
        if not (last := trail.deliveries[-1]).acked_early:
            held[all_workers[last.worker]][trail.queue] += 1
    return all(is_full(facts, worker, held[worker], queues) for worker in workers)


def caveats(facts: RunFacts) -> list[Finding]:
    """Return the findings that limit what the rest of an explanation means, and so are never left out."""
    findings: list[Finding] = [*_handed_over(facts), *_hasty_acks(facts)]
    if facts.unidentified:
        findings.append(Unidentified())
    if facts.counts.problems:
        findings.append(Incomplete(facts.counts.problems[0]))
    return findings


def _handed_over(facts: RunFacts) -> Iterator[HandedOver]:
    deliveries = [delivery for delivery in facts.once(deliveries_of) if delivery.end == Kind.HANDED_OVER]
    if deliveries:
        workers = receivers(facts, deliveries)
        killed = {left.worker for left in notable_departures(facts) if left.action is Action.KILL}
        killed |= {worker for worker in workers if has_crashed(facts.ledger.notices, worker)}
        yield HandedOver(tuple(workers), len(deliveries), tuple(sorted(killed.intersection(workers))))


def _hasty_acks(facts: RunFacts) -> Iterator[HastyAcks]:
    hasty = history_of(facts).early_acks
    # For tasks that take no time, an immediate acknowledgement is what a correct worker sends, too.
    if hasty and all(task.cost for task in facts.tasks):
        crashed = hasty.keys() & {
            left.worker for left in notable_departures(facts) if left.kind is Kind.CRASHED
        }
        yield HastyAcks(tuple(sorted(crashed or hasty)), bool(crashed))


def lucky_acks(facts: RunFacts) -> Iterator[LuckyAcks]:
    """Yield a finding if tasks were acknowledged before their work was done, but none was lost."""
    early = [delivery for delivery in facts.once(deliveries_of) if delivery.acked_early]
    if not early or facts.counts.lost or any(delivery.result != Kind.FINISHED for delivery in early):
        return
    by_habit: defaultdict[EarlyAck, list[Delivery]] = defaultdict(list)
    for delivery in early:
        by_habit[_habit(facts, delivery)].append(delivery)
    how = next(habit for habit in EarlyAck if habit in by_habit)
    deliveries = by_habit[how]
    yield LuckyAcks(tuple(receivers(facts, deliveries)), len(trails_behind(facts, deliveries)), how)


def _habit(facts: RunFacts, delivery: Delivery) -> EarlyAck:
    if delivery in facts.once(automatic_deliveries):
        return EarlyAck.AUTOMATIC
    return EarlyAck.IN_CALLBACK if delivery.mode.probed else EarlyAck.BEFORE_WORK
