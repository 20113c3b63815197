"""``sweep``: show both sides of a trade-off, with one bar for each prefetch."""

from collections.abc import Callable
from operator import attrgetter

from labkit.base.words import duration, listed, natural
from labkit.charts.drawing.chart import WIDTH, Chart, Panel, Style
from labkit.charts.drawing.colours import ALARM, INK, NEUTRAL
from labkit.charts.drawing.comparison_frame import note_caveats
from labkit.charts.drawing.look import own_style
from labkit.charts.drawing.time_scale import TimeScale
from labkit.errors import UsageError
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.verdict_wording.circumstances import label_caveats

TITLE = "Total time and throughput by prefetch count"
ROW_HEIGHT = 0.46  # inches
NO_LIMIT = "no limit"
POLLING = "polling"


@own_style()
def sweep(long: Comparison, tiny: Comparison) -> Chart:
    """Draw both sides of the prefetch trade-off, with one bar per prefetch count on each side.

    Each bar is labeled with the prefetch count that the workers actually had, if the run recorded it.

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
    chart = Chart(TITLE, _sentence(long, tiny))
    chart.caveat(TimeScale(result.facts for result in [*long, *tiny]).note)
    note_caveats(chart, long.results if label_caveats(long.results) else tiny.results)
    left, right = chart.panels(1, 2)
    ideal = long[0].bound
    _draw_side(left, "Long, uneven tasks: total time", long, attrgetter("makespan"), _total_time, ideal)
    left.foot("Shorter is better")
    _draw_side(right, "Tiny tasks: tasks per second", tiny, attrgetter("throughput"), _rate)
    right.foot("Longer is better")
    if ideal:
        left.axvline(ideal, color=INK, linestyle="--", linewidth=1.6)
        left.foot(f"Shorter is better. Dashed: the ideal, {_time(long[0], ideal)}", WIDTH / 2 - 0.7)
    return chart.arrange(ROW_HEIGHT * len(names))


def _draw_side(
    panel: Panel,
    heading: str,
    results: Comparison,
    length: Callable[[Result], float],
    text: Callable[[Result], str],
    ideal: float = 0.0,
) -> None:
    """Draw a bar for each result. An unfinished run gets none, because it could pass for the fastest."""
    panel.rows([_prefetch(result) for result in results], max(ideal, *map(length, results)))
    panel.head(heading, WIDTH / 2 - 1.2)
    for row, result in enumerate(results):
        if result.complete:
            panel.barh(row, length(result), 0.74, **Style("", NEUTRAL).patch_style())
            panel.label(length(result), row, text(result))
        else:
            panel.label(0, row, "unfinished", color=ALARM)


def _prefetch(result: Result) -> str:
    """Return the prefetch count in force, such as "1", or "1/10" if the consumers differed."""
    limits = set()
    for setup in result.run.team:
        subscription = setup.subscription
        if subscription is None:
            continue
        if subscription.polls:
            limits.add(POLLING)
        elif setup.ack == "automatic":
            # RabbitMQ only limits unacknowledged messages.
            limits.add(NO_LIMIT)
        else:
            limits.update(
                str(count or NO_LIMIT) for count in subscription.prefetches or [subscription.prefetch]
            )
    return "/".join(sorted(limits, key=natural)) or str(result.settings["prefetch"] or NO_LIMIT)


def _in_words(prefetch: str) -> str:
    return {NO_LIMIT: "no prefetch limit", POLLING: POLLING}.get(prefetch, f"prefetch {prefetch}")


def _setting(result: Result) -> str:
    setting = _in_words(_prefetch(result))
    return setting if result.complete else f"{setting} (unfinished)"


def _sentence(long: Comparison, tiny: Comparison) -> str:
    times = listed([f"{_total_time(one)} with {_setting(one)}" for one in long])
    rates = listed([f"{_rate(one)} with {_setting(one)}" for one in tiny])
    ideal = f"; the ideal is {_time(long[0], long[0].bound)}" if long[0].bound else ""
    return f"The long, uneven tasks took {times}{ideal}. The number of tiny tasks finished per second was {rates}."


def _rate(result: Result) -> str:
    """Format the number of tasks finished per second of the workload's own time."""
    rate = result.throughput / result.facts.conditions.speed_up
    return f"{rate:,.0f}" if rate >= 10 else f"{rate:.2g}"


def _total_time(result: Result) -> str:
    return _time(result, result.makespan)


def _time(result: Result, seconds: float) -> str:
    """Format a time in the workload's own units, precisely enough to tell neighboring prefetch counts apart."""
    return duration(seconds * result.facts.conditions.speed_up, precise=True)
