"""``sweep``: show both sides of a trade-off, with one bar for each prefetch."""

from __future__ import annotations

from labkit.base.words import duration, listed, prefetch_limit
from labkit.charts.chart import WIDTH, Chart, Style
from labkit.charts.colours import INK, NEUTRAL
from labkit.charts.look import own_style
from labkit.charts.time_scale import TimeScale
from labkit.errors import UsageError
from labkit.results.comparison import Comparison, Result
from labkit.results.measures import SWEEP_TIME, THROUGHPUT
from labkit.results.verdict import Standing

ROW_HEIGHT = 0.46  # inches


@own_style()
def sweep(long: Comparison, tiny: Comparison) -> Chart:
    """Draw both sides of the prefetch trade-off, with one bar per prefetch count on each side.

    Args:
        long: A comparison on long, uneven tasks. The chart shows its total times, and a dashed line marks the
            calculated minimum.
        tiny: A comparison on tiny tasks. The chart shows its throughput.

    Raises:
        UsageError: If the two comparisons don't use the same prefetch counts.
    """
    names = [_prefetch(result) for result in long]
    if not names or names != [_prefetch(result) for result in tiny]:
        raise UsageError(
            "The two comparisons don't use the same prefetch counts.",
            do="Run both with the same strategies, such as [Strategy(prefetch=1), Strategy()].",
        )
    long_standing = Standing.of(long.results, SWEEP_TIME)
    tiny_standing = Standing.of(tiny.results, THROUGHPUT)
    long_clause = _clause("long tasks", long_standing, len(names))
    title = f"{long_clause.capitalize()}; {_clause('tiny tasks', tiny_standing, len(names))}"
    if all(_all_tie(standing, len(names)) for standing in (long_standing, tiny_standing)):
        title = "The prefetch count made no difference"
    chart = Chart(title, _sentence(long, tiny))
    chart.caveat(TimeScale(result.facts for result in [*long, *tiny]).note)
    left, right = chart.panels(1, 2)
    ideal = long[0].bound
    for panel, heading, values, labels, results, standing in (
        (left, "Long, uneven tasks: total time", [one.makespan for one in long],
         [_time(one, one.makespan) for one in long], long, long_standing),
        (right, "Tiny tasks: tasks per second", [one.throughput for one in tiny],
         [THROUGHPUT.text(one) for one in tiny], tiny, tiny_standing),
    ):  # fmt: skip
        panel.rows(names, max(*values, ideal if panel is left else 0.0))
        panel.head(heading, WIDTH / 2 - 1.2)
        panel.barh(range(len(names)), values, 0.74, **Style("", NEUTRAL).patch_style())
        for row, (result, value, label) in enumerate(zip(results, values, labels, strict=True)):
            remark = _remark(result, standing)
            text = f"{label} ({remark})" if remark else label
            panel.label(value, row, text=text, weight="bold" if remark == "best" else "normal")
        panel.foot("One bar per prefetch count")
    if ideal:
        left.axvline(ideal, color=INK, linestyle="--", linewidth=1.6)
        left.foot(f"Dashed line: the ideal, {_time(long[0], ideal)}", WIDTH / 2 - 1.2)
    return chart.arrange(ROW_HEIGHT * len(names))


def _prefetch(result: Result) -> str:
    prefetch = result.settings["prefetch"]
    return "no limit" if prefetch is None else f"{prefetch}"


def _setting(result: Result) -> str:
    setting = prefetch_limit(result.settings["prefetch"])
    return setting if result.complete else f"{setting} (unfinished)"


def _all_tie(standing: Standing, count: int) -> bool:
    return len(standing.leaders) == count and standing.doubt is None


def _remark(result: Result, standing: Standing) -> str:
    """Return what to add to the label of a bar."""
    if not result.complete:
        return "unfinished"
    if not result.is_among(standing.leaders):
        return ""
    if standing.doubt:
        return "unclear"
    return "best" if result is standing.leaders[0] else "close"


def _clause(tasks: str, standing: Standing, count: int) -> str:
    """Return which of the ``count`` prefetch counts suit these tasks."""
    if _all_tie(standing, count):
        return f"{tasks} are about equally fast with any prefetch count"
    if not standing.leaders or len(standing.leaders) == count:
        return f"the lab can't tell what suits {tasks}"
    limits = [result.settings["prefetch"] for result in standing.leaders]
    numbers = [f"{limit}" for limit in sorted(set(limits) - {None})]
    parts = [f"prefetch {listed(numbers, 'or')}"] if numbers else []
    if None in limits:
        parts.append("no limit")
    return f"{tasks} are fastest with {listed(parts, 'or')}"


def _sentence(long: Comparison, tiny: Comparison) -> str:
    times = listed([f"{_time(one, one.makespan)} with {_setting(one)}" for one in long])
    rates = listed([f"{THROUGHPUT.text(one)} with {_setting(one)}" for one in tiny])
    ideal = f"; the ideal is {_time(long[0], long[0].bound)}" if long[0].bound else ""
    return f"The long, uneven tasks took {times}{ideal}. The number of tiny tasks finished per second was {rates}."


def _time(result: Result, seconds: float) -> str:
    """Format a time in the workload's own units, precisely enough to tell neighboring prefetch counts apart."""
    return duration(seconds * result.facts.conditions.speed_up, precise=True)
