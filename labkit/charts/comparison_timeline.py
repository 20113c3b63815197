"""Draw the timelines of all strategies on one time axis: a band for each strategy, with a row for each worker."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any, NamedTuple

import numpy as np
from matplotlib.artist import Artist
from matplotlib.lines import Line2D

from labkit.base.words import some
from labkit.charts import timeline_text
from labkit.charts.caller_axes import CallerAxes
from labkit.charts.chart import BROKER_DOWN, LABEL_GAP, Chart, Panel, Style
from labkit.charts.chart_input import with_names
from labkit.charts.colours import ALARM, DONE, FAINT, GREY, INK, MIDDLE, PALE, PAPER, SERIES, TROUBLE, ink_on
from labkit.charts.comparison_columns import NEVER_FINISHED
from labkit.charts.comparison_frame import (
    FROM_WORKERS,
    TEXT_LINE,
    TWO_LINES,
    framed,
    inputs_of,
    missing_label,
    nothing_to_compare,
    row_names,
    time_scale,
)
from labkit.charts.target import Surface, Target, render
from labkit.charts.team_marks import KILL_LABEL, draw_stints, has_scaler, team_styles
from labkit.charts.text_metrics import names_in, shorten, width_of
from labkit.charts.timeline_ink import Bars, draw_bars, pool_thin_bars, pooling_note, widened
from labkit.charts.timeline_rows import GROUND, lane_counts
from labkit.charts.timeline_styles import CROSS, STYLES, style_of
from labkit.charts.trouble_text import crash_word
from labkit.ledger import Span
from labkit.results import verdict_text
from labkit.results.circumstances import label_warning
from labkit.results.comparison import Comparison, Result
from labkit.results.fault_records import FaultRecord
from labkit.results.focus import class_name, class_of, key_of
from labkit.results.intervention_text import lab_did
from labkit.results.phrases import one_line
from labkit.results.run_history import RunHistory, history_of

IN_ORDER = Style("in order", DONE)
OVERTAKEN = Style("finished out of order", TROUBLE, "//")
PAUSED = Style("paused", FAINT, "||", MIDDLE)
FAULT_LINE: dict[str, Any] = {"color": INK, "linestyle": (0, (2, 1.2)), "linewidth": 2}
BAND_FILL = 0.86  # the share of a strategy's band that its rows take
ROW_FILL = 0.88
POOL_MARGIN = 0.05  # the share of a pool's row that stays empty above and below its slots
MAX_NUMBERED = 60  # tasks in a run whose bars show their numbers
MIN_KILL_MARK = 8.0  # points
MAX_TALL_SLOTS = 4  # a larger pool shares the height of this many
MAX_TALL_BANDS = {False: 5, True: 4}  # strategies with two lines for their names, full-size and compact

# All in inches
ROW_HEIGHT = 0.42
SLOT_HEIGHT = 0.3
MIN_BAND_HEIGHT = 0.26
MIN_BAR_WIDTH = 0.015
MIN_OUTLINED_BAR = 0.05
MIN_OUTLINED_SLOT = 0.04
NUMBER_MARGIN = 0.03
WORKER_NAME_WIDTH = 1.0
KEY_LABEL_WIDTH = 1.6
MAX_FAULT_LABEL = 5.0


class _Band(NamedTuple):
    """One strategy's part of the chart. Its vertical middle is its ``number``, and it is 1 high."""

    number: int
    result: Result
    history: RunHistory
    rows: int  # the same in every band, so that rows are equally tall
    lanes: dict[str, int]  # of each worker that has a pool

    def edges(self, worker: str) -> tuple[float, float]:
        """Return the top and the bottom of a worker's bars."""
        step = BAND_FILL / self.rows
        middle = self.number - BAND_FILL / 2 + step * (self.history.workers.index(worker) + 0.5)
        return middle - step * ROW_FILL / 2, middle + step * ROW_FILL / 2

    def bar_edges(self, worker: str, lane: int | None) -> tuple[float, float]:
        """Return the top and the bottom of the bars in one lane. The slots of a pool share their worker's row."""
        top, bottom = self.edges(worker)
        if worker not in self.lanes:
            return top, bottom
        # The margin sets one worker's slots apart from the next worker's.
        margin = (bottom - top) * POOL_MARGIN
        step = (bottom - top - 2 * margin) / self.lanes[worker]
        top += margin + step * (lane or 0)
        return top, top + step

    def bars(self, spans: Sequence[Span]) -> Bars:
        """Return the place of each span's bar."""
        edges = {place: self.bar_edges(*place) for place in {(span.worker, span.lane) for span in spans}}
        return np.array([(span.started, span.ended, *edges[span.worker, span.lane]) for span in spans])

    @property
    def fault_lines(self) -> list[float]:
        """Where the faults without a mark of their own go. A fault's time counts from the first task."""
        facts = self.result.facts
        first_task = (facts.first_task or 0.0) - facts.start
        return [max(0.0, first_task + fault.after) for fault in facts.faults if _has_line(fault)]

    @property
    def end_label(self) -> str:
        """Its total time, or else how many tasks are missing."""
        return (
            self.result.facts.time_text(self.result.makespan)
            if self.result.complete
            else missing_label(self.result)
        )


