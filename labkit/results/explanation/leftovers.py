"""Explain why tasks were still unacknowledged or waiting at the end, or why the lab can't tell their fate."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum

from labkit.base.words import plural
from labkit.ledger import Kind, Outcome
from labkit.ledger.lab_actions import Action
from labkit.ledger.notices import has_crashed
from labkit.ledger.worker_record import Delivery
from labkit.results.explanation.departures import automatic_deliveries, deliveries_of, departures_of
from labkit.results.explanation.disturbances import notable_departures
from labkit.results.explanation.trails import Trail, receivers, trails_behind, trails_of
from labkit.results.explanation.wording import as_plain_text, names, queue_names
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import history_of
from labkit.results.run_facts.worker_windows import is_full, limits_of


def missing_acks(facts: RunFacts) -> Iterator[StillHeld]:
    held = [trail.deliveries[-1] for trail in _with_outcome(facts, Outcome.IN_FLIGHT)]
    held = [delivery for delivery in held if not delivery.acked_early]
    if held:
        yield StillHeld(tuple(receivers(facts, held)), len(held))


@dataclass(frozen=True)
class StillHeld(Finding):
    """Workers hadn't acknowledged this many messages when the run ended."""

    workers: tuple[str, ...]
    messages: int

    def text(self) -> str:
        messages = plural(self.messages, "message")
        if len(self.workers) > 1:
            messages = f"a total of {messages}"
        return (
            f"{names(self.workers)} still held {messages} at the end, because RabbitMQ keeps"
            " waiting for an ack until the worker disconnects or any applicable consumer timeout expires"
        )


def other_queues(facts: RunFacts) -> Iterator[WaitingElsewhere]:
    if waiting := [trail for trail in _with_outcome(facts, Outcome.WAITING) if _is_elsewhere(facts, trail)]:
        queues = sorted({trail.queue for trail in waiting if trail.queue})
        consumed = sorted(facts.once(_consumed_queues))
        yield WaitingElsewhere(len(waiting), tuple(queues), tuple(facts.workers), tuple(consumed))


@dataclass(frozen=True)
class WaitingElsewhere(Finding):
    """This many tasks are waiting in ``queues``, and the workers used only the ``consumed`` ones."""

    tasks: int
    queues: tuple[str, ...]
    workers: tuple[str, ...]
    consumed: tuple[str, ...]

    def text(self) -> str:
        return (
            f"{plural(self.tasks, 'task is', 'tasks are')} waiting in {queue_names(self.queues)}, but"
            f" {names(self.workers)} consumed from {queue_names(self.consumed)}"
        )


def _is_elsewhere(facts: RunFacts, trail: Trail) -> bool:
    """Return True if a task was published to a queue that none of the workers subscribed to."""
    consumed = facts.once(_consumed_queues)
    return bool(consumed and trail.queue and not trail.deliveries) and trail.queue not in consumed


def _consumed_queues(facts: RunFacts) -> set[str]:
    """Return the queues that the workers have used, or none if that isn't known for all of them."""
    subscriptions = facts.ledger.routing.subscriptions
    if not facts.workers or not subscriptions.keys() >= set(facts.workers):
        return set()
    # A worker's subscription doesn't include the queues that it has left.
    earlier = {trail.queue for trail in facts.once(trails_of) if trail.deliveries and trail.queue}
    return earlier.union(*(subscriptions[worker].queues for worker in facts.workers))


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


@dataclass(frozen=True)
class HeldBack(Finding):
    """This many tasks are waiting, and none of the workers on their queues had room for another one."""

    tasks: int
    workers: tuple[str, ...]

    def text(self) -> str:
        return (
            f"RabbitMQ held back {_waiting(self.tasks)} because {names(self.workers)} had reached the prefetch"
            " limit"
        )


@dataclass(frozen=True)
class Unsubscribed(Finding):
    """This many tasks are waiting, and the workers that used to consume from their queues are still connected."""

    tasks: int
    workers: tuple[str, ...]

    def text(self) -> str:
        return f"{names(self.workers)} no longer had a consumer on the queue, so RabbitMQ kept {_waiting(self.tasks)}"


@dataclass(frozen=True)
class NoConsumer(Finding):
    """This many tasks are waiting, and no worker was consuming from their queues at the end."""

    tasks: int
    had_workers: bool

    def text(self) -> str:
        if self.had_workers:
            return f"No worker was left to receive {_waiting(self.tasks)}"
        return f"No worker subscribed to the queue, so RabbitMQ kept {_waiting(self.tasks)}"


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


