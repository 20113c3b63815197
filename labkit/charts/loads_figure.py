"""Put the panels of a load chart side by side, on a chart of the lab's or on the caller's axes. Lengths are in inches.

The chart is laid out by hand, because the rows depend on the room that is left, and because a layout engine would take
longer than drawing does.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from matplotlib import rcParams
from matplotlib.axes import Axes
from matplotlib.colors import to_hex, to_rgba

from labkit.base.words import duration
from labkit.charts.chart import PAD, Chart, Style
from labkit.charts.chart_input import ChartInput, worker_names
from labkit.charts.colours import SKY, TROUBLE
from labkit.charts.loads_panel import BRIEF, OWN, READY, UNACKED, LoadPanel, Look, numbers_width, styles_in
from labkit.charts.loads_scale import MIN_ROW, READABLE_UNIT, Scale, common_scale, name_lines, separate_scales
from labkit.charts.loads_text import telling_totals
from labkit.charts.text_metrics import fit, names_in, shorten, width_of
from labkit.charts.time_scale import TimeScale
from labkit.loads.rows import Row, queue_rows, worker_row, worker_rows
from labkit.loads.series import LoadSeries
from labkit.results.phrases import factor_text

MAX_COLUMNS = 6
MAX_WORKER_ROWS = 10
MIN_WORKER_ROWS = 4  # the chart grows rather than show fewer
MIN_AXES_SHARE = 0.505  # of the figure; the chart grows to reach it
MAX_GROWTH = 1.45  # times the height that the panels would otherwise have
UNIT = "messages"
RESCALED = "(rescaled)"
SHORT_LABELS = {UNACKED: "unacked", OWN: "own queue", BRIEF: "brief tasks"}
LEGEND: dict[str, Any] = {
    "frameon": False, "borderpad": 0, "borderaxespad": 0, "handlelength": 1.0, "handleheight": 0.9,
    "handletextpad": 0.35, "columnspacing": 0.8,
}  # fmt: skip

NAME_WIDTH = 1.6
COLUMN_GAP = 0.14
LINE_GAP = 0.06


class LoadChart(Chart):
    """A chart that gives its panels all the room between the title and one line for the legend and the source."""

    _max_large_lines = 1

    def fill(
        self, runs: Sequence[ChartInput], series: Sequence[LoadSeries], headings: Sequence[str]
    ) -> Chart:
        """Draw the runs, and return the chart."""
        self.set_layout_engine("none")
        content = _Content(runs, series, Look())
        footer = self._add_footer(content)
        header = LINE_GAP
        if not self.compact:
            lines = self._heading.get_text().count("\n") + 1
            header = PAD + lines * 1.2 * float(self._heading.get_fontsize()) / 72
        grid = _Grid(content, headings, self.get_figwidth(), self._max_height, header + footer)
        self.set_figheight(grid.figure_height)
        for index, heading in enumerate(grid.headings):
            axes = self.add_axes(grid.place(index, footer), facecolor="none")
            content.draw(axes, index, grid.layout, has_y_axis=grid.has_y_axis(index))
            axes.tick_params(labelbottom=index >= len(runs) - grid.columns)
            if not grid.has_y_axis(index):
                axes.set_yticks([])
            # With fixed positions, matplotlib doesn't measure every tick to place these.
            axes.set_title(
                heading, loc="left", y=1, pad=3, **content.look.text_style(weight=grid.heading_weight)
            )
            axes.xaxis.set_label_coords(0.5, -0.1)
            axes.yaxis.set_label_coords((PAD / 2 + content.look.line - grid.left) / grid.width, 0.5)
        self.axes[0].set_ylabel(UNIT, **content.look.text_style(color=content.look.muted))
        self.sentence = " ".join([self.sentence, *grid.layout.notes()])
        return self

    def _add_footer(self, content: _Content) -> float:
        """Add the legend and the source, on one line if some wording fits, and return their height."""
        look = content.look
        room = self.get_figwidth() - 2 * PAD
        short = _shortened(content.styles)
        options = [(styles, source) for source in content.sources() for styles in (content.styles, short)]
        fitting = [pair for pair in options if _legend_width(pair[0], look) + width_of(pair[1]) <= room]
        styles, source = fitting[0] if fitting else options[-1]
        bottom = LINE_GAP if fitting else LINE_GAP + look.line
        place = self.dpi_scale_trans
        style = look.text_style(color=look.muted, ha="right", va="bottom", transform=place)
        self.text(PAD + room, LINE_GAP, source, **style)
        self.legend(
            handles=[style.in_key() for style in styles],
            ncols=max(len(styles), 1),
            loc="lower left",
            bbox_to_anchor=(PAD, bottom),
            bbox_transform=place,
            labelcolor=look.ink,
            prop={"family": list(look.font), "size": look.size},
            **LEGEND,
        )
        return bottom + look.line + LINE_GAP / 2


def draw_on(
    panels: Sequence[Axes], runs: Sequence[ChartInput], series: Sequence[LoadSeries], headings: Sequence[str]
) -> None:
    """Draw each run on one of the caller's axes, in the caller's font and text color."""
    first = panels[0]
    ink = to_hex(rcParams["text.color"])
    ready = replace(READY, colour=to_hex(to_rgba(SKY, 0.25), keep_alpha=True))
    paper = to_hex(first.get_facecolor(), keep_alpha=True)
    look = Look(rcParams["font.size"], rcParams["font.family"], ink, ink, TROUBLE, paper, ready)
    content = _Content(runs, series, look)
    layout = _Layout(content, min(axes.bbox.height / axes.figure.dpi for axes in panels), is_aligned=True)
    for index, axes in enumerate(panels):
        axes.grid(False, axis="y", which="both")
        content.draw(axes, index, layout, has_y_axis=True)
        if headings[index]:
            axes.set_title(headings[index], parse_math=False)
    width = first.bbox.width / first.figure.dpi
    source = fit(content.sources()[-1], width, look.size)
    first.set(xlabel="\n".join(source), ylabel=UNIT)
    styles = _shortened(content.styles)
    columns = max(int(len(styles) * min(width / max(_legend_width(styles, look), 1), 1)), 1)
    below = (len(source) + 2) * look.line / (first.bbox.height / first.figure.dpi)
    handles = [style.in_key() for style in styles]
    first.legend(handles=handles, ncols=columns, loc="upper center", bbox_to_anchor=(0.5, -below), **LEGEND)


def _shortened(styles: Sequence[Style]) -> list[Style]:
    return [replace(style, label=SHORT_LABELS.get(style, style.label)) for style in styles]


def _legend_width(styles: Sequence[Style], look: Look) -> float:
    spacing: float = LEGEND["handlelength"] + LEGEND["handletextpad"] + LEGEND["columnspacing"]
    return sum(width_of(style.label, look.size) + spacing * look.size / 72 for style in styles)


class _Content:
    """What a load chart shows, whatever its size."""

    def __init__(self, runs: Sequence[ChartInput], series: Sequence[LoadSeries], look: Look) -> None:
        self.runs = runs
        self.series = series
        self.look = look
        self.workers = worker_names(runs, [course.workers for course in series])
        self.queue_rows = queue_rows(series)
        self.totals = telling_totals(runs[0], series[0]) if len(runs) == 1 else {}
        rows = [worker_row(course, name) for course in series for name in course.workers]
        self.styles = styles_in(rows + [row for queues in self.queue_rows for row in queues], look)
        self._time_scale = TimeScale(run.facts for run in runs)

    def height_for(self, workers: int) -> float:
        """Return the least height of a panel with this many rows for workers, one of which may be a sum."""
        queues = sum(max(MIN_ROW, name_lines(row)) for row in self.queue_rows[0])
        return self.look.line * (queues + workers * MIN_ROW + 2 * (workers < len(self.workers)))

    def sources(self) -> list[str]:
        """Return the source and its lag, the longest wording first."""
        seconds = round(max(course.lag.gauges for course in self.series))
        factor = self._time_scale.factor
        lag = f"{seconds} s{self._time_scale.real_time}"
        if factor != 1:
            lag = f"{duration(seconds * factor)} at {factor_text(factor)} speed"
        amqp = "" if all(course.ready_from_api for course in self.series) else "; ready from AMQP"
        return [f"Source: management API, lag up to {lag}{amqp}", f"Management API, lag ≤ {lag}{amqp}"]

    def draw(self, axes: Axes, index: int, layout: _Layout, *, has_y_axis: bool) -> None:
        """Draw the run with this index."""
        look = self.look
        seconds = max(course.duration for course in self.series) or 1.0
        width = axes.bbox.width / axes.figure.dpi
        axes.spines[:].set_visible(False)
        axes.tick_params(axis="x", length=3, pad=2, labelsize=look.size, colors=look.muted)
        axes.tick_params(axis="x", labelfontfamily=list(look.font))
        self._time_scale.set_spaced_ticks(axes, seconds, width, look.size)
        panel = LoadPanel(axes, layout.scales[index], seconds, look)
        panel.draw(self.runs[index], self.series[index], layout.rows[index])
        panel.write_totals(layout.rows[index], layout.totals)
        if has_y_axis:
            panel.label_y_axis(layout.names)


class _Layout:
    """The rows, scales and names of panels of a given height."""

    def __init__(self, content: _Content, height: float, *, is_aligned: bool = False) -> None:
        line = content.look.line
        fitting = (count for count in range(MAX_WORKER_ROWS, 2, -1) if content.height_for(count) <= height)
        workers = worker_rows(content.series, content.workers, next(fitting, 2))
        self.rows = [[*above, *below] for above, below in zip(content.queue_rows, workers, strict=True)]
        scale = common_scale(self.rows, height, line)
        self.scales = [scale] * len(self.rows)
        # If one run has its backlog in the queue and the other at the workers, aligned rows waste half of the height.
        if len(self.rows) == 2 and not is_aligned and not (scale.is_uniform and scale.unit >= READABLE_UNIT):
            separate = separate_scales(self.rows, height, line)
            if separate[0].unit >= READABLE_UNIT:
                self.scales = separate
        self.is_aligned = self.scales[0] is scale
        self.names = _names(self.rows[0], self.scales[0], line)
        bands = {row.name: band for row, band in zip(self.rows[0], scale.bands, strict=True) if row.held}
        self.totals = {name: lines for name, lines in content.totals.items() if name in bands}
        if any(len(lines) * 1.05 * line > bands[name].height for name, lines in self.totals.items()):
            self.totals = {}

    def notes(self) -> list[str]:
        """Return what the description has to say about the rows."""
        scale = self.scales[0]
        notes = [
            f"The row “{row.name}” has a smaller scale than a worker's."
            for row, band in zip(self.rows[0], scale.bands, strict=True)
            if not math.isclose(band.unit, scale.unit)
        ]
        if self.rows[0][-1].kind == "others":
            notes.append("Only the most loaded workers have a row, and the last row adds up the rest.")
        return notes


def _names(rows: Sequence[Row], scale: Scale, line: float) -> list[str]:
    short = iter(names_in([row.name for row in rows if name_lines(row) == 1], NAME_WIDTH))
    names = []
    for row, band in zip(rows, scale.bands, strict=True):
        if name_lines(row) == 1:
            lines = [next(short)]
        else:
            lines = [shorten(part, NAME_WIDTH) for part in row.name.rsplit(" ", 1)]
        if not math.isclose(band.unit, scale.unit):
            if band.height < (len(lines) + 0.8) * line:
                lines = [shorten(row.name, NAME_WIDTH)]
            lines.append(RESCALED)
        names.append("\n".join(lines))
    return names


def _wrapped(headings: Sequence[str], width: float) -> tuple[list[str], str]:
    """Return the headings with line breaks, and their font weight. They are shortened only as a last resort."""
    for weight, max_lines in (("bold", 2), ("normal", 3)):
        wrapped = [fit(heading, width, bold=weight == "bold") for heading in headings]
        whole = {" ".join(lines): "\n".join(lines) for lines in wrapped if len(lines) <= max_lines}
        if whole.keys() >= set(headings):
            break
    short = names_in(headings, width)
    return [whole.get(heading, other) for heading, other in zip(headings, short, strict=True)], weight


class _Grid:
    """The size and the places of the panels, in a figure whose title and footer take the height ``frame``."""

    def __init__(
        self, content: _Content, headings: Sequence[str], figure_width: float, max_height: float, frame: float
    ) -> None:
        self._content = content
        self._figure_width = figure_width
        self._tiers = math.ceil(len(headings) / MAX_COLUMNS)
        self.columns = math.ceil(len(headings) / self._tiers)
        line = content.look.line
        min_height = min(content.height_for(len(content.workers)), content.height_for(MIN_WORKER_ROWS))
        self._ticks_height = line + LINE_GAP
        self._heading_height = line if any(headings) else 0.0
        needed = 0.0
        # The rows decide how wide the panels are, which decides how high the headings are, which affects the rows.
        for is_last in (False, False, True):
            around = frame + self._tiers * (self._heading_height + self._ticks_height)
            room = (max_height - around) / self._tiers
            self.height = max(room, min_height, min(needed * around, MAX_GROWTH * room))
            self.figure_height = around + self._tiers * self.height
            self._fit_width()
            if is_last:
                break
            self.headings, self.heading_weight = _wrapped(headings, self.width + COLUMN_GAP / 3)
            self._heading_height = line * max(len(heading.splitlines()) for heading in self.headings)
            share = len(headings) * self.width / figure_width
            needed = MIN_AXES_SHARE / max(share - MIN_AXES_SHARE * self._tiers, 0.01)

    def _fit_width(self) -> None:
        look = self._content.look
        self.layout = _Layout(self._content, self.height)
        names = max(width_of(line) for name in self.layout.names for line in name.split("\n"))
        y_axis = names + max(numbers_width(scale, look) for scale in self.layout.scales)
        totals = [width_of(line) + PAD for lines in self.layout.totals.values() for line in lines]
        self.left = PAD + look.line + y_axis
        self._gap = COLUMN_GAP + (0 if self.layout.is_aligned else y_axis)
        room = self._figure_width - self.left - PAD - max(totals, default=0)
        self.width = (room + self._gap) / self.columns - self._gap

    def has_y_axis(self, index: int) -> bool:
        """Return True unless this panel shares the y-axis of the one to its left."""
        return index % self.columns == 0 or not self.layout.is_aligned

    def place(self, index: int, footer: float) -> tuple[float, float, float, float]:
        """Return a panel's left, bottom, width and height, as fractions of the figure."""
        tier, column = divmod(index, self.columns)
        left = self.left + column * (self.width + self._gap)
        tier_height = self._heading_height + self.height + self._ticks_height
        bottom = footer + self._ticks_height + (self._tiers - 1 - tier) * tier_height
        width = self._figure_width
        return left / width, bottom / self.figure_height, self.width / width, self.height / self.figure_height
