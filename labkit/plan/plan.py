"""Plan a workload: how long its tasks wait, for each number of workers and each prefetch."""

from __future__ import annotations

import html
from collections.abc import Iterable, Sequence

from labkit import checks
from labkit.errors import UsageError
from labkit.plan import report
from labkit.plan.dispatch import MAX_WORKERS
from labkit.plan.target import Target
from labkit.plan.worker_counts import TriedSettings
from labkit.tasks.reading.reading_error import Interface
from labkit.tasks.reading.recorded import RecordedWorkload

PREFETCHES: tuple[int | None, ...] = (1, 10, None)
MIN_TARGET = 0.001  # seconds: the broker's own time for a message
BATCH_WORKERS = (1, 2, 4, 8, 16)  # tried by default if all tasks arrive at once


class Plan(TriedSettings):
    """The settings that were tried on a workload, with the best one in words; a table in a notebook."""

    title = property(report.title)
    text = property(report.sentence)
    notes = property(report.notes)
    to_csv = report.to_csv

    def render(self, interface: Interface = "python") -> str:
        """Return the table, the answer and the notes, with advice for someone who uses this interface."""
        return "\n".join([report.table(self), "", self.text, *report.notes(self, interface)])

    def __str__(self) -> str:
        return self.render()

    __repr__ = __str__

    def _repr_html_(self) -> str:
        return report.table(self, "html") + "".join(
            f"<div>{html.escape(each)}</div>" for each in (self.text, *self.notes)
        )


def plan(
    workload: RecordedWorkload,
    workers: int | Iterable[int] | None = None,
    *,
    prefetch: Iterable[int | None] = PREFETCHES,
    speeds: Sequence[float] | None = None,
    wait: str | Target | None = None,
    redelivered: float = 0.0,
) -> Plan:
    """Compute waiting times for numbers of workers and prefetches, and return the best and all others.

    ``workers`` is one number or several. By default there is one for each of the ``speeds``. Without these, it is the
    smallest number with which the tasks wait no longer than ``wait`` allows, such as ``"95% < 30s"`` (default: 95 %
    wait no longer than an average task takes). If all tasks arrive at once, the default is to compare the total time
    with 1 to 16 workers. ``redelivered`` is the share of deliveries that are done again because a worker failed.

    The workload's ``caveats`` qualify the title and appear in the notes. If the file has start times but no arrivals,
    the result's ``knows_waits`` is False, and it reports the load instead of waiting times.
    """
    if not isinstance(workload, RecordedWorkload):
        raise checks.refused("workload", workload, "Give what tasks.read(FILE) returned.")
    checks.number("redelivered", redelivered, most=0.99)
    if not workload.seconds.any():
        raise UsageError(
            f"Every task takes no time at all ({workload.understood or 'all durations are 0'}).",
            do="Use a column that measures the work, in a unit that is fine enough.",
        )
    target = Target.parse(wait) if isinstance(wait, str) else wait
    if workers is None and speeds is None and target is None and not workload.arrivals[-1]:
        workers = [number for number in BATCH_WORKERS if number <= len(workload)]
    search = workers is None and (target is not None or speeds is None)
    if search and target is None:
        target = Target(0.95, max(float(workload.seconds.mean()), MIN_TARGET))
    prefetches = [checks.prefetch(one) for one in prefetch]
    result = Plan(workload, checks.workers(list(speeds or [1.0])), prefetches, target, redelivered)
    if search:
        result.numbers = _around_target(result)
        return result
    numbers = (
        [len(result.speeds)] if workers is None else [workers] if isinstance(workers, int) else list(workers)
    )
    if not numbers:
        raise UsageError("No number of workers was given.", do="Give one, or several: [2, 4, 8].")
    result.numbers = sorted({checks.whole("The number of workers", one, 1, MAX_WORKERS) for one in numbers})
    return result


def _around_target(result: Plan) -> list[int]:
    """Return the smallest numbers that meet the target, by prefetch; for comparison one fewer and twice as many."""
    numbers: list[int] = []
    for one in result.prefetches:
        if fewest := result.fewest(one, min(numbers, default=1)):
            numbers.append(fewest)
    if not numbers:
        return [min(MAX_WORKERS, len(result.workload))]
    return sorted({*numbers, max(1, min(numbers) - 1), 2 * min(numbers)})
