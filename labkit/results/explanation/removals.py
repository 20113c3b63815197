"""Explain why tasks were lost or dead-lettered, and why they survived a restart."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from labkit.base.words import listed, plural
from labkit.ledger import Kind, Outcome
from labkit.ledger.events import NO_SUCH_QUEUE
from labkit.ledger.routing import QueueSettings
from labkit.results.explanation.departures import rejections_of
from labkit.results.explanation.trails import (
    Removal,
    Trail,
    delivery_limit,
    receivers,
    removals_of,
    survivors_of,
    trails_of,
    words_for,
)
from labkit.results.explanation.wording import TaskWords, all_of, as_plain_text, names, queue_names, times
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts

_LIMITS = (Removal.DELIVERY_LIMIT, Removal.QUEUE_LIMIT)
# The removals that go through a queue's dead-letter exchange, if it has one
_DEAD_LETTERING = (Removal.REJECTED, Removal.EXPIRED, *_LIMITS)
_LIMIT_VERBS = {Outcome.DEAD_LETTERED: "dead-lettered", Outcome.LOST: "discarded"}


def removals(facts: RunFacts) -> Iterator[Finding]:
    """Yield each cause that removed tasks, starting with the known cause that removed the most."""
    by_cause = facts.once(removals_of)
    yield from _dead_ends(facts)
    for cause in sorted(by_cause, key=lambda cause: (cause is Removal.UNKNOWN, -len(by_cause[cause]))):
        trails = by_cause[cause]
        if cause in _LIMITS:
            yield from _limits(facts, cause, trails)
        else:
            last_deliveries = [trail.deliveries[-1] for trail in trails if trail.deliveries]
            yield Removed(cause, words_for(facts, trails), tuple(receivers(facts, last_deliveries)))


@dataclass(frozen=True)
class Removed(Finding):
    """Tasks left their queue unfinished, for a cause other than one of its limits. ``workers`` received them last."""

    cause: Removal
    tasks: TaskWords
    workers: tuple[str, ...] = ()

    def text(self) -> str:
        unfinished = self.tasks.choose("the unfinished task", f"the {self.tasks.count:,} unfinished tasks")
        return _SENTENCES[self.cause].format(who=names(self.workers), tasks=self.tasks, unfinished=unfinished)


_SENTENCES = {
    Removal.AUTO_ACK: (
        "{who} had set `auto_ack=True`, so RabbitMQ deleted each message as soon as it was delivered and had no copy"
        " of {unfinished}"
    ),
    Removal.EARLY_ACK: (
        "{who} acknowledged {tasks} before the work was done, so RabbitMQ had already deleted the {tasks.messages}"
        " and couldn't redeliver {tasks.it}"
    ),
    # The rest of a callback may not be part of the work.
    Removal.ACK_IN_CALLBACK: (
        "{who} acknowledged {tasks} but didn't finish the callback, so the lab counts {tasks.it} as lost: RabbitMQ"
        " had already deleted the {tasks.messages}"
    ),
    Removal.ACK_AFTER_FAILURE: (
        "{tasks.subject} failed, but {who} acknowledged {tasks.it}, so RabbitMQ deleted {tasks.it} as if"
        " {tasks.they} had succeeded"
    ),
    Removal.REJECTED: "{who} rejected {tasks} with `requeue=False`, so RabbitMQ discarded {tasks.it}",
    Removal.REJECTED_TO_EXCHANGE: (
        "{who} rejected {tasks} with `requeue=False`, so RabbitMQ passed {tasks.it} to the queue's dead-letter"
        " exchange"
    ),
    Removal.GIVEN_UP: "{tasks.subject} {tasks.was} dead-lettered because {who} gave up on {tasks.it}",
    Removal.MOVED: "{who} republished {tasks} to another queue, which the lab counts as dead-lettering",
    Removal.NON_DURABLE_QUEUE: "The queue wasn't durable, so the restart deleted it, along with {tasks}",
    Removal.TRANSIENT_MESSAGE: (
        "The queue was durable, but {tasks} had been published without the `delivery_mode=2` property, and a"
        " classic queue discards such transient messages in a restart"
    ),
    Removal.UNCONFIRMED: (
        "RabbitMQ hadn't confirmed {tasks} when it went down, so there was no guarantee that {tasks.they} had reached"
        " the disk"
    ),
    Removal.EXPIRED: (
        "{tasks.subject} had an `expiration`, and RabbitMQ removes a message that is still in the queue when that"
        " time is up, even if it's persistent"
    ),
    Removal.QUEUE_EMPTIED: "A client purged or deleted the queue that held {tasks}",
    Removal.QUEUE_GONE: "The queue for {tasks} no longer existed at the end of the run",
    Removal.REFUSED: "RabbitMQ didn't accept {tasks} from the producer",
    Removal.UNKNOWN: "The lab can't tell why {tasks} left the queue",
}


def _dead_ends(facts: RunFacts) -> Iterator[DeadEnd]:
    by_dead_end: defaultdict[str, list[Trail]] = defaultdict(list)
    for cause in _DEAD_LETTERING:
        for trail in facts.once(removals_of).get(cause, ()):
            if trail.outcome is Outcome.LOST and trail.settings and trail.settings.dead_end:
                by_dead_end[trail.settings.dead_end].append(trail)
    for dead_end, trails in by_dead_end.items():
        yield DeadEnd(words_for(facts, sorted(trails, key=lambda trail: trail.published)), dead_end)


@dataclass(frozen=True)
class DeadEnd(Finding):
    """Tasks were dead-lettered but reached no queue, for the ``reason`` that the record gives."""

    tasks: TaskWords
    reason: str

    def text(self) -> str:
        return f"{self.tasks.subject} {self.tasks.was} lost because {as_plain_text(self.reason)}"


def _limits(facts: RunFacts, cause: Removal, trails: list[Trail]) -> Iterator[Finding]:
    groups: defaultdict[tuple[QueueSettings, Outcome], list[Trail]] = defaultdict(list)
    for trail in trails:
        groups[trail.settings or QueueSettings(), trail.outcome].append(trail)
    for (settings, outcome), group in groups.items():
        tasks = words_for(facts, group)
        if cause is Removal.QUEUE_LIMIT:
            yield DroppedByQueue(tasks, tuple(settings.drops_by.split()))
            continue
        limit = delivery_limit(settings)
        yield OverDeliveryLimit(
            tasks,
            returns=limit + 1,
            limit=limit,
            outcome=outcome,
            is_default=settings.delivery_limit is None,
            always_rejected=all(facts.once(rejections_of).issuperset(trail.deliveries) for trail in group),
        )


@dataclass(frozen=True)
class DroppedByQueue(Finding):
    """Tasks disappeared from a queue that has these ``settings``, such as "max-length"."""

    tasks: TaskWords
    settings: tuple[str, ...]

    def text(self) -> str:
        settings = listed([f"`{as_plain_text(setting)}`" for setting in self.settings])
        lets = "setting lets" if len(self.settings) == 1 else "settings let"
        return (
            f"{self.tasks.subject} disappeared from a queue whose {settings} {lets} RabbitMQ remove messages"
        )


@dataclass(frozen=True)
class OverDeliveryLimit(Finding):
    """Each of these tasks was rejected or abandoned ``returns`` times, which is more than its ``limit``."""

    tasks: TaskWords
    returns: int
    limit: int
    outcome: Outcome
    is_default: bool = False
    always_rejected: bool = False

    def text(self) -> str:
        tasks = self.tasks
        how = f"{tasks.was} {'rejected' if self.always_rejected else 'delivered'}"
        which = "default delivery limit" if self.is_default else "delivery limit"
        return (
            f"{tasks.subject} {how} {times(self.returns)}{tasks.choose('', ' each')}, exceeding the {which} of"
            f" {self.limit:,}, so RabbitMQ {_LIMIT_VERBS.get(self.outcome, 'removed')} {tasks.it}"
        )


def unroutable(facts: RunFacts) -> Iterator[Unroutable]:
    dropped = {event.task_id for event in facts.ledger.events({Kind.RETURNED}) if event.note == NO_SUCH_QUEUE}
    if trails := [trail for trail in facts.once(trails_of) if trail.task_id in dropped]:
        queues = sorted({trail.queue for trail in trails if trail.queue})
        yield Unroutable(words_for(facts, trails), tuple(queues))


@dataclass(frozen=True)
class Unroutable(Finding):
    """Tasks were published to queues that didn't exist."""

    tasks: TaskWords
    queues: tuple[str, ...]

    def text(self) -> str:
        queues = queue_names(self.queues, "or")
        return f"There was no queue named {queues}, so RabbitMQ dropped {self.tasks} as unroutable"


def survivals(facts: RunFacts) -> Iterator[Survived]:
    """Yield a finding for each reason why tasks survived an outage."""
    by_reason: Counter[bool] = Counter()
    for trail in survivors_of(facts):
        if trail.settings is None:
            continue
        in_quorum_queue = trail.settings.type == "quorum"
        if in_quorum_queue or (trail.settings.durable and not trail.transient):
            by_reason[in_quorum_queue] += 1
    for in_quorum_queue, count in by_reason.items():
        yield Survived(count, facts.counts.total, in_quorum_queue)


@dataclass(frozen=True)
class Survived(Finding):
    """This many of the run's ``total`` messages outlasted an outage, in a quorum queue or else a durable one."""

    messages: int
    total: int
    in_quorum_queue: bool

    def text(self) -> str:
        messages = plural(self.messages, "message")
        if self.messages == self.total:
            messages = all_of(self.messages, "message")
        reason = f"{'it was' if self.messages == 1 else 'they were'} persistent and the queue was durable"
        if self.in_quorum_queue:
            reason = "a quorum queue writes every message to disk, whether or not it's persistent"
        return f"{messages} survived the restart because {reason}"
