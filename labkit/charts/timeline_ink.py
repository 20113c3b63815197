"""Keep a timeline's ink proportional to time, however many tasks there are.

Bars that are too thin to draw one by one are pooled into columns, in which each style's height is its share of the
time. Outlines and minimum widths can change only a few percent of a row.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
import numpy.typing as npt
from matplotlib.collections import PolyCollection

from labkit.charts.chart import Panel, Style
from labkit.results.run_history import RunHistory

Bars = npt.NDArray[np.float64]  # a row for each bar: its start, stop, top and bottom

COLUMNS = 350  # along the time axis, which makes each about three pixels wide
MAX_THIN_BARS = 20  # of one style in one lane; any more are pooled
MAX_WIDENING = 0.02  # the share of a lane that one style's bars may gain so that they stay visible
MAX_OUTLINE = 0.04  # the share of a bar's width that its outline may cover
MIN_HEIGHT = 0.03  # the share of a column that a style gets if it occurs there at all
INSTANT = 1e-9  # the share of the axis that a task without a duration takes
POINTS_PER_INCH = 72
POOLED_NOTE = "Where tasks are too short for separate bars, height shows their share of the time."


def pooling_note(histories: Iterable[RunHistory], end: float) -> str:
    """Return how to read pooled bars, or "" if no lane has that many thin bars on an axis of ``end`` seconds."""
    thin = Counter(
        (number, span.worker, span.lane)
        for number, history in enumerate(histories)
        for span in history.spans
        if 0 < span.ended - span.started < end / COLUMNS
    )
    return POOLED_NOTE if max(thin.values(), default=0) > MAX_THIN_BARS else ""


def pool_thin_bars(panel: Panel, bars: Mapping[Style, Bars], end: float) -> dict[Style, Bars]:
    """Draw the bars that are too thin and too many to tell apart, and return the others."""
    separate = {}
    by_lane: dict[tuple[float, float], dict[Style, Bars]] = {}
    for style, boxes in bars.items():
        is_pooled = _lane_counts(boxes, end / COLUMNS) > MAX_THIN_BARS
        if not is_pooled.all():
            separate[style] = boxes[~is_pooled]
        pooled = boxes[is_pooled]
        for top, bottom in np.unique(pooled[:, 2:], axis=0):
            by_lane.setdefault((top, bottom), {})[style] = pooled[pooled[:, 2] == top]
    for (top, bottom), pooled_bars in by_lane.items():
        # A column ends where a separate bar begins, so that the bar hides none of the column's ink.
        cuts = [boxes[boxes[:, 2] == top, :2].ravel() for boxes in separate.values()]
        edges = np.unique(np.concatenate([np.linspace(0, end, COLUMNS + 1), *cuts]))
        shares = np.array([_shares(boxes, edges) for boxes in pooled_bars.values()])
        heights = shares.cumsum(axis=0) / np.maximum(1.0, shares.sum(axis=0))
        # The layers overlap, tallest first, because the background would show through a seam.
        outlines = [
            np.column_stack([edges.repeat(2), np.pad(height.repeat(2), 1) * (top - bottom) + bottom])
            for height in heights[::-1]
        ]
        colors = [style.colour for style in reversed(pooled_bars)]
        layers = PolyCollection(outlines, facecolors=colors, linewidths=0, snap=False, zorder=1.9)
        panel.add_collection(layers, autolim=False)
    return separate


def widened(bars: Bars, min_width: float, end: float) -> Bars:
    """Return the bars with a minimum width in seconds, which shrinks if many bars in a lane need it."""
    allowed = MAX_WIDENING * end / np.maximum(1, _lane_counts(bars, min_width))
    stops = np.maximum(bars[:, 1], bars[:, 0] + np.minimum(min_width, allowed))
    return np.column_stack([bars[:, 0], stops, bars[:, 2:]])


def draw_bars(panel: Panel, bars: Bars, **look: Any) -> None:
    """Draw separate bars with the keyword arguments of a collection. Narrow bars get thinner outlines."""
    start, stop, top, bottom = bars.T
    left, right = panel.get_xlim()
    points = (stop - start) / (right - left) * panel.inches[0] * POINTS_PER_INCH
    look["linewidth"] = np.minimum(look["linewidth"], MAX_OUTLINE * points)
    corners = np.stack([start, top, start, bottom, stop, bottom, stop, top], axis=1).reshape(-1, 4, 2)
    panel.add_collection(PolyCollection(list(corners), **{"zorder": 2, **look}), autolim=False)


def _lane_counts(bars: Bars, width: float) -> npt.NDArray[np.float64]:
    """Return for each bar that is thinner than ``width`` how many such bars its lane has, and 0 for the others."""
    is_thin = bars[:, 1] - bars[:, 0] < width
    _, lanes = np.unique(bars[:, 2], return_inverse=True)
    return np.where(is_thin, np.bincount(lanes, is_thin)[lanes], 0.0)


def _shares(bars: Bars, edges: npt.NDArray[np.float64]) -> npt.NDArray[np.float64]:
    """Return the share of each column between the edges that the bars cover."""
    starts = np.sort(bars[:, 0])
    stops = np.sort(np.maximum(bars[:, 1], bars[:, 0] + INSTANT * edges[-1]))
    begun = np.searchsorted(starts, edges)
    ended = np.searchsorted(stops, edges, "right")
    # The time covered up to each edge: since every earlier start, minus since every earlier stop
    covered = (begun - ended) * edges - np.pad(starts.cumsum(), (1, 0))[begun]
    covered += np.pad(stops.cumsum(), (1, 0))[ended]
    shares = np.diff(covered) / np.diff(edges)
    return np.where(begun[1:] > ended[:-1], np.maximum(shares, MIN_HEIGHT), 0.0)
