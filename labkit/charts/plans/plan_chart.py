"""``plan``: show how long tasks wait with each setting, and hour by hour with the best one."""

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from labkit.base.words import duration, plural, prefetch_limit
from labkit.charts.drawing.chart import WIDTH, Chart, Panel, Style
from labkit.charts.drawing.colours import GREY, INK, NEUTRAL, SHADE
from labkit.charts.drawing.look import own_style
from labkit.charts.drawing.strategy_lines import line_styles
from labkit.charts.plans.strategy_plan_chart import PlannedStrategies, strategy_plan

WEEK = 7 * 24  # hours
DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
LINES_HEIGHT, HOURS_HEIGHT, ROW_HEIGHT = 2.5, 1.0, 0.42  # inches


class Planned(Protocol):
    """What the chart needs of a ``labkit.plan.Plan``."""

    numbers: list[int]
    prefetches: tuple[int | None, ...]
    target: Any
    workload: Any

    @property
    def title(self) -> str: ...
    @property
    def text(self) -> str: ...
    @property
    def settings(self) -> Sequence[Any]: ...
    @property
    def best(self) -> Any: ...
    @property
    def by_burst(self) -> bool: ...
    @property
    def is_batch(self) -> bool: ...
    @property
    def knows_waits(self) -> bool: ...
    def cost(self, setting: Any) -> float: ...
    def setting(self, workers: int, prefetch: int | None) -> Any: ...
    def by_hour(self, setting: Any) -> dict[int, float]: ...


@own_style()
def plan(result: Planned | PlannedStrategies) -> Chart:
    """Draw how long tasks wait with each prefetch count and number of workers, with the recommendation as the title.

    If the workload spans several hours, a second panel shows the wait in each hour with the recommended setting. For
    a workload with dates that spans more than a day, that panel covers a week.

    For a plan of strategies, the chart shows the fewest workers that each strategy needs, and its waits.

    Args:
        result: A ``labkit.plan.Plan`` or a ``labkit.plan.StrategyPlan``.
    """
    if isinstance(result, PlannedStrategies):
        return strategy_plan(result)
    several, hours = len(result.numbers) > 1, result.by_hour(result.best)
    heights = [LINES_HEIGHT if several else ROW_HEIGHT * len(result.prefetches)]
    heights += [HOURS_HEIGHT] if result.knows_waits and len(hours) > 1 and any(hours.values()) else []
    chart = Chart(result.title.replace("`", "'"), result.text)
    panels = chart.panels(len(heights), height_ratios=heights)
    (_draw_lines if several else _draw_bars)(panels[0], result)
    if not result.knows_waits:
        panels[0].head("Delay added to the times in the file (95th percentile)", WIDTH - 1)
    elif result.by_burst and not result.target:
        panels[0].head("Total time" if result.is_batch else "How long a burst takes")
    else:
        panels[0].head("Wait time (95th percentile)")
    for panel in panels[1:]:
        _draw_hours(panel, result, hours)
    return chart.arrange(sum(heights))


def _draw_bars(panel: Panel, result: Planned) -> None:
    """Draw a bar for each prefetch, for a plan with one number of workers."""
    panel.rows(
        [prefetch_limit(one.prefetch) for one in result.settings], max(map(result.cost, result.settings))
    )
    for row, one in enumerate(result.settings):
        cost = result.cost(one)
        best = one is result.best and result.knows_waits
        panel.barh(row, cost, 0.7, **Style("", NEUTRAL if best else SHADE).patch_style())
        panel.label(cost, row, duration(cost), weight="bold" if best else "normal")


def _draw_lines(panel: Panel, result: Planned) -> None:
    """Draw a line for each prefetch, for a plan with several numbers of workers."""
    first, last = result.numbers[0], result.numbers[-1]
    margin = 0.04 * (last - first)
    lines: dict[tuple[float, ...], list[int | None]] = {}  # prefetches with equal results share a line
    for prefetch in result.prefetches:
        waits = tuple(round(result.cost(result.setting(number, prefetch)), 3) for number in result.numbers)
        lines.setdefault(waits, []).append(prefetch)
    top = max(map(max, lines)) or 1.0
    label_heights: list[float] = []
    labels = [_prefetches(prefetches) for prefetches in lines.values()]
    kinds = ["round-robin" if None in counts and 1 not in counts else "prefetch" for counts in lines.values()]
    for waits, label, style in zip(lines, labels, line_styles(kinds, labels), strict=True):
        style["marker"] = style["marker"] or "o"
        panel.plot(result.numbers, waits, linewidth=3, clip_on=False, **style)
        at = waits[-1]
        while any(abs(at - other) < top * 0.11 for other in label_heights):
            at += top * 0.115
        label_heights.append(at)
        panel.scatter(last + margin, at, 60, style["color"], marker=style["marker"], clip_on=False)
        panel.write(last + margin, at, label, 0.12, weight="bold")
    marks = {top: duration(top)} if any(map(max, lines)) else {}
    if result.target and result.knows_waits and result.target.share == 0.95:  # the percentile of the lines
        panel.axhline(result.target.seconds, color=INK, linestyle="--", linewidth=1.6)
        marks = {mark: text for mark, text in marks.items() if abs(mark - result.target.seconds) > top * 0.1}
        marks[result.target.seconds] = duration(result.target.seconds)
    panel.set(xlim=(first - margin / 2, last + margin / 2), ylim=(0, max(top, *marks, 0) * 1.08))
    panel.name_rows(list(marks), list(marks.values()))
    labelled = [result.best.workers]
    for number in result.numbers:
        if min(abs(number - other) for other in labelled) > margin:
            labelled.append(number)
    panel.set_xticks(labelled, [f"{number:,}" for number in labelled])
    panel.foot("Number of workers")


def _prefetches(prefetches: list[int | None]) -> str:
    """Return several prefetches in a few words: "prefetch 10, no limit"."""
    numbers = [str(one) for one in prefetches if one is not None]
    if not numbers:
        return prefetch_limit(None)
    return f"prefetch {', '.join(numbers + ['no limit'] * (None in prefetches))}"


def _draw_hours(panel: Panel, result: Planned, waits: Mapping[int, float]) -> None:
    """Draw how long tasks wait in each hour with the best setting."""
    has_dates = result.workload.began is not None
    week = has_dates and max(waits) - min(waits) >= 24
    first, last = (0, WEEK) if week else (min(waits), max(waits) + 1)
    top = max(waits.values())
    panel.bar([hour + 0.5 for hour in waits], list(waits.values()), width=1.0, color=NEUTRAL, linewidth=0)
    panel.set(xlim=(first, last), ylim=(0, top * 1.05), yticks=[])
    if week:
        panel.set_xticks([day * 24 + 12 for day in range(7)], list(DAYS))
        panel.vlines([day * 24 for day in range(1, 7)], 0, top, GREY, linewidth=0.6)
    else:
        ticks = list(range(first, last + 1, max(1, (last - first) // 12)))
        panel.set_xticks(ticks, [f"{tick % 24}:00" if has_dates else f"{tick} h" for tick in ticks])
    hour = "the worst hour of the week" if week else "the worst hour"
    setting = f"{plural(result.best.workers, 'worker')} and {prefetch_limit(result.best.prefetch)}"
    panel.head(f"With {setting}, the p95 wait is {duration(top)} in {hour}", WIDTH - 1)
