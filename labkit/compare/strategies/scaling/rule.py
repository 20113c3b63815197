"""Decide how many workers there should be, from the management API's counts alone."""

from collections import deque

from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.results.run_facts.scaling import ScalerSettings


class ScalingRule:
    """The team size that a strategy's settings ask for. ``size`` is the latest answer, and times are in seconds."""

    def __init__(self, strategy: Autoscale) -> None:
        self.size = strategy.min_workers
        self._strategy = strategy
        self._settings = ScalerSettings(
            strategy.min_workers, strategy.max_workers, strategy.target, strategy.metric == "ready"
        )
        self._wishes: deque[tuple[float, int]] = deque()  # the time and the number; later ones are smaller

    def observe(self, time: float, ready: int, unacknowledged: int) -> None:
        """Take the API's counts into account."""
        messages = ready if self._settings.counts_only_ready else ready + unacknowledged
        self._wish(time, self._settings.wanted(messages))

    def hold(self, time: float) -> None:
        """Keep the size because the API has no counts, and start the cooldown over."""
        self._wish(time, self.size)

    def _wish(self, time: float, workers: int) -> None:
        while self._wishes and self._wishes[-1][1] <= workers:
            self._wishes.pop()
        self._wishes.append((time, workers))
        while time - self._wishes[0][0] > self._strategy.cooldown:
            self._wishes.popleft()
        self.size = self._wishes[0][1]
