"""Draw one panel of ``waits``: a line of percentiles for each strategy, and the dot that its label is about."""

from collections.abc import Sequence
from operator import attrgetter
from typing import Any

import numpy as np
from matplotlib.patches import Rectangle
from matplotlib.ticker import MaxNLocator, NullLocator

from labkit.base.words import duration
from labkit.charts.drawing.chart import LABEL_GAP, Panel
from labkit.charts.drawing.colours import FAINT, GREY, INK, PAPER
from labkit.charts.drawing.cut_axis import axis_limit, mark_cut
from labkit.charts.drawing.line_labels import LineLabel, Numbers, height_shares, marker_places, told_apart
from labkit.charts.drawing.strategy_lines import LineStyle
from labkit.charts.drawing.text_metrics import width_of
from labkit.charts.drawing.time_scale import DAY, UNITS, TimeUnit
from labkit.charts.waiting_times.waits_text import FINISH, WaitLine
from labkit.results.phrases import one_line
from labkit.results.ranking.measures import MIN_TASKS_FOR_P95, NOISE_SECONDS
from labkit.results.run_facts.task_measures import nearest_rank

TAIL = 2.0  # percent; the smaller it is, the more of the axis goes to the longest times
# By importance
PERCENTILES = {95: "p95", 50: "median", 100: "max", 0: "min", 99: "p99", 90: "p90", 75: "p75"}
MAX_POINTS = 300  # of one line
MAX_STEPS = 100  # a line of more tasks is drawn without steps
ABOVE_DEADLINE = (
    1.25  # the axis reaches at least this many times as high, so that the deadline's label has room
)
MILLISECONDS = TimeUnit("ms", 1, 0, (1, 2, 5, 10))

# Shares of the panel's height
LONGEST = 0.96
NEVER = 0.92  # the middle of the strip for the tasks that never started or finished
NEVER_STRIP = 0.14
BELOW_NEVER = 0.76  # the longest time, in a panel with that strip


