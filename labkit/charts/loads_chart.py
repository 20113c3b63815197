"""``loads``: show each worker's load over time, as RabbitMQ's management API reported it.

Workers are identified by their connection names. A worker's load is the deliveries minus the acknowledgements in its
channels' ``message_stats``. RabbitMQ doesn't count rejections, so wherever a worker may have rejected a message, the
chart draws only as much as the slower ``messages_unacknowledged`` confirms. The queue's lane is the ``messages_ready``
of all the run's queues. Lesson 01 shows how to fetch these numbers.

Because the API lags, a task can briefly appear in two lanes or in none, and the title compares workers only if their
difference outlasted the lag. A speed-up magnifies it: at 1,000 times the speed, one second covers about 17 minutes.

A total is marked "≥" if a restart or a reconnect may have lost the latest counts. Runs saved by earlier releases have
less data, so more of their peaks have that mark. Where a comparison's lanes are too thin to label, "max" gives the
highest peak of any worker.
"""

from __future__ import annotations

from labkit.charts import loads_findings, loads_lanes, loads_text, loads_totals
from labkit.charts.chart import Chart, empty_chart
from labkit.charts.chart_input import ChartInput, Runs, chart_inputs, run_names, with_names
from labkit.charts.colours import ALARM
from labkit.charts.comparison_loads import comparison_loads
from labkit.charts.time_scale import TimeScale
from labkit.loads import Loads
from labkit.loads.series import LoadSeries
from labkit.results.comparison import Comparison

MAX_LANES = 20  # workers in a run whose load is drawn over time
TOO_MANY_WORKERS = f"There are more than {MAX_LANES} workers, so this chart shows only their totals."
NOT_SAMPLED = (
    "The management API was not sampled in this run. Start workers with lab.workers(…) or"
    " lab.program(…, consumers=QUEUE), or open lab.tap(loads=True) for programs that you start yourself."
)


def loads(runs: Runs | Comparison, *, compact: bool = False) -> Chart:
    """Draw each worker's load over time, next to its totals and below the number of ready messages.

    A worker's load is its number of unacknowledged messages. All numbers come from RabbitMQ's management API, which
    lags by up to two seconds, so a run should last at least five seconds. Periods without data are hatched, and a peak
    that may have been higher between two reports is marked with "≥".

    If the run is too short or the broker's statistics are too slow, the chart says so. If there is no data over time,
    or if there are more than 20 workers, it shows only the totals.

    Args:
        runs: A run, its ``loads``, a comparison, or a list or dictionary of runs to draw on the same axes.
        compact: If True, a chart of load over time is smaller and has no title.

    Raises:
        UsageError: If ``runs`` is anything else.

    Example:
        You would normally pass a run, as in ``charts.loads(run)``. This example uses made-up totals, so it doesn't
        need a broker.

        >>> from labkit import charts
        >>> from labkit.loads import Load, Loads
        >>> totals = Loads({"Ada": Load("Ada", delivered=9), "Ben": Load("Ben", delivered=3)})
        >>> chart = charts.loads(totals)
        >>> chart.title
        'Ada received 9 tasks and Ben received 3'
        >>> chart.savefig("loads.png")
    """
    if isinstance(runs, Comparison):
        return comparison_loads(runs, compact=compact)
    return _draw(chart_inputs(runs), compact)


def titled_loads(watched: Loads, title: str) -> Chart:
    """Draw the same chart as ``loads``, for a caller that knows more about what the title should say."""
    return _draw(chart_inputs(watched), False, title)


def _draw(given: list[ChartInput], compact: bool, title: str = "") -> Chart:
    series = [LoadSeries(run.loads, run.ledger.first_task_time()) for run in given]
    if not any(run.loads.final for run in given) and not any(map(loads_findings.is_drawable, series)):
        return empty_chart(title or "There is no load data to show", _why_empty(given))
    caveat = _caveat(given, series)
    is_crowded = any(len(run.workers) > MAX_LANES for run in series)
    if is_crowded:
        caveat = f"{TOO_MANY_WORKERS} {caveat}".rstrip()
    has_lanes = not is_crowded and any(map(loads_findings.is_drawable, series))
    chart = _titled_chart(given, series, compact) if has_lanes else loads_totals.titled_chart(given)
    if title:
        chart.titled(title)
    chart.caveat(TimeScale(run.facts for run in given).note)
    chart.caveat(caveat, ALARM)
    if not has_lanes:
        return chart.arrange(loads_totals.draw(chart, given))
    height = loads_lanes.draw(chart, given, series)
    return chart.arrange(height, height * loads_lanes.MIN_SCALE)


def _why_empty(runs: list[ChartInput]) -> str:
    problem = runs[0].loads.problem
    if not problem and not any(run.loads.samples for run in runs):
        return NOT_SAMPLED
    reason = problem or "No worker was connected while the lab was sampling."
    return f"The broker reported no counts for any worker. {reason}"


def _titled_chart(runs: list[ChartInput], series: list[LoadSeries], compact: bool) -> Chart:
    """Return a chart with the finding as its title, and with all its numbers in words."""
    descriptions = [
        f"{loads_findings.description(run, course)} {loads_text.sentence(run)}"
        for run, course in zip(runs, series, strict=True)
    ]
    if len(runs) == 1:
        return Chart(loads_findings.finding(runs[0], series[0]), descriptions[0], compact=compact)
    sentence = " ".join(with_names(runs, descriptions))
    return Chart(loads_findings.comparison(runs, series), sentence, compact=compact)


def _caveat(runs: list[ChartInput], series: list[LoadSeries]) -> str:
    """Return why the load over time is missing or unreliable, naming the runs if only some are affected."""
    caveats = [loads_findings.caveat(run, course) for run, course in zip(runs, series, strict=True)]
    if len(set(caveats)) == 1:
        return caveats[0]
    affected: dict[str, list[str]] = {}
    for name, caveat in zip(run_names(runs), caveats, strict=True):
        if caveat:
            affected.setdefault(caveat, []).append(name)
    return " ".join(f"{', '.join(names)}: {caveat}" for caveat, names in affected.items())
