"""Find out how each worker's connections ended, whether the lab had a hand in it, and what the worker was holding."""

from bisect import bisect_left
from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from operator import attrgetter

from labkit.ledger import Kind
from labkit.ledger.connections import Closure, Disconnect
from labkit.ledger.interventions import Intervention
from labkit.ledger.lab_actions import Action
from labkit.ledger.task_states import DISCONNECTS
from labkit.ledger.worker_record import Delivery
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import OUTAGE_MARGIN, is_scale_down

# Seconds between a closure, the requeuing that it causes, and the end of the connection
CLOSING_TIME = 1.0
# What a tap notes at the end of a connection, which is all that a run without recorded actions has
_TAP_NOTES = {"cut at the tap": Action.CUT, "closed at the tap": Action.DISCONNECT}
_CLEANUP_NOTES = ("the run is over", "the tap was closed")


@dataclass(eq=False)
class Departure:
    """The end of one of a worker's connections, or a channel or consumer that the broker took from it.

    Attributes:
        worker: The worker's name.
        time: The ledger's time.
        kind: CRASHED, STOPPED or DISCONNECTED, or None if the connection stayed open.
        action: What the lab did to cause it, if anything.
        closure: What the broker closed, if anything.
        dropped_ack: True if the lab had dropped an acknowledgement on this connection.
        in_outage: True if the broker went down at that time.
        is_cleanup: True if the lab stopped the worker because the run was over.
        is_scale_down: True if the run's scaler removed the worker.
        held: The deliveries that the worker lost.
    """

    worker: str
    time: float
    kind: Kind | None
    action: Action | None = None
    closure: Closure | None = None
    dropped_ack: bool = False
    in_outage: bool = False
    is_cleanup: bool = False
    is_scale_down: bool = False
    held: list[Delivery] = field(default_factory=list)


def deliveries_of(facts: RunFacts) -> list[Delivery]:
    """Return every delivery, oldest first. Call this through ``facts.once``, so that all callers share them."""
    return facts.ledger.deliveries()


def rejections_of(facts: RunFacts) -> set[Delivery]:
    """Return the deliveries that their workers rejected with ``requeue=True``. Other requeues have a note."""
    ledger = facts.ledger
    events = ledger.events({Kind.REQUEUED})
    rejected = {(event.task_id, event.worker, event.time) for event in events if not event.note}
    workers = ledger.workers
    return {
        delivery
        for delivery in facts.once(deliveries_of)
        if delivery.end == Kind.REQUEUED
        and delivery.taken_back is None
        and (
            delivery.result == Kind.FAILED
            or (ledger.task_id(delivery.task), workers[delivery.worker], delivery.ended) in rejected
        )
    }


def automatic_deliveries(facts: RunFacts) -> set[Delivery]:
    """Return the deliveries with automatic acknowledgement, even to a worker that also has other consumers."""
    ledger = facts.ledger
    marked = {(event.task_id, event.worker) for event in ledger.events({Kind.HANDED_OVER})}
    workers = ledger.workers
    automatic = set()
    for delivery in facts.once(deliveries_of):
        is_marked = (
            delivery.acked_early and (ledger.task_id(delivery.task), workers[delivery.worker]) in marked
        )
        if is_marked or delivery.mode.auto_ack:
            automatic.add(delivery)
    return automatic


def departures_of(facts: RunFacts) -> list[Departure]:
    """Return the departures of the run's workers, in order."""
    ledger = facts.ledger
    by_worker: defaultdict[str, list[Departure]] = defaultdict(list)
    for worker, times in ledger.connection_times().items():
        starts = {end: start for start, end in times.connected}
        for disconnect in times.disconnects:
            if worker in facts.workers and disconnect.time in starts:
                by_worker[worker].append(_departure(facts, worker, starts.pop(disconnect.time), disconnect))
    for closure in ledger.closures():
        if closure.name in facts.workers:
            _add_closure(facts, closure, by_worker[closure.name])
    _assign_deliveries(facts, by_worker)
    return sorted((departure for own in by_worker.values() for departure in own), key=attrgetter("time"))


def _departure(facts: RunFacts, worker: str, connected: float, disconnect: Disconnect) -> Departure:
    time, kind, reason = disconnect
    deed = facts.once(deeds_of).get((worker, time, kind))
    action = _TAP_NOTES.get(reason or "") if deed is None else deed.action
    if action is Action.STOP and any(connected <= end <= time for end in facts.once(_loop_ends)):
        action = Action.END_LOOP
    # The lab's own workers don't leave unless they are asked to.
    unprompted = kind is Kind.STOPPED and action is None and worker in facts.conditions.workers
    return Departure(
        worker,
        time,
        kind,
        action,
        dropped_ack=deed is not None and deed.dropped_ack,
        in_outage=kind is Kind.DISCONNECTED and action is None and _is_near_outage(facts, time),
        is_cleanup=reason in _CLEANUP_NOTES or (unprompted and time >= facts.once(_end_of_work)),
        is_scale_down=is_scale_down(facts, worker, time - facts.start, kind),
    )


def deeds_of(facts: RunFacts) -> dict[tuple[str, float, Kind | None], Intervention]:
    """Return the lab's interventions by the client, the time and the kind of the event that each one caused."""
    return {(deed.client, deed.time, deed.effect): deed for deed in facts.interventions}


def _loop_ends(facts: RunFacts) -> list[float]:
    return [deed.time for deed in facts.interventions if deed.action is Action.END_LOOP]


def _is_near_outage(facts: RunFacts, time: float) -> bool:
    return any(down - OUTAGE_MARGIN < time - facts.start < up + OUTAGE_MARGIN for down, up in facts.outages)


def _end_of_work(facts: RunFacts) -> float:
    return max((event.time for event in facts.finishes), default=-inf)


def _add_closure(facts: RunFacts, closure: Closure, departures: list[Departure]) -> None:
    """Add a closure to one worker's departures."""
    position = bisect_left(departures, closure.time, key=attrgetter("time"))
    if closure.what == "connection" and position < len(departures):
        departures[position].closure = closure
        return
    departure = Departure(closure.name, closure.time, None, closure=closure)
    departure.in_outage = _is_near_outage(facts, closure.time)
    if (closure.name, closure.time, Kind.CHANNEL_CLOSED) in facts.once(deeds_of):
        departure.action = Action.CLOSE_CHANNEL
    departures.insert(position, departure)


def _assign_deliveries(facts: RunFacts, by_worker: defaultdict[str, list[Departure]]) -> None:
    workers = facts.ledger.workers
    rejections = facts.once(rejections_of)
    disconnects = {
        worker: [left for left in by_worker[worker] if left.kind is not None] for worker in workers
    }
    for delivery in facts.once(deliveries_of):
        worker = workers[delivery.worker]
        if delivery.end in DISCONNECTS:
            candidates = disconnects[worker]
            latest = inf
        elif delivery.end == Kind.REQUEUED and delivery not in rejections:
            candidates = by_worker[worker]
            latest = (delivery.taken_back or delivery.ended or 0.0) + CLOSING_TIME
        else:
            continue
        position = bisect_left(candidates, delivery.delivered, key=attrgetter("time"))
        if position < len(candidates) and candidates[position].time <= latest:
            candidates[position].held.append(delivery)
