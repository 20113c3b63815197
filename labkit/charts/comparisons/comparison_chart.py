"""``comparison``: show a comparison's verdict, with a row for each strategy and a column for each measure."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from matplotlib.artist import Artist
from matplotlib.colors import to_rgba
from matplotlib.lines import Line2D

from labkit.base import checks
from labkit.base.words import duration, plural
from labkit.charts.comparisons.comparison_columns import (
    DONE,
    MAX_COLUMNS,
    MEDIAN,
    NEVER_FINISHED,
    Column,
    ColumnEntry,
    columns_of,
)
from labkit.charts.drawing.chart import LABEL_GAP, Chart, Panel, Size, Style
from labkit.charts.drawing.colours import ALARM, GREY, INK, NEUTRAL, PALE, PAPER
from labkit.charts.drawing.comparison_frame import (
    FROM_WORKERS,
    TWO_LINES,
    ComparedRuns,
    as_comparison,
    framed,
    has_long_names,
    nothing_to_compare,
    one_line_footnote,
    row_names,
)
from labkit.charts.drawing.strategy_lines import run_colors
from labkit.charts.drawing.target import Surface, Target, render
from labkit.charts.drawing.text_metrics import SMALL, fit, shorten, width_of
from labkit.errors import UsageError
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import quoted
from labkit.results.ranking.measures import WORKER_SECONDS
from labkit.results.ranking.strategy_result import TIMING_ERROR, Result
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_wording import verdict_text
from labkit.results.verdict_wording.answer import close_rivals
from labkit.results.verdict_wording.chance import is_random
from labkit.results.verdict_wording.circumstances import names, scaler_warning
from labkit.results.verdict_wording.ranking_text import close_call_text

type IdealTimes = float | Sequence[float | None] | Mapping[str, float]

WINNER = "★"
BASELINE = "(baseline)"
TINT = 0.25  # the opacity of a pale bar
TINY_BAR = 0.04  # of a column's width
IDEAL_LINE: dict[str, Any] = {"color": INK, "linestyle": (0, (3, 1.5)), "linewidth": 2}
MAX_TALL_ROWS = {
    False: 5,
    True: 4,
}  # strategies with two lines of text each, in a full-size and a compact chart
MAX_WRAPPED_ROWS = 8  # strategies for whose long names a full-size chart grows taller

# All in inches
ROW_HEIGHT = 0.8
MIN_ROW_HEIGHT = 0.26
NOTE_GAP = 0.07
LABEL_LINE = 0.24
COLUMN_GAP = 0.15
PANEL_MARGIN = 0.3  # that the layout leaves beside each column, and beside the names
MIN_BAR_LENGTH = 1.1  # for the longest bar; in a narrower column, the labels go above the bars


class Stars(NamedTuple):
    """The ``results`` that get a star, and what the key says that it means."""

    results: Sequence[Result]
    meaning: str


def comparison(
    runs: ComparedRuns,
    ideal: IdealTimes | None = None,
    *,
    compact: bool = False,
    title: str | None = None,
    figsize: Size | None = None,
) -> Chart:
    """Draw strategies side by side, with the verdict as the title.

    Any missing tasks or duplicates come first, followed by the measure that decides the verdict. Depending on the
    comparison's focus, the columns show the total time, the waits per class or customer, or the tasks that finished out
    of order. If the teams differ, the last column shows their cost. A star marks each winner.

    Args:
        runs: A comparison, a list of runs, or a dictionary of runs by name.
        ideal: An ideal total time to mark on the bars, in real seconds. Pass one time for all runs, a list with one
            per run, or a dictionary by name. For a comparison, the default is its calculated lower bound.
        compact: If True, the chart is smaller and has no title.
        title: Your own title, or "" for none.
        figsize: The chart's width and height, in inches.

    Raises:
        UsageError: If an argument is invalid.
    """
    results = as_comparison(runs)
    draw = partial(_draw, results, _ideals(results, ideal))
    chart: Chart = render(draw, compact=compact, title=title, figsize=figsize)
    return chart


def _draw(results: Comparison, ideals: list[float | None], target: Target) -> Surface:
    if not any(result.makespan or result.lost or result.stranded for result in results):
        return nothing_to_compare(target)
    columns = columns_of(results.verdict, ideals)
    verdict = verdict_text.text(results.verdict)
    sentence = f"{verdict} {describe_columns(results, columns)}"
    headline = verdict_text.title(results.verdict)
    close_call = close_call_text(results.verdict)
    chart = framed(results, close_call or headline, sentence, FROM_WORKERS, target)
    if close_call and not chart.compact:
        chart.footnote(f"{headline}.", INK)
    _note_chance(chart, results.verdict)
    if warning := scaler_warning(results.verdict):
        one_line_footnote(chart, f"{warning}.", "The lead may not hold in another run.", INK)
    _note_cost(chart, results.verdict)
    baseline = results.baseline if len(results) > 1 else None
    return draw_columns(chart, results, columns, _winners(results.verdict), baseline)


def _winners(verdict: Verdict) -> Stars:
    winners = verdict.winners if len(verdict.winners) < len(verdict.results) else []
    meaning = "tied for best" if len(winners) > 1 else "best overall"
    if verdict.teams_differ:
        meaning += ", ignoring cost"
    # A star would recommend the label.
    return Stars([result for result in winners if not result.facts.conditions.caveats], meaning)


def _note_chance(chart: Chart, verdict: Verdict) -> None:
    """Warn that another seed may give another result, unless the picture's title does."""
    if not chart.compact and "may be chance" in chart.title:
        return
    rivals = close_rivals(verdict)
    if rivals and verdict.trade_off is not None:
        chart.footnote("The trade-off may be chance.", INK)
    elif rivals:
        summary = f"The lead over {plural(len(rivals), 'strategy', 'strategies')} may be chance."
        one_line_footnote(chart, f"The lead over {names(rivals)} may be chance.", summary, INK)
    elif len(verdict.winners) > 1 and is_random(verdict.winners):
        chart.footnote("The tie may be chance.", INK)


