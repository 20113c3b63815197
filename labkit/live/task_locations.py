"""Decide where the picture shows each task: the ledger's outcome, refined by what else was observed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from labkit.ledger import Delivery, Kind, Outcome, WorkerRecord
from labkit.ledger.evidence import Evidence
from labkit.ledger.task_states import DONE, HANDED_OVER, IN_FLIGHT, LOST, UNKNOWN, WAITING
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.live.run_state import RunState
from labkit.live.worker_log import WorkerLog

# Places in addition to the ledger's outcomes
REJECTED = len(Outcome)
RETRYING = REJECTED + 1
FIRST_REPORT_TIMEOUT = 0.7  # seconds for a program to print something about its first message


class WorkerTasks(NamedTuple):
    """What a worker has: the delivery in progress, those in its buffer, and the last of the finished ones."""

    current: Delivery | None
    buffer: list[Delivery]
    finished: list[Delivery]
    finished_count: int


class TaskLocations:
    """The place of every task at ``now``, in seconds of the ledger; ``final`` if the experiment is over."""

    def __init__(self, state: RunState, now: float, *, final: bool) -> None:
        self._state = state
        self._now = now
        self._final = final
        self.places = bytearray(state.state)
        self._unacked_sends: Counter[int] = Counter()  # by task
        for task, refusal in state.last_refusal.items():
            if refusal == Kind.REJECTED and self.places[task] == LOST:
                self.places[task] = REJECTED
            elif refusal == Kind.DELAYED and self.places[task] == WAITING:
                self.places[task] = RETRYING
        self.lost_in_restart = {
            task
            for task, noticed in list(state.observations.lost_in_restart.items())
            if noticed <= now and task < len(self.places) and self.places[task] in (WAITING, UNKNOWN, LOST)
        }
        for task in self.lost_in_restart:
            self.places[task] = LOST
        self.worker_tasks = [
            self._tasks_of(worker, log) for worker, log in zip(state.workers, state.logs, strict=True)
        ]

    def count(self, place: int) -> int:
        """Return the number of tasks in a place."""
        return self.places.count(place)

    def tasks(self, place: int) -> Iterator[int]:
        """Yield the tasks in a place, in the order they were published."""
        task = -1
        while (task := self.places.find(place, task + 1)) >= 0:
            yield task

    def times_done(self, task: int) -> int:
        """Return how often a task is known to have been finished."""
        return self._state.times_done[task] + self._unacked_sends.get(task, 0)

    def done_twice(self) -> list[int]:
        """Return the tasks that were finished more than once."""
        if not self._state.done_twice and not self._unacked_sends:
            return []
        return [task for task in range(len(self.places)) if self.times_done(task) > 1]

    def done_word(self, worker: WorkerRecord | None = None) -> str:
        """Return "done" where the work itself was seen, and otherwise "acknowledged": for one worker or for all."""
        state = self._state
        unseen = [
            record
            for record, log in zip(state.workers, state.logs, strict=True)
            if worker in (None, record) and not self._work_is_seen(record, log)
        ]
        if not unseen:
            return Evidence.WORK.value
        return done_or_acknowledged(state.workers) if worker is None else worker.evidence.value

    def _work_is_seen(self, worker: WorkerRecord, log: WorkerLog) -> bool:
        if not worker.work_hidden:
            return True
        if not log.reports_work:
            return worker.name in self._state.observations.programs and not log.finished_count
        unreported = sum(
            delivery.end == Kind.ACKNOWLEDGED and delivery not in log.sent for delivery in log.expected
        )
        # While the program runs, an ack can be seen just before the line that was printed with it.
        return unreported <= (0 if self._final else 1)

    def _tasks_of(self, worker: WorkerRecord, log: WorkerLog) -> WorkerTasks:
        held = list(worker.held.values())
        just_began = bool(log.expected) and self._now - log.expected[0].delivered < FIRST_REPORT_TIMEOUT
        may_report = just_began and worker.state == "connected" and not self._final and not log.overflowed
        if not log.reports_work and not may_report:
            buffer = [delivery for delivery in held if delivery is not worker.current]
            return WorkerTasks(worker.current, buffer, list(log.finished), log.finished_count)
        finished = []
        for delivery in log.expected:
            if delivery.end == Kind.ACKNOWLEDGED:
                finished.append(delivery)
            elif delivery in log.sent:
                self._unacked_sends[delivery.task] += 1
                if delivery.end:
                    finished.append(delivery)
                self._refine(delivery, DONE)
            elif delivery.end == Kind.HANDED_OVER and worker.state == "connected":
                held.append(delivery)
                self._refine(delivery, IN_FLIGHT)
            else:
                self._refine(delivery, LOST)
        current = log.in_progress if log.in_progress in held else None
        if current is None and worker.current not in log.sent:
            current = worker.current
        buffer = [delivery for delivery in held if delivery is not current]
        return WorkerTasks(current, buffer, finished, len(finished))

    def _refine(self, delivery: Delivery, place: int) -> None:
        """Set the place of a task of which the ledger only knows that it was handed over."""
        if delivery.end == Kind.HANDED_OVER and self.places[delivery.task] == HANDED_OVER:
            self.places[delivery.task] = place
