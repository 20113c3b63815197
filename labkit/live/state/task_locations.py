"""Decide where the picture shows each task: the ledger's outcome, refined by what else was observed."""

import math
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from labkit.ledger import Delivery, Kind, WorkerRecord
from labkit.ledger.task_states import DONE, HANDED_OVER, IN_FLIGHT, LOST, UNKNOWN, UNROUTABLE, WAITING
from labkit.live.state.run_state import RunState
from labkit.live.state.worker_log import WorkerLog
from labkit.results.explanation.tally import Sightings, Tally

FIRST_REPORT_TIMEOUT = 0.7  # seconds for a program to print something about its first message


class WorkerTasks(NamedTuple):
    """What a worker has: the delivery in each slot, those in its buffer, and the last of the finished ones."""

    slots: list[Delivery | None]
    buffer: list[Delivery]
    finished: list[Delivery]
    finished_count: int

    @property
    def busy(self) -> int:
        """The number of slots that are processing a task."""
        return len(self.slots) - self.slots.count(None)


class TaskLocations:
    """The place of every task at ``now``, in seconds of the ledger; ``final`` if the experiment is over.

    Attributes:
        sightings: What is known beyond the ledger.
        tally: Where each task is.
        worker_tasks: What each worker has.
    """

    def __init__(self, state: RunState, now: float, *, final: bool) -> None:
        self._state = state
        self._now = now
        self._final = final
        self.sightings = Sightings(programs=set(state.observations.programs))
        if not state.has_final_count:
            self._move_from_queue(state.observations.unaccounted_after_restart, UNKNOWN)
        self._move_from_queue(state.observations.lost_in_restart, LOST)
        for task in state.observations.unroutable.copy():
            if task < len(state.state) and state.state[task] == WAITING and not state.times_delivered[task]:
                self.sightings.places[task] = UNROUTABLE
        self.worker_tasks = []
        for worker, log in zip(state.workers, state.logs, strict=True):
            self.worker_tasks.append(self._tasks_of(worker, log))
            if self._work_is_seen(worker, log):
                self.sightings.observed.add(worker.name)
        self.tally = Tally((bytes(state.state), bytes(state.times_done)), state.last_refusal, self.sightings)

    def _move_from_queue(self, noticed_at: dict[int, float], place: int) -> None:
        """Set the place of tasks that were found to be missing, unless a worker has received them after all."""
        state = self._state
        for task, noticed in list(noticed_at.items()):
            was_queued = task < len(state.state) and state.state[task] in (WAITING, UNKNOWN)
            if noticed <= self._now and was_queued and task not in state.last_refusal:
                self.sightings.places[task] = place

    def in_doubt(self) -> list[int]:
        """Return the tasks whose producer got no answer. Each of them also has a place, such as its queue."""
        since = self._state.observations.in_doubt.copy()
        if not since:
            return []
        task_ids = map(self._state.ledger.task_id, range(self.tally.total))
        return [task for task, task_id in enumerate(task_ids) if since.get(task_id, math.inf) <= self._now]

    def only_skipped(self) -> int:
        """Return the number of tasks that count as done, although nobody seems to have done their work."""
        logs = self._state.logs
        skips = Counter(task for log in logs for task in log.skipped_tasks)
        if not skips:
            return 0
        finishes = Counter(task for log in logs for task in log.finished_tasks)
        return sum(self.tally.places[task] == DONE and finishes[task] == skips[task] for task in skips)

    def _work_is_seen(self, worker: WorkerRecord, log: WorkerLog) -> bool:
        if not worker.work_hidden:
            return True
        if not log.reports_work:
            return False
        unreported = sum(
            delivery.end == Kind.ACKNOWLEDGED and delivery not in log.sent for delivery in log.expected
        )
        # While the program runs, an ack can be seen just before the line that was printed with it.
        return unreported <= (0 if self._final else 1)

    def _tasks_of(self, worker: WorkerRecord, log: WorkerLog) -> WorkerTasks:
        held = list(worker.held.values())
        subscription = self._state.ledger.routing.subscriptions.get(worker.name)
        size = max(len(worker.lanes), subscription.concurrency if subscription else 1)
        just_began = bool(log.expected) and self._now - log.expected[0].delivered < FIRST_REPORT_TIMEOUT
        may_report = just_began and worker.state == "connected" and not self._final and not log.overflowed
        if not log.reports_work and not may_report:
            # That such a worker is processing its oldest task is an estimate, which no longer holds once a run is over.
            is_outdated = self._final and worker.foreign
            slots = log.assign_slots([] if is_outdated else worker.running, size)
            count = (
                worker.done if worker.probed else log.finished_count
            )  # even if it still holds some of them
            return WorkerTasks(slots, _waiting(held, slots), list(log.finished), count)
        sightings = self.sightings
        finished = []
        for delivery in log.expected:
            if delivery.end == Kind.ACKNOWLEDGED:
                finished.append(delivery)
            elif delivery in log.sent:
                sightings.unacked_finishes[delivery.task] += 1
                sightings.last_unacked_finish = max(sightings.last_unacked_finish, log.sent[delivery])
                if delivery.end:
                    finished.append(delivery)
                self._refine(delivery, DONE)
            elif delivery.end == Kind.HANDED_OVER and worker.state == "connected":
                held.append(delivery)
                self._refine(delivery, IN_FLIGHT)
            else:
                self._refine(delivery, LOST)
        slots = log.assign_slots(_reported_running(worker, log, held, size), size)
        sightings.finished[worker.name] = len(finished)
        return WorkerTasks(slots, _waiting(held, slots), finished, len(finished))

    def _refine(self, delivery: Delivery, place: int) -> None:
        """Set the place of a task of which the ledger only knows that it was handed over."""
        if delivery.end == Kind.HANDED_OVER and self._state.state[delivery.task] == HANDED_OVER:
            self.sightings.places.setdefault(delivery.task, place)


def _reported_running(
    worker: WorkerRecord, log: WorkerLog, held: Sequence[Delivery], size: int
) -> list[Delivery]:
    """Return the deliveries that a program with ``size`` slots says it is processing, or else the tap's estimate."""
    latest = {log.in_progress} if size == 1 else set(log.started)
    reported = [delivery for delivery in held if delivery in latest and delivery not in log.sent]
    return reported[-size:] or [delivery for delivery in worker.running if delivery not in log.sent]


def _waiting(held: Sequence[Delivery], slots: Sequence[Delivery | None]) -> list[Delivery]:
    running = set(slots)
    return [delivery for delivery in held if delivery not in running]
