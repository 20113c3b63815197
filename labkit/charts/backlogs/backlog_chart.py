"""``backlog``: show the ready and the unacknowledged messages of a queue over time, or compare several runs."""

import math
from collections.abc import Sequence
from functools import partial
from typing import Any, overload

from matplotlib.lines import Line2D
from matplotlib.ticker import MaxNLocator

from labkit.base.words import plural
from labkit.charts.backlogs.backlog_overlay import FROM_SAMPLES, draw_overlay
from labkit.charts.drawing import colours
from labkit.charts.drawing.caption import caption_lines, setup_of
from labkit.charts.drawing.chart import BROKER_DOWN, MIN_HEIGHT_SHARE, Chart, Panel, Size, Style
from labkit.charts.drawing.chart_input import ChartInput, Runs
from labkit.charts.drawing.colours import ALARM, DEEP_BLUE, DEEP_ORANGE, FAINT, GREY, PAPER, TROUBLE
from labkit.charts.drawing.comparison_frame import FOOTNOTE_MARGIN, as_comparison, headings_of, inputs_of
from labkit.charts.drawing.target import AnyAxes, Surface, Target, axes_in, render
from labkit.charts.drawing.text_metrics import width_of
from labkit.charts.drawing.time_scale import SHORT_TIME_LABEL, TIME_LABEL, TimeScale
from labkit.charts.drawing.trouble_text import disconnects, trouble
from labkit.loads.series import LoadSeries
from labkit.results.comparisons.comparison import Comparison

READY = Style("ready", colours.READY)
UNACKED = Style("unacknowledged", colours.UNACKNOWLEDGED, "//")
LETTER_COLOURS = {READY.colour: DEEP_BLUE, UNACKED.colour: DEEP_ORANGE}  # dark enough for text
DASHES = {READY: "-", UNACKED: (0, (4, 1.5))}
PANEL_HEIGHT = 2.7  # inches
LABELS_WIDTH = 3.0  # inches beside a panel, roughly
HEADROOM = 1.16  # the axis as a multiple of the highest value, so that its label has room
EVENT_LINE = 0.3  # inches of each line of events above a panel
MOST_EVENT_LINES = 4
LABEL_DISTANCE = 0.27  # inches between two labels


@overload
def backlog(
    runs: Runs | Comparison, *, ax: None = None, title: str | None = None, figsize: Size | None = None
) -> Chart: ...
@overload
def backlog(runs: Runs | Comparison, *, ax: AnyAxes, title: str | None = None) -> AnyAxes: ...
def backlog(
    runs: Runs | Comparison, *, ax: object = None, title: str | None = None, figsize: Size | None = None
) -> object:
    """Draw the backlog over time.

    For one run, the chart shows the ready and the unacknowledged messages, and each dot is one sample from the broker.

    Several runs share one set of axes, with a line of unfinished tasks for each. These come from the exact record, so
    they include the tasks that workers hold. A task that is never finished, such as a lost one, stays in the count.

    Args:
        runs: A run, a comparison, or a list or dictionary of runs.
        ax: The matplotlib axes to draw on, in your own style. If you pass one for each of several runs, each gets the
            chart of a single run, on the same scale.
        title: Your own title, or "" for none.
        figsize: The chart's width and height, in inches.

    Returns:
        The chart, or ``ax`` if you passed it.

    Raises:
        UsageError: If an argument is invalid, or if you pass both ``ax`` and ``figsize``.
    """
    if len(axes_in(ax)) == 1 and _is_overlay(runs):
        return render(partial(draw_overlay, as_comparison(runs)), ax=ax, title=title, figsize=figsize)
    given = inputs_of(runs)
    draw = partial(_backlog, given, headings_of(runs, given))
    return render(draw, runs=len(given), ax=ax, title=title, figsize=figsize)


def _is_overlay(runs: Runs | Comparison) -> bool:
    if isinstance(runs, Comparison):
        return len(runs) > 1 or not any(run.loads.samples for run in runs.runs)
    return len(inputs_of(runs)) > 1


def _backlog(given: list[ChartInput], names: list[str], target: Target) -> Surface:
    courses = [_Course(run) for run in given]
    if not any(course.drawable for course in courses):
        problem = next((run.loads.problem for run in given if run.loads.problem), "")
        asked = any(run.loads.samples for run in given)
        once = "The run ended before the queue was sampled a second time."
        reason = problem or (once if asked else "The queue wasn't sampled in this run.")
        if given and not asked and all(run.facts.conditions.simulated for run in given):
            reason = "A simulated run has no broker to sample."
        return target.empty(
            "There is no backlog to show", f"There are too few samples to draw a curve. {reason}"
        )
    return _draw(courses, names, target)


