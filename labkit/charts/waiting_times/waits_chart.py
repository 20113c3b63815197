"""``waits``: show how long tasks waited or took to finish, with one row per strategy."""

from collections.abc import Sequence
from functools import partial
from typing import overload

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
from labkit.charts.drawing.strategy_lines import run_colors
from labkit.charts.drawing.target import AnyAxes, Surface, Target, axes_in, render
from labkit.charts.drawing.text_metrics import fit, names_in
from labkit.charts.waiting_times import waits_text
from labkit.charts.waiting_times.waits_panel import WaitsPanel
from labkit.charts.waiting_times.waits_text import FINISH, START, Milestone, WaitRow
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import one_line
from labkit.results.ranking.focus import Group
from labkit.results.verdict_wording.circumstances import label_warning

# All in inches
NAME_WIDTH = 2.3
ROW_HEIGHT = 0.56
MIN_ROW_HEIGHT = 0.26
MIN_TWO_LINE_HEIGHT = 0.47

HEADING_PAD = 24  # points, which leave room for the headings of the columns
MAX_WRAPPED_ROWS = {False: 12, True: 6}  # in all panels together, full-size and compact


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
    """Draw how long tasks waited or took to finish, as one row per strategy.

    Each row runs from the shortest time to the longest, and gives the median, the 95th percentile (p95), the longest
    time and the number of tasks that never started or finished. If the comparison's focus is "class" or "key", each of
    its two groups of tasks gets a panel.

    Args:
        runs: A run, a comparison, or a list or dictionary of runs, whether real or simulated.
        to_finish: If True, plot the time from publishing to finishing, which includes the work and any retries. If the
            comparison has a deadline, it is drawn as a line, and each row gives the share of tasks that were on time.
        compact: If True, the chart has no title, and is 840 CSS pixels wide.
        ax: The matplotlib axes to draw on, in your own style. On them, x is in the workload's own seconds.
            For two groups of tasks, pass two sets of axes, or one for only the group that decides.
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
    by_group = [[WaitRow(comparison.results[index], group, milestone) for index in known] for group in groups]
    # The deadline is for the favored group, which comes first.
    deadlines = [comparison.deadline if milestone is FINISH else None, None][: len(groups)]
    scale = time_scale(comparison)
    chart: Surface
    if target.axes:
        chart = target.surface("", "")
        chart.footnote(scale.note)
        chart.footnote(label_warning(comparison.results))
    else:
        title = milestone.title if len(comparison) > 1 else by_group[0][0].title()
        pairs = zip(by_group, deadlines, strict=True)
        sentence = " ".join(row.sentence(deadline) for rows, deadline in pairs for row in rows)
        chart = framed(comparison, title, sentence, FROM_WORKERS, target)
    chart.caveat(unknown, ALARM)
    if any(row.never and row.summary.count for rows in by_group for row in rows):
        share = "" if deadlines[0] is None else " “On time” counts all tasks."
        chart.footnote(f"Dotted rows cover only the tasks that {milestone.verb}.{share}")
    colors = run_colors(comparison.runs)
    names = _row_names(by_group[0], wraps=len(known) * len(groups) <= MAX_WRAPPED_ROWS[target.compact])
    is_batch = groups[0] is None and any(
        measure.quantity == "total" for measure in comparison.verdict.measures
    )
    heights = [_min_heights(rows, names) for rows in by_group]
    # Each panel has its own scale, because the other group's times would flatten those that decide.
    panels = chart.panels(len(groups), height_ratios=[sum(own) for own in heights])
    plots = []
    for panel, rows, deadline, own in zip(panels, by_group, deadlines, heights, strict=True):
        plots.append(WaitsPanel(panel, rows, scale.factor, deadline, is_batch, may_cut=not target.axes))
        plots[-1].draw(names, [colors[index] for index in known], [1.0] * len(own) if target.axes else own)
    if isinstance(chart, CallerAxes):
        return _finish_on_axes(chart, plots, milestone)
    return _finish(chart, plots, milestone, min_height=sum(map(sum, heights)))


def _min_heights(rows: Sequence[WaitRow], names: Sequence[str]) -> list[float]:
    """Return the inches that each row needs. A warning or a wrapped name takes a second line."""
    pairs = zip(rows, names, strict=True)
    return [MIN_TWO_LINE_HEIGHT if row.warning or "\n" in name else MIN_ROW_HEIGHT for row, name in pairs]


def _row_names(rows: Sequence[WaitRow], wraps: bool) -> list[str]:
    """Return the strategies' names, on up to two lines each if ``wraps`` is True and they fit, or else shortened."""
    names = [one_line(row.result.name) for row in rows]
    if not wraps:
        return names_in(names, NAME_WIDTH)
    names = names_in(names, 1.8 * NAME_WIDTH)
    wrapped = [fit(name, NAME_WIDTH) for name in names]
    pairs = zip(wrapped, names, names_in(names, NAME_WIDTH), strict=True)
    return [
        "\n".join(lines) if len(lines) <= 2 and " ".join(lines) == name else short
        for lines, name, short in pairs
    ]


def _finish(chart: Chart, plots: Sequence[WaitsPanel], milestone: Milestone, min_height: float) -> Chart:
    """Add the headings and the numbers to the lab's own chart, and lay it out."""
    for plot in plots:
        heading = waits_text.heading_of(plot.rows[0].group, milestone, chart.compact)
        plot.panel.head(heading, pad=HEADING_PAD, weight="normal")
        plot.write_table()
    chart.arrange(ROW_HEIGHT * sum(len(plot.rows) for plot in plots), min_height)
    for plot in plots:
        plot.finish_table()
    return chart


def _finish_on_axes(chart: CallerAxes, plots: Sequence[WaitsPanel], milestone: Milestone) -> CallerAxes:
    """Explain the marks in a legend, and keep the numbers inside the caller's axes."""
    chart.require_own_rows(are_alike=True)
    chart.key({handle.get_label(): handle for plot in plots for handle in plot.key()}.values())
    for plot in plots:
        plot.panel.name_x(f"{waits_text.heading_of(plot.rows[0].group, milestone, is_short=True)} (s)")
        plot.write_inside()
    return chart.arrange()
