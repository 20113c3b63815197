"""Draw a table of bars, with a row for each strategy, a column for each number, and the winners highlighted."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from labkit.base.words import duration, listed
from labkit.charts.drawing.chart import LABEL_GAP, Chart, Panel
from labkit.charts.drawing.colours import BLUE, FAINT, INK, MIDDLE, PAPER, SHADE
from labkit.charts.drawing.comparison_frame import TWO_LINES, has_long_names, row_names
from labkit.charts.drawing.cut_axis import axis_limit, mark_cut
from labkit.charts.drawing.text_metrics import SMALL, fit, width_of
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.phrases import one_line, quoted

WINNER = "★"
WINNER_BAR: dict[str, Any] = {"facecolor": BLUE, "linewidth": 0}
OTHER_BAR: dict[str, Any] = {"facecolor": SHADE, "linewidth": 0}
HOLLOW_BAR: dict[str, Any] = {"facecolor": PAPER, "edgecolor": MIDDLE, "linestyle": ":", "linewidth": 1.5}
THICKNESS = 0.62  # of a row
MAX_WRAPPED_ROWS = 8  # strategies for whose names a chart grows taller
MAX_WRAPPED_COMPACT_ROWS = 6
MAX_HEADING_LINES = 3
MAX_SCALE_RATIO = 5  # bars that are so many times longer would flatten an earlier column on the same scale

# All in inches
ROW_HEIGHT = 0.56
MIN_ROW_HEIGHT = 0.26
MIN_WRAPPED_ROW_HEIGHT = 0.43
PANEL_MARGIN = 0.3  # that the layout leaves beside each column, and beside the names
MAX_HEADING_WIDTH = 5.0
MAX_NAME_WIDTH = 4.0  # on one line
MAX_NAME_LINE = 2.9  # on each of two lines
AMPLE_ROOM = 1.5  # for the bars, with which no heading needs to wrap
SIDE_BAR_ROOM = 1.3  # for the longest bar in any column but the first
MIN_CUT_BAR_ROOM = 1.0  # in a shorter bar, the marks of a cut would run together
MIN_BAR_ROOM = 0.25
ARROW_ROOM = 0.05


class Entry(NamedTuple):
    """What a column shows of one strategy: a ``label`` in this ``color``, after a bar of this ``length``.

    A bar is hollow if its run has already ``lost_on`` another measure. ``ideal`` is where a line crosses the bar.
    """

    label: str
    length: float = 0.0
    color: str = INK
    lost_on: str = ""
    ideal: float | None = None


class Column(NamedTuple):
    """One number for all strategies. The axis reaches at least ``min_scale``, and that of a share ends at 100%.

    Columns with the same ``unit`` share a scale.
    """

    heading: str
    entries: Sequence[Entry]
    min_scale: float = 0.0
    is_share: bool = False
    unit: str = ""


def describe_columns(comparison: Comparison, columns: Sequence[Column]) -> str:
    """Return every number in these columns, as sentences."""
    sentences = []
    for column in columns:
        pairs = zip(column.entries, comparison, strict=True)
        values = [f"{entry.label} with {quoted(result.name)}" for entry, result in pairs]
        sentences.append(f"{column.heading}: {'; '.join(values)}.")
    return " ".join(sentences)


def draw_table(
    chart: Chart, comparison: Comparison, columns: Sequence[Column], winners: Sequence[Result]
) -> Chart:
    """Fill a framed chart with these columns, of which the first is the most important, and return the chart."""
    won = [result.is_among(winners) for result in comparison]
    columns = _without_dwarfing_bars(columns)
    names = _marked_names(chart, comparison, won, columns)
    name_width = max(map(_text_width, names, won, strict=True))
    columns = _fitting_columns(chart, columns, chart.width - name_width)
    _explain_marks(chart, columns)
    widths = _column_widths(columns, chart.width - name_width)
    panels = chart.panels(1, len(columns), width_ratios=widths)
    for panel, column, width in zip(panels, columns, widths, strict=True):
        panel.rows([""] * len(comparison), 1.0)
        # A heading that has to wrap gets two lines of similar length.
        fits = width_of(column.heading, bold=True) <= width
        heading_width = width if fits else min(width, _heading_width(column.heading, 2))
        panel.head(column.heading, heading_width, fontsize=SMALL, linespacing=1.0)
    panels[0].name_rows(range(len(names)), names, linespacing=1.0)
    for label, has_won in zip(panels[0].get_yticklabels(), won, strict=True):
        label.set_fontweight("bold" if has_won else "normal")
    min_row_height = MIN_WRAPPED_ROW_HEIGHT if any("\n" in name for name in names) else MIN_ROW_HEIGHT
    chart.arrange(ROW_HEIGHT * len(names), min_row_height * len(names))
    scales = [_scale(panel, column) for panel, column in zip(panels, columns, strict=True)]
    for panel, column, (limit, per_inch) in zip(panels, columns, scales, strict=True):
        shared = [
            scale for other, (_, scale) in zip(columns, scales, strict=True) if _shares_scale(column, other)
        ]
        panel.set_xlim(0, panel.inches[0] * max(shared, default=per_inch))
        _draw_column(panel, column, won, limit, is_first=panel is panels[0])
    return chart


def _explain_marks(chart: Chart, columns: Sequence[Column]) -> None:
    entries = [entry for column in columns for entry in column.entries]
    notes = []
    if ideals := {duration(entry.ideal) for entry in entries if entry.ideal}:
        value = f", {min(ideals)}" if len(ideals) == 1 else ""
        notes.append(f"Dashed line: the ideal total time{value}.")
    if reasons := list(dict.fromkeys(entry.lost_on for entry in entries if entry.lost_on and entry.length)):
        notes.append(f"Hollow bars: runs that did worse on {listed(reasons)}.")
    if notes:
        chart.footnote(" ".join(notes))


def _shares_scale(column: Column, other: Column) -> bool:
    return bool(column.unit) and column.unit == other.unit and all(map(_has_bars, (column, other)))


def _has_bars(column: Column) -> bool:
    return any(entry.length for entry in column.entries)


def _without_dwarfing_bars(columns: Sequence[Column]) -> list[Column]:
    """Return the columns. One that would flatten the first column's bars keeps only its numbers."""
    first, *others = columns
    shown = [first]
    for column in others:
        if _shares_scale(first, column) and _limit(column) > MAX_SCALE_RATIO * _limit(first):
            column = column._replace(
                entries=[Entry(entry.label, color=entry.color) for entry in column.entries]
            )
        shown.append(column)
    return shown


