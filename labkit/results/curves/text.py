"""Say who wins where, how far the broker is from the model, and what limits the result."""

from collections.abc import Callable, Iterator
from itertools import product
from statistics import median

import numpy as np

from labkit.base.words import duration, plural, some
from labkit.results.curves.curves import PLACES, WORK, Curves, Dot, Point
from labkit.results.curves.leads import lowest_curves, open_rivals
from labkit.results.phrases import capitalized, quoted
from labkit.results.run_facts.overhead import overhead_text

MAX_RIVALS = 2  # over which a hint says where the lead may be chance
MAY_BE_CHANCE = ", but that may be chance"
NOTABLE_OVERHEAD = 0.01  # as a share of a task's duration


def headline(curves: Curves) -> str:
    """Return the main finding, without a final period."""
    if curves.summary:
        # Without the seeds, nothing can be tested for significance.
        return capitalized(f"{curves.quantity.noun} {curves.axis.where(range(len(curves.points)))}".rstrip())
    if len(curves.labels) == 1:
        return _single_line(curves)
    positions = range(len(curves.points))
    finishers = {tuple(point.strategy for point in points if point.complete) for points in curves.points}
    if [*map(len, finishers)] == [1]:
        return f"Only {quoted(*finishers.pop())} got every task done {curves.axis.where(positions)}".rstrip()
    if len(curves.overloaded) == len(positions):
        return f"No strategy's backlog settles {curves.axis.where(positions)}".rstrip()
    if finding := lowest_curves(curves):
        return finding.text()
    if not any(point.complete for points in curves.points for point in points):
        return "No strategy gets every task done"
    return f"There's no clear winner on the {curves.quantity.noun} {curves.axis.where(positions)}".rstrip()


def _single_line(curves: Curves) -> str:
    points = [point for (point,) in curves.points]
    subject = f"With {quoted(curves.labels[0])}, the {curves.quantity.noun}"

    def reading(position: int) -> str:
        value = amount(curves, points[position].estimates[curves.quantity.column].mean)
        return f"{value} {curves.axis.where([position])}".rstrip()

    usable = [position for position, point in enumerate(points) if point.settles and point.complete]
    if not usable:
        problem = (
            "the backlog keeps growing"
            if all(point.complete for point in points)
            else "some tasks aren't done"
        )
        return f"With {quoted(curves.labels[0])}, {problem}"
    if len(usable) == 1:
        return f"{subject} is {reading(usable[0])}"
    lowest, unbeaten = _best_positions(curves, 0, usable)
    if len(unbeaten) == len(usable):
        return f"{subject} shows no clear difference {curves.axis.where(usable)}"
    if curves.axis.name in PLACES:
        return f"{subject} goes from {reading(usable[0])} to {reading(usable[-1])}"
    doubt = MAY_BE_CHANCE if curves.may_be_chance or lowest != unbeaten else ""
    condition = "" if all(point.complete for point in points) else ", of the runs that did every task"
    rank = "lowest" if len(lowest) == 1 else "lowest, or too close to call,"
    return f"{subject} is {rank} {curves.axis.where(lowest)}{condition}{doubt}"


def _best_positions(curves: Curves, strategy: int, positions: list[int]) -> tuple[list[int], list[int]]:
    """Return at which of these positions a strategy's curve is lowest, and at which it isn't significantly higher."""
    cells = [(position, strategy) for position in positions]
    lowest = [positions[index] for index in curves.lowest_of(cells)]
    unbeaten = [positions[index] for index in curves.best_of(cells)]
    return lowest, unbeaten


def amount(curves: Curves, value: float) -> str:
    """Return a value of the deciding measure with its unit."""
    if not curves.quantity.is_time:
        return f"{value:,.0f}"
    return f"{value * 1000:.2g} ms" if 0 < value < 0.01 else duration(value)


def source(curves: Curves) -> str:
    """Return where the numbers come from."""
    origin = "Simulated" if curves.simulated else "Raced on RabbitMQ"
    if curves.seeds > 1:
        origin += f" with {curves.seeds:,} seeds"
    else:
        origin += " once per point" if len(curves.points) > 1 else " once"
    if curves.overhead is None:
        return origin
    return f"{origin} {'and' if curves.seeds > 1 else 'with'} {overhead_text(curves.overhead)}"


