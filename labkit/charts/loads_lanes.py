"""Draw load over time: a lane for the queue and one for each worker, with the worker's totals beside it."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from labkit.charts import loads_findings, loads_peaks
from labkit.charts.chart import Chart, Panel, Style
from labkit.charts.chart_input import ChartInput, run_names
from labkit.charts.colours import (
    ALARM,
    BLUE,
    FAINT,
    GREY,
    LIGHT_BLUE,
    LIGHT_ORANGE,
    OCHRE,
    PALE,
    PAPER,
    SHADE,
)
from labkit.charts.loads_text import count_prefix, is_unknown
from labkit.charts.text_metrics import names_in, width_of
from labkit.charts.time_scale import TimeScale
from labkit.loads.curve import Curve, Step
from labkit.loads.series import LoadSeries

READY = Style("ready in the queue", LIGHT_BLUE, edge=BLUE)
UNACKED = Style("unacknowledged at the worker", LIGHT_ORANGE, edge=OCHRE)
NO_DATA = Style("no data", PAPER, "//", edge=SHADE)
BRIEF = Style("too brief to measure", PAPER, "....", edge=OCHRE)
RUN_ENDED = "run ended"
NOT_CONNECTED = "not connected"

# All in inches
ALL_LANES_HEIGHT = 2.8  # with which the chart fits on a 720-pixel screen
COMPACT_LANES_HEIGHT = 1.85
MIN_LANE_HEIGHT = 0.28
MAX_LANE_HEIGHT = 0.95
MIN_LABELED_LANE = 0.46  # has room for a number on each step
NAME_WIDTH = 1.6
COLUMN_GAP = 0.2
LABEL_MARGIN = 0.05

MIN_SCALE = 0.85  # how far the lanes may shrink so that a chart with much text fits on the screen
LANE_FILL = 0.86  # the share of a lane that the highest value takes
BRIEF_FILL = 0.2  # the share of a lane that marks tasks that were too brief to measure
# The workers' lanes share the queue's scale up to the larger of these; a longer queue would flatten their curves.
MAX_SHARED_TOP = 20  # messages
MAX_SCALE_RATIO = 4  # times the highest load of a worker

_Table = list[dict[str, str]]  # a row for each lane, with its cells by heading


@dataclass(frozen=True)
class _Scale:
    """What all lanes of a chart share."""

    duration: float  # seconds
    worker_top: int  # messages
    ready_top: int  # messages
    lane_height: float  # inches
    name_width: float  # inches
    plot_width: float  # inches, at least

    def fits(self, text: str, seconds: float) -> bool:
        """Return True if the text is narrower than this much time."""
        return width_of(text, bold=True) + LABEL_MARGIN <= seconds / self.duration * self.plot_width

    def has_label(self, step: Step) -> bool:
        """Return True if there is room to write the step's value on it."""
        return self.lane_height >= MIN_LABELED_LANE and self.fits(f"{step.value:,}", step.end - step.start)


def draw(chart: Chart, runs: Sequence[ChartInput], series: Sequence[LoadSeries]) -> float:
    """Draw the runs below each other on shared axes, and return the height that their lanes need, in inches."""
    tables = [_table(run, course) for run, course in zip(runs, series, strict=True)]
    lane_counts = [len(table) for table in tables]
    headings = ["delivered", "acked"]
    if any(load.redelivered for run in runs for load in run.loads.final.values()):
        headings.append("redelivered")
    columns = _column_widths(headings, tables)
    scale = _scale(chart, series, sum(lane_counts), columns)
    if not all(_shows_peaks(course, scale) for course in series):
        columns = _column_widths(["peak", *headings], tables)
        scale = _scale(chart, series, sum(lane_counts), columns)
    time_scale = TimeScale(run.facts for run in runs)
    panels = chart.panels(len(runs), height_ratios=lane_counts)
    for panel, run, course, table, name in zip(panels, runs, series, tables, run_names(runs), strict=True):
        _draw_run(panel, run, course, scale)
        time_scale.set_ticks(panel, scale.duration)
        _draw_table(panel, table, columns, scale)
        panel.tick_params(labelbottom=panel is panels[-1])
        if len(runs) > 1:
            panel.head(loads_findings.heading(name, course), scale.plot_width)
    if not chart.compact:
        source = _source(series, scale, time_scale)
        panels[-1].foot(source, chart.get_figwidth() - scale.name_width - 2 * COLUMN_GAP)
    unacked = replace(UNACKED, label="unacknowledged") if chart.compact else UNACKED
    if has_brief_tasks(series):
        chart.key([replace(READY, label="ready"), replace(UNACKED, label="unacknowledged"), BRIEF, NO_DATA])
    else:
        chart.key([READY, unacked, NO_DATA])
    return scale.lane_height * sum(lane_counts)


