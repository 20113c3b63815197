"""Start and remove the workers of a scaled lane, and record each one's shift."""

import math
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from labkit.base.log import logger
from labkit.compare.fault_injection.fault_targets import FaultTarget
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.errors import BrokerError, LabError
from labkit.experiments.workspace import Workspace
from labkit.faults import FAULTS
from labkit.results.run_facts.scaling import Shift

WATCH_INTERVAL = 0.02  # seconds
# An idle worker gets at least this long to close its connection, however short the grace period is.
EXIT_TIME = 2.0  # seconds


@dataclass
class _Member:
    """A worker from the moment when the scaler asks for it. Times are the ledger's."""

    name: str
    requested: float
    dismissed: float = math.inf
    left: float = math.inf
    was_killed: bool = False
    should_leave: threading.Event = field(default_factory=threading.Event)
    had_its_turn: threading.Event = field(default_factory=threading.Event)  # it has started, or never will


class ScaledTeam:
    """Workers that take turns using the same ``names``, one for each of ``max_workers``.

    A worker keeps its name until it has exited, so the team never exceeds that limit. ``start_worker`` starts the
    worker with that index, and returns once it has subscribed or, for a thread, once it has begun to connect.

    Attributes:
        refusal: Why the broker last kept a worker from starting, if it ever did.
        error: What else went wrong with a worker, if anything.
    """

    def __init__(
        self,
        workspace: Workspace,
        strategy: Autoscale,
        names: Sequence[str],
        start_worker: Callable[[int], object],
    ) -> None:
        self.refusal: LabError | None = None
        self.error: BaseException | None = None
        self._workspace = workspace
        self._ledger = workspace.ledger
        self._strategy = strategy
        self._names = list(names)
        self._start_worker = start_worker
        self._members: list[_Member] = []
        self._present: list[_Member] = []
        self._threads: list[threading.Thread] = []
        self._closed = threading.Event()

    def adopt(self, count: int) -> None:
        """Take charge of the first ``count`` workers, which are already running."""
        for name in self._names[:count]:
            self._add(name, is_running=True)

    def resize(self, size: int) -> None:
        """Ask for new workers, or dismiss the newest ones. A worker that has crashed or stopped is replaced."""
        self._present = [member for member in self._present if member.left == math.inf]
        staying = [member for member in self._present if not member.should_leave.is_set()]
        for member in staying[size:]:
            member.dismissed = self._ledger.now()
            member.should_leave.set()
        taken = {member.name for member in self._present}
        free = [name for name in self._names if name not in taken]
        for name in free[: max(0, size - len(staying))]:
            self._add(name, is_running=False)

    @property
    def is_empty(self) -> bool:
        """True if no worker is starting, running or leaving."""
        return all(member.left < math.inf for member in self._present)

    def shifts(self) -> list[Shift]:
        """Return the record of every worker so far, in the order in which they were requested."""
        return [
            Shift(member.name, member.requested, member.dismissed, member.left, member.was_killed)
            for member in self._members
        ]

    def close(self) -> None:
        """Stop starting and removing workers. Those that are running are left to the lab's cleanup."""
        self._closed.set()
        for member in self._present:
            member.should_leave.set()
        for thread in self._threads:
            thread.join()

    def _add(self, name: str, *, is_running: bool) -> None:
        member = _Member(name, 0.0 if is_running else self._ledger.now())
        previous = self._members[-1] if self._members else None
        self._members.append(member)
        self._present.append(member)
        thread = threading.Thread(
            target=self._follow, args=[member, previous, is_running], name=f"scaler of {name}", daemon=True
        )
        self._threads = [*filter(threading.Thread.is_alive, self._threads), thread]
        thread.start()

    def _follow(self, member: _Member, previous: _Member | None, is_running: bool) -> None:
        """See one worker through its startup, its work and its removal."""
        try:
            is_running = is_running or self._start(member, previous)
            member.had_its_turn.set()
            if is_running:
                worker = self._worker_named(member.name)
                if self._connects(member, worker):
                    self._remove_when_dismissed(member, worker)
        except BaseException as error:
            # The lane raises it.
            self.error = self.error or error
        finally:
            if not self._closed.is_set():
                member.left = self._ledger.now()
            # The next worker waits for this one only, so that has to imply all earlier ones.
            if previous is not None:
                previous.had_its_turn.wait()
            member.had_its_turn.set()

    def _start(self, member: _Member, previous: _Member | None) -> bool:
        """Start the worker after its startup time, and return True if it's running."""
        if member.should_leave.wait(self._strategy.startup):
            return False
        # One at a time, because a lab can't start several at once.
        if previous is not None:
            previous.had_its_turn.wait()
        if member.should_leave.is_set():
            return False
        try:
            self._start_worker(self._names.index(member.name))
        except LabError as error:
            if not isinstance(error, BrokerError) and self._workspace.broker.running():
                raise
            logger.debug("%s couldn't start", member.name, exc_info=True)
            self.refusal = error
            return False
        return True

    def _connects(self, member: _Member, worker: FaultTarget) -> bool:
        """Wait for a thread to subscribe. If the broker doesn't let it, stop it and return False."""
        thread = worker.thread
        while thread is not None and not (
            thread.subscribed.wait(WATCH_INTERVAL) or member.should_leave.is_set()
        ):
            if thread.error is not None or thread.has_ended:
                self.refusal = thread.error or self.refusal
                thread.stop()
                return False
        return True

    def _worker_named(self, name: str) -> FaultTarget:
        threads = [worker for worker in self._workspace.active if worker.name == name]
        if threads:
            return FaultTarget(name, thread=threads[-1])
        return FaultTarget(name, program=self._workspace.programs.get(name))

    def _remove_when_dismissed(self, member: _Member, worker: FaultTarget) -> None:
        while not member.should_leave.wait(WATCH_INTERVAL):
            if _has_exited(worker):
                return
        if self._closed.is_set():
            return
        _apply("stop", worker)
        asked = self._ledger.now()
        while not _has_exited(worker):
            waited = self._ledger.now() - asked
            if waited >= self._strategy.grace and (self._is_busy(worker) or waited >= EXIT_TIME):
                member.was_killed = True
                _apply("crash", worker)
                return
            if self._closed.wait(WATCH_INTERVAL):
                return

    def _is_busy(self, worker: FaultTarget) -> bool:
        if worker.thread is not None:
            return worker.thread.current is not None
        record = self._ledger.worker_records().get(worker.name)
        # With automatic acknowledgement, the lab can't see a program's work.
        return record is not None and (bool(record.held) or record.auto_ack)


def _has_exited(worker: FaultTarget) -> bool:
    if worker.thread is not None:
        return worker.thread.has_ended
    return worker.program is None or worker.program.exit_code is not None


def _apply(fault: str, worker: FaultTarget) -> None:
    action = worker.action(FAULTS[fault])
    if action is not None:
        action()
