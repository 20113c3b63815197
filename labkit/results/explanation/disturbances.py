"""Find what disturbed a run, and who caused it. ``intervention_text`` has the findings and their words."""

from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from dataclasses import replace
from math import inf, nextafter
from operator import itemgetter

from labkit.base.words import called
from labkit.faults import speed_factor
from labkit.ledger import Kind
from labkit.ledger.lab_actions import Action
from labkit.ledger.notices import has_crashed
from labkit.results.explanation.departures import Departure, deeds_of, deliveries_of, departures_of
from labkit.results.explanation.intervention_text import Disturbance, Mishap, MissedCrash, Moment
from labkit.results.explanation.trails import any_departures
from labkit.results.explanation.wording import MAX_REASON_LENGTH, as_plain_text
from labkit.results.run_facts.facts import RunFacts

# These are worth a mention even if they don't end a connection.
_OTHER_ACTIONS = (Action.SILENCE, Action.DELAY, Action.LIMIT, Action.KILL_NODE, Action.END_LOOP)
_CUTS = (Action.CUT, Action.DISCONNECT, Action.DROP_CONFIRM)
_FINAL_ANSWERS = (Kind.ACKNOWLEDGED, Kind.REJECTED, Kind.DEAD_LETTERED)
_CLOSURES = {"channel": Mishap.CHANNEL_CLOSED, "consumer": Mishap.CONSUMER_CANCELED}

Timed = tuple[float, Disturbance]


def disturbances_of(facts: RunFacts, programs: Container[str] = ()) -> list[Disturbance]:
    """Return the crashes, disconnects, outages and other faults, in order.

    ``programs`` are the workers that the lab is known to have started. If one of them vanishes, it has crashed.
    """
    timed = [*_outages(facts), *_departures(facts, programs), *_other_faults(facts)]
    disturbances: list[Disturbance] = []
    for _, disturbance in sorted(timed, key=itemgetter(0)):
        follows_departure = bool(disturbances) and disturbances[-1].clients == disturbance.clients
        if disturbance.what is Action.RESTART and follows_departure:
            disturbance = replace(disturbance, has_antecedent=True)
        disturbances.append(disturbance)
    return disturbances


def notable_departures(facts: RunFacts) -> list[Departure]:
    """Return the departures other than outages, the cleanup, scale-downs and an idle worker's exit at the end."""
    if not any_departures(facts):
        return []
    deliveries = facts.once(deliveries_of)
    last_delivery = deliveries[-1].delivered if deliveries else 0.0
    notable = []
    for departure in facts.once(departures_of):
        had_effect = departure.held or departure.time < last_delivery or facts.counts.waiting
        is_plain_exit = departure.kind is Kind.STOPPED and departure.action is None and not had_effect
        if not (departure.in_outage or departure.is_cleanup or departure.is_scale_down or is_plain_exit):
            notable.append(departure)
    return notable


def missed_crashes(facts: RunFacts) -> Iterator[MissedCrash]:
    """Yield the first worker that was set to crash during a task that it never received."""
    departed = {departure.worker for departure in notable_departures(facts)}
    for worker, number in facts.conditions.planned_crashes.items():
        if worker not in departed and worker in facts.records and facts.records[worker].delivered < number:
            yield MissedCrash(worker, number)
            return


def _outages(facts: RunFacts) -> Iterator[Timed]:
    downs: defaultdict[Disturbance, list[float]] = defaultdict(list)
    for down, up in facts.ledger.downtimes():
        deed = facts.once(deeds_of).get(("", down, Kind.BROKER_DOWN))
        outage = Disturbance(Mishap.OUTAGE if deed is None else deed.action)
        if facts.first_task is not None and down < facts.first_task:
            outage = replace(outage, moment=Moment.BEFORE_TASKS, is_disruption=up > facts.first_task)
        elif down > facts.all_done_at:
            outage = replace(outage, moment=Moment.AFTER_TASKS, is_late=True)
        downs[outage].append(down)
    for outage, moments in downs.items():
        yield moments[0], replace(outage, count=len(moments))


def _departures(facts: RunFacts, programs: Container[str]) -> Iterator[Timed]:
    groups: defaultdict[Disturbance, list[Departure]] = defaultdict(list)
    for departure in notable_departures(facts):
        if departure.action is not Action.END_LOOP:
            groups[_what_happened(facts, departure, programs)].append(departure)
    for disturbance, departures in groups.items():
        first = departures[0]
        workers = tuple(dict.fromkeys(departure.worker for departure in departures))
        disturbance = replace(disturbance, clients=workers, is_late=first.time > facts.once(_settled_at))
        if len(departures) > len(workers):
            disturbance = replace(
                disturbance, count=len(departures), held_task=_common_task(facts, departures)
            )
        elif len(departures) == 1:
            moment, progress = _moment(facts, first)
            disturbance = replace(disturbance, moment=moment, progress=progress)
        yield first.time, disturbance


