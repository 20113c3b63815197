"""Draw a plan of strategies: the chart of a race, with the recommendation as its title and the workers needed."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Protocol, runtime_checkable

from labkit.base.words import plural
from labkit.charts.comparisons.comparison_chart import Stars, describe_columns, draw_columns
from labkit.charts.comparisons.comparison_columns import (
    MAX_COLUMNS,
    MEASURE,
    Column,
    ColumnEntry,
    columns_of,
    wait_columns,
)
from labkit.charts.drawing.chart import Chart
from labkit.charts.drawing.comparison_frame import FROM_MODEL, framed
from labkit.charts.drawing.target import Target
from labkit.results.comparisons.comparison import Comparison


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
    columns = columns_of(verdict, [None] * len(comparison))
    if result.target is not None:
        waits = wait_columns(verdict) if verdict.focus == "time" else columns
        teams = {option.compared.workers for option in result.options}
        if verdict.focus == "time" and len(teams) == 1:
            team = plural(teams.pop(), "worker")
            waits = [replace(column, heading=f"{column.heading} with {team}") for column in waits]
        columns = [_fewest_workers(result), *waits[: MAX_COLUMNS - 1]]
    sentence = f"{result.text} {describe_columns(comparison, columns)}"
    chart = framed(comparison, result.title.replace("`", "'"), sentence, FROM_MODEL, Target())
    stars = Stars([result.recommended.result], "recommended")
    return draw_columns(chart, comparison, columns, stars, baseline=None)


def _fewest_workers(result: PlannedStrategies) -> Column:
    least = min(option.fewest_slots for option in result.options)
    entries = []
    for option in result.options:
        fewest = option.fewest
        if fewest is None:
            entries.append(ColumnEntry("none found", alarm=True, never_finished=True))
            continue
        pools = f"({fewest.slots:,} slots)" if fewest.slots > fewest.workers else ""
        entries.append(
            ColumnEntry(f"{fewest.workers:,}", [(fewest.slots, MEASURE)], pools, fewest.slots == least)
        )
    return Column(f"Workers for {result.target.text}", entries)