def _marked_names(
    chart: Chart, comparison: Comparison, won: Sequence[bool], columns: Sequence[Column]
) -> list[str]:
    """Return the names with their stars: on one line if there is room, or else broken after a comma if possible."""
    whole = [one_line(result.name) for result in comparison]
    is_crowded = len(columns) > 2
    max_rows = MAX_WRAPPED_COMPACT_ROWS if chart.compact else MAX_WRAPPED_ROWS
    wraps = len(comparison) <= max_rows and (has_long_names(comparison) or (is_crowded and not chart.compact))
    choices = [(whole, MAX_NAME_WIDTH, 2 * AMPLE_ROOM if len(columns) == 1 else AMPLE_ROOM)]
    if wraps:
        choices.append(([name.replace(", ", ",\n", 1) for name in whole], MAX_NAME_LINE, 0.0))
    for names, max_width, bar_room in choices:
        marked = _starred(names, won)
        spare = _spare_room(columns, chart.width - max(map(_text_width, marked, won, strict=True)), 2)
        if spare >= bar_room and all(_text_width(name, False) <= max_width for name in names):
            return marked
    row_height = TWO_LINES if wraps else MIN_ROW_HEIGHT
    return _starred(row_names(comparison, row_height, compact=chart.compact or is_crowded), won)


def _starred(names: Sequence[str], won: Sequence[bool]) -> list[str]:
    return [f"{WINNER} {name}" if has_won else name for name, has_won in zip(names, won, strict=True)]


def _text_width(text: str, is_bold: bool) -> float:
    return max(width_of(line, bold=is_bold) for line in text.split("\n"))


def _fitting_columns(chart: Chart, columns: Sequence[Column], room: float) -> Sequence[Column]:
    """Return as many of the columns as fit into ``room`` inches. The chart's description has them all."""
    chart.require_room(_spare_room(columns, room, MAX_HEADING_LINES) >= 0)
    while len(columns) > 1 and _spare_room(columns, room, MAX_HEADING_LINES) < 0:
        columns = columns[:-1]
    return columns


