"""Inject faults into connections through a tap and into processes: what the buttons of the live view do."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from labkit import checks
from labkit.clients.program import Program
from labkit.clients.worker import Worker
from labkit.errors import LabError, UsageError
from labkit.lab import Lab
from labkit.notebook import note_intervention
from labkit.tap import Tap

DELAY = 0.2  # seconds, each way
BANDWIDTH = 500  # bytes a second, each way: about two small messages
LESSON = re.compile(r"(\d\d)[a-z]?")  # the name of a lesson's lab: "03", "03b"
FIRST_LESSON_WITH_KILL = 2


@dataclass(frozen=True)
class Target:
    """A connection through a ``tap``, a ``program``, or both, into which a fault can be injected.

    ``name`` is the name of the connection, or else of the program. One of the lab's own workers, which run in a
    ``thread``, can only be killed.
    """

    name: str
    tap: Tap | None = None
    program: Program | None = None
    thread: Worker | None = None

    @property
    def label(self) -> str:
        """Return its name, with the name of the program if that is different."""
        other = self.program.name if self.program is not None else self.name
        return self.name if other == self.name else f"{self.name} ({other})"


class Fault(NamedTuple):
    """A fault: the ``word`` on its button, a ``title`` that explains it, and the function that causes it."""

    word: str
    title: str
    network: Callable[[Tap, str], object] | None = None
    process: Callable[[Program], object] | None = None
    thread: Callable[[Worker], object] | None = None

    def applies_to(self, target: Target) -> bool:
        """Return True if the fault can be injected into this target."""
        if target.thread is not None:
            return self.thread is not None
        return (target.tap if self.network else target.program) is not None


def _release(tap: Tap, name: str) -> None:
    tap.release(name)
    tap.delay(0, name)
    tap.limit(None, name)


FAULTS = {
    "cut": Fault("Cut", "Cut the connection (RST)", Tap.cut),
    "disconnect": Fault("Close", "Close the connection (FIN) without the AMQP handshake", Tap.disconnect),
    "silence": Fault("Silence", "Stop all traffic in both directions until you press Release", Tap.silence),
    "delay": Fault(
        "Delay", f"Delay traffic by {DELAY:g} s in each direction", lambda tap, name: tap.delay(DELAY, name)
    ),
    "limit": Fault(
        "Limit",
        f"Limit traffic to {BANDWIDTH} bytes per second in each direction",
        lambda tap, name: tap.limit(BANDWIDTH, name),
    ),
    "release": Fault("Release", "Undo Silence, Delay and Limit", _release),
    "swallow_ack": Fault("Drop the next ack", "Drop the next ack, then cut the connection", Tap.swallow_ack),
    "kill": Fault("Kill", "Crash the worker, as kill -9 does", process=Program.kill, thread=Worker.crash),
    "stop": Fault("Stop", "Ask the process to exit (SIGTERM)", process=Program.ask_to_end),
    "freeze": Fault(
        "Freeze", "Freeze the process (SIGSTOP) without releasing its tasks", process=Program.freeze
    ),
    "thaw": Fault("Resume", "Resume a frozen process (SIGCONT)", process=Program.thaw),
}


def offered(lab: Lab, faults: Iterable[str] | None) -> list[str]:
    """Return the names of the faults to offer: the given ones, or else those that the lab's lesson has introduced.

    A fault can be given by its name or by its button's label. Raises UsageError for an unknown fault.
    """
    if faults is None:
        lesson = LESSON.fullmatch(lab.lesson)
        if lesson is None:
            return list(FAULTS)
        return ["kill"] if int(lesson[1]) >= FIRST_LESSON_WITH_KILL else []
    if isinstance(faults, str) or not isinstance(faults, Iterable):
        raise checks.refused("faults", faults, "Use a list, such as faults=['kill'].")
    names = {fault.word.lower(): name for name, fault in FAULTS.items()} | {name: name for name in FAULTS}
    chosen = []
    for fault in faults:
        if str(fault).lower() not in names:
            raise UsageError(
                f"There is no fault named {fault!r}.", do=f"Use one of these: {', '.join(FAULTS)}."
            )
        chosen.append(names[str(fault).lower()])
    return list(dict.fromkeys(chosen))


def targets(lab: Lab) -> dict[str, Target]:
    """Return the possible targets by name: connections through the lab's taps, its programs and its workers."""
    by_name = {program.name: program for program in lab.programs.values() if program.exit_code is None}
    found: dict[str, Target] = {}
    for tap in list(lab.taps):
        for connection in tap.open:
            name = connection.name
            owners = (program for program in by_name.values() if program.has_process(connection.pid))
            found[name] = Target(name, tap, next(owners, by_name.get(name)))
    connected = {id(target.program) for target in found.values()}
    for program in by_name.values():
        if id(program) not in connected:
            found[program.name] = replace(found.get(program.name, Target(program.name)), program=program)
    for worker in lab.active:
        if worker.is_alive() and worker.state != "crashed":
            found.setdefault(worker.name, Target(worker.name, thread=worker))
    return found


