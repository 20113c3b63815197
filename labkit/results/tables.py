"""Tables that show which worker received which task, and what happened to it."""

from collections.abc import Sequence
from dataclasses import dataclass

from labkit.base.markup import fragment, render
from labkit.base.words import some
from labkit.errors import UsageError
from labkit.ledger import Delivery, Kind, Ledger, Outcome
from labkit.ledger.evidence import Evidence
from labkit.ledger.task_states import DISCONNECTS
from labkit.results.explanation.account import ending_of
from labkit.results.explanation.ending import Place
from labkit.results.one_run.run import Run, warning
from labkit.results.one_run.task_history import Entry as Entry
from labkit.results.one_run.task_history import TaskHistory, task_history
from labkit.results.run_facts.facts import RunFacts
from labkit.results.table_text import html_table

__all__ = ["TaskHistory", "task_history"]

NO_WORKER = "no worker"  # the row of the tasks that were never delivered
MOST_CELLS = 60  # in a row; further tasks are counted
# If a task's last delivery has one of these results, the table shows what happened to the task afterwards.
_NOT_FINAL = ("open", "requeued", "unanswered")
_FINAL = {Outcome.LOST: "lost", Outcome.HANDED_OVER: "handed over", Outcome.DONE_ELSEWHERE: "elsewhere"}
_UNDELIVERED = _FINAL | {
    Outcome.UNROUTABLE: "returned",
    Outcome.DEAD_LETTERED: "dead-lettered",
    Outcome.UNKNOWN: "unknown",
    Outcome.UNPUBLISHED: "never published",
}

# These follow labkit.charts.drawing.colours, which can't be imported without matplotlib.
_GREEN = "#009E73"
_VIOLET = "#5C5FC4"  # the lighter shade, which is visible in both themes
_PURPLE = "#CC79AD"
_ORANGE = "#E69F00"
_RED = "#D55E00"
_GRAY = "#8A8A8A"

# The result of one delivery: mark, meaning, color, style of the border.
_STYLES = {
    "done": ("✔", "done", _GREEN, "solid"),
    "redone": ("↻", "redelivered and done", _VIOLET, "solid"),
    "done twice": ("✔✔", "done a second time", _RED, "double"),
    "unacked": ("✔…", "done, but not acknowledged", _GREEN, "dashed"),
    "not acked": ("✔↩", "done, but requeued because it was never acknowledged", _GREEN, "dotted"),
    "requeued": ("↩", "requeued", _GRAY, "dotted"),
    "lost": ("✘", "lost", _RED, "dashed"),
    "handed over": ("⇥", "handed over, outcome unknown", _GRAY, "dotted"),
    "elsewhere": ("✔⇥", "done elsewhere", _GREEN, "solid"),
    "open": ("…", "not done yet", _GRAY, "dotted"),
    "failed": ("!", "failed", _PURPLE, "dashed"),
    # Never delivered:
    "returned": ("✕", "returned as unroutable", _RED, "dashed"),
    "dead-lettered": ("⚑", "dead-lettered", _PURPLE, "dashed"),
    "unknown": ("?", "unaccounted for", _GRAY, "dotted"),
    "never published": ("∅", "never published", _RED, "dotted"),
    # Of a foreign worker:
    "acked": ("✔", "acknowledged", _GREEN, "solid"),
    "reacked": ("↻", "redelivered and acknowledged", _VIOLET, "solid"),
    "acked twice": ("✔✔", "acknowledged a second time", _RED, "double"),
    "held": ("…", "held, not acknowledged yet", _ORANGE, "dotted"),
    "unanswered": (
        "…↩",
        "requeued because the worker disconnected without acknowledging it",
        _ORANGE,
        "dotted",
    ),
    "rejected": ("!", "rejected", _PURPLE, "dashed"),
}
_DELIVERIES_HTML = """\
{% for cell in cells[:most] %}
  {% set mark, meaning, color, border = styles[cell.result] -%}
  <span title="{{ meaning }}" style="display:inline-block; min-width:2.6em; text-align:center; margin:.12em; \
padding:.12em .35em; border:{{ 3 if border == 'double' else 2 }}px {{ border }} {{ color }}; border-radius:.3em; \
background:{{ color }}22"><span style="{{ 'text-decoration:line-through;' if cell.result == 'lost' else '' }}">
  {{- cell.label }}</span> <b>{{ mark }}</b></span>
{%- endfor %}
{% if cells[most:] %}<span style="padding:.15em .5em">and {{ cells[most:] | length }} more</span>{% endif %}"""
_TABLE_HTML = """\
{{ table }}<div style="font-size:1.1em; opacity:.85">
{%- for words in key %}<span style="display:inline-block; margin-right:1.6em">{{ words }}</span>{% endfor -%}
</div><div style="font-size:1.15em; margin:.2em 0">{{ text }}</div>"""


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
        return [f"{mark} {' / '.join(texts)}" for mark, texts in meanings.items()]

    def _repr_html_(self) -> str:
        rows = [
            (
                fragment("<b>{{ name }}</b>", name=name),
                fragment(_DELIVERIES_HTML, cells=cells, most=MOST_CELLS, styles=_STYLES),
            )
            for name, cells in self.rows.items()
        ]
        name_css = "text-align:left; vertical-align:top; padding:.35em .8em .35em 0; font-size:1.1em"
        table = html_table(
            rows,
            css="margin:.3em 0; font-size:1.15em; max-width:56em",
            cell_css=(name_css, "text-align:left; padding:.15em 0; white-space:normal"),
        )
        return render(_TABLE_HTML, table=table, key=self._key(), text=self.text)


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
    ledger = ledger.before_cleanup()
    outcomes = ledger.outcomes()
    deliveries = ledger.deliveries()
    workers = ledger.workers
    rows: dict[str, list[Cell]] = {name: [] for name in workers}
    repeats = _repeats(deliveries)
    last_deliveries = {delivery.task: delivery for delivery in deliveries}
    undelivered = dict(outcomes)
    for index, delivery in enumerate(deliveries):
        task_id = ledger.task_id(delivery.task)
        undelivered.pop(task_id, None)
        result = _result(delivery, done_before=index in repeats)
        if result in _NOT_FINAL and delivery is last_deliveries[delivery.task]:
            result = _FINAL.get(outcomes[task_id], result)
        rows[workers[delivery.worker]].append(Cell(ledger.label(task_id), result))
    for task_id, outcome in undelivered.items():
        cell = Cell(ledger.label(task_id), _UNDELIVERED.get(outcome, "open"))
        rows.setdefault(NO_WORKER, []).append(cell)
    return DeliveryTable(
        {name: tuple(cells) for name, cells in rows.items()},
        _sentence(run.facts if isinstance(run, Run) else RunFacts(ledger, {})),
    )


