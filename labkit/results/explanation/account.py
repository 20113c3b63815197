"""Read from a run's record how the run ended. ``ending`` has the findings and their words."""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import compress

from labkit.base.words import MAX_NAMED
from labkit.ledger import Kind, Outcome
from labkit.ledger import task_states as states
from labkit.ledger.events import RETURNED_AT_ONCE
from labkit.results.explanation.disturbances import disturbances_of
from labkit.results.explanation.ending import Account, Ending, Place, Tasks
from labkit.results.explanation.intervention_text import Disturbance
from labkit.results.explanation.tally import REJECTED, RETRYING, Sightings, Tally, tally_of
from labkit.results.explanation.trails import Removal, held_until_cleanup, removals_of
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import history_of

MIN_LOOP_DELIVERIES = 3  # from which it's worth saying how often a task was delivered
MANY_DELIVERIES = 9  # from which that matters more than the other redelivered tasks


def ending_of(facts: RunFacts, sightings: Sightings | None = None) -> Ending:
    """Return where the tasks of a run ended up. ``sightings`` are what a live picture has learned in addition."""
    sightings = sightings or Sightings()
    # Replaying the deliveries to tell refused tasks apart would make the summary of a large run slow.
    tally = Tally(facts.ledger.task_columns(), {}, sightings)
    for task in facts.once(held_until_cleanup):
        tally.places[task] = states.IN_FLIGHT
    records = [facts.records[name] for name in facts.workers]
    last_report = sightings.last_unacked_finish - (facts.first_task or 0.0)
    places = _places(facts, tally)
    return Ending(
        places=places,
        seconds=facts.workload_seconds(max(facts.makespan, last_report)),
        workers=len(records),
        done_word=tally.done_word(records, skipped=places.get(Place.SKIPPED, 0)),
        work_word=tally.work_word(records),
        unacknowledged=_unacknowledged(facts, tally, sightings),
        done_twice=len(tally.done_twice()),
        most_done=tally.most_done(),
    )


def account_of(facts: RunFacts, sightings: Sightings | None = None) -> Account:
    """Return how a run ended, with what disturbed it and what happened to single tasks on the way."""
    sightings = sightings or Sightings()
    ending = ending_of(facts, sightings)
    tally = tally_of(facts, sightings)
    redelivered = list(_events_per_task(facts, Kind.REDELIVERED)) if facts.redelivered else []
    most_delivered, most_deliveries = _most_delivered(facts, redelivered)
    return Account(
        ending=ending,
        disturbances=_notable(disturbances_of(facts, sightings.programs)),
        shares=_shares(facts, ending, sightings),
        done_twice=_tasks(facts, tally.done_twice()),
        redelivered=_tasks(facts, redelivered),
        maybe_twice=_maybe_twice(facts, redelivered),
        most_delivered=_tasks(facts, most_delivered),
        most_deliveries=most_deliveries,
        rejected=_tasks(facts, tally.tasks(REJECTED)),
        retrying=_tasks(facts, tally.tasks(RETRYING)),
        dead_end=_dead_end(facts) if Place.LOST in ending.places else "",
    )


def _places(facts: RunFacts, tally: Tally) -> dict[Place, int]:
    counts = Counter({Place.of(outcome): tally.count(number) for number, outcome in enumerate(Outcome)})
    counts[Place.SKIPPED] = _skipped(facts)
    counts[Place.DONE] -= counts[Place.SKIPPED]
    if counts[Place.UNKNOWN]:
        counts[Place.EXPIRED] = _expired(facts, tally)
        counts[Place.UNKNOWN] -= counts[Place.EXPIRED]
    return {place: counts[place] for place in Place if counts[place]}


def _skipped(facts: RunFacts) -> int:
    if RETURNED_AT_ONCE not in list(facts.ledger.notes.values()):
        return 0
    return list(facts.ledger.outcomes_of(facts.only_skipped).values()).count(Outcome.DONE)


def _expired(facts: RunFacts, tally: Tally) -> int:
    """Return how many of the tasks that vanished from their queue are known to have expired."""
    if not facts.ledger.routing.ttl_of:
        return 0
    expired = {trail.task_id for trail in facts.once(removals_of).get(Removal.EXPIRED, ())}
    return sum(facts.ledger.task_id(task) in expired for task in tally.tasks(states.UNKNOWN))


def _unacknowledged(facts: RunFacts, tally: Tally, sightings: Sightings) -> dict[Place, int]:
    finished = tally.places_of_finished()
    # If the lab can't see a worker's work, its acknowledgements are what count as finishes.
    if any(record.foreign and record.done for record in facts.records.values()):
        finished = bytes(tally.places[task] for task in sightings.unacked_finishes)
    counts = {
        Place.IN_FLIGHT: finished.count(states.IN_FLIGHT),
        Place.WAITING: finished.count(states.WAITING),
    }
    return {place: count for place, count in counts.items() if count}


def _notable(disturbances: Sequence[Disturbance]) -> list[Disturbance]:
    """Leave out the workers that merely left, or were stopped, when there was nothing more to do."""
    return [
        disturbance for disturbance in disturbances if not (disturbance.is_late and disturbance.is_orderly)
    ]


def _shares(facts: RunFacts, ending: Ending, sightings: Sightings) -> dict[str, int]:
    records = [facts.records[name] for name in facts.workers if facts.records[name].connections]
    if not (ending.is_complete and ending.total > 1 and 1 < len(records) <= MAX_NAMED):
        return {}
    shares = {record.name: sightings.finished.get(record.name, record.done) for record in records}
    return shares if sum(shares.values()) == ending.total else {}


def _events_per_task(facts: RunFacts, *wanted: Kind) -> Counter[int]:
    """Return how many events of these kinds each task has. This is much faster than ``Ledger.events``."""
    _, kinds, tasks, _, _ = facts.ledger.columns()
    is_wanted = bytes(kind in wanted for kind in range(256))
    return Counter(compress(tasks, kinds.tobytes().translate(is_wanted)))


def _most_delivered(facts: RunFacts, redelivered: Sequence[int]) -> tuple[list[int], int]:
    """Return the task that kept coming back and its number of deliveries, or ([], 0) if there is none."""
    if sum(facts.deliveries_per_worker.values()) <= facts.counts.done + facts.counts.in_flight:
        return [], 0
    deliveries = _events_per_task(facts, Kind.DELIVERED, Kind.REDELIVERED)
    for task, count in deliveries.most_common(1):
        has_all_repeats = deliveries.total() - len(deliveries) == count - 1
        is_alone = has_all_repeats and set(redelivered) <= {task}
        if count >= (MIN_LOOP_DELIVERIES if is_alone else MANY_DELIVERIES):
            return [task], count
    return [], 0


def _maybe_twice(facts: RunFacts, redelivered: Sequence[int]) -> int:
    if not redelivered or not any(record.foreign for record in facts.records.values()):
        return 0
    return len(history_of(facts).possible_repeats())


def _dead_end(facts: RunFacts) -> str:
    queues = facts.ledger.routing.queues.copy().values()
    return min((queue.dead_end for queue in queues if queue.dead_end), default="")


def _tasks(facts: RunFacts, numbers: Iterable[int]) -> Tasks:
    tasks = sorted(numbers)
    if len(tasks) > MAX_NAMED:
        return Tasks(len(tasks))
    ledger = facts.ledger
    return Tasks(len(tasks), tuple(ledger.label(ledger.task_id(task)) for task in tasks))
