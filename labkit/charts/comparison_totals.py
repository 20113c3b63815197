"""Draw how many tasks each worker received: a column for each strategy, with a lane for each worker."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from labkit.base.words import listed, plural
from labkit.charts import loads_findings, loads_text
from labkit.charts.chart import LABEL_GAP, Chart, Panel, Style
from labkit.charts.chart_input import ChartInput, value_range, with_names, worker_names
from labkit.charts.colours import ALARM, NEUTRAL
from labkit.charts.comparison_frame import (
    FROM_API,
    FROM_WORKERS,
    TEXT_LINE,
    framed,
    inputs_of,
    missing_label,
    nothing_to_compare,
    one_line_footnote,
    wrapped_names,
)
from labkit.charts.target import Surface, Target, render
from labkit.charts.text_metrics import names_in, width_of
from labkit.loads.series import LoadSeries
from labkit.results.comparison import Comparison
from labkit.results.cost import scaler_interruptions
from labkit.results.phrases import one_line, quoted

MAX_IN_ROW = 5  # strategies side by side
MAX_NUMBERED_LANES = 17  # a full-size chart grows until this many lanes have room for a number each
EVEN_SPREAD = 0.1  # of a worker's fair share: counts that differ by no more are called even

# All in inches
LANE_HEIGHT = 0.62
MIN_LANES_HEIGHT = 1.1  # of one strategy, however many workers it has
NAME_WIDTH = 1.2
COLUMN_GAP = 0.3


class _Grid(NamedTuple):
    """A panel for each strategy, in which lane ``n`` from the top reaches from ``n`` down to ``n + 1``."""

    panels: list[Panel]
    lanes: list[str]

    @property
    def has_text(self) -> bool:
        """True if each lane has room for a line of text."""
        return self.panels[0].inches[1] / len(self.lanes) >= TEXT_LINE - 0.02


def comparison_totals(comparison: Comparison, *, compact: bool = False) -> Chart:
    """Draw how many tasks were delivered to each worker, by the management API's count if that is complete."""
    chart: Chart = render(partial(draw_totals, comparison, ""), compact=compact)
    return chart


def draw_totals(comparison: Comparison, caveat: str, target: Target) -> Surface:
    """Draw the chart of ``comparison_totals``."""
    runs = inputs_of(comparison)
    incomplete = next(filter(None, map(loads_text.incomplete_counters, runs)), "")
    has_records = all(run.facts.workers for run in runs)
    from_api = all(run.loads.final for run in runs) and not (incomplete and has_records)
    counts = [_delivered(run, from_api) for run in runs]
    workers = worker_names(runs, counts)
    if not workers:
        return nothing_to_compare(target)
    sentence = " ".join(with_names(runs, map(_totals_sentence, counts)))
    source = FROM_API if from_api else FROM_WORKERS
    title = incomplete if incomplete and from_api else _totals_title(runs, counts)
    chart = framed(comparison, title, sentence, source, target)
    if incomplete:
        consequence = "some totals are unknown" if from_api else "they aren't used"
        chart.caveat(f"{incomplete}, so {consequence}.", ALARM)
    chart.caveat(caveat, ALARM)
    _note_incomplete(chart, comparison)
    chart.key([Style("tasks delivered to the worker, including redeliveries", NEUTRAL)])
    grid = _grid(chart, runs, workers)
    top = max([1, *(count or 0 for by_worker in counts for count in by_worker.values())])
    label_width = width_of(f"{top:,}" if grid.has_text else _highest_label(top)) + LABEL_GAP
    for panel, by_worker in zip(grid.panels, counts, strict=True):
        width = panel.inches[0]
        panel.set_xlim(0, top * width / max(width - label_width, width / 2))
        lanes = {lane + 0.5: by_worker[name] for lane, name in enumerate(workers) if name in by_worker}
        panel.barh(
            list(lanes), [count or 0 for count in lanes.values()], 0.72, facecolor=NEUTRAL, linewidth=0
        )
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
    """Return each worker's deliveries; None if the API doesn't have that worker's exact total."""
    if from_api:
        counts = {}
        for load in loads_text.loads_of(run):
            is_inexact = loads_text.is_unknown(run, load) or loads_text.is_lower_bound(run, load)
            counts[load.worker] = None if is_inexact else load.delivered
        return counts
    return {name: run.facts.deliveries_per_worker[name] for name in run.in_order(run.facts.workers)}


def _grid(chart: Chart, runs: Sequence[ChartInput], lanes: list[str]) -> _Grid:
    """Lay out the chart with an empty, named panel for each run."""
    rows = math.ceil(len(runs) / MAX_IN_ROW)
    columns = math.ceil(len(runs) / rows)
    panels = chart.panels(rows, columns)
    labels = names_in(lanes, NAME_WIDTH)
    width = (chart.width - max(map(width_of, labels)) - COLUMN_GAP) / columns - COLUMN_GAP
    headings = wrapped_names([run.name for run in runs], width + LABEL_GAP, bold=rows == 1)
    middles = [lane + 0.5 for lane in range(len(lanes))]
    for unused in panels[len(runs) :]:
        unused.remove()
    del panels[len(runs) :]
    for number, (panel, heading) in enumerate(zip(panels, headings, strict=True)):
        panel.set(ylim=(len(lanes), 0), xticks=[], yticks=[])
        weight = "bold" if rows == 1 else "normal"
        panel.set_title(heading, loc="left", pad=4, **chart.look.text_style(weight=weight, linespacing=1.0))
        panel.frame("left")
        if number % columns == 0:
            panel.name_rows(middles, labels)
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


def _totals_title(runs: Sequence[ChartInput], counts: Sequence[dict[str, int | None]]) -> str:
    """Return how unevenly the most uneven strategy spread the tasks."""
    known = [[count for count in by_worker.values() if count is not None] for by_worker in counts]
    candidates = [(run, numbers) for run, numbers in zip(runs, known, strict=True) if any(numbers)]
    if not candidates:
        return "RabbitMQ reported no deliveries"
    # Such deliveries would pass for shared work.
    flapping = max(runs, key=lambda run: len(run.facts.once(scaler_interruptions)))
    if interrupted := len(flapping.facts.once(scaler_interruptions)):
        deliveries = plural(sum(flapping.facts.deliveries_per_worker.values()), "delivery", "deliveries")
        return f"With {quoted(flapping.name)}, the scaler interrupted {interrupted:,} of {deliveries}"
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


def why_no_curves(runs: Sequence[ChartInput], series: Sequence[LoadSeries]) -> str:
    """Return why this chart has to stand in for the load over time."""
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
