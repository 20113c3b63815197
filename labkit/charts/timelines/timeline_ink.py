"""Keep a timeline's ink proportional to time, however many tasks there are.

Bars that are too thin to draw one by one are pooled into columns, in which each style's height is its share of the
time. Outlines and minimum widths can change only a few percent of a row. In a dense run, thin lines divide the
tasks, so that only a long task is a plain stretch of color.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from matplotlib.collections import PolyCollection
from matplotlib.lines import Line2D

from labkit.charts.drawing.chart import Panel, Style
from labkit.charts.drawing.colours import INK
from labkit.results.run_facts.run_history import RunHistory

Bars = npt.NDArray[np.float64]  # a row for each bar: its start, stop, top and bottom

COLUMNS = 350  # along the time axis, which makes each about three pixels wide
MAX_THIN_BARS = 20  # of one style in one lane; any more are pooled
MAX_WIDENING = 0.02  # the share of a lane that one style's bars may gain so that they stay visible
MAX_OUTLINE = 0.04  # the share of a bar's width that its outline may cover
MIN_HEIGHT = 0.03  # the share of a column that a style gets if it occurs there at all
INSTANT = 1e-9  # the share of the axis that a task without a duration takes
POINTS_PER_INCH = 72
NARROW_SHARE = 0.01  # of the axis; a shorter task's outline is too thin to see
MAX_NARROW_BARS = 20  # a run with more is dense
DIVIDER: dict[str, Any] = {"color": INK, "alpha": 0.65, "linewidth": 0.5, "solid_capstyle": "butt"}
DIVIDER_SPACING = 0.03  # inches; closer lines would hide the bars' color
MAX_DIVIDED_GAP = 0.007  # inches; a wider gap between two bars is visible without a line
DIVIDED_NOTE = "Thin lines separate tasks."
POOLED_NOTE = "Thin lines separate tasks, and a half-height bar is half idle."


def is_dense(histories: Sequence[RunHistory], end: float) -> bool:
    """Return True if any run has many bars that are too narrow for an outline, on an axis of ``end`` seconds."""
    narrow = NARROW_SHARE * end
    return any(
        sum(0 < span.ended - span.started < narrow for span in history.spans) > MAX_NARROW_BARS
        for history in histories
    )


def density_note(histories: Sequence[RunHistory], end: float) -> str:
    """Return how to read the bars of dense runs, on an axis of ``end`` seconds."""
    thin = Counter(
        (number, span.worker, span.lane)
        for number, history in enumerate(histories)
        for span in history.spans
        if 0 < span.ended - span.started < end / COLUMNS
    )
    return POOLED_NOTE if max(thin.values(), default=0) > MAX_THIN_BARS else DIVIDED_NOTE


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
    outlines = []
    colors = []
    for (top, bottom), pooled_bars in by_lane.items():
        # A column ends where a separate bar begins, so that the bar hides none of the column's ink.
        cuts = [boxes[boxes[:, 2] == top, :2].ravel() for boxes in separate.values()]
        edges = np.unique(np.concatenate([np.linspace(0, end, COLUMNS + 1), *cuts]))
        shares = np.array([_shares(boxes, edges) for boxes in pooled_bars.values()])
        heights = shares.cumsum(axis=0) / np.maximum(1.0, shares.sum(axis=0))
        # The layers overlap, tallest first, because the background would show through a seam.
        outlines += [
            np.column_stack([edges.repeat(2), np.pad(height.repeat(2), 1) * (top - bottom) + bottom])
            for height in heights[::-1]
        ]
        colors += [style.colour for style in reversed(pooled_bars)]
    if outlines:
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
    if look["linewidth"]:
        left, right = panel.get_xlim()
        points = (stop - start) / (right - left) * panel.inches[0] * POINTS_PER_INCH
        look["linewidth"] = np.minimum(look["linewidth"], MAX_OUTLINE * points)
    # matplotlib is much faster with one array than with a list, although its annotations ask for a list.
    corners: Any = np.stack([start, top, start, bottom, stop, bottom, stop, top], axis=1).reshape(-1, 4, 2)
    panel.add_collection(PolyCollection(corners, **{"zorder": 2, **look}), autolim=False)


def draw_dividers(panel: Panel, bars: Bars, end: float, second: float) -> None:
    """Draw a line wherever a bar follows another without a visible gap. ``second`` is the seconds in an inch."""
    start, stop, top, bottom = bars[np.lexsort((bars[:, 0], bars[:, 2]))].T
    touches = (top[1:] == top[:-1]) & (start[1:] - stop[:-1] < MAX_DIVIDED_GAP * second)
    followers = np.flatnonzero(touches) + 1
    if not len(followers):
        return
    cells = np.floor(start[followers] / (DIVIDER_SPACING * second))
    is_first = np.append(True, (np.diff(cells) != 0) | (np.diff(top[followers]) != 0))
    lines = followers[is_first]
    # Among pooled bars, a line mustn't be taller than the column that it stands in.
    heights = np.ones(len(lines))
    is_pooled = _lane_counts(np.column_stack([start, stop, top, bottom]), end / COLUMNS) > MAX_THIN_BARS
    edges = np.linspace(0, end, COLUMNS + 1)
    for lane_top in np.unique(top[is_pooled]):
        in_lane = top == lane_top
        shares = _shares(np.column_stack([start[in_lane], stop[in_lane]]), edges)
        pooled = in_lane[lines] & is_pooled[lines]
        columns = np.clip(np.searchsorted(edges, start[lines[pooled]], "right") - 1, 0, COLUMNS - 1)
        heights[pooled] = np.minimum(1.0, shares[columns])
    line_tops = bottom[lines] - heights * (bottom[lines] - top[lines])
    # One broken line is much faster to draw than thousands of separate ones.
    breaks = np.full(len(lines), np.nan)
    x = np.column_stack([start[lines], start[lines], breaks]).ravel()
    y = np.column_stack([line_tops, bottom[lines], breaks]).ravel()
    panel.add_artist(Line2D(x, y, zorder=2.2, snap=True, **DIVIDER))


def _lane_counts(bars: Bars, width: float) -> npt.NDArray[np.float64]:
    """Return for each bar that is thinner than ``width`` how many such bars its lane has, and 0 for the others."""
    is_thin = bars[:, 1] - bars[:, 0] < width
    _, lanes = np.unique(bars[:, 2], return_inverse=True)
    return np.where(is_thin, np.bincount(lanes, is_thin)[lanes], 0.0)


def _shares(bars: Bars, edges: npt.NDArray[np.float64]) -> npt.NDArray[np.float64]:
    """Return the share of each column between the edges that the bars cover."""
    starts = np.sort(bars[:, 0])
    earliest_stops = bars[:, 0] + INSTANT * edges[-1]
    stops = np.maximum(bars[:, 1], earliest_stops)
    stops.sort()
    begun = np.searchsorted(starts, edges)
    ended = np.searchsorted(stops, edges, "right")
    # The time covered up to each edge: since every earlier start, minus since every earlier stop
    covered = (begun - ended) * edges - np.pad(starts.cumsum(), (1, 0))[begun]
    covered += np.pad(stops.cumsum(), (1, 0))[ended]
    shares = np.diff(covered) / np.diff(edges)
    return np.where(begun[1:] > ended[:-1], np.maximum(shares, MIN_HEIGHT), 0.0)
