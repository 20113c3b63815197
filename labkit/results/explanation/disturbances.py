"""Say what disturbed a run, and who caused it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from math import inf, nextafter

from labkit.base.words import called, plural
from labkit.faults import speed_factor
from labkit.ledger import Kind
from labkit.ledger.lab_actions import Action
from labkit.results.explanation.departures import Departure, deeds_of, deliveries_of, departures_of
from labkit.results.explanation.trails import trails_behind, words_for
from labkit.results.explanation.wording import as_plain_text, name, names, ordinal, pronouns, times
from labkit.results.facts import RunFacts

MAX_CLAUSES = 4
MAX_REASON_LENGTH = 90

_BY_THE_LAB = {
    Action.KILL: "the lab killed {who}",
    Action.PLANNED_CRASH: "the lab crashed {who}",
    Action.STOP: "the lab stopped {who}",
    Action.CUT: "the lab cut {connection}",
    Action.DISCONNECT: "the lab closed {connection}",
    Action.DROP_ACK: "the lab cut {connection}",
    Action.DROP_CONFIRM: "the lab dropped a confirm and cut {connection}",
    Action.SILENCE: "the lab blocked {connection} until it broke",
    Action.CLOSE_CHANNEL: "the lab made RabbitMQ close a channel on {connection}",
    Action.RESTART_BROKER: "the lab restarted RabbitMQ",
    Action.KILL_BROKER: "the lab killed and restarted RabbitMQ",
}
_OTHER_ACTIONS = {
    Action.SILENCE: "the lab blocked all traffic to and from {who}",
    Action.DELAY: "the lab delayed the traffic to and from {who}",
    Action.LIMIT: "the lab limited the bandwidth for {who}",
    Action.KILL_NODE: "the lab killed a RabbitMQ node",
    Action.END_LOOP: "the lab cut the run short to end a redelivery loop",
}

Clause = tuple[float, str]


def disturbances(facts: RunFacts) -> list[str]:
    """Return a clause for each crash, disconnection, outage or other fault, in order. Similar ones share a clause."""
    timed = sorted([*_outages(facts), *_departures(facts), *_other_faults(facts)])
    clauses = [clause for _, clause in timed]
    if len(clauses) > MAX_CLAUSES:
        return [*clauses[:MAX_CLAUSES], "more disruptions followed"]
    return clauses


def notable_departures(facts: RunFacts) -> list[Departure]:
    """Return the departures other than outages, the cleanup, scale-downs and an idle worker's exit at the end."""
    deliveries = facts.once(deliveries_of)
    last_delivery = deliveries[-1].delivered if deliveries else 0.0
    notable = []
    for departure in facts.once(departures_of):
        had_effect = departure.held or departure.time < last_delivery or facts.counts.waiting
        is_plain_exit = departure.kind is Kind.STOPPED and departure.action is None and not had_effect
        if not (departure.in_outage or departure.is_cleanup or departure.is_scale_down or is_plain_exit):
            notable.append(departure)
    return notable


def _outages(facts: RunFacts) -> Iterator[Clause]:
    by_cause: defaultdict[str, list[float]] = defaultdict(list)
    for down, _ in facts.ledger.downtimes():
        deed = facts.once(deeds_of).get(("", down, Kind.BROKER_DOWN))
        clause = "RabbitMQ went down" if deed is None else _BY_THE_LAB[deed.action]
        if facts.first_task is not None and down < facts.first_task:
            clause += " before the first task"
        elif down > facts.all_done_at:
            clause += " after the last task was done"
        by_cause[clause].append(down)
    for clause, moments in by_cause.items():
        yield moments[0], clause if len(moments) == 1 else f"{clause} {times(len(moments))}"


def _departures(facts: RunFacts) -> Iterator[Clause]:
    by_template: defaultdict[str, list[Departure]] = defaultdict(list)
    for departure in notable_departures(facts):
        if departure.action is not Action.END_LOOP:
            by_template[_template(facts, departure)].append(departure)
    for template, departures in by_template.items():
        workers = {departure.worker for departure in departures}
        clause = _filled_in(template, workers)
        if len(departures) > len(workers):
            clause += f" {times(len(departures))}"
            if len(workers) > 1:
                clause += " in total"
            clause += _common_task(facts, departures)
        elif len(departures) == 1:
            clause += _moment(facts, departures[0])
        yield departures[0].time, clause


def _filled_in(template: str, workers: set[str]) -> str:
    who = names(workers)
    connection = f"{who}'s connection" if len(workers) == 1 else f"the connections of {who}"
    return template.format(who=who, connection=connection)


