"""Put a moment of a run into words: a running total while it lasts, and one sentence with its result."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from labkit.base.words import called, duration, listed, plural, some
from labkit.ledger import Kind
from labkit.ledger import task_states as states
from labkit.live.run_state import RunState
from labkit.live.scene import Totals, WorkerRow
from labkit.live.task_locations import TaskLocations
from labkit.results.intervention_text import lab_did
from labkit.results.phrases import capitalized
from labkit.results.tally import REJECTED, RETRYING, Ending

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
    "killed": "{were} killed by the scaler",
    "connection lost": "disconnected unexpectedly",
    "disconnected": "disconnected",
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
        done = where.done_word()
        parts = [
            f"{{done}} of {plural(tally.total, 'task')} {done}",
            "{ready} ready",
            "{held}",
        ]
        if skipped:
            parts.append(f"{skipped:,} apparently skipped")
        parts += [f"{count:,} {words}" for place, words in ELSEWHERE.items() if (count := tally.count(place))]
        if twice := tally.done_twice():
            parts.append(f"{len(twice):,} {done} twice")
        sentences = [f"{', '.join(parts)}."]
    if state.broker_down:
        sentences.append("The lab is restarting RabbitMQ." if "" in state.causes else "RabbitMQ is down.")
    causes = {name: cause for name, cause in state.causes.items() if name and not state.was_removed(name)}
    if causes:
        sentences.append(f"{capitalized(lab_did(causes.values()))}.")
    workers = [worker for worker in workers if worker["name"] not in causes]
    for status, words in TROUBLE.items():
        if names := [called(worker["name"]) for worker in workers if worker["status"] == status]:
            predicate = words.format(be=_agree("is", len(names)), were=_agree("was", len(names)))
            sentences.append(f"{some(names, MAX_NAMED)} {predicate}.")
    return Totals(
        " ".join(sentences),
        tally.count(states.DONE) - skipped,
        tally.count(states.WAITING),
        tally.count(states.IN_FLIGHT),
    )


def result(state: RunState, ending: Ending, speed_up: float) -> str:
    """Return one sentence that says how the run ended, in the workload's own units."""
    tally = ending.tally
    total = tally.total
    if not total:
        return "The lab didn't see any tasks."
    cause = _cause(ending)
    done = tally.count(states.DONE)
    skipped = sum(tally.places[task] == states.DONE for task in ending.skipped)
    done_word = ending.done_word
    by_programs = all(worker.probed and not worker.automatic for worker in state.workers)
    if by_programs and (tally.done_but_queued() or tally.done_but_held()):
        done_word = "done and acknowledged"
    counts = [(done - skipped, "was", done_word), (skipped, "was", "apparently skipped")]
    counts += [(tally.count(place), "was", words) for place, words in ELSEWHERE.items() if place != RETRYING]
    held = tally.count(states.IN_FLIGHT)
    holders = "the workers" if held > 1 and len(ending.finished) > 1 else "a worker"
    counts += [
        (tally.count(RETRYING), "is", ELSEWHERE[RETRYING]),
        (held, "is", f"still with {holders}"),
        (tally.count(states.WAITING), "is", "still queued"),
    ]
    counts = [(count, verb, words) for count, verb, words in counts if count]
    if len(tally.done_but_held()) == total:
        counts = [(total, "was", "processed but not acknowledged")]
    if len(counts) == 1:
        _, verb, words = counts[0]
        subject = {1: "the only task", 2: "both tasks"}.get(total, f"all {total:,} tasks")
        sentence = f"{subject} {_agree(verb, total)} {words}"
    else:
        (count, verb, words), *others = counts
        parts = [f"{count:,} of {total:,} tasks {_agree(verb, count)} {words}"]
        parts += [f"{count:,} {_agree(verb, count)} {words}" for count, verb, words in others]
        sentence = listed(parts)
    if done - skipped == total:
        sentence += f" in {duration(ending.duration * speed_up)}"
        # The shares would include the duplicates that a worker skipped.
        if total > 1 and not cause and not any(map(state.skips, state.workers)):
            sentence += _shares(ending.finished)
    elif tally.count(states.HANDED_OVER) == total:
        sentence += ", so the outcome is unknown"
    sentence = f"{cause}{sentence}{_remarks(state, ending)}."
    return capitalized(sentence)


def _agree(verb: str, count: int) -> str:
    return verb if count == 1 else {"was": "were", "is": "are"}[verb]


def _cause(ending: Ending) -> str:
    clauses = []
    if ending.restarts:
        if not any(deed.effect is Kind.BROKER_DOWN for deed in ending.interventions):
            clauses.append("RabbitMQ restarted")
    elif len(ending.crashed) > MAX_NAMED:
        clauses.append(f"{len(ending.crashed)} workers crashed")
    elif ending.crashed:
        clauses.append(f"{listed([called(name) for name in ending.crashed])} crashed")
    if ending.interventions:
        clauses.append(lab_did(ending.interventions))
    return f"after {listed(clauses)}, " if clauses else ""


def _shares(finished: Mapping[str, int]) -> str:
    """Return how many tasks each worker finished, if there are a few workers."""
    if not 1 < len(finished) <= MAX_NAMED:
        return ""
    return ": " + listed([f"{count or 'none'} by {called(name)}" for name, count in finished.items()])


def _remarks(state: RunState, ending: Ending) -> str:
    tally = ending.tally
    remarks = ""
    if twice := tally.done_twice():
        how_often = "twice" if all(tally.times_done(task) == 2 for task in twice) else "more than once"
        remarks += f"; {_tasks_were(state, twice)} {ending.done_word} {how_often}"
    if unacked := tally.done_but_queued():
        remarks += f"; {_tasks_were(state, unacked)} processed but never acknowledged"
    if 0 < len(held := tally.done_but_held()) < tally.total:
        remarks += f"; {_tasks_were(state, held)} processed but not acknowledged"
    if tally.count(states.LOST, REJECTED):
        dead_ends = {
            queue.dead_end for queue in state.ledger.routing.queues.copy().values() if queue.dead_end
        }
        if dead_ends:
            remarks += f"; {min(dead_ends)}"
    if not remarks and (deliveries := ending.repeated_deliveries):
        most = max(deliveries.values())
        how = f"delivered {most:,} times" if len(deliveries) == 1 and most > 2 else "redelivered"
        remarks += f"; {_tasks_were(state, list(deliveries))} {how}"
    if ending.afterward:
        remarks += f"; afterward, {lab_did(ending.afterward)}"
    return remarks


def _tasks_were(state: RunState, tasks: Sequence[int]) -> str:
    if len(tasks) > MAX_NAMED:
        return f"{len(tasks):,} tasks were"
    labels = listed([state.label(task) for task in tasks])
    return f"task {labels} was" if len(tasks) == 1 else f"tasks {labels} were"
