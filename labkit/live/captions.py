"""Put a moment of a run into words: a running total while it lasts, and one sentence with its result.

The outcomes are those that the picture shows: the ledger's, refined by what programs printed, which no run records.
"""

from __future__ import annotations

from collections.abc import Sequence

from labkit.ledger import task_states as states
from labkit.live.run_state import RunState
from labkit.live.scene import WorkerRow
from labkit.live.task_locations import REJECTED, RETRYING, TaskLocations
from labkit.results.facts import RunFacts
from labkit.results.phrases import capitalized, time_text
from labkit.words import called, listed, plural, some

MAX_NAMED = 4  # workers or tasks in a sentence
# Places other than the queue, the workers and "done"
ELSEWHERE = {
    RETRYING: "waiting to be retried",
    states.LOST: "lost",
    REJECTED: "rejected",
    states.DEAD_LETTERED: "dead-lettered",
    states.UNROUTABLE: "unroutable",
    states.HANDED_OVER: "handed over",
    states.DONE_ELSEWHERE: "done elsewhere",
    states.UNKNOWN: "unaccounted for",
    states.UNPUBLISHED: "never published",
}
TROUBLE = {
    "crashed": "crashed",
    "connection lost": "disconnected unexpectedly",
    "disconnected": "disconnected",
    "reconnecting": "{be} reconnecting",
    "paused": "{be} paused",
    "frozen": "{be} frozen",
}


def totals(state: RunState, where: TaskLocations, workers: Sequence[WorkerRow]) -> str:
    """Return where the tasks are right now, and what is wrong with the broker or the workers."""
    sentences = ["No tasks have been published yet."]
    if where.places:
        done = where.done_word()
        parts = [
            f"{where.count(states.DONE):,} of {plural(len(where.places), 'task')} {done}",
            f"{where.count(states.WAITING):,} ready",
            f"{where.count(states.IN_FLIGHT):,} with workers",
        ]
        parts += [f"{count:,} {words}" for place, words in ELSEWHERE.items() if (count := where.count(place))]
        if twice := where.done_twice():
            parts.append(f"{len(twice):,} {done} twice")
        sentences = [f"{', '.join(parts)}."]
    if state.broker_down:
        sentences.append("RabbitMQ is down.")
    for status, words in TROUBLE.items():
        if names := [called(worker["name"]) for worker in workers if worker["status"] == status]:
            sentences.append(f"{some(names, MAX_NAMED)} {words.format(be=_agree('is', len(names)))}.")
    return " ".join(sentences)


def result(state: RunState, where: TaskLocations, workers: Sequence[WorkerRow], duration: float) -> str:
    """Return one sentence that says how the run ended; ``duration`` is in the workload's own seconds."""
    total = len(where.places)
    if not total:
        return "No tasks were published."
    facts = RunFacts(state.ledger, {})
    cause = _cause(facts, workers)
    done = where.done_word()
    counts = [(where.count(states.DONE), "was", done)]
    counts += [(where.count(place), "was", words) for place, words in ELSEWHERE.items() if place != RETRYING]
    counts += [
        (where.count(RETRYING), "is", ELSEWHERE[RETRYING]),
        (where.count(states.IN_FLIGHT), "is", "still with a worker"),
        (where.count(states.WAITING), "is", "still queued"),
    ]
    counts = [(count, verb, words) for count, verb, words in counts if count]
    if len(counts) == 1:
        _, verb, words = counts[0]
        subject = {1: "the only task", 2: "both tasks"}.get(total, f"all {total:,} tasks")
        sentence = f"{subject} {_agree(verb, total)} {words}"
    else:
        (count, verb, words), *others = counts
        parts = [f"{count:,} of {total:,} tasks {_agree(verb, count)} {words}"]
        parts += [f"{count:,} {_agree(verb, count)} {words}" for count, verb, words in others]
        sentence = listed(parts)
    if where.count(states.DONE) == total:
        sentence += f" in {time_text(duration)}"
        if total > 1 and not cause:
            sentence += _shares(workers)
    elif where.count(states.HANDED_OVER) == total:
        sentence += ", so the outcome is unknown"
    sentence = f"{cause}{sentence}{_remarks(facts, state, where)}."
    return capitalized(sentence)


def _agree(verb: str, count: int) -> str:
    return verb if count == 1 else {"was": "were", "is": "are"}[verb]


def _cause(facts: RunFacts, workers: Sequence[WorkerRow]) -> str:
    if facts.restarts:
        return "after RabbitMQ restarted, "
    crashed = [called(worker["name"]) for worker in workers if worker["status"] == "crashed"]
    if len(crashed) > MAX_NAMED:
        return f"after {len(crashed)} workers crashed, "
    return f"after {listed(crashed)} crashed, " if crashed else ""


def _shares(workers: Sequence[WorkerRow]) -> str:
    """Return how many tasks each worker finished, if there are a few workers."""
    if not 1 < len(workers) <= MAX_NAMED:
        return ""
    return ": " + listed(
        [f"{worker['finished'] or 'none'} by {called(worker['name'])}" for worker in workers]
    )


def _remarks(facts: RunFacts, state: RunState, where: TaskLocations) -> str:
    remarks = ""
    if twice := where.done_twice():
        how_often = "twice" if all(where.times_done(task) == 2 for task in twice) else "more than once"
        remarks += f"; {_tasks_were(state, twice)} {where.done_word()} {how_often}"
    if unacked := [task for task in where.tasks(states.WAITING) if where.times_done(task)]:
        remarks += f"; {_tasks_were(state, unacked)} processed but never acknowledged"
    if not remarks and (deliveries := facts.repeated_deliveries):
        most = max(deliveries.values())
        repeated = [number for number, task_id in enumerate(facts.ledger.task_ids()) if task_id in deliveries]
        how = f"delivered {most:,} times" if len(repeated) == 1 and most > 2 else "redelivered"
        remarks += f"; {_tasks_were(state, repeated)} {how}"
    return remarks


def _tasks_were(state: RunState, tasks: Sequence[int]) -> str:
    if len(tasks) > MAX_NAMED:
        return f"{len(tasks):,} tasks were"
    labels = listed([state.label(task) for task in tasks])
    return f"task {labels} was" if len(tasks) == 1 else f"tasks {labels} were"
