"""Decide how many workers there should be, from the management API's counts alone."""

from __future__ import annotations

import math
from collections import deque

from labkit.compare.scaling.strategy import Autoscale

QUOTIENT_DIGITS = 9  # without rounding, 21 messages at a target of 0.7 would need 31 workers


class ScalingRule:
    """The team size that a strategy's settings ask for. ``size`` is the latest answer, and times are in seconds."""

    def __init__(self, strategy: Autoscale) -> None:
        self.size = strategy.min_workers
        self._strategy = strategy
        self._wishes: deque[tuple[float, int]] = deque()  # the time and the number; later ones are smaller

    def observe(self, time: float, ready: int, unacknowledged: int) -> None:
        """Take the API's counts into account."""
        strategy = self._strategy
        messages = ready if strategy.metric == "ready" else ready + unacknowledged
        wanted = math.ceil(round(messages / strategy.target, QUOTIENT_DIGITS))
        # However large the target is, a message needs a worker.
        wanted = max(wanted, min(messages, 1), strategy.min_workers)
        self._wish(time, min(wanted, strategy.max_workers))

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
