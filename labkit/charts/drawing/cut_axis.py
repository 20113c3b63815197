"""Keep an outlier from flattening the rest of a chart: decide where an axis ends, and mark what goes on beyond it."""

import math
from collections.abc import Iterable
from typing import Any, Literal

from labkit.charts.drawing.chart import LABEL_GAP, Panel
from labkit.charts.drawing.colours import INK, PAPER

# An outlier is more than the first factor times as large as the rest, and the axis ends at the second.
OUTLIER_FACTOR, LIMIT_FACTOR = 4.0, 1.75
# Between only two values, the gap is the finding, so the smaller one merely has to stay visible.
PAIR_OUTLIER_FACTOR, PAIR_LIMIT_FACTOR = 25.0, 20.0

ARROW_SIZE = 11  # points
BREAK_WIDTH = 4  # points
BREAK_START, BREAK_END = 0.84, 0.87  # shares of a bar's length, between which the slanted gap crosses it


def axis_limit(values: Iterable[float], floor: float = 0.0) -> float:
    """Return where an axis from zero ends: at the largest value, unless up to half of the values dwarf the rest.

    The result includes no margin, and is 0 if there are no values. Mark each value above it with ``mark_cut``.

    Args:
        values: The largest value of each bar, row or line. Infinity and NaN are ignored.
        floor: The axis is never cut below this value. Use it to keep a deadline in view, or to avoid magnifying noise.
    """
    ordered = sorted(value for value in values if math.isfinite(value))
    outlier_factor, limit_factor = OUTLIER_FACTOR, LIMIT_FACTOR
    if len(ordered) == 2:
        outlier_factor, limit_factor = PAIR_OUTLIER_FACTOR, PAIR_LIMIT_FACTOR
    for kept in range(max(1, math.ceil(len(ordered) / 2)), len(ordered)):
        rest = max(ordered[kept - 1], floor / limit_factor)
        if rest > 0 and ordered[kept] > outlier_factor * rest:
            return max(limit_factor * rest, floor)
    return max(ordered, default=0.0)


def mark_cut(
    panel: Panel,
    x: float,
    y: float,
    text: str = "",
    *,
    axis: Literal["x", "y"] = "x",
    color: str = INK,
    thickness: float = 0.0,
    side: Literal["left", "right"] = "left",
    **text_style: Any,
) -> None:
    """Mark with an arrowhead that a bar, a row or a line goes on beyond this point. The caller clips the data.

    Args:
        panel: The panel, whose limits stay as they are.
        x: Where the drawing stops, in data coordinates.
        y: Likewise.
        text: The true value, such as "48 s".
        axis: The axis that is cut.
        color: The arrowhead's color.
        thickness: For a bar, its thickness in data coordinates. The bar then gets a slanted gap near its end.
        side: The side of the arrowhead on which the text stands.
        text_style: Keyword arguments for the text, such as ``weight``.
    """
    mark: dict[str, Any] = {
        "scalex": False,
        "scaley": False,
        "clip_on": False,
        "in_layout": False,
        "zorder": 5,
    }
    if thickness:
        end, middle = (x, y) if axis == "x" else (y, x)
        along = [BREAK_START * end, BREAK_END * end]
        across = [middle + thickness / 2, middle - thickness / 2]
        gap = (along, across) if axis == "x" else (across, along)
        panel.plot(*gap, color=PAPER, linewidth=BREAK_WIDTH, solid_capstyle="projecting", **mark)
    arrow = ">" if axis == "x" else "^"
    panel.plot(x, y, marker=arrow, markersize=ARROW_SIZE, color=color, markeredgecolor=PAPER, **mark)
    if text:
        distance = LABEL_GAP + ARROW_SIZE / 72 / 4  # inches
        ground = {"facecolor": PAPER, "edgecolor": "none", "pad": 1}
        style = {"bbox": ground, "zorder": 5, "in_layout": False, **text_style}
        if side == "left":
            panel.write(x, y, text, right=-distance, ha="right", **style)
        else:
            panel.write(x, y, text, right=distance, **style)
