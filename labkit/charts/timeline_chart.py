"""``timeline``: show which worker worked on what, and when, with a row for each worker and a bar for each task.

A tap can't see a program's work, so its row depends on how the program consumes:

- A solid bar is a task of a single consumer with manual acks and a prefetch count of 1.
- A pale bar is a delivery that the program held. With a larger prefetch count or several consumers, the tap can't
  tell how many tasks are in progress unless it's given ``--concurrency``.
- A crosshatched base, "never acknowledged", means that the program exited and the task went back to the queue.
- An empty, dashed bar, "unknown", lasts from a lost connection until the program reconnects. The program may still be
  processing its buffered tasks, which may therefore run twice.
- A tick mark is a delivery with auto-ack.
- A red line marks where the broker closed a channel or connection, with the error code and reason.

If a program acknowledges before it works, a note says that the bars may not show the actual work.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import overload

from matplotlib.lines import Line2D

from labkit.base.words import duration, plural, some
from labkit.charts import timeline_text
from labkit.charts.caller_axes import CallerAxes
from labkit.charts.chart import NAME_WIDTH, PAD, WIDTH, Chart, Panel, Size, Style
from labkit.charts.chart_input import ChartInput, Runs, chart_inputs, run_names, with_names
from labkit.charts.colours import GREY
from labkit.charts.comparison_timeline import draw_bands
from labkit.charts.target import AnyAxes, Surface, Target, axes_in, render
from labkit.charts.text_metrics import LARGE, fit, names_in, width_of
from labkit.charts.time_scale import SHORT_TIME_LABEL, TIME_LABEL, TimeScale
from labkit.charts.timeline_ink import pooling_note
from labkit.charts.timeline_rows import (
    LOWEST_BAR,
    LOWEST_ROW,
    MAX_TALL_SLOTS,
    TimelineRows,
    WorkerRow,
    worker_rows,
)
from labkit.charts.timeline_styles import CROSS, STYLES, styles_in
from labkit.charts.trouble_text import crash_label, early_ack_note
from labkit.ledger.evidence import Evidence
from labkit.results.comparison import Comparison
from labkit.results.measures import TOTAL_TIME
from labkit.results.pace import difference_in_work, has_programs
from labkit.results.run_history import RunHistory
from labkit.results.task_popups import task_popups

ALL_ROWS = 6.4  # inches that all rows may take together
LEAST_SCALE = 0.19  # of a row's height
# How far rows may shrink so that the chart fits on a screen; bars in parallel lanes are lower to begin with.
LEGIBLE_SCALE = 0.5
LEGIBLE_LANE_SCALE = 0.8
MOST_HIGH_ROWS = 16  # workers; with more of them parallel tasks make no row higher
MAX_TALL_POOL_LANES = 24  # of all pools together; the same applies beyond this
SHORTEST_AXIS = 0.001  # seconds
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


def _draw(given: list[ChartInput], target: Target) -> Surface:
    histories = [run.history for run in given]
    if not any(each.rows or each.downtimes for each in histories):
        elsewhere = " ".join(text for each in histories for text in timeline_text.unobserved(each))
        if warnings := " ".join(text for each in histories for text in timeline_text.warnings(each)):
            return target.empty("The record of this run is incomplete", f"{elsewhere} {warnings}".lstrip())
        title = "Only consumers outside the lab took part" if elsewhere else "Nothing has happened yet"
        return target.empty(
            title, elsewhere or "No worker was connected and no task was started in this run."
        )
    titles = [timeline_text.title(each, brief=len(histories) > 1) for each in histories]
    heads = [""]
    sentences = [timeline_text.sentence(each) for each in histories]
    if len(histories) > 1:
        heads = run_names(given) if target.axes else with_names(given, titles)
        sentences = with_names(given, sentences)
        titles = [_title_of_several(run_names(given), histories)]
    chart = target.surface(titles[0], " ".join(sentences))
    time_scale = TimeScale(run.facts for run in given)
    chart.caveat(time_scale.note)
    if target.axes or target.format.title is not None:
        chart.footnote(_caveats(given, with_row_notes=bool(target.axes)))
    squeezed = sum(len(each.rows) for each in histories) > MOST_HIGH_ROWS
    squeezed = squeezed or sum(map(_pool_lanes, histories)) > MAX_TALL_POOL_LANES
    rows, heights = zip(*(worker_rows(each, squeezed) for each in histories), strict=True)
    scale = min(1.0, max(LEAST_SCALE, ALL_ROWS / sum(heights)))
    end = max(SHORTEST_AXIS, *(each.end for each in histories)) * 1.02
    panels = chart.panels(len(histories), height_ratios=heights)
    if isinstance(chart, CallerAxes):
        chart.require_own_rows(are_alike=all(places == rows[0] for places in rows))
    name_width = min(NAME_WIDTH, chart.width / 3)
    for panel, each, head, places, height in zip(panels, histories, heads, rows, heights, strict=True):
        panel.set(xlim=(0, end), ylim=(height, 0))
        names = _name_rows(panel, places, scale, name_width)
        for start, stop in each.downtimes:
            middle = (start + stop) / 2
            side = "left" if middle < 0.1 * end else "right" if middle > 0.9 * end else "center"
            panel.write(
                middle,
                0,
                f"broker down for {each.facts.time_text(stop - start)}",
                up=0.15,
                ha=side,
                weight="bold",
                color=GREY,
            )
        room = chart.width - 0.8 - max(map(width_of, names), default=0.0)
        panel.head(head, room, pad=28 if each.downtimes else 6)
        time_scale.set_ticks(panel, end)
        if not target.axes:
            panel.tick_params(labelbottom=panel is panels[-1])
    if not target.compact:
        for panel in panels if target.axes else panels[-1:]:
            panel.foot(SHORT_TIME_LABEL if target.axes else TIME_LABEL)
        chart.footnote(pooling_note(histories, end))
    key = _key(histories)
    if target.axes and not key:
        key = [STYLES["finished"]]
    chart.key(key)
    has_lanes = any(len(place.lanes) > 1 for places in rows for place in places.values())
    legible_scale = LEGIBLE_LANE_SCALE if has_lanes else LEGIBLE_SCALE
    if target.format.figsize:
        legible_scale *= scale
    chart.arrange(sum(heights) * scale, min_height=sum(heights) * legible_scale)
    drawn = [TimelineRows(*each) for each in zip(panels, histories, rows, strict=True)]
    for one in drawn:
        one.draw(with_row_notes=not target.axes)
        if target.axes or target.format.figsize:
            # Only now is it known how many labels have room.
            _name_rows(one.panel, one.rows, one.scale * LOWEST_ROW / LOWEST_BAR, name_width)
            time_scale.set_ticks(one.panel, end, width=one.panel.inches[0])
    if isinstance(chart, CallerAxes):
        return chart
    chart.below = task_popups([(one.history.ledger, one.spots()) for one in drawn])
    if chart.below and time_scale.note:
        chart.below += HISTORIES_IN_REAL_TIME
    chart.playable_runs = given
    return chart


def _name_rows(panel: Panel, rows: dict[str, WorkerRow], scale: float, width: float) -> list[str]:
    """Name the rows that have room for a name, and return the labels."""
    names = names_in(list(rows), width)
    last = -LOWEST_ROW
    for number, row in enumerate(rows.values()):
        if row.middle * scale - last < LOWEST_ROW - 1e-6:
            names[number] = ""
        else:
            last = row.middle * scale
    panel.name_rows([row.middle for row in rows.values()], names)
    return names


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


def _title_of_several(names: Sequence[str], histories: Sequence[RunHistory]) -> str:
    """Return which run was fastest and which slowest, if that is known and worth a title."""
    ends = [history.end * history.facts.conditions.speed_up for history in histories]
    order = sorted(range(len(histories)), key=ends.__getitem__)
    fast = ends[order[0]]
    slow = ends[order[-1]]
    records = [record for each in histories for record in each.records.values()]
    times_unknown = any(record.evidence is Evidence.DELIVERIES for record in records)
    alike = TOTAL_TIME.is_noise(fast, slow)
    if times_unknown or not histories[order[0]].spans:
        return f"{len(histories)} runs on the same time axis"
    counts = [history.facts.counts for history in histories]
    incomplete = [name for name, count in zip(names, counts, strict=True) if count.done < count.total]
    if len(incomplete) == 1:
        return f"Not every task was finished with “{incomplete[0]}”"
    if incomplete:
        return f"{len(incomplete)} of the {len(histories)} runs didn't finish every task"
    if any(history.facts.once(has_programs) for history in histories):
        others = [history.facts for history in histories[1:]]
        if any(difference_in_work(histories[0].facts, other) for other in others):
            return "These runs didn't do the same work, so their times aren't comparable"
        if len({len(history.workers) for history in histories}) > 1:
            return "These runs had different numbers of workers"
    if alike:
        runs = "Both runs" if len(histories) == 2 else f"All {len(histories)} runs"
        return f"{runs} took about the same time"
    title = f"The run took {duration(fast)} with “{names[order[0]]}” and {duration(slow)} with “{names[order[-1]]}”"
    if len(fit(title, WIDTH - 3 * PAD, LARGE, bold=True)) > 2:
        return f"The {len(histories)} runs took between {duration(fast)} and {duration(slow)}"
    return title


def _key(histories: Iterable[RunHistory]) -> list[Style | Line2D]:
    """Return the entries of the key; styles that look the same share one. None if all tasks were simply done."""
    used, crashes = set(), []
    for each in histories:
        used |= styles_in(each)
        crashes += [crash_label(each, name, at) for name, at in each.crashes]
    found: dict[Style, list[str]] = {}
    for name, style in STYLES.items():
        if name in used and used != {"finished"}:
            found.setdefault(replace(style, label=""), []).append(style.label)
    entries: list[Style | Line2D] = [
        replace(style, label=" / ".join(labels)) for style, labels in found.items()
    ]
    if crashes:
        entries.append(Line2D([], [], label=" / ".join(sorted(set(crashes))), markersize=13, **CROSS))
    return entries
