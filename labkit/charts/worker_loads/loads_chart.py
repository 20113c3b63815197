"""``loads``: show each worker's load over time, as RabbitMQ's management API reported it.

``loads_content`` chooses the rows, ``loads_areas`` or ``loads_heatmap`` draws them, and ``loads_figure`` puts the
panels side by side. The title of a single run comes from ``loads_findings``.
"""

from functools import partial
from typing import Literal, overload

from labkit.base import checks
from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.caption import caption_lines, setup_of
from labkit.charts.drawing.chart import COMPACT_MAX_HEIGHT, COMPACT_WIDTH, PAD, Chart, Size
from labkit.charts.drawing.chart_input import ChartInput, Runs, chart_inputs, run_names, with_names
from labkit.charts.drawing.colours import ALARM
from labkit.charts.drawing.comparison_frame import COMPACT_SIZE, headings_of, inputs_of, missing_label
from labkit.charts.drawing.look import own_style
from labkit.charts.drawing.target import AnyAxes, Surface, Target, render
from labkit.charts.drawing.text_metrics import shorten
from labkit.charts.drawing.time_scale import TimeScale
from labkit.charts.worker_loads import loads_findings, loads_text, loads_totals
from labkit.charts.worker_loads.comparison_totals import draw_totals, why_no_curves
from labkit.charts.worker_loads.loads_content import Content
from labkit.charts.worker_loads.loads_figure import FORMS, LoadChart, draw_on
from labkit.charts.worker_loads.loads_run import RunLoads
from labkit.loads import Loads
from labkit.loads.series import LoadSeries
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import one_line
from labkit.results.verdict_wording.circumstances import about_text, label_caveats, label_warning

_Style = Literal["areas", "heatmap"]

PLAIN_TITLE = "Load per worker"
WORKLOAD_WIDTH = 4.2  # inches
NOT_SAMPLED = (
    "The management API was not sampled in this run. Start workers with lab.workers(…) or"
    " lab.program(…, consumers=QUEUE), or open lab.tap(loads=True) for programs that you start yourself."
)


