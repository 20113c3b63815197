"""Define the numbers by which strategies are compared, and the margin within which two of them tie."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

from labkit.base.words import duration, plural
from labkit.results.ranking.focus import Group
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.task_measures import TaskTimes

NOISE_SECONDS = 0.05
TOTAL_TIME_NOISE = 0.05  # share of the shorter time
WAIT_NOISE = 0.10  # a percentile depends on a few tasks, so it varies more than a total
SHARE_NOISE = 0.01  # of all tasks
MIN_TASKS_FOR_P95 = 20  # with fewer, the 95th percentile is just the longest time

Quantity = Literal["total", "wait", "finish", "count", "share", "cost"]
Statistic = Literal["median", "p95", "longest", "mean"]
_ADJECTIVES = {"median": "median", "p95": "p95", "longest": "longest", "mean": "average"}
_HEADINGS = {"median": "Median", "p95": "p95", "longest": "Longest", "mean": "Average"}


@dataclass(frozen=True)
class Measure:
    """A time in seconds on the clock. Less is better, and infinity means that there was nothing to time.

    Attributes:
        heading: The measure's name in a table or a chart.
        noun: The measure in a sentence, such as "the median wait for short tasks".
        template: What a strategy won with, with {} for its number: "a total time of {}".
        of_times: A function that returns a result's value if its tasks had these times.
        quantity: What is measured.
        noise: The share of a time by which it may differ from one run to the next.
        group: The tasks that are measured, or None for all tasks.
    """

    heading: str
    noun: str
    template: str
    of_times: Callable[[Result, TaskTimes], float]
    quantity: Quantity
    noise: float
    group: Group | None = None

    def value(self, result: Result) -> float:
        """Return the number by which the result is ranked."""
        return self.of_times(result, result.facts.times)

    def amount(self, result: Result) -> float | None:
        """Return the number that people see, in the workload's own units, or None if it's unknown."""
        value = self.value(result)
        if value == math.inf or (self.quantity == "wait" and not result.facts.waits_are_known):
            return None
        return result.facts.workload_seconds(value)

    def text(self, result: Result) -> str:
        """Return the ``amount`` with its unit."""
        seconds = self.amount(result)
        return "unknown" if seconds is None else duration(seconds)

    def phrase(self, text: str) -> str:
        """Return what a strategy won or tied with: "a total time of 3.3 s"."""
        return self.template.replace("{}", text, 1)

    def is_noise(self, low: float, high: float, floor: float = NOISE_SECONDS) -> bool:
        """Return True if two values tie. Times always tie if they are at most ``floor`` seconds apart."""
        return high <= low + max(floor, self.noise * low)

    def beats(self, result: Result, other: Result) -> bool:
        """Return True if the result is better than the other by more than the margin."""
        return not self.is_noise(self.value(result), self.value(other))


@dataclass(frozen=True)
class Count(Measure):
    """A number of tasks or attempts to which something bad happened. Its ``noise`` is in standard deviations."""

    unit: str = "task"

    def amount(self, result: Result) -> float:
        return self.value(result)

    def text(self, result: Result) -> str:
        return f"{self.value(result):,.0f}"

    def phrase(self, text: str) -> str:
        count = plural(1, self.unit) if text == "1" else f"{'no' if text == '0' else text} {self.unit}s"
        return super().phrase(count)

    def is_noise(self, low: float, high: float, floor: float = 0.0) -> bool:
        # "Never" differs from "sometimes", however rarely.
        return high <= low + (self.noise * math.sqrt(low + high) if low else 0)


@dataclass(frozen=True)
class LateShare(Measure):
    """The share of tasks that missed a deadline, which is shown as the share that met it."""

    def amount(self, result: Result) -> float:
        return 1 - self.value(result)

    def text(self, result: Result) -> str:
        # Rounding down keeps "100%" for a run without any late task.
        per_mille = math.floor(round(1000 * self.amount(result), 6))
        return f"{per_mille / 10:g}%"

    def is_noise(self, low: float, high: float, floor: float = 0.0) -> bool:
        return round(high - low, 9) <= self.noise


@dataclass(frozen=True)
class Bill(Measure):
    """The time for which workers were running, shown as a number of worker-seconds."""

    def text(self, result: Result) -> str:
        seconds = result.facts.workload_seconds(self.value(result))
        return f"{seconds:,.0f}" if seconds >= 10 else f"{seconds:.2g}"

    def phrase(self, text: str) -> str:
        return "1 worker-second" if text == "1" else super().phrase(text)


def task_measure(
    statistic: Statistic, quantity: Literal["wait", "finish"], group: Group | None = None
) -> Measure:
    """Return a statistic of the waits, or of the times from publishing to finishing, of a group or of all tasks."""
    summarize = TaskTimes.waits if quantity == "wait" else TaskTimes.times_to_finish

    def read(result: Result, times: TaskTimes) -> float:
        summary = summarize(times, None if group is None else group.task_ids(result))
        return float(getattr(summary, statistic)) if summary.count else math.inf

    what = "wait" if quantity == "wait" else "time to finish"
    name = f"{_ADJECTIVES[statistic]} {what}"
    whose = f" for {group.name}" if group else ""
    return Measure(
        heading=_heading(f"{_HEADINGS[statistic]} {what}", group),
        noun=f"the {name}{whose}",
        template=f"{'an' if statistic == 'mean' else 'a'} {name} of {{}}{whose}",
        of_times=read,
        quantity=quantity,
        noise=WAIT_NOISE,
        group=group,
    )


def finish_measure(tasks: int, group: Group | None = None) -> Measure:
    """Return the p95 time to finish of this many tasks, or their average if they are too few for a p95."""
    return task_measure("p95" if tasks >= MIN_TASKS_FOR_P95 else "mean", "finish", group)


def late_share(deadline: float, group: Group | None = None) -> Measure:
    """Return the share of tasks that didn't finish within ``deadline`` seconds of the workload's own time."""

    def read(result: Result, times: TaskTimes) -> float:
        task_ids = times.ready.keys() if group is None else group.task_ids(result)
        limit = deadline / result.facts.conditions.speed_up
        late = sum(times.took.get(task_id, math.inf) > limit for task_id in task_ids)
        return late / len(task_ids) if task_ids else 1.0

    within = f"within {deadline:g} s" if deadline < 100 else f"within {duration(deadline)}"
    tasks = "the tasks" if group is None else group.tasks_name
    return LateShare(
        heading=_heading(f"Done {within}", group),
        noun=f"the share of {tasks} done {within}",
        template=f"{{}} of {tasks} done {within}",
        of_times=read,
        quantity="share",
        noise=SHARE_NOISE,
        group=group,
    )


def _heading(name: str, group: Group | None) -> str:
    return f"{name}, {group.name.removeprefix('the ')}" if group else name


def _count(heading: str, read: Callable[[Result], int], noise: float) -> Count:
    what = heading.lower()
    return Count(
        heading, f"the number of tasks {what}", f"{{}} {what}", lambda result, _: read(result), "count", noise
    )


TOTAL_TIME = Measure(
    heading="Total time",
    noun="the total time",
    template="a total time of {}",
    of_times=lambda _, times: times.total if times.finished else math.inf,
    quantity="total",
    noise=TOTAL_TIME_NOISE,
)
WAIT_95 = task_measure("p95", "wait")
LONGEST_WAIT = task_measure("longest", "wait")
FINISH_MEAN = task_measure("mean", "finish")
FINISH_95 = task_measure("p95", "finish")
UNDONE = _count("Left undone", lambda result: result.missing, noise=0.0)
# One such task is as bad as many, because the run never ends.
LOOPING = _count("In a requeue loop", lambda result: result.looping, noise=math.inf)
OUT_OF_ORDER = _count("Out of order", lambda result: result.out_of_order, noise=2.0)
# The same fault hits every run at the same moment, so these counts vary less than those of tasks out of order.
DUPLICATES = _count("Done twice", lambda result: result.done_twice, noise=1.0)
FAILED_ATTEMPTS = Count(
    heading="Failed attempts",
    noun="the number of failed attempts",
    template="{}",
    of_times=lambda result, _: result.failed_attempts,
    quantity="count",
    noise=1.0,
    unit="failed attempt",
)
# It never decides, because only the user knows what a second of waiting is worth.
WORKER_SECONDS = Bill(
    heading="Worker-seconds",
    noun="the cost",
    template="{} worker-seconds",
    of_times=lambda result, _: result.worker_seconds,
    quantity="cost",
    noise=TOTAL_TIME_NOISE,
)
