"""Find what a fault can hit in a running experiment, and apply the fault: to a thread, a process or a connection."""

from collections.abc import Callable, Iterable
from concurrent.futures import Future
from dataclasses import dataclass, replace
from functools import partial

from labkit.clients.worker import State, Worker
from labkit.errors import LabError, UsageError
from labkit.experiments.fault_schedule import Fault
from labkit.experiments.workspace import Workspace
from labkit.faults import BANDWIDTH, DELAY, FAIL, FAULTS, JOIN, FaultKind
from labkit.programs.program import Program
from labkit.tap import Tap

# Its result is the error that kept a fault from hitting any run, or None.
Outcome = Future[LabError | None]


def _change_speed(worker: Worker, factor: float) -> None:
    worker.speed *= factor


def _speed_actions() -> dict[str, Callable[[Worker], object]]:
    kinds = [kind for kind in FAULTS.values() if kind.speed_factor != 1]
    return {kind.name: partial(_change_speed, factor=kind.speed_factor) for kind in kinds}


def _stop_process(program: Program) -> None:
    # A frozen process can't react to SIGTERM.
    if program.state == "frozen":
        program.thaw()
    program.ask_to_end()


def _use_tap(tap: Tap, what: str, connection: str) -> None:
    if what == "delay":
        tap.delay(DELAY, connection)
    elif what == "limit":
        tap.limit(BANDWIDTH, connection)
    else:
        getattr(tap, what)(connection)
    if what == "release":
        tap.delay(0, connection)
        tap.limit(None, connection)


# A connection's other faults need a tap.
THREAD_ACTIONS: dict[str, Callable[[Worker], object]] = {
    "crash": Worker.crash,
    "stop": partial(Worker.stop, timeout=None),
    "pause": Worker.pause,
    "resume": Worker.resume,
    **_speed_actions(),
    "cut": Worker.cut,
    "disconnect": Worker.cut,
}
PROCESS_ACTIONS: dict[str, Callable[[Program], object]] = {
    "crash": Program.kill,
    "stop": _stop_process,
    "pause": Program.freeze,
    "resume": Program.thaw,
}


@dataclass(frozen=True)
class FaultTarget:
    """A worker or another client: a ``thread`` or a ``program``, a ``connection`` through a ``tap``, or both."""

    name: str
    thread: Worker | None = None
    program: Program | None = None
    tap: Tap | None = None
    connection: str = ""

    @property
    def label(self) -> str:
        """Its name, with the name of its program if that is different."""
        if self.program is None or self.program.name == self.name:
            return self.name
        return f"{self.name} ({self.program.name})"

    def action(self, kind: FaultKind) -> Callable[[], object] | None:
        """Return the function that applies this kind of fault, or None if it can't be applied."""
        if self.tap is not None and kind.target == "connection":
            return partial(_use_tap, self.tap, kind.name, self.connection)
        if self.thread is not None and kind.name in THREAD_ACTIONS:
            return partial(THREAD_ACTIONS[kind.name], self.thread)
        if self.program is not None and kind.name in PROCESS_ACTIONS:
            return partial(PROCESS_ACTIONS[kind.name], self.program)
        return None

    def refusal(self, kind: FaultKind) -> UsageError:
        """Return the error for a fault that can't be applied."""
        if kind.target == "connection":
            reason = "isn't connected through a tap"
            do = "In a comparison, schedule the fault in advance. Otherwise, run the worker as a process behind a tap."
        elif self.program is not None:
            reason = "is a process"
            do = "Limit its bandwidth instead." if kind.speed_factor < 1 else "Run it as a thread instead."
        else:
            reason = "isn't a process that the lab started"
            do = "Cut its connection instead."
        return UsageError(f"“{kind.label}” doesn't work on {self.name}, because it {reason}.", do=do)


def not_running(worker: str | None, running: Iterable[str]) -> UsageError:
    """Return the error for a fault whose worker is unknown or gone."""
    names = ", ".join(running)
    do = f"Use one of these: {names}." if names else "Start a worker or a program first."
    return UsageError(f"{worker} isn't running.", do=do)


