"""Decide whether a race on the broker counts, and whether its results agree with the model's prediction."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal, NamedTuple

from labkit.base.words import plural
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import quoted
from labkit.results.ranking.measures import LONGEST_WAIT, TOTAL_TIME, WAIT_95, Measure, task_measure
from labkit.results.ranking.strategy_result import Result

Outcome = Literal["agrees", "disagrees", "inconclusive"]

MAX_LONGER = 0.5  # the share by which tasks may take longer than planned: beyond that the run says nothing
MEDIAN_WAIT = task_measure("median", "wait")


def disturbance(measured: Iterable[Result]) -> str:
    """Return what happened in the race that never happens in the model, as a clause, or ""."""
    for result in measured:
        if not result.complete:
            return f"{quoted(result.name)} didn't finish every task"
        if result.facts.faults:
            return f"{result.facts.faults[0].event} during the race"
        if result.redelivered:
            return f"RabbitMQ redelivered {plural(result.redelivered, 'task')} with {quoted(result.name)}"
    return ""


def was_busy(measured: Iterable[Result]) -> bool:
    """Return True if other programs kept this computer busy during the race."""
    return any(result.facts.was_busy for result in measured)


class CheckedMeasure(NamedTuple):
    """One measure of one strategy, according to the model and on the broker."""

    measure: Measure
    predicted: Result
    measured: Result

    @property
    def agrees(self) -> bool:
        """True if the two differ by no more than two runs of a race may."""
        return _is_close(self.measure, self.measure.value(self.predicted), self.measure.value(self.measured))


def _is_close(measure: Measure, value: float, other: float) -> bool:
    return value == other or measure.is_noise(min(value, other), max(value, other))


@dataclass(frozen=True)
class Agreement:
    """How well the results of one or two strategies on the broker match the model's.

    Attributes:
        predicted: The model's results.
        measured: The results on the broker.
        deciding: The measure that says which strategy is ahead.
        variations: Further predictions, in which each task takes up to a few milliseconds longer.
    """

    predicted: Comparison
    measured: Comparison
    deciding: Measure
    variations: tuple[Comparison, ...] = ()

    @property
    def outcome(self) -> Outcome:
        """The conclusion. A difference counts only if neither a busy computer nor timing explains it."""
        if disturbance(self.measured):
            return "inconclusive"
        if not self.differences and not self.is_reversed:
            return "agrees"
        return "inconclusive" if was_busy(self.measured) or self.is_down_to_timing else "disagrees"

    @property
    def readings(self) -> list[CheckedMeasure]:
        """Each measure of each strategy that finished its tasks."""
        measures = {
            measure.heading: measure
            for measure in (self.deciding, MEDIAN_WAIT, WAIT_95, LONGEST_WAIT, TOTAL_TIME)
        }
        return [
            CheckedMeasure(measure, model, broker)
            for model, broker in zip(self.predicted, self.measured, strict=True)
            for measure in measures.values()
            if broker.complete
        ]

    @property
    def differences(self) -> list[CheckedMeasure]:
        """The readings on which the broker and the model differ."""
        return [reading for reading in self.readings if not reading.agrees]

    @property
    def is_down_to_timing(self) -> bool:
        """True if a few milliseconds move the model's own results as far as the measurements that differ."""
        differences = self.differences
        for measure, model, broker in differences:
            position = [result is model for result in self.predicted].index(True)
            values = [
                measure.value(result) for result in (model, *(run[position] for run in self.variations))
            ]
            nearest = min(max(measure.value(broker), min(values)), max(values))
            if not _is_close(measure, nearest, measure.value(broker)):
                return False
        return bool(differences)

    @property
    def leaders(self) -> tuple[int | None, int | None]:
        """The position of the strategy that is clearly ahead, or None: in the model, and on the broker."""
        return self._leader(self.predicted), self._leader(self.measured)

    @property
    def is_reversed(self) -> bool:
        """True if one strategy is ahead in the model, and the other on the broker."""
        return set(self.leaders) == {0, 1}

    def _leader(self, comparison: Comparison) -> int | None:
        if len(comparison) < 2:
            return None
        first, second = comparison
        if self.deciding.beats(first, second):
            return 0
        return 1 if self.deciding.beats(second, first) else None
