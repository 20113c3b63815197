"""Answer what happened to every task.

Producers and workers only append events; what these mean is worked out when it is read (see ``task_states``).
``counts().adds_up`` checks the result against the workload and the broker's queue depths.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable, Mapping
from itertools import islice
from typing import Any

from labkit import checks
from labkit.ledger import early_acks, worker_record
from labkit.ledger.connections import (
    CLOSED_BY_BROKER,
    LIFECYCLE,
    Closure,
    ConnectionTimes,
    connection_times,
)
from labkit.ledger.event_log import MOST_UNSTORED, Columns, EventLog
from labkit.ledger.events import INTO_ITSELF, Counts, Kind, Outcome, Span
from labkit.ledger.queue_depths import QueueDepths
from labkit.ledger.routing import Routing
from labkit.ledger.session import Session
from labkit.ledger.task_identity import MessageIds
from labkit.ledger.task_states import TaskStates
from labkit.ledger.worker_record import Delivery, WorkerRecord
from labkit.tasks import Task
from labkit.words import plural

_OUTCOMES = list(Outcome)
_COUNTS_FIELDS = [outcome.counts_field for outcome in Outcome]
_TASK_BEGINS = (int(Kind.PUBLISHED), int(Kind.STARTED))
MAX_GAPS = 100  # a client that reconnects forever must not fill the memory


class Ledger(EventLog):
    """The events of one experiment, and what they add up to. It is safe to use from any thread."""

    def __init__(self, message_ids: MessageIds | None = None) -> None:
        """``message_ids``: those of an earlier ledger, whose messages are still in the broker."""
        self.message_ids = MessageIds(message_ids, self._body)
        self.gaps: tuple[str, ...] = ()  # see ``record_gap``
        self.depths: QueueDepths | None = None  # see ``record_depths``
        self.routing = Routing()
        self._states = TaskStates()
        super().__init__(self.message_ids.lock)

    @classmethod
    def from_events(cls, events: Iterable[tuple[Any, ...]]) -> Ledger:
        """Return a ledger of these events; its clock stands at the last one.

        They are (time, kind, task id, worker, note), and the delivery's number if it is known.
        """
        ledger = cls()
        rows = ((*event, 0)[:6] for event in events)
        while batch := list(islice(rows, MOST_UNSTORED)):
            ledger._append(batch, 0.0)
        times = ledger._store.columns[0]
        ledger._ended = times[-1] if times else 0.0
        ledger._began -= ledger._ended  # for events that are recorded later
        return ledger

    # --- writing: see also EventLog ----------------------------------------------------------

    def add(self, tasks: Iterable[Task]) -> None:
        """Add tasks to the workload. The counts do not add up until each of them has an event.

        Tables and charts can then show their cost. Of two tasks with the same id, the first one is kept.
        """
        with self._lock:
            for task in tasks:
                self._store.tasks.add(task)

    def record_unpublished(self, tasks: Iterable[Task], reason: str) -> None:
        """Record that a producer will never publish these tasks, except for those that another client has published."""
        with self._reading() as store:
            task_ids = [task.id for task in tasks if task.id not in store.tasks]
        for task_id in task_ids:
            self.record(Kind.UNPUBLISHED, task_id, note=reason)

    def record_gap(self, description: str) -> None:
        """Record that something could not be observed, so that the counts no longer add up. Repeats are ignored."""
        with self._lock:
            if description not in self.gaps and len(self.gaps) < MAX_GAPS:
                self.gaps += (description,)

    def record_depths(self, ready: Mapping[str, int], *, earlier: int = 0) -> None:
        """Record how many messages are ready in each queue, which ``counts`` then checks against the waiting tasks.

        Call it once the clients have stopped. ``earlier`` is how many messages the queues had before the ledger began.
        """
        self.depths = QueueDepths(dict(ready), earlier + self._max_copies())

    def _max_copies(self) -> int:
        """Return how many messages the broker may have that the ledger does not count as waiting tasks."""
        counts = self.counts()
        with self._reading() as store:
            kinds = store.columns[1].tobytes()
        republished = max(0, kinds.count(Kind.PUBLISHED) - counts.published)
        copies = republished + counts.dead_lettered + counts.unknown
        # Acknowledgements can get lost with a connection or with the broker, and their messages are then requeued.
        records = self.worker_records()
        interrupted = [
            records[name]
            for name, times in self.connection_times().items()
            if Kind.BROKER_DOWN in kinds or any(end.kind is not Kind.STOPPED for end in times.disconnects)
        ]
        if interrupted:
            copies += sum(map(kinds.count, (Kind.DELAYED, Kind.DUE, Kind.RETRIED, Kind.DEAD_LETTERED)))
        return copies + sum(max(worker.done, worker.acknowledged) for worker in interrupted)

    def session(self, worker: str, record: Callable[..., object] | None = None) -> Session:
        """Return the session of a worker, which records what it receives and answers.

        ``record`` replaces the ledger's own, for example to record with the moment of ``locked()``.
        """
        return Session(worker, record or self.record, self.record_all)

    def record_closure(
        self,
        what: str,
        name: str,
        code: int,
        reason: str,
        *,
        channel: int = 0,
        worker: bool = True,
        moment: float | None = None,
    ) -> None:
        """Record that the broker closed a "connection" or "channel", or cancelled a "consumer", of ``name``.

        ``worker`` is False for a client that only publishes: it gets no row among the workers.
        """
        kind = next(kind for kind, closed in CLOSED_BY_BROKER.items() if closed == what)
        note = f"{code} {reason}".removeprefix("0 ") + ("" if worker else f"\n{name}")
        self.record(kind, None, name if worker else None, note, channel, moment)

    def _stored(self, new: Columns) -> None:
        store = self._store
        self._states.apply(new, store.notes, len(store.tasks.by_number), store.workers.names)

    def _body(self, task_id: str) -> bytes | None:
        found = self._store.tasks.find(task_id)
        return None if found is None else found.body

    # --- tasks -------------------------------------------------------------------------------

    def counts(self) -> Counts:
        """Return how many tasks have each outcome now, and any problems with these numbers."""
        with self._reading() as store:
            states = self._states
            numbers = dict(zip(_COUNTS_FIELDS, states.counts(), strict=True))
            problems = []
            if numbers["unpublished"]:
                problems += sorted(states.unpublished_reasons) or ["part of the workload was never published"]
            if unrecorded := len(store.tasks.without_event):
                problems.append(f"the record is missing {plural(unrecorded, 'task')} from the workload")
            if self.depths is not None and (discrepancy := self.depths.discrepancy(numbers["waiting"])):
                problems.append(discrepancy)
            return Counts(
                published=len(states.state) - numbers["unpublished"],
                done_twice=states.done_twice,
                problems=(*problems, *self.gaps),
                **numbers,
            )

    def unrecorded_tasks(self) -> list[Task]:
        """Return the tasks of the workload that have no event yet."""
        with self._reading() as store:
            return list(store.tasks.without_event.values())

    def outcome(self, task_id: str) -> Outcome:
        """Return where the task is now; KeyError if nothing was recorded of it."""
        checks.text("The task ID", task_id)
        return self.outcomes_of([task_id])[task_id]

    def outcomes(self) -> dict[str, Outcome]:
        """Return the outcome of every task, in the order of their first events."""
        with self._reading() as store:
            task_ids, states = store.tasks.names, bytes(self._states.state)
        return {task_id: _OUTCOMES[state] for task_id, state in zip(task_ids, states, strict=True)}

    def outcomes_of(self, task_ids: Iterable[str]) -> dict[str, Outcome]:
        """Return the outcomes of these tasks, without those of which nothing was recorded."""
        with self._reading() as store:
            numbers, states = store.tasks, self._states.state
            return {
                task_id: _OUTCOMES[states[numbers[task_id]]] for task_id in task_ids if task_id in numbers
            }

    def task_ids(self, outcome: Outcome | None = None) -> list[str]:
        """Return the ids of all tasks, or of those with this outcome."""
        with self._reading() as store:
            task_ids = store.tasks.names
            if outcome is None:
                return task_ids
            wanted = _OUTCOMES.index(outcome)
            pairs = zip(task_ids, self._states.state, strict=True)
            return [task_id for task_id, state in pairs if state == wanted]

    def task(self, task_id: str) -> Task | None:
        """Return the task that was added with this id; None if there is none."""
        with self._lock:
            return self._store.tasks.find(task_id)

    def label(self, task_id: str) -> str:
        """Return a short name of the task for tables and charts."""
        return (self.task(task_id) or Task(task_id, b"")).label

    def lost(self) -> list[str]:
        """Return the ids of the lost tasks."""
        return self.task_ids(Outcome.LOST)

    def done_twice(self) -> list[str]:
        """Return the ids of the tasks that were finished more than once."""
        with self._reading() as store:
            task_ids, times_done = store.tasks.names, bytes(self._states.times_done)
        return [task_id for task_id, times in zip(task_ids, times_done, strict=True) if times > 1]

    def first_task_time(self) -> float | None:
        """Return when the first task was published, or else started; None if there was none."""
        with self._reading() as store:
            times, kinds, *_ = store.columns
        return next((at for at, kind in zip(times, kinds, strict=False) if kind in _TASK_BEGINS), None)

    def makespan(self) -> float:
        """Return the seconds from the first publish (or start) to the last finish; 0 if no task was finished.

        A foreign worker's acknowledgement counts as a finish.
        """
        first = self.first_task_time()
        ends = [worker.last_done for worker in self.worker_records().values() if worker.last_done is not None]
        return max(0.0, max(ends) - first) if ends and first is not None else 0.0

    # --- workers -----------------------------------------------------------------------------

    def worker_records(self) -> dict[str, WorkerRecord]:
        """Return a copy of what each worker holds and has done now, by its name."""
        with self._reading():
            records = {worker.name: copy.copy(worker) for worker in self._states.workers}
            for worker in records.values():
                worker.held, worker.lanes = worker.held.copy(), worker.lanes.copy()
            return records

    def connection_times(self) -> dict[str, ConnectionTimes]:
        """Return by worker when it was connected and paused, and how its connections ended."""
        return connection_times(self.events(LIFECYCLE))

    def left_before_first_task(self) -> set[str]:
        """Return the workers that only took part in an earlier run: they left before anything happened to a task."""
        with self._reading() as store:
            times, _, tasks, *_ = store.columns
        first = next((at for at, task in zip(times, tasks, strict=False) if task >= 0), None)
        if first is None:
            return set()
        return {name for name, worker in self.connection_times().items() if worker.left_before(first)}

    def busy_seconds(self, until: float | None = None) -> dict[str, float]:
        """Return by worker how long it worked; a running task counts up to ``until``, or now.

        Of a foreign worker: how long it held anything.
        """
        now = self.now() if until is None else until
        return {name: worker.busy_seconds(now) for name, worker in self.worker_records().items()}

    def delivered_to(self, worker: str) -> list[str]:
        """Return the ids of the tasks that were delivered to the worker, in order, with every redelivery."""
        return self._tasks_of(worker, {Kind.DELIVERED, Kind.REDELIVERED})

    def finished_by(self, worker: str) -> list[str]:
        """Return the ids of the tasks that the worker finished, in order; none for a foreign worker."""
        return self._tasks_of(worker, {Kind.FINISHED})

    def acknowledged_by(self, worker: str) -> list[str]:
        """Return the ids of the tasks that the worker acknowledged, in order."""
        return self._tasks_of(worker, {Kind.ACKNOWLEDGED})

    def _tasks_of(self, worker: str, kinds: set[Kind]) -> list[str]:
        events = self.events(kinds)
        return [event.task_id for event in events if event.worker == worker and event.task_id is not None]

    # --- deliveries --------------------------------------------------------------------------

    def deliveries(self) -> list[Delivery]:
        """Return every delivery so far, oldest first; ``task`` and ``worker`` are their numbers in ``columns``."""
        states = TaskStates(keep_deliveries=True)
        with self._lock:
            columns, tasks, workers = self.columns(), len(self._store.tasks.by_number), self.workers
        states.apply(columns, self._store.notes, tasks, workers)  # without the lock: it takes a while
        return states.deliveries

    def spans(self, deliveries: list[Delivery] | None = None) -> list[Span]:
        """Return every attempt at a task in the order of their starts; a running one ends now."""
        deliveries, now = self.deliveries() if deliveries is None else deliveries, self.now()
        return worker_record.spans(deliveries, self.task_ids(), self.workers, now)

    def early_acks(self, deliveries: list[Delivery] | None = None) -> dict[str, float]:
        """Return the foreign workers that acknowledge at once, with the seconds after which they do."""

        def cost(number: int) -> float | None:
            return None if (task := self.task(self.task_id(number))) is None else task.cost

        deliveries, workers = self.deliveries() if deliveries is None else deliveries, self.workers
        return {workers[number]: held for number, held in early_acks.early_acks(deliveries, cost).items()}

    # --- the broker --------------------------------------------------------------------------

    def closures(self, *, since: int = 0) -> list[Closure]:
        """Return what the broker closed, oldest first, with its code and reason; from event number ``since`` on."""
        with self._reading() as store:
            kinds = store.columns[1][since:].tobytes()
        if not any(kind in kinds for kind in CLOSED_BY_BROKER):  # much faster than a look at each event
            return []
        return [Closure.from_event(event) for event in self.events(CLOSED_BY_BROKER, since=since)]

    def circular_queues(self, *, since: int = 0) -> list[str]:
        """Return the queues that dead-letter into themselves, so that a rejected task is delivered forever."""
        notes = {event.note or "" for event in self.events({Kind.REQUEUED}, since=since)}
        return sorted(note.removesuffix(INTO_ITSELF) for note in notes if note.endswith(INTO_ITSELF))

    def downtimes(self) -> list[tuple[float, float]]:
        """Return when the broker was down, as (from, to) in seconds since the ledger began."""
        found: list[tuple[float, float]] = []
        down: float | None = None
        for event in self.events({Kind.BROKER_DOWN, Kind.BROKER_UP}):
            if event.kind == Kind.BROKER_DOWN:
                down = event.time if down is None else down
            elif down is not None:
                found.append((down, event.time))
                down = None
        return found + ([(down, self.now())] if down is not None else [])

    def downtime(self) -> float:
        """Return for how many seconds the broker was down after the first task began."""
        first = self.first_task_time() or 0.0
        return sum(up - max(down, first) for down, up in self.downtimes() if up > first)
