"""A recorded workload: when each task arrived and how long it took."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

import numpy as np
import numpy.typing as npt

from labkit import checks
from labkit.errors import UsageError
from labkit.tasks.reading.caveat import Caveat
from labkit.tasks.task import MAX_COST, Task, timed

SECONDS_PER_DOT = 0.1  # the default of ``Lab``
Seconds = npt.NDArray[np.float64]


@dataclass(frozen=True, eq=False)
class RecordedWorkload(Sequence[Task]):
    """A sequence of tasks in the order of their arrival. Each ``Task`` is created when it is accessed.

    ``arrivals`` are in seconds after the first one; ``seconds`` is how long the work on each took. ``began`` is when
    the first one arrived, if the file has dates; ``understood`` says what was read from which columns. ``keys``,
    ``classes`` and ``priorities`` have a value for each task, or are None.

    ``caveats`` say what is uncertain about the columns. ``stand_in_share`` is the share of the tasks (0 to 1) whose
    arrival is really the time at which a worker got to them. ``waits`` is how long each task waited in the recording
    (NaN if unknown), or None.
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

    def faster(self, factor: float) -> RecordedWorkload:
        """Return the workload ``factor`` times as fast: ``faster(20)`` turns a minute into 3 s."""
        checks.number("factor", factor, above=0)
        return replace(
            self,
            arrivals=self.arrivals / factor,
            seconds=self.seconds / factor,
            speed_up=self.speed_up * factor,
            waits=None if self.waits is None else self.waits / factor,
        )

    def between(self, first: int, last: int) -> RecordedWorkload:
        """Return the tasks from index ``first`` to before ``last`` as a workload."""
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
        """Yield the tasks for a lab in which a dot takes ``seconds_per_dot``."""
        for index in range(len(self)):
            yield self._task(index, seconds_per_dot)

    def _task(self, index: int, seconds_per_dot: float) -> Task:
        seconds = self.seconds.item(index)
        cost = seconds / seconds_per_dot
        if cost > MAX_COST:
            raise UsageError(
                f"A task of {seconds:,.0f} s is too long to replay.",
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
