"""Explain why tasks went back to the queue, and why some were processed more than once."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from enum import Enum
from itertools import pairwise
from math import inf

from labkit.ledger import Kind, Outcome
from labkit.ledger.events import QUEUE_GONE, RELEASED
from labkit.ledger.evidence import Evidence
from labkit.ledger.lab_actions import Action
from labkit.ledger.worker_record import Delivery
from labkit.results.explanation.account import ending_of
from labkit.results.explanation.departures import Departure, deliveries_of, departures_of, rejections_of
from labkit.results.explanation.disturbances import notable_departures
from labkit.results.explanation.ending import repeat_words
from labkit.results.explanation.trails import (
    Removal,
    Trail,
    receivers,
    removals_of,
    trails_behind,
    trails_of,
    words_for,
)
from labkit.results.explanation.wording import TaskWords, names, pronouns, times
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts

# Seconds that a callback may take to return after an ack, which may be what closed its channel
ACK_TIME = 0.05


def returns(facts: RunFacts) -> Iterator[Returned]:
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
    # Without the flag, the next delivery is another copy of a task that was published twice.
    successors = {first: later for first, later in facts.once(_successors).items() if later.redelivered}
    redeliveries = [successors[delivery] for delivery in returned if delivery in successors]
    redelivered = len(trails_behind(facts, redeliveries))
    if redelivered == len(trails):
        # A later return that led to no redelivery isn't part of the reason.
        returned = [delivery for delivery in returned if delivery in successors]
    # For tasks that were being requeued anyway, one more return isn't news.
    if redelivered or not set(trails) <= set(trails_behind(facts, facts.once(rejections_of))):
        holders = tuple(receivers(facts, returned))
        yield Returned(words_for(facts, trails), holders, redelivered, tuple(receivers(facts, redeliveries)))


@dataclass(frozen=True)
class Returned(Finding):
    """The ``holders`` left without acknowledging tasks, of which this many were ``redelivered`` to the ``heirs``."""

    tasks: TaskWords
    holders: tuple[str, ...]
    redelivered: int = 0
    heirs: tuple[str, ...] = ()

    def text(self) -> str:
        tasks = self.tasks
        reason = f"no ack for {tasks.it} had arrived from"
        holders = names(self.holders)
        if not self.redelivered:
            return f"RabbitMQ put {tasks} back in the queue, because {reason} {holders}"
        heirs = names(self.heirs)
        if self.redelivered < tasks.count:
            return (
                f"RabbitMQ requeued {tasks} because {reason} {holders}, and redelivered {self.redelivered:,} of"
                f" them to {heirs}"
            )
        if len(self.holders) == 1 and self.holders == self.heirs:
            holders = pronouns(self.holders[0]).them
        return f"RabbitMQ redelivered {tasks} to {heirs}, because {reason} {holders}"


def releases(facts: RunFacts) -> Iterator[Released]:
    released = {
        (event.task_id, event.worker)
        for event in facts.ledger.events({Kind.REQUEUED})
        if event.note == RELEASED
    }
    departed = {delivery for departure in facts.once(departures_of) for delivery in departure.held}
    workers = facts.ledger.workers
    deliveries = []
    for delivery in facts.once(deliveries_of) if released else ():
        was_released = (facts.ledger.task_id(delivery.task), workers[delivery.worker]) in released
        if was_released and delivery not in departed:
            deliveries.append(delivery)
    if deliveries:
        yield Released(
            tuple(receivers(facts, deliveries)), words_for(facts, trails_behind(facts, deliveries))
        )


@dataclass(frozen=True)
class Released(Finding):
    """Workers gave tasks back without rejecting them, and stayed connected."""

    workers: tuple[str, ...]
    tasks: TaskWords

    def text(self) -> str:
        return (
            f"{names(self.workers)} closed a channel or called `basic_recover` while holding {self.tasks}, which"
            " RabbitMQ then requeued"
        )


def duplicates(facts: RunFacts) -> Iterator[Finding]:
    """Yield a finding if work was done more than once, or may have been."""
    trails = [trail for trail in facts.once(trails_of) if trail.times_done > 1]
    if not trails:
        yield from _dropped_acks(facts)
        return
    cause, deliveries = _repetition(facts, trails)
    yield Duplicated(
        words_for(facts, trails),
        max_times=max(trail.times_done for trail in trails),
        verb=ending_of(facts).work_word,
        cause=cause,
        workers=tuple(receivers(facts, deliveries)),
    )


class Repetition(Enum):
    """Why tasks were finished more than once."""

    KEPT_WORKING = ": {who} kept working on messages that RabbitMQ had already taken back"
    FINISHED_FIRST = ": {who} had already finished {tasks.it}, but RabbitMQ had no way of knowing that"
    PUBLISHED_AGAIN = ", because {tasks.they} had been published more than once"
    UNKNOWN = ""


@dataclass(frozen=True)
class Duplicated(Finding):
    """Tasks were finished up to ``max_times`` times. ``verb`` is what the lab saw of that, such as "acknowledged"."""

    tasks: TaskWords
    max_times: int
    verb: str
    cause: Repetition = Repetition.UNKNOWN
    workers: tuple[str, ...] = ()

    def text(self) -> str:
        cause = self.cause.value.format(who=names(self.workers), tasks=self.tasks)
        return f"{self.tasks.subject} {self.tasks.was} {repeat_words(self.verb, self.max_times)}{cause}"


def _repetition(facts: RunFacts, trails: list[Trail]) -> tuple[Repetition, list[Delivery]]:
    """Return the cause that explains all of these repeated tasks, and the deliveries whose work was wasted."""
    departures = {
        delivery: departure for departure in facts.once(departures_of) for delivery in departure.held
    }
    wasted = [
        delivery
        for trail in trails
        for delivery in trail.deliveries[:-1]
        if delivery.result == Kind.FINISHED and delivery in departures
    ]
    if trails_behind(facts, wasted) == trails:
        if late := [delivery for delivery in wasted if _is_after(delivery, departures[delivery])]:
            return Repetition.KEPT_WORKING, late
        return Repetition.FINISHED_FIRST, wasted
    if all(trail.times_published >= trail.times_done for trail in trails):
        return Repetition.PUBLISHED_AGAIN, []
    return Repetition.UNKNOWN, []


def _is_after(delivery: Delivery, departure: Departure) -> bool:
    return delivery.taken_back is not None and (delivery.ended or 0.0) > departure.time + ACK_TIME


def _dropped_acks(facts: RunFacts) -> Iterator[MaybeRepeated]:
    trails = facts.once(trails_of)
    held = [
        delivery
        for departure in facts.once(departures_of)
        if departure.dropped_ack
        for delivery in departure.held
        if trails[delivery.task].outcome is Outcome.DONE and not delivery.mode.probed
    ]
    if held:
        yield MaybeRepeated(tuple(receivers(facts, held)), words_for(facts, trails_behind(facts, held)))


@dataclass(frozen=True)
class MaybeRepeated(Finding):
    """The lab dropped an ack from workers whose work it can't see, and these tasks were acknowledged later."""

    workers: tuple[str, ...]
    tasks: TaskWords

    def text(self) -> str:
        return f"Any work that {names(self.workers)} did on {self.tasks} may have been repeated"


