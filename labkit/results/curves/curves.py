"""Hold a study's samples, and decide which strategies lead at each value and whose backlog never settles."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby, pairwise
from typing import NamedTuple

import numpy as np

from labkit.base.words import listed
from labkit.results.curves import chance
from labkit.results.curves.chance import Estimate, Samples
from labkit.results.ranking.measures import NOISE_SECONDS, TOTAL_TIME_NOISE, WAIT_NOISE

# These samples aren't measures, but evidence about the backlog.
LOAD = "_load"  # the work that arrives per second, divided by what the workers can do; NaN if it's unknown
WORK = "_work"  # the average seconds that a task is processed for
TREND = ("_fifth_2", "_fifth_3", "_fifth_4", "_fifth_5")  # the average wait, by when the tasks arrived
MIN_GROWTH = 1.6  # from the first to the last of those; steady growth makes it 3
MIN_BACKLOG = 3.0  # the last of those, in average tasks
MIN_SHARE_GROWING = 0.8  # of the seeds
NEGLIGIBLE = 0.02  # the share of a simulated time by which a strategy must be better to win
MAX_RANGES = 3  # of values in one phrase
PLACES = {
    "utilization": "at {} utilization",
    "workers": "with {} workers",
    "latency": "at a latency of {}",
    "spread": "at a spread of {}",
}


class Quantity(NamedTuple):
    """A column of ``curves.csv`` by which strategies can be ranked; less is better."""

    column: str
    noun: str

    @property
    def is_time(self) -> bool:
        """True for seconds, and False for a number of tasks."""
        return self.column.endswith("_seconds")

    @property
    def grows_with_tasks(self) -> bool:
        """True for a total, which a part of the workload says nothing about."""
        return self == TOTAL_TIME or not self.is_time


AVERAGE_WAIT = Quantity("waiting_mean_seconds", "average wait")
P95_WAIT = Quantity("waiting_95_percent_seconds", "95th-percentile wait")
AVERAGE_FINISH = Quantity("finish_mean_seconds", "average time to finish")
TOTAL_TIME = Quantity("makespan_seconds", "total time")
OUT_OF_ORDER = Quantity("out_of_order", "number of tasks out of order")


@dataclass(frozen=True)
class Axis:
    """The setting that a study varies.

    Attributes:
        name: The setting's name, or "" if the study varies only the seed and so has a single point.
        values: Its values, in ascending order.
        seconds: How many seconds a value of 1 stands for, or 0 if the setting isn't a time.
    """

    name: str = ""
    values: tuple[float, ...] = (0.0,)
    seconds: float = 0.0

    def text(self, value: float) -> str:
        """Return a value with its unit."""
        if self.name == "utilization":
            return f"{value * 100:g}%"
        if not self.seconds:
            return f"{value:,.10g}"
        seconds = value * self.seconds
        return f"{seconds * 1000:g} ms" if self.values[-1] * self.seconds < 1 else f"{seconds:g} s"

    def where(self, positions: Sequence[int]) -> str:
        """Return a phrase such as "at 10% or 50% to 90% utilization", or "" if nothing is varied."""
        if not self.name:
            return ""
        ranges = []
        for _, run in groupby(enumerate(positions), key=lambda pair: pair[1] - pair[0]):
            first, *others = (self.text(self.values[position]) for _, position in run)
            ranges.append(f"{first} to {others[-1]}" if others else first)
        if len(ranges) > MAX_RANGES:
            return f"at {len(positions)} of the {len(self.values)} points"
        values = listed(ranges, "or")
        if self.name == "workers" and values == "1":
            return "with 1 worker"
        if self.name in PLACES:
            return PLACES[self.name].format(values)
        return f"when {self.name.replace('_', ' ')} is {values}"

    @property
    def heading(self) -> str:
        """The setting's name in a table or a chart."""
        usual = {
            "latency": "One-way latency",
            "mean": "Mean duration",
            "count": "Number of tasks",
            "spread": "Spread of durations",
        }
        return usual.get(self.name, self.name.replace("_", " ").capitalize())


class Point(NamedTuple):
    """How one strategy did at one value of the varied setting.

    Attributes:
        value: The value of the setting.
        strategy: The strategy's label.
        estimates: The ``mean``, ``low`` and ``high`` of each measure, by its column in ``curves.csv``.
        wins: True if the strategy is significantly better than all others at this value.
        settles: False if the backlog kept growing, so that a longer run would have longer waits.
        complete: False if some tasks weren't done. The measures then cover only the other tasks.
    """

    value: float
    strategy: str
    estimates: Mapping[str, Estimate]
    wins: bool
    settles: bool
    complete: bool


class Summary(NamedTuple):
    """The points of a study whose individual seeds weren't saved."""

    points: list[list[Point]]
    seeds: int


class Dot(NamedTuple):
    """One strategy in a short race on the broker, with what the model predicts for the same tasks."""

    position: int  # of the value on the axis
    strategy: int
    measured: float
    predicted: float
    tasks: int
    is_comparable: bool  # with the curve


