"""``waits``: show how long tasks waited or took to finish, with one line per strategy."""

from collections.abc import Sequence
from functools import partial
from typing import overload

from matplotlib.lines import Line2D

from labkit.base import checks
from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.chart import Chart, Size
from labkit.charts.drawing.colours import ALARM
from labkit.charts.drawing.comparison_frame import (
    FROM_WORKERS,
    ComparedRuns,
    as_comparison,
    framed,
    time_scale,
)
from labkit.charts.drawing.line_labels import (
    LabelColumn,
    LineLabel,
)
from labkit.charts.drawing.strategy_lines import run_styles
from labkit.charts.drawing.target import AnyAxes, Surface, Target, axes_in, render
from labkit.charts.waiting_times import waits_text
from labkit.charts.waiting_times.waits_panel import WaitsPanel
from labkit.charts.waiting_times.waits_text import FINISH, START, Milestone, WaitLine
from labkit.results.comparisons.comparison import Comparison
from labkit.results.ranking.focus import Group
from labkit.results.verdict_wording.circumstances import label_warning

# All in inches, for one panel
HEIGHT = 3.4
SPLIT_HEIGHT = 2.1
MIN_HEIGHT = 2.6
MIN_COMPACT_HEIGHT = 1.15
MAX_COLUMN = 4.3  # up to which a panel grows to show long names in full

# The same for all panels together, full-size and compact
MAX_LABELS = {False: 6.0, True: 2.9}


@overload
def waits(
    runs: ComparedRuns,
    *,
    to_finish: bool = False,
    compact: bool = False,
    ax: None = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> Chart: ...
@overload
def waits(
    runs: ComparedRuns,
    *,
    to_finish: bool = False,
    compact: bool = False,
    ax: AnyAxes,
    title: str | None = None,
) -> AnyAxes: ...
def waits(
    runs: ComparedRuns,
    *,
    to_finish: bool = False,
    compact: bool = False,
    ax: object = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> object:
    """Draw how long tasks waited or took to finish, as one line per strategy with a dot at the 95th percentile (p95).

    Each line runs from the shortest time to the longest, so lower is better. Tasks that never started or finished are
    drawn above all others. If the comparison's focus is "class" or "key", each of its two groups of tasks gets a panel.

    Args:
        runs: A run, a comparison, or a list or dictionary of runs, whether real or simulated.
        to_finish: If True, plot the time from publishing to finishing, which includes the work and any retries. If the
            comparison has a deadline, it is drawn as a line, and the labels give the share of tasks that were on time.
        compact: If True, the chart has no title, and is 840 CSS pixels wide.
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
    draw = partial(_draw, comparison, FINISH if checks.boolean("to_finish", to_finish) else START)
    return render(draw, runs=2 if is_split else 1, compact=compact, ax=ax, title=title, figsize=figsize)


def _draw(comparison: Comparison, milestone: Milestone, target: Target) -> Surface:
    nothing = f"There are no {milestone.times} to show"
    if not any(result.total for result in comparison):
        return target.empty(nothing, "No task was recorded.")
    known = [line for line, result in enumerate(comparison) if waits_text.knows_times(result, milestone)]
    unknown = waits_text.unknown_note(comparison, milestone)
    if not known:
        return target.empty(nothing, unknown)
    groups: Sequence[Group | None] = comparison.verdict.groups or [None]
    if target.axes:
        groups = groups[: len(target.axes)]
    by_group = [[WaitLine(comparison.results[line], group, milestone) for line in known] for group in groups]
    all_lines = [line for lines in by_group for line in lines]
    deadline = comparison.deadline if milestone is FINISH else None
    scale = time_scale(comparison)
    chart: Surface
    if target.axes:
        chart = target.surface("", "")
        chart.footnote(scale.note)
        chart.footnote(label_warning(comparison.results))
    else:
        title = milestone.title if len(comparison) > 1 else all_lines[0].title()
        sentence = " ".join(line.sentence(deadline) for line in all_lines)
        chart = framed(comparison, title, sentence, FROM_WORKERS, target)
    chart.caveat(unknown, ALARM)
    if deadline is None and any(line.never and line.summary.count for line in all_lines):
        chart.footnote(f"* This number and its dot count only the tasks that {milestone.verb}.")
    all_styles = run_styles(comparison.runs)
    max_ticks = 4 if target.compact or target.format.figsize or len(groups) > 1 else 6
    plots = []
    labels = []
    # Each panel has its own scale, because the other group's times would flatten those that decide.
    for panel, lines, group in zip(chart.panels(len(groups)), by_group, groups, strict=True):
        heading = waits_text.heading_of(group, milestone, target.compact or bool(target.axes))
        panel.name_y(f"{heading} (s)" if target.axes else heading)
        plot = WaitsPanel(panel, lines, scale.factor, deadline, is_callers=bool(target.axes))
        labels.append(plot.draw([all_styles[line] for line in known], max_ticks))
        plots.append(plot)
    if isinstance(chart, CallerAxes):
        return _finish_on_axes(chart, plots, labels, milestone)
    return _finish(chart, plots, labels, milestone, bool(target.format.figsize))


def _finish(
    chart: Chart,
    plots: Sequence[WaitsPanel],
    labels: Sequence[list[LineLabel]],
    milestone: Milestone,
    is_sized: bool,
) -> Chart:
    """Label the lines and the percentiles of the lab's own chart, and lay it out."""
    height = HEIGHT if len(plots) == 1 else SPLIT_HEIGHT
    min_height = MIN_COMPACT_HEIGHT if chart.compact or is_sized else min(height, MIN_HEIGHT)
    room = height if is_sized else min(MAX_LABELS[chart.compact] / len(plots), MAX_COLUMN)
    columns = []
    for plot, own in zip(plots, labels, strict=True):
        heading = plot.statistic if plot.deadline is not None else f"{plot.statistic} (dot)"
        columns.append(LabelColumn(plot.panel, own, room, heading))
        plot.name_percentiles(width=0)
        if chart.compact:
            plot.panel.tick_params(labelbottom=plot is plots[-1])
    if not chart.compact:
        plots[-1].panel.foot(milestone.x_label)
    needed = max(column.height for column in columns)
    chart.arrange(len(plots) * max(height, needed), len(plots) * max(min_height, needed))
    for plot, column in zip(plots, columns, strict=True):
        plot.name_percentiles(plot.panel.inches[0])
        plot.mark_cuts()
        column.place()
    return chart


def _finish_on_axes(
    chart: CallerAxes, plots: Sequence[WaitsPanel], labels: Sequence[list[LineLabel]], milestone: Milestone
) -> CallerAxes:
    """Explain the lines in a legend, because the room beside the caller's axes is the caller's."""
    handles = []
    for own in zip(*labels, strict=True):
        values = [f"{plot.statistic} {label.value}" for plot, label in zip(plots, own, strict=True)]
        remarks = [" and ".join(values), *(label.warning for label in own)]
        text = f"{own[0].name} ({', '.join(dict.fromkeys(filter(None, remarks)))})"
        handles.append(Line2D([], [], **own[0].style, label=text))
    chart.key(handles)
    for plot in plots:
        plot.name_percentiles(plot.panel.inches[0])
        plot.panel.name_x(milestone.x_label)
    return chart.arrange()
