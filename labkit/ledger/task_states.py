"""Decide what each event changes: where every task is, and what every worker holds. No other code does so.

Counts, outcomes, charts, tables, histories and expected loads are read from here. The ledger keeps the states after all
events; the live view has its own, up to the moment that it shows.

A worker holds *deliveries*, not tasks: it has a task twice if the message was published twice. An event names one of
them by its number, which is the channel's delivery tag and begins again with every connection. Number 0 is unknown, and
means the worker's oldest delivery of that task.
"""

from collections.abc import Callable, Mapping, Sequence

from labkit.ledger.event_log import Columns
from labkit.ledger.events import RETURNED_AT_ONCE, WORK_CAME_FIRST, Kind, Outcome
from labkit.ledger.evidence import Evidence
from labkit.ledger.worker_record import Delivery, WorkerRecord

# The outcomes as plain numbers: they are read and written for every event, and an Enum's attributes are slow.
(
    WAITING,
    IN_FLIGHT,
    DONE,
    DEAD_LETTERED,
    UNROUTABLE,
    LOST,
    HANDED_OVER,
    DONE_ELSEWHERE,
    UNKNOWN,
    UNPUBLISHED,
) = range(len(Outcome))
_PUBLISHED, _CONFIRMED, _STARTED = int(Kind.PUBLISHED), int(Kind.CONFIRMED), int(Kind.STARTED)
_IGNORED = int(Kind.IGNORED)
_RETRIED = int(Kind.RETRIED)
_REDELIVERED = int(Kind.REDELIVERED)
_DELIVERIES = frozenset((int(Kind.DELIVERED), _REDELIVERED))
_FINISHED, _FAILED, _ACKNOWLEDGED = int(Kind.FINISHED), int(Kind.FAILED), int(Kind.ACKNOWLEDGED)

MAX_TIMES_DONE = 255  # what fits in a byte

# The state of a task after an event that no worker recorded.
_STATE_OF_MESSAGE = {
    int(Kind.PUBLISHED): WAITING,  # possibly once more, after a lost connection
    int(Kind.RETURNED): UNROUTABLE,
    int(Kind.NACKED): LOST,
    int(Kind.LOST): LOST,
    int(Kind.HANDED_OVER): HANDED_OVER,
    int(Kind.DONE_ELSEWHERE): DONE_ELSEWHERE,
    int(Kind.DEAD_LETTERED): DEAD_LETTERED,  # by the broker itself: expired, or too long in the queue
    int(Kind.REPLAYED): WAITING,
    int(Kind.COPY_LEFT): WAITING,
    int(Kind.VANISHED): UNKNOWN,
    int(Kind.UNPUBLISHED): UNPUBLISHED,
}
# The state of a task after a worker's negative answer.
_STATE_AFTER_NACK = {
    int(Kind.REQUEUED): WAITING,
    int(Kind.DELAYED): WAITING,
    int(Kind.DUE): WAITING,
    int(Kind.DEAD_LETTERED): DEAD_LETTERED,
    int(Kind.REJECTED): LOST,
}
# The kinds of event with which a worker's connection ends, and the worker's state then.
DISCONNECTS = {
    int(Kind.CRASHED): "crashed",
    int(Kind.STOPPED): "stopped",
    int(Kind.DISCONNECTED): "reconnecting",
}