class _Course:
    """The backlog of one run; times in seconds since its first task."""

    def __init__(self, run: ChartInput) -> None:
        history = run.history
        self.history = history
        samples = sorted(run.loads.samples, key=lambda sample: sample.time)
        # The last sample before the first task is true until the next one.
        earlier = sum(sample.time < history.zero for sample in samples)
        samples = samples[max(earlier - 1, 0) :]
        self.times = [max(sample.time - history.zero, 0.0) for sample in samples]
        self.ready = [sample.ready for sample in samples]
        self.unacked = [sample.unacknowledged for sample in samples]
        self.end = self.times[-1] if samples else 0.0
        self.lag = LoadSeries(run.loads).lag.gauges

    @property
    def known_unacked(self) -> list[float]:
        """The unacknowledged counts, with NaN for the first zeros, which may date from before the first task."""
        is_fresh = [
            count > 0 or time >= self.lag for time, count in zip(self.times, self.unacked, strict=True)
        ]
        first = [*is_fresh, True].index(True)
        return [*[math.nan] * first, *self.unacked[first:]]

    @property
    def drawable(self) -> bool:
        """True if there are enough samples for a curve."""
        return len(self.times) > 1

    def title(self) -> str:
        """Return the most messages, and what happened to the unacknowledged ones."""
        if not self.drawable:
            return "too few samples"
        ready, unacked = max(self.ready), max(self.unacked)
        if not ready and not unacked:
            return "The queue was empty in every sample"
        if unacked and self.unacked[-1] >= 0.9 * unacked and unacked >= ready:
            return f"The unacknowledged count rose to {unacked:,} and stayed there"
        if unacked >= ready and not self.unacked[-1] and self.ready[-1] >= 0.9 * unacked:
            return f"{plural(unacked, 'unacknowledged message')} went back to the queue"
        if not ready:
            return f"Samples show up to {plural(unacked, 'message')} at workers, and none in the queue"
        if not unacked:
            return f"Samples show up to {plural(ready, 'message')} in the queue"
        return f"Samples show up to {plural(ready, 'message')} in the queue and {unacked:,} at workers"

    def sentence(self) -> str:
        """Return both curves in words, and what happened meanwhile."""
        if not self.drawable:
            return "There are too few samples to draw a curve."
        if not any(self.ready + self.unacked):
            text = "No messages were ready or unacknowledged in any sample."
        else:
            text = f"The ready count {self._in_words(self.ready)}."
            text += f" The unacknowledged count {self._in_words(self.unacked)}."
        return " ".join([text, *trouble(self.history, self.end)])

    def _in_words(self, values: list[int]) -> str:
        peak = max(values)
        if not peak:
            return "was 0 in every sample"
        peak_time = self.times[values.index(peak)]
        when = f"after {self.history.facts.time_text(peak_time)}" if peak_time else "at the start"
        return f"peaked at {peak:,} {when} and ended at {values[-1]:,}"


def _draw(courses: list[_Course], heads: list[str], target: Target) -> Surface:
    """Draw one run on a new chart, or each run on its own axes."""
    end = max((course.times[-1] for course in courses if course.drawable), default=1.0) or 1.0
    most = max((value for course in courses for value in course.ready + course.unacked), default=0) or 1
    chart = target.surface(courses[0].title(), courses[0].sentence())
    if not target.axes:
        caption = [*setup_of([courses[0].history.facts]), f"Source: {FROM_SAMPLES}"]
        for line in reversed(caption_lines(caption, chart.width - FOOTNOTE_MARGIN)):
            chart.footnote(line)
    time_scale = TimeScale(course.history.facts for course in courses)
    chart.caveat(time_scale.note)
    chart.footnote("The unacknowledged count comes from the management API, so it starts late and lags.")
    panels = chart.panels(len(courses))
    # The labels are placed before the layout, so the size of a panel is an estimate.
    width = chart.width - LABELS_WIDTH
    height = PANEL_HEIGHT * (MIN_HEIGHT_SHARE if target.format.figsize else 1)
    if target.axes:
        width, height = panels[0].inches
        chart.key(Line2D([], [], **_line_style(style)) for style in DASHES)
    for panel, course, head in zip(panels, courses, heads, strict=True):
        panel.set(xlim=(0, end), ylim=(0, most * HEADROOM))
        panel.yaxis.set_major_locator(MaxNLocator(nbins=4, integer=True))
        panel.yaxis.set_major_formatter("{x:,.0f}")
        panel.grid(axis="y", color=FAINT)
        time_scale.set_ticks(panel, end, width=width)
        panel.foot(SHORT_TIME_LABEL if target.axes else TIME_LABEL)
        if target.axes:
            panel.name_y("Messages")
        for start, stop in course.history.downtimes:
            panel.axvspan(start, stop, **BROKER_DOWN)
        if course.drawable:
            _draw_curves(panel, course, most * HEADROOM / height, has_end_labels=not target.axes)
        else:
            panel.write(end / 2, most / 2, "too few samples", color=GREY, ha="center")
        panel.head(head, pad=6 + 72 * EVENT_LINE * _draw_events(panel, course, end, width))
    return chart.arrange(PANEL_HEIGHT)


