"""``waits``: show how long tasks waited, with one line per strategy from the shortest wait to the longest."""

from collections.abc import Sequence
from functools import partial
from statistics import median_low
from typing import Any, overload

import numpy as np
from matplotlib.lines import Line2D
from matplotlib.ticker import MaxNLocator, NullLocator

from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.chart import Chart, Panel, Size
from labkit.charts.drawing.colours import ALARM, FAINT, GREY, PAPER
from labkit.charts.drawing.comparison_frame import (
    FROM_WORKERS,
    ComparedRuns,
    as_comparison,
    framed,
    time_scale,
)
from labkit.charts.drawing.line_labels import (
    NAME_WIDTH,
    LabelColumn,
    LineLabel,
    Numbers,
    height_shares,
    marker_places,
    told_apart,
)
from labkit.charts.drawing.strategy_lines import LineStyle, run_styles
from labkit.charts.drawing.target import AnyAxes, Surface, Target, axes_in, render
from labkit.charts.drawing.text_metrics import width_of
from labkit.charts.drawing.time_scale import DAY, HOUR, MINUTE, UNITS, TimeUnit
from labkit.charts.waiting_times import waits_text
from labkit.charts.waiting_times.waits_text import WaitLine
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import one_line
from labkit.results.ranking.focus import Group
from labkit.results.ranking.measures import NOISE_SECONDS
from labkit.results.run_facts.task_measures import nearest_rank
from labkit.results.verdict_wording.circumstances import label_warning

# All in inches, for one panel
HEIGHT = 3.4
SPLIT_HEIGHT = 2.0
MIN_HEIGHT = 2.6
MIN_COMPACT_HEIGHT = 1.0
SPLIT_NAME_WIDTH = 2.1
SPLIT_HEADING_WIDTH = 3.1

TAIL = 2.0  # percent; the smaller it is, the more of the axis goes to the longest waits
PERCENTILES = {
    95: "p95",
    50: "median",
    100: "max",
    0: "min",
    99: "p99",
    90: "p90",
    75: "p75",
}  # by importance
MAX_POINTS = 300  # of one line
MAX_STEPS = 100  # a line of more tasks is drawn without steps
DWARFING = 20  # a wait that is this many times the usual p95 would flatten the lines on a linear axis
NEVER = 0.96  # how far up the panel the tasks are that never started
BELOW_NEVER = 0.8  # and the longest wait, in such a panel
MILLISECONDS = TimeUnit("ms", 1, 0, (1, 2, 5, 10))
LOG_TICKS = (0.01, 0.1, 1, 10, MINUTE, 10 * MINUTE, HOUR, 6 * HOUR, DAY, 10 * DAY, 100 * DAY)
X_LABEL = "Tasks, from the shortest wait to the longest"
STARTED_ONLY = "* This p95 and its dot count only the tasks that started."


