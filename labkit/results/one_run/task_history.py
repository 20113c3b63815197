"""Show everything that happened to one task, line by line."""

import re
from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass, replace

from labkit.base.markup import fragment, render
from labkit.base.words import duration, listed
from labkit.errors import UsageError
from labkit.ledger import Delivery, Event, Kind, Ledger, Outcome, TaskStates, WorkerRecord
from labkit.ledger.events import NO_SUCH_QUEUE
from labkit.ledger.task_states import DISCONNECTS, IN_FLIGHT, WAITING
from labkit.results.explanation.ending import Place
from labkit.results.explanation.intervention_text import lab_does
from labkit.results.one_run.run import Run
from labkit.results.run_facts.run_history import EXITS
from labkit.results.run_facts.scaling import Scaling
from labkit.results.table_text import html_table

_EVENT_TEXT = {
    Kind.PUBLISHED: "published",
    Kind.CONFIRMED: "confirmed by the broker",
    Kind.NACKED: "refused by the broker",
    Kind.RETURNED: "returned to the producer as unroutable",
    Kind.DELIVERED: "delivered to {worker}",
    Kind.REDELIVERED: "redelivered to {worker}",
    Kind.STARTED: "{worker} starts processing it",
    Kind.FINISHED: "{worker} finishes it",
    Kind.FAILED: "{worker} fails to process it",
    Kind.ACKNOWLEDGED: "{worker} acknowledges it",
    Kind.REQUEUED: "{worker} requeues it",
    Kind.REJECTED: "{worker} rejects it",
    Kind.DEAD_LETTERED: "dead-lettered",
    Kind.DELAYED: "{worker} moves it to a retry queue",
    Kind.DUE: "its delay is over, so {worker} moves it back to the task queue",
    Kind.RETRIED: "{worker} republishes it for a retry, so it isn't done after all",
    Kind.REPLAYED: "republished from the queue of parked tasks",
    Kind.LOST: "lost: neither the broker nor any worker has it",
    Kind.HANDED_OVER: "handed over to a client that the lab can't observe, so its outcome is unknown",
    Kind.DONE_ELSEWHERE: "acknowledged by a client that the lab did not observe",
    Kind.IGNORED: "requeued, because the broker closed the channel before it read the acknowledgement",
    Kind.VANISHED: "removed from its queue without being delivered",
    Kind.COPY_LEFT: "still in a queue, because it was published more than once",
    Kind.UNPUBLISHED: "never published",
    Kind.ABANDONED: "{worker} never finishes it",
}
# What follows from a worker's answer, unless it comes too late.
_CONSEQUENCES = {
    Kind.ACKNOWLEDGED: ", so the broker deletes it",
    Kind.REJECTED: ", so the broker discards it",
    Kind.DEAD_LETTERED: ", so it is dead-lettered",
}
_ANSWERS = {Kind.ACKNOWLEDGED, Kind.REQUEUED, Kind.REJECTED, Kind.DEAD_LETTERED, Kind.DELAYED}
_DISCONNECT_TEXT = {
    Kind.CRASHED: "{worker} crashes",
    Kind.STOPPED: "{worker} stops",
    Kind.DISCONNECTED: "{worker} loses its connection",
}
FIRST_LINES, LAST_LINES = 30, 6  # of a long history, whose other lines are left out on a page
STYLE = """
.lk-task-history {font-size:16px; color:inherit}
.lk-task-history table {font-size:15px; margin:.3em 0; border-collapse:collapse}
.lk-task-history table tr td {text-align:left !important; vertical-align:top; padding:.15em .8em; white-space:nowrap}
.lk-task-history table tr td:last-child {white-space:normal}
.lk-task-history small {display:block; opacity:.75; font-size:14px}
"""
_LAB_QUEUE_PREFIX = re.compile(r"\blab\.[^.\s]+\.[^.\s]+\.")


@dataclass(frozen=True)
class Entry:
    """One event in a task's history.

    Attributes:
        at: Seconds since the task's first event.
        after: Seconds since the previous event.
        what: A description of the event.
        note: Additional detail, such as an error message.
    """

    at: float
    after: float
    what: str
    note: str = ""


