"""``comparison``: show a comparison's verdict, with a row for each strategy and a column for each measure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from matplotlib.artist import Artist
from matplotlib.lines import Line2D

from labkit import checks
from labkit.charts.chart import LABEL_GAP, Chart, Panel, Style
from labkit.charts.colours import ALARM, FAINT, GREY, INK, PAPER
from labkit.charts.comparison_columns import DONE, MEDIAN, NEVER_FINISHED, WORKER, Cell, Column, columns_of
from labkit.charts.comparison_frame import (
    FROM_WORKERS,
    TWO_LINES,
    as_comparison,
    framed,
    nothing_to_compare,
    one_line_footnote,
    row_names,
)
from labkit.charts.text_metrics import SMALL, shorten, width_of
from labkit.errors import UsageError
from labkit.results.circumstances import fault_sentences
from labkit.results.comparison import Comparison
from labkit.results.phrases import quoted, time_text
from labkit.results.strategy_result import TIMING_ERROR
from labkit.words import plural

WINNER = "★"
TINY_BAR = 0.04  # of a column's width
IDEAL_LINE: dict[str, Any] = {"color": INK, "linestyle": (0, (3, 1.5)), "linewidth": 2}
MAX_TALL_ROWS = {
    False: 5,
    True: 4,
}  # strategies with two lines of text each, in a full-size and a compact chart

# All in inches
ROW_HEIGHT = 0.8
MIN_ROW_HEIGHT = 0.26
NOTE_GAP = 0.07
LABEL_LINE = 0.24
COLUMN_GAP = 0.15
MIN_BAR_LENGTH = 1.1  # for the longest bar; in a narrower column, the labels go above the bars


def comparison(
    runs: Any, ideal: float | Sequence[float] | Mapping[str, float] | None = None, *, compact: bool = False
) -> Chart:
    """Draw strategies side by side, with the verdict as the title.

    Depending on the comparison's focus, the columns show the total time, the waits per class or customer, the tasks
    that finished out of order, or the lost tasks.

    Args:
        runs: A comparison, a list of runs, or a dictionary of runs by name.
        ideal: An ideal total time to mark on the bars, in seconds. Pass one time for all runs, a list with one per
            run, or a dictionary by name. For a comparison, the default is its calculated lower bound.
        compact: If True, the chart is smaller and has no title.

    Raises:
        UsageError: If ``runs`` or ``ideal`` is anything else.
    """
    results = as_comparison(runs)
    ideals = _ideals(results, ideal)
    if not any(result.makespan or result.lost or result.stranded for result in results):
        return nothing_to_compare()
    columns = columns_of(results.verdict, ideals)
    chart = framed(results, results.headline, _sentence(results, columns), FROM_WORKERS, compact)
    if faults := " ".join(fault_sentences(results.results)):
        one_line_footnote(chart, faults, "The timeline shows when faults occurred during these runs.", INK)
    chart.key(_key(columns))
    panels = chart.panels(1, len(columns), width_ratios=[column.weight for column in columns])
    tall = len(results) <= MAX_TALL_ROWS[compact]
    for panel in panels:
        panel.rows([""] * len(results), 1.0)
        # The real heading follows when the panel's width is known; this one reserves its line.
        panel.head("Wg", fontsize=SMALL)
    _name_rows(panels[0], results, TWO_LINES if tall else MIN_ROW_HEIGHT)
    chart.arrange(ROW_HEIGHT * len(results), (TWO_LINES if tall else MIN_ROW_HEIGHT) * len(results))
    rooms = [_bar_room(panel, column) for panel, column in zip(panels, columns, strict=True)]
    labels_above = tall and (min(rooms) < MIN_BAR_LENGTH or any(column.shared for column in columns))
    if labels_above:
        rooms = [panel.inches[0] - COLUMN_GAP for panel in panels]
    shared_room = min(
        (room for room, column in zip(rooms, columns, strict=True) if column.shared), default=0.0
    )
    for panel, column, room in zip(panels, columns, rooms, strict=True):
        panel.head(shorten(column.heading, panel.inches[0] + COLUMN_GAP, bold=True), fontsize=SMALL)
        _draw_column(panel, column, shared_room if column.shared else room, labels_above)
    return chart


def _ideals(results: Comparison, ideal: Any) -> list[float | None]:
    """Return the ideal total time of each run; None if it has none, or if the run was faster, which disproves it."""
    if ideal is None:
        return [result.bound if result.bound_ratio else None for result in results]
    if isinstance(ideal, Mapping):
        ideal = [ideal.get(result.name) for result in results]
    elif not isinstance(ideal, Sequence) or isinstance(ideal, str):
        ideal = [ideal] * len(results)
    if len(ideal) != len(results):
        raise UsageError(
            f"Got {plural(len(ideal), 'ideal time')} for {plural(len(results), 'run')}.",
            do="Pass a single time for all runs, or one time per run.",
            field="ideal",
        )
    times = [None if time is None else checks.number("ideal", time, unit="seconds") for time in ideal]
    return [
        time if time and result.makespan >= time * (1 - TIMING_ERROR) else None
        for time, result in zip(times, results, strict=True)
    ]


def _sentence(results: Comparison, columns: Sequence[Column]) -> str:
    """Return the verdict, and then every number in the chart."""
    sentences = [results.text]
    for column in columns:
        values = [
            f"{f'{cell.label} {cell.note}'.strip()} with {quoted(result.name)}"
            for cell, result in zip(column.cells, results, strict=True)
        ]
        explanation = " (median / 95th percentile)" if MEDIAN in _styles([column]) else ""
        sentences.append(f"{column.heading}{explanation}: {'; '.join(values)}.")
    return " ".join(sentences)


def _styles(columns: Sequence[Column]) -> list[Style]:
    """Return the styles that need explaining, each once."""
    styles = [style for column in columns for cell in column.cells for _, style in reversed(cell.bars)]
    return [style for style in dict.fromkeys(styles) if style.label]


def _key(columns: Sequence[Column]) -> list[Style | Artist]:
    entries: list[Style | Artist] = [style for style in _styles(columns) if style is not DONE]
    ideals = {time_text(cell.ideal) for column in columns for cell in column.cells if cell.ideal}
    if ideals:
        label = f"ideal: {min(ideals)} (calculated)" if len(ideals) == 1 else "ideal (calculated)"
        entries.append(Line2D([], [], label=label, **IDEAL_LINE))
    return entries


def _name_rows(panel: Panel, results: Comparison, row_height: float) -> None:
    """Write the strategies' names, and star the winners unless every strategy is one."""
    names = row_names(results, row_height)
    if len(results.winners) < len(results):
        names = [
            f"{WINNER} {name}" if result.is_among(results.winners) else name
            for name, result in zip(names, results, strict=True)
        ]
    panel.name_rows(range(len(names)), names, linespacing=1.0)


