"""Draw a count for each worker: a row of bars for each strategy, all on one scale."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import groupby

from matplotlib.collections import PolyCollection

from labkit.charts.drawing.chart import LABEL_GAP, Chart, Panel, Style
from labkit.charts.drawing.chart_input import value_range, worker_names
from labkit.charts.drawing.colours import ALARM, GREY, INK, PALE, PAPER, TROUBLE, ink_on
from labkit.charts.drawing.comparison_frame import TWO_LINES, missing_label, row_names
from labkit.charts.drawing.cut_axis import axis_limit, mark_cut
from labkit.charts.drawing.strategy_lines import run_colors
from labkit.charts.drawing.text_metrics import SMALL, names_in, width_of
from labkit.charts.worker_loads.worker_totals import WorkerTotals, shared_speeds
from labkit.results.comparisons.comparison import Comparison

CRASHED = Style("crashed", TROUBLE, marker="X")
BAR_SHARE = 0.82  # of a worker's place in a row
TALLEST_BAR = 0.86  # of a row's height
CROSS_ROOM = 0.24  # of a row's height, added below its bars if any worker died
MAX_ROOMY_ROWS = 8  # strategies for which a full-size chart grows taller
NUMBERED_PREFIX = "worker-"

# All in inches
ROW_HEIGHT = 1.1
ROOMY_ROW_HEIGHT = 0.55
MIN_ROW_HEIGHT = 0.44  # a number fits either into a bar or above it
NUMBER_HEIGHT = 0.21
CROSS_SIZE = 0.15
MAX_BAR_WIDTH = 0.9
SIDE_MARGINS = 0.5
MAX_NAME_WIDTH = 1.2


def draw_bars(chart: Chart, comparison: Comparison, totals: Sequence[WorkerTotals], heading: str) -> Chart:
    """Fill a framed chart, and return it. Bars that are too narrow for a number get a range at the end of the row."""
    speeds = shared_speeds(totals)
    workers = worker_names([team.run for team in totals], [team.counts for team in totals])
    workers.sort(key=lambda name: -speeds.get(name, 0.0))
    peaks = [max(team.known.values(), default=0) for team in totals]
    top = max(axis_limit(peaks), 1)
    names = row_names(comparison, TWO_LINES, compact=chart.compact)
    room = chart.width - SIDE_MARGINS - _widest(names)
    missing = ["" if result.complete else missing_label(result) for result in comparison]
    number_width = width_of(f"{max(peaks):,}") + LABEL_GAP / 2
    has_numbers = BAR_SHARE * (room - _widest(missing)) / len(workers) >= number_width
    ranges = ["" if has_numbers else _range(team) for team in totals]
    notes_width = _widest([*missing, *ranges])
    place_width = (room - notes_width) / len(workers)
    chart.require_room(room - notes_width >= MAX_NAME_WIDTH)

    if deaths := {word for team in totals for word in team.deaths.values()}:
        chart.key([replace(CRASHED, label=" or ".join(sorted(deaths)))])
    (panel,) = chart.panels()
    cross_room = CROSS_ROOM if deaths else 0.0
    below = top / TALLEST_BAR * cross_room
    pitch = top / TALLEST_BAR + below
    floors = [pitch * row for row in reversed(range(len(totals)))]
    panel.set(xlim=(0, room / place_width), ylim=(-below, pitch * len(totals) - below))
    panel.spines[:].set_visible(False)
    panel.name_rows([floor + top / 2 for floor in floors], names, linespacing=1.0)
    label = _name_workers(panel, workers, speeds, place_width)
    panel.head(heading, room, fontsize=SMALL, weight="normal")
    panel.foot(label, room)
    is_tight = chart.compact or len(totals) > MAX_ROOMY_ROWS
    min_row_height = MIN_ROW_HEIGHT if is_tight else ROOMY_ROW_HEIGHT
    min_row_height = max(min_row_height, MIN_ROW_HEIGHT * (1 + cross_room))
    chart.arrange(ROW_HEIGHT * len(totals), min_row_height * len(totals))

    tasks_per_inch = pitch * len(totals) / panel.inches[1]
    half_width = min(BAR_SHARE, MAX_BAR_WIDTH / place_width) / 2
    middles = {name: place + 0.5 for place, name in enumerate(workers)}
    colors = run_colors([result.run for result in comparison])
    for row, (team, floor) in enumerate(zip(totals, floors, strict=True)):
        _draw_row(panel, team, middles, floor, top, half_width, colors[row])
        if has_numbers:
            for name, count in team.counts.items():
                _write_count(
                    panel, count, middles[name], floor, top, NUMBER_HEIGHT * tasks_per_inch, colors[row]
                )
        if team.deaths:
            # Below the line, the cross covers neither the bar nor its number.
            _mark_crashes(
                panel, [middles[name] for name in team.deaths], floor - CROSS_SIZE / 2 * tasks_per_inch
            )
        _write_notes(panel, len(workers), floor + top / 2, ranges[row], missing[row])
    return chart


def _widest(texts: Sequence[str]) -> float:
    """Return the inches that the widest line needs, including a gap; 0 if there is no text."""
    return max((width_of(line) + LABEL_GAP for text in texts for line in text.splitlines()), default=0.0)


def _range(team: WorkerTotals) -> str:
    counts = list(team.known.values())
    if len(counts) < len(team.counts):
        return f"{len(team.counts) - len(counts):,} unknown"
    return f"{value_range(counts)} each" if counts else ""


def _name_workers(panel: Panel, workers: Sequence[str], speeds: Mapping[str, float], width: float) -> str:
    """Label the workers' places, which are ``width`` inches wide, and return what the labels need to be understood."""
    labels = list(workers)
    meaning = ""
    if _widest(labels) > width:
        if all(name.startswith(NUMBERED_PREFIX) for name in workers):
            labels = [name.removeprefix(NUMBERED_PREFIX) for name in workers]
            meaning = "Worker number"
        labels = names_in(labels, max(MAX_NAME_WIDTH, width - LABEL_GAP))
    if speeds:
        labels = [f"{label}\n{speeds[name]:.3g}×" for label, name in zip(labels, workers, strict=True)]
        if _widest(labels) > width:
            _name_speeds(panel, [speeds[name] for name in workers], width)
            return "Workers by speed, fastest first"
        meaning = f"{meaning or 'Worker'} and speed"
    step = math.ceil(_widest(labels) / width)
    # A label mustn't reach beyond the last bar.
    places = range(0, len(workers) - step // 2, step)
    panel.set_xticks([place + 0.5 for place in places], [labels[place] for place in places], parse_math=False)
    return meaning


def _name_speeds(panel: Panel, speeds: Sequence[float], width: float) -> None:
    """Label each group of equally fast workers, as far as there is room."""
    ticks = {}
    start = 0
    free_from = -math.inf
    for speed, group in groupby(speeds):
        size = len(list(group))
        label = f"{speed:.3g}×"
        # In the middle of a group, a bare speed would seem to belong to one bar.
        options = [f"{size} workers at {label}", f"{size} at {label}"] if size > 1 else []
        label = next((text for text in options if _widest([text]) <= size * width), label)
        middle = start + size / 2
        reach = _widest([label]) / width / 2
        if middle - reach >= free_from:
            ticks[middle] = label
            free_from = middle + reach
        if start and size > 1:
            panel.axvline(start, color=PALE, linewidth=1, zorder=0)
        start += size
    panel.set_xticks(list(ticks), list(ticks.values()))


def _draw_row(
    panel: Panel,
    team: WorkerTotals,
    middles: Mapping[str, float],
    floor: float,
    top: float,
    half_width: float,
    color: str,
) -> None:
    """Draw a run's bars on a line, which is missing where the run didn't have the worker. No bar exceeds ``top``."""
    bars = []
    for name, count in team.known.items():
        left = middles[name] - half_width
        right = middles[name] + half_width
        end = floor + min(count, top)
        bars.append([(left, floor), (left, end), (right, end), (right, floor)])
        if count > top:
            mark_cut(panel, middles[name], end, axis="y")
    panel.add_collection(PolyCollection(bars, facecolors=color, linewidths=0), autolim=False)
    starts = [middles[name] - 0.5 for name in team.counts]
    ends = [start + 1 for start in starts]
    panel.hlines([floor] * len(starts), starts, ends, GREY, linewidth=1, clip_on=False)


def _write_count(
    panel: Panel, count: int | None, middle: float, floor: float, top: float, text_height: float, color: str
) -> None:
    """Write a count into the top of its bar, which has this ``color``, or above a bar that is too short."""
    text = "?" if count is None else f"{count:,}"
    height: float = count or 0
    if height > top:
        # The arrowhead takes the top of the bar.
        height = max(top - text_height / 2, text_height)
    if height >= text_height:
        ink = PAPER if color == INK else ink_on(color)
        panel.write(middle, floor + height - text_height / 2, text, ha="center", color=ink)
    else:
        panel.write(middle, floor + height + text_height / 2, text, ha="center", color=INK)


def _mark_crashes(panel: Panel, places: Sequence[float], height: float) -> None:
    panel.plot(
        places,
        [height] * len(places),
        linestyle="",
        marker=CRASHED.marker,
        markersize=72 * CROSS_SIZE,
        color=CRASHED.colour,
        markeredgecolor=PAPER,
        clip_on=False,
        zorder=4,
    )


def _write_notes(panel: Panel, x: float, y: float, counts: str, missing: str) -> None:
    """Write a row's range of counts and its missing tasks after its last bar."""
    shift = NUMBER_HEIGHT / 2 if counts and missing else 0.0
    if counts:
        panel.label(x, y, counts, up=shift)
    if missing:
        panel.label(x, y, missing, up=-shift, color=ALARM)
