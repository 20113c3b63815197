"""Work out what a load chart with a scaled run shows from the lab's record: the workers' comings and goings."""

import math
from collections import Counter
from collections.abc import Iterable
from itertools import pairwise

from labkit.charts.drawing.chart_input import ChartInput
from labkit.loads.curve import Period, Step, merged
from labkit.loads.series import LoadSeries
from labkit.results.run_facts import cost


def series_of(run: ChartInput) -> LoadSeries:
    """Return a run's load over time. A scaled run's curves leave out the times when a worker wasn't there."""
    origin = run.ledger.first_task_time()
    if run.facts.scaling is None:
        return LoadSeries(run.loads, origin)
    presence: dict[str, list[Period]] = {}
    for stint in run.history.stints:
        if stint.connected < stint.left:
            presence.setdefault(stint.worker, []).append((stint.connected, stint.left))
    return LoadSeries(run.loads, origin, presence=presence)


class Team:
    """The workers of one run until ``end``, in seconds since its first task.

    Attributes:
        sizes: The number of workers over time, including those that were starting.
        connected: The same without those that were starting.
        interruptions: The worker and the time of each task that a scaled run interrupted.
    """

    def __init__(self, run: ChartInput, end: float) -> None:
        history = run.history
        self._stints = history.stints
        self._end = end
        self.is_scaled = run.facts.scaling is not None
        self.sizes = self._steps((stint.requested, stint.left) for stint in self._stints)
        self.connected = self._steps((stint.connected, stint.left) for stint in self._stints)
        self.peak = max((step.value for step in self.sizes), default=0)
        attempts = run.facts.once(cost.interruptions) if self.is_scaled else []
        offset = run.facts.start - history.zero
        self.interruptions = [(attempt.worker, attempt.ended + offset) for attempt in attempts]

    def running(self, worker: str) -> list[Period]:
        """Return when this worker had started, and hadn't left yet."""
        own = (stint for stint in self._stints if stint.worker == worker)
        return self._clipped((stint.connected, stint.left) for stint in own)

    def starting(self, worker: str) -> list[Period]:
        """Return when this worker was starting."""
        own = (stint for stint in self._stints if stint.worker == worker)
        return self._clipped((stint.requested, stint.connected) for stint in own)

    def _clipped(self, periods: Iterable[Period]) -> list[Period]:
        return merged((start, min(end, self._end)) for start, end in periods if start < min(end, self._end))

    def _steps(self, periods: Iterable[Period]) -> list[Step]:
        changes = Counter({0.0: 0, self._end: 0})
        for start, end in periods:
            changes[min(start, self._end)] += 1
            changes[min(end, self._end)] -= 1
        steps = []
        size = 0
        for start, end in pairwise(sorted(changes)):
            size += changes[start]
            steps.append(Step(start, end, size))
        return steps


def spaced(times: Iterable[float], distance: float) -> list[float]:
    """Return the times in order, without any that would follow the previous one by less than ``distance``."""
    kept = []
    previous = -math.inf
    for time in sorted(times):
        if time - previous >= distance:
            kept.append(time)
            previous = time
    return kept
