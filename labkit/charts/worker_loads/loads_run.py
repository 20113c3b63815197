"""Gather what a load chart shows of one run: the API's numbers, and what only the lab's record knows."""

import math
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import replace
from functools import cached_property
from itertools import pairwise

from labkit.charts.drawing.chart_input import ChartInput
from labkit.charts.drawing.trouble_text import exit_word
from labkit.charts.worker_loads.loads_team import series_of
from labkit.ledger.evidence import Evidence
from labkit.loads.curve import Curve, Period, Step
from labkit.loads.rows import Row, worker_row
from labkit.loads.series import LoadSeries


class RunLoads:
    """One run of a load chart. Times are in seconds since its first task.

    A run that ``is_compared`` with others has a narrow panel, and therefore fewer marks: brief tasks count as a load
    of 1, and nothing is outlined.
    """

    def __init__(
        self, run: ChartInput, series: LoadSeries | None = None, *, is_compared: bool = False
    ) -> None:
        self.run = run
        self.facts = run.facts
        self.series = series or series_of(run)
        self.rows = {name: worker_row(self.series, name) for name in self.series.workers}
        self.is_compared = is_compared
        if is_compared:
            for name, row in self.rows.items():
                self.rows[name] = replace(row, held=[_with_brief_tasks(curve) for curve in row.held])

    def row(self, worker: str) -> Row:
        """Return a worker's row, which is empty if this run doesn't have that worker."""
        return self.rows.get(worker) or worker_row(self.series, worker)

    @cached_property
    def peak(self) -> int:
        """The highest load that the API reported for one worker."""
        return max((row.total.peak for row in self.rows.values()), default=0)

    @cached_property
    def automatic(self) -> list[str]:
        """The workers whose tasks RabbitMQ forgot as soon as it had delivered them."""
        names = [name for name, load in self.run.loads.final.items() if load.automatic]
        # A worker that crashed early may never have reported its deliveries.
        return list(dict.fromkeys([*names, *self.really_held]))

    @cached_property
    def really_held(self) -> dict[str, list[Step]]:
        """How many tasks each worker with automatic acknowledgement was holding, if the lab saw its work."""
        if not any(record.automatic for record in self.facts.records.values()):
            return {}
        history = self.run.history
        names = history.ledger.workers
        changes: defaultdict[str, Counter[float]] = defaultdict(Counter)
        for delivery in history.ledger.deliveries():
            if delivery.mode.auto_ack and delivery.mode.evidence is Evidence.WORK:
                start = max(delivery.delivered - history.zero, 0.0)
                end = history.end if delivery.ended is None else delivery.ended - history.zero
                changes[names[delivery.worker]][start] += 1
                changes[names[delivery.worker]][max(start, end)] -= 1
        return {name: _steps(worker_changes) for name, worker_changes in changes.items()}

    @property
    def outlined(self) -> dict[str, list[Step]]:
        """The part of ``really_held`` that the chart draws."""
        return {} if self.is_compared else self.really_held

    @cached_property
    def is_unseen(self) -> bool:
        """True if automatic acknowledgement hid the whole team's load, and no outline makes up for that."""
        return self.is_compared and bool(self.automatic) and not self.peak

    def held_peak(self, worker: str) -> int:
        """Return the highest number among a worker's ``really_held``, or 0."""
        return max((step.value for step in self.really_held.get(worker, ())), default=0)

    @cached_property
    def end(self) -> float | None:
        """When the run ended, or None unless the record shows that no task was left."""
        counts = self.facts.counts
        is_over = counts.done + counts.lost + counts.dead_lettered >= counts.total
        if not is_over or not self.facts.attempts or self.facts.still_unacknowledged:
            return None
        return self.run.history.end

    @cached_property
    def crashes(self) -> list[tuple[str, float]]:
        """The worker and the time of each crash in the record."""
        return self.run.history.crashes

    @property
    def exit_words(self) -> set[str]:
        """What to call the ``crashes``, such as "killed"."""
        return {exit_word(self.run.history, worker, time) for worker, time in self.crashes}

    @cached_property
    def kills(self) -> list[tuple[str, float]]:
        """The worker and the time of each scale-down that interrupted a task."""
        return self.run.history.scaler_kills

    @cached_property
    def stopped(self) -> set[str]:
        """The workers that closed their connections themselves, and therefore don't get the mark of a crash."""
        return {worker for worker, _ in self.run.history.left_before(math.inf)} - dict(self.crashes).keys()

    @cached_property
    def disconnects(self) -> list[tuple[str, float]]:
        """When the API last had each worker that disconnected for good, unless the record says how it left."""
        explained = {worker for worker, _ in self.crashes} | self.stopped
        curves = self.series.workers.items()
        gone = [(name, curve.gone_at) for name, curve in curves if curve.gone_at is not None]
        return [(name, time) for name, time in gone if name not in explained]


def until(periods: Iterable[Period], stop: float) -> list[Period]:
    """Return the parts of these periods that lie before ``stop``."""
    return [(start, min(end, stop)) for start, end in periods if start < min(end, stop)]


def steps_until(steps: Iterable[Step], stop: float) -> list[Step]:
    """Return the parts of these steps that lie before ``stop``."""
    return [step._replace(end=min(step.end, stop)) for step in steps if step.start < stop]


def _with_brief_tasks(curve: Curve) -> Curve:
    """Return a worker's curve with 1 in place of each 0 that its delivery counter contradicts.

    The gauge is a snapshot. With brief tasks, it can catch one worker busy every time, and an equally busy one never.
    """
    values = list(curve.values)
    for start, end in curve.brief:
        for index in range(bisect_right(curve.times, start), bisect_right(curve.times, end)):
            if values[index] == 0:
                values[index] = 1
    return replace(curve, values=values, brief=())


def _steps(changes: Counter[float]) -> list[Step]:
    steps = []
    count = 0
    for start, end in pairwise(sorted(changes)):
        count += changes[start]
        steps.append(Step(start, end, count))
    return steps
