"""Decide what the panels of a load chart show at a given height: rows, scales, names and totals."""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence

from matplotlib.axes import Axes

from labkit.base.words import duration
from labkit.charts.chart import PAD
from labkit.charts.chart_input import ChartInput, worker_names
from labkit.charts.loads_panel import INTERRUPTED, LoadPanel, styles_in
from labkit.charts.loads_scale import MIN_ROW, READABLE_UNIT, Scale, common_scale, name_lines, separate_scales
from labkit.charts.loads_team import Team
from labkit.charts.loads_text import telling_totals
from labkit.charts.look import Look
from labkit.charts.team_marks import RUNNING, STARTING
from labkit.charts.text_metrics import names_in, width_of
from labkit.charts.time_scale import TimeScale
from labkit.loads.rows import Row, queue_rows, worker_row, worker_rows
from labkit.loads.series import LoadSeries
from labkit.results.phrases import factor_text

MAX_WORKER_ROWS = 10
NAME_WIDTH = 1.6  # inches
RESCALED = "(rescaled)"
TEAM_NAME = "workers\nrunning"
TEAM_LINES = 2.8  # of text: the height of the row that counts workers
TEAM_HEADROOM = 2.7  # lines that such a chart keeps for the loads, which that row would otherwise flatten


class Content:
    """What a load chart shows, whatever its size."""

    def __init__(self, runs: Sequence[ChartInput], series: Sequence[LoadSeries], look: Look) -> None:
        self.runs = runs
        self.series = series
        self.look = look
        self.workers = worker_names(runs, [course.workers for course in series])
        self.queue_rows = queue_rows(series)
        self.totals = telling_totals(runs[0], series[0]) if len(runs) == 1 else {}
        rows = [worker_row(course, name) for course in series for name in course.workers]
        self.styles = styles_in(rows + [row for queues in self.queue_rows for row in queues])
        self._time_scale = TimeScale(run.facts for run in runs)
        self.teams: list[Team] = []
        if any(run.facts.scaling is not None for run in runs):
            self._add_teams()

    def _add_teams(self) -> None:
        self.teams = [Team(run, course.duration) for run, course in zip(self.runs, self.series, strict=True)]
        # Equal totals of workers that ran for different lengths of time say nothing.
        self.totals = {}
        self.styles.append(RUNNING)
        if any(team.sizes != team.connected for team in self.teams):
            self.styles.append(STARTING)
        if any(team.interruptions for team in self.teams):
            self.styles.append(INTERRUPTED)

    def height_for(self, workers: int) -> float:
        """Return the least height of a panel with this many rows for workers, one of which may be a sum."""
        queues = sum(max(MIN_ROW, name_lines(row)) for row in self.queue_rows[0])
        lines = queues + workers * MIN_ROW + 2 * (workers < len(self.workers))
        if self.teams:
            lines += TEAM_LINES + TEAM_HEADROOM
        return self.look.line * lines

    def sources(self) -> list[str]:
        """Return the source and its lag, the longest wording first."""
        seconds = round(max(course.lag.gauges for course in self.series))
        factor = self._time_scale.factor
        lag = f"{seconds} s{self._time_scale.real_time}"
        if factor != 1:
            lag = f"{duration(seconds * factor)} at {factor_text(factor)} speed"
        amqp = (
            ""
            if all(course.ready_from_api for course in self.series if course.times)
            else "; ready from AMQP"
        )
        if self.teams:
            return [
                f"Messages: management API, lag up to {lag}. Workers: the lab's record.",
                f"Messages: management API, lag ≤ {lag}",
            ]
        return [f"Source: management API, lag up to {lag}{amqp}", f"Management API, lag ≤ {lag}{amqp}"]

    def draw(
        self, axes: Axes, index: int, layout: RowLayout, width: float, *, has_y_axis: bool, inset: float = 0
    ) -> None:
        """Draw the run with this index on axes of this ``width``, leaving ``inset`` free at the right."""
        look = self.look
        seconds = max(course.duration for course in self.series) or 1.0
        width -= inset
        scale = layout.scales[index]
        self._time_scale.set_spaced_ticks(axes, seconds, width, look.size)
        axes.set(xlim=(0, seconds * (width + inset) / width), ylim=(0, scale.height / scale.unit))
        panel = LoadPanel(axes, scale, seconds, width, look, self.teams[index] if self.teams else None)
        panel.draw(self.runs[index], self.series[index], layout.rows[index])
        panel.write_totals(layout.rows[index], layout.totals)
        if has_y_axis:
            panel.label_y_axis(layout.names)


class RowLayout:
    """The rows, scales and names of panels of a given height."""

    def __init__(self, content: Content, height: float, *, is_aligned: bool = False) -> None:
        line = content.look.line
        fitting = (count for count in range(MAX_WORKER_ROWS, 2, -1) if content.height_for(count) <= height)
        workers = worker_rows(content.series, content.workers, next(fitting, 2))
        self.rows = [[*above, *below] for above, below in zip(content.queue_rows, workers, strict=True)]
        if content.teams:
            height = max(height - TEAM_LINES * line, line)
        scale = common_scale(self.rows, height, line)
        self.scales = [scale] * len(self.rows)
        # If one run has its backlog in the queue and the other at the workers, aligned rows waste half of the height.
        if len(self.rows) == 2 and not is_aligned and not (scale.is_uniform and scale.unit >= READABLE_UNIT):
            separate = separate_scales(self.rows, height, line)
            if all(own.is_uniform and own.unit >= READABLE_UNIT for own in separate):
                self.scales = separate
        self.is_aligned = self.scales[0] is scale
        self.names = _names(self.rows[0], self.scales[0], line)
        if content.teams:
            peak = max(team.peak for team in content.teams)
            self.scales = [own.with_team(TEAM_LINES * line, peak, line) for own in self.scales]
            self.names.insert(0, TEAM_NAME)
        bands = {row.name: band for row, band in zip(self.rows[0], scale.bands, strict=True) if row.held}
        self.totals = {name: lines for name, lines in content.totals.items() if name in bands}
        if any(len(lines) * 1.05 * line > bands[name].height for name, lines in self.totals.items()):
            self.totals = {}
        widths = (width_of(text, content.look.size) for lines in self.totals.values() for text in lines)
        self.totals_width = max((width + PAD for width in widths), default=0.0)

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
    kinds = itertools.groupby(rows, lambda row: row.kind)
    short = [name for _, alike in kinds for name in names_in([row.name for row in alike], NAME_WIDTH)]
    names = []
    for row, band, name in zip(rows, scale.bands, short, strict=True):
        lines = [name]
        if row.role:
            lines.append(f"({row.role})")
        elif name_lines(row) > 1:
            lines = row.name.rsplit(" ", 1)
        if not math.isclose(band.unit, scale.unit):
            if band.height >= (len(lines) + 0.8) * line:
                lines.append(RESCALED)
            elif band.top * band.unit >= line:  # a flatter row has no axis to misread
                lines = [name, RESCALED]
        names.append("\n".join(lines))
    return names
