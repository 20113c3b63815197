"""Draw a plan of strategies: the chart of a race, with the recommendation as its title and the workers needed."""

from collections.abc import Sequence
from typing import Any, Protocol, runtime_checkable

from labkit.base.words import plural
from labkit.charts.comparisons.bar_table import Column, Entry, describe_columns, draw_table
from labkit.charts.comparisons.comparison_columns import column_of, measures_shown
from labkit.charts.drawing.chart import Chart
from labkit.charts.drawing.colours import ALARM
from labkit.charts.drawing.comparison_frame import FROM_MODEL, framed
from labkit.charts.drawing.target import Target
from labkit.results.comparisons.comparison import Comparison
from labkit.results.ranking.measures import LONGEST_WAIT, WAIT_95

MAX_MEASURES = 2  # next to the number of workers


@runtime_checkable
class PlannedStrategies(Protocol):
    """What the chart needs of a ``labkit.plan.StrategyPlan``."""

    comparison: Comparison
    target: Any

    @property
    def options(self) -> Sequence[Any]: ...
    @property
    def recommended(self) -> Any: ...
    @property
    def title(self) -> str: ...
    @property
    def text(self) -> str: ...


def strategy_plan(result: PlannedStrategies) -> Chart:
    """Draw each strategy's fewest workers and its waits, with a star on the recommended one."""
    comparison = result.comparison
    verdict = comparison.verdict
    measures = measures_shown(verdict)
    shows_waits = result.target is not None and verdict.focus == "time"
    if shows_waits:
        measures = [WAIT_95, LONGEST_WAIT]
    columns = [column_of(verdict, measure) for measure in measures]
    teams = {option.compared.workers for option in result.options}
    if shows_waits and len(teams) == 1:
        team = plural(teams.pop(), "worker")
        columns = [column._replace(heading=f"{column.heading} with {team}") for column in columns]
    if result.target is not None:
        columns = [_fewest_workers(result), *columns[:MAX_MEASURES]]
    sentence = f"{result.text} {describe_columns(comparison, columns)}"
    chart = framed(comparison, result.title.replace("`", "'"), sentence, FROM_MODEL, Target())
    return draw_table(chart, comparison, columns, [result.recommended.result])


def _fewest_workers(result: PlannedStrategies) -> Column:
    entries = []
    for option in result.options:
        fewest = option.fewest
        if fewest is None:
            entries.append(Entry("none found", color=ALARM))
            continue
        pools = f" ({fewest.slots:,} slots)" if fewest.slots > fewest.workers else ""
        entries.append(Entry(f"{fewest.workers:,}{pools}", fewest.slots))
    return Column(f"Workers for {result.target.text}", entries)
