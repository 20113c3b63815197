"""Let a strategy choose each task's queue on arrival, from the loads that its producer would see at that moment."""

import math
from collections.abc import Iterator, Sequence
from heapq import heappop

import numpy as np

from labkit.compare.feasibility import checked_chooser
from labkit.compare.strategies.strategy import Strategy
from labkit.results.one_run.simulated import Seconds
from labkit.tasks import Task

# Fitted to races on a broker that collects statistics every second.
# RabbitMQ's default is every five seconds.
API_PERIOD = 1.0  # seconds between two changes of the management API's numbers
API_LAG = 0.75  # seconds by which new numbers are already out of date


class Router:
    """The producer's choices during one replay.

    Attributes:
        ends: A heap of when each task finishes, with its queue. The replay adds to it whenever it delivers a task.
    """

    def __init__(self, strategy: Strategy, tasks: Sequence[Task], queues: int, seed: int) -> None:
        self.ends = [(math.inf, 0)]
        self._strategy = strategy
        self._tasks = tasks
        self._queues = queues
        self._seed = seed

    def choices(self, arrivals: Seconds) -> Iterator[int]:
        """Yield each task's queue. The replay must have reached a task's arrival before it asks for that task."""
        choose, random = checked_chooser(self._strategy, self._seed)
        counted_at = self._counting_times(arrivals)
        published: Sequence[int] = range(len(arrivals))
        if counted_at is not arrivals:
            published = np.searchsorted(arrivals, counted_at).tolist()
        ends = self.ends
        loads = [0] * self._queues
        routes: list[int] = []
        counted = 0
        for task, time, known in zip(self._tasks, counted_at.tolist(), published, strict=True):
            while counted < known:
                loads[routes[counted]] += 1
                counted += 1
            while ends[0][0] < time:
                loads[heappop(ends)[1]] -= 1
            queue = choose(task, loads, random)
            routes.append(queue)
            yield queue

    def _counting_times(self, arrivals: Seconds) -> Seconds:
        """Return, for each task, the moment that the producer's loads describe."""
        times = arrivals
        if refresh := self._strategy.refresh:
            times = np.minimum(times // refresh * refresh, times)
        if self._strategy.loads == "api":
            times = times // API_PERIOD * API_PERIOD - API_LAG
        return times
