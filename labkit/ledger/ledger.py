"""Answer what happened to every task.

Producers and workers only append events; what these mean is worked out when it is read (see ``task_states``).
``counts().adds_up`` checks the result against the workload and the broker's queue depths.
"""

import copy
import re
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import islice
from typing import Any

from labkit.base import checks
from labkit.base.words import plural
from labkit.ledger import early_acks, worker_record
from labkit.ledger.connections import (
    CLOSED_BY_BROKER,
    LIFECYCLE,
    Closure,
    ConnectionTimes,
    connection_times,
)
from labkit.ledger.event_log import MOST_UNSTORED, Columns, EventLog, Row
from labkit.ledger.events import INTO_ITSELF, Counts, Kind, Outcome, Span
from labkit.ledger.interventions import RELEVANT_KINDS, Intervention, interventions
from labkit.ledger.lab_actions import MAX_ACTIONS, Action, Cleanup, LabAction
from labkit.ledger.notices import MAX_NOTICES, Notice, NoticeKind
from labkit.ledger.queue_depths import QueueDepths
from labkit.ledger.routing import Routing
from labkit.ledger.session import Session
from labkit.ledger.task_identity import MessageIds, is_generated
from labkit.ledger.task_states import TaskStates
from labkit.ledger.worker_record import Delivery, WorkerRecord
from labkit.tasks import Task

_OUTCOMES = list(Outcome)
_COUNTS_FIELDS = [outcome.counts_field for outcome in Outcome]
_TASK_BEGINS = (int(Kind.PUBLISHED), int(Kind.STARTED))
_NUMBERED_BODY = re.compile(rb"([A-Za-z]+) (\d{1,6})(?: |$)")  # "email 3 ....."
MAX_GAPS = 100  # a client that reconnects forever must not fill the memory


