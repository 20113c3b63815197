"""Define the measures by which strategies are ranked, and how large a difference must be to be more than noise."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from statistics import fmean, median
from typing import Literal

from labkit.base.words import duration, plural
from labkit.results.ranking.focus import Group, fullest, requested_faults
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.fault_records import OUTAGE
from labkit.results.run_facts.task_measures import TaskTimes

NOISE_SECONDS = 0.05
TOTAL_TIME_NOISE = 0.05  # share of the shorter time
MIN_TASKS_FOR_P95 = 20  # with fewer, the 95th percentile is just the longest time
WAIT_NOISE = 0.10  # a percentile depends on a few tasks, so it varies more than a total
SWEEP_MARGIN = 0.10  # share of the best time

Quantity = Literal["total", "burst", "wait", "finish", "count"]
Statistic = Literal["median", "p95", "longest", "mean"]
_ADJECTIVES = {"median": "median", "p95": "95th-percentile", "longest": "longest", "mean": "average"}
_HEADINGS = {"median": "Median", "p95": "p95", "longest": "Longest", "mean": "Average"}


@dataclass(frozen=True)
class Measure:
    """A time in seconds by which results are ranked; less is better.

    Attributes:
        noun: The measure in a sentence, such as "the median wait for short tasks".
        value: A function that returns a result's time.
        template: What a strategy did, with {} for the time.
        noise: The share of a time by which it may differ from one run to the next.
        heading: The measure's name in a table or a chart.
        quantity: What is timed.
        without_overhead: A function that returns what a result's time would be without overhead.
        group: The tasks that are timed, or None for all tasks.
        breaks_ties: True if the measure decides only when the usual ones tie.
        of_times: A function that returns what a result's time would be if its tasks had other times.
    """

    noun: str
    value: Callable[[Result], float]
    template: str
    noise: float = WAIT_NOISE
    heading: str = ""
    quantity: Quantity = "total"
    without_overhead: Callable[[Result], float] | None = None
    group: Group | None = None
    breaks_ties: bool = False
    of_times: Callable[[Result, TaskTimes], float] = lambda result, times: times.total

    def text(self, result: Result) -> str:
        """Return the value in the workload's own units."""
        return result.facts.time_text(self.value(result))

    def clause(self, result: Result) -> str:
        """Return what the strategy did, in the past tense: "took 3.3 s"."""
        return self.template.replace("{}", self.text(result), 1)

    def is_noise(self, low: float, high: float) -> bool:
        """Return True if running the comparison again could reverse these two values."""
        return high - low <= max(NOISE_SECONDS, self.noise * low) or duration(low) == duration(high)

    def bounds(self, result: Result) -> tuple[float, float]:
        """Return the lowest and the highest value that the strategy itself may be responsible for.

        Normally, overhead is part of a strategy's cost. A busy computer or a speed-up inflates it, however, and a
        tie-breaker can depend on a single hiccup.
        """
        value = self.value(result)
        if self.without_overhead is None or not (self.breaks_ties or result.facts.is_distorted):
            return value, value
        ideal = self.without_overhead(result)
        return min(value, ideal), max(value, ideal)

    def beats(self, result: Result, other: Result) -> bool:
        """Return True if the result is better than the other by more than noise and overhead can explain.

        Two times that round to the same displayed value always tie.
        """
        if not self.seems_to_beat(result, other):
            return False
        return not self.is_noise(self.bounds(result)[1], self.bounds(other)[0])

    def seems_to_beat(self, result: Result, other: Result) -> bool:
        """Return True if the measured values favor the result by more than noise."""
        low = self.value(result)
        high = self.value(other)
        return low < high and not self.is_noise(low, high) and self.text(result) != self.text(other)

    def is_unclear(self, result: Result, other: Result) -> bool:
        """Return True if a busy computer or a speed-up may have hidden or caused a difference between the results."""
        if self.without_overhead is None or not (result.facts.is_distorted or other.facts.is_distorted):
            return False
        if self.beats(result, other) or self.beats(other, result):
            return False
        low, high = self.bounds(result)
        other_low, other_high = self.bounds(other)
        # A tie has to hold in the workload's own time, in which a millisecond may have become a second.
        negligible = NOISE_SECONDS / max(1.0, result.facts.conditions.speed_up)
        return max(high - other_low, other_high - low) > max(negligible, self.noise * min(low, other_low))

    def resolution(self, results: Sequence[Result]) -> float:
        """Return the seconds by which these results would have to differ for the lab to be sure."""
        return max(NOISE_SECONDS, *(high - low for low, high in map(self.bounds, results)))

    def leaders(self, results: Sequence[Result]) -> list[Result]:
        """Return the results that no other one beats, in their original order."""
        return [result for result in results if not any(self.beats(other, result) for other in results)]


