"""Show a team's loads as a heat map: a row for every worker, below a strip for each queue.

The y-axis counts rows downward, so the first worker's row is between 0 and 1. Other lengths are in inches.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection, PathCollection, PolyCollection
from matplotlib.path import Path

from labkit.charts.drawing.chart import Style
from labkit.charts.drawing.colours import FAINT, GREY, INK, PALE, PAPER, SHADE, TROUBLE
from labkit.charts.drawing.look import Look
from labkit.charts.drawing.text_metrics import fit, names_in, width_of
from labkit.charts.timelines.timeline_styles import CROSS
from labkit.charts.worker_loads.loads_content import MAX_COLUMNS, NAME_WIDTH, UNSEEN, Content
from labkit.charts.worker_loads.loads_marks import (
    BRIEF,
    NO_DATA,
    NO_QUEUE,
    OUTLINE,
    READY,
    REALLY_HELD,
    RUN_ENDED,
    TASKS_FAIL,
    mark_crosses,
    mark_end,
    outlines,
)
from labkit.charts.worker_loads.loads_run import RunLoads, steps_until, until
from labkit.charts.worker_loads.loads_scale import round_step
from labkit.charts.worker_loads.loads_team import spaced
from labkit.loads.levels import level_labels, level_limits, level_of, level_shades
from labkit.loads.rows import Row

ZERO = Style("0", FAINT)
STARTING = Style("starting", SHADE)
ABSENT = Style("not running", PAPER, edge=PALE)
# In lines of text
STRIP = 2.6  # for one queue, including the gap below it; several queues get less each
MIN_STRIP = 2.2
STRIP_GROWTH = 1.4  # lines that the strips share, unless the chart is compact or has several tiers
STRIP_GAP = 0.5
MAX_ROW = 2.0  # the strips get any further room
NAMED_ROWS = 20  # rows that each have room for a name; more of them get thinner
TIERED_NAMED_ROWS = 16  # if the panels take several tiers
COMPACT_NAMED_ROWS = 8
THIN_ROW = 0.14  # the map grows rather than have thinner rows
THINNEST_ROW = 0.05  # in a figure of a given size
MAX_LINES = 60
SEPARATED_ROW = 0.4  # a thinner one has no line below it
CROSS_SIZES = (0.6, 0.9)
MAX_DOTTED_ROWS = 8  # with more, the dots for brief tasks would drown the colors
MARK_INSET = 0.3  # of a row, above and below a mark that isn't a load
TICK_GAP = 0.12  # inches between a name and its row

_Box = tuple[float, float, float, float]  # start, end, top and bottom


class HeatMap:
    """The ``Form`` in which a load is a color."""

    unit = ""
    explains_unseen = True
    totals_width = 0.0
    ample_height = 0.0

    def __init__(self, content: Content, look: Look, *, compact: bool = False) -> None:
        self._content = content
        self._look = look
        self._limits = level_limits(max(run.peak for run in content.runs))
        shades = zip(level_labels(self._limits), level_shades(self._limits), strict=True)
        self._levels = [Style(label, shade) for label, shade in shades]
        self._held_peak = max(
            (run.held_peak(name) for run in content.runs for name in run.outlined), default=0
        )
        self._names = _worker_names(content)
        self._queue_names = _queue_names(content.queue_rows[0])
        self._queue_peaks = [
            max(row.total.peak for row in rows) for rows in zip(*content.queue_rows, strict=True)
        ]
        self._count = max(len(content.workers), 1)
        queues = len(self._queue_names)
        self._strips = look.line * queues * (STRIP if queues == 1 else MIN_STRIP)
        if queues and not compact and len(content.runs) <= MAX_COLUMNS:
            self._strips += look.line * STRIP_GROWTH
        named_rows = NAMED_ROWS if len(content.runs) <= MAX_COLUMNS else TIERED_NAMED_ROWS
        named_rows = COMPACT_NAMED_ROWS if compact else named_rows
        lines = min(max(min(self._count, named_rows), THIN_ROW * self._count), MAX_LINES)
        self.usual_height = self._strips + look.line * lines
        self.min_height = self._strips + look.line * max(min(self._count, 3), THINNEST_ROW * self._count)
        self._has_dots = self._count <= MAX_DOTTED_ROWS
        has_own = any(curve.peak for run in content.runs for curve in run.series.own.values())
        self.scale_name = "Unacked + own queue" if has_own else "Unacked messages"
        has_load = any(run.peak for run in content.runs)
        self.scale = [ZERO, *(self._levels if has_load else [])]
        self.legend = self._marks()
        name_lines = "\n".join([*self._names, *self._queue_names]).splitlines()
        self._queue_pad = (
            TICK_GAP / 2 + width_of(f"{max(self._queue_peaks, default=0):,}", look.size) + TICK_GAP
        )
        queue_lines = "\n".join(self._queue_names).splitlines()
        widths = [TICK_GAP + width_of(line, look.size) for line in name_lines]
        widths += [self._queue_pad + width_of(line, look.size) for line in queue_lines]
        self.names_width = max(widths, default=0.0)

    def lay_out(self, height: float, width: float) -> None:
        """Fit the rows into this height."""
        line = self._look.line
        strips = min(self._strips, max(height / 2, height - self.usual_height + self._strips))
        if self._queue_names:
            strips = max(strips, min(height - MAX_ROW * line * self._count, height / 2))
        self._row = (height - strips) / self._count
        self._strip = strips / max(len(self._queue_names), 1)
        self._top = -strips / self._row

    def draw(self, axes: Axes, index: int, width: float, *, has_y_axis: bool) -> None:
        """Draw the run with this index, so that the time axis is ``width`` long."""
        axes.set_ylim(self._count, self._top)
        is_unseen = self._content.runs[index].is_unseen
        # Rows of zeros would pass for idle workers.
        boxes = defaultdict(list) if is_unseen else self._worker_boxes(index)
        for position, row in enumerate(self._content.queue_rows[index]):
            top, bottom = self._strip_edges(position)
            boxes[NO_DATA] += [(start, end, top, bottom) for start, end in self._content.gaps(index, row)]
            self._draw_queue(axes, index, position, width)
        # The zeros go first, because the other boxes may cover them.
        for style in (ZERO, *self._levels, STARTING, NO_DATA, BRIEF):
            _fill(axes, boxes[style], style)
        if is_unseen:
            self._explain_unseen(axes, width)
        else:
            self._frame(axes, index)
            self._outline_held(axes, index)
            self._mark_departures(axes, index, width)
        if end := self._content.ends[index]:
            mark_end(axes, end)
        if has_y_axis:
            self._label_y_axis(axes)

    # --- the legend --------------------------------------------------------------------------

    def _marks(self) -> list[Style]:
        content = self._content
        runs = content.runs
        rows = [(index, row) for index in range(len(runs)) for row in content.rows(index)]
        rows = [(index, row) for index, row in rows if row.kind == "queue" or not runs[index].is_unseen]
        drawn = [run for run in runs if not run.is_unseen]
        departures = sorted({word for run in drawn for word in run.exit_words})
        if any(run.kills for run in drawn) and "killed" not in departures:
            departures.append("killed during a task")
        if any(run.disconnects for run in drawn):
            departures.append("disconnected")
        cross = Style(" or ".join(departures), TROUBLE, marker=CROSS["marker"])
        is_used = {
            replace(
                REALLY_HELD, label=f"really held, up to {self._held_peak:,} (the lab's record)"
            ): self._held_peak,
            BRIEF: self._has_dots and any(content.brief(index, row) for index, row in rows),
            NO_DATA: any(content.gaps(index, row) for index, row in rows),
            ABSENT: any(_has_absences(row, content.stops[index]) for index, row in rows),
            STARTING: any(team.sizes != team.connected for team in content.teams),
            cross: bool(departures),
            TASKS_FAIL: any(map(content.failing, range(len(runs)))),
            RUN_ENDED: any(content.ends),
        }
        return [style for style in is_used if is_used[style]]

    # --- the workers -------------------------------------------------------------------------

    def _worker_boxes(self, index: int) -> defaultdict[Style, list[_Box]]:
        content = self._content
        stop = content.stops[index]
        boxes: defaultdict[Style, list[_Box]] = defaultdict(list)
        for top, name in enumerate(content.workers):
            row = content.runs[index].row(name)
            for start, end, load in steps_until(row.complete.steps, stop):
                style = self._levels[level_of(load, self._limits)] if load else ZERO
                boxes[style].append((start, end, top, top + 1))
            periods = {NO_DATA: content.gaps(index, row)}
            if self._has_dots:
                periods[BRIEF] = content.brief(index, row)
            if content.teams:
                periods[STARTING] = content.teams[index].starting(name)
            for style, spans in periods.items():
                inset = 0.0 if style is NO_DATA else MARK_INSET
                boxes[style] += [(start, end, top + inset, top + 1 - inset) for start, end in spans]
        return boxes

    def _frame(self, axes: Axes, index: int) -> None:
        """Separate the rows, and draw a border, so that a row without a worker can be seen."""
        stop = self._content.stops[index]
        if self._row >= SEPARATED_ROW * self._look.line:
            lines = [[(0, top), (stop, top)] for top in range(1, self._count)]
            axes.add_collection(LineCollection(lines, colors=PAPER, linewidth=0.8, zorder=1.5), autolim=False)
        border = [(0, 0), (stop, 0), (stop, self._count), (0, self._count), (0, 0)]
        axes.add_collection(
            LineCollection([border], colors=PALE, linewidth=0.8, clip_on=False), autolim=False
        )

    def _explain_unseen(self, axes: Axes, width: float) -> None:
        """Say why a panel has no rows, in fewer words if it's small."""
        look = self._look
        lines = fit(UNSEEN, width / look.zoom)
        if " ".join(lines) != UNSEEN or len(lines) * look.line > self._count * self._row:
            lines = ["auto-ack:", "no data"]
        style = look.tight_text_style(color=GREY, ha="center", va="center", in_layout=False, zorder=3)
        backdrop = {"facecolor": look.color(PAPER), "linewidth": 0, "pad": 1}
        axes.text(self._content.seconds / 2, self._count / 2, "\n".join(lines), bbox=backdrop, **style)

    def _outline_held(self, axes: Axes, index: int) -> None:
        run = self._content.runs[index]
        shapes = []
        for bottom, name in enumerate(self._content.workers, 1):
            if name in run.outlined:
                steps = steps_until(run.outlined[name], self._content.stops[index])
                shapes += outlines(steps, bottom - 0.1, -0.8 / max(self._held_peak, 1))
        if shapes:
            width = min(1.3, max(0.4, 10 * self._row))
            lines = PolyCollection(shapes, facecolor="none", edgecolor=INK, linewidth=width, zorder=2)
            lines.set_label(REALLY_HELD.label)
            axes.add_collection(lines, autolim=False)

    def _mark_departures(self, axes: Axes, index: int, width: float) -> None:
        run = self._content.runs[index]
        smallest, largest = (self._look.line * size for size in CROSS_SIZES)
        size = min(max(self._row, smallest), largest)
        times: defaultdict[str, list[float]] = defaultdict(list)
        for name, time in (*run.crashes, *run.kills, *run.disconnects):
            if not self._content.is_beyond_cut(index, time):
                times[name].append(min(time, self._content.seconds))
        points = []
        for top, name in enumerate(self._content.workers):
            points += [
                (time, top + 0.5) for time in spaced(times[name], size * self._content.seconds / width)
            ]
        mark_crosses(axes, points, size, self._look)

    # --- the queues --------------------------------------------------------------------------

    def _strip_edges(self, position: int) -> tuple[float, float]:
        """Return the height of a strip's peak and of its zero."""
        top = self._top + position * self._strip / self._row
        gap = min(STRIP_GAP * self._look.line, self._strip / 4)
        return top + 0.6 * gap / self._row, top + (self._strip - gap) / self._row

    def _draw_queue(self, axes: Axes, index: int, position: int, width: float) -> None:
        row = self._content.queue_rows[index][position]
        stop = self._content.stops[index]
        top, bottom = self._strip_edges(position)
        steps = steps_until(row.total.steps, stop)
        unit = (top - bottom) / max(self._queue_peaks[position], 1)
        if shapes := outlines(steps, bottom, unit, -0.02 / self._row):
            style = {**READY.patch_style(), "linewidth": OUTLINE}
            axes.add_collection(PolyCollection(shapes, label=READY.label, **style), autolim=False)
        lines = [[(step.start, bottom), (step.end, bottom)] for step in steps]
        axes.add_collection(LineCollection(lines, colors=GREY, linewidth=0.8), autolim=False)
        if row.total.peak or (row.ready and not steps) or not self._content.runs[index].series.times:
            return
        start = steps[0].start if steps else 0.0
        room = (stop - start) * width / self._content.seconds
        options = ("empty", "0") if row.ready else (NO_QUEUE,)
        remark = next((text for text in options if width_of(text, self._look.size) <= room), "")
        if remark and self._strip >= 1.5 * self._look.line:
            text_style = self._look.tight_text_style(color=GREY, ha="center", va="bottom", in_layout=False)
            axes.text((start + stop) / 2, bottom, remark, **text_style)

    # --- the y-axis --------------------------------------------------------------------------

    def _label_y_axis(self, axes: Axes) -> None:
        look = self._look
        labels = {row + 0.5: self._names[row] for row in self._named_rows()}
        middles = []
        for position, peak in enumerate(self._queue_peaks):
            top, bottom = self._strip_edges(position)
            middles.append((top + bottom) / 2)
            if peak:
                labels[top] = f"{peak:,}"
        gray = look.color(GREY)
        axes.tick_params(axis="y", length=3, pad=2, color=gray)
        axes.tick_params(axis="y", which="minor", length=0, pad=72 * self._queue_pad)
        style = look.tight_text_style(color=look.color(INK))
        axes.set_yticks(list(labels), labels.values(), **style)
        axes.yaxis.remove_overlapping_locs = False
        axes.set_yticks(middles, self._queue_names, minor=True, va="center", **style)

    def _named_rows(self) -> list[int]:
        """Return the rows that get a name. If not all do, those of each run's most loaded worker come first."""
        workers = self._content.workers
        distance = 0.95 * self._look.line / self._row  # in rows
        if distance <= 1 or not workers:
            return list(range(len(workers)))
        runs = sorted(self._content.runs, key=lambda run: -run.peak)
        notable = [name for run in runs for name in _outlier(run)]
        notable += [name for run in runs for name, _ in run.crashes if name in workers]
        step = round_step(distance)
        regular = [0, *range(step - 1, len(workers), step)]
        named: list[int] = []
        for row in (*map(workers.index, notable), *regular):
            if all(abs(row - other) >= distance for other in named):
                named.append(row)
        return sorted(named)


