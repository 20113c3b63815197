"""Work out how the attempts of a worker with a pool filled its slots."""

import heapq
from collections.abc import Iterable
from itertools import accumulate

from labkit.ledger import Span

Period = tuple[float, float]


class SlotFinder:
    """Finds the slot that each of one worker's attempts took over, given the attempts in the order of their starts.

    An attempt gets the slot that was freed last, because the acknowledgement from that slot is what made RabbitMQ
    deliver it. Slots that the prefetch limit leaves unused then don't look as if they were waiting for the broker.
    """

    def __init__(self) -> None:
        self._taken: list[tuple[float, int]] = []  # a heap of when each attempt ends, and its slot
        self._free: list[int] = []

    def slot_of(self, attempt: Span) -> int:
        """Return the number of the next attempt's slot, counting from 0."""
        while self._taken and self._taken[0][0] <= attempt.started:
            self._free.append(heapq.heappop(self._taken)[1])
        slot = self._free.pop() if self._free else len(self._taken)
        heapq.heappush(self._taken, (attempt.ended, slot))
        return slot


def _occupancy(periods: Iterable[Period]) -> list[tuple[float, int]]:
    """Return each time at which a period starts or ends, with the number of periods in progress from then on."""
    changes = sorted(change for start, end in periods for change in ((start, 1), (end, -1)))
    counts = accumulate(step for _, step in changes)
    return [(time, count) for (time, _), count in zip(changes, counts, strict=True)]


def seconds_full(periods: Iterable[Period], slots: int) -> float:
    """Return for how long these periods of work left none of the slots free."""
    steps = _occupancy(periods)
    pairs = zip(steps, steps[1:], strict=False)
    return sum(until - since for (since, count), (until, _) in pairs if count >= slots)


def most_in_use(periods: Iterable[Period]) -> int:
    """Return the largest number of these periods of work that were in progress at the same time."""
    return max((count for _, count in _occupancy(periods)), default=0)
