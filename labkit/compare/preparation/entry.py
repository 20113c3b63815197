"""Describe one strategy of a planned comparison."""

from collections.abc import Sequence
from dataclasses import dataclass

from labkit.compare.feasibility import team_settings
from labkit.compare.preparation import timers
from labkit.compare.strategies.layout import Layout, PlannedSettings
from labkit.compare.strategies.strategy import Strategy
lazy from labkit.results.one_run.simulated import Replayed


@dataclass(frozen=True)
class Entry:
    """One strategy in a comparison, with its queues, its workers, and the model's ``prediction`` of its run.

    The timers in ``layout`` and ``worker_settings`` are sped up, while ``strategy`` keeps the user's own values.
    """

    strategy: Strategy
    layout: Layout
    speeds: tuple[float, ...]
    names: tuple[str, ...]
    prediction: "Replayed"  # noqa: UP037 (without quotes, the dataclass would import numpy)
    speed_up: float = 1.0

    @property
    def seconds(self) -> float:
        """The estimated time of the run. It ignores faults, and any settings that the model can't simulate."""
        return float(self.prediction.finished.max())

    @property
    def slots(self) -> list[int]:
        """How many tasks each worker processes at the same time."""
        return [settings.concurrency for settings in self.layout.worker_settings]

    def worker_settings(self, worker: int, speeds: Sequence[float]) -> PlannedSettings:
        """Return the settings that this worker runs with. Workers are numbered from 0."""
        if worker < len(self.speeds):
            return self.layout.worker_settings[worker]
        settings = team_settings(self.strategy, speeds, first=worker)[0]
        return timers.scaled_settings(settings, self.speed_up)