def _outlier(run: RunLoads) -> list[str]:
    """Return the worker with the highest load, unless others had the same."""
    highest = [name for name, row in run.rows.items() if row.total.peak == run.peak]
    return highest if len(highest) == 1 else []


def _has_absences(row: Row, stop: float) -> bool:
    if row.kind != "worker":
        return False
    for curve in row.held:
        if (
            curve.begins_at
            or until(curve.absences, stop)
            or (curve.gone_at is not None and curve.gone_at < stop)
        ):
            return True
    return not row.held


def _worker_names(content: Content) -> list[str]:
    """Return the workers' names, with their speeds if those differ."""
    names = names_in(content.workers, NAME_WIDTH)
    speeds = [
        {run.facts.conditions.speeds.get(name) for run in content.runs} - {None} for name in content.workers
    ]
    if any(len(own) != 1 for own in speeds) or len(set().union(*speeds)) < 2:
        return names
    return [f"{name} ({own.pop():.3g}×)" for name, own in zip(names, speeds, strict=True)]


def _queue_names(rows: Sequence[Row]) -> list[str]:
    names = names_in([row.name for row in rows], NAME_WIDTH)
    return [
        f"{name}\n({row.role})" if row.role else "\n".join(row.name.rsplit(" ", 1))
        for row, name in zip(rows, names, strict=True)
    ]


def _fill(axes: Axes, boxes: Iterable[_Box], style: Style) -> None:
    """Draw the boxes as a single path, which is much faster than a polygon for each, and leaves no seams."""
    edges = np.array(list(boxes), dtype=float)
    if not len(edges):
        return
    start, end, top, bottom = edges.T
    corners = np.stack([start, top, end, top, end, bottom, start, bottom, start, top], axis=1)
    codes = np.tile([Path.MOVETO, Path.LINETO, Path.LINETO, Path.LINETO, Path.CLOSEPOLY], len(edges))
    look: dict[str, Any] = {**style.patch_style(), "linewidth": 0}
    path = Path(corners.reshape(-1, 2), codes)
    axes.add_collection(PathCollection([path], label=style.label, antialiased=False, **look), autolim=False)
