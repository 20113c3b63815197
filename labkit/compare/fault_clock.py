"""Inject faults into all running lanes at the same moment, on schedule or on request."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Sequence
from functools import partial

from labkit import checks
from labkit.compare.faults import BROKER_FAULTS, WORKER_FAULTS, Fault
from labkit.compare.labs import HasLanes
from labkit.compare.lane import Lane
from labkit.errors import LabError, NotOurBrokerError, UsageError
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
            "This broker can't be restarted or killed from here.",
            do="Choose another fault, or unset LABKIT_AMQP_URL.",
        )


class FaultClock:
    """A context in which the ``scheduled`` faults hit ``lanes``, counting from the first task in any of them."""

    def __init__(self, lab: HasLanes, lanes: Sequence[Lane], scheduled: Sequence[Fault]) -> None:
        self._lab = lab
        self._lanes = lanes
        self._scheduled = scheduled
        self._started_at: float | None = None  # monotonic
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
        if self._started_at is None or not lanes:
            raise nothing_running()
        fault = Fault(what, worker, round(time.monotonic() - self._started_at, 1))
        if problem := fault.problem():
            raise checks.refused("The fault", what, problem)
        check_broker_fault(self._lab, what)
        if what in WORKER_FAULTS and not any(lane.has_worker(worker) for lane in lanes):
            raise UsageError(f"{worker} isn't running.", do="Choose another worker.")
        if what in BROKER_FAULTS and self._broker_is_down.locked():
            raise UsageError("RabbitMQ is already restarting.", do="Wait until it is back.")
        self._hit(fault)

    def _follow_schedule(self) -> None:
        while (age := self._seconds_since_start()) is None:
            if self._over.wait(START_POLL_INTERVAL):
                return
        self._started_at = time.monotonic() - age
        for fault in self._scheduled:
            if self._over.wait(self._started_at + fault.after - time.monotonic()):
                return
            self._hit(fault)

    def _seconds_since_start(self) -> float | None:
        """Return the time since the first task, or None before all lanes have started."""
        ages = []
        for lane in self._lanes:
            ledger = lane.lab.ledger
            first = ledger.first_task_time() if lane.running else None
            if first is None:
                return None
            # Tasks that were published first have been waiting for the start.
            ages.append(0.0 if lane.strategy.publish_first else ledger.now() - first)
        return max(ages)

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