def _label_width(cell: Cell) -> float:
    note = NOTE_GAP + width_of(cell.note) if cell.note else 0.0
    return width_of(cell.label, bold=cell.best or cell.alarm) + note


def _bar_room(panel: Panel, column: Column) -> float:
    """Return the inches that are left for the longest bar if the labels follow the bars."""
    labels = max((_label_width(cell) for cell in column.cells if not cell.never_finished), default=0.0)
    return panel.inches[0] - labels - LABEL_GAP


def _draw_column(panel: Panel, column: Column, room: float, labels_above: bool) -> None:
    """Draw a column whose longest bar takes ``room`` inches."""
    width, height = panel.inches
    row_height = height / len(column.cells)
    limit = column.scale * width / max(room, 0.1 * width)
    panel.set_xlim(0, limit)
    # From here on, heights are fractions of a row.
    text_height = LABEL_LINE / row_height if labels_above else 0.0
    thickness = min(0.66, 0.88 - text_height)
    for row, cell in enumerate(column.cells):
        middle = row + text_height / 2
        end = _draw_bars(panel, cell, middle, thickness, column.scale)
        if labels_above and end <= TINY_BAR * limit and not cell.never_finished and not cell.per_worker:
            # Without a visible bar below it, a raised label would seem to belong to the previous row.
            _write_label(panel, cell, end, middle)
        elif labels_above:
            _write_label(panel, cell, 0.0, middle - (thickness + text_height) / 2)
        else:
            _write_label(panel, cell, end, middle)


def _draw_bars(panel: Panel, cell: Cell, middle: float, thickness: float, scale: float) -> float:
    """Draw a cell's bars, and return where its label may start."""
    if cell.never_finished:
        panel.barh(middle, panel.get_xlim()[1], thickness, **{**NEVER_FINISHED.patch_style(), "linewidth": 0})
        return 0.0
    for length, style in cell.bars:
        if length:
            panel.barh(
                middle, length, thickness, **{**style.patch_style(), "linewidth": 1 if style.edge else 0}
            )
    if cell.per_worker:
        step = thickness / len(cell.per_worker)
        tops = [middle - thickness / 2 + step * number for number in range(len(cell.per_worker))]
        panel.barh(tops, scale, step * 0.8, align="edge", facecolor=FAINT, linewidth=0)
        panel.barh(tops, cell.per_worker, step * 0.8, align="edge", facecolor=WORKER.colour, linewidth=0)
        return scale
    if cell.ideal:
        edges = [middle - thickness / 2, middle + thickness / 2]
        panel.plot([cell.ideal] * 2, edges, color=PAPER, linewidth=4, zorder=3, solid_capstyle="butt")
        panel.plot([cell.ideal] * 2, edges, zorder=4, **IDEAL_LINE)
    return max([cell.ideal or 0.0, *(length for length, _ in cell.bars)])


def _write_label(panel: Panel, cell: Cell, x: float, y: float) -> None:
    bold = cell.best or cell.alarm
    ground = {"facecolor": PAPER, "edgecolor": "none", "pad": 1} if cell.never_finished else None
    panel.label(
        x, y, cell.label, weight="bold" if bold else "normal", color=ALARM if cell.alarm else INK, bbox=ground
    )
    if cell.note:
        right = LABEL_GAP + width_of(cell.label, bold=bold) + NOTE_GAP
        panel.write(x, y, cell.note, right=right, color=GREY)
