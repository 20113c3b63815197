"""Give the charts of a comparison what they share: their input, their size, and the caption at the bottom."""

import re
from collections.abc import Sequence
from dataclasses import replace

from labkit.charts.drawing.caption import caption_lines, setup_of
from labkit.charts.drawing.chart import Chart
from labkit.charts.drawing.chart_input import ChartInput, Runs, chart_inputs, run_names
from labkit.charts.drawing.colours import ALARM
from labkit.charts.drawing.target import Surface, Target
from labkit.charts.drawing.text_metrics import fit, names_in, shorten, width_of
from labkit.charts.drawing.time_scale import TimeScale
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.phrases import one_line
from labkit.results.verdict_wording.circumstances import about_text, label_caveats, label_warning

COMPACT_SIZE = (8.75, 3.125)  # inches: 840 by 300 CSS pixels
FROM_WORKERS = "the workers' own records"
FROM_TAP = "the tap"
FROM_API = "RabbitMQ's management API"
FROM_MODEL = "the lab's model of RabbitMQ"
MAX_CAVEAT_LINES = 3

# All in inches
TEXT_LINE = 0.22  # the least room for a line of text
TWO_LINES = 0.46
WRAPPED_NAME_WIDTH = 1.9
NAME_WIDTH = 2.6
WIDE_NAME_WIDTH = 3.3  # for two lines that would otherwise be shortened
WORKLOAD_WIDTH = 6.0
FOOTNOTE_MARGIN = 0.4

type ComparedRuns = Comparison | Sequence[Result] | Runs


def as_comparison(runs: ComparedRuns) -> Comparison:
    """Return a comparison, results, or one or more runs as a comparison; UsageError for anything else."""
    if isinstance(runs, Comparison):
        return runs
    if isinstance(runs, list | tuple) and runs and all(isinstance(result, Result) for result in runs):
        return Comparison(tuple(runs))
    return Comparison(
        tuple(
            replace(Result.from_run(given.run), name=given.name or f"run {number}")
            for number, given in enumerate(chart_inputs(runs), start=1)
        )
    )


def inputs_of(runs: Runs | Comparison) -> list[ChartInput]:
    """Return the runs to draw. Those of a comparison get their strategies' names."""
    if isinstance(runs, Comparison):
        return [ChartInput(one_line(result.name), result.run) for result in runs]
    return chart_inputs(runs)


def headings_of(runs: Runs | Comparison, given: Sequence[ChartInput]) -> list[str]:
    """Return each panel's heading. A run that is missing tasks says so, because it can look as good as any."""
    if not isinstance(runs, Comparison):
        return [one_line(name) for name in run_names(given)] if len(given) > 1 else [""]
    missing = {result.name: f" ({missing_label(result)})" for result in runs.verdict.incomplete}
    return [one_line(result.name) + missing.get(result.name, "") for result in runs]


def nothing_to_compare(target: Target) -> Surface:
    """Return the chart for a comparison in which nothing happened."""
    return target.empty("There is nothing to compare yet", "No task was finished in any of these runs.")


def framed(comparison: Comparison, title: str, sentence: str, source: str, target: Target) -> Chart:
    """Return a chart whose caption gives the workload, the setup and the source of the numbers, below any speed-up."""
    chart = target.chart(title, f"{sentence} Workload: {comparison.title}.", COMPACT_SIZE)
    for line in reversed(_caption(comparison, source, chart)):
        chart.footnote(line)
    chart.caveat(time_scale(comparison).note)
    note_caveats(chart, comparison.results)
    return chart


def _caption(comparison: Comparison, source: str, chart: Chart) -> list[str]:
    """Return the caption's lines. A compact chart leaves out the workload's name if that saves a line."""
    ran_command = [bool(result.facts.conditions.command) for result in comparison]
    if comparison.simulated:
        source = FROM_MODEL
    elif source == FROM_WORKERS and any(ran_command):
        source = FROM_TAP if all(ran_command) else f"{FROM_TAP} and {FROM_WORKERS}"
    name = shorten(about_text(comparison.results, "title"), WORKLOAD_WIDTH)
    phrases = [*setup_of([result.facts for result in comparison]), f"Source: {source}"]
    room = chart.width - FOOTNOTE_MARGIN
    lines = caption_lines([name, *phrases], room)
    if chart.compact:
        return min(lines, caption_lines(phrases, room), key=len)
    return lines


