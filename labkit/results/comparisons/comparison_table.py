"""Define the rows of a comparison's table."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from statistics import median
from typing import NamedTuple

from labkit.base.words import duration, natural
from labkit.results.phrases import time_range
from labkit.results.ranking.focus import Group, class_name, plausible_focuses, requested_focus
from labkit.results.ranking.measures import (
    FINISH_95,
    FINISH_MEAN,
    LONGEST_WAIT,
    LOOPING,
    WORKER_SECONDS,
    Measure,
    task_measure,
)
from labkit.results.ranking.rule import finish_measure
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


def _metrics(verdict: Verdict) -> Iterator[_Metric]:
    results = verdict.results
    yield _Metric(
        "Done",
        lambda result: result.done,
        lambda result: f"{result.done:,} of {result.total:,}",
        "tasks that were finished (or acknowledged, if the lab can't observe the worker directly)",
    )
    yield _Metric("Lost", _known_losses, lambda result: f"{result.lost:,}", missing=UNKNOWN)
    if any(result.dead_lettered or result.failed_attempts for result in results):
        yield _count(
            "Dead-lettered", lambda result: result.dead_lettered, "tasks that ended up in a dead-letter queue"
        )
        yield _count(
            "Failed attempts",
            lambda result: result.failed_attempts,
            "how many times a task failed with an error",
        )
    if verdict.focus == "safety" or any(result.stranded for result in results):
        yield _count(
            "Stranded",
            lambda result: result.stranded,
            "tasks that were still in a queue, or held unacknowledged by a worker, when the run ended",
        )
    if any(result.looping for result in results):
        meaning = "stranded tasks that kept failing and being requeued, until the lab ended the run"
        yield _count(LOOPING.heading, lambda result: result.looping, meaning)
    if any(result.facts.counts.handed_over for result in results):
        yield _count(
            "Unknown",
            lambda result: result.facts.counts.handed_over,
            "tasks that left their queue without the lab ever seeing a worker process them",
        )
    if verdict.deadline is not None:
        share = verdict.measures[-1]
        meaning = "the share of these tasks that finished within this time of being published"
        yield _Metric(share.heading, share.amount, share.text, meaning)
    # If the lab only guessed the goal, the user may care about the order after all.
    is_guess = results and not requested_focus(results) and verdict.deadline is None
    if verdict.focus == "order" or (is_guess and "order" in plausible_focuses(results)):
        yield _count(
            "Out of order",
            lambda result: result.out_of_order,
            "tasks that finished after a later task with the same key",
        )
    for group in _groups(verdict):
        yield _finish(finish_measure(results, group))
        yield from _wait_pair(group)
        yield _times(
            task_measure("mean", "wait", group), "the average time from publishing until a task started"
        )
    if any(result.bursts for result in results):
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
        lambda result: result.makespan if result.done else None,
        _total_time,
        "the time from the start of the run until the last task finished",
    )
    if verdict.focus == "time" and any(result.bound_ratio for result in results):
        yield _Metric(
            "Over the ideal",
            lambda result: None if result.bound_ratio is None else result.bound_ratio - 1,
            lambda result: f"{(result.bound_ratio or 1) - 1:.0%}",
            "how much longer the run took than the calculated minimum, which no schedule can beat",
        )
    yield from _wait_pair(None)
    yield _times(LONGEST_WAIT, "the longest time from publishing a task until a worker started it")
    yield _finish(FINISH_MEAN)
    yield _finish(FINISH_95)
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
    unit = _rate_unit([result for result in results if result.done])
    yield _Metric(
        "Throughput",
        lambda result: result.throughput if result.done else None,
        partial(_throughput, unit),
        f"tasks finished per {unit}",
    )


def _known_losses(result: Result) -> int | None:
    """Return None instead of 0 if some tasks left their queue without the lab seeing what became of them."""
    return None if result.facts.counts.handed_over and not result.lost else result.lost


def _count(heading: str, count: Callable[[Result], int], meaning: str = "") -> _Metric:
    return _Metric(heading, count, lambda result: f"{count(result):,}", meaning)


def _groups(verdict: Verdict) -> list[Group]:
    """Return the verdict's two groups, and each class within the second one if there are only a few."""
    groups = list(verdict.groups)
    if verdict.focus == "class" and 1 < len(groups[1].labels) < MAX_CLASS_ROWS:
        others = groups[1]
        groups += [
            Group(class_name(label), others.label_of, frozenset([label])) for label in sorted(others.labels)
        ]
    return groups


def _finish(measure: Measure) -> _Metric:
    if measure.heading.startswith(FINISH_MEAN.heading):
        return _times(measure, "the average time from publishing a task until it finished")
    return _times(measure, "95% of the tasks finished within this time of being published")


def _wait_pair(group: Group | None) -> Iterator[_Metric]:
    meaning = "of the tasks started within this time of being published"
    yield _times(task_measure("median", "wait", group), f"half {meaning}")
    yield _times(task_measure("p95", "wait", group), f"95% {meaning}")


def _times(measure: Measure, meaning: str) -> _Metric:
    return _Metric(measure.heading, partial(_known_value, measure), measure.text, meaning)


def _known_value(measure: Measure, result: Result) -> float | None:
    return None if measure.amount(result) is None else measure.value(result)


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
