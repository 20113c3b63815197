"""Inject faults into one or more runs at the same moment, on schedule or on request."""

import threading
from collections.abc import Callable, Sequence
from functools import partial

from labkit.base import checks
from labkit.base.log import logger
from labkit.compare.fault_injection.fault_targets import FaultInjector, FaultTarget, Outcome
from labkit.errors import LabError, NotOurBrokerError, UsageError
from labkit.experiments.fault_schedule import Fault
from labkit.experiments.workspace import Workspace
from labkit.faults import FaultKind, fault_named

START_POLL_INTERVAL = 0.002  # seconds


def nothing_running() -> UsageError:
    """Return the error for a fault that comes before the first task or after the last."""
    return UsageError(
        "No strategy is running right now.", do="Inject the fault while tasks are being processed."
    )


def check_broker_fault(workspace: Workspace, kind: FaultKind) -> None:
    """Raise NotOurBrokerError if this fault hits a broker that the lab doesn't control."""
    if kind.target == "broker" and not workspace.broker.can_restart:
        raise NotOurBrokerError(
            "The lab can't restart or kill this broker.",
            do="Choose another fault, or unset LABKIT_AMQP_URL.",
        )


class FaultClock:
    """Injects faults into ``runs``, counting from the first task in any of them. Close it when the runs are over."""

    def __init__(self, workspace: Workspace, runs: Sequence[FaultInjector]) -> None:
        self._workspace = workspace
        self._runs = runs
        self._over = threading.Event()
        self._lock = threading.Lock()
        self._threads: list[threading.Thread] = []
        self._latest: dict[tuple[FaultInjector, str | None], threading.Thread] = {}  # by run and worker
        self._broker_is_down = threading.Lock()
        self.broker_error: LabError | None = None  # why the broker didn't come back

    def close(self) -> None:
        """Drop the faults that aren't due yet, and wait for those that are under way, such as a restart."""
        with self._lock:
            self._over.set()
        for thread in self._threads:
            thread.join()

    def elapsed(self) -> float | None:
        """Return the seconds since the first task in any run, or None until every run has had one."""
        times = [seconds for run in self._runs if (seconds := run.elapsed()) is not None]
        return max(times) if len(times) == len(self._runs) else None

    def targets(self) -> dict[str, FaultTarget]:
        """Return what a fault can hit in at least one run, by name."""
        return {name: target for run in self.unfinished_runs() for name, target in run.targets().items()}

    def schedule(self, faults: Sequence[Fault]) -> list[Outcome]:
        """Inject valid faults, in this order, when they are due. Cancel an outcome to withdraw its fault."""
        outcomes = [Outcome() for _ in faults]
        for run in self._runs:
            for fault, outcome in zip(faults, outcomes, strict=True):
                run.expect(fault, outcome)
        if faults:
            self._in_background(partial(self._follow_schedule, faults, outcomes))
        return outcomes

    def inject(self, what: str, worker: str | None = None) -> Fault:
        """Inject a fault now, and return it. This doesn't wait for a new worker or for the broker.

        Raises:
            UsageError: The fault is invalid, or there is nothing for it to hit.
        """
        kind = fault_named(what)
        if not self.unfinished_runs():
            raise nothing_running()
        fault = Fault(what, worker if kind.needs_worker else None, after=0)
        if problem := fault.problem():
            raise checks.refused("The fault", what, problem)
        fault = Fault(what, fault.worker, round(self.elapsed() or 0.0, 1))
        check_broker_fault(self._workspace, kind)
        if kind.target == "broker" and self._broker_is_down.locked():
            raise UsageError("RabbitMQ is already restarting.", do="Wait until it's back up.")
        outcome = Outcome()
        self._hit(fault, outcome)
        if kind.needs_worker and (error := outcome.result()) is not None:
            raise error
        return fault

    def unfinished_runs(self) -> list[FaultInjector]:
        """Return the runs that a fault can still hit."""
        return [run for run in self._runs if run.has_work_left()]

    def _follow_schedule(self, faults: Sequence[Fault], outcomes: Sequence[Outcome]) -> None:
        for fault, outcome in zip(faults, outcomes, strict=True):
            while (elapsed := self.elapsed()) is None:
                if self._over.wait(START_POLL_INTERVAL):
                    return
            if self._over.wait(fault.after - elapsed):
                return
            if outcome.set_running_or_notify_cancel():
                self._hit(fault, outcome)

    def _hit(self, fault: Fault, outcome: Outcome) -> None:
        """Start the fault in every run that has work left, and return immediately."""
        runs = self.unfinished_runs()
        if runs and fault.kind.target == "broker":
            for run in runs:
                run.faults.append(fault)
            self._in_background(partial(self._hit_broker, fault, outcome))
            return
        hit: list[FaultInjector] = []
        errors: list[LabError] = []

        def hit_run(run: FaultInjector, earlier: threading.Thread | None) -> None:
            # A worker's faults keep their order, however close together they are.
            if earlier is not None:
                earlier.join()
            try:
                run.inject(fault)
                hit.append(run)
            except LabError as error:
                logger.debug("A run didn't get the fault: %s", fault, exc_info=True)
                errors.append(error)

        def report() -> None:
            for thread in threads:
                thread.join()
            outcome.set_result(None if hit else next(iter(errors), nothing_running()))

        # A thread for each run, because a crash or a new connection takes a moment.
        threads = []
        for run in runs:
            key = (run, fault.worker)
            if (thread := self._in_background(partial(hit_run, run, self._latest.get(key)))) is not None:
                self._latest[key] = thread
                threads.append(thread)
        if self._in_background(report) is None:
            report()

    def _hit_broker(self, fault: Fault, outcome: Outcome) -> None:
        workspace = self._workspace
        take_down = workspace.restart_broker if fault.what == "restart broker" else workspace.kill_broker
        with self._broker_is_down:
            try:
                take_down()
            except LabError as error:
                self.broker_error = error
        outcome.set_result(self.broker_error)

    def _in_background(self, action: Callable[[], object]) -> threading.Thread | None:
        """Run the action in a thread, and return the thread; None if the clock has been closed."""
        with self._lock:
            if self._over.is_set():
                return None
            thread = threading.Thread(target=action, name="fault", daemon=True)
            thread.start()
            self._threads = [*filter(threading.Thread.is_alive, self._threads), thread]
        return thread