def note_caveats(chart: Chart, results: Sequence[Result]) -> None:
    """Say why labels may be untrue: at the start of the description, and in a footnote as far as there is room."""
    caveats = " ".join(label_caveats(results))
    if not caveats:
        return
    unsaid = [caveat for caveat in label_caveats(results) if caveat not in chart.sentence]
    chart.sentence = " ".join([*unsaid, chart.sentence])
    if chart.compact or len(fit(caveats, chart.width - FOOTNOTE_MARGIN)) > MAX_CAVEAT_LINES:
        caveats = f"{label_warning(results)} The verdict says why."
    chart.footnote(caveats, ALARM)


def time_scale(comparison: Comparison) -> TimeScale:
    """Return the time axis that the runs share."""
    return TimeScale(result.facts for result in comparison)


def missing_label(result: Result) -> str:
    """Return how many tasks an incomplete run is missing, and why: "7 lost", or "7 lost, 1 dead-lettered"."""
    reasons = {
        "lost": result.lost,
        "dead-lettered": result.dead_lettered,
        "looping": result.looping,
        "stranded": result.stranded - result.looping,
        "unknown": result.facts.counts.handed_over,
    }
    if sum(reasons.values()) != result.missing:
        return f"{result.missing:,} not done"
    return ", ".join(f"{count:,} {reason}" for reason, count in reasons.items() if count)


def one_line_footnote(chart: Chart, text: str, summary: str, colour: str) -> None:
    """Add the text as a footnote, or its summary if the text needs more than one line."""
    fits = width_of(text) <= chart.width - FOOTNOTE_MARGIN
    chart.footnote(text if fits else summary, colour)


def has_long_names(comparison: Comparison) -> bool:
    """Return True if a strategy's name doesn't fit on one line at the left edge."""
    return any(width_of(one_line(result.name)) > NAME_WIDTH for result in comparison)


def row_names(comparison: Comparison, row_height: float, *, compact: bool = False) -> list[str]:
    """Return the strategies' names for the left edge, on two lines if the rows are tall enough."""
    names = [one_line(result.name) for result in comparison]
    if row_height < TWO_LINES:
        return names_in(names, NAME_WIDTH)
    if not compact and all(_is_whole(name, WIDE_NAME_WIDTH) for name in names):
        return wrapped_names(names, WRAPPED_NAME_WIDTH, NAME_WIDTH, WIDE_NAME_WIDTH)
    return wrapped_names(names, WRAPPED_NAME_WIDTH, NAME_WIDTH)


def _is_whole(name: str, width: float, bold: bool = False) -> bool:
    """Return True if the name fits into two lines."""
    lines = _name_lines(name, width, bold)
    return len(lines) <= 2 and " ".join(lines) == name


def wrapped_names(names: Sequence[str], *widths: float, bold: bool = False) -> list[str]:
    """Wrap the names into two lines of the first width that holds them all, or else shorten them to the last."""
    for width in widths:
        if all(_is_whole(name, width, bold) for name in names):
            return ["\n".join(_name_lines(name, width, bold)) for name in names]
    width = widths[-1]
    shortened = []
    for name, distinct in zip(names, names_in(names, 0.88 * width), strict=True):
        lines = _name_lines(name, width, bold)
        shortened.append("\n".join(lines) if _is_whole(name, width, bold) else distinct)
    return shortened


def _name_lines(name: str, width: float, bold: bool) -> list[str]:
    """Wrap a name, if possible after a comma, so that a setting such as "2 workers" stays together."""
    lines = fit(name, width, bold=bold)
    if len(lines) == 2:
        for comma in reversed(list(re.finditer(", ", name))):
            halves = [name[: comma.start() + 1], name[comma.end() :]]
            if all(width_of(half, bold=bold) <= width for half in halves):
                return halves
    return lines
