"""``sweep``: show both sides of a trade-off, with one bar for each prefetch."""

from labkit.base.words import duration, listed, natural
from labkit.charts.drawing.chart import WIDTH, Chart, Style
from labkit.charts.drawing.colours import INK, NEUTRAL
from labkit.charts.drawing.comparison_frame import note_caveats
from labkit.charts.drawing.look import own_style
from labkit.charts.drawing.time_scale import TimeScale
from labkit.errors import UsageError
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.ranking.measures import SWEEP_TIME, THROUGHPUT
from labkit.results.ranking.verdict import Standing
from labkit.results.verdict_wording.circumstances import label_caveats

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
    long_standing = Standing.of(long.results, SWEEP_TIME)
    tiny_standing = Standing.of(tiny.results, THROUGHPUT)
    long_clause = _clause("long tasks", long_standing, len(names))
    title = f"{long_clause.capitalize()}; {_clause('tiny tasks', tiny_standing, len(names))}"
    if all(_all_tie(standing, len(names)) for standing in (long_standing, tiny_standing)):
        title = "The prefetch count made no difference"
    if len(set(names)) == 1:
        title = f"Every run used {_in_words(names[0])}, so there is nothing to compare"
    if label_caveats([*long, *tiny]):
        title = f"The workers may not have had the requested settings. {title}"
    chart = Chart(title, _sentence(long, tiny))
    chart.caveat(TimeScale(result.facts for result in [*long, *tiny]).note)
    note_caveats(chart, long.results if label_caveats(long.results) else tiny.results)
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
    limits = set(map(_prefetch, standing.leaders))
    numbers = sorted(limits - {NO_LIMIT, POLLING}, key=natural)
    parts = [f"prefetch {listed(numbers, 'or')}"] if numbers else []
    parts += sorted(limits & {NO_LIMIT, POLLING})
    return f"{tasks} are fastest with {listed(parts, 'or')}"


def _sentence(long: Comparison, tiny: Comparison) -> str:
    times = listed([f"{_time(one, one.makespan)} with {_setting(one)}" for one in long])
    rates = listed([f"{THROUGHPUT.text(one)} with {_setting(one)}" for one in tiny])
    ideal = f"; the ideal is {_time(long[0], long[0].bound)}" if long[0].bound else ""
    return f"The long, uneven tasks took {times}{ideal}. The number of tiny tasks finished per second was {rates}."


def _time(result: Result, seconds: float) -> str:
    """Format a time in the workload's own units, precisely enough to tell neighboring prefetch counts apart."""
    return duration(seconds * result.facts.conditions.speed_up, precise=True)
