"""``loads``: show each worker's load over time, as RabbitMQ's management API reported it.

``loads.rows`` chooses the rows, ``loads_scale`` gives them their heights, ``loads_content`` names them,
``loads_panel`` draws one run, and ``loads_figure`` puts the panels side by side.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeVar, overload

import numpy
from matplotlib.axes import Axes

from labkit.base.words import plural
from labkit.charts import loads_findings, loads_text, loads_totals
from labkit.charts.chart import COMPACT_MAX_HEIGHT, COMPACT_WIDTH, Chart, empty_chart
from labkit.charts.chart_input import ChartInput, Runs, chart_inputs, run_names, with_names
from labkit.charts.colours import ALARM
from labkit.charts.comparison_frame import COMPACT_SIZE, inputs_of, missing_label
from labkit.charts.comparison_totals import comparison_totals, why_no_curves
from labkit.charts.loads_figure import LoadChart, draw_on
from labkit.charts.time_scale import TimeScale
from labkit.errors import UsageError
from labkit.loads import Loads
from labkit.loads.series import LoadSeries
from labkit.results.comparison import Comparison
from labkit.results.phrases import one_line

_Axes = TypeVar("_Axes", bound=Axes | Iterable[Axes])

NOT_SAMPLED = (
    "The management API was not sampled in this run. Start workers with lab.workers(…) or"
    " lab.program(…, consumers=QUEUE), or open lab.tap(loads=True) for programs that you start yourself."
)


@overload
def loads(runs: Runs | Comparison, *, compact: bool = False, ax: None = None) -> Chart: ...
@overload
def loads(runs: Runs | Comparison, *, compact: bool = False, ax: _Axes) -> _Axes: ...
def loads(runs: Runs | Comparison, *, compact: bool = False, ax: _Axes | None = None) -> Chart | _Axes:
    """Draw each worker's load over time, in a row of its own below the shared queue. Runs appear side by side.

    A worker's load is its unacknowledged messages, plus the ready messages in any queue that delivers to it alone. All
    numbers come from RabbitMQ's management API, which lags by up to two seconds, so a run should last at least five
    seconds. Periods without data are hatched. If the workers don't all fit, the most loaded ones get a row, and one
    more row adds up the rest.

    If there is no data over time, the chart says why, and shows the totals instead.

    Args:
        runs: A run, its ``loads``, a comparison, or a list or dictionary of runs to draw on the same scale.
        compact: If True, a chart of load over time is smaller and has no title.
        ax: The matplotlib axes to draw on, in your own style. For several runs, pass one for each.

    Returns:
        The chart, or ``ax`` if you passed it.

    Raises:
        UsageError: If ``runs`` is anything else, or if ``ax`` doesn't have axes for each run.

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
    given = inputs_of(runs) if isinstance(runs, Comparison) else chart_inputs(runs)
    series = [LoadSeries(run.loads, run.ledger.first_task_time()) for run in given]
    if ax is not None:
        draw_on(_axes_for(ax, len(given)), given, series, _headings(runs, given))
        return ax
    if not any(map(loads_findings.is_drawable, series)):
        if isinstance(runs, Comparison):
            return comparison_totals(runs, compact=compact, caveat=why_no_curves(given, series))
        return _totals(given, series)
    sentence = _description(given, series)
    size = (COMPACT_WIDTH, COMPACT_MAX_HEIGHT)
    if isinstance(runs, Comparison):
        sentence += f" Workload: {runs.title}."
        for result in runs.verdict.incomplete:
            sentence += f" “{one_line(result.name)}” is incomplete: {missing_label(result)}."
        size = COMPACT_SIZE
    chart = LoadChart(_title(given, series), sentence, compact=compact, compact_size=size)
    return chart.fill(given, series, _headings(runs, given))


def titled_loads(watched: Loads, title: str) -> Chart:
    """Draw the same chart as ``loads``, for a caller that knows more about what the title should say."""
    given = chart_inputs(watched)
    series = [LoadSeries(watched)]
    if not loads_findings.is_drawable(series[0]):
        return _totals(given, series, title)
    return LoadChart(title, _description(given, series)).fill(given, series, [""])


def _axes_for(ax: object, runs: int) -> list[Axes]:
    axes = list(numpy.asarray(ax, dtype=object).flat)
    advice = f"Create them with: figure, ax = plt.subplots({f'ncols={runs}' if runs > 1 else ''})"
    if not all(isinstance(each, Axes) for each in axes):
        raise UsageError(f"ax must be matplotlib axes, not {type(ax).__name__}.", do=advice, field="ax")
    if len(axes) != runs or not runs:
        what = f"ax needs one set of axes for each run, but it has {len(axes)} for {plural(runs, 'run')}."
        raise UsageError(what, do=advice, field="ax")
    return axes


def _headings(runs: Runs | Comparison, given: list[ChartInput]) -> list[str]:
    """Return each panel's heading. A run that is missing tasks says so, because its load can look as good as any."""
    if not isinstance(runs, Comparison):
        return [one_line(name) for name in run_names(given)] if len(given) > 1 else [""]
    missing = {result.name: f" ({missing_label(result)})" for result in runs.verdict.incomplete}
    return [one_line(result.name) + missing.get(result.name, "") for result in runs]


def _totals(given: list[ChartInput], series: list[LoadSeries], title: str = "") -> Chart:
    """Return the chart for runs without data over time."""
    if not any(run.loads.final for run in given):
        return empty_chart(title or "There is no load data to show", _why_empty(given))
    chart = loads_totals.titled_chart(given)
    if title:
        chart.titled(title)
    chart.caveat(TimeScale(run.facts for run in given).note)
    chart.caveat(_caveat(given, series), ALARM)
    return chart.arrange(loads_totals.draw(chart, given))


def _why_empty(runs: list[ChartInput]) -> str:
    problem = runs[0].loads.problem
    if not problem and not any(run.loads.samples for run in runs):
        return NOT_SAMPLED
    reason = problem or "No worker was connected while the lab was sampling."
    return f"The broker reported no counts for any worker. {reason}"


def _title(runs: list[ChartInput], series: list[LoadSeries]) -> str:
    if len(runs) == 1:
        return loads_findings.finding(runs[0], series[0])
    return loads_findings.comparison(runs, series)


def _description(runs: list[ChartInput], series: list[LoadSeries]) -> str:
    """Return all the chart's numbers in words, followed by the caveats."""
    sentences = [
        f"{loads_findings.description(run, course)} {loads_text.sentence(run)}"
        for run, course in zip(runs, series, strict=True)
    ]
    if len(runs) > 1:
        sentences = with_names(runs, sentences)
    sentences += [TimeScale(run.facts for run in runs).note, _caveat(runs, series)]
    return " ".join(filter(None, sentences))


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
