"""Put a moment of a run into words. Once the run is over, the caption is the run's ``Account``."""

from collections.abc import Iterator, Sequence

from labkit.base.words import MAX_NAMED, called, plural, some
from labkit.ledger import Outcome
from labkit.ledger import task_states as states
from labkit.live.scenes.scene import Totals, WorkerRow
from labkit.live.state.run_state import RunState
from labkit.live.state.task_locations import TaskLocations
from labkit.results.explanation.ending import REJECTED_WORDS, RETRYING_WORDS, Place, repeat_words
from labkit.results.explanation.intervention_text import Disturbance, Mishap, lab_did
from labkit.results.explanation.tally import REJECTED, RETRYING
from labkit.results.explanation.wording import sentence_case

# The words for each place of a tally
PLACES = {
    RETRYING: RETRYING_WORDS,
    REJECTED: REJECTED_WORDS,
    **{number: Place.of(outcome).value for number, outcome in enumerate(Outcome)},
}
# The browser counts these itself while tasks are moving.
MOVING = (states.DONE, states.WAITING, states.IN_FLIGHT)
# By a worker's status
MISHAPS = {"crashed": Mishap.CRASHED, "connection lost": Mishap.VANISHED, "disconnected": Mishap.LEFT}
CONDITIONS = {
    "killed": "{were} killed by the scaler",
    "reconnecting": "{be} reconnecting",
    "paused": "{be} paused",
    "frozen": "{be} frozen",
}


def totals(state: RunState, where: TaskLocations, workers: Sequence[WorkerRow]) -> Totals:
    """Return where the tasks are right now, and what is wrong with the broker or the workers."""
    sentences = ["No tasks have been published yet."]
    tally = where.tally
    skipped = where.only_skipped()
    if tally.total:
        done_word = tally.done_word(state.workers, skipped=skipped)
        parts = [
            f"{{done}} of {plural(tally.total, 'task')} {done_word}",
            f"{{ready}} {Place.WAITING.value}",
            "{held}",
        ]
        if skipped:
            parts.append(f"{skipped:,} {Place.SKIPPED.value}")
        for place, words in PLACES.items():
            if place not in MOVING and (count := tally.count(place)):
                parts.append(f"{count:,} {words}")
        if twice := tally.done_twice():
            parts.append(f"{len(twice):,} {repeat_words(tally.work_word(state.workers), tally.most_done())}")
        sentences = [f"{', '.join(parts)}."]
    return Totals(
        " ".join([*sentences, *_trouble(state, workers)]),
        tally.count(states.DONE) - skipped,
        tally.count(states.WAITING),
        tally.count(states.IN_FLIGHT),
    )


def _trouble(state: RunState, workers: Sequence[WorkerRow]) -> Iterator[str]:
    if state.broker_down:
        yield "RabbitMQ is restarting." if "" in state.causes else "RabbitMQ is down."
    causes = {name: cause for name, cause in state.causes.items() if name and not state.was_removed(name)}
    if causes:
        yield f"{sentence_case(lab_did(causes.values()))}."
    by_status: dict[str, list[str]] = {}
    for worker in workers:
        if worker["name"] not in causes:
            by_status.setdefault(worker["status"], []).append(worker["name"])
    for status, mishap in MISHAPS.items():
        if status in by_status:
            yield f"{Disturbance(mishap, by_status[status]).brief()}."
    for status, words in CONDITIONS.items():
        if names := [called(name) for name in by_status.get(status, ())]:
            be, were = ("is", "was") if len(names) == 1 else ("are", "were")
            yield f"{some(names, MAX_NAMED)} {words.format(be=be, were=were)}."
