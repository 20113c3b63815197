"""Say why tasks went back to the queue, and why some were processed more than once."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from labkit.ledger import Kind, Outcome
from labkit.ledger.events import QUEUE_GONE, RELEASED
from labkit.ledger.evidence import Evidence
from labkit.ledger.lab_actions import Action
from labkit.ledger.worker_record import Delivery
from labkit.results.explanation.departures import Departure, deliveries_of, departures_of, rejections_of
from labkit.results.explanation.disturbances import notable_departures
from labkit.results.explanation.trails import (
    Removal,
    Trail,
    receivers,
    removals_of,
    trails_behind,
    trails_of,
    words_for,
)
from labkit.results.explanation.wording import names, pronouns, times
from labkit.results.facts import RunFacts


def _successors(facts: RunFacts) -> dict[Delivery, Delivery]:
    """Return the next delivery of the same task, for each delivery that has one."""
    return {first: second for trail in facts.once(trails_of) for first, second in pairwise(trail.deliveries)}


def _explained_elsewhere(facts: RunFacts) -> set[Delivery]:
    """Return the deliveries of tasks that hit a delivery limit, and the last delivery of any other removed task."""
    explained: set[Delivery] = set()
    for cause, trails in facts.once(removals_of).items():
        for trail in trails:
            explained.update(trail.deliveries if cause is Removal.DELIVERY_LIMIT else trail.deliveries[-1:])
    # A finished task counts as done even if its message went down with its queue, instead of being requeued.
    last_outage = max((down for down, _ in facts.ledger.downtimes()), default=0.0)
    for trail in facts.once(trails_of):
        if trail.exit is Kind.LOST and trail.deliveries:
            last = trail.deliveries[-1]
            if trail.exit_note == QUEUE_GONE or last.delivered < last_outage:
                explained.add(last)
    return explained


def returns(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the tasks that workers were holding when they left."""
    explained = facts.once(_explained_elsewhere)
    returned = [
        delivery
        for departure in facts.once(departures_of)
        if not departure.is_cleanup and departure.action is not Action.END_LOOP
        for delivery in departure.held
        if not (delivery.acked_early or delivery in explained)
    ]
    if not returned:
        return
    trails = trails_behind(facts, returned)
    tasks = words_for(facts, trails)
    # Without the flag, the next delivery is another copy of a task that was published twice.
    successors = {first: later for first, later in facts.once(_successors).items() if later.redelivered}
    redeliveries = [successors[delivery] for delivery in returned if delivery in successors]
    heirs = names(receivers(facts, redeliveries))
    redelivered = len(trails_behind(facts, redeliveries))
    if redelivered == len(trails):
        # A later return that led to no redelivery isn't part of the reason.
        returned = [delivery for delivery in returned if delivery in successors]
    holders = receivers(facts, returned)
    who = names(holders)
    if redelivered == len(trails) and len(holders) == 1 and holders == receivers(facts, redeliveries):
        who = pronouns(holders[0]).them
    reason = f"no ack for {tasks.it} had arrived from {who}"
    if redelivered == len(trails):
        yield f"RabbitMQ redelivered {tasks} to {heirs}, because {reason}"
    elif redelivered:
        yield f"RabbitMQ requeued {tasks} because {reason}, and redelivered {redelivered:,} of them to {heirs}"
    elif not set(trails) <= set(trails_behind(facts, facts.once(rejections_of))):
        # For tasks that were being requeued anyway, one more return isn't news.
        yield f"RabbitMQ put {tasks} back in the queue, because {reason}"