@dataclass(frozen=True)
class TaskHistory:
    """Everything that happened to one task. Print it, or display it in a notebook.

    Attributes:
        title: A heading, such as "Task 3".
        entries: The events, oldest first.
        outcome: The task's current state.
    """

    title: str
    entries: tuple[Entry, ...]
    outcome: Outcome

    def __repr__(self) -> str:
        lines = [f"{one.at:8.3f} s  {one.what}{f' ({one.note})' if one.note else ''}" for one in self.entries]
        return "\n".join([self.title, *lines, f"Status: {Place.of(self.outcome).value}."])

    def _repr_html_(self) -> str:
        return f"<style>{STYLE}</style>{self.markup()}"

    def markup(self) -> str:
        """Return the history as HTML, without its style sheet. A long history is shortened in the middle."""
        rows = [_row(one) for one in self.entries]
        hidden = len(rows) - FIRST_LINES - LAST_LINES
        if hidden > 1:
            rows[FIRST_LINES:-LAST_LINES] = [("", "", f"… {hidden:,} more lines …")]
        return render(
            '<div class="lk-task-history"><b>{{ title }}</b>{{ table }}Status: <b>{{ status }}</b>.</div>',
            title=self.title,
            table=html_table(rows),
            status=Place.of(self.outcome).value,
        )


def _row(one: Entry) -> tuple[str, str, str]:
    waited = f"+ {duration(one.after)}" if one.after >= 0.0005 else ""
    what = fragment(
        "{{ entry.what }}{% if entry.note %}<small>{{ entry.note }}</small>{% endif %}", entry=one
    )
    return f"{one.at:.3f} s", waited, what


def task_history(run: Run | Ledger, task: str) -> TaskHistory:
    """Return everything that happened to one task, in order.

    Args:
        run: A run, or its ledger.
        task: The task's ID, or its label as shown in charts and tables, such as "3".

    Raises:
        UsageError: If ``run`` is neither a run nor a ledger, if there is no such task, or if several tasks have that
            label.
    """
    ledger = run.ledger if isinstance(run, Run) else run
    if not isinstance(ledger, Ledger):
        raise UsageError(
            f"Expected a run, got {run!r}.", do="Pass the run that lab.finish() or lab.run() returned."
        )
    task_id = _find(ledger.before_cleanup(), task)
    scaling = run.facts.conditions.scaling if isinstance(run, Run) else None
    return task_histories(ledger, [task_id], scaling)[task_id]


def task_histories(
    ledger: Ledger, task_ids: Sequence[str], scaling: Scaling | None = None
) -> dict[str, TaskHistory]:
    """Return the history of each of these tasks by its id; all of them take one pass over the events.

    ``scaling`` is the record of the run's scaler, with the ledger's times.
    """
    ledger = ledger.before_cleanup()
    numbers = {number: task_id for number, task_id in enumerate(ledger.task_ids()) if task_id in task_ids}
    lines: dict[int, list[tuple[Event, str]]] = {number: [] for number in numbers}
    for number, event, what in _lines(ledger, lines, scaling):
        lines[number].append((event, what))
    outcomes = ledger.outcomes()
    return {
        task_id: TaskHistory(f"Task {ledger.label(task_id)}", _entries(lines[number]), outcomes[task_id])
        for number, task_id in numbers.items()
    }


def _entries(lines: Sequence[tuple[Event, str]]) -> tuple[Entry, ...]:
    times = [event.time for event, _ in lines]
    notes = [_LAB_QUEUE_PREFIX.sub("", event.note or "") if event.task_id else "" for event, _ in lines]
    return tuple(
        Entry(at - times[0], at - before, what, note)
        for at, before, (_, what), note in zip(times, [*times[:1], *times], lines, notes, strict=False)
    )


def _find(ledger: Ledger, task: str) -> str:
    """Return the id of the only task with this id or label."""
    task_ids = ledger.task_ids()
    if task in task_ids:
        return task
    label = str(task).removeprefix("#")  # the lab puts it before the numbers of other programs' messages
    found = [each for each in task_ids if ledger.label(each).removeprefix("#") == label]
    if not found:
        labels = listed([ledger.label(task_id) for task_id in task_ids[:8]], "or")
        do = f"Use one of its tasks, such as {labels}." if labels else "Use a run that has tasks."
        raise UsageError(f"There is no task {task!r} in this run.", do=do)
    if len(found) > 1:
        ids = listed([repr(task_id) for task_id in found[:8]], "or")
        raise UsageError(
            f"{len(found)} tasks in this run have the label {task!r}.", do=f"Use the full ID, such as {ids}."
        )
    return found[0]


