"""Draw the backlogs of several runs on one set of axes."""

from collections.abc import Sequence
from typing import Any, Literal

import numpy as np
from matplotlib.artist import Artist
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.ticker import MaxNLocator

from labkit.base.words import duration, some
from labkit.charts.backlogs.backlog_lines import Backlog
from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.chart import BROKER_DOWN, LABEL_GAP, Panel
from labkit.charts.drawing.colours import ALARM, FAINT, GREY, SHADE
from labkit.charts.drawing.comparison_frame import FROM_WORKERS, framed, time_scale
from labkit.charts.drawing.cut_axis import axis_limit, mark_cut
from labkit.charts.drawing.line_labels import (
    LINE_HEIGHT,
    LabelColumn,
    LineLabel,
    Numbers,
    marker_places,
    told_apart,
)
from labkit.charts.drawing.strategy_lines import LineStyle, run_styles
from labkit.charts.drawing.target import Surface, Target
from labkit.charts.drawing.time_scale import SHORT_TIME_LABEL, TIME_LABEL
from labkit.charts.timelines.timeline_labels import GROUND
from labkit.charts.timelines.timeline_styles import FAILING_LABEL
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import one_line, quoted
from labkit.results.run_facts.fault_records import OUTAGE, FaultRecord
from labkit.results.verdict_wording.circumstances import label_warning

TITLE = "Backlog over time"
FROM_SAMPLES = "samples from RabbitMQ"
HEIGHT = 3.5  # inches
MIN_HEIGHT = 2.7
HEADROOM = 1.08
MIN_CUT_BACKLOG = 20  # tasks; an axis that ended lower would only magnify noise
MAX_STEPS = 1200  # of one line
COLUMNS = 400  # a line with more steps keeps only its extremes in each
MAX_THICKNESS = 0.1  # of the highest peak, by which a line may typically vary within a column
INTERVALS = 80  # of a line that is averaged
MAX_FAULTS_NAMED = 3
# Faults are gray, because every color stands for a strategy.
FAILING: dict[str, Any] = {"facecolor": FAINT, "edgecolor": SHADE, "linewidth": 1}
FAULT_DASHES = (":", "--", "-.")