class Ledger(EventLog):
    """The events of one experiment, with methods that tell you what happened to each task. It is thread-safe.

    Args:
        message_ids: The ``message_ids`` of an earlier ledger whose messages are still in the broker.

    Example:
        >>> from labkit.ledger import Kind, Ledger
        >>> ledger = Ledger()
        >>> ledger.record(Kind.PUBLISHED, "email-1")
        >>> ledger.record(Kind.DELIVERED, "email-1", "Ada")
        >>> ledger.outcome("email-1").value
        'in flight'
        >>> ledger.record(Kind.CRASHED, worker="Ada")
        >>> ledger.outcome("email-1").value
        'waiting'
    """

    def __init__(self, message_ids: MessageIds | None = None) -> None:
        self.message_ids = MessageIds(message_ids, self._body)
        self.gaps: tuple[str, ...] = ()  # see ``record_gap``
        self.depths: QueueDepths | None = None  # see ``record_depths``
        self.routing = Routing()
        self.actions: tuple[LabAction, ...] = ()  # see ``record_action``
        self.notices: tuple[Notice, ...] = ()  # see ``record_notice``
        self.labels: dict[str, str] = {}  # by task ID, for a saved run, which has no bodies to take them from
        self.cleanup: Cleanup | None = None  # see ``record_cleanup``
        self._before_cleanup: _BeforeCleanup | None = None
        self._states = TaskStates()
        self._missing: set[str] = set()  # IDs of added tasks that no producer is about to publish
        super().__init__(self.message_ids.lock)

    @classmethod
    def from_events(cls, events: Iterable[tuple[Any, ...]]) -> Ledger:
        """Create a ledger from past events. Its clock is stopped at the last one.

        Args:
            events: Tuples of time, kind, task ID, worker and note, optionally followed by the delivery tag.
        """
        ledger = cls()
        rows: Iterator[Any] = ((*event, 0)[:6] for event in events)
        while batch := list(islice(rows, MOST_UNSTORED)):
            ledger._append(batch, 0.0)
        times = ledger._store.columns[0]
        ledger._ended = times[-1] if times else 0.0
        ledger._began -= ledger._ended  # for events that are recorded later
        return ledger

    def __getstate__(self) -> dict[str, Any]:
        """Return the record for a pickle or a copy, with its clock stopped and without its ties to running clients."""
        with self._reading():
            state: dict[str, Any] = {
                **vars(self),
                "_ended": self.now(),
                "_unstored": [],
                "_before_cleanup": None,
            }
        del state["_lock"], state["message_ids"]
        return state

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self.message_ids = MessageIds(None, self._body)
        self._lock = self.message_ids.lock
        self._began = time.perf_counter() - self.now()

    # --- writing: see also EventLog ----------------------------------------------------------

    def add(self, tasks: Iterable[Task], *, pending: bool = False) -> None:
        """Add tasks to the workload, so that tables and charts can show their costs.

        The counts don't add up until every added task has an event or is ``pending`` (see ``mark_pending``). If two
        tasks have the same ID, the first is kept.
        """
        with self._lock:
            known = self._store.tasks
            for task in tasks:
                known.add(task)
                if not pending and task.id in known.without_event:
                    self._missing.add(task.id)

    def mark_pending(self, task_ids: Iterable[str]) -> None:
        """Note that a running producer has yet to publish these added tasks, so they don't count as missing.

        A task is pending until it has an event or is added again.
        """
        with self._lock:
            self._missing = self._missing - set(task_ids)

    def pending_ids(self) -> set[str]:
        """Return the IDs of the tasks that a running producer has yet to publish."""
        with self._reading() as store:
            return store.tasks.without_event.keys() - self._missing

    def record_unpublished(self, tasks: Iterable[Task], reason: str) -> None:
        """Record that a producer will never publish these tasks. Tasks that already have an event are skipped."""
        with self._reading() as store:
            task_ids = [task.id for task in tasks if task.id not in store.tasks]
        for task_id in task_ids:
            self.record(Kind.UNPUBLISHED, task_id, note=reason)

    def record_action(self, what: Action, client: str = "") -> None:
        """Record that the lab is about to do something to a client or the broker, such as killing a worker."""
        with self._lock:
            if self.cleanup is None:
                self.actions = (*self.actions, LabAction(self.now(), what, client))[-MAX_ACTIONS:]

    def record_notice(self, kind: NoticeKind, program: str, detail: str = "") -> None:
        """Record something that a program did. Only the first notice of each kind is kept for a program."""
        with self._lock:
            is_new = all(notice[:2] != (kind, program) for notice in self.notices)
            if is_new and self.cleanup is None and len(self.notices) < MAX_NOTICES:
                self.notices += (Notice(kind, program, checks.encodable(detail)),)

    def record_cleanup(self) -> None:
        """Record that the run is over, and that the lab is about to stop its clients. Repeats are ignored."""
        with self._reading() as store:
            if self.cleanup is None:
                self.cleanup = Cleanup(self.now(), len(store))

    def before_cleanup(self) -> Ledger:
        """Return the record without the effects of the lab's cleanup, or this ledger if the cleanup hasn't begun.

        Workers are still connected there, and still hold the messages that they didn't acknowledge. What the lab found
        out afterward about the other tasks is included, such as which of them were lost in a restart. Don't record
        anything in the result.
        """
        with self._lock:
            if self.cleanup is None:
                return self
            if self._before_cleanup is None:
                self._before_cleanup = _BeforeCleanup(self, self.cleanup)
            self._before_cleanup.catch_up(self)
            return self._before_cleanup

    def record_gap(self, description: str) -> None:
        """Record that something couldn't be observed, which makes ``Counts.adds_up`` False. Repeats are ignored."""
        with self._lock:
            if description not in self.gaps and len(self.gaps) < MAX_GAPS:
                self.gaps += (description,)

    def record_depths(self, ready: Mapping[str, int], *, earlier: int = 0) -> None:
        """Record the final queue depths, which ``counts`` checks against the number of waiting tasks.

        Call this after all clients have stopped.

        Args:
            ready: The number of ready messages in each queue.
            earlier: The number of messages that were already in the queues when the ledger was created.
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
        """Return a ``Session`` that records one worker's deliveries and acknowledgements.

        Args:
            worker: The worker's name.
            record: A function to use instead of the ledger's ``record``, such as that of a ``locked()`` batch.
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
        """Record that the broker closed a connection or a channel, or canceled a consumer.

        Args:
            what: "connection", "channel" or "consumer".
            name: The client's name.
            code: The AMQP reply code, or 0 if there is none.
            reason: The broker's explanation.
            channel: The channel number, or 0 for the connection itself.
            worker: False for a client that only publishes, so that it isn't listed as a worker.
            moment: The timestamp of a ``locked()`` batch. The default is now.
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
        """Return the current number of tasks with each outcome, along with any problems with these numbers.

        Tasks that a running producer has yet to publish aren't counted, and aren't a problem.
        """
        with self._reading() as store:
            states = self._states
            numbers = dict(zip(_COUNTS_FIELDS, states.counts(), strict=True))
            problems = []
            if numbers["unpublished"]:
                problems += sorted(states.unpublished_reasons) or ["part of the workload was never published"]
            self._missing = {task_id for task_id in self._missing if task_id in store.tasks.without_event}
            if unrecorded := len(self._missing):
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
        """Return the current state of a task.

        Raises:
            KeyError: If nothing has been recorded for this ID.
            UsageError: If the ID isn't a valid string.
        """
        checks.text("The task ID", task_id)
        return self.outcomes_of([task_id])[task_id]

    def outcomes(self) -> dict[str, Outcome]:
        """Return every task's outcome by task ID, in the order in which the tasks first appeared."""
        with self._reading() as store:
            task_ids, states = store.tasks.names, bytes(self._states.state)
        return {task_id: _OUTCOMES[state] for task_id, state in zip(task_ids, states, strict=True)}

    def task_columns(self) -> tuple[bytes, bytes]:
        """Return two bytes for each task number: its position in ``Outcome``, and how often the task was finished."""
        with self._reading():
            return bytes(self._states.state), bytes(self._states.times_done)

    def outcomes_of(self, task_ids: Iterable[str]) -> dict[str, Outcome]:
        """Return the outcomes of these tasks by task ID, skipping any task that has no events."""
        with self._reading() as store:
            numbers, states = store.tasks, self._states.state
            return {
                task_id: _OUTCOMES[states[numbers[task_id]]] for task_id in task_ids if task_id in numbers
            }

    def task_ids(self, outcome: Outcome | None = None) -> list[str]:
        """Return the IDs of all recorded tasks, or only of those with the given outcome."""
        with self._reading() as store:
            task_ids = store.tasks.names
            if outcome is None:
                return task_ids
            wanted = _OUTCOMES.index(outcome)
            pairs = zip(task_ids, self._states.state, strict=True)
            return [task_id for task_id, state in pairs if state == wanted]

    def task(self, task_id: str) -> Task | None:
        """Return the task that was added with this ID, or None if there is none."""
        with self._lock:
            return self._store.tasks.find(task_id)

    def label(self, task_id: str) -> str:
        """Return the short name that pictures, tables and charts use for a task.

        A message without an ID is "3" if its body is like "email 3", and otherwise "#3" if it's the run's third task.
        """
        task = self.task(task_id) or Task(task_id, b"")
        numbered = _NUMBERED_BODY.match(task.body)
        if numbered and (is_generated(task_id) or numbered[1] == b"email"):
            return numbered[2].decode()
        if task_id in self.labels:
            return self.labels[task_id]
        if is_generated(task_id):
            with self._reading() as store:
                if task_id in store.tasks:
                    return f"#{store.tasks[task_id] + 1}"
        return task.label

    def lost(self) -> list[str]:
        """Return the IDs of the lost tasks."""
        return self.task_ids(Outcome.LOST)

    def done_twice(self) -> list[str]:
        """Return the IDs of the tasks that were finished more than once."""
        with self._reading() as store:
            task_ids, times_done = store.tasks.names, bytes(self._states.times_done)
        return [task_id for task_id, times in zip(task_ids, times_done, strict=True) if times > 1]

    def first_task_time(self) -> float | None:
        """Return the first time that a task was published or started, or None if that hasn't happened yet."""
        with self._reading() as store:
            times, kinds, *_ = store.columns
        return next((at for at, kind in zip(times, kinds, strict=False) if kind in _TASK_BEGINS), None)

    def makespan(self) -> float:
        """Return the total time in seconds, from ``first_task_time`` until the last task finished, or 0 if none has.

        For a foreign worker, a task counts as finished once it is acknowledged.
        """
        first = self.first_task_time()
        ends = [worker.last_done for worker in self.worker_records().values() if worker.last_done is not None]
        return max(0.0, max(ends) - first) if ends and first is not None else 0.0

    # --- workers -----------------------------------------------------------------------------

    def worker_records(self) -> dict[str, WorkerRecord]:
        """Return a snapshot of what each worker is holding and has done, by worker name."""
        with self._reading():
            records = {worker.name: copy.copy(worker) for worker in self._states.workers}
            for worker in records.values():
                worker.held, worker.lanes = worker.held.copy(), worker.lanes.copy()
                worker.also_running = worker.also_running.copy()
                worker.leftovers = worker.leftovers.copy()
            return records

    def connection_times(self) -> dict[str, ConnectionTimes]:
        """Return, for each worker, when it was connected or paused and how its connections ended."""
        return connection_times(self.events(LIFECYCLE))

    def interventions(self) -> list[Intervention]:
        """Return what the lab did to the workers and the broker, oldest first."""
        if not self.actions:
            return []
        return interventions(self.actions, self.events(RELEVANT_KINDS))

    def left_before_first_task(self) -> set[str]:
        """Return the names of the workers that disconnected before the first task, and so belong to an earlier run."""
        with self._reading() as store:
            times, _, tasks, *_ = store.columns
        first = next((at for at, task in zip(times, tasks, strict=False) if task >= 0), None)
        if first is None:
            return set()
        return {name for name, worker in self.connection_times().items() if worker.left_before(first)}

    def busy_seconds(self, until: float | None = None) -> dict[str, float]:
        """Return how many seconds each worker spent working, or holding messages in the case of a foreign worker.

        The work of a pool is added up over its slots.

        Args:
            until: The time up to which a task in progress is counted. The default is now.
        """
        now = self.now() if until is None else until
        return {name: worker.busy_seconds(now) for name, worker in self.worker_records().items()}

    def delivered_to(self, worker: str) -> list[str]:
        """Return the IDs of the tasks that were delivered to a worker, in order and including redeliveries."""
        return self._tasks_of(worker, {Kind.DELIVERED, Kind.REDELIVERED})

    def finished_by(self, worker: str) -> list[str]:
        """Return the IDs of the tasks that a worker finished, in order. For a foreign worker, the list is empty."""
        return self._tasks_of(worker, {Kind.FINISHED})

    def acknowledged_by(self, worker: str) -> list[str]:
        """Return the IDs of the tasks that a worker acknowledged, in order."""
        return self._tasks_of(worker, {Kind.ACKNOWLEDGED})

    def _tasks_of(self, worker: str, kinds: set[Kind]) -> list[str]:
        events = self.events(kinds)
        return [event.task_id for event in events if event.worker == worker and event.task_id is not None]

    # --- deliveries --------------------------------------------------------------------------

    def deliveries(self) -> list[Delivery]:
        """Return every delivery so far, oldest first."""
        states = TaskStates(keep_deliveries=True)
        with self._lock:
            columns, tasks, workers = self.columns(), len(self._store.tasks.by_number), self.workers
        states.apply(columns, self._store.notes, tasks, workers)  # without the lock: it takes a while
        return states.deliveries

    def spans(self, deliveries: list[Delivery] | None = None) -> list[Span]:
        """Return every attempt at a task, ordered by start time. An attempt that is still running ends now.

        If you already have the result of ``deliveries()``, pass it in to save time.
        """
        deliveries, now = self.deliveries() if deliveries is None else deliveries, self.now()
        return worker_record.spans(deliveries, self.task_ids(), self.workers, now)

    def early_acks(self, deliveries: list[Delivery] | None = None) -> dict[str, float]:
        """Find the foreign workers that seem to acknowledge a task before they process it.

        Returns:
            The median time from delivery to acknowledgement, in seconds, by worker name.
        """
        deliveries = self.deliveries() if deliveries is None else deliveries
        foreign = [delivery for delivery in deliveries if delivery.mode.may_ack_early]
        acked = self.spans([delivery for delivery in foreign if delivery.end == Kind.ACKNOWLEDGED])
        costs = {span.task_id: task.cost for span in acked if (task := self.task(span.task_id))}
        return early_acks.early_acks(acked, costs)

    # --- the broker --------------------------------------------------------------------------

    def closures(self, *, since: int = 0) -> list[Closure]:
        """Return everything that the broker closed or canceled, oldest first, starting at event number ``since``."""
        with self._reading() as store:
            kinds = store.columns[1][since:].tobytes()
        if not any(kind in kinds for kind in CLOSED_BY_BROKER):  # much faster than a look at each event
            return []
        return [Closure.from_event(event) for event in self.events(CLOSED_BY_BROKER, since=since)]

    def circular_queues(self, *, since: int = 0) -> list[str]:
        """Return the queues that dead-letter into themselves, so that a rejected task is redelivered forever."""
        notes = {event.note or "" for event in self.events({Kind.REQUEUED}, since=since)}
        return sorted(note.removesuffix(INTO_ITSELF) for note in notes if note.endswith(INTO_ITSELF))

    def downtimes(self) -> list[tuple[float, float]]:
        """Return the start and the end of each broker outage, in seconds since the ledger was created."""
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
        """Return how many seconds the broker was down in total, counting from the first task."""
        first = self.first_task_time() or 0.0
        return sum(up - max(down, first) for down, up in self.downtimes() if up > first)


