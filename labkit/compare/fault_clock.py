"""Inject faults into all running lanes at the same moment, on schedule or on request."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from functools import partial

from labkit import checks
from labkit.compare.faults import BROKER_FAULTS, WORKER_FAULTS, Fault
from labkit.compare.labs import HasLanes
from labkit.compare.lane import Lane
from labkit.errors import LabError, NotOurBrokerError, UsageError
from labkit.ledger import Kind
from labkit.log import logger

START_POLL_INTERVAL = 0.002  # seconds


def nothing_running() -> UsageError:
    """Return the error for a fault that comes before the first task or after the last."""
    return UsageError(
        "No strategy is running right now.", do="Inject the fault while tasks are being processed."
    )


def check_broker_fault(lab: HasLanes, what: str) -> None:
    """Raise NotOurBrokerError if this fault hits a broker that the lab doesn't control."""
    if what in BROKER_FAULTS and not lab.broker.can_restart:
        raise NotOurBrokerError(
            "The lab can't restart or kill this broker.",
            do="Choose another fault, or unset LABKIT_AMQP_URL.",
        )


class FaultClock:
    """A context in which the ``scheduled`` faults hit ``lanes``, counting from the first task in any of them."""

    def __init__(self, lab: HasLanes, lanes: Sequence[Lane], scheduled: Sequence[Fault]) -> None:
        self._lab = lab
        self._lanes = lanes
        self._scheduled = scheduled
        self._over = threading.Event()
        self._lock = threading.Lock()
        self._threads: list[threading.Thread] = []
        self._broker_is_down = threading.Lock()
        self._error: LabError | None = None

    def __enter__(self) -> FaultClock:
        self._in_background(self._follow_schedule)
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        """Wait for faults that are under way, such as a restart; raise the error of a broker that didn't come back."""
        with self._lock:
            self._over.set()
        for thread in self._threads:
            thread.join()
        if self._error is not None and error_type is None:
            raise self._error

    def inject(self, what: str, worker: str | None) -> None:
        """Start a fault now. Raises UsageError if it is invalid, or if there is nothing for it to hit."""
        lanes = [lane for lane in self._lanes if lane.has_work_left()]
        elapsed = self._elapsed()
        if elapsed is None or not lanes:
            raise nothing_running()
        fault = Fault(what, worker, round(elapsed, 1))
        if problem := fault.problem():
            raise checks.refused("The fault", what, problem)
        check_broker_fault(self._lab, what)
        if what in WORKER_FAULTS and not any(lane.has_worker(worker) for lane in lanes):
            raise UsageError(f"{worker} isn't running.", do="Choose another worker.")
        if what in BROKER_FAULTS and self._broker_is_down.locked():
            raise UsageError("RabbitMQ is already restarting.", do="Wait until it's back up.")
        self._hit(fault)

    def _follow_schedule(self) -> None:
        for fault in self._scheduled:
            while (elapsed := self._elapsed()) is None:
                if self._over.wait(START_POLL_INTERVAL):
                    return
            if self._over.wait(fault.after - elapsed):
                return
            self._hit(fault)

    def _elapsed(self) -> float | None:
        """Return the seconds since the first task in any lane, or None until every lane has had one."""
        times = []
        for lane in self._lanes:
            if lane.ledger is None or (first_task := lane.ledger.first_task_time()) is None:
                return None
            if lane.strategy.publish_first:  # its tasks have been waiting for the workers
                first_task = next((event.time for event in lane.ledger.events({Kind.CONNECTED})), first_task)
            times.append(lane.ledger.now() - first_task)
        return max(times)

    def _hit(self, fault: Fault) -> None:
        lanes = [lane for lane in self._lanes if lane.has_work_left()]
        if fault.what not in BROKER_FAULTS:
            # A thread for each lane, because a crash or a new connection takes a moment.
            for lane in lanes:
                self._in_background(partial(self._hit_lane, lane, fault))
        elif lanes:
            for lane in lanes:
                lane.faults.append(fault)
            self._in_background(partial(self._hit_broker, fault))

    def _hit_lane(self, lane: Lane, fault: Fault) -> None:
        try:
            lane.inject(fault)
        except LabError:
            logger.debug("%s did not get the fault: %s", lane.strategy.label, fault, exc_info=True)

    def _hit_broker(self, fault: Fault) -> None:
        take_down = self._lab.restart_broker if fault.what == "restart broker" else self._lab.kill_broker
        with self._broker_is_down:
            try:
                take_down()
            except LabError as error:
                self._error = error

    def _in_background(self, action: Callable[[], object]) -> None:
        with self._lock:
            if not self._over.is_set():
                thread = threading.Thread(target=action, name="comparison fault", daemon=True)
                thread.start()
                self._threads.append(thread)
