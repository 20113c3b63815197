"""Lay out the timelines of all strategies on one time axis: a band for each strategy, with a row for each worker."""

import math
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from matplotlib.artist import Artist
from matplotlib.lines import Line2D
from matplotlib.patches import Patch, Rectangle
from matplotlib.text import Text

from labkit.base.words import listed
from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.chart import DPI, LABEL_GAP, Chart, Panel, Style
from labkit.charts.drawing.chart_input import with_names
from labkit.charts.drawing.colours import ALARM, DONE, GREY, INK, MIDDLE, SERIES, STONE, TROUBLE
from labkit.charts.drawing.comparison_frame import (
    FROM_WORKERS,
    TEXT_LINE,
    TWO_LINES,
    framed,
    has_long_names,
    inputs_of,
    missing_label,
    nothing_to_compare,
    row_names,
    time_scale,
)
from labkit.charts.drawing.cut_axis import axis_limit, mark_cut
from labkit.charts.drawing.target import Surface, Target, render
from labkit.charts.drawing.text_metrics import names_in, shorten, width_of
from labkit.charts.timelines import timeline_key, timeline_text
from labkit.charts.timelines.team_marks import team_styles
from labkit.charts.timelines.timeline_ink import density_note, is_dense
from labkit.charts.timelines.timeline_labels import TimelineLabels
from labkit.charts.timelines.timeline_layout import Edges, even_rows, lane_counts
from labkit.charts.timelines.timeline_rows import TimelineRows
from labkit.charts.timelines.timeline_styles import (
    FAILING,
    FAILING_LABEL,
    FAULT_LINE,
    STYLES,
    StyledSpans,
    styled_spans,
)
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.phrases import SIMULATED, one_line, quoted
from labkit.results.ranking.focus import class_name
from labkit.results.ranking.measures import TOTAL_TIME
from labkit.results.run_facts.fault_records import FaultRecord
from labkit.results.run_facts.run_history import RunHistory, history_of
from labkit.results.verdict_wording.circumstances import label_warning

IN_ORDER = Style("in order", DONE)
OVERTAKEN = Style("finished out of order", TROUBLE, "//")
INTERRUPTED = replace(STYLES["crashed"], colour=STONE)  # if its usual color means "out of order"
MAX_NUMBERED = 60  # tasks in a run whose bars show their numbers
MAX_TALL_SLOTS = 4  # a larger pool shares the height of this many
MAX_TALL_BANDS = {False: 5, True: 4}  # strategies with two lines for their names, full-size and compact
MAX_WRAPPED_BANDS = {False: 8, True: 6}  # for whose long names or labels a chart grows taller
MAX_ROOMY_ROWS = 8  # so few have room for their names
MAX_NAMED_ROWS = 32  # up to which a chart grows to name the workers, if their speeds differ
ROW_GAP_SHARE = 0.12
LATE_SHARE = 0.8  # of a run; the mark of a later crash can reach beyond the end of a short band

# All in inches
ROW_HEIGHT = 0.42
SLOT_HEIGHT = 0.3
THIN_ROW = 0.17  # rows only get thinner than this once they take more than ALL_ROWS together
ALL_ROWS = 7.0
COMPACT_ROW = 8 / DPI  # the same two limits for a compact chart
ALL_COMPACT_ROWS = 2.7
MIN_ROW_HEIGHT = 3 / DPI
MIN_BAND_HEIGHT = 0.26
BAND_GAP = 0.12
COMPACT_BAND_GAP = 0.06
WORKER_NAME_WIDTH = 1.0
CROSS_ROOM = 0.32
ARROW_ROOM = 0.18
KEY_LABEL_WIDTH = 2.4
MAX_FAULT_LABEL = 5.0


