"""Define how the bars of a timeline look.

A strong bar is work. Of a foreign worker a pale bar is a task that it held, and a thin mark is a task that was handed
over to it. A hatch covers only the foot of a bar, so it tells styles apart without color and leaves the number clear.
"""

from __future__ import annotations

from typing import Any

from labkit.charts import colours
from labkit.charts.chart import Style
from labkit.charts.colours import BUFFERED, DONE, FAILED, FAINT, INK, OCHRE, REDELIVERED, TROUBLE, UNKNOWN
from labkit.ledger import Span
from labkit.results.run_history import RunHistory

STYLES = {
    "finished": Style("done", DONE),
    "acknowledged": Style("acknowledged", DONE),
    "redelivered": Style("redelivered", REDELIVERED, "//"),
    "crashed": Style("interrupted", TROUBLE, "xx"),
    "failed": Style("failed", FAILED, ".."),
    "rejected": Style("rejected", FAILED, ".."),
    "delayed": Style("retry scheduled", FAILED, ".."),
    "running": Style("in progress", colours.UNACKNOWLEDGED),
    "held": Style("held", BUFFERED, "", OCHRE),
    "waiting": Style("in the worker's buffer", BUFFERED, "", OCHRE),  # below the bars
    "held again": Style("held, redelivered", BUFFERED, "//", REDELIVERED),
    "unanswered": Style("never acknowledged", BUFFERED, "xx", OCHRE),
    "back": Style("requeued", FAINT, "++", colours.MIDDLE),
    "unknown": Style("unknown", colours.PAPER, "", UNKNOWN),
    "handed over": Style("delivered with auto-ack", INK, thin=True),
    "handed over again": Style("redelivered with auto-ack", REDELIVERED, thin=True),
}
PAUSED: dict[str, Any] = {"facecolor": "none", "edgecolor": colours.CHALK, "hatch": "||", "linewidth": 0}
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


def styles_in(history: RunHistory) -> set[str]:
    """Return the keys of the styles that a run's bars have."""
    styles = {style_of(span) for span in history.spans if span.lane is not None}
    if any(map(waited, history.spans)):
        styles.add("waiting")
    if history.blind_spots:
        styles.add("unknown")
    return styles
