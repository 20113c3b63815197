"""``timeline``: show which worker worked on what, and when, with a row for each worker and a bar for each task."""

from collections.abc import Sequence
from functools import partial
from typing import overload

from matplotlib.artist import Artist

from labkit.base.words import plural, some
from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.caption import caption_lines, setup_of
from labkit.charts.drawing.chart import NAME_WIDTH, PAD, Chart, Panel, Size, Style
from labkit.charts.drawing.chart_input import ChartInput, Runs, chart_inputs, run_names, with_names
from labkit.charts.drawing.colours import GREY
from labkit.charts.drawing.comparison_frame import FROM_MODEL, FROM_TAP, FROM_WORKERS
from labkit.charts.drawing.target import AnyAxes, Surface, Target, axes_in, render
from labkit.charts.drawing.text_metrics import names_in, width_of
from labkit.charts.drawing.time_scale import SHORT_TIME_LABEL, TIME_LABEL, TimeScale
from labkit.charts.drawing.trouble_text import early_ack_note
from labkit.charts.timelines import timeline_key, timeline_text
from labkit.charts.timelines.comparison_timeline import draw_bands
from labkit.charts.timelines.team_marks import has_scaler, team_styles
from labkit.charts.timelines.timeline_ink import density_note, is_dense
from labkit.charts.timelines.timeline_labels import TimelineLabels
from labkit.charts.timelines.timeline_layout import (
    LOWEST_BAR,
    LOWEST_ROW,
    MAX_TALL_SLOTS,
    ROW,
    WorkerRow,
    worker_rows,
)
from labkit.charts.timelines.timeline_rows import TimelineRows
from labkit.charts.timelines.timeline_styles import STYLES, StyledSpans, styled_spans
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.task_popups import task_popups
from labkit.results.run_facts.pace import difference_in_work, has_programs
from labkit.results.run_facts.run_history import RunHistory

ALL_ROWS = 6.4  # inches that all rows may take together
THIN_SCALE = 0.19  # of a row's height; rows only get thinner once they take more than ALL_THIN_ROWS together
ALL_THIN_ROWS = 9.0  # inches
MIN_SCALE = 0.045
# How far rows may shrink so that the chart fits on a screen; parallel lanes and notes are lower to begin with.
LEGIBLE_SCALE = 0.5
LEGIBLE_LANE_SCALE = 0.8
MOST_HIGH_ROWS = 16  # workers; with more of them parallel tasks make no row higher
MAX_TALL_POOL_LANES = 24  # of all pools together; the same applies beyond this
MIN_CAPTION_PHRASES = 2  # the tasks and the workers
SHORTEST_AXIS = 0.001  # seconds
AXIS_STRETCH = 1.02  # the length of the time axis, relative to the longest run
EDGE_SHARE = 0.1  # of the time axis; a label that is centered this close to an end could stick out
HEADING_MARGIN = 0.8  # inches that a heading can't use, in addition to the workers' names
HEADING_PAD = 6  # points between a panel and its heading
HEADING_PAD_WITH_OUTAGE = 28  # points, which leaves room for the outage's label
ROUNDING_ERROR = 1e-6  # inches
HISTORIES_IN_REAL_TIME = '<div style="margin-left:22px; font-size:14px">The histories show real time.</div>'


