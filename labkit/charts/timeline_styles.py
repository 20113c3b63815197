"""Define how the bars of a timeline look.

A strong bar is work. Of a foreign worker a pale bar is a task that it held, and a thin mark is a task that was handed
over to it. A hatch covers only the foot of a bar, so it tells styles apart without color and leaves the number clear.
"""

from __future__ import annotations

from typing import Any

from labkit.charts import colours
from labkit.charts.chart import Style
from labkit.charts.colours import BLUE, FAINT, INK, LIGHT_BLUE, OCHRE, ORANGE, PURPLE, SKY, VERMILLION
from labkit.ledger import Span
from labkit.results.run_history import RunHistory

STYLES = {
    "finished": Style("done", BLUE),
    "acknowledged": Style("acknowledged", BLUE),
    "redelivered": Style("redelivered", ORANGE, "//"),
    "crashed": Style("interrupted", VERMILLION, "xx"),
    "failed": Style("failed", PURPLE, ".."),
    "rejected": Style("rejected", PURPLE, ".."),
    "delayed": Style("retry scheduled", PURPLE, ".."),
    "running": Style("in progress", SKY),
    "held": Style("held", LIGHT_BLUE, "", BLUE),
    "waiting": Style("in the worker's buffer", LIGHT_BLUE, "", BLUE),  # below the bars
    "held again": Style("held, redelivered", colours.LIGHT_ORANGE, "//", OCHRE),
    "unanswered": Style("never acknowledged", LIGHT_BLUE, "xx", BLUE),
    "back": Style("requeued", FAINT, "xx", colours.MIDDLE),
    "unknown": Style("unknown", colours.PAPER, "", OCHRE),
    "handed over": Style("delivered with auto-ack", INK, thin=True),
    "handed over again": Style("redelivered with auto-ack", OCHRE, thin=True),
}
PAUSED: dict[str, Any] = {"facecolor": "none", "edgecolor": colours.CHALK, "hatch": "||", "linewidth": 0}
# The mark of a crash, or of a client that disconnected unexpectedly
CROSS: dict[str, Any] = {
    "marker": "X",
    "color": VERMILLION,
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
