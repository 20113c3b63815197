"""Know what earlier runs may have left in the broker's statistics.

RabbitMQ collects each channel's counts at intervals, and adds them to whichever queue has that name by then. So the
last deliveries of one run can show up in the next, even if the queue or its virtual host was deleted in between.
"""

import threading
import time
import uuid
from collections import deque
from collections.abc import Iterable
from typing import NamedTuple

from labkit.management.api_objects import DEFAULT_AGE, Channel

LAG_MARGIN = 2  # times the usual age of the statistics, which a busy broker exceeds
MAX_ENDED_RUNS = 256  # that are remembered


class _EndedRun(NamedTuple):
    run_id: str
    vhost: str
    queues: frozenset[str]
    uncounted: int  # messages
    counted_by: float  # monotonic


# Shared by all labs, because one that is reopened gets a virtual host with the same name.
_ended_runs: deque[_EndedRun] = deque(maxlen=MAX_ENDED_RUNS)
_lock = threading.Lock()


class Carryover:
    """Tells one run which counts and channels may be an earlier run's. Any thread may use it.

    Args:
        vhost: A string that identifies the broker and the virtual host.
        statistics_age: How old that broker's statistics can be, in seconds.
    """

    def __init__(self, vhost: str = "", statistics_age: float = DEFAULT_AGE) -> None:
        self.run_id = uuid.uuid4().hex
        self._vhost = vhost
        self._statistics_age = statistics_age
        self._predecessors: dict[str, dict[str, int]] = {}  # by queue: each run's uncounted messages
        self._cancelled: set[tuple[str, tuple[str, ...]]] = set()  # channel names with their consumer tags

    def begin(self, queue: str) -> bool:
        """Note that the queue's counters are read from now on, and return True if another run has just used it."""
        now = time.monotonic()
        with _lock:
            if queue not in self._predecessors:
                self._predecessors[queue] = {
                    run.run_id: run.uncounted
                    for run in _ended_runs
                    if run.vhost == self._vhost and queue in run.queues and now < run.counted_by
                }
            return bool(self._predecessors[queue])

    def max_messages(self, queues: Iterable[str]) -> int:
        """Return how many messages of earlier runs these queues may have counted since ``begin``."""
        uncounted: dict[str, int] = {}
        for queue in queues:
            uncounted.update(self._predecessors.get(queue, {}))
        return sum(uncounted.values())

    def exclude(self, channel: Channel) -> None:
        """Note that this channel's consumers were gone before the run, although the API still lists them."""
        self._cancelled.add((channel.name, channel.tags))

    def current(self, channels: Iterable[Channel]) -> list[Channel]:
        """Return these channels without the ones that earlier runs have left in the listing."""
        with _lock:
            earlier_ids = {run.run_id for run in _ended_runs} - {self.run_id}
        return [
            channel
            for channel in channels
            if channel.run_id not in earlier_ids and (channel.name, channel.tags) not in self._cancelled
        ]

    def end(self, queues: Iterable[str], uncounted: int) -> None:
        """Tell later runs that these queues may yet count ``uncounted`` messages. The latest call applies."""
        counted_by = time.monotonic() + LAG_MARGIN * self._statistics_age
        with _lock:
            _ended_runs.append(_EndedRun(self.run_id, self._vhost, frozenset(queues), uncounted, counted_by))