@dataclass(frozen=True)
class Count(Measure):
    """A number of tasks to which something bad happened. Its ``noise`` is in standard deviations.

    Two counts tie if they differ by at most ``noise`` times the square root of their sum, but zero beats any other
    count.
    """

    quantity: Quantity = "count"
    if_none: str = ""

    def text(self, result: Result) -> str:
        return f"{self.value(result):,.0f}"

    def clause(self, result: Result) -> str:
        count = int(self.value(result))
        return self.template.format(plural(count, "task")) if count else self.if_none

    def is_noise(self, low: float, high: float) -> bool:
        # "Never" differs from "sometimes", however rarely.
        return low > 0 and high - low <= self.noise * math.sqrt(low + high)


@dataclass(frozen=True)
class Rate(Measure):
    """The total time of a workload, shown as tasks per second. Even a very short run averages over many tasks."""

    def text(self, result: Result) -> str:
        rate = result.throughput / result.facts.conditions.speed_up
        return f"{rate:,.0f}" if rate >= 10 else f"{rate:.2g}"

    def is_noise(self, low: float, high: float) -> bool:
        return high - low <= self.noise * low


@dataclass(frozen=True)
class Bill(Measure):
    """The time for which workers were running, shown as a number of worker-seconds."""

    def text(self, result: Result) -> str:
        seconds = self.value(result) * result.facts.conditions.speed_up
        return f"{seconds:,.0f}" if seconds >= 10 else f"{seconds:.2g}"

    def clause(self, result: Result) -> str:
        clause = super().clause(result)
        return clause.removesuffix("s") if self.text(result) == "1" else clause


def task_measure(
    statistic: Statistic, quantity: Literal["wait", "finish"], group: Group | None = None
) -> Measure:
    """Return a statistic of the waits, or of the times from publishing to finishing, of a group or of all tasks."""
    summarize = TaskTimes.waits if quantity == "wait" else TaskTimes.times_to_finish

    def read(result: Result, times: TaskTimes) -> float:
        task_ids = None if group is None else group.task_ids(result)
        return float(getattr(summarize(times, task_ids), statistic))

    name = f"{_ADJECTIVES[statistic]} {'wait' if quantity == 'wait' else 'time from publishing to finishing'}"
    whose = f" for {group.name}" if group else ""
    heading = f"{_HEADINGS[statistic]} {'wait' if quantity == 'wait' else 'time to finish'}"
    return Measure(
        noun=f"the {name}{whose}",
        value=lambda result: read(result, result.facts.times),
        template=f"had {'an' if statistic == 'mean' else 'a'} {name} of {{}}{whose}",
        heading=f"{heading}, {group.name.removeprefix('the ')}" if group else heading,
        quantity=quantity,
        without_overhead=lambda result: read(result, result.facts.times_without_overhead),
        group=group,
        of_times=read,
    )


TOTAL_TIME = Measure(
    "the total time",
    lambda result: result.makespan,
    "took {}",
    TOTAL_TIME_NOISE,
    heading="Total time",
    without_overhead=lambda result: result.facts.times_without_overhead.total,
)
# A sweep looks for the range of settings that work well, so it allows a wider margin than a race for first place.
SWEEP_TIME = replace(TOTAL_TIME, noise=SWEEP_MARGIN)
THROUGHPUT = Rate(
    "the throughput",
    TOTAL_TIME.value,
    "finished {} tasks per second",
    SWEEP_MARGIN,
    without_overhead=TOTAL_TIME.without_overhead,
)
BURST_TIME = Measure(
    "the time per burst",
    lambda result: median(result.bursts or [0.0]),
    "took {} per burst",
    TOTAL_TIME_NOISE,
    heading="Time per burst",
    quantity="burst",
    without_overhead=lambda result: median(result.facts.times_without_overhead.bursts or result.bursts),
    of_times=lambda result, times: median(times.bursts),
)
# It doesn't decide who wins, because only the user knows what a second of waiting is worth.
WORKER_SECONDS = Bill(
    "the cost",
    lambda result: result.worker_seconds,
    "used {} worker-seconds",
    TOTAL_TIME_NOISE,
    heading="Worker-seconds",
)
WAIT_95 = task_measure("p95", "wait")
FINISH_MEAN = task_measure("mean", "finish")
FINISH_95 = task_measure("p95", "finish")
LONGEST_WAIT = replace(task_measure("longest", "wait"), breaks_ties=True)
FINISH_TIE_BREAKERS = [
    replace(task_measure(statistic, "finish"), breaks_ties=True) for statistic in ("p95", "mean", "longest")
]
OUT_OF_ORDER = Count(
    "the number of tasks out of order",
    lambda result: result.out_of_order,
    "finished {} out of order",
    noise=2.0,
    heading="Out of order",
    if_none="kept every task in order",
)
# The same fault hits every run at the same moment, so these counts vary less than those of tasks out of order.
DUPLICATES = Count(
    "the number of duplicates",
    lambda result: result.done_twice,
    "processed {} twice",
    noise=1.0,
    heading="Done twice",
    if_none="had no duplicates",
)
DROPPED = Count(
    "the number of dropped tasks",
    lambda result: result.missing,
    "dropped {}",
    noise=0.0,
    if_none="dropped no tasks",
)