def releases(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the tasks that went back because a worker closed its channel but stayed connected."""
    released = {
        (event.task_id, event.worker)
        for event in facts.ledger.events({Kind.REQUEUED})
        if event.note == RELEASED
    }
    departed = {delivery for departure in facts.once(departures_of) for delivery in departure.held}
    workers = facts.ledger.workers
    deliveries = [
        delivery
        for delivery in (facts.once(deliveries_of) if released else ())
        if (facts.ledger.task_id(delivery.task), workers[delivery.worker]) in released
        and delivery not in departed
    ]
    if deliveries:
        yield (
            f"{names(receivers(facts, deliveries))} closed a channel or called `basic_recover` while holding"
            f" {words_for(facts, trails_behind(facts, deliveries))}, which RabbitMQ then requeued"
        )


def duplicates(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the work that was done more than once."""
    trails = [trail for trail in facts.once(trails_of) if trail.times_done > 1]
    if not trails:
        yield from _dropped_acks(facts)
        return
    tasks = words_for(facts, trails)
    how_often = "twice" if all(trail.times_done == 2 for trail in trails) else "more than once"
    verb = facts.done_word.replace("done", "processed")
    sentence = f"{tasks.subject} {tasks.was} {verb} {how_often}"
    departures = {
        delivery: departure for departure in facts.once(departures_of) for delivery in departure.held
    }
    wasted = [
        delivery
        for trail in trails
        for delivery in trail.deliveries[:-1]
        if delivery.result == Kind.FINISHED and delivery in departures
    ]
    if any(_is_after(delivery, departures[delivery]) for delivery in wasted):
        late = [delivery for delivery in wasted if _is_after(delivery, departures[delivery])]
        sentence += (
            f": {names(receivers(facts, late))} kept working on messages that RabbitMQ had already taken back, and"
            " those acks could no longer get through"
        )
    elif trails_behind(facts, wasted) == trails:
        who = names(receivers(facts, wasted))
        sentence += f": {who} had already finished {tasks.it}, but RabbitMQ had no way of knowing that"
    elif all(trail.times_published >= trail.times_done for trail in trails):
        sentence += f", because {tasks.they} had been published more than once"
    yield sentence


def _is_after(delivery: Delivery, departure: Departure) -> bool:
    return delivery.taken_back is not None and (delivery.ended or 0.0) > departure.time


def _dropped_acks(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about work that only a dropped acknowledgement shows."""
    trails = facts.once(trails_of)
    held = [
        delivery
        for departure in facts.once(departures_of)
        if departure.dropped_ack
        for delivery in departure.held
        if trails[delivery.task].outcome is Outcome.DONE and not delivery.mode.probed
    ]
    if held:
        tasks = words_for(facts, trails_behind(facts, held))
        yield f"Any work that {names(receivers(facts, held))} did on {tasks} was therefore repeated"


def requeues(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the tasks that workers rejected with ``requeue=True``."""
    rejections = facts.once(rejections_of) - facts.once(_explained_elsewhere)
    if not rejections:
        return
    trails = trails_behind(facts, rejections)
    tasks = words_for(facts, trails)
    sentence = f"{names(receivers(facts, rejections))} rejected {tasks} with `requeue=True`"
    if how_often := _how_often(len(rejections), trails):
        sentence += f"{how_often}, and RabbitMQ put {tasks.it} back in the queue each time"
    else:
        sentence += f", so RabbitMQ put {tasks.it} back in the queue"
    yield sentence + _eventual_success(facts, trails)


def starvation(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence if rejected tasks kept other tasks from being delivered."""
    trails = trails_behind(facts, facts.once(rejections_of))
    tasks = words_for(facts, trails)
    if starved := _overtaken(facts, trails):
        others = words_for(facts, starved)
        yield (
            f"The requeued {tasks.messages} went back in front of {others}, which {others.was} never delivered"
        )


def _overtaken(facts: RunFacts, requeued: list[Trail]) -> list[Trail]:
    """Return the tasks that were never delivered, although they were waiting when a requeued one was redelivered."""
    redelivered = {
        trail.queue: trail.deliveries[-1].delivered for trail in requeued if len(trail.deliveries) > 1
    }
    return [
        trail
        for trail in facts.once(trails_of)
        if trail.outcome is Outcome.WAITING
        and trail.queue is not None
        and not trail.deliveries
        and trail.published < redelivered.get(trail.queue, 0.0)
    ]


def _eventual_success(facts: RunFacts, trails: list[Trail]) -> str:
    last_deliveries = [trail.deliveries[-1] for trail in trails if trail.outcome is Outcome.DONE]
    if len(last_deliveries) < len(trails) or any(last.end != Kind.ACKNOWLEDGED for last in last_deliveries):
        return ""
    verb = (
        "finished" if all(last.mode.evidence is Evidence.WORK for last in last_deliveries) else "acknowledged"
    )
    return f"; in the end, {names(receivers(facts, last_deliveries))} {verb} {words_for(facts, trails).it}"


def retries(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence about the tasks that came back as a copy, or by way of a dead-letter exchange."""
    if republished := [delivery for delivery in facts.once(deliveries_of) if delivery.end == Kind.DELAYED]:
        trails = trails_behind(facts, republished)
        yield (
            f"{names(receivers(facts, republished))} republished {words_for(facts, trails)} for another attempt"
            f"{_how_often(len(republished), trails)}{_eventual_success(facts, trails)}"
        )
    if revived := [delivery for delivery in facts.once(_successors) if delivery.end == Kind.DEAD_LETTERED]:
        trails = trails_behind(facts, revived)
        tasks = words_for(facts, trails)
        yield (
            f"{tasks.subject} {tasks.was} dead-lettered and came back for another attempt"
            f"{_how_often(len(revived), trails)}{_eventual_success(facts, trails)}"
        )


def _how_often(count: int, trails: list[Trail]) -> str:
    """Return " twice" or " 5 times in total", or "" if it happened once to each of these tasks."""
    if count == len(trails):
        return ""
    return f" {times(count)}" if len(trails) == 1 else f" {times(count)} in total"


def harmless_departures(facts: RunFacts) -> Iterator[str]:
    """Yield a sentence if workers left without holding anything."""
    departures = notable_departures(facts)
    workers = {departure.worker for departure in departures}
    if not departures or facts.redelivered or any(departure.held for departure in departures):
        return
    if all(facts.records[worker].evidence is not Evidence.DELIVERIES for worker in workers):
        verb = "wasn't" if len(workers) == 1 else "weren't"
        yield f"{names(workers)} {verb} holding any messages at that point, so there was nothing to redeliver"