@overload
def loads(
    runs: Runs | Comparison,
    *,
    style: _Style | None = None,
    compact: bool = False,
    ax: None = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> Chart: ...
@overload
def loads(
    runs: Runs | Comparison,
    *,
    style: _Style | None = None,
    compact: bool = False,
    ax: AnyAxes,
    title: str | None = None,
) -> AnyAxes: ...
def loads(
    runs: Runs | Comparison,
    *,
    style: _Style | None = None,
    compact: bool = False,
    ax: object = None,
    title: str | None = None,
    figsize: Size | None = None,
) -> object:
    """Draw each worker's load over time, in a row of its own below the shared queue. Runs appear side by side.

    A worker's load is its unacknowledged messages, plus the ready messages in any queue that it has to itself. The
    loads come from RabbitMQ's management API, which lags by up to two seconds, so a run should last at least five
    seconds. Periods without data are hatched.

    A small team's loads are areas. With more workers or runs, or a queue that would flatten the areas, the chart is a
    heat map with one color scale. In a chart of several runs, a worker that received a task between two reports has a
    load of at least 1, even if both reports found it empty. RabbitMQ sees no load with automatic acknowledgement, so in
    a chart of one run, an outline shows what such a worker really held, if the lab saw its work.

    If a run had a scaler, the chart also shows when each worker was running, and which tasks were interrupted. That
    comes from the lab's own record, as do the outlines, the crashes and the end of each run. A run that lasted far
    longer than the others is cut off, with an arrowhead and its full length.

    If there is no data over time, the chart says why, and shows the totals instead.

    Args:
        runs: A run, its ``loads``, a comparison, or a list or dictionary of runs to draw on the same scale.
        style: "areas" or "heatmap", to choose the form yourself.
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
    if style is not None:
        checks.one_of("style", style, FORMS)
    inputs = inputs_of(runs)
    given = [RunLoads(run, is_compared=len(inputs) > 1) for run in inputs]
    draw = partial(_draw, runs, given, style)
    return render(draw, runs=len(given), compact=compact, ax=ax, title=title, figsize=figsize)


def _draw(runs: Runs | Comparison, given: list[RunLoads], style: str | None, target: Target) -> Surface:
    inputs = [run.run for run in given]
    is_drawable = any(loads_findings.is_drawable(run.series) for run in given)
    if target.axes and (is_drawable or any(run.loads.final for run in inputs)):
        surface = CallerAxes(target.axes, target.format.title)
        surface.caveat(TimeScale(run.facts for run in given).note)
        surface.caveat(_caveat(given))
        return draw_on(surface, Content(given), headings_of(runs, inputs), style)
    if not is_drawable:
        if isinstance(runs, Comparison) and not target.axes:
            return draw_totals(runs, why_no_curves(inputs, [run.series for run in given]), target)
        return _totals(given, target)
    sentence = _description(given)
    title = loads_findings.finding(given[0]) if len(given) == 1 else PLAIN_TITLE
    size = (COMPACT_WIDTH, COMPACT_MAX_HEIGHT)
    workload = ""
    warning = ""
    if isinstance(runs, Comparison):
        warning = label_warning(runs.results)
        sentence = " ".join([*label_caveats(runs.results), sentence, f"Workload: {runs.title}."])
        for result in runs.verdict.incomplete:
            sentence += f" “{one_line(result.name)}” is incomplete: {missing_label(result)}."
        size = COMPACT_SIZE
        workload = shorten(about_text(runs.results, "title"), WORKLOAD_WIDTH)
    chart = LoadChart(title, sentence, compact=target.compact, compact_size=size, format=target.format)
    return chart.fill(
        Content(given),
        headings_of(runs, inputs),
        style=style,
        workload=workload,
        warning=warning,
    )


@own_style()
def titled_loads(watched: Loads, title: str) -> Chart:
    """Draw the same chart as ``loads``, for a caller that knows more about what the title should say."""
    given = [RunLoads(chart_inputs(watched)[0], LoadSeries(watched))]
    if not loads_findings.is_drawable(given[0].series):
        chart: Chart = render(partial(_totals, given, title=title))
        return chart
    return LoadChart(title, _description(given)).fill(Content(given), [""])


def _totals(given: list[RunLoads], target: Target, title: str = "") -> Surface:
    """Return the chart for runs without data over time."""
    inputs = [run.run for run in given]
    if not any(run.loads.final for run in inputs):
        return target.empty(title or "There is no load data to show", _why_empty(inputs))
    chart = loads_totals.titled_chart(inputs, target.format)
    if title:
        chart.titled(title)
    caption = [*setup_of([run.facts for run in given]), "Source: management API"]
    for line in reversed(caption_lines(caption, chart.width - 3 * PAD)):
        chart.footnote(line)
    chart.caveat(TimeScale(run.facts for run in given).note)
    chart.caveat(_caveat(given), ALARM)
    height = loads_totals.draw(chart, inputs)
    return chart.arrange(height, 0.7 * height if target.format.figsize else None)


def _why_empty(runs: list[ChartInput]) -> str:
    if all(run.facts.conditions.simulated for run in runs):
        return "A simulated run has no management API to sample. Use charts.timeline to see its tasks."
    problem = runs[0].loads.problem
    if not problem and not any(run.loads.samples for run in runs):
        return NOT_SAMPLED
    reason = problem or "No worker was connected while the lab was sampling."
    return f"The broker reported no counts for any worker. {reason}"


def _description(runs: list[RunLoads]) -> str:
    """Return all the chart's numbers in words, followed by the caveats."""
    sentences = [f"{loads_findings.description(run)} {loads_text.sentence(run.run)}" for run in runs]
    if len(runs) > 1:
        sentences = with_names([run.run for run in runs], sentences)
    sentences += [TimeScale(run.facts for run in runs).note, _caveat(runs)]
    return " ".join(filter(None, sentences))


def _caveat(runs: list[RunLoads]) -> str:
    """Return why the load over time is missing or unreliable, naming the runs if only some are affected."""
    caveats = [loads_findings.caveat(run.run, run.series) for run in runs]
    if len(set(caveats)) == 1:
        return caveats[0]
    affected: dict[str, list[str]] = {}
    for name, caveat in zip(run_names([run.run for run in runs]), caveats, strict=True):
        if caveat:
            affected.setdefault(caveat, []).append(name)
    return " ".join(f"{', '.join(names)}: {caveat}" for caveat, names in affected.items())