def _column_widths(columns: Sequence[Column], room: float) -> list[float]:
    """Return the columns' shares of ``room`` inches. Their headings wrap as far as it takes to leave room for bars."""
    lines = 1 if _spare_room(columns, room, 1) >= AMPLE_ROOM else 2
    if _spare_room(columns, room, lines) < 0:
        lines = MAX_HEADING_LINES
    spare = max(0.0, _spare_room(columns, room, lines))
    first, *widths = [_min_width(column, lines) for column in columns]
    lacking = []
    for column, width in zip(columns[1:], widths, strict=True):
        bar_room = SIDE_BAR_ROOM
        if _shares_scale(columns[0], column):
            # Both columns then run out of room at the same scale.
            both = spare + first + width - _label_room(columns[0].entries) - _label_room(column.entries)
            bar_room = both * _limit(column) / (_limit(column) + _limit(columns[0]))
        lacking.append(max(0.0, _label_room(column.entries) + bar_room - width) if _has_bars(column) else 0.0)
    # The first column keeps at least half of the spare room, unless its scale depends on another column's room.
    is_tied = any(_shares_scale(columns[0], column) for column in columns[1:])
    granted = min(sum(lacking), spare if is_tied and len(columns) == 2 else spare / 2)
    share = granted / sum(lacking) if granted else 0.0
    return [
        first + spare - granted,
        *(width + share * lack for width, lack in zip(widths, lacking, strict=True)),
    ]


def _spare_room(columns: Sequence[Column], room: float, heading_lines: int) -> float:
    return room - PANEL_MARGIN - sum(_min_width(column, heading_lines) + PANEL_MARGIN for column in columns)


def _min_width(column: Column, heading_lines: int) -> float:
    labels = [_label_room([entry]) + (MIN_BAR_ROOM if entry.length else 0.0) for entry in column.entries]
    return max(*labels, _heading_width(column.heading, heading_lines))


def _heading_width(heading: str, lines: int) -> float:
    """Return the inches that a heading needs on this many lines."""
    words = heading.split()
    width = min(max(width_of(word, bold=True) for word in words), MAX_HEADING_WIDTH)
    while width < MAX_HEADING_WIDTH:
        wrapped = fit(heading, width, bold=True)
        if len(wrapped) <= lines and " ".join(wrapped).split() == words:
            break
        width += 0.1
    return width


def _label_room(entries: Sequence[Entry]) -> float:
    return LABEL_GAP + ARROW_ROOM + max((width_of(entry.label, bold=True) for entry in entries), default=0.0)


def _limit(column: Column, can_cut: bool = True) -> float:
    """Return where the column's longest bar ends."""
    ends = [
        max(entry.length, entry.ideal or 0.0) for entry in column.entries if entry.length or column.is_share
    ]
    # Of two bars, the shorter one is readable by its label, however short it is.
    if can_cut and len(ends) > 2:
        return max(axis_limit(ends, column.min_scale), column.min_scale)
    return max([column.min_scale, *ends]) or 1.0


def _scale(panel: Panel, column: Column) -> tuple[float, float]:
    """Return where the column's longest bar ends, and the least amount per inch at which bars and labels fit."""
    width = panel.inches[0]
    barred = [entry for entry in column.entries if entry.length or column.is_share]
    limit = _limit(column, can_cut=width - _label_room(barred) >= MIN_CUT_BAR_ROOM)
    per_inch = limit / max(width, MIN_BAR_ROOM)
    for entry in barred:
        end = limit if column.is_share else min(entry.length, limit)
        per_inch = max(per_inch, end / max(width - _label_room([entry]), MIN_BAR_ROOM))
    return limit, per_inch


def _draw_column(panel: Panel, column: Column, won: Sequence[bool], limit: float, is_first: bool) -> None:
    for row, (entry, has_won) in enumerate(zip(column.entries, won, strict=True)):
        style = WINNER_BAR if has_won else OTHER_BAR
        end = min(entry.length, limit)
        if column.is_share:
            panel.barh(row, limit, THICKNESS, facecolor=FAINT, linewidth=0)
        panel.barh(row, end, THICKNESS, **(HOLLOW_BAR if entry.lost_on else style))
        if entry.ideal and entry.ideal <= limit:
            edges = [row - 0.45, row + 0.45]
            panel.plot([entry.ideal] * 2, edges, color=INK, linestyle=(0, (2.5, 1.2)), linewidth=1.8)
        # Being the winner's doesn't make a price or a cost the best of its column.
        text_style: dict[str, Any] = {
            "color": entry.color,
            "weight": "bold" if has_won and is_first else "normal",
        }
        if entry.length > limit:
            mark_cut(panel, end, row, entry.label, thickness=THICKNESS, side="right", **text_style)
        else:
            panel.label(limit if column.is_share else end, row, entry.label, **text_style)