def _note_cost(chart: Chart, verdict: Verdict) -> None:
    """Say how much more the leading strategy cost than the cheapest, which the verdict's headline leaves out."""
    if chart.compact or verdict.cheaper_rival is None:
        return
    leader, cheapest = verdict.cheaper_rival
    if lowest := WORKER_SECONDS.value(cheapest):
        factor = f"{WORKER_SECONDS.value(leader) / lowest:,.1f}"
        chart.footnote(f"{quoted(leader.name)} cost {factor} times as much as {quoted(cheapest.name)}.", INK)


def draw_columns(
    chart: Chart,
    results: Comparison,
    columns: Sequence[Column],
    stars: Stars,
    baseline: Result | None,
) -> Chart:
    """Fill a framed chart with a row for each strategy and these columns, and return it."""
    key = _key(columns, stars)
    has_bold = any(entry.best or entry.best_note for column in columns for entry in column.entries)
    if has_bold and not chart.compact:
        key.append(Line2D([], [], linestyle="", label="bold: best"))
    chart.key(key)
    tall = len(results) <= MAX_TALL_ROWS[chart.compact]
    wraps = tall or (has_long_names(results) and not chart.compact and len(results) <= MAX_WRAPPED_ROWS)
    is_crowded = chart.compact or len(columns) > MAX_COLUMNS
    plain_names = row_names(results, TWO_LINES if wraps else MIN_ROW_HEIGHT, compact=is_crowded)
    labels = _marked_names(results, plain_names, wraps, stars.results, baseline)
    name_width = max(width_of(line) for label in labels for line in label.splitlines() or [""])
    room = chart.width - name_width - PANEL_MARGIN * (len(columns) + 1)
    widths, heading_lines = _column_widths(columns, room)
    chart.require_room(sum(_min_width(column, heading_lines) for column in columns) <= room)
    panels = chart.panels(1, len(columns), width_ratios=widths)
    for panel in panels:
        panel.rows([""] * len(results), 1.0)
        # The real heading follows when the panel's width is known; this one reserves its lines.
        panel.head("Wg " * heading_lines, width_of("Wg", bold=True), fontsize=SMALL, linespacing=1.0)
    panels[0].name_rows(range(len(labels)), labels, linespacing=1.0)
    chart.arrange(ROW_HEIGHT * len(results), (TWO_LINES if wraps else MIN_ROW_HEIGHT) * len(results))
    rooms = [_bar_room(panel, column) for panel, column in zip(panels, columns, strict=True)]
    labels_above = tall and (min(rooms) < MIN_BAR_LENGTH or any(column.shared for column in columns))
    if labels_above:
        rooms = [panel.inches[0] - COLUMN_GAP for panel in panels]
    shared_room = min(
        (room for room, column in zip(rooms, columns, strict=True) if column.shared), default=0.0
    )
    colors = run_colors([result.run for result in results])
    for panel, column, room in zip(panels, columns, rooms, strict=True):
        _write_heading(panel, column.heading, heading_lines)
        _draw_column(panel, column, colors, shared_room if column.shared else room, labels_above)
    return chart


