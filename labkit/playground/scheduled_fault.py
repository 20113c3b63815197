"""Inject a fault into the experiment that a lab is running, whatever its workers are: now, or on a schedule."""

from __future__ import annotations

import math
import threading
from dataclasses import dataclass

from labkit.clients.program import Program
from labkit.compare import Fault, Lane, Race, RaceObserver
from labkit.compare.fault_clock import check_broker_fault
from labkit.compare.faults import BROKER_FAULTS, JOIN, PHRASES, WORKER_FAULTS
from labkit.compare.pika_lines import literal
from labkit.errors import LabError, UsageError
from labkit.lab import Lab
from labkit.ledger import Ledger
from labkit.live.faults import FAULTS as TAP_FAULTS
from labkit.live.faults import inject

POLL_INTERVAL = 0.02  # seconds
PROCESS_FAULTS = {"crash": Program.kill, "pause": Program.freeze, "resume": Program.thaw}


@dataclass(frozen=True)
class ScheduledFault(Fault):
    """A ``Fault`` that can also target a worker process, its network connection, or just one strategy.

    Attributes:
        what: Any kind of fault that ``Fault`` accepts, or a network fault such as ``"cut"``, ``"silence"`` or
            ``"delay"``. Network faults work only on worker processes.
        worker: The name of the affected worker, if the fault needs one.
        after: When to inject the fault, in seconds after the first task.
        which: The position of the affected strategy, starting at 1, or None for all strategies.

    Example:
        >>> print(ScheduledFault("crash", "worker-1", after=1.5).code())
        happen(lab, "crash", "worker-1", after=1.5)
    """

    which: int | None = None

    def problem(self) -> str:
        """Return advice on how to fix an invalid fault, or an empty string if the fault is valid."""
        known = [*PHRASES, *TAP_FAULTS]
        if self.what not in known:
            return f"Use one of these: {', '.join(known)}."
        if self.what not in TAP_FAULTS:
            return super().problem()
        if not self.worker:
            return f"Specify a worker for the fault {self.what!r}."
        return Fault(JOIN, after=self.after).problem()

    def plain(self) -> Fault:
        """Return the equivalent ``Fault``, without ``which``."""
        return Fault(self.what, self.worker, self.after)

    def arguments(self) -> str:
        """Return the arguments for ``Fault`` or ``happen`` as Python source code."""
        worker = f", {literal(self.worker)}" if self.worker else ""
        which = f", which={self.which}" if self.which else ""
        return f"{literal(self.what)}{worker}, after={self.after:g}{which}"

    def code(self) -> str:
        """Return the ``happen`` call that injects this fault, as Python source code."""
        return f"happen(lab, {self.arguments()})"


def act(lab: Lab, what: str, worker: str | None = None) -> None:
    """Inject a fault now. Raises UsageError for an unknown fault, or a worker that isn't running."""
    if problem := ScheduledFault(what, worker).problem():
        raise UsageError(problem)
    program = lab.programs.get(worker or "")
    threads = {
        thread.name: thread for thread in lab.active if thread.is_alive() and thread.state != "crashed"
    }
    if what == "restart broker":
        lab.restart_broker()
    elif what == "kill broker":
        lab.kill_broker()
    elif what == JOIN:
        raise UsageError("You can add a worker only when the workers run as threads.")
    elif what in TAP_FAULTS:
        inject(lab, what, worker or "")
    elif program is not None and program.exit_code is None:
        if what not in PROCESS_FAULTS:
            raise UsageError(
                f"{worker} is a process, so its speed can't be changed.", do="Limit its bandwidth instead."
            )
        PROCESS_FAULTS[what](program)
    elif worker in threads:
        WORKER_FAULTS[what](threads[worker])
    else:
        raise UsageError(f"{worker} isn't running.", do="Choose another worker.")


def running_lane(race: Race | None) -> Lane | None:
    """Return the lane whose turn it is."""
    return next((lane for lane in race.lanes if lane.running), None) if race else None


class happen(threading.Thread, RaceObserver):
    """Inject a fault into each run inside a ``with`` block.

    For example, this cuts a worker's connection 1.5 seconds into each strategy's run::

        with lab.tap(), happen(lab, "cut", "worker-1", after=1.5):
            compare(WorkerPool(lab, "processes"), strategies, workload)

    Inside the block, strategies run one after another. To inject a fault into strategies that race side by side, use
    ``lab.compare(faults=...)`` instead.

    Args:
        lab: The lab that runs the experiments.
        what: The kind of fault. See ``ScheduledFault`` for the choices.
        worker: The name of the affected worker, if the fault needs one.
        after: When to inject the fault, in seconds after the run's first task.
        which: The position of the affected run, starting at 1, or None for all runs.

    Attributes:
        fault: The ``ScheduledFault`` that the arguments describe.
        problem: The error that prevented the fault from being injected, or None.

    Raises:
        UsageError: If the fault is unknown.
        NotOurBrokerError: If the fault restarts a broker that the lab doesn't control.
    """

    def __init__(
        self, lab: Lab, what: str, worker: str | None = None, *, after: float = 1.0, which: int | None = None
    ) -> None:
        super().__init__(name=f"scheduled fault: {what}", daemon=True)
        self.fault = ScheduledFault(what, worker, after, which)
        if problem := self.fault.problem():
            raise UsageError(problem)
        check_broker_fault(lab, what)
        self.problem: LabError | None = None
        self._lab = lab
        self._race: Race | None = None
        self._over = threading.Event()

    def __enter__(self) -> happen:
        self._lab.follows_one_experiment += 1
        self._lab.race_observers.append(self)
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        if self in self._lab.race_observers:
            self._lab.race_observers.remove(self)
            self._lab.follows_one_experiment -= 1
        self.join()  # this also waits for a broker that is restarting

    def race_begins(self, race: Race) -> None:
        """Remember the comparison, so that its verdict can mention the fault."""
        self._race = race

    def run(self) -> None:
        """Inject the fault whenever it's due. The ``with`` block runs this method in a background thread."""
        fault = self.fault
        number = 0
        due = math.inf
        ledger: Ledger | None = None  # of the latest run that has tasks
        while not self._over.wait(POLL_INTERVAL):
            current = self._lab.ledger
            if current is not ledger and current.counts().published:
                ledger = current
                number += 1
                due = current.now() + fault.after if fault.which in (None, number) else math.inf
            if current is ledger and current.now() >= due:
                due = math.inf
                try:
                    self._inject(fault.plain())
                except LabError as error:
                    self.problem = error
                if fault.which:
                    return

    def _inject(self, fault: Fault) -> None:
        lane = running_lane(self._race)
        if lane is None:
            act(self._lab, fault.what, fault.worker)
        elif fault.what == JOIN and lane.lab is self._lab:
            lane.inject(fault)
        elif fault.what in BROKER_FAULTS:
            lane.faults.append(fault)  # first, because the run may end before the call returns
            act(self._lab, fault.what)
        else:
            act(self._lab, fault.what, fault.worker)
            lane.faults.append(fault)