def _repeats(deliveries: Sequence[Delivery]) -> set[int]:
    """Return the indexes of the deliveries that finished a task that had already been finished."""
    # A duplicate that a worker acknowledges without processing it has no end time, and doesn't count.
    finishes = [
        (delivery.ended, index, delivery.task)
        for index, delivery in enumerate(deliveries)
        if delivery.ended is not None and (delivery.result == Kind.FINISHED or _only_acked(delivery))
    ]
    finished: set[int] = set()
    repeats = set()
    for _, index, task in sorted(finishes):
        if task in finished:
            repeats.add(index)
        finished.add(task)
    return repeats


def _only_acked(delivery: Delivery) -> bool:
    """Return True if the worker acknowledged a task and its work is not seen."""
    return not delivery.result and delivery.end == Kind.ACKNOWLEDGED


def _result(delivery: Delivery, done_before: bool) -> str:
    """Return the result of a delivery as a key of the styles."""
    if delivery.result == Kind.FINISHED and not delivery.end:
        return "unacked"
    if delivery.result == Kind.FINISHED and (delivery.acked_early or delivery.end not in DISCONNECTS):
        if done_before:
            return "done twice"
        return "redone" if delivery.redelivered else "done"
    if delivery.end in DISCONNECTS:
        if delivery.acked_early:
            return "lost"
        if delivery.mode.evidence is Evidence.ANSWERS:
            return "unanswered"
        return "not acked" if delivery.result == Kind.FINISHED else "requeued"
    if delivery.end == Kind.REQUEUED:
        return "requeued"
    if delivery.result:
        return "failed"
    if delivery.end == Kind.HANDED_OVER:
        return "handed over"
    if _only_acked(delivery):
        if done_before:
            return "acked twice"
        return "reacked" if delivery.redelivered else "acked"
    if delivery.end in (Kind.REJECTED, Kind.DEAD_LETTERED):
        return "rejected"
    return "held" if delivery.mode.evidence is Evidence.ANSWERS else "open"


def _sentence(facts: RunFacts) -> str:
    """Return how many tasks have each outcome, and which of them are worth a look."""
    ledger = facts.ledger
    counts = facts.counts
    ending = ending_of(facts)
    text = f"{ending.counts_text()}."
    named = [(Place.of(outcome).value, ledger.task_ids(outcome)) for outcome in _FINAL]
    for what, task_ids in (*named, (ending.repeat_words, facts.done_twice)):
        if task_ids:
            labels = some([ledger.label(task_id) for task_id in task_ids], MOST_CELLS)
            subject = f"Task {labels} was" if len(task_ids) == 1 else f"Tasks {labels} were"
            text += f" {subject} {what}."
    return f"{text} {warning(counts)}".rstrip()
