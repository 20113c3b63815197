"""``comparison``: show a comparison's verdict, with a row for each strategy and the deciding number first."""

from collections.abc import Mapping, Sequence
from functools import partial

from labkit.base import checks
from labkit.base.words import plural
from labkit.charts.comparisons.bar_table import describe_columns, draw_table
from labkit.charts.comparisons.comparison_columns import column_of, measures_shown
from labkit.charts.drawing.chart import Chart, Size
from labkit.charts.drawing.colours import INK
from labkit.charts.drawing.comparison_frame import (
    FROM_WORKERS,
    ComparedRuns,
    as_comparison,
    framed,
    nothing_to_compare,
    one_line_footnote,
)
from labkit.charts.drawing.target import Surface, Target, render
from labkit.errors import UsageError
from labkit.results.comparisons.comparison import Comparison
from labkit.results.ranking.measures import TOTAL_TIME
from labkit.results.ranking.strategy_result import TIMING_ERROR, Result
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_wording import verdict_text
from labkit.results.verdict_wording.chance import close_losers, is_random, scaler_rivals
from labkit.results.verdict_wording.circumstances import names

type IdealTimes = float | Sequence[float | None] | Mapping[str, float]


def comparison(
    runs: ComparedRuns,
    ideal: IdealTimes | None = None,
    *,
    compact: bool = False,
    title: str | None = None,
    figsize: Size | None = None,
) -> Chart:
    """Draw strategies side by side, with the verdict as the title.

    The number that decides comes first, and the winners are highlighted. Further columns show any undone tasks, the
    other steps of the rule, the cost if the teams differ, and the winner's largest price.

    Args:
        runs: A comparison, a list of runs, or a dictionary of runs by name.
        ideal: An ideal total time to mark on the bars, in real seconds. Pass one time for all runs, a list with one
            per run, or a dictionary by name. For a comparison, the default is its calculated lower bound, if the
            total time decides.
        compact: If True, the chart is smaller and has no title.
        title: Your own title, or "" for none.
        figsize: The chart's width and height, in inches.

    Raises:
        UsageError: If an argument is invalid.
    """
    results = as_comparison(runs)
    draw = partial(_draw, results, _ideals(results, ideal))
    chart: Chart = render(draw, compact=compact, title=title, figsize=figsize)
    return chart


def _draw(results: Comparison, ideals: list[float | None], target: Target) -> Surface:
    if not any(
        result.makespan or result.lost or result.stranded or result.dead_lettered for result in results
    ):
        return nothing_to_compare(target)
    verdict = results.verdict
    measures = measures_shown(verdict)
    if any(ideals) and TOTAL_TIME not in measures:
        measures.append(TOTAL_TIME)
    columns = [column_of(verdict, measure, ideals) for measure in measures]
    sentence = f"{verdict_text.text(verdict)} {describe_columns(results, columns)}"
    chart = framed(results, verdict_text.title(verdict), sentence, FROM_WORKERS, target)
    _note_chance(chart, verdict)
    return draw_table(chart, results, columns, _highlighted(verdict))


def _highlighted(verdict: Verdict) -> list[Result]:
    """Return the winners, unless every strategy ties."""
    winners = verdict.winners if len(verdict.winners) < len(verdict.results) else []
    # A star would recommend a label that may be untrue.
    return [result for result in winners if not result.facts.conditions.caveats]


def _note_chance(chart: Chart, verdict: Verdict) -> None:
    """Warn if another run may give another winner, which the title doesn't say."""
    if len(verdict.winners) > 1 and is_random(verdict.winners):
        chart.footnote("The tie may be chance.", INK)
    elif rivals := close_losers(verdict):
        one_line_footnote(
            chart, f"The lead over {names(rivals)} may be chance.", "The lead may be chance.", INK
        )
    elif scaler_rivals(verdict):
        chart.footnote("A scaler's timing varies, so the lead may not hold in another run.", INK)


def _ideals(results: Comparison, ideal: IdealTimes | None) -> list[float | None]:
    """Return the ideal total time of each run; None if it has none, or if the run was faster, which disproves it."""
    if ideal is None:
        is_relevant = results.verdict.deciding is TOTAL_TIME
        return [result.bound if is_relevant and result.bound_ratio else None for result in results]
    given: Sequence[object] = [ideal] * len(results)
    if isinstance(ideal, Mapping):
        given = [ideal.get(result.name) for result in results]
    elif isinstance(ideal, Sequence) and not isinstance(ideal, str):
        given = ideal
    if len(given) != len(results):
        raise UsageError(
            f"Got {plural(len(given), 'ideal time')} for {plural(len(results), 'run')}.",
            do="Pass a single time for all runs, or one time per run.",
            field="ideal",
        )
    times = [None if time is None else checks.number("ideal", time, unit="seconds") for time in given]
    return [
        time if time and result.makespan >= time * (1 - TIMING_ERROR) else None
        for time, result in zip(times, results, strict=True)
    ]