def _what_happened(facts: RunFacts, departure: Departure, programs: Container[str]) -> Disturbance:
    if departure.action is not None:
        return Disturbance(departure.action, dropped_ack=departure.dropped_ack)
    if (closure := departure.closure) is not None:
        reason = called(as_plain_text(closure.code_and_reason.partition(". ")[0]), MAX_REASON_LENGTH)
        return Disturbance(_CLOSURES.get(closure.what, Mishap.CONNECTION_CLOSED), reason=reason)
    # Only a program's last connection ends with its exit.
    is_last = facts.once(_last_disconnects)[departure.worker] is departure
    crashed = has_crashed(facts.ledger.notices, departure.worker) if is_last else None
    if crashed and departure.kind is not Kind.DISCONNECTED:
        return Disturbance(Mishap.CRASHED)
    if departure.kind is Kind.STOPPED or (departure.kind is Kind.CRASHED and crashed is False):
        return Disturbance(Mishap.LEFT)
    if departure.kind is Kind.DISCONNECTED:
        return Disturbance(Mishap.DROPPED)
    if facts.records[departure.worker].work_hidden and departure.worker not in programs:
        return Disturbance(Mishap.VANISHED)
    return Disturbance(Mishap.CRASHED)


def _last_disconnects(facts: RunFacts) -> dict[str, Departure]:
    return {departure.worker: departure for departure in facts.once(departures_of)}


def _settled_at(facts: RunFacts) -> float:
    """Return the ledger's time at which the workers had finished or given up on every task; infinity for never."""
    counts = facts.counts
    if counts.done == counts.total:
        return facts.all_done_at
    last_deliveries = {delivery.task: delivery for delivery in facts.once(deliveries_of)}
    if len(last_deliveries) < counts.total:
        return inf
    last_end = 0.0
    for delivery in last_deliveries.values():
        is_deleted = delivery.end in _FINAL_ANSWERS or (delivery.acked_early and delivery.result)
        if delivery.ended is None or not is_deleted:
            return inf
        last_end = max(last_end, delivery.ended)
    return last_end


def _moment(facts: RunFacts, departure: Departure) -> tuple[Moment | None, int]:
    """Return how far the worker had got, and the number of tasks that this refers to."""
    record = facts.records[departure.worker]
    if departure.dropped_ack or departure.closure or (record.work_hidden and not record.foreign):
        return None, 0
    number = facts.ledger.workers.index(departure.worker)
    earlier = [
        delivery
        for delivery in facts.once(deliveries_of)
        if delivery.worker == number and delivery.delivered <= departure.time
    ]
    if not earlier:
        return Moment.NO_DELIVERIES, 0
    if record.foreign:
        acks = sum(delivery.end == Kind.ACKNOWLEDGED for delivery in earlier)
        return Moment.AFTER_ACKS if acks else Moment.NO_ACKS, acks
    started = [
        delivery
        for delivery in earlier
        if delivery.started is not None and delivery.started <= departure.time
    ]
    if not started:
        return Moment.NO_STARTS, 0
    running = sum(delivery.started is not None and not delivery.result for delivery in departure.held)
    if running and facts.conditions.any_pool([departure.worker]):
        return Moment.WHILE_PROCESSING, running
    last = started[-1]
    is_running = not last.result and last in departure.held
    if last.mode.probed:  # its work can outlast its channel and its connection
        is_running = last.ended is None or last.ended >= departure.time
        # An exception that ends a program also ends its task, a moment earlier.
        is_running |= last.result == Kind.FAILED and last in departure.held and departure.action is None
    if len({delivery.task for delivery in started}) == len(started):
        return Moment.DURING_TASK if is_running else Moment.AFTER_TASK, len(started)
    return Moment.DURING_ATTEMPT if is_running else Moment.AFTER_ATTEMPT, len(started)


def _common_task(facts: RunFacts, departures: Sequence[Departure]) -> str:
    """Return the label of the oldest unacknowledged task at each of these crashes, if it was always the same."""
    tasks = set()
    for departure in departures:
        if not departure.held or departure.action or departure.kind is not Kind.CRASHED:
            return ""
        tasks.add(departure.held[0].task)
    return facts.ledger.label(facts.ledger.task_id(tasks.pop())) if len(tasks) == 1 else ""


def _other_faults(facts: RunFacts) -> Iterator[Timed]:
    departures = facts.once(departures_of) if any_departures(facts) else []
    told = {(departure.action, departure.worker) for departure in departures}
    hits: defaultdict[Action | Mishap, dict[str, float]] = defaultdict(dict)
    for time, action, client in facts.ledger.actions:
        # A scaler's new process is recorded as a restart of the one whose name it takes over.
        is_restart = action is Action.RESTART and client in facts.workers and facts.scaling is None
        is_untold = action in _OTHER_ACTIONS and (action is Action.END_LOOP or (action, client) not in told)
        hit_a_publisher = action in _CUTS and client not in facts.records
        if is_restart or is_untold or hit_a_publisher:
            hits[action].setdefault(client, time)
    for deed in facts.interventions:
        if deed.action is Action.KILL and deed.effect is None:
            # The tap can record the end of a connection that it had already doomed a moment after the kill.
            ends = [left.time for left in departures if left.worker == deed.client]
            hits[deed.action].setdefault(deed.client, nextafter(max([deed.time, *ends[:1]]), inf))
    for event in facts.ledger.events({Kind.PAUSED}):
        hits[Mishap.FROZEN].setdefault(event.worker or "", event.time)
    for fault in facts.faults:
        if (factor := speed_factor(fault.kind)) != 1:
            change = Mishap.SLOWED if factor < 1 else Mishap.SPED_UP
            hits[change].setdefault(fault.worker, (facts.first_task or 0.0) + fault.after)
    for what, moments in hits.items():
        time = min(moments.values())
        is_disruption = what in (Action.KILL, Action.END_LOOP)
        yield (
            time,
            Disturbance(what, tuple(moments), is_disruption=is_disruption, is_late=time > facts.all_done_at),
        )