def requeues(facts: RunFacts) -> Iterator[Retried]:
    """Yield a finding if workers rejected tasks with ``requeue=True``."""
    if rejections := facts.once(rejections_of) - facts.once(_explained_elsewhere):
        yield _retried(facts, Retry.REQUEUED, rejections)


def retries(facts: RunFacts) -> Iterator[Retried]:
    """Yield findings about the tasks that came back as a copy, or by way of a dead-letter exchange."""
    if republished := [delivery for delivery in facts.once(deliveries_of) if delivery.end == Kind.DELAYED]:
        yield _retried(facts, Retry.REPUBLISHED, republished)
    if revived := [delivery for delivery in facts.once(_successors) if delivery.end == Kind.DEAD_LETTERED]:
        yield _retried(facts, Retry.DEAD_LETTERED, revived)


def _retried(facts: RunFacts, how: Retry, deliveries: Collection[Delivery]) -> Retried:
    trails = trails_behind(facts, deliveries)
    last_deliveries = [trail.deliveries[-1] for trail in trails]
    finishers = []
    if all(trail.outcome is Outcome.DONE for trail in trails) and all(
        delivery.end == Kind.ACKNOWLEDGED for delivery in last_deliveries
    ):
        finishers = receivers(facts, last_deliveries)
    workers = tuple(receivers(facts, deliveries))
    return Retried(how, workers, words_for(facts, trails), len(deliveries), tuple(finishers))