def comparison_timeline(comparison: Comparison, *, compact: bool = False) -> Chart:
    """Draw which worker processed what and when, with bars colored by what the comparison is about."""
    chart: Chart = render(partial(draw_bands, comparison), compact=compact)
    return chart


def draw_bands(comparison: Comparison, target: Target) -> Surface:
    """Draw the chart of ``comparison_timeline``, in one panel or in one of the caller's axes for each strategy."""
    runs = inputs_of(comparison)
    # The bands start where the total times do, so that each band is as long as its label says.
    histories = [history_of(run.facts, run.facts.start) for run in runs]
    if not any(history.spans for history in histories):
        return nothing_to_compare(target)
    rows = max(len(history.workers) for history in histories)
    bands = [
        _Band(number, comparison[number], history, rows, _pool_lanes(history))
        for number, history in enumerate(histories)
    ]
    palette = _palette(comparison)
    bars = [_by_style(band, comparison.focus, palette) for band in bands]
    sentence = " ".join(with_names(runs, map(timeline_text.sentence, histories)))
    chart: Surface
    if target.axes:
        chart = CallerAxes(target.axes, target.format.title)
        chart.require_own_rows(are_alike=False)
        chart.caveat(time_scale(comparison).note)
        chart.caveat(label_warning(comparison.results))
    else:
        chart = framed(comparison, verdict_text.title(comparison.verdict), sentence, FROM_WORKERS, target)
        chart.playable_runs = runs
    end = max(0.001, *(history.end for history in histories))
    if not target.compact:
        chart.footnote(pooling_note(histories, end))
    chart.key(_key(bands, [*palette.values(), *(style for styles in bars for style in styles)]))
    panels = chart.panels()
    min_band = TWO_LINES if len(bands) <= MAX_TALL_BANDS[target.compact] else MIN_BAND_HEIGHT
    for number, panel in enumerate(panels):
        if len(panels) == 1:
            panel.set_ylim(len(bands) - 0.5, -0.5)
            panel.name_rows(range(len(bands)), row_names(comparison, min_band), linespacing=1.0)
        else:
            panel.set(ylim=(number + 0.5, number - 0.5), yticks=[])
            panel.head(runs[number].name)
        # This tick reserves the line for the real ones, which depend on the panel's width.
        panel.set_xticks([0], ["0 s"])
        if target.axes:
            panel.foot("Time")
        else:
            panel.tick_params(axis="x", pad=4)
    lanes = max((count for band in bands for count in band.lanes.values()), default=1)
    row_height = max(ROW_HEIGHT, SLOT_HEIGHT * min(lanes, MAX_TALL_SLOTS))
    chart.arrange(max(TWO_LINES, row_height * rows) * len(bands), min_band * len(bands))
    _draw(panels, bands, bars, end)
    for panel in panels:
        left, right = panel.get_xlim()
        time_scale(comparison).set_ticks(panel, end, width=panel.inches[0] * end / (right - left))
        if not target.axes:
            panel.spines["bottom"].set_bounds(0, end)
    return chart


def _pool_lanes(history: RunHistory) -> dict[str, int]:
    conditions = history.facts.conditions
    return {name: count for name, count in lane_counts(history).items() if conditions.any_pool([name])}


def _palette(comparison: Comparison) -> dict[str, Style]:
    """Return the style of each class or customer, in order of first appearance, as in the animated picture."""
    if not comparison.verdict.groups:
        return {}
    label_of = comparison.verdict.groups[0].label_of
    labels = dict.fromkeys(label_of(task) for result in comparison for task in result.facts.tasks)
    named = [label for label in labels if label]
    if comparison.focus == "class":
        titles = [class_name(label) for label in named]
    elif len(named) <= len(SERIES):
        titles = [one_line(label) for label in named]
    else:
        others, busiest = comparison.verdict.groups
        styles = dict.fromkeys(busiest.labels, Style("busiest customer", SERIES[0]))
        return styles | dict.fromkeys(others.labels, Style("other customers", SERIES[1]))
    titles = names_in(titles[: len(SERIES)], KEY_LABEL_WIDTH)
    styles = {
        label: Style(title, colour) for label, title, colour in zip(named, titles, SERIES, strict=False)
    }
    return styles | {label: Style("others", MIDDLE) for label in labels if label not in styles}


