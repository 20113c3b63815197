"""Schedule a fault for every run in a block of code, or for just one of them."""

import contextlib
import threading
from dataclasses import dataclass, replace

from labkit.compare import Fault, Lane, Race, RaceObserver
from labkit.compare.fault_injection.fault_clock import FaultClock, check_broker_fault
from labkit.compare.fault_injection.fault_targets import FaultInjector, Outcome
from labkit.compare.strategies.pika_lines import literal
from labkit.errors import LabError, UsageError
from labkit.lab import Lab
from labkit.ledger import Ledger

POLL_INTERVAL = 0.02  # seconds


@dataclass(frozen=True)
class ScheduledFault(Fault):
    """A ``Fault`` that can be limited to one strategy.

    Attributes:
        what: The kind of fault. See ``Fault``.
        worker: The name of the affected worker, if the fault needs one.
        after: When to inject the fault, in seconds after the first task.
        which: The position of the affected strategy, starting at 1, or None for all strategies.

    Example:
        >>> print(ScheduledFault("crash", "worker-1", after=1.5).code())
        happen(lab, "crash", "worker-1", after=1.5)
    """

    which: int | None = None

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


class happen(threading.Thread, RaceObserver):
    """Inject a fault into each run inside a ``with`` block.

    For example, this cuts a worker's connection 1.5 seconds into each strategy's run::

        with happen(lab, "cut", "worker-1", after=1.5):
            lab.compare(strategies, workload)

    Inside the block, strategies run one after another. To inject a fault into strategies that race side by side, use
    ``lab.compare(faults=...)`` instead.

    Args:
        lab: The lab that runs the experiments.
        what: The kind of fault. See ``Fault`` for the choices.
        worker: The name of the affected worker, if the fault needs one.
        after: When to inject the fault, in seconds after the run's first task.
        which: The position of the affected run, starting at 1, or None for all runs.

    Attributes:
        fault: The ``ScheduledFault`` that the arguments describe.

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
        check_broker_fault(lab, self.fault.kind)
        self._lab = lab
        self._runs = 0
        self._outcomes: list[Outcome] = []
        self._over = threading.Event()
        self._seen: Ledger | None = None  # of the lab's latest experiment that has tasks
        self._clocks = contextlib.ExitStack()  # those of the lab's own experiments

    @property
    def problem(self) -> LabError | None:
        """The error that prevented the fault from being injected, or None."""
        errors = [
            outcome.result() for outcome in self._outcomes if outcome.done() and not outcome.cancelled()
        ]
        return next(filter(None, reversed(errors)), None)

    def __enter__(self) -> happen:
        self._lab.follows_one_experiment += 1
        self._lab.race_observers.append(self)
        race = self._lab.race
        if race is not None and race.clock is not None:
            self._schedule(race.clock, race.clock.elapsed() or 0.0)
        self._follow_experiment(is_under_way=True)
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        if self in self._lab.race_observers:
            self._lab.race_observers.remove(self)
            self._lab.follows_one_experiment -= 1
        self.join()
        for outcome in self._outcomes:
            outcome.cancel()
        # This waits for a broker that is restarting.
        self._clocks.close()

    def lane_begins(self, lane: Lane) -> None:
        """Schedule the fault for a strategy's run."""
        race: Race | None = self._lab.race
        if race is not None and race.clock is not None and not self._over.is_set():
            self._schedule(race.clock)

    def run(self) -> None:
        """Schedule the fault for each experiment of the lab. The ``with`` block runs this in a background thread."""
        while not self._over.wait(POLL_INTERVAL):
            self._follow_experiment(is_under_way=False)

    def _follow_experiment(self, *, is_under_way: bool) -> None:
        ledger = self._lab.ledger
        if self._lab.race is None and ledger is not self._seen and ledger.counts().published:
            self._seen = ledger
            clock = FaultClock(self._lab, [FaultInjector(self._lab)])
            self._clocks.callback(clock.close)
            self._schedule(clock, (clock.elapsed() or 0.0) if is_under_way else 0.0)

    def _schedule(self, clock: FaultClock, elapsed: float = 0.0) -> None:
        """Count one more run. If it began ``elapsed`` seconds before the block, the delay starts with the block."""
        self._runs += 1
        if self.fault.which in (None, self._runs):
            fault = replace(self.fault.plain(), after=self.fault.after + round(elapsed, 1))
            self._outcomes += clock.schedule([fault])
