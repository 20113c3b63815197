"""``loads``: show each worker's load over time, as RabbitMQ's management API reported it.

``loads.rows`` chooses the rows, ``loads_scale`` gives them their heights, ``loads_content`` names them,
``loads_panel`` draws one run, and ``loads_figure`` puts the panels side by side.
"""

from __future__ import annotations

from functools import partial
from typing import overload

from labkit.charts import loads_findings, loads_text, loads_totals
from labkit.charts.caller_axes import CallerAxes
from labkit.charts.chart import COMPACT_MAX_HEIGHT, COMPACT_WIDTH, Chart, Size
from labkit.charts.chart_input import ChartInput, Runs, chart_inputs, run_names, with_names
from labkit.charts.colours import ALARM
from labkit.charts.comparison_frame import COMPACT_SIZE, headings_of, inputs_of, missing_label
from labkit.charts.comparison_totals import draw_totals, why_no_curves
from labkit.charts.loads_figure import LoadChart, draw_on
from labkit.charts.loads_team import series_of
from labkit.charts.look import own_style
from labkit.charts.target import AnyAxes, Surface, Target, render
from labkit.charts.time_scale import TimeScale
from labkit.loads import Loads
from labkit.loads.series import LoadSeries
from labkit.results.circumstances import label_caveats, label_warning
from labkit.results.comparison import Comparison
from labkit.results.phrases import one_line

NOT_SAMPLED = (
    "The management API was not sampled in this run. Start workers with lab.workers(…) or"
    " lab.program(…, consumers=QUEUE), or open lab.tap(loads=True) for programs that you start yourself."
)


@overload
def loads(
    runs: Runs | Comparison,
    *,
    compact: bool = False,
    ax: None = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> Chart: ...
@overload
def loads(
    runs: Runs | Comparison, *, compact: bool = False, ax: AnyAxes, title: str | None = None
) -> AnyAxes: ...
def loads(
    runs: Runs | Comparison,
    *,
    compact: bool = False,
    ax: object = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> object:
    """Draw each worker's load over time, in a row of its own below the shared queue. Runs appear side by side.

    A worker's load is its unacknowledged messages, plus the ready messages in any queue that delivers to it alone. All
    numbers come from RabbitMQ's management API, which lags by up to two seconds, so a run should last at least five
    seconds. Periods without data are hatched. If the workers don't all fit, the most loaded ones get a row, and one
    more row adds up the rest.

    If a run had a scaler, the chart also shows how many workers were running, when each of them was, and which tasks
    were interrupted. Those marks come from the lab's own record.

    If there is no data over time, the chart says why, and shows the totals instead.

    Args:
        runs: A run, its ``loads``, a comparison, or a list or dictionary of runs to draw on the same scale.
        compact: If True, a chart of load over time is smaller and has no title.
        ax: The matplotlib axes to draw on, in your own style. For several runs, pass one for each.
        title: Your own title, or "" for none.
        figsize: The chart's width and height, in inches.

    Returns:
        The chart, or ``ax`` if you passed it.

    Raises:
        UsageError: If an argument is invalid, or if you pass both ``ax`` and ``figsize``.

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
    given = inputs_of(runs)
    return render(
        partial(_draw, runs, given), runs=len(given), compact=compact, ax=ax, title=title, figsize=figsize
    )


def _draw(runs: Runs | Comparison, given: list[ChartInput], target: Target) -> Surface:
    series = [series_of(run) for run in given]
    is_drawable = any(map(loads_findings.is_drawable, series))
    if target.axes and (is_drawable or any(run.loads.final for run in given)):
        surface = CallerAxes(target.axes, target.format.title)
        surface.caveat(TimeScale(run.facts for run in given).note)
        surface.caveat(_caveat(given, series))
        return draw_on(surface, given, series, headings_of(runs, given))
    if not is_drawable:
        if isinstance(runs, Comparison) and not target.axes:
            return draw_totals(runs, why_no_curves(given, series), target)
        return _totals(given, series, target)
    sentence = _description(given, series)
    title = _title(given, series)
    size = (COMPACT_WIDTH, COMPACT_MAX_HEIGHT)
    if isinstance(runs, Comparison):
        title = f"{label_warning(runs.results)} {title}".lstrip()
        sentence = " ".join([*label_caveats(runs.results), sentence, f"Workload: {runs.title}."])
        for result in runs.verdict.incomplete:
            sentence += f" “{one_line(result.name)}” is incomplete: {missing_label(result)}."
        size = COMPACT_SIZE
    chart = LoadChart(title, sentence, compact=target.compact, compact_size=size, format=target.format)
    return chart.fill(given, series, headings_of(runs, given))


@own_style()
def titled_loads(watched: Loads, title: str) -> Chart:
    """Draw the same chart as ``loads``, for a caller that knows more about what the title should say."""
    given = chart_inputs(watched)
    series = [LoadSeries(watched)]
    if not loads_findings.is_drawable(series[0]):
        chart: Chart = render(partial(_totals, given, series, title=title))
        return chart
    return LoadChart(title, _description(given, series)).fill(given, series, [""])


def _totals(given: list[ChartInput], series: list[LoadSeries], target: Target, title: str = "") -> Surface:
    """Return the chart for runs without data over time."""
    if not any(run.loads.final for run in given):
        return target.empty(title or "There is no load data to show", _why_empty(given))
    chart = loads_totals.titled_chart(given, target.format)
    if title:
        chart.titled(title)
    chart.caveat(TimeScale(run.facts for run in given).note)
    chart.caveat(_caveat(given, series), ALARM)
    height = loads_totals.draw(chart, given)
    return chart.arrange(height, 0.7 * height if target.format.figsize else None)


def _why_empty(runs: list[ChartInput]) -> str:
    if all(run.facts.conditions.simulated for run in runs):
        return "A simulated run has no management API to sample. Use charts.timeline to see its tasks."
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
