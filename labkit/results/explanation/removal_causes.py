"""Find out why tasks were lost or dead-lettered, and why they survived a restart."""

from collections import Counter, defaultdict
from collections.abc import Iterator

from labkit.ledger import Kind, Outcome
from labkit.ledger.events import NO_SUCH_QUEUE
from labkit.ledger.routing import QueueSettings
from labkit.results.explanation.departures import rejections_of
from labkit.results.explanation.removal_findings import (
    DeadEnd,
    DroppedByQueue,
    OverDeliveryLimit,
    Removed,
    Survived,
    Unroutable,
)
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
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts

_LIMITS = (Removal.DELIVERY_LIMIT, Removal.QUEUE_LIMIT)
# The removals that go through a queue's dead-letter exchange, if it has one
_DEAD_LETTERING = (Removal.REJECTED, Removal.EXPIRED, *_LIMITS)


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


def unroutable(facts: RunFacts) -> Iterator[Unroutable]:
    """Yield a finding if RabbitMQ dropped tasks because their queue didn't exist."""
    dropped = {event.task_id for event in facts.ledger.events({Kind.RETURNED}) if event.note == NO_SUCH_QUEUE}
    if trails := [trail for trail in facts.once(trails_of) if trail.task_id in dropped]:
        queues = sorted({trail.queue for trail in trails if trail.queue})
        yield Unroutable(words_for(facts, trails), tuple(queues))


def _dead_ends(facts: RunFacts) -> Iterator[DeadEnd]:
    by_dead_end: defaultdict[str, list[Trail]] = defaultdict(list)
    for cause in _DEAD_LETTERING:
        for trail in facts.once(removals_of).get(cause, ()):
            if trail.outcome is Outcome.LOST and trail.settings and trail.settings.dead_end:
                by_dead_end[trail.settings.dead_end].append(trail)
    for dead_end, trails in by_dead_end.items():
        yield DeadEnd(words_for(facts, sorted(trails, key=lambda trail: trail.published)), dead_end)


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