def draw_overlay(comparison: Comparison, target: Target) -> Surface:
    """Draw a line of unfinished tasks for each run."""
    everyone = zip(map(Backlog, comparison), run_styles(comparison.runs), strict=True)
    drawn = [(backlog, style) for backlog, style in everyone if len(backlog.times)]
    if not drawn:
        reason = "These runs have no record of their tasks, and too few samples to draw a curve."
        return target.empty("There is no backlog to show", reason)
    backlogs = [backlog for backlog, _ in drawn]
    last_fault = max(
        (fault.after + fault.seconds for result in comparison for fault in result.facts.faults), default=0.0
    )
    ends = [backlog.end for backlog in backlogs]
    end = 1.02 * max(last_fault, max(ends) if target.axes else axis_limit(ends, last_fault)) or 1.0
    interval = _average_if_jagged(backlogs, end)
    peaks = [float(np.nanmax(backlog.counts)) for backlog in backlogs]
    top = HEADROOM * max(1, max(peaks) if target.axes else axis_limit(peaks, MIN_CUT_BACKLOG))
    is_sampled = all(backlog.is_sampled for backlog in backlogs)
    scale = time_scale(comparison)
    chart: Surface
    if target.axes:
        chart = target.surface("", "")
        chart.footnote(scale.note)
        chart.footnote(label_warning(comparison.results))
    else:
        sentence = " ".join(backlog.sentence() for backlog in backlogs)
        title = TITLE if len(comparison) > 1 else backlogs[0].title
        chart = framed(comparison, title, sentence, FROM_SAMPLES if is_sampled else FROM_WORKERS, target)
    _add_caveats(chart, comparison, backlogs)
    if interval:
        chart.caveat(f"Each step of a line is the average over {duration(interval * scale.factor)}.")
    (panel,) = chart.panels()
    panel.set(xlim=(0, end), ylim=(0, top))
    if not target.axes:
        panel.spines["left"].set(visible=True, color=GREY)
        panel.tick_params(axis="y", length=4)
    panel.yaxis.set_major_locator(MaxNLocator(nbins=5, integer=True, steps=[1, 2, 5, 10]))
    panel.yaxis.set_major_formatter("{x:,.0f}")
    places = np.linspace(0, 1, 60)[1:]
    shares = np.array([_visible(backlog, places * end) / top for backlog in backlogs])
    styles = told_apart([style for _, style in drawn], shares)
    labels = []
    for number, (backlog, style) in enumerate(zip(backlogs, styles, strict=True)):
        name = one_line(backlog.result.name)
        _draw_line(panel, backlog, style | {"label": name}, end, marker_places(number, len(styles)))
        warning = "sampled" if backlog.is_sampled and not is_sampled else backlog.warning
        # A backlog that was cleared has no end to point at, so the names are listed in the order of the lines.
        last = float(backlog.at(np.array([end]))[0]) if backlog.end > end else backlog.left
        height = min(top, last or backlog.task_seconds / end)
        labels.append(LineLabel(name, style, height, warning=warning, is_linked=bool(last)))
    key = _draw_faults(panel, comparison)
    if isinstance(chart, CallerAxes):
        names = [label.name + f" ({label.warning})" * bool(label.warning) for label in labels]
        chart.key(
            [*(Line2D([], [], **style, label=name) for name, style in zip(names, styles, strict=True)), *key]
        )
        panel.name_y("Messages" if is_sampled else "Unfinished tasks")
        panel.foot(SHORT_TIME_LABEL)
        scale.set_ticks(panel, end, width=panel.inches[0])
        return chart.arrange()
    chart.key(key)
    panel.name_y(
        "Ready and unacknowledged messages" if is_sampled else "Unfinished tasks, waiting or in progress"
    )
    panel.foot("Time since the start of the run" if is_sampled else TIME_LABEL)
    min_height = HEIGHT / 2 if target.format.figsize else MIN_HEIGHT
    column = LabelColumn(panel, labels, min_height)
    scale.set_ticks(panel, end, width=chart.width - 1 - column.width)
    chart.arrange(max(HEIGHT, column.height), max(min_height, column.height))
    column.place()
    _mark_cuts(panel, backlogs, styles)
    return chart


def _average_if_jagged(backlogs: Sequence[Backlog], end: float) -> float:
    """Average lines that would blur into solid bands, and return the interval in seconds, or 0 if none would."""
    dense = [backlog for backlog in backlogs if len(backlog.times) > MAX_STEPS]
    if not dense or any(backlog.is_sampled for backlog in backlogs):
        return 0.0
    extremes = [backlog.extremes(end / COLUMNS) for backlog in dense]
    thickness = max(np.median(highs - lows) for lows, highs in extremes)
    if thickness <= MAX_THICKNESS * max(backlog.peak for backlog in backlogs):
        return 0.0
    for backlog in backlogs:
        backlog.average_over(end / INTERVALS)
    return end / INTERVALS


def _add_caveats(chart: Surface, comparison: Comparison, backlogs: Sequence[Backlog]) -> None:
    drawn = [backlog.result for backlog in backlogs]
    if absent := [quoted(result.name) for result in comparison if not result.is_among(drawn)]:
        chart.caveat(f"There is no record and too few samples for {some(absent, 3)}.", ALARM)
    if any(backlog.is_sampled for backlog in backlogs):
        chart.caveat("Samples lag, and they miss the tasks that were lost or that auto-ack workers hold.")
    if any(backlog.left for backlog in backlogs):
        chart.caveat("Tasks that weren't seen to finish stay in the count.")


def _visible(backlog: Backlog, times: Numbers) -> Numbers:
    """Return the backlog at these times, or NaN where there is none."""
    counts = backlog.at(times)
    return np.where(counts > 0, counts, np.nan)