class FaultInjector:
    """Injects faults into the experiment that a lab is running at this moment, and records them there.

    Attributes:
        faults: The faults that have been injected.
    """

    def __init__(self, workspace: Workspace) -> None:
        self.faults = workspace.experiment.faults
        self._workspace = workspace
        self._ledger = workspace.ledger

    def elapsed(self) -> float | None:
        """Return the seconds since the first task, or None until there is one."""
        first_task = self._ledger.first_task_time()
        return None if first_task is None else self._ledger.now() - first_task

    def has_work_left(self) -> bool:
        """Return True while a fault can still make a difference."""
        return self._workspace.ledger is self._ledger

    def expect(self, fault: Fault, outcome: Outcome) -> None:
        """Prepare for a fault that has been scheduled."""

    def targets(self) -> dict[str, FaultTarget]:
        """Return the running workers and programs, and the connections through the lab's taps, by name."""
        programs = {
            name: program for name, program in self._workspace.programs.items() if program.exit_code is None
        }
        targets = {}
        for tap in list(self._workspace.taps):
            for connection in tap.open:
                name = connection.name
                owners = (program for program in programs.values() if program.has_process(connection.pid))
                targets[name] = FaultTarget(name, None, next(owners, programs.get(name)), tap, name)
        connected = [target.program for target in targets.values()]
        for name, program in programs.items():
            if program not in connected:
                targets[name] = replace(targets.get(name, FaultTarget(name)), program=program)
        for worker in self._workspace.active:
            if worker.is_alive() and worker.state != State.CRASHED:
                target = targets.get(worker.name, FaultTarget(worker.name))
                targets[worker.name] = replace(target, thread=worker)
        return targets

    def target(self, name: str | None) -> FaultTarget:
        """Return the target that has this name, or whose program does. Raises UsageError if there is none."""
        targets = self.targets()
        by_program = {
            target.program.name: target for target in targets.values() if target.program is not None
        }
        if (target := (by_program | targets).get(name or "")) is None:
            raise not_running(name, targets)
        return target

    def inject(self, fault: Fault) -> None:
        """Apply a fault to a worker, its connection or the team. Raises UsageError if that isn't possible."""
        if fault.what == JOIN:
            self._add_worker(fault)
            return
        if fault.what == FAIL:
            self._fail_tasks(fault)
            return
        target = self.target(fault.worker)
        if (action := target.action(fault.kind)) is None:
            raise target.refusal(fault.kind)
        self._apply(Fault(fault.what, target.name, fault.after), action)

    def _apply(self, fault: Fault, action: Callable[[], object]) -> None:
        # The record comes first, because the fault may end the run.
        self.faults.append(fault)
        try:
            action()
        except BaseException:
            self.faults.remove(fault)
            raise

    def _fail_tasks(self, fault: Fault) -> None:
        if self._workspace.programs:
            raise UsageError(f"The fault {FAIL!r} only works with worker threads.", field="faults")
        self._apply(fault, partial(self._workspace.experiment.failures.fail_for, fault.seconds or 0.0))

    def _add_worker(self, fault: Fault) -> None:
        """Start a worker of normal speed, with the queues and the other settings of the newest one."""
        workers = self._workspace.active
        if not workers:
            raise UsageError(
                "There is no worker thread whose settings a new worker could use.",
                do="Start the worker with lab.workers, lab.processes or lab.program instead.",
            )
        name = new_worker_name([worker.name for worker in workers])
        team = [workers[-1].settings.derive(speed=1.0, crash_in=None)]
        add_workers = self._workspace.experiment.add_workers
        start = partial(add_workers, workers[-1].queues, team, names=[name], loads=False)
        self._apply(Fault(JOIN, name, fault.after), start)


def new_worker_name(names: list[str]) -> str:
    """Return the name of a worker that joins those with these names."""
    name = f"worker-{len(names) + 1}"
    return f"{name} (new)" if name in names else name
