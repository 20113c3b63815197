"""Keep track of polling workers while their queues are empty, without simulating each of their empty polls."""

from bisect import bisect_left, insort

MIN_PERIOD = 1e-6  # seconds between two polls of a worker that doesn't sleep at all


class Sleepers:
    """The idle workers that poll the same ``queues``, once per ``period`` seconds.

    An idle worker polls at a fixed offset within each period, so the next one to poll at any moment is found by a
    binary search. A night without tasks therefore costs nothing.

    Attributes:
        awaited: The worker that ``wake_next`` returned and that has yet to poll, or None.
    """

    def __init__(self, queues: tuple[int, ...], period: float) -> None:
        self.queues = queues
        self.awaited: int | None = None
        self._period = max(period, MIN_PERIOD)
        self._offsets: list[tuple[float, int]] = []  # with the worker, in order

    def add(self, worker: int, now: float) -> None:
        """Add a worker that has just found all of its queues empty."""
        insort(self._offsets, (now % self._period, worker))

    def wake_next(self, now: float) -> tuple[float, int] | None:
        """Remove the next worker to poll after ``now``, and return when it polls and which one it is.

        Return None if nobody is asleep, or if a worker that polls sooner has already been returned.
        """
        if self.awaited is not None or not self._offsets:
            return None
        phase = now % self._period
        position = bisect_left(self._offsets, (phase, float("inf"))) % len(self._offsets)
        offset, self.awaited = self._offsets.pop(position)
        return now + ((offset - phase) % self._period or self._period), self.awaited