def _lines(
    ledger: Ledger, numbers: Container[int], scaling: Scaling | None
) -> Iterator[tuple[int, Event, str]]:
    """Yield the events that concern these tasks: the task's number, the event, and its text.

    TaskStates says what an event changed.
    """
    columns, workers, notes, task_ids = ledger.columns(), ledger.workers, ledger.notes, ledger.task_ids()
    states = TaskStates()
    causes = {(deed.time, deed.effect, deed.client): lab_does(deed) for deed in ledger.interventions()}
    begun: set[int] = set()

    def apply_until(end: int) -> None:
        times, kinds, tasks, names, deliveries = columns
        new = slice(states.event_count, end)
        part = times[new], kinds[new], tasks[new], names[new], deliveries[new]
        states.apply(part, notes, len(task_ids), workers)

    for at, event in enumerate(ledger.events()):
        if at == len(columns[0]):  # recorded meanwhile
            return
        number, name = columns[2][at], columns[3][at]
        cause = causes.get((event.time, event.kind, event.worker or ""), "")
        if scaling is not None and event.kind in EXITS and scaling.removed(event.worker or "", event.time):
            cause = f"the scaler removes {event.worker}"
        if number not in numbers and (number >= 0 or not (cause or event.kind in DISCONNECTS)):
            continue
        apply_until(at)
        worker = states.workers[name] if name >= 0 else None
        held: dict[int, list[Delivery]] = {}
        for one in worker.held.values() if worker else ():
            held.setdefault(one.task, []).append(one)
        apply_until(at + 1)
        if number >= 0:
            begun.add(number)
            # A tap records the requeued messages just before the closure of their channel.
            closure = causes.get((event.time, Kind.CHANNEL_CLOSED, event.worker or ""))
            if closure and event.kind is Kind.REQUEUED:
                yield number, replace(event, note=None), closure
            yield number, event, _event_text(event, worker, held.get(number, []))
        elif event.kind in DISCONNECTS:
            left = cause or _DISCONNECT_TEXT[event.kind].format(worker=event.worker)
            for task in begun.intersection(held):
                state = _state_after_disconnect(held[task], list(Outcome)[states.state[task]])
                yield task, event, f"{left}; {state}"
        elif event.kind is Kind.BROKER_DOWN:
            yield from ((task, event, cause) for task in begun if states.state[task] in (WAITING, IN_FLIGHT))


def _state_after_disconnect(held: list[Delivery], outcome: Outcome) -> str:
    """Return what happened to a task whose worker has disconnected."""
    if outcome is Outcome.DONE:
        return "the task was already done"
    if outcome is Outcome.IN_FLIGHT and any(one.acked_early and not one.end for one in held):
        return "the program still has the task in memory"
    if outcome is Outcome.IN_FLIGHT:
        return "another delivery of the task is still with a worker"
    return "the task is lost" if all(one.acked_early for one in held) else "the task goes back to the queue"


def _event_text(event: Event, worker: WorkerRecord | None, held: list[Delivery]) -> str:
    """Return the text of an event; ``held`` are the task's deliveries that the worker held before it."""
    kind, name, note = event.kind, event.worker or "", event.note or ""
    text = _EVENT_TEXT[kind].format(worker=name)
    if worker is None:
        return "dropped by the broker as unroutable" if note == NO_SUCH_QUEUE else text
    if kind in (Kind.DELIVERED, Kind.REDELIVERED):
        return f"{text} with auto-ack, so the broker deletes it immediately" if worker.auto_ack else text
    if kind is Kind.REQUEUED and note.startswith("the broker"):
        return f"taken back from {name} and requeued"
    if kind is Kind.DEAD_LETTERED:
        text = f"{name} gives up on it"
    if kind in _ANSWERS and not held:
        return f"{text}, but too late to count"
    return text + _CONSEQUENCES.get(kind, "")
