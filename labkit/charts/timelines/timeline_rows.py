"""Draw the rows of every timeline: the workers' bars, and the marks of pauses, crashes, closures and outages."""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Sequence
from operator import attrgetter
from typing import Any, NamedTuple

import numpy as np
from matplotlib.collections import LineCollection
from matplotlib.patches import Rectangle

from labkit.charts.drawing.chart import BROKER_DOWN, Panel, Style
from labkit.charts.drawing.colours import ALARM, PALE, PAPER
from labkit.charts.timelines.team_marks import draw_stints
from labkit.charts.timelines.timeline_ink import Bars, draw_bars, draw_dividers, pool_thin_bars, widened
from labkit.charts.timelines.timeline_layout import LOWEST_ROW, MAX_EMPTY_SLOTS, Edges, WorkerRow
from labkit.charts.timelines.timeline_styles import (
    CROSS,
    FAILING,
    FAULT_LINE,
    PAUSED,
    STYLES,
    StyledSpans,
    waited,
)
from labkit.ledger import Span
from labkit.results.one_run.task_popups import Spot
from labkit.results.run_facts.run_history import RunHistory

HATCHED_SHARE = 0.3  # of a bar's height
MAX_CLICKABLE = 1000  # bars
FAILURES = (STYLES["failed"], STYLES["rejected"], STYLES["delayed"], STYLES["dead-lettered"])

# In inches
MARK_WIDTH = 0.05  # of a task that was handed over
MIN_BAR_WIDTH = 0.01
THINNEST_GAP = 0.006  # between two bars that are not drawn as one
LOWEST_FOOTED_BAR = 0.28  # a lower bar is hatched all over, because a foot would be too thin for the pattern
MIN_HATCHED_WIDTH = 0.15  # in a dense run or a low row, a pattern would turn a narrower one into a speck
LOWEST_OUTLINED_BAR = 0.06  # an outline or a pattern would cover a lower bar

# In points
MIN_CROSS = 7.0
MAX_CROSS = 20.0


class Handover(NamedTuple):
    """The deliveries with auto-ack that share one mark, which ends at ``last``."""

    worker: str
    last: float
    spans: list[Span]


class Crowd(NamedTuple):
    """A period in which a worker held up to ``peak`` tasks that have no lane of their own."""

    worker: str
    start: float
    stop: float
    peak: int


