"""Draw one panel of ``waits``: a row for each strategy, with the range of its times and the numbers that it marks."""

from collections.abc import Sequence
from typing import Any

import numpy as np
from matplotlib.lines import Line2D
from matplotlib.ticker import MaxNLocator

from labkit.base.words import duration
from labkit.charts.drawing.chart import LABEL_GAP, Panel
from labkit.charts.drawing.colours import ALARM, FAINT, GREY, INK, PAPER
from labkit.charts.drawing.cut_axis import axis_limit, mark_cut
from labkit.charts.drawing.text_metrics import width_of
from labkit.charts.drawing.time_scale import DAY, UNITS, TimeUnit
from labkit.charts.waiting_times.waits_text import FINISH, WaitRow
from labkit.results.phrases import one_line
from labkit.results.ranking.measures import MIN_TASKS_FOR_P95, NOISE_SECONDS

ON_TIME = "on time"
# The median's ring is larger than the diamond, so that both show when they coincide.
MARKS: dict[str, dict[str, Any]] = {
    "median": {"marker": "o", "markersize": 13, "markerfacecolor": PAPER, "markeredgewidth": 1.8},
    "p95": {"marker": "D", "markersize": 8, "markeredgewidth": 0},
    "average": {"marker": "D", "markersize": 8, "markeredgewidth": 0},
    "longest": {"marker": "|", "markersize": 17, "markeredgewidth": 2.5},
}
SYMBOLS = {"median": "○ ", "p95": "◆ ", "average": "◆ ", "longest": "❙ ", ON_TIME: ""}
MARGIN = 1.05
MILLISECONDS = TimeUnit("ms", 1, 0, (1, 2, 5, 10))

# All in inches
COLUMN_GAP = 0.19
HALF_LINE = 0.11
TICK_ROOM = 0.58


