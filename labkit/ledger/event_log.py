"""Append events from any thread; store them, in the order of time, when they are read.

They are stored in columns of numbers: 16 bytes each, unless there are very many workers or deliveries.
"""

import contextlib
import threading
import time
from array import array
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice
from operator import itemgetter
from typing import Literal

from labkit.ledger.events import Event, Kind
from labkit.tasks import Task

# Times, kinds, and the numbers of tasks, workers and deliveries.
type Columns = tuple[array[float], array[int], array[int], array[int], array[int]]
Row = tuple[float, int, str | None, str | None, str | None, int]  # an event as it is recorded
_WIDER_TYPE: dict[str, Literal["h", "i", "I", "Q"]] = {"b": "h", "h": "i", "H": "I", "I": "Q"}  # of arrays


class NameNumbers(dict[str | None, int]):
    """Number names in the order of their appearance; None has the number -1."""

    def __init__(self) -> None:
        super().__init__({None: -1})

    def __missing__(self, name: str) -> int:
        self[name] = number = len(self) - 1
        return number

    @property
    def names(self) -> list[str]:
        return [name for name in self if name is not None]


class TaskNumbers(NameNumbers):
    """Number the ids of tasks, and keep the tasks that were added."""

    def __init__(self) -> None:
        super().__init__()
        self.without_event: dict[str, Task] = {}  # added, and nothing was recorded of them yet
        self.by_number: list[Task | str] = []  # the task, or only its id if it was never added

    def __missing__(self, name: str) -> int:
        self.by_number.append(self.without_event.pop(name, name))
        return super().__missing__(name)

    def add(self, task: Task) -> None:
        """Keep the task, unless one with this id was added before."""
        if (number := self.get(task.id)) is None:
            self.without_event.setdefault(task.id, task)
        elif not isinstance(self.by_number[number], Task):
            self.by_number[number] = task

    def find(self, task_id: str) -> Task | None:
        number = self.get(task_id)
        found = self.without_event.get(task_id) if number is None else self.by_number[number]
        return found if isinstance(found, Task) else None


class EventStore:
    """Take rows and keep columns. It has no lock: one thread at a time may use it."""

    def __init__(self) -> None:
        self.columns: Columns = (array("d"), array("B"), array("i"), array("b"), array("H"))
        self.notes: dict[int, str] = {}  # by the event's number
        self.tasks, self.workers = TaskNumbers(), NameNumbers()

    def __len__(self) -> int:
        return len(self.columns[0])

    def append(self, rows: list[Row], kinds: bytes, began: float) -> Columns:
        """Keep these events, whose ``kinds`` are given as well, and return them as columns.

        ``began`` is the time of the rows' clock at which the ledger began.
        """
        times, all_kinds, tasks, workers, deliveries = self.columns
        new: Columns = (
            array("d", [row[0] - began for row in rows]),
            array("B", kinds),
            array("i", [self.tasks[row[2]] for row in rows]),
            _to_array(workers.typecode, [self.workers[row[3]] for row in rows]),
            _to_array(deliveries.typecode, [row[5] for row in rows]),
        )
        self.notes.update({n: row[4] for n, row in enumerate(rows, len(self)) if row[4] is not None})
        times.extend(new[0])
        all_kinds.extend(new[1])
        tasks.extend(new[2])
        self.columns = times, all_kinds, tasks, _extended(workers, new[3]), _extended(deliveries, new[4])
        if not self.tasks.without_event:
            self.tasks.without_event = {}  # an emptied dictionary keeps its size
        return new

    def first(self, count: int) -> EventStore:
        """Return a copy with only the first ``count`` events. Their tasks and workers keep their numbers."""
        store = EventStore()
        times, kinds, tasks, workers, deliveries = self.columns
        store.columns = times[:count], kinds[:count], tasks[:count], workers[:count], deliveries[:count]
        store.notes = {number: note for number, note in self.notes.items() if number < count}
        task_count = max(store.columns[2], default=-1) + 1
        worker_count = max(store.columns[3], default=-1) + 1
        # The first entry is the one for None.
        store.tasks.update(islice(self.tasks.items(), task_count + 1))
        store.workers.update(islice(self.workers.items(), worker_count + 1))
        store.tasks.by_number = self.tasks.by_number[:task_count]
        return store


