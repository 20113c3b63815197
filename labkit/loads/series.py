"""Turn the management API's samples into load over time, with gaps wherever the API had no number.

The API never says "unknown". For a new channel or queue it reports zeros until the first real statistics arrive, and
those zeros must not be mistaken for an idle worker or an empty queue.
"""

from __future__ import annotations

import itertools
import statistics
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from labkit.loads.load import Load
from labkit.loads.loads import Depth, Loads
from labkit.management.api_objects import FRESH_AGE

# A gauge can be two refreshes old: one in the channel or queue, and one in the management plugin.
FAST_WARM_UP = 2.2  # seconds, with the lab's configuration
SLOW_WARM_UP = 10.2  # seconds, with RabbitMQ's defaults
MIN_GAP = 2.0  # seconds between two samples from which nothing is assumed about the time in between


class Step(NamedTuple):
    """A number of messages that the API reported from ``start`` to ``end``, in seconds."""

    start: float
    end: float
    value: int


class _Reading(NamedTuple):
    """A gauge in one sample. ``confirmed`` means that other numbers in the sample show it is no placeholder."""

    value: int
    confirmed: bool


@dataclass(frozen=True)
class Curve:
    """A number of messages at each of the ``times``, in seconds; None where the API had no number.

    ``gone_at`` is when a worker disconnected for good.
    """

    times: Sequence[float]
    values: Sequence[int | None]
    gone_at: float | None = None

    @property
    def peak(self) -> int:
        """The highest number that was reported; 0 if there is none."""
        return max((value for value in self.values if value is not None), default=0)

    @cached_property
    def steps(self) -> list[Step]:
        """The periods with a known value, in order. A value lasts until the next sample, unless that is overdue."""
        intervals = [later - earlier for earlier, later in itertools.pairwise(self.times)]
        longest = max(MIN_GAP, 3 * statistics.median(intervals or [0.0]))
        steps: list[Step] = []
        for start, following, value in zip(
            self.times, [*self.times[1:], *self.times[-1:]], self.values, strict=True
        ):
            if value is None:
                continue
            end = following if following - start <= longest else start
            if steps and steps[-1].end == start and steps[-1].value == value:
                steps[-1] = steps[-1]._replace(end=end)
            else:
                steps.append(Step(start, end, value))
        return steps

    @property
    def gaps(self) -> list[tuple[float, float]]:
        """The periods without a number, up to the last sample or until the worker was gone."""
        end = max(self.times, default=0.0) if self.gone_at is None else self.gone_at
        starts = [0.0, *(step.end for step in self.steps)]
        ends = [*(step.start for step in self.steps), end]
        return [(start, end) for start, end in zip(starts, ends, strict=True) if end > start]

    @property
    def known_seconds(self) -> float:
        """For how long the value is known."""
        return sum(step.end - step.start for step in self.steps)


class LoadSeries:
    """The load of one run over time: ``ready`` in the queue, and unacknowledged at each of the ``workers``.

    Times count from ``origin``, in seconds on the samples' clock; by default from the first sample.
    """

    def __init__(self, loads: Loads, origin: float | None = None) -> None:
        samples = sorted(loads.samples, key=lambda sample: sample.time)
        if origin is None:
            origin = samples[0].time if samples else 0.0
        samples = [sample for sample in samples if sample.time >= origin]
        self.times = [sample.time - origin for sample in samples]
        self.duration = max(self.times, default=0.0)
        self.slow_statistics = (loads.statistics_age or FRESH_AGE) > FRESH_AGE
        # Runs from earlier releases only have the number of ready messages that the lab asked for over AMQP.
        self.ready_from_api = loads.statistics_age is not None
        if self.ready_from_api:
            self.ready = self._curve([_queue_reading(sample.api_depth) for sample in samples])
        else:
            self.ready = Curve(self.times, [sample.ready for sample in samples])
        by_name = [{load.worker: load for load in sample.loads} for sample in samples]
        names = dict.fromkeys(itertools.chain(loads.final, *by_name))
        self.workers = {name: self._worker_curve([row.get(name) for row in by_name]) for name in names}

    @property
    def worker_peak(self) -> int:
        """The most unacknowledged messages that were reported for any one worker."""
        return max((curve.peak for curve in self.workers.values()), default=0)

    def _worker_curve(self, loads: Sequence[Load | None]) -> Curve:
        gone_at = None
        for time, load in zip(reversed(self.times), reversed(loads), strict=True):
            # Earlier releases also marked a worker as stale after it had reconnected; its numbers kept changing.
            if load is None or not load.stale or load != loads[-1] or load.unacknowledged:
                break
            gone_at = time
        return self._curve([_worker_reading(load) for load in loads], gone_at)

    def _curve(self, readings: Sequence[_Reading | None], gone_at: float | None = None) -> Curve:
        """Return the readings without the zeros that come before the statistics have had time to catch up."""
        warm_up = SLOW_WARM_UP if self.slow_statistics else FAST_WARM_UP
        values: list[int | None] = []
        trusted = False
        for time, reading in zip(self.times, readings, strict=True):
            if reading is not None and (reading.confirmed or time >= warm_up):
                trusted = True
            values.append(reading.value if reading is not None and trusted else None)
        return Curve(self.times, values, gone_at)


def _queue_reading(depth: Depth | None) -> _Reading | None:
    if depth is None:
        return None
    return _Reading(depth.ready, confirmed=depth.ready + depth.unacknowledged > 0)


def _worker_reading(load: Load | None) -> _Reading | None:
    if load is None or load.late or (load.stale and not load.unacknowledged):
        return None
    all_settled = 0 < load.delivered == load.acknowledged + load.automatic
    return _Reading(load.unacknowledged, confirmed=load.unacknowledged > 0 or all_settled)
