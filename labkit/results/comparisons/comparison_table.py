"""Define the rows of a comparison's table."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import product
from statistics import median
from typing import NamedTuple

from labkit.base.words import duration, natural
from labkit.results.phrases import time_range
from labkit.results.ranking.focus import (
    Group,
    class_name,
    class_of,
    groups_of,
    plausible_focuses,
    requested_focus,
)
from labkit.results.ranking.measures import (
    BURST_TIME,
    FINISH_TIE_BREAKERS,
    LONGEST_WAIT,
    OUT_OF_ORDER,
    WORKER_SECONDS,
    Measure,
    measures_of,
    task_measure,
)
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.unseen_work import is_unseen
from labkit.results.ranking.verdict import Verdict

MISSING = "–"
UNKNOWN = "unknown"
MAX_CLASS_ROWS = 4  # with more classes, the table contrasts one class with all others
MAX_WORKERS_LISTED = 5
RATE_UNITS = {"second": ("s", 1), "minute": ("min", 60), "hour": ("h", 3600)}  # symbols and seconds
# The rows that hold even for a command that acknowledges before its work
SEEN_IN_ACKS = ("Done", "Stranded", "Unknown", "Workers", "Peak workers", "Tasks per worker", "Redelivered")
OVERALL_WAITS = (task_measure("median", "wait"), task_measure("p95", "wait"))
Column = Callable[[Result], float | None]


class Row(NamedTuple):
    """One row of a comparison's table.

    Attributes:
        heading: The name of the measure, such as "Total time".
        meaning: An explanation of the measure, or "" if it needs none.
        texts: The formatted value for each strategy.
        values: The numeric value for each strategy, or None where a number would be misleading. Times are in seconds
            on the clock, while ``texts`` shows them in the workload's own units.
    """

    heading: str
    meaning: str
    texts: tuple[str, ...]
    values: tuple[float | None, ...]


class _Metric(NamedTuple):
    """How to make a row. ``text`` is only called for a result that has a ``value``."""

    heading: str
    value: Column
    text: Callable[[Result], str]
    meaning: str = ""
    missing: str = MISSING


def rows(verdict: Verdict) -> list[Row]:
    """Return the rows that say something about these results, starting with what the comparison is about."""
    table = []
    for metric in _metrics(verdict):
        cells = [_cell(metric, result) for result in verdict.results]
        texts = tuple(text for text, _ in cells)
        values = tuple(value for _, value in cells)
        table.append(Row(metric.heading, metric.meaning, texts, values))
    return table


def _cell(metric: _Metric, result: Result) -> tuple[str, float | None]:
    if metric.heading not in SEEN_IN_ACKS and is_unseen(result):
        return UNKNOWN, None
    value = metric.value(result)
    return metric.missing if value is None else metric.text(result), value


def other_differences(verdict: Verdict) -> list[Measure]:
    """Return the measures of other goals on which the strategies differ, if the lab only guessed the goal."""
    results = verdict.results
    if len(verdict.complete) < 2 or requested_focus(results) == verdict.focus:
        return []
    deciding = {measure.heading for measure in verdict.measures}
    differences = []
    for focus in plausible_focuses(results):
        for measure in measures_of(results, focus, groups_of(results, focus)):
            if measure.heading not in deciding and _differs(verdict, measure):
                differences.append(measure)
    return differences


def _differs(verdict: Verdict, measure: Measure) -> bool:
    """Return True if the strategies have different counts, or times that differ by more than noise."""
    if measure.quantity == "count":
        return len(set(map(measure.value, verdict.complete))) > 1
    return any(measure.seems_to_beat(*pair) for pair in product(verdict.complete, repeat=2))


def _metrics(verdict: Verdict) -> Iterator[_Metric]:
    results = verdict.results
    differences = other_differences(verdict)
    yield _Metric(
        "Done",
        lambda result: result.done,
        lambda result: f"{result.done:,} of {result.total:,}",
        "tasks that were finished (or acknowledged, if the lab can't observe the worker directly)",
    )
    yield _Metric("Lost", _known_losses, lambda result: f"{result.lost:,}", missing=UNKNOWN)
    if verdict.focus == "safety" or any(result.stranded for result in results):
        yield _count(
            "Stranded",
            lambda result: result.stranded,
            "tasks that were still in a queue, or held unacknowledged by a worker, when the run ended",
        )
    if any(result.facts.counts.handed_over for result in results):
        yield _count(
            "Unknown",
            lambda result: result.facts.counts.handed_over,
            "tasks that left their queue without the lab ever seeing a worker process them",
        )
    if verdict.focus == "order" or OUT_OF_ORDER in differences:
        yield _Metric(
            "Out of order",
            lambda result: result.out_of_order if result.complete else None,
            lambda result: f"{result.out_of_order:,}",
            "tasks that finished after a later task with the same key",
        )
    for group in _groups(verdict):
        yield from _wait_pair(group)
        yield _times(
            task_measure("mean", "wait", group), "the average time from publishing until a task started"
        )
    for measure in differences:
        if measure.group is not None:
            yield _times(measure, f"{measure.noun}, which would count with another focus")
    if BURST_TIME in [*verdict.measures, *differences]:
        yield _Metric(
            "Time per burst",
            lambda result: median(result.bursts) if result.bursts and result.complete else None,
            lambda result: time_range(
                [seconds * result.facts.conditions.speed_up for seconds in result.bursts]
            ),
            "the time from the start of a burst until its last task finished, for the fastest and the slowest burst",
        )
    yield _Metric(
        "Total time",
        lambda result: result.makespan if has_times(result) else None,
        _total_time,
        "the time from the start of the run until the last task finished",
        missing="incomplete",
    )
    if verdict.focus == "time" and any(result.bound_ratio for result in results):
        yield _Metric(
            "Over the ideal",
            lambda result: None if result.bound_ratio is None else result.bound_ratio - 1,
            lambda result: f"{(result.bound_ratio or 1) - 1:.0%}",
            "how much longer the run took than the calculated minimum, which no schedule can beat",
        )
    is_guess = requested_focus(results) != verdict.focus
    if not verdict.groups or (is_guess and any(_differs(verdict, wait) for wait in OVERALL_WAITS)):
        yield from _wait_pair(None)
    yield _times(LONGEST_WAIT, "the longest time from publishing a task until a worker started it")
    p95, mean, longest = FINISH_TIE_BREAKERS
    yield _times(mean, "the average time from publishing a task until it finished")
    yield _times(p95, "95% of the tasks finished within this time of being published")
    leaders = [verdict.trade_off.leader] if verdict.trade_off else verdict.winners
    if any(verdict.advantage(*pair) is longest for pair in product(leaders, verdict.complete)):
        yield _times(longest, "the longest time from publishing a task until it finished")
    if len({result.workers for result in results}) > 1 and not any(
        result.facts.scaling for result in results
    ):
        yield _count("Workers", lambda result: result.workers)
    yield _Metric(
        WORKER_SECONDS.heading,
        lambda result: result.worker_seconds,
        WORKER_SECONDS.text,
        "the time for which workers were running, busy or not, summed over all workers",
    )
    yield _count(
        "Peak workers",
        lambda result: result.peak_workers,
        "the most workers running or starting at the same time",
    )
    yield _count(
        "Interrupted",
        lambda result: result.interrupted,
        "how many times a task was cut short because its worker was killed or crashed",
    )
    has_pools = any(result.slots > result.workers for result in results)
    if has_pools and len({result.slots for result in results}) > 1:
        yield _count("Slots", lambda result: result.slots)
    yield _Metric(
        "Tasks per worker",
        lambda result: max(result.tasks_per_worker.values(), default=None),
        _tasks_per_worker,
        "how many tasks each worker finished",
    )
    yield _Metric(
        "Load balance",
        lambda result: result.spread,
        lambda result: f"{result.spread:.2f}",
        "Jain's fairness index of how busy each worker was while it was connected. It is 1 if all were"
        " equally busy, and 0.5 if one of two sat idle",
    )
    yield _count("Redelivered", lambda result: result.redelivered)
    yield _count(
        "Done twice",
        lambda result: result.done_twice,
        "tasks that were finished or acknowledged more than once",
    )
    unit = _rate_unit(verdict.complete)
    yield _Metric(
        "Throughput",
        lambda result: result.throughput if has_times(result) else None,
        partial(_throughput, unit),
        f"tasks finished per {unit}",
    )


def _known_losses(result: Result) -> int | None:
    """Return None instead of 0 if some tasks left their queue without the lab seeing what became of them."""
    return None if result.facts.counts.handed_over and not result.lost else result.lost


def _count(heading: str, count: Callable[[Result], int], meaning: str = "") -> _Metric:
    return _Metric(heading, count, lambda result: f"{count(result):,}", meaning)


def _groups(verdict: Verdict) -> list[Group]:
    labels = [label for group in verdict.groups for label in sorted(group.labels)]
    if verdict.focus == "class" and len(labels) <= MAX_CLASS_ROWS:
        return [Group(class_name(label), class_of, frozenset([label])) for label in labels]
    return verdict.groups


def _wait_pair(group: Group | None) -> Iterator[_Metric]:
    meaning = "of the tasks started within this time of being published"
    yield _times(task_measure("median", "wait", group), f"half {meaning}")
    yield _times(task_measure("p95", "wait", group), f"95% {meaning}")


def _times(measure: Measure, meaning: str) -> _Metric:
    return _Metric(measure.heading, partial(_known_value, measure), measure.text, meaning)


def has_times(result: Result) -> bool:
    """Return False if a run left out tasks by accident, so that its times would mislead."""
    return result.complete or result.sheds_load


def _known_value(measure: Measure, result: Result) -> float | None:
    """Return None for unknown waits, and for a run or a group whose unfinished tasks would have waited forever."""
    is_known = measure.quantity != "wait" or result.facts.waits_are_known
    has_tasks = measure.group.waits(result).count if measure.group else result.total
    return measure.value(result) if is_known and has_tasks and has_times(result) else None


def _total_time(result: Result) -> str:
    return duration(result.makespan * result.facts.conditions.speed_up, precise=True)


def _rate(unit: str, result: Result) -> float:
    """Return how many tasks were finished per unit of the workload's own time."""
    return result.throughput / result.facts.conditions.speed_up * RATE_UNITS[unit][1]


def _rate_unit(results: Sequence[Result]) -> str:
    """Return the shortest unit in which each sped-up run finished at least one task."""
    sped_up = [result for result in results if result.facts.conditions.speed_up > 1]
    return next((unit for unit in RATE_UNITS if all(_rate(unit, result) >= 1 for result in sped_up)), "hour")


def _throughput(unit: str, result: Result) -> str:
    rate = _rate(unit, result)
    return f"{rate:,.{0 if rate >= 100 else 1}f}/{RATE_UNITS[unit][0]}"


def _tasks_per_worker(result: Result) -> str:
    by_worker = result.tasks_per_worker
    counts = [by_worker[name] for name in sorted(by_worker, key=natural)]
    if len(counts) <= MAX_WORKERS_LISTED:
        return "/".join(map(str, counts))
    return f"{counts[0]:,} each" if min(counts) == max(counts) else f"{min(counts):,} to {max(counts):,}"