def inject(lab: Lab, fault: str, name: str) -> str:
    """Inject the fault into the target of this name now, and return what was done: "Cut: Ada".

    Raises UsageError for an unknown fault or target, or a fault that does not apply to it.
    """
    if fault not in FAULTS:
        raise UsageError(f"There is no fault named {fault!r}.", do=f"Use one of these: {', '.join(FAULTS)}.")
    available = targets(lab)
    if name not in available:
        do = (
            f"Use one of these: {', '.join(available)}."
            if available
            else "Start a worker or a program first."
        )
        raise UsageError(f"There is no connection or program named {name}.", do=do)
    chosen, target = FAULTS[fault], available[name]
    if not chosen.applies_to(target):
        reason = "isn't connected through a tap" if chosen.network else "isn't a process that the lab started"
        raise UsageError(f"“{chosen.word}” doesn't work on {name}, because it {reason}.")
    if chosen.network and target.tap is not None:
        chosen.network(target.tap, name)
    if chosen.process and target.program is not None:
        chosen.process(target.program)
    if chosen.thread and target.thread is not None:
        chosen.thread(target.thread)
    return f"{chosen.word}: {target.label}"


class Buttons:
    """The buttons of the live view; ``injected(fault, target)`` is called after each fault."""

    def __init__(self, lab: Lab, faults: Iterable[str] | None = None) -> None:
        self._lab = lab
        self.offered = offered(lab, faults)
        self._faults = {name: FAULTS[name] for name in self.offered}
        self._result = ""
        self._presses = 0
        self.targets: dict[str, Target] = {}
        self.injected: Callable[[str, str], object] = lambda fault, name: None

    def refresh(self) -> None:
        """Look up the present targets."""
        self.targets = targets(self._lab) if self._faults else {}

    def press(self, fault: str, name: str) -> None:
        """Inject a fault, and keep what was done, or why not, for ``state``."""
        self._presses += 1
        try:
            done = inject(self._lab, fault, name)
            note_intervention(f"pressed {FAULTS[fault].word} for {name}")
            self.injected(fault, name)
        except LabError as error:
            done = f"✕ {error.what} {error.do}".rstrip()
        self._result = f"{self._presses}. {done}"  # numbered, so that a second equal one is shown, too

    @property
    def state(self) -> dict[str, Any]:
        """Return what the browser shows: targets with their faults, and the last result; {} if there was no target."""
        if not self.targets and not self._result:
            return {}
        return {
            "targets": [
                [
                    target.name,
                    target.label,
                    [name for name, fault in self._faults.items() if fault.applies_to(target)],
                ]
                for target in self.targets.values()
            ],
            "faults": [[name, fault.word, fault.title] for name, fault in self._faults.items()],
            "result": self._result,
        }
