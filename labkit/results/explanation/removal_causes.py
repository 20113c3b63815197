"""Say why tasks were lost or dead-lettered, and why they survived a restart."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from labkit.base.words import plural
from labkit.ledger import Kind, Outcome
from labkit.ledger.events import NO_SUCH_QUEUE
from labkit.ledger.routing import QueueSettings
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
from labkit.results.explanation.wording import all_of, as_plain_text, names, queue_names, sentence_case, times
from labkit.results.facts import RunFacts

_SENTENCES = {
    Removal.AUTO_ACK: (
        "{who} had set `auto_ack=True`, so RabbitMQ deleted each message as soon as it was delivered and had no copy"
        " of {unfinished}"
    ),
    Removal.EARLY_ACK: (
        "{who} acknowledged {tasks} before the work was done, so RabbitMQ had already deleted the {tasks.messages}"
        " and couldn't redeliver {tasks.it}"
    ),
    Removal.ACK_AFTER_FAILURE: (
        "{tasks.subject} failed, but {who} acknowledged {tasks.it} anyway, so RabbitMQ deleted {tasks.it} as if"
        " {tasks.they} had succeeded"
    ),
    Removal.REJECTED: "{who} rejected {tasks} with `requeue=False`, so RabbitMQ discarded {tasks.it}",
    Removal.REJECTED_TO_EXCHANGE: (
        "{who} rejected {tasks} with `requeue=False`, so RabbitMQ passed {tasks.it} to the queue's dead-letter"
        " exchange"
    ),
    Removal.GIVEN_UP: "{tasks.subject} {tasks.was} dead-lettered because {who} gave up on {tasks.it}",
    Removal.NON_DURABLE_QUEUE: ("The queue wasn't durable, so the restart deleted it, along with {tasks}"),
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
# The removals that go through a queue's dead-letter exchange, if it has one
_DEAD_LETTERING = (
    Removal.REJECTED,
    Removal.DELIVERY_LIMIT,
    Removal.EXPIRED,
    Removal.QUEUE_LIMIT,
)


def removals(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence for each cause that removed tasks, starting with the known cause that removed the most."""
    by_cause = facts.once(removals_of)
    yield from _dead_ends(facts)
    for cause in sorted(by_cause, key=lambda cause: (cause is Removal.UNKNOWN, -len(by_cause[cause]))):
        trails = by_cause[cause]
        if cause not in _SENTENCES:
            yield from _limits(facts, cause, trails)
            continue
        last_deliveries = [trail.deliveries[-1] for trail in trails if trail.deliveries]
        tasks = words_for(facts, trails)
        yield sentence_case(
            _SENTENCES[cause].format(
                who=names(receivers(facts, last_deliveries)),
                tasks=tasks,
                unfinished=tasks.choose("the unfinished task", f"the {len(trails):,} unfinished tasks"),
            )
        )


def unroutable(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the tasks that RabbitMQ dropped because their queue didn't exist."""
    dropped = {event.task_id for event in facts.ledger.events({Kind.RETURNED}) if event.note == NO_SUCH_QUEUE}
    if trails := [trail for trail in facts.once(trails_of) if trail.task_id in dropped]:
        tasks = words_for(facts, trails)
        yield (
            f"There was no queue named {queue_names((trail.queue for trail in trails), 'or')}, so RabbitMQ dropped"
            f" {tasks} as unroutable"
        )


def _dead_ends(facts: RunFacts) -> Iterator[str]:
    by_dead_end: defaultdict[str, list[Trail]] = defaultdict(list)
    for cause in _DEAD_LETTERING:
        for trail in facts.once(removals_of).get(cause, ()):
            if trail.outcome is Outcome.LOST and trail.settings and trail.settings.dead_end:
                by_dead_end[trail.settings.dead_end].append(trail)
    for dead_end, trails in by_dead_end.items():
        tasks = words_for(facts, sorted(trails, key=lambda trail: trail.published))
        yield f"{tasks.subject} {tasks.was} lost because {as_plain_text(dead_end)}"


def _limits(facts: RunFacts, cause: Removal, trails: list[Trail]) -> Iterator[str]:
    groups: defaultdict[tuple[QueueSettings, Outcome], list[Trail]] = defaultdict(list)
    for trail in trails:
        groups[trail.settings or QueueSettings(), trail.outcome].append(trail)
    for (settings, outcome), group in groups.items():
        tasks = words_for(facts, group)
        if cause is Removal.QUEUE_LIMIT:
            setting = as_plain_text(settings.drops_by)
            yield f"{tasks.subject} disappeared from a queue whose `{setting}` setting lets RabbitMQ remove messages"
            continue
        limit = delivery_limit(settings)
        which = "default delivery limit" if settings.delivery_limit is None else "delivery limit"
        verb = {Outcome.DEAD_LETTERED: "dead-lettered", Outcome.LOST: "discarded"}.get(outcome, "removed")
        failed = all(delivery.result == Kind.FAILED for trail in group for delivery in trail.deliveries)
        how = "failed and went back to the queue" if failed else "went back to the queue"
        yield (
            f"{tasks.subject} {how} {times(limit + 1)}{tasks.choose('', ' each')}, exceeding the {which} of {limit:,},"
            f" so RabbitMQ {verb} {tasks.it}"
        )


def survivals(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence for each reason why tasks survived an outage."""
    reasons: defaultdict[str, list[Trail]] = defaultdict(list)
    for trail in survivors_of(facts):
        if trail.settings is None:
            continue
        if trail.settings.type == "quorum":
            reasons["a quorum queue writes every message to disk, whether or not it's persistent"].append(
                trail
            )
        elif trail.settings.durable and not trail.transient:
            reasons["{tasks.they} {tasks.was} persistent and the queue was durable"].append(trail)
    for reason, trails in reasons.items():
        messages = plural(len(trails), "message")
        if len(trails) == facts.counts.total:
            messages = sentence_case(all_of(len(trails), "message"))
        yield f"{messages} survived the restart because {reason.format(tasks=words_for(facts, trails))}"