def hints(curves: Curves) -> Iterator[str]:
    """Yield the best value for each strategy that has the varied setting, and whether more seeds might help."""
    for strategy in curves.tuned if len(curves.labels) > 1 else ():
        usable = [
            position
            for position, points in enumerate(curves.points)
            if points[strategy].settles and points[strategy].complete
        ]
        lowest, unbeaten = _best_positions(curves, strategy, usable)
        if len(unbeaten) < len(usable) and not curves.may_be_chance:
            doubt = "" if lowest == unbeaten else MAY_BE_CHANCE
            yield f"{quoted(curves.labels[strategy])} does best {curves.axis.where(lowest)}{doubt}."
    has_rivals = any(sum(point.complete for point in points) > 1 for points in curves.points)
    if has_rivals and (curves.may_be_chance or curves.has_open_leads):
        yield _more_seeds(curves)


def _more_seeds(curves: Curves) -> str:
    """Return the advice to add seeds, and name the rivals that may be behind by chance if there are few."""
    positions: dict[str, list[int]] = {}
    for position in range(len(curves.points)):
        for rival in open_rivals(curves, position):
            positions.setdefault(curves.labels[rival], []).append(position)
    if curves.may_be_chance or len(curves.labels) == 2 or not 0 < len(positions) <= MAX_RIVALS:
        return "Where the result is close, more seeds may reveal a winner."
    rivals = [
        f"over {quoted(label)} {curves.axis.where(places)}".rstrip() for label, places in positions.items()
    ]
    return f"The lead may be chance {', and '.join(rivals)}. More seeds may settle that."


def warnings(curves: Curves) -> Iterator[str]:
    """Yield a sentence about each kind of point whose value can't be taken as it is."""
    if overloaded := _affected(curves, lambda point: not point.settles):
        yield f"The backlog was still growing for {overloaded}, so longer runs may have longer waits."
    if incomplete := _affected(curves, lambda point: not point.complete):
        most = plural(int(curves.samples["missing"].max()), "task")
        share = "Some tasks" if curves.summary else f"Up to {most} per run"
        yield f"{share} went undone for {incomplete}; those numbers cover only the other tasks."
    if duplicates := _affected(curves, lambda point: point.estimates["done_twice"].mean > 0):
        yield f"Some tasks were done twice for {duplicates}."
    if curves.overhead:
        durations = curves.samples[WORK].mean(axis=2).min(axis=0)
        strategy = int(durations.argmin())
        if 0 < NOTABLE_OVERHEAD * durations[strategy] < curves.overhead:
            whose = f" for {quoted(curves.labels[strategy])}" if np.ptp(durations) > curves.overhead else ""
            yield (
                f"The overhead is up to {curves.overhead / durations[strategy]:.0%} of the average task's"
                f" duration{whose}, so the results may differ from textbook formulas, which ignore it."
            )


def _affected(curves: Curves, is_affected: Callable[[Point], bool]) -> str:
    by_place: dict[str, list[str]] = {}
    for strategy, label in enumerate(curves.labels):
        positions = [
            position for position, points in enumerate(curves.points) if is_affected(points[strategy])
        ]
        if positions:
            by_place.setdefault(curves.axis.where(positions), []).append(quoted(label))
    parts = [f"{some(labels, 5)} {place}".rstrip() for place, labels in by_place.items()]
    return ", and for ".join(parts)


def has_overlapping_winner(curves: Curves) -> bool:
    """Return True if a leading strategy beats another although their confidence intervals overlap."""
    column = curves.quantity.column
    return any(
        points[other].estimates[column].low < points[leader].estimates[column].high
        for points, leaders in zip(curves.points, curves.leaders, strict=True)
        for leader, other in product(leaders, range(len(points)))
        if other not in leaders and points[other].complete
    )


def broker_check(curves: Curves) -> str:
    """Return how far the broker was from the model on the same tasks, or "" if there was no race."""
    if not curves.dots:
        return ""

    def distance(dot: Dot) -> float:
        return abs(dot.measured - dot.predicted)

    races = len({dot.position for dot in curves.dots})
    sizes = sorted({dot.tasks for dot in curves.dots})
    tasks = plural(sizes[0], "task") if len(sizes) == 1 else f"{sizes[0]:,} to {sizes[-1]:,} tasks"
    worst = max(curves.dots, key=distance)
    place = f"{quoted(curves.labels[worst.strategy])} {curves.axis.where([worst.position])}".rstrip()
    return capitalized(
        f"in {plural(races, 'race')} of {tasks} on RabbitMQ, the {curves.quantity.noun} was typically"
        f" {amount(curves, median(map(distance, curves.dots)))} from the model's on the same tasks. The largest gap was"
        f" for {place}: {amount(curves, worst.measured)} measured, {amount(curves, worst.predicted)} simulated."
    )