class TimelineRows:
    """Draws one run in a panel that has its final size and limits. ``TimelineLabels`` adds the text.

    Args:
        panel: The panel, with seconds from left to right, and a y-axis that points down.
        history: The run.
        rows: The place of each worker.
        reach: The seconds beyond which nothing may be drawn.

    Attributes:
        second: The seconds in an inch.
        scale: The inches in a unit of the y-axis.
        separate_spans: The spans that have a place of their own in a lane.
        marks: By worker, the periods that are covered by marks.
    """

    def __init__(self, panel: Panel, history: RunHistory, rows: dict[str, WorkerRow], reach: float) -> None:
        self.panel = panel
        self.history = history
        self.rows = rows
        self.reach = reach
        width, height = panel.inches
        left, right = panel.get_xlim()
        bottom, top = panel.get_ylim()
        self.second = (right - left) / width
        self.scale = height / (bottom - top)
        self.spans: dict[str, list[Span]] = {name: [] for name in rows}
        for span in history.spans:
            self.spans[span.worker].append(span)
        self.separate_spans: StyledSpans = {}
        self.marks: defaultdict[str, list[tuple[float, float]]] = defaultdict(list)
        self.handovers: list[Handover] = []
        self.crowds: list[Crowd] = []

    @property
    def has_room_for_text(self) -> bool:
        """True if the rows are tall enough for a line of text."""
        return all(row.height * self.scale >= LOWEST_ROW for row in self.rows.values())

    def draw(self, bars: StyledSpans, extent: Edges, *, with_stints: bool, is_dense: bool) -> None:
        """Draw everything but the text.

        Args:
            bars: The spans to draw, by style.
            extent: The top and the bottom of an outage.
            with_stints: If True, a ground shows when a worker was starting and running. Otherwise, a line shows when
                it was connected.
            is_dense: If True, thin lines divide the tasks, because white outlines would look like idle time.
        """
        if with_stints:
            edges = {name: row.edges for name, row in self.rows.items()}
            draw_stints(self.panel, self.history, edges, self.scale)
        else:
            self._draw_connections()
        self._draw_absences(extent)
        for name, row in self.rows.items():
            self._draw_waiting(name, row)
            self._draw_crowds(name, row)
        self._draw_tasks(bars, is_dense)
        self._draw_crosses()
        self._draw_closures()

    def draw_fault_line(self, time: float, extent: Edges) -> None:
        """Draw a dashed line across all rows, behind the tasks."""
        self.panel.plot([time] * 2, extent, zorder=1, **FAULT_LINE)
        for name in self.rows:
            self._reserve(name, time, MARK_WIDTH)

    def draw_failing_period(self, start: float, stop: float, extent: Edges) -> None:
        """Outline the period in which every attempt failed."""
        top, bottom = extent
        self.panel.add_patch(
            Rectangle((start, top), stop - start, bottom - top, zorder=1, clip_on=False, **FAILING)
        )

    def spots(self) -> dict[str, list[Spot]]:
        """Return by task where its bars can be clicked on; none if there are too many."""
        if len(self.history.spans) > MAX_CLICKABLE:
            return {}
        spots: dict[str, list[Spot]] = {}
        figure = self.panel.figure.bbox
        to_pixels = self.panel.transData.transform
        for span in self.history.spans:
            if span.lane is None or self.rows[span.worker].hides(span.lane):
                continue
            top, bottom = self.lane(span)
            end = max(span.ended, span.started + MARK_WIDTH * self.second)
            (left, high), (right, low) = to_pixels([(span.started, top), (end, bottom)]) * 100 / figure.width
            place = (left, 100 * figure.height / figure.width - high, right - left, high - low)
            spots.setdefault(span.task_id, []).append(place)
        return spots

    def lane(self, span: Span) -> Edges:
        """Return the top and the bottom of a span's bar."""
        return self.rows[span.worker].lanes[span.lane or 0]

    def hatch_top(self, top: float, bottom: float) -> float:
        """Return where the hatch begins on a bar with these edges."""
        if (bottom - top) * self.scale < LOWEST_FOOTED_BAR:
            return top
        return bottom - (bottom - top) * HATCHED_SHARE

    def next_start(self, worker: str, at: float) -> float:
        """Return when the worker's first bar after this moment starts; infinity if there is none."""
        spans = self.spans[worker]
        following = bisect_right(spans, at, key=attrgetter("started"))
        return spans[following].started if following < len(spans) else math.inf

    # --- behind the bars ---------------------------------------------------------------------

    def _draw_connections(self) -> None:
        lines = [
            [(max(start, 0), y), (stop, y)]
            for name, start, stop in self.history.connected
            for y in self._line_heights(name)
        ]
        self.panel.add_collection(LineCollection(lines, colors=PALE, linewidths=1.5, zorder=0.5))

    def _line_heights(self, worker: str) -> list[float]:
        """Return where the lines go that show a connected worker: one for each slot of a small pool, or else one."""
        row = self.rows[worker]
        if self.history.facts.conditions.any_pool([worker]) and len(row.lanes) <= MAX_EMPTY_SLOTS:
            return [(top + bottom) / 2 for top, bottom in row.lanes]
        return [row.middle]

    def _draw_absences(self, extent: Edges) -> None:
        """Draw outages, blind spots and pauses, so that they look neither like idle time nor like a long task."""
        history = self.history
        top, bottom = extent
        for start, stop in history.downtimes:
            self.panel.add_patch(
                Rectangle((start, top), stop - start, bottom - top, zorder=0.7, **BROKER_DOWN)
            )
        blind_spots = [(gap.start, gap.end, *self.rows[gap.worker].edges) for gap in history.blind_spots]
        self._boxes(blind_spots, **STYLES["unknown"].patch_style(), linestyle="--")
        pauses = [(start, stop, *self.rows[name].edges) for name, start, stop in history.paused]
        self._boxes(pauses, **PAUSED, zorder=2.8)

    def _boxes(self, boxes: Sequence[tuple[float, ...]], **look: Any) -> None:
        if boxes:
            draw_bars(self.panel, np.array(boxes), **look)

    # --- tasks -------------------------------------------------------------------------------

    def _draw_tasks(self, bars: StyledSpans, is_dense: bool) -> None:
        is_crowded = any(row.is_crowded for row in self.rows.values())
        boxes = {}
        for style, spans in bars.items():
            if is_crowded:
                spans = [span for span in spans if not self.rows[span.worker].hides(span.lane or 0)]
            if style.thin:
                self._draw_handovers(style, spans)
            elif spans:
                self.separate_spans[style] = spans
                boxes[style] = np.array([(span.started, span.ended, *self.lane(span)) for span in spans])
        if not boxes:
            return
        every_bar = np.concatenate(list(boxes.values()))
        is_low = np.median(every_bar[:, 3] - every_bar[:, 2]) * self.scale < LOWEST_OUTLINED_BAR
        for style, separate in pool_thin_bars(self.panel, boxes, self.reach).items():
            self._draw_bars(style, separate, is_dense, is_low)
        if is_dense or is_low:
            draw_dividers(self.panel, every_bar, self.reach, self.second)

    def _draw_bars(self, style: Style, bars: Bars, is_dense: bool, is_low: bool) -> None:
        # A task can fail instantly, and its bar must not disappear under the next one.
        is_failure = style in FAILURES
        min_width = 2 * MARK_WIDTH if is_failure else MIN_BAR_WIDTH
        bars = widened(bars, min_width * self.second, self.reach)
        look = {**style.patch_style(), "hatch": "", "edgecolor": style.edge or PAPER}
        look["zorder"] = 2.5 if is_failure else 2
        if is_dense or is_low:
            look["linewidth"] = 0.0
        draw_bars(self.panel, bars, **look)
        min_hatched = MIN_HATCHED_WIDTH if is_dense or not self.has_room_for_text else 0.0
        feet = bars[bars[:, 1] - bars[:, 0] >= min_hatched * self.second]
        if style.hatch and not is_low and len(feet):
            feet[:, 2] = [self.hatch_top(top, bottom) for top, bottom in feet[:, 2:]]
            pattern = {"facecolor": "none", "hatch": style.hatch + style.hatch[0], "linewidth": 0}
            draw_bars(self.panel, feet, **style.patch_style() | pattern, zorder=look["zorder"])

    def _draw_handovers(self, style: Style, spans: Sequence[Span]) -> None:
        """Draw a thin mark for each task that was handed over. Marks that are close together become one."""
        half = MARK_WIDTH / 2 * self.second
        groups: list[list[Span]] = []
        for span in sorted(spans, key=attrgetter("worker")):
            last = groups[-1][-1] if groups else None
            if last is not None and last.worker == span.worker and span.started - last.started < 4 * half:
                groups[-1].append(span)
            else:
                groups.append([span])
        boxes = []
        for group in groups:
            top, bottom = self.rows[group[0].worker].lanes[0]
            # A shorter mark, so that color is not the only difference
            if style == STYLES["handed over again"]:
                top = (top + bottom) / 2
            boxes.append((group[0].started - half, group[-1].started + half, top, bottom))
            self.handovers.append(Handover(group[0].worker, group[-1].started, group))
        self._boxes(boxes, **style.patch_style() | {"linewidth": 0, "clip_on": False})

    def _draw_waiting(self, worker: str, row: WorkerRow) -> None:
        """Draw below the bars when tasks waited at a foreign worker."""
        if row.waiting is None:
            return
        spans = [span for span in self.spans[worker] if waited(span)]
        start = np.array([span.delivered for span in spans])
        stop = np.array([span.ended if span.lane is None else span.started for span in spans])
        start, stop = merge_neighbours(start, stop, 0.0)
        bars = np.column_stack([start, stop, np.tile(row.waiting, (len(start), 1))])
        for style, separate in pool_thin_bars(self.panel, {STYLES["waiting"]: bars}, self.reach).items():
            visible = widened(separate, MIN_BAR_WIDTH * self.second, self.reach)
            draw_bars(self.panel, visible, **style.patch_style())

    def _draw_crowds(self, worker: str, row: WorkerRow) -> None:
        """Draw in the last lane everything for which there is no lane."""
        if not row.is_crowded:
            return
        spans = [span for span in self.spans[worker] if row.hides(span.lane or 0)]
        started = np.array([span.started for span in spans])
        ended = np.array([span.ended for span in spans])
        held = np.searchsorted(started, started, "right") - np.searchsorted(np.sort(ended), started, "right")
        boxes = []
        for start, stop in zip(*merge_neighbours(started, ended, THINNEST_GAP * self.second), strict=True):
            boxes.append((start, stop, *row.lanes[-1]))
            peak = held[(started >= start) & (started <= stop)].max()
            self.crowds.append(Crowd(worker, start, stop, int(peak)))
        self._boxes(boxes, **STYLES["held"].patch_style())

    # --- marks -------------------------------------------------------------------------------

    def _draw_crosses(self) -> None:
        """Mark when workers crashed, and when the scaler killed one in the middle of a task."""
        for name, at in self.history.crashes:
            if name not in self.rows:
                continue
            row = self.rows[name]
            size = self._cross_size(row)
            half = size / 72 / 2 * self.second
            # A full-size mark would hide the next bar's number.
            if self.next_start(name, at) < at + 2 * half and row.height * self.scale >= LOWEST_ROW:
                self._cross(at, row.edges[0], 0.65 * size)
                continue
            # It follows the bar that the crash has ended, unless the next bar or the end of the axis is in the way.
            x = max(at, min(at + half, self.reach - half, self.next_start(name, at) - half))
            self._cross(x, row.middle, size)
            self._reserve(name, x, size / 72)
        # A scaler kills whole groups of workers, whose marks would merge at the size of a crash.
        for name, at in self.history.scaler_kills:
            size = 0.75 * self._cross_size(self.rows[name])
            self._cross(at, self.rows[name].middle, size)
            self._reserve(name, at, size / 72)

    def _cross_size(self, row: WorkerRow) -> float:
        """Return the points of a mark that stays within its row, unless that would make it too small to see."""
        return min(MAX_CROSS, max(MIN_CROSS, row.height * self.scale * 72))

    def _cross(self, x: float, y: float, size: float) -> None:
        self.panel.plot(x, y, markersize=size, zorder=5, clip_on=False, **CROSS)

    def _draw_closures(self) -> None:
        """Draw a line where the broker closed something. It reaches down to the text that gives the reason."""
        lines = []
        for closure in self.history.closures:
            row = self.rows[closure.name]
            top, bottom = row.edges
            if row.closure_line is not None:
                bottom = 2 * row.closure_line - (row.closure_line + bottom) / 2
            lines.append([(closure.time, top), (closure.time, bottom)])
            self._reserve(closure.name, closure.time, MARK_WIDTH)
        if lines:
            marks = LineCollection(lines, colors=ALARM, linewidths=3, zorder=4.5, clip_on=False)
            self.panel.add_collection(marks, autolim=False)

    def _reserve(self, worker: str, at: float, inches: float) -> None:
        """Keep text away from a mark of this width."""
        half = inches / 2 * self.second
        marks = self.marks[worker]
        if marks and marks[-1][0] <= at - half <= marks[-1][1]:
            marks[-1] = (marks[-1][0], max(marks[-1][1], at + half))
        else:
            marks.append((at - half, at + half))


def merge_neighbours(start: Any, stop: Any, gap: float) -> tuple[Any, Any]:
    """Merge bars with at most ``gap`` seconds between them, and return their new starts and ends."""
    order = np.argsort(start)
    start = start[order]
    reach = np.maximum.accumulate(stop[order])
    is_last = np.append(start[1:] > reach[:-1] + gap, True)
    return start[np.roll(is_last, 1)], reach[is_last]
