"""Say where a run's tasks ended up."""

from __future__ import annotations

from collections import Counter

from labkit.base.words import listed
from labkit.ledger import Outcome
from labkit.results.explanation.leftover_causes import is_elsewhere
from labkit.results.explanation.trails import Removal, Trail, removals_of, trails_of
from labkit.results.explanation.wording import all_of
from labkit.results.facts import RunFacts

_DONE = "{was} {done}"
_UNACKNOWLEDGED = "{was} processed but never acknowledged"
_REQUEUED = "went back to the queue after being processed"
_SKIPPED = "{was} apparently skipped"
_ELSEWHERE = "went to a queue that no worker uses"
_EXPIRED = "expired"
_PREDICATES = {
    Outcome.DONE: _DONE,
    Outcome.LOST: "{was} lost",
    Outcome.DEAD_LETTERED: "{was} dead-lettered",
    Outcome.IN_FLIGHT: "{was} delivered but not {done}",
    Outcome.WAITING: "{was} left in the queue",
    Outcome.UNROUTABLE: "never reached a queue",
    Outcome.HANDED_OVER: "went to a consumer whose work the lab can't see",
    Outcome.DONE_ELSEWHERE: "{was} acknowledged by a consumer outside the lab",
    Outcome.UNKNOWN: "can't be accounted for",
    Outcome.UNPUBLISHED: "{was} never published",
}
_ORDER = list(
    dict.fromkeys([_DONE, _UNACKNOWLEDGED, _REQUEUED, _SKIPPED, _ELSEWHERE, _EXPIRED, *_PREDICATES.values()])
)


def ending(facts: RunFacts) -> str:
    """Return a clause that accounts for every task: "18 of the 20 tasks were lost"."""
    total = facts.counts.total
    if not total:
        return "the lab didn't see any tasks"
    counts = Counter(_predicate(facts, trail) for trail in facts.once(trails_of))
    if counts.keys() == {_REQUEUED, _PREDICATES[Outcome.WAITING]}:
        return (
            f"{all_of(total)} were left in the queue, including {counts[_REQUEUED]:,} that had been processed"
        )
    done = facts.done_word.replace("done", "processed")
    if counts[_REQUEUED] and not any(record.automatic for record in facts.records.values()):
        done = "processed and acknowledged"
    parts = [
        (count, predicate.format(was="was" if count == 1 else "were", done=done))
        for predicate in _ORDER
        if (count := counts[predicate])
    ]
    (count, predicate), *others = parts
    if not others:
        clause = f"{all_of(total)} {predicate}"
        if counts[_DONE] and facts.makespan:
            clause += f" in {facts.time_text(facts.makespan)}"
        return clause
    if len(others) == 1 and counts[_DONE]:
        other_count, other_predicate = others[0]
        rest = "the other one" if count == 1 else f"the other {count:,}"
        return f"{other_count:,} of the {total:,} tasks {other_predicate}; {rest} {predicate}"
    return listed([f"{count:,} of the {total:,} tasks {predicate}", *(f"{n:,} {text}" for n, text in others)])


def _expired(facts: RunFacts) -> set[Trail]:
    return set(facts.once(removals_of).get(Removal.EXPIRED, ()))


def _predicate(facts: RunFacts, trail: Trail) -> str:
    if trail.outcome is Outcome.DONE and trail.task_id in facts.only_skipped:
        return _SKIPPED
    if trail.outcome is Outcome.UNKNOWN and trail in facts.once(_expired):
        return _EXPIRED
    if trail.outcome is Outcome.WAITING and is_elsewhere(facts, trail):
        return _ELSEWHERE
    if trail.outcome is Outcome.IN_FLIGHT and trail.times_done:
        return _UNACKNOWLEDGED
    if trail.outcome is Outcome.WAITING and trail.times_done and trail.deliveries[-1].mode.probed:
        return _REQUEUED
    return _PREDICATES[trail.outcome]