@overload
def timeline(
    runs: Runs | Comparison,
    *,
    compact: bool = False,
    ax: None = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> Chart: ...
@overload
def timeline(
    runs: Runs | Comparison, *, compact: bool = False, ax: AnyAxes, title: str | None = None
) -> AnyAxes: ...
def timeline(
    runs: Runs | Comparison,
    *,
    compact: bool = False,
    ax: object = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> object:
    """Draw a row for each worker and a bar for each task, and mark any crashes, outages and lost tasks.

    Args:
        runs: A run, a ledger, a comparison, or a list or dictionary of runs to draw on the same time axis.
        compact: If True, the chart is smaller and has no title.
        ax: The matplotlib axes to draw on, in your own style. For several runs, pass one for each.
            A comparison can also share a single one.
        title: Your own title, or "" for none.
        figsize: The chart's width and height, in inches.

    Returns:
        The chart, or ``ax`` if you passed it.

    Raises:
        UsageError: If an argument is invalid, or if you pass both ``ax`` and ``figsize``.
    """
    if isinstance(runs, Comparison):
        draw = partial(draw_bands, runs)
        count = 1 if len(axes_in(ax)) == 1 else len(runs)
    else:
        given = chart_inputs(runs)
        draw = partial(_draw, given)
        count = len(given)
    return render(draw, runs=count, compact=compact, ax=ax, title=title, figsize=figsize)


class _RowLayout:
    """The place of each worker's row, for all the runs in a chart.

    Attributes:
        rows: Each run's rows, by worker name.
        heights: The height of each run's rows at full size, in inches.
        scale: The share of their full size at which the rows are drawn, unless the chart has to shrink further.
        has_notes: True if the rows have room for notes that explain their marks.
    """

    def __init__(self, histories: Sequence[RunHistory]) -> None:
        row_count = sum(len(history.rows) for history in histories)
        squeezed = row_count > MOST_HIGH_ROWS or sum(map(_pool_lanes, histories)) > MAX_TALL_POOL_LANES
        self.rows: list[dict[str, WorkerRow]] = []
        self.heights: list[float] = []
        for history in histories:
            rows, height = worker_rows(history, squeezed)
            self.rows.append(rows)
            self.heights.append(height)
        full_height = sum(self.heights)
        min_scale = max(MIN_SCALE, min(THIN_SCALE, ALL_THIN_ROWS / full_height))
        self.scale = min(1.0, max(min_scale, ALL_ROWS / full_height))
        self.has_notes = not squeezed and ROW * self.scale >= LOWEST_ROW


def _draw(runs: list[ChartInput], target: Target) -> Surface:
    """Draw a panel for each run. The text around the panels comes first, because the bars get the room it leaves."""
    histories = [run.history for run in runs]
    if not any(history.rows or history.downtimes for history in histories):
        return _empty_chart(histories, target)
    time_scale = TimeScale(run.facts for run in runs)
    axis_end = max(SHORTEST_AXIS, *(history.end for history in histories)) * AXIS_STRETCH
    layout = _RowLayout(histories)
    bars = [styled_spans(history) for history in histories]
    dense = is_dense(histories, axis_end)

    chart = _titled_chart(runs, target, time_scale)
    panels = _add_panels(chart, layout, axis_end)
    _label_panels(chart, panels, runs, layout, target)
    _label_time_axes(panels, time_scale, axis_end, target)
    _label_ends(panels, histories, time_scale, chart.width - NAME_WIDTH, target)
    if dense and not target.compact:
        chart.footnote(density_note(histories, axis_end))
    chart.key(_key(histories, bars, layout, target))
    _arrange(chart, layout, target)

    timelines = []
    for number, panel in enumerate(panels):
        run_timeline = TimelineRows(panel, histories[number], layout.rows[number], axis_end)
        extent = (0.0, layout.heights[number])
        run_timeline.draw(bars[number], extent, with_stints=has_scaler(histories), is_dense=dense)
        labels = TimelineLabels(run_timeline)
        labels.write_numbers()
        if run_timeline.has_room_for_text:
            labels.write_notes(with_early_acks=not target.axes)
        if target.axes or target.format.figsize:
            _refit_labels(chart, run_timeline, time_scale, axis_end)
            _label_ends([panel], histories, time_scale, panel.inches[0], target)
        timelines.append(run_timeline)
    if isinstance(chart, Chart):
        _add_task_popups(chart, runs, timelines, time_scale)
        chart.playable_runs = runs
    return chart


def _empty_chart(histories: Sequence[RunHistory], target: Target) -> Surface:
    """Return a chart that only says why there is nothing to draw."""
    unobserved = " ".join(text for history in histories for text in timeline_text.unobserved(history))
    warnings = " ".join(text for history in histories for text in timeline_text.warnings(history))
    if warnings:
        return target.empty("The record of this run is incomplete", f"{unobserved} {warnings}".lstrip())
    if unobserved:
        return target.empty("Only consumers outside the lab took part", unobserved)
    return target.empty(
        "Nothing has happened yet", "No worker was connected and no task was started in this run."
    )


def _titled_chart(runs: Sequence[ChartInput], target: Target, time_scale: TimeScale) -> Surface:
    """Return a chart with its title, description and caveats, but no panels yet."""
    histories = [run.history for run in runs]
    sentences = [timeline_text.sentence(history) for history in histories]
    if len(runs) == 1:
        title = timeline_text.title(histories[0], brief=False)
    else:
        title = timeline_text.TITLE_OF_SEVERAL
        sentences = with_names(runs, sentences)
    chart = target.surface(title, " ".join(sentences))
    if not target.axes and not target.compact:
        for line in reversed(_caption(histories, chart.width - 3 * PAD)):
            chart.footnote(line)
    chart.caveat(time_scale.note)
    if _work_differs(runs):
        chart.caveat("These runs didn't do the same work, so their times aren't comparable.")
    if target.axes or target.format.title is not None or (target.compact and len(runs) > 1):
        chart.footnote(_caveats(runs, with_row_notes=bool(target.axes)))
    return chart


def _work_differs(runs: Sequence[ChartInput]) -> bool:
    """Return True if the user's programs, whose pace the lab doesn't set, did different work in these runs."""
    if not any(run.facts.once(has_programs) for run in runs):
        return False
    return any(difference_in_work(runs[0].facts, other.facts) for other in runs[1:])


def _caption(histories: Sequence[RunHistory], width: float) -> list[str]:
    """Return the lines that give the setup and the source. A small chart leaves out details to fit on a screen."""
    sources = {FROM_TAP if history.any_foreign else FROM_WORKERS for history in histories}
    if all(history.facts.conditions.simulated for history in histories):
        sources = {FROM_MODEL}
    source = f"Source: {' and '.join(sorted(sources))}"
    setup = setup_of([history.facts for history in histories])
    is_small = sum(len(history.rows) for history in histories) <= MOST_HIGH_ROWS
    while is_small and len(setup) > MIN_CAPTION_PHRASES and len(caption_lines([*setup, source], width)) > 1:
        setup.pop()
    return caption_lines([*setup, source], width)


def _add_panels(chart: Surface, layout: _RowLayout, axis_end: float) -> list[Panel]:
    """Add and return a panel for each run, with seconds from left to right and inches of rows from the top down."""
    panels = chart.panels(len(layout.rows), height_ratios=layout.heights)
    if isinstance(chart, CallerAxes):
        chart.require_own_rows(are_alike=all(rows == layout.rows[0] for rows in layout.rows))
    for panel, height in zip(panels, layout.heights, strict=True):
        panel.set(xlim=(0, axis_end), ylim=(height, 0))
    return panels


def _label_panels(
    chart: Surface, panels: Sequence[Panel], runs: Sequence[ChartInput], layout: _RowLayout, target: Target
) -> None:
    """Write the workers' names to the left of each panel, and the run's outages and heading above it."""
    for panel, run, rows, heading in zip(panels, runs, layout.rows, _headings(runs, target), strict=True):
        names = _name_rows(chart, panel, rows, layout.scale)
        _label_outages(panel, run.history)
        heading_width = chart.width - HEADING_MARGIN - max(map(width_of, names), default=0.0)
        pad = HEADING_PAD_WITH_OUTAGE if run.history.downtimes else HEADING_PAD
        if target.compact and not target.axes:
            # A compact chart goes below somebody else's heading, which its own shouldn't compete with.
            panel.head(heading, heading_width, pad=pad, weight="normal")
        else:
            panel.head(heading, heading_width, pad=pad)


def _headings(runs: Sequence[ChartInput], target: Target) -> list[str]:
    """Return the heading of each run's panel. A single run doesn't need one."""
    if len(runs) == 1:
        return [""]
    if target.axes or target.compact:
        return run_names(runs)
    return with_names(runs, [timeline_text.title(run.history, brief=True) for run in runs])


def _name_rows(chart: Surface, panel: Panel, rows: dict[str, WorkerRow], scale: float) -> list[str]:
    """Label the rows and return the labels. A label stays empty if it would overlap the one above it."""
    names = names_in(list(rows), min(NAME_WIDTH, chart.width / 3))
    previous_position = -LOWEST_ROW
    for number, row in enumerate(rows.values()):
        position = row.middle * scale
        if position - previous_position < LOWEST_ROW - ROUNDING_ERROR:
            names[number] = ""
        else:
            previous_position = position
    panel.name_rows([row.middle for row in rows.values()], names)
    return names


def _label_outages(panel: Panel, history: RunHistory) -> None:
    """Write the length of each outage above it. Near either end of the axis, the text extends inward."""
    axis_end = panel.get_xlim()[1]
    for start, stop in history.downtimes:
        middle = (start + stop) / 2
        if middle < EDGE_SHARE * axis_end:
            alignment = "left"
        elif middle > (1 - EDGE_SHARE) * axis_end:
            alignment = "right"
        else:
            alignment = "center"
        label = f"broker down for {history.facts.time_text(stop - start)}"
        panel.write(middle, 0, label, up=0.15, ha=alignment, weight="bold", color=GREY)


def _label_time_axes(panels: Sequence[Panel], time_scale: TimeScale, axis_end: float, target: Target) -> None:
    """Set the ticks, and label the bottom panel, or all of the caller's axes, since those may not be stacked."""
    for panel in panels:
        time_scale.set_ticks(panel, axis_end)
        if not target.axes:
            panel.tick_params(labelbottom=panel is panels[-1])
    if target.compact:
        return
    if target.axes:
        for panel in panels:
            panel.foot(SHORT_TIME_LABEL)
    else:
        panels[-1].foot(TIME_LABEL)


def _label_ends(
    panels: Sequence[Panel],
    histories: Sequence[RunHistory],
    time_scale: TimeScale,
    width: float,
    target: Target,
) -> None:
    """Label the time at which each run ends if the chart is compact, because no title says how long they took."""
    if target.compact and not target.axes:
        for panel in panels:
            time_scale.add_ticks(panel, [history.end for history in histories], width)


def _key(
    histories: Sequence[RunHistory], bars: Sequence[StyledSpans], layout: _RowLayout, target: Target
) -> list[Style | Artist]:
    """Return the entries of the key. If all tasks were simply done, only the caller's axes get one for them."""
    styles = [style for run_bars in bars for style in run_bars]
    if any(row.waiting for rows in layout.rows for row in rows.values()):
        styles.append(STYLES["waiting"])
    entries: list[Style | Artist] = list(timeline_key.bar_entries(histories, styles))
    if has_scaler(histories):
        entries += team_styles(histories)
    elif entries == [STYLES["finished"]]:
        entries = []
    entries += timeline_key.cross_entries(histories)
    if not layout.has_notes:
        entries += timeline_key.unlabeled_entries(histories)
    if target.axes and not entries:
        return [STYLES["finished"]]
    return entries


def _arrange(chart: Surface, layout: _RowLayout, target: Target) -> None:
    """Give the panels their final size, and limit how far their rows may shrink."""
    all_rows = [row for rows in layout.rows for row in rows.values()]
    has_low_lines = any(len(row.lanes) > 1 or row.closure_line for row in all_rows)
    min_scale = LEGIBLE_LANE_SCALE if has_low_lines else LEGIBLE_SCALE
    if target.format.figsize:
        min_scale *= layout.scale
    full_height = sum(layout.heights)
    chart.arrange(full_height * layout.scale, min_height=full_height * min_scale)


def _refit_labels(chart: Surface, run_timeline: TimelineRows, time_scale: TimeScale, axis_end: float) -> None:
    """Choose the names and ticks again, now that it's known how much room the caller's size leaves for them."""
    panel = run_timeline.panel
    _name_rows(chart, panel, run_timeline.rows, run_timeline.scale * LOWEST_ROW / LOWEST_BAR)
    time_scale.set_ticks(panel, axis_end, width=panel.inches[0])


def _add_task_popups(
    chart: Chart, runs: Sequence[ChartInput], timelines: Sequence[TimelineRows], time_scale: TimeScale
) -> None:
    """Add the HTML that shows the history of each bar's task in a notebook."""
    spots = [(run_timeline.history.ledger, run_timeline.spots()) for run_timeline in timelines]
    scalings = {run.ledger: run.facts.conditions.scaling for run in runs}
    chart.below = task_popups(spots, scalings)
    if chart.below and time_scale.note:
        chart.below += HISTORIES_IN_REAL_TIME


def _caveats(runs: Sequence[ChartInput], with_row_notes: bool) -> str:
    """Return what the bars can't show, for a chart whose title doesn't say it."""
    notes = []
    for name, run in zip(run_names(runs), runs, strict=True):
        counts = run.facts.counts
        history = run.history
        sentences = list(timeline_text.warnings(history))
        if with_row_notes and (early := [row for row in history.rows if early_ack_note(history, row)]):
            sentences.append(
                f"Because of early acks, the bars of {some(early, 2)} may not show the actual work."
            )
        if counts.lost:
            sentences.append(f"{plural(counts.lost, 'task was', 'tasks were')} lost.")
        elif counts.done + counts.handed_over < counts.total:
            sentences.append("Not every task was finished.")
        if sentences and len(runs) > 1:
            notes.append(f"{name}:")
        notes += sentences
    return " ".join(notes)


def _pool_lanes(history: RunHistory) -> int:
    """Return how many lanes of full height the run's pools would take."""
    slots = map(history.facts.conditions.slots_of, history.rows)
    return sum(min(count, MAX_TALL_SLOTS) for count in slots if count > 1)