def _by_style(band: _Band, focus: str, palette: dict[str, Style]) -> dict[Style, list[Span]]:
    facts = band.result.facts
    label_of = class_of if focus == "class" else key_of
    labels = {task.id: label_of(task) for task in facts.tasks} if palette else {}
    by_style: dict[Style, list[Span]] = {}
    for span in band.history.spans:
        if span.lane is None:
            continue
        style = STYLES[style_of(span)]
        if span.how in ("finished", "acknowledged"):
            if palette:
                style = palette[labels[span.task_id]]
            elif focus == "order":
                style = OVERTAKEN if span.task_id in facts.out_of_order else IN_ORDER
        by_style.setdefault(style, []).append(span)
    return by_style


def _key(bands: Sequence[_Band], styles: Sequence[Style]) -> list[Style | Artist]:
    entries: list[Style | Artist] = list(dict.fromkeys(styles))
    if entries == [STYLES["finished"]]:
        row = "slot" if any(band.lanes for band in bands) else "worker"
        entries = [Style(f"a task (one row per {row})", DONE)]
    entries += team_styles([band.history for band in bands])
    faults = [fault for band in bands for fault in band.result.facts.faults]
    crashes = [_crash_text(band.history, name, at) for band in bands for name, at in band.history.crashes]
    if any(band.history.scaler_kills for band in bands):
        label = f"crashed, or {KILL_LABEL}" if crashes else KILL_LABEL
        entries.append(Line2D([], [], label=label, markersize=13, **CROSS))
    elif crashes:
        label = one_line(crashes[0]) if len(set(crashes)) == 1 else "a worker crashed or disconnected"
        entries.append(Line2D([], [], label=shorten(label, 3.5), markersize=13, **CROSS))
    if events := list(dict.fromkeys(fault.event for fault in faults if _has_line(fault))):
        label = some(events, 2)
        if len(events) > 1 and width_of(label) > MAX_FAULT_LABEL:
            label = f"{len(events)} faults; see the verdict"
        entries.append(Line2D([], [], label=shorten(label, MAX_FAULT_LABEL), **FAULT_LINE))
    if any(band.history.paused for band in bands):
        entries.append(PAUSED)
    if any(band.history.downtimes for band in bands):
        entries.append(Style("broker down", FAINT, BROKER_DOWN["hatch"], BROKER_DOWN["edgecolor"]))
    return entries


def _crash_text(history: RunHistory, worker: str, at: float) -> str:
    if cause := history.cause(worker, at):
        return lab_did([cause])
    return f"{worker} {crash_word(history, worker)}"


def _has_line(fault: FaultRecord) -> bool:
    """Return True unless this kind of fault has a mark of its own."""
    return fault.kind not in ("crash", "outage")


def _draw(
    panels: list[Panel], bands: Sequence[_Band], bars: Sequence[dict[Style, list[Span]]], end: float
) -> None:
    """Draw the bands. The longest one ends at ``end``, in real seconds."""
    width = min(panel.inches[0] for panel in panels)
    height = min(panel.inches[1] for panel in panels) * len(panels)
    row_height = height / len(bands) * BAND_FILL / bands[0].rows
    has_text = row_height >= TEXT_LINE and width >= 2 * WORKER_NAME_WIDTH
    workers = [name for band in bands for name in band.history.workers]
    left = min(WORKER_NAME_WIDTH, max(map(width_of, workers))) + 2 * LABEL_GAP if has_text else 0.0
    # The longest band and its label fill the width; a shorter one may have a longer label.
    per_inch = max(
        max(band.history.end, 0.001)
        / max(width - left - LABEL_GAP - width_of(band.end_label, bold=True), width / 4)
        for band in bands
    )
    shows_teams = has_scaler(band.history for band in bands)
    for band, by_style in zip(bands, bars, strict=True):
        panel = panels[band.number % len(panels)]
        panel.set_xlim(-left * per_inch, (width - left) * per_inch)
        history = band.history
        lane_height = row_height / max(band.lanes.values(), default=1)
        if shows_teams:
            draw_stints(panel, history, {worker: band.edges(worker) for worker in history.workers})
            if band.number:
                panel.axhline(band.number - 0.5, color=PALE, linewidth=1)
        else:
            panel.barh(band.number, history.end, BAND_FILL, facecolor=FAINT, linewidth=0, zorder=0)
        boxes = {style: band.bars(spans) for style, spans in by_style.items()}
        for style, separate in pool_thin_bars(panel, boxes, end).items():
            _draw_bars(panel, style, widened(separate, MIN_BAR_WIDTH * per_inch, end), per_inch, lane_height)
        for style, spans in by_style.items():
            if lane_height >= TEXT_LINE and band.result.total <= MAX_NUMBERED:
                _write_numbers(panel, band, style, spans, per_inch)
        _draw_faults(panel, band, row_height)
        _draw_end(panel, band)
        if has_text:
            for worker, name in zip(
                history.workers, names_in(history.workers, WORKER_NAME_WIDTH), strict=True
            ):
                panel.write(0, sum(band.edges(worker)) / 2, name, right=-LABEL_GAP, ha="right", color=GREY)