def _draw_events(panel: Panel, course: _Course, end: float, panel_width: float) -> int:
    """Write above the panel what happened, and return in how many lines."""
    history = course.history
    down = [
        (start, f"broker down for {history.facts.time_text(stop - start)}", "")
        for start, stop in history.downtimes
    ]
    line_ends: list[float] = []  # inches
    for at, words, _ in sorted([*disconnects(history, course.end), *down]):
        share = at / end
        side = "left" if share < 0.25 else "right" if share > 0.75 else "center"
        width = width_of(words, bold=True)
        left = share * panel_width - width * {"left": 0.0, "center": 0.5, "right": 1.0}[side]
        line = next((number for number, last in enumerate(line_ends) if last < left), len(line_ends))
        if line < MOST_EVENT_LINES:  # else the sentence has to do
            line_ends[line : line + 1] = [left + width + 0.2]
            panel.axvline(at, color=TROUBLE, linestyle=":", linewidth=2, clip_on=False)
            up = EVENT_LINE * (line + 0.5)
            panel.write(at, panel.get_ylim()[1], words, up=up, ha=side, color=ALARM, weight="bold")
    return len(line_ends)


def _line_style(style: Style) -> dict[str, Any]:
    return {"color": style.colour, "linewidth": 3, "linestyle": DASHES[style], "label": style.label}


def _draw_curves(panel: Panel, course: _Course, inch: float, has_end_labels: bool) -> None:
    """Draw both curves with their labels; ``inch`` is one in messages."""
    ends, peaks = [], []
    for style, values in ((READY, course.ready), (UNACKED, course.unacked)):
        ends.append((values[-1], style))
        if has_end_labels and not any(values) and style is READY and any(course.unacked):
            continue
        fill: dict[str, Any] = {"facecolor": style.colour, "edgecolor": style.colour, "hatch": style.hatch}
        known: Sequence[float] = course.known_unacked if style is UNACKED else values
        times, numbers = _with_gaps(course, known)
        panel.fill_between(times, numbers, step="post", alpha=0.22, zorder=1, linewidth=0, **fill)
        curve: dict[str, Any] = {"color": style.colour, "zorder": 2, "clip_on": False}
        panel.step(times, numbers, where="post", **(curve | _line_style(style)))
        panel.plot(course.times, known, "o", markersize=6, **curve)
        most, at = max(values), course.times[values.index(max(values))]
        # At its end the curve has a label anyway.
        if most and (values[-1] != most or at < 0.9 * course.times[-1]):
            peaks.append((at, most))
    ground: dict[str, Any] = {"facecolor": PAPER, "edgecolor": "none", "alpha": 0.8, "pad": 0.5}
    for number, (at, most) in enumerate(peaks):
        both = number and abs(most - peaks[0][1]) < LABEL_DISTANCE * inch and at == peaks[0][0]
        right = width_of(f"{peaks[0][1]:,}", bold=True) + 0.15 if both else 0.0
        panel.write(at, most, f"{most:,}", right, 0.08, weight="bold", va="bottom", zorder=4, bbox=ground)
    if not has_end_labels:
        return
    # The labels at the ends stand above each other, even if the curves end close together.
    (low, first), (high, second) = sorted(ends, key=lambda end: end[0])
    heights = [max(low, 0.1 * inch)]
    heights.append(max(high, heights[0] + LABEL_DISTANCE * inch))
    for height, value, style in zip(heights, (low, high), (first, second), strict=True):
        colour = LETTER_COLOURS[style.colour]
        panel.write(course.times[-1], height, f"{value:,} {style.label}", 0.15, weight="bold", color=colour)


def _with_gaps(course: _Course, values: Sequence[float]) -> tuple[list[float], list[float]]:
    """Return the curve with a gap while the broker was down, because nothing is known of the queue then."""
    points: list[tuple[float, float]] = []
    for number, (at, value) in enumerate(zip(course.times, values, strict=True)):
        points.append((at, value))
        following = course.times[number + 1] if number + 1 < len(values) else at
        gaps = [start for start, _ in course.history.downtimes if at < start < following]
        points += [(gap, content) for gap in gaps[:1] for content in (value, math.nan)]
    return [at for at, _ in points], [value for _, value in points]