class TaskStates:
    """The state of every task and worker after the events applied so far.

    This is the only class that decides what an event changes. Counts, tables, charts and the picture all rely on it.

    Args:
        keep_deliveries: If True, every delivery is also kept in ``deliveries``, even after it has ended.
        costs: Each task's cost in dots, by task number.
    """

    def __init__(self, *, keep_deliveries: bool = False, costs: Sequence[float | None] | None = None) -> None:
        self.event_count = 0
        self.state = bytearray()  # by task: WAITING, IN_FLIGHT, …
        self.delivered_before = bytearray()  # by task: 1 if it was requeued or redelivered
        self.times_done = bytearray()  # by task
        self.workers: list[WorkerRecord] = []
        self.broker_down = False
        self.unpublished_reasons: set[str] = set()
        self.deliveries: list[Delivery] = []  # those that were kept, oldest first
        self._keep_deliveries, self._costs = keep_deliveries, costs
        self._held_twice: set[int] = set()  # tasks of which workers held several deliveries at a time
        # Of these, by task: the state after the last answer to a redelivery
        self._answered: dict[int, int] = {}
        self._spare_key = -(2**40)  # a key that no delivery has yet

    def apply(self, columns: Columns, notes: Mapping[int, str], tasks: int, workers: Sequence[str]) -> None:
        """Apply the next batch of events.

        Args:
            columns: The events that follow those already applied, as ``Ledger.columns`` returns them.
            notes: The events' notes, by event number.
            tasks: The number of tasks known so far.
            workers: The names of the workers known so far.
        """
        self._make_room(tasks, workers)
        records = self.workers
        state = self.state
        numbers = range(self.event_count, self.event_count + len(columns[0]))
        # This loop runs for every event, so the usual ones take at most one call.
        for event, at, kind, task, worker_number, tag in zip(numbers, *columns, strict=True):
            if task < 0:
                self._apply_to_worker_or_broker(kind, worker_number, at, notes.get(event))
            elif worker_number < 0:
                if kind != _CONFIRMED and (kind != _PUBLISHED or state[task] > DONE):
                    self._apply_to_message(kind, task, notes.get(event))
            elif kind in _DELIVERIES:
                self._deliver(worker_number, task, tag, kind, at)
            else:
                worker = records[worker_number]
                delivery = worker.held.get(tag)
                if worker.probed:
                    self._apply_to_program(worker, task, tag, kind, at, notes.get(event))
                elif delivery is None or delivery.task != task:
                    self._apply_without_matching_tag(worker, task, tag, kind, at)
                elif worker.foreign:
                    self._apply_foreign_answer(worker, tag, delivery, kind, at)
                else:
                    _STEPS[kind](self, worker, tag, delivery, kind, at)
        self.event_count = numbers.stop

    def _make_room(self, tasks: int, workers: Sequence[str]) -> None:
        """Add the tasks and workers that are new."""
        for column in (self.state, self.delivered_before, self.times_done):
            column.extend(bytes(max(0, tasks - len(column))))
        self.workers.extend(WorkerRecord(name) for name in workers[len(self.workers) :])

    # --- deliveries --------------------------------------------------------------------------

    def _deliver(self, worker_number: int, task: int, tag: int, kind: int, at: float) -> None:
        """Give a worker a new delivery."""
        worker = self.workers[worker_number]
        key = tag or _untagged_key(task)
        if key in worker.held:
            key = self._free_key(worker, tag, at)
        redelivered = kind == _REDELIVERED
        delivery = Delivery(task, worker_number, at, redelivered, worker.auto_ack, worker.mode)
        worker.held[key] = delivery
        worker.delivered += 1
        if self.state[task] == IN_FLIGHT:
            self._held_twice.add(task)
        self.state[task] = IN_FLIGHT
        if self._keep_deliveries:
            self.deliveries.append(delivery)
        if redelivered:
            self.delivered_before[task] = 1
            worker.redelivered += 1
        if worker.auto_ack:
            worker.automatic += 1
            if worker.evidence is Evidence.DELIVERIES:
                self._take_from(worker, key, int(Kind.HANDED_OVER), HANDED_OVER)
        elif worker.foreign:
            worker.start_next(at)

    def _apply_without_matching_tag(
        self, worker: WorkerRecord, task: int, tag: int, kind: int, at: float
    ) -> None:
        """Apply a worker's event that has no delivery tag, or that is about a delivery it no longer holds."""
        if tag in worker.held:
            return  # the tag has been reused for another task
        key = tag or _untagged_key(task)
        held = None if tag else self._find_untagged(worker, task, kind)
        if held is not None:
            step = TaskStates._apply_foreign_answer if worker.foreign else _STEPS[kind]
            step(self, worker, *held, kind, at)
        elif kind == _IGNORED:
            self._undo_ack(worker, key, task, at)
        elif kind == _RETRIED:
            self._retry_after_ack(worker, task)

    def _find_untagged(self, worker: WorkerRecord, task: int, kind: int) -> tuple[int, Delivery] | None:
        """Return the key and the delivery that an event without a tag is about; None if the worker has none."""
        key = _untagged_key(task)
        if key in worker.held and task not in self._held_twice:
            return key, worker.held[key]
        return _oldest_delivery(worker, task, kind)

    # --- the lab's own workers: see _STEPS ---------------------------------------------------

    def _start(self, worker: WorkerRecord, key: int, delivery: Delivery, kind: int, at: float) -> None:
        if delivery.started is None:
            delivery.started = at
            if worker.current is None:
                worker.current = delivery
            else:
                worker.also_running.append(delivery)

    def _finish(self, worker: WorkerRecord, key: int, delivery: Delivery, kind: int, at: float) -> None:
        if delivery.result:
            return
        task = delivery.task
        delivery.result = kind
        delivery.ended = at
        worker.last_done = at
        worker.done += 1
        if delivery.started is not None:
            worker.busy += at - delivery.started
        if worker.also_running:
            worker.free_slot(delivery)
        elif worker.current is delivery:
            worker.current = None
        # A program that skips a task that is already done has avoided a duplicate.
        if self.times_done[task] < (1 if delivery.skipped else MAX_TIMES_DONE):
            self.times_done[task] += 1
        if self._costs is not None:
            worker.done_cost += self._costs[task] or 0.0
        if delivery.acked_early:
            self._take_from(worker, key, kind, DONE)

    def _fail(self, worker: WorkerRecord, key: int, delivery: Delivery, kind: int, at: float) -> None:
        if delivery.result:
            return
        delivery.result = kind
        self._end_work(worker, delivery, at)
        if delivery.acked_early:
            self._take_from(worker, key, kind, LOST)

    def _acknowledge(self, worker: WorkerRecord, key: int, delivery: Delivery, kind: int, at: float) -> None:
        worker.acknowledged += 1
        if delivery.result == _FINISHED and not self._held_twice:
            # A shortcut for the usual case.
            del worker.held[key]
            delivery.end = kind
            self.state[delivery.task] = DONE
        elif delivery.result:
            self._take_from(worker, key, kind, DONE if delivery.result == _FINISHED else LOST)
        elif delivery.started is None and self.times_done[delivery.task]:
            # An earlier delivery was finished, but its acknowledgement came too late.
            self._take_from(worker, key, kind, DONE)
        else:
            delivery.acked_early = True

    def _nack(self, worker: WorkerRecord, key: int, delivery: Delivery, kind: int, at: float) -> None:
        self._end_work(worker, delivery, at)
        self._take_from(worker, key, kind, _STATE_AFTER_NACK[kind])

    def _ignore(self, worker: WorkerRecord, key: int, delivery: Delivery, kind: int, at: float) -> None:
        """Change nothing."""

    # --- probed programs ---------------------------------------------------------------------
    # They follow the same steps, but pika keeps passing them the messages that it has already received.

    def _apply_to_program(
        self, worker: WorkerRecord, task: int, tag: int, kind: int, at: float, note: str | None
    ) -> None:
        if note == RETURNED_AT_ONCE and (known := worker.held.get(tag) or worker.leftovers.get(tag)):
            known.skipped = True
        if kind in (_IGNORED, _RETRIED):
            self._revoke_ack(worker, task, kind, at)
        elif tag in worker.leftovers:
            self._apply_to_leftover(worker, tag, kind, at)
        elif (delivery := worker.held.get(tag)) is None:
            return
        elif kind == Kind.REQUEUED and note:
            self._take_back(worker, tag, kind, at)
        elif kind == Kind.ABANDONED:
            self._abandon(worker, tag, int(Kind.CRASHED), at)
        elif kind == Kind.HANDED_OVER:  # only some of its consumers use automatic acknowledgement
            delivery.acked_early = True
            worker.automatic += 1
        else:
            _STEPS[kind](self, worker, tag, delivery, kind, at)
            if note == WORK_CAME_FIRST and delivery.acked_early:
                delivery.acked_early = False
                delivery.end = _ACKNOWLEDGED

    def _take_back(self, worker: WorkerRecord, key: int, kind: int, at: float) -> None:
        """Requeue a delivery without interrupting the work on it."""
        delivery = worker.held.pop(key)
        delivery.end = kind
        delivery.taken_back = at
        if not delivery.result:
            worker.leftovers[key] = delivery
        if delivery.started is None:
            delivery.ended = at
        self._set_state(delivery.task, WAITING)

    def _apply_to_leftover(self, worker: WorkerRecord, key: int, kind: int, at: float) -> None:
        delivery = worker.leftovers[key]
        if kind == _STARTED:
            delivery.ended = None
            self._start(worker, key, delivery, kind, at)
        elif kind in (_FINISHED, _FAILED):
            _STEPS[kind](self, worker, key, worker.leftovers.pop(key), kind, at)
            if kind == _FINISHED and self.state[delivery.task] >= LOST:
                self.state[delivery.task] = DONE
        elif kind == Kind.ABANDONED:
            self._end_work(worker, worker.leftovers.pop(key), at)

    def _revoke_ack(self, worker: WorkerRecord, task: int, kind: int, at: float) -> None:
        """Make a task wait again whose ack the broker never read, or that the program republished after its ack."""
        worker.acknowledged -= kind == _IGNORED
        held = _oldest_delivery(worker, task, kind)
        if held is None:
            if kind == _RETRIED and self.times_done[task]:
                self.times_done[task] -= 1
                worker.done -= 1
            if self.state[task] != IN_FLIGHT:
                self._set_state(task, WAITING)
            return
        key, delivery = held
        delivery.acked_early = False
        if kind == _IGNORED:
            self._take_back(worker, key, int(Kind.REQUEUED), at)
        else:
            self._fail(worker, key, delivery, _FAILED, at)
            self._take_from(worker, key, int(Kind.DELAYED), WAITING)

    # --- foreign workers ---------------------------------------------------------------------

    def _apply_foreign_answer(
        self, worker: WorkerRecord, key: int, one: Delivery, kind: int, at: float
    ) -> None:
        """Apply the answer of a foreign worker; other events of its work are not evidence."""
        if kind == _ACKNOWLEDGED:
            state = DONE
            worker.acknowledged += 1
            # A probe may have seen it finish before losing sight of the worker.
            if one.result != _FINISHED:
                self.times_done[one.task] = min(MAX_TIMES_DONE, self.times_done[one.task] + 1)
                worker.done += 1
            worker.last_done = at
            worker.recent_acks.append((key, one))
        elif kind in _STATE_AFTER_NACK:
            state = _STATE_AFTER_NACK[kind]
            worker.acknowledged += kind in (Kind.DELAYED, Kind.DUE)  # published once more, and acknowledged
        elif kind == Kind.HANDED_OVER:  # one of its consumers has automatic acknowledgements
            state = HANDED_OVER
            worker.automatic += 1
        else:
            return
        if kind == Kind.REQUEUED:  # perhaps not an answer: its channel was closed
            one.ended = at
        else:
            worker.record_answer(one, at)
        self._take_from(worker, key, kind, state)
        worker.start_next(at)

    def _undo_ack(self, worker: WorkerRecord, key: int, t: int, at: float) -> None:
        """Take back a foreign worker's acknowledgement that the broker never read: the task was requeued."""
        acks = reversed(worker.recent_acks)
        found = next((ack for ack in acks if ack[0] == key and ack[1].task == t), None)
        if found is None:
            return
        worker.recent_acks.remove(found)
        one = found[1]
        worker.acknowledged -= 1
        worker.done -= 1
        self.times_done[t] -= self.times_done[t] > 0
        one.end, one.ended = int(Kind.REQUEUED), at
        if self.state[t] == DONE and not self.times_done[t]:
            self.state[t] = WAITING
        self.delivered_before[t] = 1

    def _retry_after_ack(self, worker: WorkerRecord, t: int) -> None:
        """Make a task wait again that a foreign worker acknowledged first and then published for another attempt."""
        if worker.foreign and self.times_done[t]:
            self.times_done[t] -= 1
            worker.done = max(0, worker.done - 1)
        for _, delivery in reversed(worker.recent_acks):
            if delivery.task == t:
                delivery.end = int(Kind.DELAYED)
                break
        if self.state[t] in (DONE, HANDED_OVER) and not self.times_done[t]:
            self.state[t] = WAITING

    # --- shared steps ------------------------------------------------------------------------

    def _free_key(self, worker: WorkerRecord, number: int, at: float) -> int:
        """Return a key for a delivery whose own key another one has."""
        if number:  # the numbers began again without a CONNECTED: the other one was requeued
            if worker.foreign:
                worker.held[number].ended = at
            else:
                self._end_work(worker, worker.held[number], at)
            self._take_from(worker, number, int(Kind.DISCONNECTED), WAITING)
            return number
        self._spare_key -= 1  # the task's second delivery of unknown number
        return self._spare_key

    def _end_work(self, worker: WorkerRecord, one: Delivery, at: float) -> None:
        if one.ended is None:
            one.ended = at
            worker.busy += at - one.started if one.started is not None else 0.0
        worker.free_slot(one)

    def _take_from(self, worker: WorkerRecord, key: int, kind: int, state: int) -> None:
        """Take a delivery from its worker, and set the task's state."""
        one = worker.held.pop(key)
        one.end = kind
        worker.free_slot(one)
        if one.lane is not None:
            worker.lanes[one.lane] = None
        if one.task in self._held_twice and state != WAITING and self._is_later_attempt(one.task):
            self._answered[one.task] = state
        self._set_state(one.task, state)

    def _is_later_attempt(self, task: int) -> bool:
        """Return True if the task's other deliveries are earlier attempts, whose answers are merely late.

        The broker notices a lost connection before the worker does. It can also deliver a retry before it confirms
        to the worker that the failed task has reached its retry queue.
        """
        others = (
            delivery for worker in self.workers for delivery in worker.held.values() if delivery.task == task
        )
        return bool(self.delivered_before[task]) or any(delivery.result == Kind.FAILED for delivery in others)

    def _set_state(self, t: int, state: int) -> None:
        """Set a task's state, unless another delivery of it says more."""
        if t in self._held_twice:
            if any(one.task == t for worker in self.workers for one in worker.held.values()):
                state = IN_FLIGHT
            else:
                self._held_twice.discard(t)
                answered = self._answered.pop(t, state)
                state = answered if state == WAITING else state
        if state == WAITING:
            self.delivered_before[t] = 1
        elif state >= LOST and self.times_done[t]:
            state = DONE  # only the acknowledgement is missing
        self.state[t] = state

    def _apply_to_message(self, kind: int, t: int, note: str | None) -> None:
        """Apply an event that no worker recorded; a task that is held or done stays so."""
        if kind == Kind.UNPUBLISHED and note:
            self.unpublished_reasons.add(note)
        if self.state[t] not in (IN_FLIGHT, DONE) and (state := _STATE_OF_MESSAGE.get(kind)) is not None:
            self.state[t] = DONE if state >= LOST and self.times_done[t] else state

    def _apply_to_worker_or_broker(self, kind: int, w: int, at: float, note: str | None) -> None:
        """Apply an event that is not about a task."""
        if w < 0:
            if kind in (Kind.BROKER_DOWN, Kind.BROKER_UP):
                self.broker_down = kind == Kind.BROKER_DOWN
            return
        worker = self.workers[w]
        if kind == Kind.CONNECTED:
            self._requeue_held(worker, int(Kind.DISCONNECTED), at)  # what it holds was another connection's
            if worker.state in ("crashed", "stopped"):  # this is its successor
                worker.paused = False
            worker.state = "connected"
            worker.connections += 1
            worker.change_mode(note or "")
            worker.paused = worker.paused and not worker.is_process  # a frozen process cannot connect
        elif kind == Kind.CONSUMING:
            worker.change_mode(note or "")
            if worker.foreign:
                worker.start_next(at)
        elif kind in (Kind.PAUSED, Kind.RESUMED):
            worker.paused = kind == Kind.PAUSED
        elif kind in DISCONNECTS:
            self._requeue_held(worker, kind, at)
            worker.state = DISCONNECTS[kind]

    def _requeue_held(self, worker: WorkerRecord, kind: int, at: float) -> None:
        """Requeue what a disconnected worker held; what the broker has forgotten is lost."""
        if worker.auto_ack and not worker.work_hidden and kind != Kind.STOPPED:
            worker.lost_deliveries = True
        if worker.probed and kind != Kind.CRASHED:
            for key in [key for key, delivery in worker.held.items() if not delivery.acked_early]:
                self._take_back(worker, key, kind, at)
            return
        for key in list(worker.held):
            self._abandon(worker, key, kind, at)
        while worker.leftovers:
            self._end_work(worker, worker.leftovers.popitem()[1], at)
        if worker.foreign:
            worker.lanes = [None] * len(worker.lanes)
            worker.start_next(at)

    def _abandon(self, worker: WorkerRecord, key: int, kind: int, at: float) -> None:
        """End a delivery that its worker will never finish or answer."""
        delivery = worker.held.pop(key)
        delivery.end = kind
        if worker.foreign:
            delivery.ended = at
        else:
            self._end_work(worker, delivery, at)
        self._set_state(delivery.task, LOST if delivery.acked_early else WAITING)
        if delivery.acked_early and self.state[delivery.task] == LOST:
            worker.lost.append(delivery.task)

    # --- totals ------------------------------------------------------------------------------

    def counts(self) -> list[int]:
        """Return the number of tasks with each outcome, in the order of ``Outcome``."""
        return [self.state.count(state) for state in range(len(Outcome))]

    @property
    def done_twice(self) -> int:
        """The number of tasks that were finished more than once."""
        return len(self.times_done) - self.times_done.count(0) - self.times_done.count(1)


# What each kind of event does to a delivery that one of the lab's own workers holds.
_STEPS: dict[int, Callable[[TaskStates, WorkerRecord, int, Delivery, int, float], None]] = {
    **dict.fromkeys(map(int, Kind), TaskStates._ignore),
    **dict.fromkeys(_STATE_AFTER_NACK, TaskStates._nack),
    _STARTED: TaskStates._start,
    _FINISHED: TaskStates._finish,
    _FAILED: TaskStates._fail,
    _ACKNOWLEDGED: TaskStates._acknowledge,
}


def _untagged_key(task: int) -> int:
    """Return the key of a delivery whose tag is unknown. It is negative, so that it can't be mistaken for a tag."""
    return -1 - task


def _oldest_delivery(worker: WorkerRecord, t: int, kind: int) -> tuple[int, Delivery] | None:
    """Return the worker's oldest delivery of the task with its key; for events of work, the oldest unfinished one."""
    for key, one in worker.held.items():
        if one.task == t and not (one.result and kind in (_STARTED, _FINISHED, _FAILED)):
            return key, one
    return None