@dataclass(frozen=True)
class Unidentified(Finding):
    """The lab knows how many tasks left their queue, but not which."""

    def text(self) -> str:
        return (
            "RabbitMQ reports only how many messages are left, so the lab can't tell which ones, and its tables and"
            " pictures show the likeliest"
        )


@dataclass(frozen=True)
class Incomplete(Finding):
    """The record doesn't add up, and this is the first of its problems."""

    problem: str

    def text(self) -> str:
        return f"These numbers may be incomplete, because {as_plain_text(self.problem).rstrip('.')}"


def _handed_over(facts: RunFacts) -> Iterator[HandedOver]:
    deliveries = [delivery for delivery in facts.once(deliveries_of) if delivery.end == Kind.HANDED_OVER]
    if deliveries:
        workers = receivers(facts, deliveries)
        killed = {left.worker for left in notable_departures(facts) if left.action is Action.KILL}
        killed |= {worker for worker in workers if has_crashed(facts.ledger.notices, worker)}
        yield HandedOver(tuple(workers), len(deliveries), tuple(sorted(killed.intersection(workers))))


@dataclass(frozen=True)
class HandedOver(Finding):
    """Workers whose work the lab can't see received this many messages with automatic acknowledgement."""

    workers: tuple[str, ...]
    messages: int
    killed: tuple[str, ...] = ()

    def text(self) -> str:
        doubt = "nothing shows whether the work was done"
        if self.killed:
            doubt = f"the lab can't tell whether {names(self.killed)} left any work unfinished"
        return (
            f"{names(self.workers)} received {plural(self.messages, 'message')} with `auto_ack=True`, so RabbitMQ"
            f" deleted {_them(self.messages)} on delivery, and {doubt}"
        )


def _hasty_acks(facts: RunFacts) -> Iterator[HastyAcks]:
    hasty = history_of(facts).early_acks
    # For tasks that take no time, an immediate acknowledgement is what a correct worker sends, too.
    if hasty and all(task.cost for task in facts.tasks):
        crashed = hasty.keys() & {
            left.worker for left in notable_departures(facts) if left.kind is Kind.CRASHED
        }
        yield HastyAcks(tuple(sorted(crashed or hasty)), bool(crashed))


@dataclass(frozen=True)
class HastyAcks(Finding):
    """Workers whose work the lab can't see acknowledged tasks right after their delivery, and may have crashed."""

    workers: tuple[str, ...]
    crashed: bool = False

    def text(self) -> str:
        risk = "an ack doesn't prove that the work was done"
        if self.crashed:
            risk = "the lab can't tell whether any work was lost"
        return f"{names(self.workers)} acknowledged tasks almost as soon as they arrived, so {risk}"


def lucky_acks(facts: RunFacts) -> Iterator[LuckyAcks]:
    early = [delivery for delivery in facts.once(deliveries_of) if delivery.acked_early]
    if not early or facts.counts.lost or any(delivery.result != Kind.FINISHED for delivery in early):
        return
    by_habit: defaultdict[EarlyAck, list[Delivery]] = defaultdict(list)
    for delivery in early:
        by_habit[_habit(facts, delivery)].append(delivery)
    how = next(habit for habit in EarlyAck if habit in by_habit)
    deliveries = by_habit[how]
    yield LuckyAcks(tuple(receivers(facts, deliveries)), len(trails_behind(facts, deliveries)), how)


@dataclass(frozen=True)
class LuckyAcks(Finding):
    """Workers acknowledged this many tasks early, and finished all of them."""

    workers: tuple[str, ...]
    tasks: int
    how: EarlyAck

    def text(self) -> str:
        habit = self.how.value.format(tasks=plural(self.tasks, "task"))
        return f"{names(self.workers)} {habit} but finished {_them(self.tasks)}, so nothing was lost"


class EarlyAck(Enum):
    """How a task was acknowledged before its work had ended."""

    AUTOMATIC = "used `auto_ack=True` for {tasks}"
    BEFORE_WORK = "acknowledged {tasks} before doing the work"
    # A callback may have done part of the work, or all that matters.
    IN_CALLBACK = "acknowledged {tasks} before the end of the callback"


def _habit(facts: RunFacts, delivery: Delivery) -> EarlyAck:
    if delivery in facts.once(automatic_deliveries):
        return EarlyAck.AUTOMATIC
    return EarlyAck.IN_CALLBACK if delivery.mode.probed else EarlyAck.BEFORE_WORK


def _with_outcome(facts: RunFacts, outcome: Outcome) -> list[Trail]:
    return [trail for trail in facts.once(trails_of) if trail.outcome is outcome]


def _waiting(count: int) -> str:
    return "the waiting task" if count == 1 else f"the {count:,} waiting tasks"


def _them(count: int) -> str:
    return "it" if count == 1 else "them"