class _BeforeCleanup(Ledger):
    """A copy of a ledger whose clock and workers stand still from the moment that the cleanup began."""

    def __init__(self, whole: Ledger, cleanup: Cleanup) -> None:
        super().__init__()
        self.started_at = whole.started_at
        self.message_ids = whole.message_ids
        self.routing = whole.routing
        self.actions = whole.actions
        self.notices = whole.notices
        self.labels = whole.labels
        self.cleanup = cleanup
        self._ended = cleanup.time
        self._events_read = cleanup.event_count
        self._problems: tuple[str, ...] = ()
        self._store = whole._store.first(cleanup.event_count)
        self._stored(self._store.columns)

    def catch_up(self, whole: Ledger) -> None:
        """Add what has been found out since the last call. The caller has the lock of the ``whole`` ledger."""
        self.gaps = whole.gaps
        # The queue depths are read after the cleanup, so only the whole record can be checked against them.
        self._problems = whole.counts().problems
        self.add(whole.unrecorded_tasks())
        if len(whole) == self._events_read:
            return
        events = list(whole.events(since=self._events_read))
        self._events_read += len(events)
        held = set(self.task_ids(Outcome.IN_FLIGHT))
        rows: list[Row] = []
        for event in events:
            if event.worker is not None or event.task_id is None or event.task_id in held:
                continue
            if (task := whole.task(event.task_id)) is not None:
                self.add([task])
            rows.append((self.now(), event.kind, event.task_id, None, event.note, event.delivery))
        with self._lock:
            self._append(rows, 0.0)

    def before_cleanup(self) -> Ledger:
        return self

    def counts(self) -> Counts:
        return replace(super().counts(), problems=self._problems)