def _draw_line(panel: Panel, backlog: Backlog, style: LineStyle, end: float, marked: Numbers) -> None:
    times = backlog.times
    counts = backlog.counts
    is_dense = len(times) > MAX_STEPS
    if is_dense:
        kept = _extremes(times, counts)
        times = times[kept]
        counts = counts[kept]
    is_cut = backlog.end > end or np.nanmax(counts) > panel.get_ylim()[1]
    if backlog.left and backlog.end <= end:
        times = np.append(times, end)
        counts = np.append(counts, backlog.left)
    # A solid line would hide a dashed one.
    stroke: dict[str, Any] = {
        **style,
        "marker": "",
        "clip_on": bool(is_cut),
        "zorder": 3 + (style["linestyle"] != "-"),
    }
    panel.plot(times, counts, drawstyle="steps-post", linewidth=1.7 if is_dense else 2.2, **stroke)
    if style["marker"]:
        places = marked * min(times[-1], end)
        markers: dict[str, Any] = style | {"linestyle": "", "label": None, "zorder": 5}
        panel.plot(places, backlog.at(places), **markers)


def _mark_cuts(panel: Panel, backlogs: Sequence[Backlog], styles: Sequence[LineStyle]) -> None:
    """Mark where lines leave the panel, and say how high or how long they go on. No text covers another."""
    end = panel.get_xlim()[1]
    top = panel.get_ylim()[1]
    line = LINE_HEIGHT / panel.inches[1] * top
    taken = [0.0, top]  # the heights at which there is no room for a text
    for backlog, style in zip(backlogs, styles, strict=True):
        shown = backlog.times <= end
        above = backlog.times[shown & (backlog.counts > top)]
        marks: list[tuple[float, float, str, Literal["x", "y"]]] = []
        if len(above):
            marks.append((above[0], top, f"up to {backlog.peak:,}", "y"))
        if backlog.end > end:
            marks.append((end, min(top, backlog.counts[shown][-1]), f"until {backlog.end_text}", "x"))
        for x, y, text, axis in marks:
            mark_cut(panel, x, y, axis=axis, color=style["color"])
            heights = sorted(np.arange(line, top, line / 2), key=lambda height: abs(height - y + line))
            free = [
                height for height in heights if min(abs(height - other) for other in taken) >= 0.99 * line
            ]
            if free:
                taken.append(free[0])
                is_late = x > end / 2
                gap = -LABEL_GAP if is_late else LABEL_GAP
                panel.write(x, free[0], text, gap, ha="right" if is_late else "left", zorder=6, bbox=GROUND)


def _extremes(times: Numbers, counts: Numbers) -> list[int]:
    """Return the positions of the lowest, the highest and the last point in each column."""
    starts = np.unique(np.searchsorted(times, np.linspace(0, times[-1], COLUMNS, endpoint=False)))
    kept = {0}
    for start, column in zip(starts, np.split(counts, starts[1:]), strict=True):
        kept |= {start + column.argmin(), start + column.argmax(), start + len(column) - 1}
    return sorted(kept)


def _draw_faults(panel: Panel, comparison: Comparison) -> list[Artist]:
    """Mark each fault and each outage once, however many runs it hit, and return the legend's entries."""
    faults: list[FaultRecord] = []
    outages: list[tuple[float, float]] = []
    for result in comparison:
        facts = result.facts
        faults += [fault for fault in facts.faults if not any(map(fault.matches, faults))]
        offset = facts.start - (facts.first_task or 0.0)
        outages += [(down + offset, up + offset) for down, up in facts.outages]
    key: list[Artist] = []
    for down, up in outages:
        panel.axvspan(down, up, **BROKER_DOWN)
    if outages:
        key.append(Patch(label="broker down", **BROKER_DOWN))
        faults = [fault for fault in faults if fault.kind != OUTAGE]
    periods = [fault for fault in faults if fault.seconds]
    for fault in periods:
        panel.axvspan(fault.after, fault.after + fault.seconds, **FAILING)
    if periods:
        key.append(Patch(label=FAILING_LABEL, **FAILING))
        faults = [fault for fault in faults if not fault.seconds]
    events = list(dict.fromkeys(fault.event for fault in sorted(faults, key=lambda fault: fault.after)))
    marks = {}
    for fault in faults:
        is_named = len(events) <= MAX_FAULTS_NAMED
        mark: LineStyle = {
            "color": GREY,
            "linewidth": 1.8,
            "linestyle": FAULT_DASHES[events.index(fault.event) if is_named else 0],
        }
        panel.axvline(fault.after, **mark)
        marks[fault.event if is_named else "fault"] = mark
    return [*key, *(Line2D([], [], label=event, **mark) for event, mark in marks.items())]