def _scale(chart: Chart, series: Sequence[LoadSeries], lanes: int, columns: Mapping[str, float]) -> _Scale:
    worker_peak = max([1, *(course.worker_peak for course in series)])
    ready_top = max([worker_peak, *(course.ready.peak for course in series)])
    worker_top = min(ready_top, max(MAX_SHARED_TOP, MAX_SCALE_RATIO * worker_peak))
    name_width = min(
        NAME_WIDTH, max(width_of(name) for course in series for name in ("Queue", *course.workers))
    )
    all_lanes = COMPACT_LANES_HEIGHT if chart.compact else ALL_LANES_HEIGHT
    return _Scale(
        duration=max(course.duration for course in series),
        worker_top=worker_top,
        ready_top=ready_top,
        lane_height=min(max(all_lanes / lanes, MIN_LANE_HEIGHT), MAX_LANE_HEIGHT),
        name_width=name_width,
        plot_width=chart.get_figwidth() - name_width - sum(columns.values()) - 2 * COLUMN_GAP,
    )


def has_brief_tasks(series: Sequence[LoadSeries]) -> bool:
    """Return True if some worker had tasks that came and went between two reports."""
    return any(curve.brief for course in series for curve in course.workers.values())


def _shows_peaks(series: LoadSeries, scale: _Scale) -> bool:
    """Return True if the labels on the curves say everything that a column of peaks would."""
    workers = series.workers.values()
    is_exact = all(curve.real_peak == (curve.peak, curve.peak) for curve in workers)
    return is_exact and all(_shows_peak(curve, scale) for curve in (series.ready, *workers))


def _shows_peak(curve: Curve, scale: _Scale) -> bool:
    return not curve.peak or any(step.value == curve.peak and scale.has_label(step) for step in curve.steps)


def _source(series: Sequence[LoadSeries], scale: _Scale, time_scale: TimeScale) -> str:
    """Return the axis label, which also says where the numbers come from."""
    lag = f"up to {max(course.lag.gauges for course in series):.0f} s{time_scale.real_time}"
    origin = "the first task" if all(course.has_origin for course in series) else "the start"
    text = f"Time since {origin}. Source: RabbitMQ's management API, which lags by {lag}."
    if not all(course.ready_from_api for course in series):
        text += " The ready count was read over AMQP."
    if scale.ready_top != scale.worker_top:
        text += " The queue has its own scale."
    return text


def _draw_run(panel: Panel, run: ChartInput, series: LoadSeries, scale: _Scale) -> None:
    """Draw the lanes from top to bottom. Each is 1 high, and its baseline is a whole number."""
    workers = run.in_order(series.workers)
    baselines = range(len(workers), -1, -1)
    panel.set(xlim=(0, scale.duration), ylim=(0, len(baselines)))
    panel.name_rows(
        [baseline + LANE_FILL / 2 for baseline in baselines], ["Queue", *names_in(workers, NAME_WIDTH)]
    )
    panel.grid(axis="x", color=FAINT)
    panel.hlines(baselines, 0, scale.duration, PALE, linewidth=1, zorder=1)
    _draw_lane(panel, series.ready, baselines[0], READY, scale.ready_top, scale)
    requeued = series.handover.requeued if series.handover else {}
    for name, baseline in zip(workers, baselines[1:], strict=True):
        _draw_lane(panel, series.workers[name], baseline, UNACKED, scale.worker_top, scale)
        _draw_absence(panel, series.workers[name], baseline, requeued.get(name, 0), scale)
    if scale.fits(RUN_ENDED, scale.duration - series.duration):
        panel.axvline(series.duration, color=GREY, linestyle=":", linewidth=1.5)
        panel.write(series.duration, len(baselines) - 1 + LANE_FILL / 2, RUN_ENDED, right=0.1, color=GREY)