class _Band(NamedTuple):
    """One strategy's part of the chart. It reaches from ``top`` down by ``height``, which averages 1."""

    number: int
    result: Result
    history: RunHistory
    bars: StyledSpans
    counts_order: bool
    top: float = 0.0
    height: float = 1.0

    @property
    def middle(self) -> float:
        """Where its name and its label go."""
        return self.top + self.height / 2

    @property
    def extent(self) -> Edges:
        """Its top and its bottom."""
        return self.top, self.top + self.height

    @property
    def speeds(self) -> dict[str, float]:
        """Each worker's initial speed, or nothing if they are all the same."""
        known = self.history.facts.conditions.speeds
        speeds = {name: known[name] for name in self.history.rows if name in known}
        return speeds if len(set(speeds.values())) > 1 else {}

    @property
    def workers(self) -> list[str]:
        """The names of the rows, fastest first."""
        speeds = self.speeds
        return sorted(self.history.rows, key=lambda name: -speeds.get(name, 0.0))

    @property
    def worker_labels(self) -> list[str]:
        """What to write beside each row."""
        speeds = self.speeds
        labels = []
        for name, short in zip(self.workers, names_in(self.workers, WORKER_NAME_WIDTH), strict=True):
            labels.append(f"{short} ({speeds[name]:.3g}×)" if name in speeds else short)
        return labels

    @property
    def line_faults(self) -> list[FaultRecord]:
        """The faults that get a dashed line, because they have no mark of their own."""
        faults = self.result.facts.faults
        return [fault for fault in faults if fault.kind not in ("crash", "outage") and not fault.seconds]

    @property
    def failing_periods(self) -> list[FaultRecord]:
        """The faults that made every attempt fail for a while."""
        return [fault for fault in self.result.facts.faults if fault.seconds]

    @property
    def has_ended(self) -> bool:
        """True if every task was either finished or dead-lettered."""
        return self.result.complete or self.result.missing == self.result.dead_lettered

    def label_gap(self, end: float) -> float:
        """Return the inches before the end label, which leave room for a cut at ``end``, or for a late crash."""
        history = self.history
        if history.end > end:
            return ARROW_ROOM
        ends_in_crash = any(
            at >= LATE_SHARE * history.end for _, at in history.crashes + history.scaler_kills
        )
        return CROSS_ROOM if ends_in_crash else LABEL_GAP

    def end_label(self, inches: float) -> list[tuple[str, str]]:
        """Return the lines after a band of this height, with their colors. A run that never ended has no time."""
        result = self.result
        lines = []
        if self.has_ended and result.done:
            time = TOTAL_TIME.text(result)
            # Failed attempts can go on after the last task was finished, and then the band is longer than its time.
            goes_on = not result.complete and not TOTAL_TIME.is_noise(result.makespan, self.history.end)
            lines.append((f"last done at {time}" if goes_on else f"{time} total", INK))
        if not result.complete:
            lines.append((missing_label(result), ALARM))
        if self.counts_order:
            lines.append((f"{result.out_of_order:,} out of order", INK))
        kept = 1 if inches >= 2 * TEXT_LINE else 0
        if rest := lines[kept:]:
            color = ALARM if any(color == ALARM for _, color in rest) else INK
            lines[kept:] = [(", ".join(text for text, _ in rest), color)]
        return lines


def comparison_timeline(comparison: Comparison, *, compact: bool = False) -> Chart:
    """Draw which worker processed what and when, with bars colored by what the comparison is about."""
    chart: Chart = render(partial(draw_bands, comparison), compact=compact)
    return chart


def draw_bands(comparison: Comparison, target: Target) -> Surface:
    """Draw the chart of ``comparison_timeline``, in one panel or in one of the caller's axes for each strategy."""
    # The bands start where the total times do, so that each band is as long as its label says.
    histories = [history_of(result.facts, result.facts.start) for result in comparison]
    if not any(history.spans for history in histories):
        return nothing_to_compare(target)
    palette = _palette(comparison)
    bands = []
    for number, (result, history) in enumerate(zip(comparison, histories, strict=True)):
        bars = styled_spans(history, _task_styles(comparison, result, palette), with_retries=True)
        if comparison.focus == "order" and STYLES["crashed"] in bars:
            bars[INTERRUPTED] = bars.pop(STYLES["crashed"])
        bands.append(_Band(number, result, history, bars, comparison.focus == "order"))
    end = max(0.001, _axis_end(bands, can_cut=not target.axes))
    dense = is_dense(histories, end)
    gap = COMPACT_BAND_GAP if target.compact else BAND_GAP
    height, min_heights = _band_heights(bands, gap, target)
    needs_two_lines = has_long_names(comparison) or comparison.focus == "order"
    if needs_two_lines and len(bands) <= MAX_WRAPPED_BANDS[target.compact]:
        min_heights = [max(min_height, TWO_LINES) for min_height in min_heights]
    if target.axes:
        min_heights = [max(min_heights)] * len(bands)
    bands = _stacked(bands, min_heights)

    chart = _surface(comparison, histories, target)
    if not target.compact:
        chart.footnote(_reading_note(bands, end, dense, max(min_heights), target))
    chart.key(_key(bands, palette, dense, target))
    panels = _add_panels(chart, comparison, bands, min(min_heights), target)
    chart.arrange(sum(min_heights) * max(1.0, height / max(min_heights)), sum(min_heights))
    _draw(panels, bands, end, gap, dense)
    for panel in panels:
        left, right = panel.get_xlim()
        time_scale(comparison).set_ticks(panel, end, width=panel.inches[0] * end / (right - left))
        if not target.axes:
            panel.spines["bottom"].set_bounds(0, end)
    return chart


