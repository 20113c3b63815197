"""Draw each worker's totals in a comparison: the tasks that it finished, or the deliveries that it received."""

from collections.abc import Sequence
from functools import partial

from labkit.charts.drawing.chart import Chart
from labkit.charts.drawing.chart_input import ChartInput, with_names
from labkit.charts.drawing.colours import ALARM
from labkit.charts.drawing.comparison_frame import (
    FROM_API,
    FROM_WORKERS,
    framed,
    inputs_of,
    missing_label,
    nothing_to_compare,
)
from labkit.charts.drawing.target import Surface, Target, render
from labkit.charts.worker_loads import loads_findings, loads_text, loads_totals
from labkit.charts.worker_loads.worker_totals import WorkerTotals, totals_sentence
from labkit.charts.worker_loads.worker_totals_bars import draw_bars
from labkit.loads.series import LoadSeries
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import one_line


def comparison_totals(comparison: Comparison, *, compact: bool = False) -> Chart:
    """Draw how many tasks each worker finished, which are the numbers in the table's row "Tasks per worker"."""
    chart: Chart = render(partial(_draw_finished, comparison), compact=compact)
    return chart


def _draw_finished(comparison: Comparison, target: Target) -> Surface:
    runs = inputs_of(comparison)
    if not any(run.facts.workers for run in runs):
        # Without a record, only the API's deliveries are known.
        return draw_totals(comparison, "", target)
    totals = [_finished(run) for run in runs]
    verb = "acknowledged" if all(run.facts.done_word == "acknowledged" for run in runs) else "finished"
    sentence = _description(comparison, totals, verb)
    chart = framed(comparison, "Tasks per worker", sentence, FROM_WORKERS, target)
    heading = f"Tasks {verb} by each worker"
    if any(result.done_twice for result in comparison):
        heading += ", including duplicates"
    elif len({task.cost for task in runs[0].facts.tasks}) > 1:
        # Equal counts would pass for equal work.
        heading += " (tasks differ in size)"
    return draw_bars(chart, comparison, totals, heading)


def draw_totals(comparison: Comparison, caveat: str, target: Target) -> Surface:
    """Draw the deliveries to each worker, by the management API's count if that is complete."""
    runs = inputs_of(comparison)
    incomplete = next(filter(None, map(loads_text.incomplete_counters, runs)), "")
    has_records = all(run.facts.workers for run in runs)
    from_api = all(run.loads.final for run in runs) and not (incomplete and has_records)
    totals = [_delivered(run, from_api) for run in runs]
    if not any(team.counts for team in totals):
        return nothing_to_compare(target)
    sentence = _description(comparison, totals, "received")
    chart = framed(
        comparison, loads_totals.PLAIN_TITLE, sentence, FROM_API if from_api else FROM_WORKERS, target
    )
    if incomplete:
        consequence = "some totals are unknown" if from_api else "they aren't used"
        chart.caveat(f"{incomplete}, so {consequence}.", ALARM)
    chart.caveat(caveat, ALARM)
    return draw_bars(chart, comparison, totals, "Deliveries to each worker, including redeliveries")


def _finished(run: ChartInput) -> WorkerTotals:
    counts = run.facts.tasks_per_worker
    return WorkerTotals(run, {name: counts[name] for name in run.in_order(counts)})


def _delivered(run: ChartInput, from_api: bool) -> WorkerTotals:
    """Return each worker's deliveries; None if the API doesn't have that worker's exact total."""
    counts: dict[str, int | None] = {}
    if from_api:
        for load in loads_text.loads_of(run):
            is_inexact = loads_text.is_unknown(run, load) or loads_text.is_lower_bound(run, load)
            counts[load.worker] = None if is_inexact else load.delivered
    else:
        for name in run.in_order(run.facts.workers):
            counts[name] = run.facts.deliveries_per_worker[name]
    return WorkerTotals(run, counts)


def _description(comparison: Comparison, totals: Sequence[WorkerTotals], verb: str) -> str:
    """Return every count, and which runs are missing tasks."""
    runs = [team.run for team in totals]
    sentences = with_names(runs, [totals_sentence(team, verb) for team in totals])
    missing = [
        f"{one_line(result.name)} ({missing_label(result)})" for result in comparison.verdict.incomplete
    ]
    if missing:
        sentences.append(f"Incomplete: {'; '.join(missing)}.")
    return " ".join(sentences)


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
