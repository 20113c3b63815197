"""Tables that show which worker received which task, and what happened to it."""

from __future__ import annotations

import html
from dataclasses import dataclass

from labkit.errors import UsageError
from labkit.ledger import Delivery, Kind, Ledger, Outcome
from labkit.ledger.evidence import Evidence
from labkit.ledger.task_states import DISCONNECTS
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.results.run import Run, other_outcomes, warning
from labkit.results.table_text import html_table
from labkit.results.task_history import Entry, TaskHistory, task_history
from labkit.words import plural, some

__all__ = ["Cell", "DeliveryTable", "Entry", "TaskHistory", "task_history", "who_had_what"]

NO_WORKER = "no worker"  # the row of the tasks that were never delivered
MOST_CELLS = 60  # in a row; further tasks are counted
# Results after which the task may have come to one of these ends.
_NOT_FINAL = ("open", "requeued", "unanswered")
_FINAL = {Outcome.LOST: "lost", Outcome.HANDED_OVER: "handed over", Outcome.DONE_ELSEWHERE: "elsewhere"}
_UNDELIVERED = _FINAL | {
    Outcome.UNROUTABLE: "returned",
    Outcome.DEAD_LETTERED: "dead-lettered",
    Outcome.UNKNOWN: "unknown",
    Outcome.UNPUBLISHED: "never published",
}

# The result of one delivery: mark, meaning, colour (Okabe-Ito), style of the border.
_STYLES = {
    "done": ("✔", "done", "#009E73", "solid"),
    "redone": ("↻", "redelivered and done", "#0072B2", "solid"),
    "done twice": ("✔✔", "done a second time", "#CC79A7", "double"),
    "not acked": ("✔↩", "done, but requeued because it was never acknowledged", "#CC79A7", "dotted"),
    "requeued": ("↩", "requeued", "#E69F00", "dotted"),
    "lost": ("✘", "lost", "#D55E00", "dashed"),
    "handed over": ("⇥", "handed over, outcome unknown", "#8A8A8A", "dotted"),
    "elsewhere": ("✔⇥", "done elsewhere", "#56B4E9", "solid"),
    "open": ("…", "not done yet", "#8A8A8A", "dotted"),
    "failed": ("!", "failed", "#8A8A8A", "dashed"),
    # Never delivered:
    "returned": ("✕", "returned as unroutable", "#D55E00", "dashed"),
    "dead-lettered": ("⚑", "dead-lettered", "#8A8A8A", "dashed"),
    "unknown": ("?", "unaccounted for", "#8A8A8A", "dotted"),
    "never published": ("∅", "never published", "#D55E00", "dotted"),
    # Of a foreign worker:
    "acked": ("✔", "acknowledged", "#009E73", "solid"),
    "reacked": ("↻", "redelivered and acknowledged", "#0072B2", "solid"),
    "acked twice": ("✔✔", "acknowledged a second time", "#CC79A7", "double"),
    "held": ("…", "held, not acknowledged yet", "#8A8A8A", "dotted"),
    "unanswered": (
        "…↩",
        "requeued because the worker disconnected without acknowledging it",
        "#E69F00",
        "dotted",
    ),
    "rejected": ("!", "rejected", "#8A8A8A", "dashed"),
}


@dataclass(frozen=True)
class Cell:
    """One delivery in a ``DeliveryTable``.

    Attributes:
        label: The task's label.
        result: What happened to the delivery, such as "done", "requeued" or "lost".
    """

    label: str
    result: str


@dataclass(frozen=True)
class DeliveryTable:
    """The deliveries to each worker. Print it, or display it in a notebook.

    Attributes:
        rows: Each worker's deliveries in order, by worker name.
        text: A summary of what happened to the tasks.
    """

    rows: dict[str, tuple[Cell, ...]]
    text: str

    def __repr__(self) -> str:
        width = max((len(name) for name in self.rows), default=0)
        lines = [
            f"{name:<{width}}  " + " ".join(f"{cell.label}{_STYLES[cell.result][0]}" for cell in cells)
            for name, cells in self.rows.items()
        ]
        return "\n".join([*lines, "   ".join(self._key()), self.text])

    def _key(self) -> list[str]:
        """Return every mark in the table with its meaning."""
        used = {cell.result for cells in self.rows.values() for cell in cells}
        meanings: dict[str, list[str]] = {}
        for result, (mark, meaning, *_) in _STYLES.items():
            if result in used:
                meanings.setdefault(mark, []).append(meaning)
        return [f"{mark} {' / '.join(each)}" for mark, each in meanings.items()]

    def _repr_html_(self) -> str:
        entry = '<span style="display:inline-block; margin-right:1.6em">{}</span>'
        key = "".join(entry.format(html.escape(words)) for words in self._key())
        rows = [(f"<b>{html.escape(name)}</b>", _row_html(cells)) for name, cells in self.rows.items()]
        name_css = "text-align:left; vertical-align:top; padding:.35em .8em .35em 0; font-size:1.1em"
        table = html_table(
            rows,
            css="margin:.3em 0; font-size:1.15em; max-width:56em",
            cell_css=(name_css, "text-align:left; padding:.15em 0; white-space:normal"),
        )
        return (
            f'{table}<div style="font-size:1.1em; opacity:.85">{key}</div>'
            f'<div style="font-size:1.15em; margin:.2em 0">{html.escape(self.text)}</div>'
        )