def _ideals(results: Comparison, ideal: IdealTimes | None) -> list[float | None]:
    """Return the ideal total time of each run; None if it has none, or if the run was faster, which disproves it."""
    if ideal is None:
        return [result.bound if result.bound_ratio else None for result in results]
    given: Sequence[object] = [ideal] * len(results)
    if isinstance(ideal, Mapping):
        given = [ideal.get(result.name) for result in results]
    elif isinstance(ideal, Sequence) and not isinstance(ideal, str):
        given = ideal
    if len(given) != len(results):
        raise UsageError(
            f"Got {plural(len(given), 'ideal time')} for {plural(len(results), 'run')}.",
            do="Pass a single time for all runs, or one time per run.",
            field="ideal",
        )
    times = [None if time is None else checks.number("ideal", time, unit="seconds") for time in given]
    return [
        time if time and result.makespan >= time * (1 - TIMING_ERROR) else None
        for time, result in zip(times, results, strict=True)
    ]


def describe_columns(results: Comparison, columns: Sequence[Column]) -> str:
    """Return every number in these columns, as sentences."""
    sentences = []
    for column in columns:
        values = [
            f"{f'{entry.label} {entry.note}'.strip()} with {quoted(result.name)}"
            for entry, result in zip(column.entries, results, strict=True)
        ]
        explanation = " (median / 95th percentile)" if MEDIAN in _styles([column]) else ""
        sentences.append(f"{column.heading}{explanation}: {'; '.join(values)}.")
    return " ".join(sentences)


def _styles(columns: Sequence[Column]) -> list[Style]:
    """Return the styles that need explaining, each once."""
    styles = [style for column in columns for entry in column.entries for _, style in reversed(entry.bars)]
    return [style for style in dict.fromkeys(styles) if style.label]


def _key(columns: Sequence[Column], stars: Stars) -> list[Style | Artist]:
    entries: list[Style | Artist] = [Style(stars.meaning, INK, marker="*")] if stars.results else []
    entries += [style for style in _styles(columns) if style is not DONE]
    ideals = {duration(entry.ideal) for column in columns for entry in column.entries if entry.ideal}
    if ideals:
        label = f"ideal: {min(ideals)} (calculated)" if len(ideals) == 1 else "ideal (calculated)"
        entries.append(Line2D([], [], label=label, **IDEAL_LINE))
    return entries


def _marked_names(
    results: Comparison,
    plain_names: Sequence[str],
    wraps: bool,
    starred: Sequence[Result],
    baseline: Result | None,
) -> list[str]:
    """Return the strategies' names, with their stars and with the baseline marked."""
    labels = []
    for name, result in zip(plain_names, results, strict=True):
        if result.is_among(starred):
            name = f"{WINNER} {name}"
        if result is baseline:
            has_free_line = wraps and "\n" not in name
            name += f"\n{BASELINE}" if has_free_line else f" {BASELINE}"
        labels.append(name)
    return labels


def _column_widths(columns: Sequence[Column], room: float) -> tuple[list[float], int]:
    """Return the columns' shares of ``room`` inches, and the number of lines that their headings need."""
    total_weight = sum(column.weight for column in columns)
    for lines in (1, 2):
        needed = [_min_width(column, lines) for column in columns]
        if sum(needed) <= room:
            break
    widths = [room * column.weight / total_weight for column in columns]
    shortfall = sum(max(0.0, need - width) for need, width in zip(needed, widths, strict=True))
    spares = [max(0.0, width - need) for need, width in zip(needed, widths, strict=True)]
    if shortfall >= sum(spares):
        return needed, lines
    # The columns with room to spare give up what the others lack.
    kept = 1 - shortfall / sum(spares)
    return [need + kept * spare for need, spare in zip(needed, spares, strict=True)], lines


def _min_width(column: Column, heading_lines: int) -> float:
    """Return the inches that a column's heading and labels need."""
    labels = LABEL_GAP + max(map(_label_width, column.entries))
    return max(labels, _heading_width(column.heading, heading_lines))


