"""Describe a number of messages over time, and how much is known about its peak."""

import itertools
import statistics
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

MIN_GAP = 2.0  # seconds between two samples from which nothing is assumed about the time in between

Period = tuple[float, float]  # from and until, in seconds


class Step(NamedTuple):
    """A number of messages that the API reported from ``start`` to ``end``, in seconds."""

    start: float
    end: float
    value: int


class Peak(NamedTuple):
    """The range in which the real peak lies. The API can miss a peak, so ``at_most`` is None if nothing limits it."""

    at_least: int = 0
    at_most: int | None = None

    @property
    def is_exact(self) -> bool:
        """True if the API can't have missed a higher peak."""
        return self.at_least == self.at_most


def highest(peaks: Iterable[Peak]) -> Peak:
    """Return the range in which the highest of these peaks lies."""
    given = list(peaks)
    limits = [peak.at_most for peak in given if peak.at_most is not None]
    at_most = max(limits) if given and len(limits) == len(given) else None
    return Peak(max((peak.at_least for peak in given), default=0), at_most)


@dataclass(frozen=True)
class Curve:
    """A number of messages at each of the ``times``, in seconds; None where the API had no number.

    A new number was measured at some point since the previous sample, so each value stands for that period.

    Attributes:
        gone_at: When a worker disconnected for good.
        begins_at: The earliest time at which a worker can have connected.
        real_peak: What the API's numbers prove about the highest value, including the moments between its reports.
        ceilings: For each value, the most that a worker can have held since the previous one; None if that's unknown.
        brief: The periods in which a worker received and answered messages that were gone by the next report.
        absences: The periods in which a worker is known not to have been there. They have neither steps nor gaps.
    """

    times: Sequence[float]
    values: Sequence[int | None]
    gone_at: float | None = None
    begins_at: float = 0.0
    real_peak: Peak = Peak()
    ceilings: Sequence[int | None] = ()
    brief: Sequence[Period] = ()
    absences: Sequence[Period] = ()

    @cached_property
    def peak(self) -> int:
        """The highest number that was reported; 0 if there is none."""
        return max((value for value in self.values if value is not None), default=0)

    @cached_property
    def steps(self) -> list[Step]:
        """The periods with a known value, in order."""
        steps: list[Step] = []
        for (start, end), value in zip(periods(self.times), self.values, strict=True):
            if value is None:
                continue
            if steps and steps[-1].end == start and steps[-1].value == value:
                steps[-1] = steps[-1]._replace(end=end)
            else:
                steps.append(Step(start, end, value))
        if not self.absences:
            return steps
        return [
            Step(start, end, step.value)
            for step in steps
            for start, end in without(step.start, step.end, self.absences)
        ]

    @property
    def certain_steps(self) -> list[Step]:
        """The steps, without the parts of a zero that lie in or just between ``brief`` periods."""
        steps: list[Step] = []
        for step in self.steps:
            parts = [(step.start, step.end)] if step.value else without(step.start, step.end, self.brief)
            shortest = min(MIN_GAP, step.end - step.start)
            steps += [Step(start, end, step.value) for start, end in parts if end - start >= shortest]
        return steps

    @property
    def gaps(self) -> list[Period]:
        """The periods without a number, from when a worker may have connected until it was gone."""
        end = max(self.times, default=0.0) if self.gone_at is None else self.gone_at
        known = [(step.start, step.end) for step in self.steps]
        return without(self.begins_at, end, sorted([*known, *self.absences]))

    @property
    def known_seconds(self) -> float:
        """For how long the value is known."""
        return sum(step.end - step.start for step in self.steps)

    @property
    def area(self) -> float:
        """The area under the curve, in messages times seconds."""
        return sum((step.end - step.start) * step.value for step in self.steps)

    def lacks(self, index: int) -> bool:
        """Return True if this sample has no number, although the worker or queue may have been there."""
        time = self.times[index]
        is_gone = self.gone_at is not None and time > self.gone_at
        if self.values[index] is not None or time < self.begins_at or is_gone:
            return False
        return not any(start <= time <= end for start, end in self.absences)


def summed(curves: Sequence[Curve]) -> Curve:
    """Return the sum of whichever values are known, for curves that have the same times."""
    if len(curves) <= 1:
        return curves[0] if curves else Curve((), ())
    values = [
        None if all(value is None for value in parts) else sum(filter(None, parts))
        for parts in zip(*(curve.values for curve in curves), strict=True)
    ]
    return Curve(curves[0].times, values)


def merged(overlapping: Iterable[Period]) -> list[Period]:
    """Return the periods in order, joining those that touch."""
    joined: list[Period] = []
    for start, end in sorted(overlapping):
        if joined and start <= joined[-1][1]:
            joined[-1] = (joined[-1][0], max(joined[-1][1], end))
        else:
            joined.append((start, end))
    return joined


def periods(times: Sequence[float]) -> list[Period]:
    """Return the period that each sample stands for: the time since the previous one, unless it was overdue."""
    pairs = list(itertools.pairwise([0.0, *times]))
    longest = max(MIN_GAP, 3 * statistics.median([end - start for start, end in pairs[1:]] or [0.0]))
    return [(start if end - start <= longest else end, end) for start, end in pairs]


def without(start: float, end: float, excluded: Sequence[Period]) -> list[Period]:
    """Return what remains of a period without the ``excluded`` ones, which are in order and don't overlap."""
    starts = [start, *(max(until, start) for _, until in excluded)]
    ends = [*(min(since, end) for since, _ in excluded), end]
    return [(since, until) for since, until in zip(starts, ends, strict=True) if until > since]
