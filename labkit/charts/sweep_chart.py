"""``sweep``: show both sides of a trade-off, with one bar for each prefetch."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from labkit.charts.chart import WIDTH, Chart, Style
from labkit.charts.colours import BLUE, INK, ORANGE
from labkit.charts.time_scale import TimeScale
from labkit.errors import UsageError
from labkit.results.comparison import Comparison, Result
from labkit.words import listed, prefetch_limit

LONG_TASKS = Style("long tasks", BLUE)
TINY_TASKS = Style("tiny tasks", ORANGE, "//")
ROW_HEIGHT = 0.46  # inches
EQUAL_FACTOR = 1.1  # within it of the best a prefetch did as well, because each was measured once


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
    best_long = _best(long, lambda one: one.makespan)
    best_tiny = _best(tiny, lambda one: -one.throughput)
    title = f"Long tasks are {_in_words(best_long, names)}; tiny tasks are {_in_words(best_tiny, names)}"
    if best_long == best_tiny == names:
        title = "The prefetch count made no difference"
    chart = Chart(title, _sentence(long, tiny))
    chart.caveat(TimeScale(result.facts for result in [*long, *tiny]).note)
    left, right = chart.panels(1, 2)
    ideal = long[0].bound
    for panel, style, heading, values, labels, best in (
        (left, LONG_TASKS, "Long, uneven tasks: total time", [one.makespan for one in long],
         [_time(one, one.makespan) for one in long], best_long),
        (right, TINY_TASKS, "Tiny tasks: tasks per second", [one.throughput for one in tiny],
         [_rate(one) for one in tiny], best_tiny),
    ):  # fmt: skip
        panel.rows(names, max(*values, ideal if panel is left else 0.0))
        panel.head(heading, WIDTH / 2 - 1.2)
        panel.barh(range(len(names)), values, 0.74, **style.patch_style())
        winner = values.index(min(values) if panel is left else max(values))
        for row, (name, value, label) in enumerate(zip(names, values, labels, strict=True)):
            chosen = {"text": f"{label} (close)" if name in best else label}
            if row == winner:
                chosen = {"text": f"{label} (best)", "weight": "bold"}
            panel.label(value, row, **chosen)
        panel.foot("One bar per prefetch count")
    if ideal:
        left.axvline(ideal, color=INK, linestyle="--", linewidth=1.6)
        left.foot(f"Dashed line: the ideal, {_time(long[0], ideal)}", WIDTH / 2 - 1.2)
    return chart.arrange(ROW_HEIGHT * len(names))


def _prefetch(result: Result) -> str:
    prefetch = result.settings["prefetch"]
    return "no limit" if prefetch is None else f"{prefetch}"


def _setting(result: Result) -> str:
    return prefetch_limit(result.settings["prefetch"])


def _best(results: Comparison, cost: Callable[[Result], float]) -> list[str]:
    """Return the prefetches with the lowest cost, or about the lowest."""
    lowest = min(map(cost, results))
    limit = lowest * EQUAL_FACTOR if lowest > 0 else lowest / EQUAL_FACTOR
    return [_prefetch(one) for one in results if cost(one) <= limit]


def _in_words(names: Sequence[str], every: Sequence[str]) -> str:
    if len(names) == len(every):
        return "about equally fast with any prefetch count"
    numbers = [name for name in names if name != "no limit"]
    parts = [f"prefetch {listed(numbers, 'or')}"] if numbers else []
    if "no limit" in names:
        parts.append("no limit")
    return f"fastest with {listed(parts, 'or')}"


def _sentence(long: Comparison, tiny: Comparison) -> str:
    times = listed([f"{_time(one, one.makespan)} with {_setting(one)}" for one in long])
    rates = listed([f"{_rate(one)} with {_setting(one)}" for one in tiny])
    ideal = f"; the ideal is {_time(long[0], long[0].bound)}" if long[0].bound else ""
    return f"The long, uneven tasks took {times}{ideal}. The number of tiny tasks finished per second was {rates}."


def _time(result: Result, seconds: float) -> str:
    """Format a time in the workload's own units, precisely enough to tell neighboring prefetch counts apart."""
    own_seconds = seconds * result.facts.conditions.speed_up
    return f"{own_seconds:.2f} s" if own_seconds < 10 else result.facts.time_text(seconds)


def _rate(result: Result) -> str:
    """Format the tasks per second of the workload's own time."""
    rate = result.throughput / result.facts.conditions.speed_up
    return f"{rate:,.0f}" if rate >= 10 else f"{rate:.2g}"