class WaitsPanel:
    """Draws rows whose x is in the workload's own seconds.

    Args:
        panel: The panel.
        rows: The times of each strategy.
        factor: The workload's seconds per real second.
        deadline: The deadline of these tasks in the workload's own seconds, or None.
        is_batch: If True, the total time counts in the verdict, so the last task matters most.
        may_cut: If True, the axis ends before an outlier that would flatten the other rows.

    Attributes:
        marks: The statistics that each row marks.
        emphasis: The statistic that is closest to the comparison's goal.
    """

    def __init__(
        self,
        panel: Panel,
        rows: Sequence[WaitRow],
        factor: float,
        deadline: float | None,
        is_batch: bool,
        may_cut: bool,
    ) -> None:
        self.panel = panel
        self.rows = rows
        self.factor = factor
        self.deadline = deadline
        has_few = all(row.milestone is FINISH and row.total < MIN_TASKS_FOR_P95 for row in rows)
        middle = "average" if has_few else "p95"
        self.marks = ["median", middle, "longest"]
        self.emphasis = ON_TIME if deadline is not None else "longest" if is_batch else middle
        ends = [factor * row.summary.longest for row in rows]
        limit = axis_limit(ends, floor=max(deadline or 0.0, factor * NOISE_SECONDS)) if may_cut else max(ends)
        self._limit = max(limit, deadline or 0.0) or 1.0

    def draw(self, names: Sequence[str], colors: Sequence[str], heights: Sequence[float]) -> None:
        """Draw the deadline and the rows, whose ``heights`` are relative to each other."""
        panel = self.panel
        self._edges = np.cumsum([0, *heights]) / np.mean(heights) - 0.5
        self._places = ((self._edges[:-1] + self._edges[1:]) / 2).tolist()
        panel.set_ylim(len(names) - 0.5, -0.5)
        panel.name_rows(self._places, names, linespacing=1.0)
        if panel.get_xscale() == "log":
            panel.set_xlim(self._limit / 1000, MARGIN * self._limit)
        else:
            panel.set_xlim(0, MARGIN * self._limit)
        for place, row, color in zip(self._places, self.rows, colors, strict=True):
            span = np.minimum(self.factor * np.append(row.seconds[:1], row.seconds[-1:]), self._limit)
            label = one_line(row.result.name)
            dashes = ":" if row.never else "-"
            panel.plot(span, [place] * len(span), color=color, linestyle=dashes, linewidth=3, label=label)
            for mark in self.marks if row.summary.count else ():
                seconds = self.factor * row.statistic(mark)
                if seconds <= self._limit:
                    panel.plot(seconds, place, color=color, clip_on=False, zorder=3, **MARKS[mark])
            if self.factor * row.summary.longest > self._limit:
                mark_cut(panel, self._limit, place, color=color)
        if self.deadline is not None:
            panel.axvline(self.deadline, color=INK, linestyle="--", linewidth=1.4, zorder=1.5)

    def write_table(self) -> None:
        """Write each row's numbers to the right of the panel, under headings that explain the marks."""
        panel = self.panel
        edge = panel.get_xlim()[1]
        right = 0.0
        for column in self.marks + [ON_TIME] * (self.deadline is not None):
            heading = SYMBOLS[column] + column
            values = [self._text(row, column) for row in self.rows]
            is_bold = column == self.emphasis
            right += COLUMN_GAP + max(width_of(text, bold=is_bold) for text in [heading, *values])
            style: dict[str, Any] = {"ha": "right", "weight": "bold" if is_bold else "normal"}
            panel.write(edge, -0.5, heading, right, 0.02, va="bottom", **style)
            for place, row, value in zip(self._places, self.rows, values, strict=True):
                panel.write(edge, place, value, right, HALF_LINE * bool(row.warning), **style)
        for place, row in zip(self._places, self.rows, strict=True):
            if row.warning:
                panel.write(edge, place, row.warning, right, -HALF_LINE, ha="right", color=ALARM)
        panel.set_xticks([0], ["0"])  # reserves the height of the ticks

    def finish_table(self) -> None:
        """Add what depends on the width of the arranged panel: the ticks, the deadline's label and the rules."""
        panel = self.panel
        width = panel.inches[0]
        max_ticks = max(3, min(6, int(width / TICK_ROOM)))
        ticks = _round_ticks(self._limit, max_ticks)
        ticks = {tick: text for tick, text in ticks.items() if tick <= panel.get_xlim()[1]}
        panel.set_xticks(list(ticks), ticks.values())
        panel.grid(axis="x", color=FAINT)
        if self.deadline is not None:
            share = (panel.transScale + panel.transLimits).transform((self.deadline, 0))[0]
            half = width_of(self._deadline_text) / 2
            shift = min(max(0.0, half - share * width), (1 - share) * width - half)
            panel.write(self.deadline, -0.5, self._deadline_text, shift, 0.02, ha="center", va="bottom")
        right = (panel.figure.bbox.x1 - panel.bbox.x0) / panel.bbox.width - LABEL_GAP / width
        for edge in self._edges[1:-1]:
            panel.axhline(edge, 0, right, color=FAINT, linewidth=1, clip_on=False, in_layout=False)

    def write_inside(self) -> None:
        """Write each row's main number above its line, because the room beside the caller's axes is the caller's."""
        left = self.panel.get_xlim()[0]
        for place, row in zip(self._places, self.rows, strict=True):
            text = f"{self.emphasis}: {self._text(row, self.emphasis)}"
            text += f" ({row.warning})" if row.warning else ""
            self.panel.write(left, place, text, LABEL_GAP / 2, 0.09, va="bottom", fontsize=11)
        self.panel.set_ylim(len(self.rows) - 0.6, -0.7)

    def key(self) -> list[Line2D]:
        """Return the legend's entries for the marks and the deadline."""
        handles = [Line2D([], [], color=GREY, linestyle="", label=mark, **MARKS[mark]) for mark in self.marks]
        if self.deadline is not None:
            handles.append(Line2D([], [], color=INK, linestyle="--", label=self._deadline_text))
        return handles

    @property
    def _deadline_text(self) -> str:
        return f"deadline: {_round_duration(self.deadline or 0.0)}"

    def _text(self, row: WaitRow, column: str) -> str:
        if self.deadline is not None and column == ON_TIME:
            return row.on_time(self.deadline)
        return row.result.facts.time_text(row.statistic(column)) if row.summary.count else "–"


def _round_duration(seconds: float) -> str:
    return f"{seconds:g} s" if seconds < 100 else duration(seconds)


def _round_ticks(longest: float, max_ticks: int) -> dict[float, str]:
    """Return the ticks of an axis of this many seconds, with their labels."""
    unit = next((unit for unit in UNITS if longest / 2 >= unit.seconds), UNITS[-1])
    size = float(unit.seconds)
    if longest < 0.2:
        unit = MILLISECONDS
        size = 0.001
    ticks = {0.0: "0"}
    for value in MaxNLocator(max_ticks, steps=unit.steps).tick_values(0, longest / size):
        if value:
            ticks[value * size] = "1 day" if value * size == size == DAY else f"{value:,g} {unit.name}"
    return ticks