def _template(facts: RunFacts, departure: Departure) -> str:
    if departure.action is not None:
        template = _BY_THE_LAB[departure.action]
        if not departure.dropped_ack:
            return template
        own = pronouns(departure.worker)
        then = template.removeprefix("the lab ").format(who=own.them, connection=f"{own.their} connection")
        return f"the lab dropped an ack from {{who}} and then {then}"
    if (closure := departure.closure) is not None:
        reason = called(as_plain_text(closure.code_and_reason.partition(". ")[0]), MAX_REASON_LENGTH)
        what = {"channel": "closed a channel on", "consumer": "canceled a consumer on"}.get(
            closure.what, "closed"
        )
        return f"RabbitMQ {what} {{connection}} ({reason.replace('{', '{{').replace('}', '}}')})"
    if departure.kind is Kind.STOPPED:
        return "{who} disconnected"
    if departure.kind is Kind.DISCONNECTED:
        return "{connection} broke"
    if facts.records[departure.worker].work_hidden:
        return "{who} disconnected abruptly"
    return "{who} crashed"


def _moment(facts: RunFacts, departure: Departure) -> str:
    """Return how far the worker had got, such as " during his third task", or "" if that adds nothing."""
    record = facts.records[departure.worker]
    if departure.dropped_ack or departure.closure or (record.work_hidden and not record.foreign):
        return ""
    own = pronouns(departure.worker)
    number = facts.ledger.workers.index(departure.worker)
    earlier = [
        delivery
        for delivery in facts.once(deliveries_of)
        if delivery.worker == number and delivery.delivered <= departure.time
    ]
    if not earlier:
        return f" before {own.they} had received any tasks"
    if record.foreign:
        acks = sum(delivery.end == Kind.ACKNOWLEDGED for delivery in earlier)
        if not acks:
            return f" before {own.they} had sent any acks"
        return f" after {own.they} had acknowledged {plural(acks, 'task')}"
    started = [
        delivery
        for delivery in earlier
        if delivery.started is not None and delivery.started <= departure.time
    ]
    if not started:
        return f" before {own.they} had started any tasks"
    running = sum(delivery.started is not None and not delivery.result for delivery in departure.held)
    if running and facts.conditions.any_pool([departure.worker]):
        return f" while {own.they} was processing {plural(running, 'task')}"
    last = started[-1]
    is_running = not last.result and last in departure.held
    if last.mode.probed:  # its work can outlast its channel and its connection
        is_running = last.ended is None or last.ended >= departure.time
    when = "during" if is_running else "after"
    noun = "task" if len({delivery.task for delivery in started}) == len(started) else "attempt"
    return f" {when} {own.their} {ordinal(len(started))} {noun}"


def _common_task(facts: RunFacts, departures: Sequence[Departure]) -> str:
    """Return which task was the oldest unacknowledged one at each of these departures, if it was always the same."""
    if any(
        not departure.held or departure.action or departure.kind is not Kind.CRASHED
        for departure in departures
    ):
        return ""
    trails = trails_behind(facts, [departure.held[0] for departure in departures])
    return f" while holding {words_for(facts, trails)}" if len(trails) == 1 else ""


def _other_faults(facts: RunFacts) -> Iterator[Clause]:
    told = {(departure.action, departure.worker) for departure in facts.once(departures_of)}
    departed = {departure.worker for departure in notable_departures(facts)}
    hits: defaultdict[str, dict[str, float]] = defaultdict(dict)
    for time, what, client in facts.ledger.actions:
        # A scaler's new process is recorded as a restart of the one whose name it takes over.
        if what is Action.RESTART and client in facts.workers and facts.scaling is None:
            who = pronouns(client).them if departed == {client} and not facts.outages else "{who}"
            hits[f"the lab restarted {who}"].setdefault(client, time)
        elif what in _OTHER_ACTIONS and (what, client) not in told:
            hits[_OTHER_ACTIONS[what]].setdefault(client, time)
        elif what in (Action.CUT, Action.DISCONNECT, Action.DROP_CONFIRM) and client not in facts.records:
            hits[_BY_THE_LAB[what]].setdefault(client, time)
    for deed in facts.interventions:
        if deed.action is Action.KILL and deed.effect is None:
            # The tap can record the end of a connection that it had already doomed a moment after the kill.
            ends = [left.time for left in facts.once(departures_of) if left.worker == deed.client]
            hits[_BY_THE_LAB[deed.action]].setdefault(
                deed.client, nextafter(max([deed.time, *ends[:1]]), inf)
            )
    for event in facts.ledger.events({Kind.PAUSED}):
        hits["the lab froze {who}"].setdefault(event.worker or "", event.time)
    for fault in facts.faults:
        if (factor := speed_factor(fault.kind)) != 1:
            template = "the lab slowed {who} down" if factor < 1 else "the lab sped {who} up"
            hits[template].setdefault(fault.worker, (facts.first_task or 0.0) + fault.after)
    for template, moments in hits.items():
        yield min(moments.values()), _filled_in(template, set(moments))


def missed_crashes(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence if a worker was set to crash during a task that it never started."""
    departed = {departure.worker for departure in notable_departures(facts)}
    for worker, number in facts.conditions.planned_crashes.items():
        if worker not in departed and worker in facts.records and facts.records[worker].delivered < number:
            own = pronouns(worker)
            yield f"{name(worker)} didn't crash, because {own.they} never received {own.their} {ordinal(number)} task"
            return
