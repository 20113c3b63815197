"""Let a strategy choose each task's queue while a lane's producer publishes."""

import threading
import time
from collections.abc import Mapping
from contextlib import closing

from labkit.base.log import ignoring
from labkit.clients.producer import Route
from labkit.compare.feasibility import checked_chooser
from labkit.compare.preparation.entry import Entry
from labkit.compare.strategies.layout import ROUTING_SEED
from labkit.errors import LabError
from labkit.ledger import Ledger, Outcome
from labkit.loads.common_prefix import common_prefix
from labkit.management import Management
from labkit.tasks import Task

API_POLL_INTERVAL = 0.2  # seconds; the API's numbers change at most once per second
MIN_REFRESH = 0.001  # seconds
STOP_TIMEOUT = 15.0  # seconds


class LoadRouter:
    """Chooses the routes of one lane's tasks. Call ``stop`` when the lane ends.

    Loads that aren't counted for every task are refreshed in a thread, so publishing never waits for the API.

    While the broker is down, the last loads stay in use. A worker that joins gets a new queue, and the tasks in a
    crashed worker's queue are stranded.
    """

    def __init__(self, entry: Entry, queues: list[str], ledger: Ledger, management: Management) -> None:
        self._choose, self._random = checked_chooser(entry.strategy, ROUTING_SEED)
        self._destinations = entry.layout.destinations
        self._ledger = ledger
        self._management = management
        self._uses_api = entry.strategy.loads == "api"
        self._period = max(
            entry.strategy.refresh / entry.speed_up, API_POLL_INTERVAL if self._uses_api else 0
        )
        self._unfinished: dict[str, set[str]] = {queue: set() for queue in queues}
        self._queue_of: dict[str, str] = {}
        self._events_read = 0
        self._loads: Mapping[str, int] = {}
        self._lock = threading.RLock()
        self._stopped = threading.Event()
        self._refresher = threading.Thread(target=self._keep_refreshing, name="load refresher", daemon=True)

    def add_queue(self, queue: str) -> None:
        """Offer this queue for the tasks that have yet to be published."""
        with self._lock:
            self._unfinished.setdefault(queue, set())

    def route(self, task: Task) -> Route:
        """Return the route of a task that is about to be published for the first time."""
        with self._lock:
            if not self._period:
                self._loads = self._count_unfinished()
            elif not self._queue_of:
                self._refresher.start()
            queues = list(self._unfinished)
            loads = self._loads
            queue = queues[self._choose(task, [loads.get(name, 0) for name in queues], self._random)]
            self._queue_of[task.id] = queue
        return Route(queue, self._destinations[task.id].priority)

    def stop(self) -> None:
        """Stop refreshing the loads."""
        self._stopped.set()
        if self._refresher.is_alive():
            self._refresher.join(STOP_TIMEOUT)

    def _count_unfinished(self) -> dict[str, int]:
        with self._lock:
            _, _, numbers, _, _ = self._ledger.columns(self._events_read)
            self._events_read += len(numbers)
            changed = {self._ledger.task_id(number) for number in numbers if number >= 0}
            for task_id, outcome in self._ledger.outcomes_of(self._queue_of.keys() & changed).items():
                unfinished = self._unfinished[self._queue_of[task_id]]
                if outcome in (Outcome.WAITING, Outcome.IN_FLIGHT):
                    unfinished.add(task_id)
                else:
                    unfinished.discard(task_id)
            return {queue: len(task_ids) for queue, task_ids in self._unfinished.items()}

    def _keep_refreshing(self) -> None:
        period = max(self._period, MIN_REFRESH)
        began = time.perf_counter()
        with closing(self._management.copy()) as management:
            while not self._stopped.wait(period - (time.perf_counter() - began) % period):
                if len(self._queue_of) == len(self._destinations):
                    return
                # While the broker is down, the producer keeps the last numbers that it got.
                with ignoring(LabError):
                    self._loads = self._ask(management) if self._uses_api else self._count_unfinished()

    def _ask(self, management: Management) -> dict[str, int]:
        queues = management.queues(common_prefix(list(self._unfinished)))
        return {queue.name: queue.ready + queue.unacknowledged for queue in queues}
