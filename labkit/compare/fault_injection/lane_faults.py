"""Inject faults into one lane of a comparison, and keep track of those that are still to come."""

import threading
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

import pika

from labkit.compare.fault_injection.fault_targets import (
    THREAD_ACTIONS,
    FaultInjector,
    FaultTarget,
    Outcome,
    new_worker_name,
)
from labkit.errors import LabError, UsageError
from labkit.experiments.fault_schedule import DROP_ACK, Fault
from labkit.experiments.workspace import Workspace
from labkit.faults import JOIN
from labkit.ledger import Kind, Ledger
from labkit.tap import Tap

# After one of these, tasks that seem stranded can be processed after all.
RECOVERIES = (JOIN, "release")
CANNOT_JOIN = "The lab can't add a worker to a team whose size a scaler decides."


class LaneInjector(FaultInjector):
    """Injects faults into a lane, whose workers have these ``names``. ``add_worker`` starts another one."""

    def __init__(
        self,
        workspace: Workspace,
        names: list[str],
        add_worker: Callable[[str], object],
        has_work_left: Callable[[], bool],
    ) -> None:
        super().__init__(workspace)
        self.started = False
        self.scaler_began: float | None = None  # the ledger's time, if the lane has a scaler
        self._names = names
        self._start_worker = add_worker
        self._has_work_left = has_work_left
        self._scheduled: list[tuple[Fault, Outcome]] = []
        self._errors: dict[Fault, LabError] = {}
        self._joining = threading.Lock()
        self._tap: Tap | None = None
        self._tapped: set[str] = set()

    def elapsed(self) -> float | None:
        """Return the seconds since the lane had both a task and a worker or a scaler, or None until then."""
        first_task = self._ledger.first_task_time()
        if first_task is None or not self.started:
            return None
        connected = next((event.time for event in self._ledger.events({Kind.CONNECTED})), first_task)
        if self.scaler_began is not None:
            connected = min(connected, self.scaler_began)
        return self._ledger.now() - max(first_task, connected)

    def has_work_left(self) -> bool:
        """Return True if the lane has started and some of its tasks have yet to be published or processed."""
        return self._has_work_left()

    def expect(self, fault: Fault, outcome: Outcome) -> None:
        """Remember a fault that has been scheduled."""
        self._scheduled.append((fault, outcome))

    def pending_recoveries(self) -> list[Fault]:
        """Return the scheduled faults that the run has to wait for."""
        return [
            fault for fault, outcome in self._scheduled if fault.what in RECOVERIES and not outcome.done()
        ]

    def notes(self, happened: Sequence[str], speed_up: float) -> list[str]:
        """Return a sentence about each scheduled fault that isn't among the kinds that ``happened``."""
        remaining = Counter(happened)
        notes = []
        for fault, _ in self._scheduled:
            as_given = fault.faster(1 / speed_up)
            if fault in self._errors:
                notes.append(f"This fault had no effect: {as_given}. {self._errors[fault].what}")
            elif remaining[fault.what]:
                remaining[fault.what] -= 1
            elif fault.what == DROP_ACK:
                notes.append(f"In at least one run, {fault.worker} sent no ack that could have been dropped.")
            else:
                notes.append(f"At least one run had already finished before this fault was due: {as_given}.")
        return notes

    # --- worker threads behind a tap ---------------------------------------------------------

    def route(self, name: str) -> pika.ConnectionParameters | None:
        """Return the tap that this worker thread must connect through for its scheduled faults, if it needs one."""
        faults = [fault for fault, _ in self._scheduled if self._own_name(fault.worker) == name]
        if all(fault.kind.target != "connection" or fault.what in THREAD_ACTIONS for fault in faults):
            return None
        if self._tap is None:
            # The thread records its own tasks, so nobody reads this ledger.
            self._tap = Tap(self._workspace.session.parameters("tap"), Ledger())
            self._workspace.at_end(self._tap.close)
        self._tapped.add(name)
        return self._tap.parameters

    def targets(self) -> dict[str, FaultTarget]:
        """Return the lane's running workers, by name."""
        targets = super().targets()
        for name in self._tapped & targets.keys():
            targets[name] = replace(
                targets[name], tap=self._tap, connection=f"{self._workspace.lane_name}/{name}"
            )
        return targets

    # --- injecting ---------------------------------------------------------------------------

    def _own_name(self, name: str | None) -> str | None:
        """Return the name of the second worker for "worker-2", unless a worker is really called that."""
        by_number = {f"worker-{number}": own for number, own in enumerate(self._names, 1)}
        return name if name is None or name in self._names else by_number.get(name, name)

    def target(self, name: str | None) -> FaultTarget:
        """Return the worker with this name or number. Raises UsageError if it isn't running."""
        if self._own_name(name) not in self.targets():
            # It may be joining at this very moment.
            with self._joining:
                pass
        return super().target(self._own_name(name))

    def inject(self, fault: Fault) -> None:
        """Apply a fault to a worker, its connection or the team. Raises UsageError if that isn't possible."""
        try:
            super().inject(fault)
        except LabError as error:
            self._errors[fault] = error
            raise

    def _add_worker(self, fault: Fault) -> None:
        if self.scaler_began is not None:
            raise UsageError(CANNOT_JOIN, do="Raise min_workers instead.")
        with self._joining:
            name = new_worker_name(self._names)
            self._apply(Fault(JOIN, name, fault.after), partial(self._start_worker, name))