def _stacked(bands: Sequence[_Band], heights: Sequence[float]) -> list[_Band]:
    """Return the bands placed below each other, with heights in these proportions."""
    stacked = []
    top = -0.5
    for band, height in zip(bands, heights, strict=True):
        stacked.append(band._replace(top=top, height=height * len(heights) / sum(heights)))
        top += stacked[-1].height
    return stacked


def _axis_end(bands: Sequence[_Band], can_cut: bool) -> float:
    """Return where the time axis ends, in real seconds."""
    ends = [band.history.end for band in bands]
    if not can_cut:
        return max(ends)
    # The outlier may be a whole strategy, or a task that keeps failing long after all others are done.
    finishes = [band.result.makespan if band.result.failed_attempts else band.history.end for band in bands]
    return min(axis_limit(ends), axis_limit([*finishes, *ends], floor=max(finishes)))


def _surface(comparison: Comparison, histories: Sequence[RunHistory], target: Target) -> Surface:
    """Return the caller's axes or a new chart, with the title and the caveats."""
    if target.axes:
        axes = CallerAxes(target.axes, target.format.title)
        axes.require_own_rows(are_alike=False)
        axes.caveat(time_scale(comparison).note)
        axes.caveat(label_warning(comparison.results))
        return axes
    runs = inputs_of(comparison)
    sentence = " ".join(with_names(runs, map(timeline_text.sentence, histories)))
    chart = framed(comparison, _title(comparison, histories), sentence, FROM_WORKERS, target)
    if comparison.verdict.unfair:
        chart.caveat("These runs didn't have the same conditions, so their times aren't comparable.", ALARM)
    chart.playable_runs = runs
    return chart


def _title(comparison: Comparison, histories: Sequence[RunHistory]) -> str:
    """Return what is plotted, or how the run ended if there is only one. Any warnings come first."""
    title = timeline_text.TITLE_OF_SEVERAL
    if len(comparison) == 1:
        title = f"{quoted(comparison[0].name)}: {timeline_text.title(histories[0])}"
    simulated = [history.facts.conditions.simulated for history in histories]
    if any(simulated):
        title = f"{SIMULATED if all(simulated) else 'Partly simulated'}: {title}"
    return f"{label_warning(comparison.results)} {title}".lstrip()


def _add_panels(
    chart: Surface, comparison: Comparison, bands: Sequence[_Band], band_height: float, target: Target
) -> list[Panel]:
    panels = chart.panels()
    for number, panel in enumerate(panels):
        if len(panels) == 1:
            panel.set_ylim(len(comparison) - 0.5, -0.5)
            names = row_names(comparison, band_height, compact=target.compact or bool(target.axes))
            panel.name_rows([band.middle for band in bands], names, linespacing=1.0)
        else:
            panel.set(ylim=(number + 0.5, number - 0.5), yticks=[])
            panel.head(one_line(comparison[number].name))
        # This tick reserves the line for the real ones, which depend on the panel's width.
        panel.set_xticks([0], ["0 s"])
        if target.axes:
            panel.foot("Time")
        else:
            panel.tick_params(axis="x", pad=4)
    return panels