@overload
def waits(
    runs: ComparedRuns,
    *,
    compact: bool = False,
    ax: None = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> Chart: ...
@overload
def waits(runs: ComparedRuns, *, compact: bool = False, ax: AnyAxes, title: str | None = None) -> AnyAxes: ...
def waits(
    runs: ComparedRuns,
    *,
    compact: bool = False,
    ax: object = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> object:
    """Draw how long tasks waited to be started, as one line per strategy with a dot at the 95th percentile (p95).

    Each line runs from the shortest wait to the longest, so lower is better. Tasks that never started are drawn above
    all others. If the comparison's focus is "class" or "key", each of its two groups of tasks gets a panel.

    Args:
        runs: A run, a comparison, or a list or dictionary of runs, whether real or simulated.
        compact: If True, the chart has no title, and up to four strategies fit into 840 by 300 CSS pixels.
        ax: The matplotlib axes to draw on, in your own style. On them, x is the percentile and y is in the workload's
            own seconds. For two groups of tasks, pass two sets of axes, or one for only the group that decides.
        title: Your own title, or "" for none.
        figsize: The chart's width and height, in inches.

    Returns:
        The chart, or ``ax`` if you passed it.

    Raises:
        UsageError: If an argument is invalid, or if you pass both ``ax`` and ``figsize``.
    """
    comparison = as_comparison(runs)
    is_split = len(axes_in(ax)) > 1 and bool(comparison.verdict.groups)
    draw = partial(_draw, comparison)
    return render(draw, runs=2 if is_split else 1, compact=compact, ax=ax, title=title, figsize=figsize)


def _draw(comparison: Comparison, target: Target) -> Surface:
    if not any(result.total for result in comparison):
        return target.empty("There are no waits to show", "No task was recorded.")
    known = [line for line, result in enumerate(comparison) if waits_text.knows_waits(result)]
    unknown = waits_text.unknown_note(comparison)
    if not known:
        return target.empty("There are no waits to show", unknown)
    groups: Sequence[Group | None] = comparison.verdict.groups or [None]
    if target.axes:
        groups = groups[: len(target.axes)]
    by_group = [[WaitLine(comparison.results[line], group) for line in known] for group in groups]
    all_lines = [line for lines in by_group for line in lines]
    scale = time_scale(comparison)
    chart: Surface
    if target.axes:
        chart = target.surface("", "")
        chart.footnote(scale.note)
        chart.footnote(label_warning(comparison.results))
    else:
        title = waits_text.title_of(comparison, by_group[0][0], groups[0])
        sentences = [
            text for pair in zip(by_group, groups, strict=True) for text in waits_text.description(*pair)
        ]
        chart = framed(comparison, title, " ".join(sentences), FROM_WORKERS, target)
    chart.caveat(unknown, ALARM)
    chart.footnote(STARTED_ONLY if any(line.never_started and line.has_p95 for line in all_lines) else "")
    is_side_by_side = target.compact and len(groups) > 1
    panels = chart.panels(*((1, 2) if is_side_by_side else (len(groups),)))
    all_styles = run_styles(comparison.runs)
    max_ticks = 4 if target.compact or target.format.figsize else 6
    labels = []
    for panel, lines, group in zip(panels, by_group, groups, strict=True):
        # Panels side by side share their axis. Otherwise, the other group's waits would flatten those that decide.
        scaled = all_lines if is_side_by_side else lines
        remark = _scale_waits(panel, scaled, scale.factor, max_ticks, bool(target.axes))
        heading = waits_text.heading_of(group, target.compact or bool(target.axes))
        if is_side_by_side and panel is panels[0]:
            panel.head(heading, SPLIT_HEADING_WIDTH, weight="normal")
        else:
            panel.name_y(heading + remark)
        labels.append(_draw_lines(panel, lines, [all_styles[line] for line in known], scale.factor))
    if isinstance(chart, CallerAxes):
        return _finish_on_axes(chart, panels, labels)
    return _finish(chart, panels, labels, is_side_by_side, bool(target.format.figsize))


def _finish(
    chart: Chart,
    panels: Sequence[Panel],
    labels: Sequence[list[LineLabel]],
    is_side_by_side: bool,
    is_sized: bool,
) -> Chart:
    """Label the lines and the percentiles of the lab's own chart, and lay it out."""
    rows = 1 if is_side_by_side else len(panels)
    height = HEIGHT if rows == 1 else SPLIT_HEIGHT
    min_height = MIN_COMPACT_HEIGHT if chart.compact or is_sized else min(height, MIN_HEIGHT)
    columns = []
    for panel, own in zip(panels, labels, strict=True):
        if is_side_by_side and panel is panels[0]:
            own = [label._replace(name="", warning="") for label in own]
        elif is_side_by_side:
            panel.tick_params(labelleft=False)
        name_width = SPLIT_NAME_WIDTH if is_side_by_side else NAME_WIDTH
        heading = "p95" if is_side_by_side else "p95 (dot)"
        room = 1.5 * min_height if chart.compact else height
        columns.append(LabelColumn(panel, own, room, heading, name_width, heading_below=is_side_by_side))
        _scale_percentiles(panel, width=0)
    if not chart.compact:
        panels[-1].foot(X_LABEL)
    needed = max(column.height for column in columns)
    chart.arrange(rows * max(height, needed), rows * max(min_height, needed))
    for panel, column in zip(panels, columns, strict=True):
        _scale_percentiles(panel, panel.inches[0])
        column.place()
    return chart


def _finish_on_axes(
    chart: CallerAxes, panels: Sequence[Panel], labels: Sequence[list[LineLabel]]
) -> CallerAxes:
    """Explain the lines in a legend, because the room beside the caller's axes is the caller's."""
    handles = []
    for own in zip(*labels, strict=True):
        remarks = [f"p95 {' and '.join(label.value for label in own)}", *(label.warning for label in own)]
        text = f"{own[0].name} ({', '.join(dict.fromkeys(filter(None, remarks)))})"
        handles.append(Line2D([], [], **own[0].style, label=text))
    chart.key(handles)
    for panel in panels:
        _scale_percentiles(panel, panel.inches[0])
        panel.name_x(X_LABEL)
    return chart.arrange()


def _stretched(percent: Any) -> Any:
    """Return a percentile's place on the axis, from 0 to 1. The longest waits get more room than their share."""
    rest = np.maximum(100 + TAIL - np.asarray(percent), TAIL / 10)
    return np.log((100 + TAIL) / rest) / np.log(1 + 100 / TAIL)


def _percent_at(place: Any) -> Any:
    return (100 + TAIL) * (1 - (1 + 100 / TAIL) ** -np.asarray(place))


def _scale_percentiles(panel: Panel, width: float) -> None:
    """Name as many percentiles as fit on an axis of ``width`` inches."""
    shown: dict[int, str] = {}
    for percent, name in PERCENTILES.items():
        gaps = [
            abs(_stretched(percent) - _stretched(other)) * width - (width_of(name) + width_of(text)) / 2
            for other, text in shown.items()
        ]
        if min(gaps, default=1) > 0.08:
            shown[percent] = name
    panel.set_xticks(sorted(shown), [shown[percent] for percent in sorted(shown)])


def _scale_waits(
    panel: Panel, lines: Sequence[WaitLine], factor: float, max_ticks: int, is_callers: bool
) -> str:
    """Set the vertical axis, and return what its label has to say about the scale."""
    longest = factor * max(line.summary.longest for line in lines) or 1.0
    usual = factor * median_low(line.summary.p95 for line in lines)
    is_dwarfed = usual > factor * NOISE_SECONDS and longest > DWARFING * usual and not is_callers
    remark = " (s)" if is_callers else ""
    if is_dwarfed:
        threshold = max(tick for tick in LOG_TICKS if tick <= max(usual, LOG_TICKS[0]))
        panel.set_yscale("symlog", linthresh=threshold)
        panel.yaxis.set_minor_locator(NullLocator())
        ticks = {
            tick: _tick_text(tick, _unit_for(tick)) for tick in (0, *LOG_TICKS) if not 0 < tick < threshold
        }
        remark = f" (log scale above {ticks[threshold]})"
    else:
        unit = _unit_for(longest / 2)
        size = 0.001 if unit is MILLISECONDS else unit.seconds
        values = MaxNLocator(max_ticks, steps=unit.steps).tick_values(0, longest / size)
        ticks = {value * size: _tick_text(value * size, unit) for value in values}
    ticks = {tick: text for tick, text in ticks.items() if tick <= longest * 1.03}
    has_stalled = any(line.never_started for line in lines)
    scale = panel.yaxis.get_transform()
    positive = [factor * line.seconds[line.seconds > 0].min(initial=longest / factor) for line in lines]
    bottom = min(positive) / 2 if panel.get_yscale() == "log" else 0.0
    low, high = scale.transform(np.array([bottom, longest]))
    span = (high - low) / (BELOW_NEVER if has_stalled else 0.96)
    top, never = scale.inverted().transform(np.array([low + span, low + NEVER * span]))
    panel.set_ylim(bottom, top)
    if is_callers:
        ticks = {tick: f"{tick:,g}" for tick in panel.get_yticks() if bottom <= tick <= longest * 1.03}
    if has_stalled:
        ticks[never] = "never"
    if has_stalled or not is_callers:
        panel.set_yticks(list(ticks), ticks.values())
    panel.grid(axis="y", color=FAINT)
    return remark


def _unit_for(seconds: float) -> TimeUnit:
    if 0 < seconds < 0.1:
        return MILLISECONDS
    return next((unit for unit in UNITS if seconds >= unit.seconds), UNITS[-1])


def _tick_text(seconds: float, unit: TimeUnit) -> str:
    if not seconds:
        return "0"
    number = seconds * 1000 if unit is MILLISECONDS else seconds / unit.seconds
    return "1 day" if seconds == unit.seconds == DAY else f"{number:,g} {unit.name}"


def _points(line: WaitLine, factor: float) -> tuple[Numbers, Numbers]:
    """Return the percentiles and the waits of the tasks to draw, which are all of them unless there are many."""
    count = len(line.seconds)
    ranks = np.arange(count)
    if count > MAX_POINTS:
        spaced = np.minimum(_percent_at(np.linspace(0, 1, MAX_POINTS)) / 100 * line.total, count - 1)
        ranks = np.unique([*spaced.astype(int), nearest_rank(95, count), count - 2, count - 1])
    percents = 100 * (ranks + 1) / max(line.total, 1)
    seconds = factor * line.seconds[ranks]
    return np.append([0.0][:count], percents), np.append(seconds[:1], seconds)


def _waits_at(line: WaitLine, places: Numbers, factor: float) -> Numbers:
    """Return the wait at each of these places on the axis, or NaN among the tasks that never started."""
    ranks = np.ceil(_percent_at(places) / 100 * line.total).astype(int) - 1
    waits = np.full(len(places), np.nan)
    is_started = (ranks >= 0) & (ranks < len(line.seconds))
    waits[is_started] = factor * line.seconds[ranks[is_started]]
    return waits


def _draw_lines(
    panel: Panel, lines: Sequence[WaitLine], styles: Sequence[LineStyle], factor: float
) -> list[LineLabel]:
    """Draw each strategy's line and its p95, and return their labels."""
    panel.set_xscale("function", functions=(_stretched, _percent_at))
    panel.set_xlim(0, 100)
    panel.xaxis.set_minor_locator(NullLocator())
    panel.axvline(95, color=GREY, linestyle=":", linewidth=1.2)
    places = np.linspace(0.01, 0.99, 50)
    styles = told_apart(
        styles, np.array([height_shares(panel, _waits_at(line, places, factor)) for line in lines])
    )
    labels = []
    for number, (line, style) in enumerate(zip(lines, styles, strict=True)):
        name = one_line(line.result.name)
        percents, seconds = _points(line, factor)
        # A solid line would hide a dashed one.
        stroke = {
            **style,
            "marker": "",
            "linewidth": 2.4,
            "clip_on": False,
            "zorder": 3 + (style["linestyle"] != "-"),
        }
        steps = "steps-pre" if line.total <= MAX_STEPS else "default"
        panel.plot(percents, seconds, drawstyle=steps, label=name, **stroke)
        end = seconds[-1] if len(seconds) else panel.get_ylim()[0]
        started = 100 * len(line.seconds) / max(line.total, 1)
        if line.never_started:
            never = panel.get_yticks()[-1]
            panel.plot([started, started, 100], [end, never, never], **stroke)
            end = never
        dots = {**style, "linestyle": "", "clip_on": False, "zorder": 5}
        if style["marker"]:
            marked = marker_places(number, len(lines))
            heights = np.nan_to_num(_waits_at(line, marked, factor), nan=end)
            panel.plot(_percent_at(marked), heights, **dots)
        if line.has_p95:
            dots.update(marker="o", markersize=11, markeredgecolor=PAPER, markeredgewidth=1.2, zorder=6)
            panel.plot(0.95 * started, factor * line.summary.p95, **dots)
        value = line.p95_text
        if line.never_started:
            value = f"{value}*" if line.has_p95 else "never"
        labels.append(LineLabel(name, style, end, value, line.warning))
    return labels