class Retry(Enum):
    """How tasks got another attempt."""

    REQUEUED = (
        "{who} rejected {tasks} with `requeue=True`{how_often}, so RabbitMQ put {tasks.it} back in the queue"
    )
    REPUBLISHED = "{who} republished {tasks} for another attempt{how_often}"
    DEAD_LETTERED = "{tasks.subject} {tasks.was} dead-lettered and came back for another attempt{how_often}"


@dataclass(frozen=True)
class Retried(Finding):
    """Workers sent tasks back ``count`` times in total. If all were acknowledged later, the ``finishers`` did so."""

    how: Retry
    workers: tuple[str, ...]
    tasks: TaskWords
    count: int
    finishers: tuple[str, ...] = ()

    def text(self) -> str:
        how_often = ""
        if self.count != self.tasks.count:
            how_often = f" {times(self.count)}{self.tasks.choose('', ' in total')}"
        sentence = self.how.value.format(who=names(self.workers), tasks=self.tasks, how_often=how_often)
        if self.finishers:
            sentence += f"; in the end, {names(self.finishers)} acknowledged {self.tasks.it}"
        return sentence


def starvation(facts: RunFacts) -> Iterator[Starved]:
    rejected = trails_behind(facts, facts.once(rejections_of))
    redelivered_at = {
        trail: trail.deliveries[-1].delivered for trail in rejected if len(trail.deliveries) > 1
    }
    if not redelivered_at:
        return
    latest = max(redelivered_at, key=redelivered_at.__getitem__)
    neighbors = [trail for trail in facts.once(trails_of) if trail.queue and trail.queue == latest.queue]
    undelivered = [trail for trail in neighbors if trail.outcome is Outcome.WAITING and not trail.deliveries]
    if starved := [trail for trail in undelivered if trail.published < redelivered_at[latest]]:
        all_waiting_at = max(trail.published for trail in starved)
        overtakers = [trail for trail in neighbors if redelivered_at.get(trail, -inf) > all_waiting_at]
        yield Starved(words_for(facts, overtakers), words_for(facts, starved))


@dataclass(frozen=True)
class Starved(Finding):
    """The ``requeued`` tasks were redelivered while these ``tasks``, which no worker ever received, were waiting."""

    requeued: TaskWords
    tasks: TaskWords

    def text(self) -> str:
        return f"RabbitMQ redelivered {self.requeued} ahead of {self.tasks}, which {self.tasks.was} never delivered"


def harmless_departures(facts: RunFacts) -> Iterator[LeftEmptyHanded]:
    departures = notable_departures(facts)
    # A worker that only lost a consumer or a channel may have kept other messages.
    if facts.redelivered or any(departure.held or departure.kind is None for departure in departures):
        return
    workers = tuple(dict.fromkeys(departure.worker for departure in departures))
    if workers and all(facts.records[worker].evidence is not Evidence.DELIVERIES for worker in workers):
        yield LeftEmptyHanded(workers)


@dataclass(frozen=True)
class LeftEmptyHanded(Finding):
    """Workers left while they had nothing to acknowledge."""

    workers: tuple[str, ...]

    def text(self) -> str:
        return f"{names(self.workers)} had no unacknowledged messages at that point, so there was nothing to redeliver"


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
