"""Keep the record of an experiment that never ends at a constant size, by forgetting its oldest finished tasks."""

from collections import Counter
from collections.abc import Collection, Sequence

from labkit.ledger.event_log import EventStore
from labkit.ledger.events import Event, Kind, Outcome
from labkit.ledger.ledger import Ledger
from labkit.ledger.task_states import TaskStates

KEPT_TASKS = 40  # finished ones, in addition to all that are waiting or with a worker
TRIM_INTERVAL = 500  # events


class RecentLedger(Ledger):
    """A ledger that ``trim`` shortens while its workers keep recording.

    Trimming renumbers the events, tasks and workers, so whoever follows the ledger by number has to start over.

    Attributes:
        forgotten: The number of forgotten tasks with each outcome.
        forgotten_finishes: How often each worker finished one of them, by name.
        forgotten_done_twice: How many of them were finished more than once.
    """

    def __init__(self) -> None:
        super().__init__()
        self.forgotten: Counter[Outcome] = Counter()
        self.forgotten_finishes: Counter[str] = Counter()
        self.forgotten_done_twice = 0
        self._next_trim = TRIM_INTERVAL

    def trim(self) -> bool:
        """Forget old tasks and connections if enough events have gathered, and return True if that happened."""
        with self._reading() as store:
            if len(store) < self._next_trim:
                return False
            # Workers record without the lock. Their new events must stay where they are until the store is replaced.
            events = self._stored_events()
            old_tasks = self._old_tasks(events)
            self._count_forgotten(old_tasks, events)
            self._replace_store(_without(events, old_tasks), old_tasks)
            self._next_trim = len(self._store) + TRIM_INTERVAL
            return True

    def _stored_events(self) -> list[Event]:
        store = self._store
        task_ids = [*store.tasks.names, None]  # number -1 means none
        names = [*store.workers.names, None]
        return [
            Event(at, Kind(kind), task_ids[task], names[worker], store.notes.get(number), delivery)
            for number, (at, kind, task, worker, delivery) in enumerate(zip(*store.columns, strict=True))
        ]

    def _old_tasks(self, events: Sequence[Event]) -> dict[str, Outcome]:
        """Return the finished tasks except the latest ones, with their outcomes."""
        outcomes = list(Outcome)
        last_event = {event.task_id: number for number, event in enumerate(events)}
        finished = {
            task_id: outcomes[state]
            for task_id, state in zip(self._store.tasks.names, self._states.state, strict=True)
            if outcomes[state] not in (Outcome.WAITING, Outcome.IN_FLIGHT)
        }
        oldest_first = sorted(finished, key=last_event.__getitem__)
        return {task_id: finished[task_id] for task_id in oldest_first[:-KEPT_TASKS]}

    def _count_forgotten(self, old_tasks: dict[str, Outcome], events: Sequence[Event]) -> None:
        self.forgotten.update(old_tasks.values())
        finishes = [event for event in events if event.kind is Kind.FINISHED and event.task_id in old_tasks]
        self.forgotten_finishes.update(event.worker or "" for event in finishes)
        times_done = Counter(event.task_id for event in finishes)
        self.forgotten_done_twice += sum(times > 1 for times in times_done.values())

    def _replace_store(self, events: Sequence[Event], old_tasks: Collection[str]) -> None:
        known = self._store.tasks
        store = EventStore()
        for task_id in [*known.names, *known.without_event]:
            if task_id not in old_tasks and (task := known.find(task_id)) is not None:
                store.tasks.add(task)
        self._store = store
        self._states = TaskStates()
        self._crashed = set()
        self._missing &= known.without_event.keys()
        rows = [
            (event.time, int(event.kind), event.task_id, event.worker, event.note, event.delivery)
            for event in events
        ]
        self._append(rows, 0.0)
        for task_id in old_tasks:
            self.routing.queue_of.pop(task_id, None)
            self.routing.priority_of.pop(task_id, None)
            self.routing.transient.discard(task_id)


def _without(events: Sequence[Event], old_tasks: Collection[str]) -> list[Event]:
    """Return the events without these tasks, the connections that had no other task, and all but the last outage."""
    events = [event for event in events if event.task_id not in old_tasks]
    # The broker's events have no worker. Each outage is treated like a connection of the worker None.
    latest: Counter[str | None] = Counter()
    connections = []
    for event in events:
        if event.kind in (Kind.CONNECTED, Kind.BROKER_DOWN):
            latest[event.worker] += 1
        connections.append((event.worker, latest[event.worker]))
    needed = set(latest.items())
    for event, connection in zip(events, connections, strict=True):
        if event.task_id is not None and event.worker is not None:
            needed.add(connection)
    return [
        event
        for event, connection in zip(events, connections, strict=True)
        if event.task_id is not None or connection in needed
    ]