def _row_count(bands: Sequence[_Band]) -> int:
    """Return how many rows the largest team has."""
    return max(len(band.history.rows) for band in bands)


def _band_heights(bands: Sequence[_Band], gap: float, target: Target) -> tuple[float, list[float]]:
    """Return the tallest band's inches if there is room, and the least that keep each band's rows readable."""
    rows = _row_count(bands)
    all_rows = max(1, sum(len(band.history.rows) for band in bands))
    lanes = min(MAX_TALL_SLOTS, max(max(lane_counts(band.history).values(), default=1) for band in bands))
    min_height = TWO_LINES if len(bands) <= MAX_TALL_BANDS[target.compact] else MIN_BAND_HEIGHT
    if target.compact:
        min_row = max(MIN_ROW_HEIGHT, min(COMPACT_ROW, math.floor(ALL_COMPACT_ROWS / all_rows * DPI) / DPI))
    elif all_rows <= MAX_NAMED_ROWS and any(band.speeds for band in bands):
        min_row = TEXT_LINE + 1 / DPI
    else:
        min_row = max(MIN_ROW_HEIGHT, min(THIN_ROW * lanes, math.floor(ALL_ROWS / all_rows * DPI) / DPI))
    min_heights = [min_height] * len(bands)
    if not target.format.figsize:
        min_heights = [max(min_height, len(band.history.rows) * min_row + gap + 1 / DPI) for band in bands]
    return max(TWO_LINES, rows * max(ROW_HEIGHT, SLOT_HEIGHT * lanes)), min_heights


# --- colors and key --------------------------------------------------------------------------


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


def _task_styles(comparison: Comparison, result: Result, palette: dict[str, Style]) -> dict[str, Style]:
    """Return by task ID how a finished task looks, if the comparison is about classes, customers or order."""
    facts = result.facts
    if palette:
        label_of = comparison.verdict.groups[0].label_of
        return {task.id: palette[label_of(task)] for task in facts.tasks}
    if comparison.focus == "order":
        return {task.id: OVERTAKEN if task.id in facts.out_of_order else IN_ORDER for task in facts.tasks}
    return {}


def _key(
    bands: Sequence[_Band], palette: dict[str, Style], dense: bool, target: Target
) -> list[Style | Artist]:
    histories = [band.history for band in bands]
    bars = timeline_key.bar_entries(
        histories, [*palette.values(), *(style for band in bands for style in band.bars)]
    )
    if bars == [STYLES["finished"]]:
        label = "busy" if dense else "a task"
        if target.compact:
            label += f" (one row per {'slot' if _has_pools(bands) else 'worker'})"
        bars = [replace(bars[0], label=label)]
    entries: list[Style | Artist] = [*bars, *team_styles(histories), *timeline_key.cross_entries(histories)]
    if events := list(dict.fromkeys(fault.event for band in bands for fault in band.line_faults)):
        label = listed(events)
        if len(events) > 1 and width_of(label) > MAX_FAULT_LABEL:
            label = f"{len(events)} faults"
        entries.append(Line2D([], [], label=shorten(label, MAX_FAULT_LABEL), **FAULT_LINE))
    if any(band.failing_periods for band in bands):
        entries.append(Patch(label=FAILING_LABEL, **FAILING))
    return entries + timeline_key.unlabeled_entries(histories) + timeline_key.outage_entries(histories)


def _has_pools(bands: Sequence[_Band]) -> bool:
    return any(band.history.facts.conditions.any_pool(band.history.workers) for band in bands)


def _reading_note(bands: Sequence[_Band], end: float, dense: bool, band_height: float, target: Target) -> str:
    """Return what the rows are, unless they have names, and how to read dense ones."""
    notes = []
    rows = _row_count(bands)
    if rows * len(bands) > MAX_ROOMY_ROWS and band_height / rows < TEXT_LINE and not target.axes:
        order = ", fastest first" if any(band.speeds for band in bands) else ""
        notes.append(f"One row per {'slot' if _has_pools(bands) else 'worker'}{order}.")
    if dense:
        notes.append(density_note([band.history for band in bands], end))
    return " ".join(notes)


# --- bands -----------------------------------------------------------------------------------


