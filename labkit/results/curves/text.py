"""Say who wins where, how far the broker is from the model, and what limits the result."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, product
from statistics import median

import numpy as np

from labkit.base.words import duration, listed, plural, some
from labkit.results.curves.curves import WORK, Curves, Dot, Point
from labkit.results.overhead import overhead_text
from labkit.results.phrases import capitalized, quoted

MAX_CLAUSES = 3  # of a headline
MAX_LEADERS = 2  # that a headline names for one value
MAX_RANGES = 3  # of values in one clause
PLACES = {
    "utilization": "at {} utilization",
    "workers": "with {} workers",
    "latency": "at a latency of {}",
    "spread": "at a spread of {}",
}
NOTABLE_OVERHEAD = 0.01  # as a share of a task's duration


def headline(curves: Curves) -> str:
    """Return the main finding, without a final period."""
    if curves.summary:
        # Without the seeds, nothing can be tested for significance.
        return capitalized(f"{curves.quantity.noun} {_where(curves, range(len(curves.points)))}".rstrip())
    if len(curves.labels) == 1:
        return _single_line(curves)
    positions = range(len(curves.points))
    finishers = {tuple(point.strategy for point in points if point.complete) for points in curves.points}
    if [*map(len, finishers)] == [1]:
        return f"Only {quoted(*finishers.pop())} got every task done {_where(curves, positions)}".rstrip()
    overloaded = [
        position for position in positions if not any(point.settles for point in curves.points[position])
    ]
    if len(overloaded) == len(positions):
        return f"No strategy's backlog settles {_where(curves, overloaded)}".rstrip()
    clauses = _winning_clauses(curves)
    if not clauses:
        return _without_winner(curves)
    named = [position for own_positions in clauses.values() for position in own_positions]
    text = _winners(curves, clauses)
    if len(named) + len(overloaded) < len(positions):
        first, *others = clauses
        is_unbeaten = (
            not others and len(first) == 1 and all(first[0] in leaders for leaders in curves.leaders)
        )
        text += ", and is never clearly beaten" if is_unbeaten else ", with no clear winner elsewhere"
    elif overloaded:
        text += f"; no backlog settles {_where(curves, overloaded)}"
    if curves.may_be_chance:
        return f"{text}, but that may be chance"
    return (
        f"{text}; the two are too close to call"
        if [*map(len, clauses)] == [2] and not curves.axis.name
        else text
    )


def _winning_clauses(curves: Curves) -> dict[tuple[int, ...], list[int]]:
    """Return the positions at which each strategy wins, or each pair of strategies if there is room for those."""
    clauses: dict[tuple[int, ...], list[int]] = {}
    for position, leaders in enumerate(curves.leaders):
        all_settle = all(curves.points[position][leader].settles for leader in leaders)
        if 0 < len(leaders) <= min(MAX_LEADERS, len(curves.labels) - 1) and all_settle:
            clauses.setdefault(tuple(leaders), []).append(position)
    alone = {leaders[0] for leaders in clauses if len(leaders) == 1}
    # A pair adds little if one of the two wins outright elsewhere.
    has_room = not alone or len(clauses) <= MAX_CLAUSES
    return {
        leaders: positions
        for leaders, positions in clauses.items()
        if len(leaders) == 1 or (has_room and alone.isdisjoint(leaders))
    }


def _winners(curves: Curves, clauses: dict[tuple[int, ...], list[int]]) -> str:
    parts = [
        (listed([quoted(curves.labels[leader]) for leader in leaders], "or"), _where(curves, positions))
        for leaders, positions in clauses.items()
    ]
    if len(parts) > MAX_CLAUSES:
        return f"The winner changes, from {' '.join(parts[0])} to {' '.join(parts[-1])}"
    # A strategy that dropped tasks may have a lower value, so the winner's isn't the lowest.
    has_dropouts = not all(
        point.complete
        for positions in clauses.values()
        for place in positions
        for point in curves.points[place]
    )
    best = (
        f"has the shortest {curves.quantity.noun}" if curves.quantity.is_time else "best keeps tasks in order"
    )
    (name, place), *others = parts
    first = f"{'Of the strategies that got every task done, ' * has_dropouts}{name} {best} {place}".rstrip()
    *earlier, last = [first, *map(" ".join, others)]
    return f"{', '.join(earlier)}, and {last}" if earlier else last


def _without_winner(curves: Curves) -> str:
    if not any(point.complete for points in curves.points for point in points):
        return "No strategy gets every task done"
    behind = {
        label: [
            position for position, leaders in enumerate(curves.leaders) if leaders and strategy not in leaders
        ]
        for strategy, label in enumerate(curves.labels)
    }
    last = max(behind, key=lambda label: len(behind[label]))
    if behind[last] and not curves.may_be_chance:
        return f"There's no clear winner, but {quoted(last)} falls behind {_where(curves, behind[last])}".rstrip()
    means = curves.samples[curves.quantity.column].mean(axis=2)
    ahead = {
        min(leaders, key=row.__getitem__)
        for leaders, row in zip(curves.leaders, means, strict=True)
        if leaders
    }
    all_complete = all(point.complete for points in curves.points for point in points)
    if len(ahead) == 1 and all_complete and curves.has_open_leads:
        return f"{quoted(curves.labels[ahead.pop()])} is ahead on the {curves.quantity.noun}, but that may be chance"
    return f"There's no clear winner on the {curves.quantity.noun} {_where(curves, range(len(curves.points)))}".rstrip()


def _single_line(curves: Curves) -> str:
    points = [point for (point,) in curves.points]
    subject = f"With {quoted(curves.labels[0])}, the {curves.quantity.noun}"

    def reading(position: int) -> str:
        value = amount(curves, points[position].estimates[curves.quantity.column].mean)
        return f"{value} {_where(curves, [position])}".rstrip()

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
    best = [usable[index] for index in curves.best_of([(position, 0) for position in usable])]
    if len(best) == len(usable):
        return f"{subject} shows no clear difference {_where(curves, usable)}"
    if curves.axis.name in PLACES:
        return f"{subject} goes from {reading(usable[0])} to {reading(usable[-1])}"
    doubt = ", but that may be chance" if curves.may_be_chance else ""
    condition = "" if all(point.complete for point in points) else ", of the runs that did every task"
    rank = "lowest" if len(best) == 1 else "lowest, or too close to call,"
    return f"{subject} is {rank} {_where(curves, best)}{condition}{doubt}"


def _where(curves: Curves, positions: Sequence[int]) -> str:
    """Return a phrase such as "at 10% or 50% to 90% utilization", or "" if nothing is varied."""
    axis = curves.axis
    if not axis.name:
        return ""
    ranges = []
    for _, run in groupby(enumerate(positions), key=lambda pair: pair[1] - pair[0]):
        first, *others = (axis.text(axis.values[position]) for _, position in run)
        ranges.append(f"{first} to {others[-1]}" if others else first)
    if len(ranges) > MAX_RANGES:
        return f"at {len(positions)} of the {len(axis.values)} points"
    values = listed(ranges, "or")
    if axis.name == "workers" and values == "1":
        return "with 1 worker"
    name = axis.name.replace("_", " ")
    return PLACES[axis.name].format(values) if axis.name in PLACES else f"when {name} is {values}"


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
        best = [usable[index] for index in curves.best_of([(position, strategy) for position in usable])]
        if len(best) < len(usable) and not curves.may_be_chance:
            yield f"{quoted(curves.labels[strategy])} does best {_where(curves, best)}."
    has_rivals = any(sum(point.complete for point in points) > 1 for points in curves.points)
    if has_rivals and (curves.may_be_chance or curves.has_open_leads):
        yield "Where the result is close, more seeds may reveal a winner."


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
            by_place.setdefault(_where(curves, positions), []).append(quoted(label))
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
    place = f"{quoted(curves.labels[worst.strategy])} {_where(curves, [worst.position])}".rstrip()
    return capitalized(
        f"in {plural(races, 'race')} of {tasks} on RabbitMQ, the {curves.quantity.noun} was typically"
        f" {amount(curves, median(map(distance, curves.dots)))} from the model's on the same tasks. The largest gap was"
        f" for {place}: {amount(curves, worst.measured)} measured, {amount(curves, worst.predicted)} simulated."
    )
