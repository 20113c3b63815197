"""Draw each worker's load for several strategies: a column for each strategy, with a lane for each worker."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from matplotlib.artist import Artist
from matplotlib.lines import Line2D

from labkit.base.words import duration, listed, plural
from labkit.charts import loads_findings, loads_peaks, loads_text
from labkit.charts.chart import LABEL_GAP, Chart, Panel, Style
from labkit.charts.chart_input import ChartInput, value_range, with_names
from labkit.charts.colours import ALARM, BLUE, GREY, INK, OCHRE, ORANGE, PALE
from labkit.charts.comparison_frame import (
    FROM_API,
    FROM_WORKERS,
    TEXT_LINE,
    framed,
    inputs_of,
    missing_label,
    nothing_to_compare,
    one_line_footnote,
    time_scale,
    wrapped_names,
)
from labkit.charts.loads_lanes import BRIEF, BRIEF_FILL, LANE_FILL, NO_DATA, READY, has_brief_tasks, outline
from labkit.charts.text_metrics import FONT, SMALL, names_in, width_of
from labkit.charts.timeline_styles import CROSS
from labkit.loads.curve import Curve
from labkit.loads.series import LoadSeries
from labkit.results.comparison import Comparison
from labkit.results.phrases import one_line, quoted

HELD = Style("unacknowledged", ORANGE, edge=OCHRE)
QUEUED = Style("ready (own scale)", READY.colour, edge=READY.edge)
LAG = "The API's numbers change once per second and lag by up to 2 s{real_time}."
AUTOMATIC = "auto"
MIN_RUN = 3.5  # seconds; the API's lag hides half or more of a shorter run
MAX_IN_ROW = 5  # strategies side by side
MAX_NUMBERED_LANES = 17  # a full-size chart grows until this many lanes have room for a number each
EVEN_SPREAD = 0.1  # of a worker's fair share: counts that differ by no more are called even

# All in inches
LANE_HEIGHT = 0.62
MIN_LANES_HEIGHT = 1.1  # of one strategy, however many workers it has
NAME_WIDTH = 1.2
COLUMN_GAP = 0.3
TICK_GAP = 0.8
CONVERTED_TICK_GAP = 1.1  # for longer labels, such as "100 min"


class _Grid(NamedTuple):
    """A panel for each strategy, in which lane ``n`` from the top reaches from ``n`` down to ``n + 1``."""

    panels: list[Panel]
    lanes: list[str]

    @property
    def has_text(self) -> bool:
        """True if each lane has room for a line of text."""
        return self.panels[0].inches[1] / len(self.lanes) >= TEXT_LINE - 0.02


def comparison_loads(comparison: Comparison, *, compact: bool = False) -> Chart:
    """Draw how many unacknowledged tasks each worker held over time, as the management API reported it.

    If the API saw too little of the runs, the chart says so, and shows each worker's total instead.
    """
    runs = inputs_of(comparison)
    series = [LoadSeries(run.loads, run.ledger.first_task_time()) for run in runs]
    if not any(map(loads_findings.is_drawable, series)):
        return comparison_totals(comparison, compact=compact, caveat=_why_no_curves(runs, series))
    descriptions = map(loads_findings.description, runs, series)
    sentence = " ".join(with_names(runs, descriptions))
    chart = framed(comparison, _load_title(runs, series), sentence, FROM_API, compact)
    scale = time_scale(comparison)
    caveat = _load_caveat(runs, series, scale.real_time)
    chart.sentence = f"{chart.sentence} {caveat}".rstrip()
    _note_incomplete(chart, comparison)
    # A compact chart has room for only one note, unless the curves would mislead without a second one.
    if not compact or not comparison.verdict.incomplete or any(run.facts.outages for run in runs):
        chart.footnote(caveat or LAG.format(real_time=scale.real_time), ALARM if caveat else GREY)
    entries: list[Style | Artist] = [
        QUEUED,
        HELD,
        NO_DATA,
        Line2D([], [], linestyle="", label="number = peak"),
    ]
    if has_brief_tasks(series):
        entries.insert(2, replace(BRIEF, label="too brief"))
    if not compact and any(curve.gone_at for course in series for curve in course.workers.values()):
        entries.insert(-1, Line2D([], [], label="disconnected", markersize=11, **CROSS))
    chart.key(entries)
    workers = _workers(runs, [list(course.workers) for course in series])
    grid = _grid(chart, runs, ["queue", *workers], time_axis=True)
    end = max(course.duration for course in series)
    held_top = max(1, *(course.worker_peak for course in series))
    ready_top = max(1, *(course.ready.peak for course in series))
    peaks = [_peak_labels(course) for course in series]
    labels = [f"≥{max(held_top, ready_top):,}", *(label for row in peaks for label in row.values())]
    widest = max(labels, key=width_of)
    if not grid.has_text:
        widest = f"max {widest}"
    label_width = width_of(widest, bold=True) + LABEL_GAP
    tick_gap = TICK_GAP if scale.factor == 1 else CONVERTED_TICK_GAP
    for panel, course, peak_labels in zip(grid.panels, series, peaks, strict=True):
        width = panel.inches[0]
        panel.set_xlim(0, end * width / max(width - label_width, width / 2))
        panel.spines["bottom"].set_bounds(0, end)
        scale.set_ticks(panel, end, max(2, int(width / tick_gap)), zero="0")
        _draw_curve(panel, course.ready, 0, QUEUED, ready_top, end)
        panel.label(end, 0.55, loads_peaks.queue_label(course.ready))
        for lane, worker in enumerate(workers, start=1):
            if curve := course.workers.get(worker):
                _draw_curve(panel, curve, lane, HELD, held_top, end)
                if grid.has_text:
                    panel.label(end, lane + 0.55, peak_labels[worker], weight="bold")
        if not grid.has_text:
            is_automatic = set(peak_labels.values()) == {AUTOMATIC}
            label = AUTOMATIC if is_automatic else f"max {loads_peaks.label(course.real_worker_peak)}"
            panel.label(end, (1 + len(grid.lanes)) / 2, label, weight="bold")
    return chart


def _peak_labels(series: LoadSeries) -> dict[str, str]:
    """Return each worker's peak. With automatic acknowledgement, a zero would suggest that it got no tasks."""
    automatic = {load.worker for load in series.loads.final.values() if load.automatic}
    return {
        name: AUTOMATIC if name in automatic and not curve.peak else loads_peaks.label(curve.real_peak)
        for name, curve in series.workers.items()
    }