def _draw_lane(panel: Panel, curve: Curve, baseline: int, style: Style, top: int, scale: _Scale) -> None:
    times, values = outline(curve.steps)
    heights = [baseline + LANE_FILL * value / top for value in values]
    panel.fill_between(times, baseline, heights, facecolor=style.colour, linewidth=0)
    width = 3 if scale.lane_height >= MIN_LABELED_LANE else 2
    panel.plot(
        times, heights, color=style.edge, linewidth=width, clip_on=False, zorder=3, solid_capstyle="butt"
    )
    gaps = [(start, end - start) for start, end in curve.gaps]
    panel.broken_barh(gaps, (baseline, LANE_FILL), **{**NO_DATA.patch_style(), "linewidth": 0})
    brief = [(start, end - start) for start, end in curve.brief]
    panel.broken_barh(brief, (baseline, BRIEF_FILL), **{**BRIEF.patch_style(), "linewidth": 0})
    for step in filter(scale.has_label, curve.certain_steps):
        height = baseline + LANE_FILL * step.value / top
        inside = step.value / top > 0.55  # otherwise the number goes above the line
        middle = (step.start + step.end) / 2
        panel.write(
            middle, height, f"{step.value:,}", up=-0.13 if inside else 0.13, ha="center", weight="bold"
        )


def _draw_absence(panel: Panel, curve: Curve, baseline: int, held: int, scale: _Scale) -> None:
    """Label the time before a worker connected, and after it disconnected with ``held`` tasks unacknowledged."""
    if scale.fits(NOT_CONNECTED, curve.begins_at):
        panel.write(curve.begins_at / 2, baseline + LANE_FILL / 2, NOT_CONNECTED, ha="center", color=GREY)
    if curve.gone_at is not None:
        with_count = [f"✕ disconnected, {held:,} requeued", f"✕ {held:,} requeued"] if held else []
        options = [*with_count, "✕ disconnected", "✕ gone", "✕"]
        text = next((text for text in options if scale.fits(text, scale.duration - curve.gone_at)), "✕")
        panel.write(curve.gone_at, baseline + LANE_FILL / 2, text, right=0.03, color=ALARM, weight="bold")


def outline(steps: Sequence[Step]) -> tuple[list[float], list[float]]:
    """Return the times and values of the steps' corners. NaN interrupts the line at each gap."""
    times: list[float] = []
    values: list[float] = []
    for step in steps:
        if times and times[-1] < step.start:
            times.append(step.start)
            values.append(math.nan)
        times += [step.start, step.end]
        values += [step.value, step.value]
    return times, values


def _draw_table(panel: Panel, table: _Table, columns: Mapping[str, float], scale: _Scale) -> None:
    """Write the totals to the right of the lanes."""
    right = COLUMN_GAP
    for heading, width in columns.items():
        middle = right + (width - COLUMN_GAP) / 2
        panel.write(scale.duration, len(table), heading, right=middle, up=0.14, ha="center", color=GREY)
        for baseline, row in enumerate(reversed(table)):
            if heading in row:
                y = baseline + LANE_FILL / 2
                panel.write(scale.duration, y, row[heading], right=middle, ha="center", weight="bold")
        right += width


def _column_widths(headings: Sequence[str], tables: Sequence[_Table]) -> dict[str, float]:
    """Return the width of each column, in inches."""
    widths = {}
    for heading in headings:
        cells = [width_of(row.get(heading, ""), bold=True) for table in tables for row in table]
        widths[heading] = max(width_of(heading), *cells) + COLUMN_GAP
    return widths


def _table(run: ChartInput, series: LoadSeries) -> _Table:
    workers = [_totals(run, name, series.workers[name]) for name in run.in_order(series.workers)]
    return [{"peak": loads_peaks.queue_label(series.ready)}, *workers]


def _totals(run: ChartInput, name: str, curve: Curve) -> dict[str, str]:
    """Return a worker's row of the table, by column."""
    load = run.loads.final.get(name)
    if load is None or is_unknown(run, load):
        return {
            "peak": loads_peaks.label(curve.real_peak),
            "delivered": "?",
            "acked": "?",
            "redelivered": "?",
        }
    at_least = count_prefix(run)
    return {
        "peak": loads_peaks.label(curve.real_peak),
        "delivered": f"{at_least}{load.delivered:,}",
        "acked": "auto" if load.automatic and not load.acknowledged else f"{at_least}{load.acknowledged:,}",
        "redelivered": f"{at_least}{load.redelivered:,}",
    }
