"""Choose the rows of a load chart, still or live: the queues that aren't one worker's own, and then the workers."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Literal

from labkit.loads.curve import Curve, Period, Step, merged, summed
from labkit.loads.failure_queues import DEAD_LETTERS, RETRY_QUEUES, purpose_of
from labkit.loads.series import LoadSeries

MAX_QUEUE_ROWS = 4
ALL_QUEUES = "all queues"
NO_CONSUMER = "no consumer"
ROLES = {0: NO_CONSUMER, 1: "queue"}  # by the number of consumers


@dataclass(frozen=True)
class Row:
    """The messages of one worker, or of queues.

    Attributes:
        held: The worker's unacknowledged messages, if the row has any.
        ready: The ready messages of each queue in it. With neither, the run has no such worker or queue.
        hides_load: True if a zero says little, because of auto-ack or because own queues weren't recorded.
        role: What kind of queue it is, if the row has that queue's name.
    """

    name: str
    kind: Literal["queue", "worker"]
    held: Sequence[Curve] = ()
    ready: Sequence[Curve] = ()
    hides_load: bool = False
    role: str = ""

    @cached_property
    def unacknowledged(self) -> Curve:
        """The lower part of the ``total``."""
        return summed(self.held)

    @cached_property
    def total(self) -> Curve:
        """All the messages that were reported. In the ``gaps``, there may have been more."""
        return summed([*self.held, *self.ready])

    @cached_property
    def gaps(self) -> list[Period]:
        """The periods in which the API had no number for some part of the row."""
        return merged(gap for curve in (*self.held, *self.ready) for gap in curve.gaps)

    @cached_property
    def brief(self) -> list[Period]:
        """The periods in which a worker's tasks came and went between two reports."""
        return merged(period for curve in self.held for period in curve.brief)

    @cached_property
    def certain_steps(self) -> list[Step]:
        """The ``complete`` steps, without the zeros that brief tasks interrupted."""
        return self.complete.certain_steps

    @cached_property
    def complete(self) -> Curve:
        """The ``total`` wherever nothing is missing from it. Only a connected worker has a load of zero."""
        values = list(self.total.values)
        for index, value in enumerate(values):
            is_absent = bool(self.held) and self.unacknowledged.values[index] is None
            if (is_absent and not value) or any(curve.lacks(index) for curve in (*self.held, *self.ready)):
                values[index] = None
        return replace(self.total, values=values, brief=self.brief)


def queue_rows(runs: Sequence[LoadSeries]) -> list[list[Row]]:
    """Return the same rows for each run. Those of a single run are named after its queues, if it has several."""
    if len(runs) == 1 and len(_used_queues(runs[0])) > 1:
        return [_named_queue_rows(runs[0])]
    name = "queues" if any(len(run.shared) > 1 for run in runs) else "queue"
    if any(len(queue.consumers) > 1 and not queue.owners for run in runs for queue in run.queues):
        name = f"shared {name}"
    groups = {ALL_QUEUES: [[] if run.queues else [run.ready] for run in runs]}
    for purpose in ("", DEAD_LETTERS, RETRY_QUEUES):
        unconsumed = [_unconsumed(run, purpose) for run in runs]
        if any(curve.peak for curves in unconsumed for curve in curves):
            groups[purpose or NO_CONSUMER] = unconsumed
    groups[name] = [list(run.shared.values()) for run in runs]
    return [
        [Row(label, "queue", ready=curves[index]) for label, curves in groups.items() if any(curves)]
        for index in range(len(runs))
    ]


def _unconsumed(run: LoadSeries, purpose: str) -> list[Curve]:
    return [curve for name, curve in run.unconsumed.items() if purpose_of(name) == purpose]


def _used_queues(run: LoadSeries) -> dict[str, Curve]:
    """Return the shared queues, and those without a consumer that had messages."""
    return run.shared | {name: curve for name, curve in run.unconsumed.items() if curve.peak}


def _named_queue_rows(run: LoadSeries) -> list[Row]:
    curves = _used_queues(run)
    roles = {queue.name: ROLES.get(len(queue.consumers), "shared") for queue in run.queues}
    others = _by_load(curves)[MAX_QUEUE_ROWS - 1 :] if len(curves) > MAX_QUEUE_ROWS else []
    named = curves.keys() - others
    rows = [
        Row(name, "queue", ready=[curve], role=roles[name]) for name, curve in curves.items() if name in named
    ]
    if others:
        rows.append(Row(f"{len(others):,} more queues", "queue", ready=[curves[name] for name in others]))
    return rows


def worker_row(run: LoadSeries, name: str) -> Row:
    """Return the row of one worker."""
    hides_load = not run.queues or (name in run.loads.final and run.loads.final[name].automatic > 0)
    return Row(name, "worker", _among(run.workers, [name]), _among(run.own, [name]), hides_load)


def _among(curves: Mapping[str, Curve], names: Iterable[str]) -> list[Curve]:
    return [curves[name] for name in names if name in curves]


def _by_load(curves: Mapping[str, Curve]) -> list[str]:
    """Return the name with the highest peak, and then the others by their mean."""
    ranking = sorted(curves, key=lambda name: -curves[name].area)
    highest = max(ranking, key=lambda name: curves[name].peak, default=None)
    return sorted(ranking, key=lambda name: name != highest)