def _to_array(typecode: str, values: list[int]) -> array[int]:
    """Return the values as an array of this type, or of a wider one if they do not fit."""
    while True:
        try:
            return array(typecode, values)
        except OverflowError:
            typecode = _WIDER_TYPE[typecode]


def _extended(column: array[int], more: array[int]) -> array[int]:
    """Return the column with more values at its end, made wider if they need it."""
    if column.typecode != more.typecode:
        column = array(more.typecode, column)
    column.extend(more)
    return column


MOST_UNSTORED = 1024  # events that gather before they are moved into the compact store
_time_of = itemgetter(0)  # of a row
_CONNECTED, _CRASHED = int(Kind.CONNECTED), int(Kind.CRASHED)


class EventLog:
    """The events of a ledger, with their times in seconds since it began.

    Recording only appends to a list, which takes well under 1 µs and waits for no reader.
    """

    def __init__(self, lock: threading.RLock) -> None:
        """``lock`` is held while events are stored and read."""
        self.started_at = time.time()  # seconds since the epoch
        self._began = time.perf_counter()
        self._ended: float | None = None  # of a ledger of the past
        self._unstored: list[Row] = []  # list.append and list.extend are atomic
        self._lock = lock
        self._store = EventStore()
        self._crashed: set[str | None] = set()  # workers; what they record after that does not count

    def now(self) -> float:
        """Return the current time, in seconds since the ledger was created."""
        return time.perf_counter() - self._began if self._ended is None else self._ended

    # --- writing -----------------------------------------------------------------------------

    def record(
        self,
        kind: int,
        task_id: str | None = None,
        worker: str | None = None,
        note: str | None = None,
        delivery: int = 0,
        moment: float | None = None,
        *,
        _clock: Callable[[], float] = time.perf_counter,
    ) -> None:
        """Append an event.

        Args:
            kind: What happened, as a ``Kind``.
            task_id: The task involved, if any.
            worker: The worker involved, if any.
            note: Additional detail, such as an error message.
            delivery: A number that identifies the delivery at its worker, such as the delivery tag. The numbers start
                over with every connection. 0 stands for the worker's oldest delivery of this task.
            moment: The timestamp of a ``locked()`` batch. The default is now.
        """
        unstored = self._unstored
        unstored.append((moment or _clock(), kind, task_id, worker, note, delivery))
        if len(unstored) >= MOST_UNSTORED and moment is None:
            self._store_if_unlocked()

    def record_past(
        self, kind: int, task_id: str, worker: str, note: str | None, delivery: int, moment: float
    ) -> None:
        """Append an event that happened at ``moment`` on ``perf_counter``, but not before any that has been read."""
        with self._lock:
            times = self._store.columns[0]
            earliest = self._began + times[-1] if times else self._began
            self.record(kind, task_id, worker, note, delivery, max(moment, earliest))

    def record_all(self, kinds: Iterable[int], task_id: str, worker: str, delivery: int) -> None:
        """Append several events with the same timestamp, in order, for a task that takes no time."""
        now, unstored = time.perf_counter(), self._unstored
        unstored.extend([(now, kind, task_id, worker, None, delivery) for kind in kinds])
        if len(unstored) >= MOST_UNSTORED:
            self._store_if_unlocked()

    def locked(self) -> LockedLog:
        """Return a reusable context manager that locks the ledger, so that readers never see half of a batch.

        Entering it returns a timestamp, which its ``record`` method gives to every event in the batch.
        """
        return LockedLog(self)

    def _store_if_unlocked(self) -> None:
        """Store the new events, unless a reader has the lock: recording must not wait for it."""
        if self._lock.acquire(blocking=False):
            try:
                self._store_new()
            finally:
                self._lock.release()

    def _store_new(self) -> None:
        """Move the new events into the store, in the order of time. The caller has the lock."""
        count = len(self._unstored)
        rows = self._unstored[:count]
        del self._unstored[:count]
        rows.sort(key=_time_of)
        self._append(rows, self._began)

    def _append(self, rows: list[Row], began: float) -> None:
        """Store these events, whose clock stood at ``began`` when the ledger began."""
        kinds = bytes([row[1] for row in rows])
        if self._crashed or _CRASHED in kinds:
            rows = list(self._until_crash(rows))
            kinds = bytes([row[1] for row in rows])
        self._stored(self._store.append(rows, kinds, began))

    def _stored(self, new: Columns) -> None:
        """Called with the events that were just stored. The caller has the lock."""

    def _until_crash(self, rows: list[Row]) -> Iterator[Row]:
        """Leave out what a worker recorded between its crash and its next connection."""
        for row in rows:
            kind, worker = row[1], row[3]
            if worker in self._crashed:
                if kind != _CONNECTED:
                    continue
                self._crashed.discard(worker)
            elif kind == _CRASHED and worker is not None:
                self._crashed.add(worker)
            yield row

    # --- reading -----------------------------------------------------------------------------

    @contextlib.contextmanager
    def _reading(self) -> Iterator[EventStore]:
        """Lock the ledger, and give its store with every event so far."""
        with self._lock:
            self._store_new()
            yield self._store

    def __len__(self) -> int:
        with self._reading() as store:
            return len(store)

    def events(self, kinds: Iterable[int] | None = None, *, since: int = 0) -> Iterator[Event]:
        """Yield the events recorded so far, oldest first.

        Args:
            kinds: The kinds of events to include. By default, all are included.
            since: The number of the first event to consider.
        """
        with self._reading() as store:
            count, task_ids, names = len(store), store.tasks.names, store.workers.names
        wanted = None if kinds is None else {int(kind) for kind in kinds}
        times, all_kinds, tasks, workers, deliveries = store.columns
        for number in range(since, count):
            kind = all_kinds[number]
            if wanted is None or kind in wanted:
                task, worker = tasks[number], workers[number]
                yield Event(
                    times[number],
                    Kind(kind),
                    task_ids[task] if task >= 0 else None,
                    names[worker] if worker >= 0 else None,
                    store.notes.get(number),
                    deliveries[number],
                )

    def columns(self, since: int = 0) -> Columns:
        """Return the events as five arrays, starting at event number ``since``. This is much faster than ``events``.

        The arrays hold the times, the kinds, the task numbers, the worker numbers and the delivery tags. A task or
        worker number of -1 means that there is none. Use ``task_id``, ``workers`` and ``notes`` to look up the rest.
        """
        with self._reading() as store:
            times, kinds, tasks, workers, deliveries = store.columns
            return times[since:], kinds[since:], tasks[since:], workers[since:], deliveries[since:]

    def task_id(self, number: int) -> str:
        """Return the ID for a task number, as used by ``columns`` and ``Delivery``."""
        found = self._store.tasks.by_number[number]
        return found.id if isinstance(found, Task) else found

    @property
    def workers(self) -> list[str]:
        """The workers' names in order of first appearance. A worker's number is its index in this list."""
        with self._reading() as store:
            return store.workers.names

    @property
    def notes(self) -> Mapping[int, str]:
        """The events' notes, by event number."""
        return self._store.notes


class LockedLog:
    """The context manager of ``EventLog.locked``, which returns the moment of the batch."""

    __slots__ = ("_log", "moment")

    def __init__(self, log: EventLog) -> None:
        self._log = log
        self.moment: float | None = None  # None: it is not locked

    def __enter__(self) -> float:
        self._log._lock.acquire()
        self.moment = moment = time.perf_counter()
        return moment

    @property
    def time(self) -> float:
        """The time that the batch's events get, in seconds since the ledger was created."""
        return (self.moment or time.perf_counter()) - self._log._began

    def record(
        self,
        kind: int,
        task_id: str | None = None,
        worker: str | None = None,
        note: str | None = None,
        delivery: int = 0,
    ) -> None:
        """Append an event of the batch's moment; of now, if the log is not locked."""
        moment = self.moment or time.perf_counter()
        self._log._unstored.append((moment, kind, task_id, worker, note, delivery))

    def __exit__(self, *_: object) -> None:
        self.moment = None
        if len(self._log._unstored) >= MOST_UNSTORED:
            self._log._store_new()
        self._log._lock.release()