class WaitsPanel:
    """Draws lines whose x is the percentile of all tasks, and whose y is in the workload's own seconds.

    Args:
        panel: The panel.
        lines: The times of each strategy.
        factor: The workload's seconds per real second.
        deadline: The deadline in the workload's own seconds, or None.
        is_callers: If True, the axes are the caller's, so they keep their own ticks and are never cut.

    Attributes:
        statistic: What the dots mark and the labels give: "p95", "average" or "on time".
        limit: The highest time that is drawn.
    """

    def __init__(
        self, panel: Panel, lines: Sequence[WaitLine], factor: float, deadline: float | None, is_callers: bool
    ) -> None:
        self.panel = panel
        self.lines = lines
        self.factor = factor
        self.deadline = deadline
        self.is_callers = is_callers
        self.statistic = "p95"
        if deadline is not None:
            self.statistic = "on time"
        elif all(line.milestone is FINISH and line.total < MIN_TASKS_FOR_P95 for line in lines):
            self.statistic = "average"
        self.limit = self._find_limit()
        self._never_heights: dict[WaitLine, float] = {}
        self._cuts: list[tuple[float, WaitLine, LineStyle]] = []

    def draw(self, styles: Sequence[LineStyle], max_ticks: int) -> list[LineLabel]:
        """Draw the axes and the lines, and return the lines' labels."""
        panel = self.panel
        self._scale_times(max_ticks)
        panel.set_xscale("function", functions=(_stretched, _percent_at))
        panel.set_xlim(0, 100)
        panel.xaxis.set_minor_locator(NullLocator())
        if self.deadline is not None:
            panel.axhline(self.deadline, color=INK, linestyle="--", linewidth=1.4)
            label = f"deadline: {duration(self.deadline).replace('.0 ', ' ')}"
            ground = {"facecolor": PAPER, "edgecolor": "none", "alpha": 0.85, "pad": 0.5}
            panel.write(0, self.deadline, label, LABEL_GAP / 2, 0.03, va="bottom", zorder=5, bbox=ground)
        elif self.statistic == "p95" and not any(line.never for line in self.lines):
            panel.axvline(95, color=GREY, linestyle=":", linewidth=1.2)
        places = np.linspace(0.01, 0.99, 50)
        shares = np.array([height_shares(panel, self._heights_at(line, places)) for line in self.lines])
        labels = []
        for number, (line, style) in enumerate(zip(self.lines, told_apart(styles, shares), strict=True)):
            self._draw_line(line, style, marker_places(number, len(self.lines)))
            self._draw_dot(line, style)
            labels.append(self._label(line, style))
        return labels

    def name_percentiles(self, width: float) -> None:
        """Name as many percentiles as fit on an axis of ``width`` inches."""
        shown: dict[int, str] = {}
        for percent, name in PERCENTILES.items():
            gaps = [
                abs(_stretched(percent) - _stretched(other)) * width - (width_of(name) + width_of(text)) / 2
                for other, text in shown.items()
            ]
            if min(gaps, default=1) > 0.08:
                shown[percent] = name
        self.panel.set_xticks(sorted(shown), [shown[percent] for percent in sorted(shown)])

    def mark_cuts(self) -> None:
        """Mark where lines leave the arranged panel, and say how far they go on if there is room."""
        width = self.panel.inches[0]
        taken = 0.0  # inches
        for percent, line, style in sorted(self._cuts, key=lambda cut: cut[0]):
            text = f"up to {line.result.facts.time_text(line.summary.longest)}"
            place = float(_stretched(percent)) * width
            needed = width_of(text) + 3 * LABEL_GAP
            is_left = place - taken >= needed
            following = [float(_stretched(other)) * width for other, *_ in self._cuts if other > percent]
            taken = place
            if not is_left and min(following, default=width) - place >= needed:
                taken += needed
            elif not is_left:
                text = ""
            side: Any = "left" if is_left else "right"
            mark_cut(self.panel, percent, self.limit, text, axis="y", color=style["color"], side=side)

    def _seconds(self, line: WaitLine) -> float:
        """Return the line's average or p95, in real seconds."""
        return line.summary.mean if self.statistic == "average" else line.summary.p95

    def _find_limit(self) -> float:
        floor = ABOVE_DEADLINE * (self.deadline or 0.0)
        longest = [self.factor * line.summary.longest for line in self.lines]
        typical = [self.factor * self._seconds(line) for line in self.lines]
        # The outlier may be a whole strategy, or the last few tasks of any strategy.
        limit = min(axis_limit(longest, floor), axis_limit([*typical, *longest], max(floor, *typical)))
        if self.is_callers or limit <= 2 * self.factor * NOISE_SECONDS:
            limit = max(longest)
        return max(limit, floor) or 1.0

    def _scale_times(self, max_ticks: int) -> None:
        panel = self.panel
        undone = sorted((line for line in self.lines if line.never), key=attrgetter("never"), reverse=True)
        scale = panel.yaxis.get_transform()
        bottom = 0.0
        if panel.get_yscale() == "log":
            seconds = self.factor * np.concatenate([line.seconds for line in self.lines])
            bottom = seconds[seconds > 0].min(initial=self.limit) / 2
        low, high = scale.transform(np.array([bottom, self.limit]))
        span = (high - low) / (BELOW_NEVER if undone else LONGEST)
        # Each line gets its own height in the strip, because several often leave the same tasks undone.
        levels = NEVER + NEVER_STRIP * (0.5 - (np.arange(len(undone)) + 0.5) / max(len(undone), 1))
        top, never, *heights = scale.inverted().transform(low + span * np.array([1, NEVER, *levels]))
        self._never_heights = dict(zip(undone, heights, strict=True))
        panel.set_ylim(bottom, top)
        if self.is_callers:
            ticks = {tick: f"{tick:,g}" for tick in panel.get_yticks()}
        else:
            ticks = _round_ticks(self.limit, max_ticks)
        ticks = {tick: text for tick, text in ticks.items() if bottom <= tick <= self.limit * 1.03}
        if undone:
            ticks[never] = "never"
        if undone or not self.is_callers:
            panel.set_yticks(list(ticks), ticks.values())
        panel.grid(axis="y", color=FAINT)
        if undone:
            strip = (0, NEVER - NEVER_STRIP / 2)
            panel.add_patch(Rectangle(strip, 1, NEVER_STRIP, color=FAINT, transform=panel.transAxes))

    def _heights_at(self, line: WaitLine, places: Numbers) -> Numbers:
        """Return the line's time at each of these places on the axis, or NaN where the line isn't drawn."""
        ranks = np.ceil(_percent_at(places) / 100 * line.total).astype(int) - 1
        heights = np.full(len(places), np.nan)
        is_timed = (ranks >= 0) & (ranks < len(line.seconds))
        heights[is_timed] = self.factor * line.seconds[ranks[is_timed]]
        return np.where(heights <= self.limit, heights, np.nan)

    def _percent_within(self, line: WaitLine, height: float) -> float:
        return 100 * int((self.factor * line.seconds <= height).sum()) / max(line.total, 1)

    def _draw_line(self, line: WaitLine, style: LineStyle, marked: Numbers) -> None:
        panel = self.panel
        percents, seconds = _points(line, self.factor)
        # A solid line would hide a dashed one.
        zorder = 3 + (style["linestyle"] != "-")
        stroke: LineStyle = {**style, "marker": "", "linewidth": 2.4, "clip_on": False, "zorder": zorder}
        steps = "steps-pre" if line.total <= MAX_STEPS else "default"
        (curve,) = panel.plot(percents, seconds, drawstyle=steps, label=one_line(line.result.name), **stroke)
        end = seconds[-1] if len(seconds) else panel.get_ylim()[0]
        if end > self.limit:
            below = Rectangle((-1, -self.limit), 3, 2 * self.limit, transform=panel.get_yaxis_transform())
            curve.set(clip_path=below, clip_on=True, in_layout=False)
            self._cuts.append((self._percent_within(line, self.limit), line, style))
        if line.never:
            timed = 100 * len(line.seconds) / line.total
            rise: LineStyle = stroke | {"linestyle": ":", "linewidth": 1.2}
            never = self._never_heights[line]
            panel.plot([timed, timed], [min(end, self.limit), never], **rise)
            panel.plot([timed, 100], [never, never], **stroke)
        if style["marker"]:
            markers = {**style, "linestyle": "", "clip_on": False, "zorder": 5}
            panel.plot(_percent_at(marked), self._heights_at(line, marked), **markers)

    def _draw_dot(self, line: WaitLine, style: LineStyle) -> None:
        """Mark where the line crosses the deadline, or else its p95 or average, with a thin line toward the label."""
        height = self.factor * self._seconds(line) if self.deadline is None else self.deadline
        percent = self._percent_within(line, height)
        if self.statistic == "p95":
            percent = 95 * len(line.seconds) / max(line.total, 1)
        crosses = 0 < percent < 100
        if not line.summary.count or height > self.limit or (self.deadline is not None and not crosses):
            return
        dot: LineStyle = {"markersize": 11, "markeredgecolor": PAPER, "markeredgewidth": 1.2, "zorder": 6}
        self.panel.plot(percent, height, "o", color=style["color"], clip_on=False, **dot)
        if self.deadline is None and not self.is_callers:
            self.panel.plot([percent, 100], [height] * 2, color=GREY, linewidth=0.6, zorder=2)

    def _label(self, line: WaitLine, style: LineStyle) -> LineLabel:
        """Return the line's label. A time stands at its own height, and a share where the line ends."""
        name = one_line(line.result.name)
        end = self._never_heights.get(line, min(self.factor * line.summary.longest, self.limit))
        if self.deadline is not None:
            is_linked = bool(line.never) or self.factor * line.summary.longest <= self.limit
            return LineLabel(name, style, end, line.on_time(self.deadline), line.warning, is_linked)
        if not line.summary.count:
            return LineLabel(name, style, end, "never" if line.never else "–", line.warning)
        height = self.factor * self._seconds(line)
        value = line.result.facts.time_text(self._seconds(line))
        if line.never:
            value += "*"
        if height > self.limit:
            return LineLabel(name, style, self.limit, f"↑ {value}", line.warning, is_linked=False)
        return LineLabel(name, style, height, value, line.warning)


def _stretched(percent: Any) -> Any:
    """Return a percentile's place on the axis, from 0 to 1. The longest times get more room than their share."""
    rest = np.maximum(100 + TAIL - np.asarray(percent), TAIL / 10)
    return np.log((100 + TAIL) / rest) / np.log(1 + 100 / TAIL)


def _percent_at(place: Any) -> Any:
    return (100 + TAIL) * (1 - (1 + 100 / TAIL) ** -np.asarray(place))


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


def _points(line: WaitLine, factor: float) -> tuple[Numbers, Numbers]:
    """Return the percentiles and the times of the tasks to draw, which are all of them unless there are many."""
    count = len(line.seconds)
    ranks = np.arange(count)
    if count > MAX_POINTS:
        spaced = np.minimum(_percent_at(np.linspace(0, 1, MAX_POINTS)) / 100 * line.total, count - 1)
        ranks = np.unique([*spaced.astype(int), nearest_rank(95, count), count - 2, count - 1])
    percents = 100 * (ranks + 1) / max(line.total, 1)
    seconds = factor * line.seconds[ranks]
    return np.append([0.0][:count], percents), np.append(seconds[:1], seconds)