def _draw(panels: list[Panel], bands: Sequence[_Band], end: float, gap: float, dense: bool) -> None:
    """Draw the bands, ``gap`` inches apart. Any that is longer than ``end``, in real seconds, is cut there."""
    width = min(panel.inches[0] for panel in panels)
    unit = min(panel.inches[1] for panel in panels) * len(panels) / len(bands)  # inches
    gap = min(gap, unit / 4)
    room = min((band.height * unit - gap) / max(1, len(band.workers)) for band in bands)
    row_height, row_gap = _row_size(room, panels[0])
    name_width = max(width_of(label) for band in bands for label in band.worker_labels)
    has_names = row_height >= TEXT_LINE and width >= 3 * name_width
    left = name_width + 2 * LABEL_GAP if has_names else 0.0
    # The longest band and its label fill the width; a shorter one may have a longer label.
    per_inch = 0.0
    for band in bands:
        label_width = max(
            (width_of(line, bold=True) for line, _ in band.end_label(band.height * unit)), default=0.0
        )
        room = max(width - left - band.label_gap(end) - label_width, width / 4)
        per_inch = max(per_inch, min(max(band.history.end, 0.001), end) / room)
    for band in bands:
        panel = panels[band.number % len(panels)]
        panel.set_xlim(-left * per_inch, (width - left) * per_inch)
        half = (len(band.workers) * row_height - row_gap) / unit / 2
        rows = even_rows(band.history, band.workers, band.middle - half, row_height / unit, row_gap / unit)
        earlier = set(panel.get_children())
        timeline = TimelineRows(panel, band.history, rows, end)
        timeline.draw(band.bars, band.extent, with_stints=True, is_dense=dense)
        _draw_faults(timeline, band)
        if band.result.total <= MAX_NUMBERED:
            TimelineLabels(timeline).write_numbers()
        if band.history.end > end:
            _cut(panel, band, set(panel.get_children()) - earlier, end)
        _write_end(panel, band, end, band.end_label(band.height * unit))
        if has_names:
            for row, label in zip(rows.values(), band.worker_labels, strict=True):
                panel.write(0, row.middle, label, right=-LABEL_GAP, ha="right", color=GREY)


def _row_size(room: float, panel: Panel) -> tuple[float, float]:
    """Return the inches of a row and of the gap in it. Whole pixels keep thin rows from looking uneven."""
    pixel = 1 / (panel.figure.dpi * panel.look.zoom)
    pixels = math.floor(room / pixel)
    if pixels < 3:
        return room, 0.0
    return pixels * pixel, math.floor(ROW_GAP_SHARE * pixels + 0.5) * pixel


def _draw_faults(timeline: TimelineRows, band: _Band) -> None:
    facts = band.result.facts
    # A fault's time counts from the first task.
    first_task = (facts.first_task or 0.0) - facts.start
    for fault in band.line_faults:
        time = max(0.0, first_task + fault.after)
        if time <= band.history.end:
            timeline.draw_fault_line(time, band.extent)
    for fault in band.failing_periods:
        start = max(0.0, first_task + fault.after)
        stop = min(first_task + fault.after + fault.seconds, band.history.end)
        if start < stop:
            timeline.draw_failing_period(start, stop, band.extent)


def _cut(panel: Panel, band: _Band, artists: set[Artist], end: float) -> None:
    """Hide what the band's artists show after ``end``, and mark that the band goes on."""
    shown = Rectangle((-end, 0), 2 * end, 1, transform=panel.get_xaxis_transform())
    edge = panel.transData.transform((end, 0))[0]
    for artist in artists:
        if isinstance(artist, Text) and artist.get_window_extent().x1 > edge:
            artist.remove()
        else:
            artist.set(clip_path=shown, clip_on=True)
    mark_cut(panel, end, band.middle, thickness=0.9 * band.height)


def _write_end(panel: Panel, band: _Band, end: float, lines: Sequence[tuple[str, str]]) -> None:
    """Write the band's end label, of which the first line is bold."""
    x = min(band.history.end, end)
    for number, (line, color) in enumerate(lines):
        up = ((len(lines) - 1) / 2 - number) * TEXT_LINE
        weight = "normal" if number else "bold"
        panel.write(x, band.middle, line, band.label_gap(end), up, color=color, weight=weight)