def _heading_width(heading: str, lines: int) -> float:
    """Return the inches that a heading needs on one or two lines."""
    words = heading.split()
    breaks = range(len(words)) if lines > 1 else [0]
    return min(
        max(width_of(" ".join(words[:at]), bold=True), width_of(" ".join(words[at:]), bold=True))
        for at in breaks
    )


def _write_heading(panel: Panel, heading: str, max_lines: int) -> None:
    width = panel.inches[0] + COLUMN_GAP
    if len(fit(heading, width, bold=True)) > max_lines:
        heading = shorten(heading, width, bold=True)
    panel.head(heading, width, fontsize=SMALL, linespacing=1.0)


def _label_width(entry: ColumnEntry) -> float:
    note = NOTE_GAP + width_of(entry.note, bold=entry.best_note) if entry.note else 0.0
    return width_of(entry.label, bold=entry.best or entry.alarm) + note


def _bar_room(panel: Panel, column: Column) -> float:
    """Return the inches that are left for the longest bar if the labels follow the bars."""
    labels = max((_label_width(entry) for entry in column.entries if not entry.never_finished), default=0.0)
    return panel.inches[0] - labels - LABEL_GAP


def _draw_column(
    panel: Panel, column: Column, colors: Sequence[str], room: float, labels_above: bool
) -> None:
    """Draw a column whose longest bar takes ``room`` inches."""
    width, height = panel.inches
    row_height = height / len(column.entries)
    scale = column.scale or 1.0
    limit = scale * width / max(room, 0.1 * width)
    panel.set_xlim(0, limit)
    # From here on, heights are fractions of a row.
    text_height = LABEL_LINE / row_height if labels_above else 0.0
    thickness = min(0.66, 0.88 - text_height)
    for row, entry in enumerate(column.entries):
        middle = row + text_height / 2
        end = _draw_bars(panel, entry, middle, thickness, colors[row])
        if labels_above and end <= TINY_BAR * limit and not entry.never_finished:
            # Without a visible bar below it, a raised label would seem to belong to the previous row.
            _write_label(panel, entry, end, middle)
        elif labels_above:
            _write_label(panel, entry, 0.0, middle - (thickness + text_height) / 2)
        else:
            _write_label(panel, entry, end, middle)


def _draw_bars(panel: Panel, entry: ColumnEntry, middle: float, thickness: float, color: str) -> float:
    """Draw an entry's bars, and return where its label may start."""
    if entry.never_finished:
        panel.barh(middle, panel.get_xlim()[1], thickness, **{**NEVER_FINISHED.patch_style(), "linewidth": 0})
        return 0.0
    for length, style in entry.bars:
        if length:
            panel.barh(middle, length, thickness, **_bar_style(style, color))
    if entry.ideal:
        edges = [middle - thickness / 2, middle + thickness / 2]
        panel.plot([entry.ideal] * 2, edges, color=PAPER, linewidth=4, zorder=3, solid_capstyle="butt")
        panel.plot([entry.ideal] * 2, edges, zorder=4, **IDEAL_LINE)
    return max([entry.ideal or 0.0, *(length for length, _ in entry.bars)])


def _bar_style(style: Style, color: str) -> dict[str, Any]:
    """Return how to paint a bar. Unless it stands for a state of tasks, it has the strategy's ``color``."""
    if style.colour == NEUTRAL:
        return {"facecolor": color, "linewidth": 0}
    if style.colour == PALE:
        return {"facecolor": to_rgba(color, TINT), "edgecolor": color, "linewidth": 1}
    return {**style.patch_style(), "linewidth": 1 if style.edge else 0}


def _write_label(panel: Panel, entry: ColumnEntry, x: float, y: float) -> None:
    bold = entry.best or entry.alarm
    ground = {"facecolor": PAPER, "edgecolor": "none", "pad": 1} if entry.never_finished else None
    panel.label(
        x,
        y,
        entry.label,
        weight="bold" if bold else "normal",
        color=ALARM if entry.alarm else INK,
        bbox=ground,
    )
    if entry.note:
        right = LABEL_GAP + width_of(entry.label, bold=bold) + NOTE_GAP
        emphasis: dict[str, Any] = {"color": INK, "weight": "bold"} if entry.best_note else {"color": GREY}
        panel.write(x, y, entry.note, right=right, **emphasis)
