"""Define the measures by which strategies are ranked, and how large a difference must be to be more than noise."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from statistics import median

from labkit.results.focus import Group, groups_of
from labkit.results.strategy_result import Result
from labkit.words import plural, seconds

NOISE_SECONDS = 0.05
TOTAL_TIME_NOISE = 0.05  # share of the shorter time
WAIT_NOISE = 0.10  # a percentile depends on a few tasks, so it varies more than a total
COUNT_NOISE = 2.0  # standard deviations of the difference between two counts of random events


def time_text(value: float) -> str:
    """Format seconds about as precisely as they can be reproduced: "3.3 s", "0.55 s", "20 ms", "0 s"."""
    if value < 0.0005:
        return "0 s"
    return f"{value:.2f} s" if 0.0995 <= value < 0.995 else seconds(value)


def time_range(values: Sequence[float]) -> str:
    """Return the shortest and the longest of some times: "2.1 s to 2.4 s"."""
    low = time_text(min(values))
    high = time_text(max(values))
    return low if low == high else f"{low} to {high}"


@dataclass(frozen=True)
class Measure:
    """A time in seconds by which results are ranked; less is better."""

    noun: str  # "the median wait for short tasks"
    value: Callable[[Result], float]
    template: str  # what a strategy did, with {} for the value
    noise: float = WAIT_NOISE

    def text(self, result: Result) -> str:
        """Return the value with its unit."""
        return time_text(self.value(result))

    def clause(self, result: Result) -> str:
        """Return what the strategy did, in the past tense: "took 3.3 s"."""
        return self.template.replace("{}", self.text(result), 1)

    def is_noise(self, low: float, high: float) -> bool:
        """Return True if running the comparison again could reverse these two values."""
        return high - low <= max(NOISE_SECONDS, self.noise * low) or time_text(low) == time_text(high)

    def beats(self, result: Result, other: Result) -> bool:
        """Return True if the result is better than the other by more than noise."""
        low = self.value(result)
        high = self.value(other)
        return low < high and not self.is_noise(low, high)

    def leaders(self, results: Sequence[Result]) -> list[Result]:
        """Return the best result and those that tie with it, in their original order."""
        best = min(results, key=self.value)
        return [result for result in results if not self.beats(best, result)]


@dataclass(frozen=True)
class Count(Measure):
    """A number of tasks to which something bad happened."""

    if_none: str = ""

    def text(self, result: Result) -> str:
        return f"{self.value(result):,.0f}"

    def clause(self, result: Result) -> str:
        count = int(self.value(result))
        return self.template.format(plural(count, "task")) if count else self.if_none

    def is_noise(self, low: float, high: float) -> bool:
        # "Never" differs from "sometimes", however rarely.
        return low > 0 and high - low <= COUNT_NOISE * math.sqrt(low + high)


TOTAL_TIME = Measure("the total time", lambda result: result.makespan, "took {}", TOTAL_TIME_NOISE)
BURST_TIME = Measure(
    "the time per burst", lambda result: median(result.bursts), "took {} per burst", TOTAL_TIME_NOISE
)
WAIT_95 = Measure(
    "the 95th-percentile wait", lambda result: result.waiting_95, "had a 95th-percentile wait of {}"
)
OUT_OF_ORDER = Count(
    "the number of tasks out of order",
    lambda result: result.out_of_order,
    "finished {} out of order",
    if_none="kept every task in order",
)
DUPLICATES = Count(
    "the number of duplicates",
    lambda result: result.done_twice,
    "processed {} twice",
    if_none="had no duplicates",
)


def median_wait(group: Group) -> Measure:
    """Return the median wait of a group of tasks."""
    return Measure(
        f"the median wait for {group.name}",
        lambda result: group.waits(result).median,
        f"had a median wait of {{}} for {group.name}",
    )


def p95_wait(group: Group) -> Measure:
    """Return the 95th-percentile wait of a group of tasks."""
    return Measure(
        f"the 95th-percentile wait for {group.name}",
        lambda result: group.waits(result).p95,
        f"had a 95th-percentile wait of {{}} for {group.name}",
    )


def measures_of(results: Sequence[Result], focus: str) -> list[Measure]:
    """Return the measures that decide a comparison, the most important one first."""
    if groups := groups_of(results, focus):
        return [median_wait(groups[0]), p95_wait(groups[0]), TOTAL_TIME]
    if focus == "order":
        return [OUT_OF_ORDER, TOTAL_TIME]
    measures: list[Measure] = [DUPLICATES, TOTAL_TIME] if focus == "safety" else [TOTAL_TIME]
    # If tasks arrive over time, the total time may be mostly pauses, and the same for every strategy.
    if any(result.arrives for result in results):
        measures.append(BURST_TIME if all(result.bursts for result in results) else WAIT_95)
    return measures