@dataclass(frozen=True, eq=False, repr=False)
class Curves:
    """The numbers of a study.

    Attributes:
        axis: The varied setting.
        labels: The label of each strategy.
        quantity: The measure that decides who wins.
        samples: For each measure, an array by value, strategy and seed. Times are in the workload's own seconds.
        description: The workers and the workload.
        notes: Sentences about assumptions and limits.
        simulated: True if the model worked out the points, and False if each one was raced on the broker.
        may_be_chance: True if the result depends on random numbers that weren't varied.
        dots: The races that checked the model.
        tuned: The indices of the strategies whose own setting is varied.
        kinds: For each strategy, the name of the registered strategy that it's a variant of, or "".
        title: The chart's title, or "" to use the finding.
        overhead: The model's seconds per delivery, or None if the points were raced or the file didn't say.
        summary: What ``curves.csv`` says, if that is all there is. ``samples`` then holds only the averages.
    """

    axis: Axis
    labels: tuple[str, ...]
    quantity: Quantity
    samples: Mapping[str, Samples]
    description: str = ""
    notes: tuple[str, ...] = ()
    simulated: bool = True
    may_be_chance: bool = False
    dots: tuple[Dot, ...] = ()
    tuned: tuple[int, ...] = ()
    kinds: tuple[str, ...] = ()
    title: str = ""
    overhead: float | None = None
    summary: Summary | None = None

    @property
    def seeds(self) -> int:
        """How many times each point was run."""
        return self.summary.seeds if self.summary else int(self.samples[self.quantity.column].shape[2])

    @property
    def columns(self) -> list[str]:
        """The names of the measures."""
        return [column for column in self.samples if not column.startswith("_")]

    @cached_property
    def points(self) -> list[list[Point]]:
        """For each value, the point of each strategy."""
        if self.summary:
            return self.summary.points
        return [
            [self._point(position, strategy) for strategy in range(len(self.labels))]
            for position in range(len(self.axis.values))
        ]

    @cached_property
    def leaders(self) -> list[list[int]]:
        """For each value, the strategies that did every task and that no other such strategy clearly beats.

        The test is a paired t-test on a log scale. A lead of less than 2% (5% or 10% on the broker) doesn't count; for
        the average wait, that's a share of the time to finish.
        """
        if self.summary:
            return [
                [strategy for strategy, point in enumerate(points) if point.wins] for points in self.points
            ]
        leaders = []
        for position in range(len(self.axis.values)):
            contenders = self.contenders(position)
            best = self.best_of([(position, strategy) for strategy in contenders], len(self.axis.values))
            leaders.append([contenders[index] for index in best])
        return leaders

    def contenders(self, position: int) -> list[int]:
        """Return the strategies that did every task at this position, and have a value for the deciding measure."""
        samples = self.samples[self.quantity.column][position]
        return [
            strategy
            for strategy in range(len(self.labels))
            if self.is_complete(position, strategy) and not np.isnan(samples[strategy]).any()
        ]

    @property
    def overloaded(self) -> list[int]:
        """The positions at which no strategy's backlog settles."""
        return [
            position
            for position, points in enumerate(self.points)
            if not any(point.settles for point in points)
        ]

    @property
    def has_open_leads(self) -> bool:
        """True if two leaders are far enough apart to matter, but the difference isn't significant."""
        for position, leaders in enumerate(self.leaders):
            means = self.samples[self.quantity.column][position, leaders].mean(axis=1)
            if len(leaders) > 1 and np.ptp(means) > self._negligible((position, leaders[means.argmin()])):
                return True
        return False

    def best_of(self, cells: Sequence[tuple[int, int]], tests: int = 1) -> list[int]:
        """Return the indices of the best of these pairs of a position and a strategy, as one of several ``tests``."""
        if not cells:
            return []
        samples = np.array([self.samples[self.quantity.column][cell] for cell in cells])
        best = cells[int(samples.mean(axis=1).argmin())]
        return chance.leaders(samples, chance.RISK / tests, self._negligible(best))

    def lowest_of(self, cells: Sequence[tuple[int, int]]) -> list[int]:
        """Return the indices of the cells with the lowest mean, or one that differs from it too little to matter."""
        if not cells:
            return []
        means = np.array([self.samples[self.quantity.column][cell].mean() for cell in cells])
        limit = self._negligible(cells[int(means.argmin())])
        return [index for index, gap in enumerate(means - means.min()) if gap <= limit]

    def _negligible(self, cell: tuple[int, int]) -> float:
        value = float(self.samples[self.quantity.column][cell].mean())
        if not self.quantity.is_time:
            return 2 * math.sqrt(2 * value) if self.seeds == 1 else NEGLIGIBLE * value
        if self.quantity == AVERAGE_WAIT:
            # Half of a wait that nobody would notice is still nothing.
            value += float(self.samples[WORK][cell].mean())
        if self.simulated:
            return NEGLIGIBLE * value
        noise = TOTAL_TIME_NOISE if self.quantity == TOTAL_TIME or self.seeds > 1 else WAIT_NOISE
        return max(noise * value, NOISE_SECONDS if self.seeds == 1 else 0.0)

    def is_complete(self, position: int, strategy: int) -> bool:
        """Return True if the strategy did every task, with every seed."""
        return not self.samples["missing"][position, strategy].any()

    def settles(self, position: int, strategy: int) -> bool:
        """Return False if more work arrives than the workers can do, or if the waits grew throughout the runs."""
        if self.summary:
            return self.points[position][strategy].settles
        if self.samples[LOAD][position, strategy].mean() > 1 - 1e-9:
            return False
        waits = np.array([self.samples[fifth][position, strategy] for fifth in TREND])
        trend = waits.mean(axis=1)
        return not (
            all(earlier < later for earlier, later in pairwise(trend))
            and trend[-1] > MIN_GROWTH * trend[0]
            and trend[-1] > MIN_BACKLOG * self.samples[WORK][position, strategy].mean()
            and (waits[-1] > waits[0]).mean() >= MIN_SHARE_GROWING
        )

    def _point(self, position: int, strategy: int) -> Point:
        settles = self.settles(position, strategy)
        is_alone_in_front = self.leaders[position] == [strategy] and len(self.labels) > 1
        return Point(
            self.axis.values[position],
            self.labels[strategy],
            {column: Estimate.of(self.samples[column][position, strategy]) for column in self.columns},
            wins=is_alone_in_front and settles and not self.may_be_chance,
            settles=settles,
            complete=self.is_complete(position, strategy),
        )
