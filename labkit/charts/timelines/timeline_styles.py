"""Define how the bars of a timeline look.

A strong bar is work. Of a foreign worker a pale bar is a task that it held, and a thin mark is a task that was handed
over to it. A hatch covers only the foot of a bar, so it tells styles apart without color and leaves the number clear.
"""

import math
from collections.abc import Mapping
from typing import Any

from labkit.charts.drawing import colours
from labkit.charts.drawing.chart import Style
from labkit.charts.drawing.colours import (
    BUFFERED,
    DONE,
    FAILED,
    FAINT,
    INK,
    OCHRE,
    REDELIVERED,
    TROUBLE,
    UNKNOWN,
)
from labkit.ledger import Kind, Outcome, Span
from labkit.results.run_facts.run_history import RunHistory

STYLES = {
    "finished": Style("done", DONE),
    "acknowledged": Style("acknowledged", DONE),
    "redelivered": Style("redelivered", REDELIVERED, "//"),
    "retried": Style("retried", REDELIVERED, "//"),
    "crashed": Style("interrupted", TROUBLE, "xx"),
    "failed": Style("failed", FAILED, ".."),
    "rejected": Style("rejected", FAILED, ".."),
    "delayed": Style("retry scheduled", FAILED, ".."),
    "dead-lettered": Style("dead-lettered", INK),
    "running": Style("in progress", colours.UNACKNOWLEDGED),
    "unacknowledged": Style(
        "never acknowledged", colours.UNACKNOWLEDGED, "\\\\"
    ),  # although it was processed
    "held": Style("held", BUFFERED, "", OCHRE),
    "waiting": Style("in the worker's buffer", BUFFERED, "", OCHRE),  # below the bars
    "held again": Style("held, redelivered", BUFFERED, "//", REDELIVERED),
    "unanswered": Style("never acknowledged", BUFFERED, "xx", OCHRE),
    "back": Style("requeued", FAINT, "++", colours.MIDDLE),
    "unknown": Style("unknown", colours.PAPER, "", UNKNOWN),
    "handed over": Style("delivered with auto-ack", INK, thin=True),
    "handed over again": Style("redelivered with auto-ack", REDELIVERED, thin=True),
}
# It is translucent, so that a paused task keeps its color.
PAUSED: dict[str, Any] = {
    "facecolor": (colours.PAPER, 0.55),
    "edgecolor": colours.STONE,
    "hatch": "||",
    "linewidth": 0,
}
# The period of the fault "fail". It has no fill, against which the failed attempts would be hard to see.
FAILING: dict[str, Any] = {"facecolor": "none", "edgecolor": INK, "linewidth": 1.2}
FAILING_LABEL = "every task fails"
FAULT_LINE: dict[str, Any] = {"color": INK, "linestyle": (0, (2, 1.2)), "linewidth": 2}
# The mark of a crash, or of a client that disconnected unexpectedly
CROSS: dict[str, Any] = {
    "marker": "X",
    "color": TROUBLE,
    "markeredgecolor": colours.PAPER,
    "linestyle": "",
}
_IF_REDELIVERED = {
    "finished": "redelivered",
    "acknowledged": "redelivered",
    "held": "held again",
    "handed over": "handed over again",
}
# How a delivery ends if its worker never answers: not at all, or together with the connection
_NO_ANSWER = (0, Kind.STOPPED, Kind.CRASHED)

StyledSpans = dict[Style, list[Span]]


def style_of(span: Span) -> str:
    """Return what became of a delivery, as a key of ``STYLES``."""
    if span.redelivered and span.how in _IF_REDELIVERED:
        return _IF_REDELIVERED[span.how]
    return "crashed" if span.how == "stopped" else span.how


def waited(span: Span) -> bool:
    """Return True if the task waited at a foreign worker before the worker began it, or still waits there."""
    return span.lane is None or (
        span.how in ("acknowledged", "rejected", "delayed", "back", "unanswered", "held")
        and span.delivered < span.started
    )


def styled_spans(
    history: RunHistory, task_styles: Mapping[str, Style] | None = None, *, with_retries: bool = False
) -> StyledSpans:
    """Return the spans that get a bar, by style.

    Args:
        history: The run.
        task_styles: By task ID, how a finished task looks instead.
        with_retries: If True, the last attempt at a task that failed shows whether it succeeded or was dead-lettered.
    """
    last_attempts = _last_attempts(history) if with_retries else {}
    unacknowledged = _unacknowledged(history)
    bars: dict[str | Style, list[Span]] = {}
    for span in history.spans:
        if span.lane is None:
            continue
        style: str | Style = last_attempts.get(id(span)) or style_of(span)
        if id(span) in unacknowledged:
            style = "unacknowledged"
        elif task_styles and span.how in ("finished", "acknowledged"):
            style = task_styles.get(span.task_id, style)
        bars.setdefault(style, []).append(span)
    return {STYLES[style] if isinstance(style, str) else style: spans for style, spans in bars.items()}


def _last_attempts(history: RunHistory) -> dict[int, str]:
    """Return "retried" or "dead-lettered" for the last attempt at each task that failed, by the span's identity."""
    failed = {span.task_id for span in history.spans if span.how in ("failed", "rejected", "delayed")}
    if not failed:
        return {}
    dead_lettered = set(history.ledger.task_ids(Outcome.DEAD_LETTERED))
    last = {span.task_id: span for span in history.spans if span.task_id in failed}
    styles = {}
    for task_id, span in last.items():
        if span.how in ("finished", "acknowledged"):
            styles[id(span)] = "retried"
        elif task_id in dead_lettered:
            styles[id(span)] = "dead-lettered"
    return styles


def _unacknowledged(history: RunHistory) -> set[int]:
    """Return the identities of the spans whose worker processed the task, but never answered the delivery."""
    # Going through the deliveries takes long, and hardly any run needs it.
    if all(record.done <= record.acknowledged + record.automatic for record in history.records.values()):
        return set()
    ledger = history.ledger
    unanswered = [
        delivery
        for delivery in ledger.deliveries()
        if delivery.result == Kind.FINISHED and not delivery.acked_early and delivery.end in _NO_ANSWER
    ]
    ends: dict[tuple[str, str], list[float]] = {}
    for span in ledger.spans(unanswered):
        ends.setdefault((span.task_id, span.worker), []).append(span.ended - history.zero)
    identities = set()
    for span in history.spans:
        candidates = ends.get((span.task_id, span.worker), [])
        if span.how == "finished" and any(math.isclose(span.ended, end, abs_tol=1e-9) for end in candidates):
            identities.add(id(span))
    return identities
