"""Follow each task from its publication to the end of the run, and decide why it ended where it did."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import Enum, auto
from math import inf

from labkit.ledger import Kind, Outcome
from labkit.ledger.events import QUEUE_GONE
from labkit.ledger.evidence import Evidence
from labkit.ledger.routing import DEFAULT_DELIVERY_LIMIT, QueueSettings
from labkit.ledger.task_states import DISCONNECTS, WAITING
from labkit.ledger.worker_record import Delivery
from labkit.results.explanation.departures import automatic_deliveries, deliveries_of, departures_of
from labkit.results.explanation.wording import TaskWords
from labkit.results.run_facts.facts import RunFacts

_GONE = (Outcome.LOST, Outcome.DEAD_LETTERED, Outcome.UNKNOWN)
_EXITS = (Kind.LOST, Kind.VANISHED, Kind.DEAD_LETTERED, Kind.NACKED)


class Removal(Enum):
    """Why a task left its queue for good without having been finished."""

    AUTO_ACK = auto()
    EARLY_ACK = auto()
    ACK_IN_CALLBACK = auto()
    ACK_AFTER_FAILURE = auto()
    REJECTED = auto()
    REJECTED_TO_EXCHANGE = auto()
    GIVEN_UP = auto()
    MOVED = auto()
    DELIVERY_LIMIT = auto()
    NON_DURABLE_QUEUE = auto()
    TRANSIENT_MESSAGE = auto()
    UNCONFIRMED = auto()
    EXPIRED = auto()
    QUEUE_LIMIT = auto()
    QUEUE_EMPTIED = auto()
    QUEUE_GONE = auto()
    REFUSED = auto()
    UNKNOWN = auto()


@dataclass(eq=False, slots=True)
class Trail:
    """One task's way through the run, in the ledger's time. ``exit`` is the last event that took it out of a queue."""

    task_id: str
    outcome: Outcome
    queue: str | None
    settings: QueueSettings | None
    transient: bool
    times_done: int
    published: float = inf
    times_published: int = 0
    confirmed: bool = False
    deliveries: list[Delivery] = field(default_factory=list)
    exit: Kind | None = None
    exit_time: float = inf
    exit_note: str = ""


def trails_of(facts: RunFacts) -> list[Trail]:
    """Return a trail for each task, by the task's number in the ledger."""
    ledger = facts.ledger
    routing = ledger.routing
    by_id = {}
    for (task_id, outcome), times_done in zip(
        ledger.outcomes().items(), ledger.task_columns()[1], strict=False
    ):
        queue = routing.queue_of.get(task_id)
        settings = routing.queues.get(queue or "")
        by_id[task_id] = Trail(task_id, outcome, queue, settings, task_id in routing.transient, times_done)
    for event in ledger.events({Kind.PUBLISHED, Kind.CONFIRMED, *_EXITS}):
        if (trail := by_id.get(event.task_id or "")) is None:
            continue
        if event.kind is Kind.PUBLISHED:
            trail.published = event.time
            trail.times_published += 1
        elif event.kind is Kind.CONFIRMED:
            trail.confirmed = True
        else:
            trail.exit = event.kind
            trail.exit_time = event.time
            trail.exit_note = event.note or ""
    trails = list(by_id.values())
    for delivery in facts.once(deliveries_of):
        trails[delivery.task].deliveries.append(delivery)
    for task in facts.once(held_until_cleanup):
        trails[task].outcome = Outcome.IN_FLIGHT
    return trails


def any_departures(facts: RunFacts) -> bool:
    """Return False if no worker lost a connection, a channel or a consumer. This is much faster than listing them."""
    return bool(facts.ledger.closures()) or any(facts.ledger.events(set(map(Kind, DISCONNECTS))))


def held_until_cleanup(facts: RunFacts) -> set[int]:
    """Return the numbers of the tasks that only the lab's cleanup put back in their queue.

    There are none if the record says when the cleanup began, because the facts then end before it.
    """
    if facts.ledger.cleanup is not None or not facts.counts.waiting:
        return set()
    if not any(record.state in ("stopped", "reconnecting") for record in facts.records.values()):
        return set()
    places = facts.ledger.task_columns()[0]
    held: set[int] = set()
    for departure in facts.once(departures_of):
        if departure.is_cleanup:
            held.update(delivery.task for delivery in departure.held)
    return {task for task in held if places[task] == WAITING}


def words_for(facts: RunFacts, trails: Iterable[Trail]) -> TaskWords:
    """Return the words that refer to these tasks."""
    labels = [facts.ledger.label(trail.task_id) for trail in trails]
    return TaskWords(labels, named=not facts.unidentified)


def trails_behind(facts: RunFacts, deliveries: Iterable[Delivery]) -> list[Trail]:
    """Return the trails of these deliveries' tasks, each once and in order."""
    trails = facts.once(trails_of)
    return [trails[number] for number in sorted({delivery.task for delivery in deliveries})]