def comparison_totals(comparison: Comparison, *, compact: bool = False, caveat: str = "") -> Chart:
    """Draw how many tasks were delivered to each worker, by the management API's count if that is complete."""
    runs = inputs_of(comparison)
    incomplete = next(filter(None, map(loads_text.incomplete_counters, runs)), "")
    has_records = all(run.facts.workers for run in runs)
    from_api = all(run.loads.final for run in runs) and not (incomplete and has_records)
    counts = [_delivered(run, from_api) for run in runs]
    workers = _workers(runs, [list(by_worker) for by_worker in counts])
    if not workers:
        return nothing_to_compare()
    sentence = " ".join(with_names(runs, map(_totals_sentence, counts)))
    source = FROM_API if from_api else FROM_WORKERS
    title = incomplete if incomplete and from_api else _totals_title(runs, counts)
    chart = framed(comparison, title, sentence, source, compact)
    if incomplete:
        consequence = "they may be too low" if from_api else "they aren't used"
        chart.caveat(f"{incomplete}, so {consequence}.", ALARM)
    chart.caveat(caveat, ALARM)
    _note_incomplete(chart, comparison)
    chart.key([Style("tasks delivered to the worker, including redeliveries", BLUE)])
    grid = _grid(chart, runs, workers, time_axis=False)
    top = max([1, *(count or 0 for by_worker in counts for count in by_worker.values())])
    label_width = width_of(f"{top:,}" if grid.has_text else _highest_label(top)) + LABEL_GAP
    for panel, by_worker in zip(grid.panels, counts, strict=True):
        width = panel.inches[0]
        panel.set_xlim(0, top * width / max(width - label_width, width / 2))
        lanes = {lane + 0.5: by_worker[name] for lane, name in enumerate(workers) if name in by_worker}
        panel.barh(list(lanes), [count or 0 for count in lanes.values()], 0.72, facecolor=BLUE, linewidth=0)
        if grid.has_text:
            for middle, count in lanes.items():
                panel.label(count or 0, middle, "?" if count is None else f"{count:,}")
        else:
            highest = max((count or 0 for count in lanes.values()), default=0)
            panel.label(highest, len(workers) / 2, _highest_label(highest))
    return chart


def _highest_label(count: int) -> str:
    """Return the one label that stands for all workers if their lanes are too thin for a number each."""
    return f"max {count:,}"