def _draw_end(panel: Panel, band: _Band) -> None:
    """Write the total time. An incomplete run has none: its band goes on to the edge, and says what is missing."""
    end = band.history.end
    if band.result.complete:
        panel.label(end, band.number, band.end_label, weight="bold")
        return
    look = {**NEVER_FINISHED.patch_style(), "linewidth": 0}
    panel.barh(band.number, panel.get_xlim()[1] - end, BAND_FILL, left=end, zorder=0, **look)
    panel.label(end, band.number, band.end_label, weight="bold", color=ALARM, bbox=GROUND)


def _draw_bars(panel: Panel, style: Style, bars: Bars, per_inch: float, lane_height: float) -> None:
    typical_width = float(np.median(bars[:, 1] - bars[:, 0])) / per_inch
    look = style.patch_style()
    if typical_width < MIN_OUTLINED_BAR or lane_height < MIN_OUTLINED_SLOT:
        look.update(linewidth=0, hatch="")
    # Narrow bars and trouble go on top, where their neighbors' outlines can't hide them.
    on_top = typical_width < MIN_OUTLINED_BAR or style.hatch
    draw_bars(panel, bars, zorder=2.5 if on_top else 2, **look)


def _write_numbers(panel: Panel, band: _Band, style: Style, spans: Sequence[Span], per_inch: float) -> None:
    ground = {"facecolor": style.colour, "edgecolor": "none", "pad": 0} if style.hatch else None
    lines = band.fault_lines
    for span in spans:
        label = band.history.ledger.label(span.task_id)
        x = (span.started + span.ended) / 2
        reach = (width_of(label) / 2 + NUMBER_MARGIN) * per_inch
        is_clear = x + reach <= span.ended and all(abs(line - x) > reach for line in lines)
        is_covered = any(
            worker == span.worker and start < x + reach and x - reach < stop
            for worker, start, stop in band.history.paused
        )
        has_own_place = span.lane == 0 or span.worker in band.lanes
        if is_clear and not is_covered and has_own_place and span.how != "crashed":
            y = sum(band.bar_edges(span.worker, span.lane)) / 2
            panel.write(x, y, label, ha="center", color=ink_on(style.colour), bbox=ground, zorder=4)


def _draw_faults(panel: Panel, band: _Band, row_height: float) -> None:
    history = band.history
    for start, stop in history.downtimes:
        panel.barh(band.number, stop - start, BAND_FILL, left=start, zorder=1, **BROKER_DOWN)
    for worker, start, stop in history.paused:
        if worker in history.workers:
            # A task that spans the pause would otherwise look like one long task.
            bar = np.array([(start, min(stop, history.end), *band.edges(worker))])
            draw_bars(panel, bar, zorder=2.8, **PAUSED.patch_style())
    size = min(17.0, max(11.0, row_height * 72))  # points
    for worker, time in history.crashes:
        if worker in history.workers:
            panel.plot(time, sum(band.edges(worker)) / 2, markersize=size, zorder=5, clip_on=False, **CROSS)
    # A scaler kills whole groups of workers, whose marks would merge at the size of a crash.
    size = min(size, max(MIN_KILL_MARK, 1.3 * row_height * 72))
    for worker, time in history.scaler_kills:
        panel.plot(time, sum(band.edges(worker)) / 2, markersize=size, zorder=5, clip_on=False, **CROSS)
    edges = [band.number - 0.5, band.number + 0.5]
    for time in band.fault_lines:
        if time <= history.end:
            panel.plot([time] * 2, edges, color=PAPER, linewidth=4, zorder=3, solid_capstyle="butt")
            panel.plot([time] * 2, edges, zorder=3.5, **FAULT_LINE)