def receivers(facts: RunFacts, deliveries: Iterable[Delivery]) -> list[str]:
    """Return the names of the workers that received these deliveries, each once."""
    workers = facts.ledger.workers
    return [workers[number] for number in sorted({delivery.worker for delivery in deliveries})]


def removals_of(facts: RunFacts) -> dict[Removal, list[Trail]]:
    """Return the tasks that were lost, dead-lettered or unaccounted for, by cause."""
    removals: defaultdict[Removal, list[Trail]] = defaultdict(list)
    for trail in facts.once(trails_of):
        if trail.outcome in _GONE:
            removals[_removal_by_worker(facts, trail) or _removal_by_broker(facts, trail)].append(trail)
    return dict(removals)


def _removal_by_worker(facts: RunFacts, trail: Trail) -> Removal | None:
    if not trail.deliveries:
        return None
    last = trail.deliveries[-1]
    if last.acked_early:
        if last in facts.once(automatic_deliveries):
            return Removal.AUTO_ACK
        return Removal.ACK_IN_CALLBACK if last.mode.probed else Removal.EARLY_ACK
    if last.result == Kind.FAILED and last.end == Kind.ACKNOWLEDGED:
        return Removal.ACK_AFTER_FAILURE
    if last.end == Kind.REJECTED:
        return Removal.REJECTED
    if last.end != Kind.DEAD_LETTERED:
        return None
    if trail.outcome is Outcome.LOST and trail.settings and trail.settings.dead_end:
        return Removal.REJECTED
    # Nothing shows why a program passed a message on.
    if trail.exit_note and (last.mode.probed or last.mode.evidence is not Evidence.WORK):
        return Removal.MOVED
    # Only a tap tells a rejection from a copy that the worker published to a dead-letter queue.
    is_copy = trail.exit_note or (last.result and not last.mode.probed)
    return Removal.GIVEN_UP if is_copy else Removal.REJECTED_TO_EXCHANGE


def _removal_by_broker(facts: RunFacts, trail: Trail) -> Removal:
    if trail.exit is Kind.NACKED:
        return Removal.REFUSED
    if trail.exit_note.endswith((" was purged", " was deleted")):
        return Removal.QUEUE_EMPTIED
    settings = trail.settings
    expiry = trail.published + facts.ledger.routing.ttl_of.get(trail.task_id, inf)
    is_fragile = trail.transient or (settings is not None and not settings.durable)
    if expiry <= trail.exit_time < inf and not (
        is_fragile and _outage_between(facts, trail.published, expiry)
    ):
        return Removal.EXPIRED
    if settings is None:
        return Removal.UNKNOWN
    returns = sum(
        delivery.end == Kind.REQUEUED or delivery.end in DISCONNECTS for delivery in trail.deliveries
    )
    if settings.type == "quorum" and returns == delivery_limit(settings) + 1:
        return Removal.DELIVERY_LIMIT
    last_seen = trail.deliveries[-1].delivered if trail.deliveries else trail.published
    had_outage = _outage_between(facts, last_seen, trail.exit_time)
    if trail.exit_note == QUEUE_GONE and (settings.durable or not had_outage):
        return Removal.QUEUE_GONE
    if settings.drops_by:
        return Removal.QUEUE_LIMIT
    if trail.outcome is Outcome.DEAD_LETTERED or not had_outage:
        return Removal.UNKNOWN
    if not settings.durable:
        return Removal.NON_DURABLE_QUEUE
    if trail.transient and settings.type == "classic":
        return Removal.TRANSIENT_MESSAGE
    return Removal.UNKNOWN if trail.confirmed else Removal.UNCONFIRMED


def delivery_limit(settings: QueueSettings) -> int:
    """Return how often a quorum queue redelivers a message."""
    return DEFAULT_DELIVERY_LIMIT if settings.delivery_limit is None else settings.delivery_limit


def _outage_times(facts: RunFacts) -> list[float]:
    # Clients notice an outage at slightly different times, so its middle separates before from after.
    return [(down + up) / 2 for down, up in facts.ledger.downtimes()]


def _outage_between(facts: RunFacts, start: float, end: float) -> bool:
    return any(start < time <= end for time in facts.once(_outage_times))


def survivors_of(facts: RunFacts) -> list[Trail]:
    """Return the tasks that were published before the broker went down, and that it still had afterward."""
    # Only the depths that are read after the cleanup show that a task that should be waiting is really there.
    waiting_is_checked = bool(facts.ledger.depths or facts.ledger.cleanup) and facts.counts.adds_up
    survivors = []
    for trail in facts.once(trails_of):
        last_seen = trail.deliveries[-1].delivered if trail.deliveries else -inf
        if trail.outcome is Outcome.WAITING and waiting_is_checked:
            last_seen = inf
        if _outage_between(facts, trail.published, last_seen):
            survivors.append(trail)
    return survivors