def _row_html(cells: tuple[Cell, ...]) -> str:
    shown = "".join(_cell_html(cell) for cell in cells[:MOST_CELLS])
    more = len(cells) - MOST_CELLS
    return shown + (f'<span style="padding:.15em .5em">and {more} more</span>' if more > 0 else "")


def _cell_html(cell: Cell) -> str:
    mark, meaning, colour, border = _STYLES[cell.result]
    line_through = "text-decoration:line-through;" if cell.result == "lost" else ""
    width = 3 if border == "double" else 2
    return (
        f'<span title="{meaning}" style="display:inline-block; min-width:2.6em; text-align:center; margin:.12em;'
        f" padding:.12em .35em; border:{width}px {border} {colour}; border-radius:.3em;"
        f' background:{colour}22"><span style="{line_through}">{html.escape(cell.label)}</span> <b>{mark}</b></span>'
    )


def who_had_what(run: Run | Ledger) -> DeliveryTable:
    """Return a table of the tasks that were delivered to each worker, and what happened to each delivery.

    Tasks that were never delivered are listed in a separate row named "no worker".

    Args:
        run: A run, or its ledger.

    Raises:
        UsageError: If ``run`` is neither a run nor a ledger.
    """
    ledger = run.ledger if isinstance(run, Run) else run
    if not isinstance(ledger, Ledger):
        raise UsageError(
            f"Expected a run, got {run!r}.", do="Pass the run that lab.finish() or lab.run() returned."
        )
    outcomes, deliveries, workers = ledger.outcomes(), ledger.deliveries(), ledger.workers
    rows: dict[str, list[Cell]] = {name: [] for name in workers}
    done = [one for one in deliveries if one.result == Kind.FINISHED or _only_acked(one)]
    first_done = {one.task: one for one in sorted(done, key=lambda one: one.ended or 0.0, reverse=True)}
    undelivered = dict(outcomes)
    for one in deliveries:
        task_id = ledger.task_id(one.task)
        undelivered.pop(task_id, None)
        result = _result(one, done_before=first_done.get(one.task, one) is not one)
        if result in _NOT_FINAL:
            result = _FINAL.get(outcomes[task_id], result)
        rows[workers[one.worker]].append(Cell(ledger.label(task_id), result))
    for task_id, outcome in undelivered.items():
        cell = Cell(ledger.label(task_id), _UNDELIVERED.get(outcome, "open"))
        rows.setdefault(NO_WORKER, []).append(cell)
    return DeliveryTable({name: tuple(cells) for name, cells in rows.items()}, _sentence(ledger))


def _only_acked(one: Delivery) -> bool:
    """Return True if the worker acknowledged a task and its work is not seen."""
    return not one.result and one.end == Kind.ACKNOWLEDGED


def _result(one: Delivery, done_before: bool) -> str:
    """Return the result of a delivery as a key of the styles."""
    if one.result == Kind.FINISHED and (one.acked_early or one.end not in DISCONNECTS):
        return "done twice" if done_before else "redone" if one.redelivered else "done"
    if one.end in DISCONNECTS:
        if one.acked_early:
            return "failed" if one.result else "lost"
        if one.mode.evidence is Evidence.ANSWERS:
            return "unanswered"
        return "not acked" if one.result == Kind.FINISHED else "requeued"
    if one.end == Kind.REQUEUED:
        return "requeued"
    if one.result:
        return "failed"
    if one.end == Kind.HANDED_OVER:
        return "handed over"
    if _only_acked(one):
        return "acked twice" if done_before else "reacked" if one.redelivered else "acked"
    if one.end in (Kind.REJECTED, Kind.DEAD_LETTERED):
        return "rejected"
    return "held" if one.mode.evidence is Evidence.ANSWERS else "open"


def _sentence(ledger: Ledger) -> str:
    """Return how many tasks have each outcome, and which of them are worth a look."""
    counts, done = ledger.counts(), done_or_acknowledged(ledger.worker_records().values())
    parts = [f"{counts.done:,} {'known to be ' * bool(counts.handed_over)}{done}", *other_outcomes(counts)]
    text = f"{plural(counts.total, 'task')}: {', '.join(parts)}."
    named = [(outcome.value, ledger.task_ids(outcome)) for outcome in _FINAL]
    for what, task_ids in (*named, (f"{done} more than once", ledger.done_twice())):
        if task_ids:
            labels = some([ledger.label(task_id) for task_id in task_ids], MOST_CELLS)
            subject = f"Task {labels} was" if len(task_ids) == 1 else f"Tasks {labels} were"
            text += f" {subject} {what}."
    return f"{text} {warning(counts)}".rstrip()
