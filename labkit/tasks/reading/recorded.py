"""A recorded workload: when each task arrived and how long it took."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from secrets import token_hex
from typing import Any

import numpy as np
import numpy.typing as npt

from labkit.base import checks
from labkit.errors import UsageError
from labkit.tasks.reading.caveat import Caveat
from labkit.tasks.task import MAX_COST, Task, timed
from labkit.tasks.typed_costs import SECONDS_PER_DOT as SECONDS_PER_DOT

Seconds = npt.NDArray[np.float64]


@dataclass(frozen=True, eq=False)
class RecordedWorkload(Sequence[Task]):
    """A workload that was read from a file, as a sequence of tasks in order of arrival.

    ``labkit.tasks.read`` returns one. You can use it wherever a list of tasks is expected. Each ``Task`` is only
    created when you access it.

    Attributes:
        arrivals: When each task arrived, in seconds after the first one.
        seconds: How long each task took to process, in seconds.
        began: When the first task arrived, or None if the file has no dates.
        understood: A description of what was read, and from which columns.
        speed_up: How many times as fast as the recording this workload is.
        keys: The key of each task, or None if the file has no keys.
        classes: The class of each task, or None if the file has no classes.
        priorities: The priority of each task, or None if the file has no priorities.
        caveats: Warnings about anything that had to be guessed.
        stand_in_share: The fraction of tasks, from 0 to 1, whose arrival time is unknown, so that the time at which a
            worker picked them up is used instead.
        waits: How long each task waited in the recording, in seconds (NaN if unknown), or None. A wait that
            would depend on a guessed column or unit is unknown.
    """

    arrivals: Seconds
    seconds: Seconds
    began: datetime | None = None
    understood: str = ""
    speed_up: float = 1.0
    keys: npt.NDArray[np.object_] | None = None
    classes: npt.NDArray[np.object_] | None = None
    priorities: npt.NDArray[np.uint8] | None = None
    caveats: tuple[Caveat, ...] = ()
    stand_in_share: float = 0.0
    waits: Seconds | None = None

    def seconds_per_dot(self, preferred: float = SECONDS_PER_DOT) -> float:
        """Return the ``preferred`` length of a dot, or a longer one if a task would exceed ``MAX_COST`` dots."""
        shortest = float(self.seconds.max()) / MAX_COST
        return float(math.ceil(shortest)) if shortest > preferred else preferred

    def faster(self, factor: float) -> RecordedWorkload:
        """Return a copy that runs ``factor`` times as fast, with both the work and the pauses shortened.

        For example, ``faster(20)`` turns a minute into 3 seconds.

        Raises:
            UsageError: If ``factor`` isn't a positive number.
        """
        checks.number("factor", factor, above=0)
        return replace(
            self,
            arrivals=self.arrivals / factor,
            seconds=self.seconds / factor,
            speed_up=self.speed_up * factor,
            waits=None if self.waits is None else self.waits / factor,
        )

    def between(self, first: int, last: int) -> RecordedWorkload:
        """Return a workload with the tasks from index ``first`` up to, but not including, index ``last``."""
        arrivals = self.arrivals[first:last]
        return replace(
            self,
            arrivals=arrivals - arrivals[0],
            seconds=self.seconds[first:last],
            began=None,
            waits=None if self.waits is None else self.waits[first:last],
            keys=None if self.keys is None else self.keys[first:last],
            classes=None if self.classes is None else self.classes[first:last],
            priorities=None if self.priorities is None else self.priorities[first:last],
        )

    def __len__(self) -> int:
        return len(self.arrivals)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return [self[each] for each in range(*index.indices(len(self)))]
        return self._task(range(len(self))[index], SECONDS_PER_DOT)

    def __iter__(self) -> Iterator[Task]:
        return self.tasks()

    def tasks(self, seconds_per_dot: float = SECONDS_PER_DOT) -> Iterator[Task]:
        """Yield the tasks, with costs that suit a lab in which each dot takes ``seconds_per_dot`` seconds.

        Raises:
            UsageError: If a task would cost more than ``MAX_COST`` dots.
        """
        prefix = token_hex(3)  # new for each pass, so that no ID ever repeats
        for index in range(len(self)):
            yield replace(self._task(index, seconds_per_dot), id=f"{prefix}-{index + 1}")

    def _task(self, index: int, seconds_per_dot: float) -> Task:
        seconds = self.seconds.item(index)
        cost = seconds / seconds_per_dot
        if cost > MAX_COST:
            raise UsageError(
                f"A task that takes {seconds:,.0f} s is too long to replay.",
                do="Check the unit of the durations, or speed up the workload.",
            )
        delay = self.arrivals.item(index) - self.arrivals.item(index - 1) if index else 0.0
        return timed(
            round(cost, 6),
            key="" if self.keys is None else self.keys[index],
            task_class="" if self.classes is None else self.classes[index],
            priority=0 if self.priorities is None else self.priorities.item(index),
            delay=delay,
        )

    def __repr__(self) -> str:
        return f"<{type(self).__name__}: {self.understood or f'{len(self):,} tasks'}>"