def group_measure(statistic: Statistic, results: Sequence[Result], group: Group | None) -> Measure:
    """Return a statistic of a group's waits, or of its times to finish if the waits are unknown."""
    return task_measure(statistic, "wait" if compares_waits(results) else "finish", group)


def measures_of(results: Sequence[Result], focus: str, groups: Sequence[Group]) -> list[Measure]:
    """Return the measures that decide a comparison, the most important one first.

    Duplicates always come first, and are left out only if every strategy ties at none. The focus's own measures follow,
    and then the total time. A group's p95 wait counts only if the group has at least 20 tasks.
    """
    measures: list[Measure] = []
    if focus == "safety" or any(result.done_twice for result in results):
        measures.append(DUPLICATES)
    if groups:
        measures.append(group_measure("median", results, groups[0]))
        if any(len(groups[0].task_ids(result)) >= MIN_TASKS_FOR_P95 for result in results):
            measures.append(group_measure("p95", results, groups[0]))
        return [*measures, TOTAL_TIME]
    if focus == "finish":
        has_p95 = any(result.total >= MIN_TASKS_FOR_P95 for result in results)
        return [*measures, FINISH_MEAN, *([FINISH_95] if has_p95 else []), TOTAL_TIME]
    if focus == "order":
        return [*measures, OUT_OF_ORDER, TOTAL_TIME]
    measures.append(TOTAL_TIME)
    # If tasks arrive over time, the total time may be mostly pauses, and the same for every strategy.
    if not any(result.arrives for result in results):
        return measures
    if fullest(results).times.burst_tasks:
        return [*measures, BURST_TIME]
    return [*measures, WAIT_95 if compares_waits(results) else FINISH_95]


def tie_breakers_of(results: Sequence[Result]) -> list[Measure]:
    """Return the measures that decide between strategies that tie on all the usual ones."""
    # During an outage, every task waits equally long, and which tasks it catches is a matter of luck.
    if OUTAGE in requested_faults(results) or any(result.facts.lost_broker for result in results):
        return []
    return [LONGEST_WAIT, *FINISH_TIE_BREAKERS] if compares_waits(results) else list(FINISH_TIE_BREAKERS)


def largest_cost(result: Result, rival: Result, groups: Sequence[Group]) -> Measure | None:
    """Return the time that grows by the largest factor from the rival to the result; None if none grows beyond a tie.

    The candidates are the total time, the times to finish, and the waits of all tasks and of each group.
    """
    candidates = [TOTAL_TIME, FINISH_MEAN, FINISH_95]
    statistics: list[Statistic] = ["longest", "median", "p95"]
    for group in [None, *groups]:
        candidates += [group_measure(statistic, [result, rival], group) for statistic in statistics]
    # Any wait is many times as long as a wait of almost zero, so the average task sets the scale for short times.
    min_scale = max(NOISE_SECONDS, fmean(result.facts.work.values()))

    def growth(measure: Measure) -> float:
        before = measure.value(rival)
        return (measure.value(result) - before) / max(before, min_scale)

    costs = [measure for measure in candidates if measure.beats(rival, result)]
    return max(costs, key=growth, default=None)


def compares_waits(results: Sequence[Result]) -> bool:
    """Return False if the times to finish stand in for the waits."""
    # Whether a command's waits can be seen depends on its prefetch count, which mustn't change the measures.
    if any(result.facts.conditions.command for result in results):
        return False
    return all(result.facts.waits_are_known for result in results if result.complete)
