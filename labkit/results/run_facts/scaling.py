"""Describe what an autoscaler saw and did during a run. ``run.about["scaling"]`` holds it as plain data."""

import math
from bisect import bisect_right
from collections.abc import Mapping
from dataclasses import dataclass
from operator import attrgetter
from typing import Any, NamedTuple

from labkit.results.run_facts.about_values import (
    as_list,
    as_mapping,
    as_positive,
    as_text,
    as_time,
    is_number,
)

# Why a scaler gave up
NO_PROGRESS = "no progress"
NO_API = "no API"
QUOTIENT_DIGITS = 9  # without rounding, 21 messages at a target of 0.7 would need 31 workers


class ScalerSettings(NamedTuple):
    """The settings that turn a number of messages into a number of workers."""

    min_workers: int
    max_workers: int
    target: float
    counts_only_ready: bool

    @classmethod
    def of(cls, strategy: Mapping[str, Any]) -> ScalerSettings | None:
        """Return the settings that a run recorded for its strategy, or None if any is missing."""
        fewest = _count(strategy.get("min_workers"))
        most = _count(strategy.get("max_workers"))
        target = as_positive(strategy.get("target"))
        if fewest is None or most is None or not target:
            return None
        return cls(fewest, most, target, strategy.get("metric") == "ready")

    def wanted(self, messages: int) -> int:
        """Return how many workers the scaler wants if it counts this many messages."""
        workers = math.ceil(round(messages / self.target, QUOTIENT_DIGITS))
        # However large the target is, a message needs a worker.
        workers = max(workers, min(messages, 1), self.min_workers)
        return min(workers, self.max_workers)


class Reading(NamedTuple):
    """The API's counts, and the number of ``workers`` that the scaler settled on. It holds until the next reading.

    The counts are None while the API doesn't answer.
    """

    time: float
    ready: int | None
    unacknowledged: int | None
    workers: int


class Shift(NamedTuple):
    """One worker's time in the team, including its startup. Later workers reuse its name.

    Attributes:
        worker: The worker's name.
        requested: When the scaler asked for it. The first ``min_workers`` are there before the run starts.
        dismissed: When the scaler asked it to leave, or infinity.
        left: When it was gone, for whatever reason, or infinity.
        was_killed: True if it was still running at the end of the grace period.
    """

    worker: str
    requested: float
    dismissed: float = math.inf
    left: float = math.inf
    was_killed: bool = False

    @property
    def was_dismissed(self) -> bool:
        """True if the scaler removed the worker."""
        return self.dismissed < math.inf


@dataclass(frozen=True)
class Scaling:
    """The record of an autoscaler, in seconds.

    Attributes:
        began: When it began to poll.
        readings: Each poll whose outcome differed from that of the previous one.
        shifts: Its workers, in the order in which it asked for them.
        gave_up: Why it ended the run with tasks left (``NO_PROGRESS`` or ``NO_API``), or "".
    """

    began: float
    readings: tuple[Reading, ...]
    shifts: tuple[Shift, ...]
    gave_up: str = ""

    def to_about(self) -> dict[str, Any]:
        """Return the record as data that JSON can hold."""
        shifts = [
            {name: value for name, value in shift._asdict().items() if value != math.inf}
            for shift in self.shifts
        ]
        readings = [reading._asdict() for reading in self.readings]
        return {"began": self.began, "readings": readings, "shifts": shifts, "gave_up": self.gave_up}

    @classmethod
    def from_about(cls, value: object) -> Scaling | None:
        """Return the record without its damaged entries, or None for a run without a scaler."""
        data = as_mapping(value)
        if not is_number(data.get("began")):
            return None
        readings = [
            Reading(
                row["time"],
                _count(row.get("ready")),
                _count(row.get("unacknowledged")),
                _count(row.get("workers")) or 0,
            )
            for row in map(as_mapping, as_list(data.get("readings")))
            if is_number(row.get("time"))
        ]
        shifts = [
            Shift(
                as_text(row.get("worker")),
                row["requested"],
                as_time(row.get("dismissed")),
                as_time(row.get("left")),
                row.get("was_killed") is True,
            )
            for row in map(as_mapping, as_list(data.get("shifts")))
            if is_number(row.get("requested"))
        ]
        return cls(data["began"], tuple(readings), tuple(shifts), as_text(data.get("gave_up")))

    def since(self, origin: float) -> Scaling:
        """Return the record with its times counted from ``origin``."""
        readings = [reading._replace(time=reading.time - origin) for reading in self.readings]
        shifts = [
            Shift(worker, requested - origin, dismissed - origin, left - origin, was_killed)
            for worker, requested, dismissed, left, was_killed in self.shifts
        ]
        return Scaling(self.began - origin, tuple(readings), tuple(shifts), self.gave_up)

    def reading_at(self, time: float) -> Reading | None:
        """Return the reading that held at this time, or None before the first one."""
        position = bisect_right(self.readings, time, key=attrgetter("time"))
        return self.readings[position - 1] if position else None

    def shift_at(self, worker: str, time: float) -> Shift | None:
        """Return the latest shift of a worker with this name that had begun by this time."""
        shifts = [shift for shift in self.shifts if shift.worker == worker and shift.requested <= time]
        return shifts[-1] if shifts else None

    def removed(self, worker: str, time: float) -> bool:
        """Return True if the scaler had asked this worker to leave by this time."""
        shift = self.shift_at(worker, time)
        return shift is not None and shift.dismissed <= time


def _count(value: object) -> int | None:
    return int(value) if is_number(value) else None