def _totals_sentence(counts: dict[str, int | None]) -> str:
    """Return how many tasks each worker received in one run."""
    by_count: dict[int | None, list[str]] = {}
    for name, count in counts.items():
        by_count.setdefault(count, []).append(name)
    clauses = []
    for count, names in by_count.items():
        amount = "an unknown number of tasks" if count is None else plural(count, "task")
        each = " each" if count and len(names) > 1 else ""
        clauses.append(f"{listed(names)} received {amount}{each}")
    return f"{'; '.join(clauses) or 'There were no workers'}."


def _delivered(run: ChartInput, from_api: bool) -> dict[str, int | None]:
    """Return each worker's deliveries; None if the API never reported on that worker."""
    if from_api:
        loads = loads_text.loads_of(run)
        return {load.worker: None if loads_text.is_unknown(run, load) else load.delivered for load in loads}
    return {name: run.facts.deliveries_per_worker[name] for name in run.in_order(run.facts.workers)}


def _workers(runs: Sequence[ChartInput], names: Sequence[list[str]]) -> list[str]:
    """Return the workers of all runs, each once."""
    ordered = [run.in_order(workers) for run, workers in zip(runs, names, strict=True)]
    return list(dict.fromkeys(name for workers in ordered for name in workers))


def _grid(chart: Chart, runs: Sequence[ChartInput], lanes: list[str], time_axis: bool) -> _Grid:
    """Lay out the chart with an empty, named panel for each run."""
    rows = math.ceil(len(runs) / MAX_IN_ROW)
    columns = math.ceil(len(runs) / rows)
    panels = chart.panels(rows, columns)
    labels = names_in(lanes, NAME_WIDTH)
    width = (chart.get_figwidth() - max(map(width_of, labels)) - COLUMN_GAP) / columns - COLUMN_GAP
    headings = wrapped_names([run.name for run in runs], width + LABEL_GAP, bold=rows == 1)
    middles = [lane + 0.5 for lane in range(len(lanes))]
    for unused in panels[len(runs) :]:
        unused.remove()
    del panels[len(runs) :]
    for number, (panel, heading) in enumerate(zip(panels, headings, strict=True)):
        panel.set(ylim=(len(lanes), 0), xticks=[], yticks=[])
        weight = "bold" if rows == 1 else "normal"
        style: dict[str, Any] = {
            "fontsize": SMALL,
            "weight": weight,
            "color": INK,
            "family": FONT,
            "linespacing": 1.0,
        }
        panel.set_title(heading, loc="left", parse_math=False, pad=4, **style)
        panel.spines["left"].set(visible=not time_axis, color=GREY)
        panel.spines["bottom"].set_visible(time_axis)
        if number % columns == 0:
            panel.name_rows(middles, labels)
        if time_axis:
            # This tick reserves the line for the real ones.
            panel.set_xticks([0], ["0"])
            panel.tick_params(axis="x", pad=3, labelbottom=number // columns == rows - 1)
    min_height = min(MIN_LANES_HEIGHT, TEXT_LINE * len(lanes))
    if not chart.compact and len(lanes) * rows <= MAX_NUMBERED_LANES:
        min_height = TEXT_LINE * len(lanes)
    chart.arrange(LANE_HEIGHT * len(lanes) * rows, min_height * rows)
    grid = _Grid(panels, lanes)
    if not grid.has_text:
        step = math.ceil(TEXT_LINE * len(lanes) / panels[0].inches[1])
        for panel in panels[::columns]:
            panel.name_rows(middles[::step], labels[::step])
    return grid


def _draw_curve(panel: Panel, curve: Curve, lane: int, style: Style, top: int, end: float) -> None:
    baseline = lane + 1
    times, values = outline(curve.steps)
    heights = [baseline - LANE_FILL * value / top for value in values]
    panel.hlines(baseline, 0, end, PALE, linewidth=1, zorder=1)
    panel.fill_between(times, baseline, heights, facecolor=style.colour, linewidth=0)
    panel.plot(
        times, heights, color=style.edge, linewidth=1.6, clip_on=False, zorder=3, solid_capstyle="butt"
    )
    gaps = [(start, end - start) for start, end in curve.gaps]
    panel.broken_barh(gaps, (baseline - LANE_FILL, LANE_FILL), **{**NO_DATA.patch_style(), "linewidth": 0})
    brief = [(start, end - start) for start, end in curve.brief]
    panel.broken_barh(brief, (baseline - BRIEF_FILL, BRIEF_FILL), **{**BRIEF.patch_style(), "linewidth": 0})
    if curve.gone_at is not None:
        panel.plot(curve.gone_at, lane + 0.55, markersize=11, zorder=5, **CROSS)


def _load_title(runs: Sequence[ChartInput], series: Sequence[LoadSeries]) -> str:
    """Return how many tasks a single worker held. Runs in which the API saw none held (auto-ack) have no say."""
    if len(runs) == 1:
        return loads_findings.finding(runs[0], series[0])
    peaks = map(loads_findings.held_peak, runs, series)
    named = [(quoted(run.name), peak) for run, peak in zip(runs, peaks, strict=True)]
    return loads_peaks.of_runs(named, max_named=2)


def _totals_title(runs: Sequence[ChartInput], counts: Sequence[dict[str, int | None]]) -> str:
    """Return how unevenly the most uneven strategy spread the tasks."""
    known = [[count for count in by_worker.values() if count is not None] for by_worker in counts]
    candidates = [(run, numbers) for run, numbers in zip(runs, known, strict=True) if any(numbers)]
    if not candidates:
        return "RabbitMQ reported no deliveries"
    if all(sum(numbers) == 1 for _, numbers in candidates):
        return "Only 1 task was delivered" + (" with each strategy" if len(candidates) > 1 else "")
    if all(len(numbers) == 1 for _, numbers in candidates):
        return f"A single worker received {value_range([numbers[0] for _, numbers in candidates])} tasks"
    run, numbers = max(candidates, key=lambda pair: _spread(pair[1]))
    if _spread(numbers) <= EVEN_SPREAD or max(numbers) - min(numbers) <= 1:
        return "The tasks were spread about evenly" + (" with every strategy" if len(runs) > 1 else "")
    if max(numbers) == sum(numbers):
        return f"With {quoted(run.name)}, one worker received all {plural(max(numbers), 'task')}"
    title = f"With {quoted(run.name)}, workers received {value_range(numbers)} tasks each"
    # The strategy alone may not be to blame.
    faults = [fault.event for fault in run.facts.faults]
    if len(faults) > 1:
        return f"{title}, in a run with {len(faults)} faults"
    return f"{title}, in a run in which {faults[0]}" if faults else title


def _note_incomplete(chart: Chart, comparison: Comparison) -> None:
    """Say which runs are missing tasks, because their load can look as good as any other's."""
    runs = [f"{one_line(result.name)} ({missing_label(result)})" for result in comparison.verdict.incomplete]
    if runs:
        note = f"Incomplete: {'; '.join(runs)}."
        summary = f"{plural(len(runs), 'strategy', 'strategies')} didn't finish every task; see the verdict."
        one_line_footnote(chart, note, summary, ALARM)
        chart.sentence += f" {note}"


def _spread(counts: Sequence[int]) -> float:
    """Return the difference between the largest and the smallest count, as a share of their mean."""
    return (max(counts) - min(counts)) * len(counts) / sum(counts)


def _why_no_curves(runs: Sequence[ChartInput], series: Sequence[LoadSeries]) -> str:
    if not any(run.loads.samples for run in runs):
        return "The management API wasn't sampled, so this chart shows totals, not the load over time."
    if any(run.loads.problem for run in runs):
        return "The management API stopped responding, so this chart shows totals, not the load over time."
    if any(course.slow_statistics for course in series):
        return "This broker refreshes its statistics only every 5 s, so this chart shows totals."
    longest = max(course.duration for course in series)
    if longest >= loads_findings.MIN_RUN:
        return "The management API had too little data on the workers, so this chart shows totals."
    return "The runs were too short for the API's one-second statistics, so this chart shows totals."


def _load_caveat(runs: Sequence[ChartInput], series: Sequence[LoadSeries], real_time: str) -> str:
    """Return why some of the curves show little; "" if the API could follow every run."""
    if any(run.facts.outages for run in runs):
        return "The API's data is incomplete, because the broker was down for part of the time."
    if any(run.facts.reconnected for run in runs):
        return "The API's data is incomplete around the time when a worker reconnected."
    if any(run.loads.problem for run in runs):
        return "The management API stopped responding before the runs ended."
    if any(course.slow_statistics for course in series):
        return "This broker refreshes its statistics only every 5 s, so short peaks are missed."
    lengths = [
        run.facts.times.total or course.duration
        for run, course in zip(runs, series, strict=True)
        if not loads_findings.is_drawable(course)
        or not all(curve.peak_is_known for curve in course.workers.values())
    ]
    if (shortest := min(lengths, default=MIN_RUN)) < MIN_RUN:
        return f"A run of {duration(shortest)}{real_time} is too short for the API's one-second statistics."
    return ""
