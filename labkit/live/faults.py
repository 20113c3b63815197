"""Offer faults as buttons in the picture of an experiment or a race."""

import re
from collections.abc import Callable, Iterable
from typing import Any

from labkit.base import checks
from labkit.base.notebook import note_intervention
from labkit.base.words import natural
from labkit.compare import Race
from labkit.compare.fault_injection.fault_clock import FaultClock, nothing_running
from labkit.compare.fault_injection.fault_targets import THREAD_ACTIONS, FaultInjector, FaultTarget
from labkit.errors import LabError
from labkit.faults import FAULTS, JOIN, FaultKind, fault_named
from labkit.lab import Lab

LESSON = re.compile(r"(\d\d)[a-z]?")  # the name of a lesson's lab: "03", "03b"
FIRST_LESSON_WITH_KILL = 2
LECTURE = "lecture"  # its lab's name; it leaves faults to the hands-on panel on its last slide


def chosen_faults(faults: Iterable[str]) -> list[str]:
    """Return the main names of these faults. Raises UsageError for an unknown one."""
    if isinstance(faults, str) or not isinstance(faults, Iterable):
        raise checks.refused("faults", faults, "Use a list, such as faults=['crash'].")
    return list(dict.fromkeys(fault_named(fault).name for fault in faults))


def offered(lab: Lab, faults: Iterable[str] | None) -> list[str] | None:
    """Return the given faults, or else those that the lab's lesson has introduced; None outside the lessons."""
    if faults is not None:
        return chosen_faults(faults)
    if lab.lesson == LECTURE:
        return []
    lesson = LESSON.fullmatch(lab.lesson)
    if lesson is None:
        return None
    return ["crash"] if int(lesson[1]) >= FIRST_LESSON_WITH_KILL else []


class Buttons:
    """The buttons for the experiments of a ``lab``, or for a ``race``, where each one hits all lanes at once.

    Attributes:
        offered: The names of the faults. Without ``faults``, these are all that usually apply, except the broker's.
        injected: Called with the fault and the worker's name, or "", after each fault.
    """

    def __init__(
        self, faults: Iterable[str] | None, *, lab: Lab | None = None, race: Race | None = None
    ) -> None:
        if faults is not None:
            self.offered = list(faults)
        elif race is not None:
            self.offered = [*THREAD_ACTIONS, JOIN]
        else:
            self.offered = [
                name for name, kind in FAULTS.items() if kind.in_menus and kind.target != "broker"
            ]
        self.targets: dict[str, FaultTarget] = {}
        self.injected: Callable[[str, str], object] = lambda fault, name: None
        self._lab = lab
        self._race = race
        self._own_clock: FaultClock | None = None
        self._result = ""
        self._presses = 0

    def _clock(self) -> FaultClock | None:
        race = self._race if self._lab is None else self._lab.race
        if race is not None or self._lab is None:
            return None if race is None else race.clock
        if self._own_clock is None or not self._own_clock.unfinished_runs():
            self._own_clock = FaultClock(self._lab.workspace, [FaultInjector(self._lab.workspace)])
        return self._own_clock

    def refresh(self) -> None:
        """Look up the present targets."""
        clock = self._clock() if self.offered else None
        self.targets = {} if clock is None else clock.targets()

    def press(self, fault: str, name: str) -> None:
        """Inject a fault, and keep what was done, or why not, for ``state``."""
        self._presses += 1
        try:
            done = self._inject(fault_named(fault), name)
        except LabError as error:
            done = f"✕ {error.what} {error.do}".rstrip()
        # The number makes the browser show a second equal result, too.
        self._result = f"{self._presses}. {done}"

    def _inject(self, kind: FaultKind, name: str) -> str:
        if (clock := self._clock()) is None:
            raise nothing_running()
        worker = clock.inject(kind.name, name).worker or ""
        note_intervention(f"pressed {kind.label} for {worker}" if worker else f"pressed {kind.label}")
        self.injected(kind.name, worker)
        done = f"{kind.label}: {worker}" if worker else kind.label
        return done if self._race is None else f"{done}, in every lane"

    @property
    def state(self) -> dict[str, Any]:
        """What the browser shows: targets with their faults, and the last result; {} if there was no target."""
        if not self.targets and not self._result:
            return {}
        # The browser knows a button by its label in lowercase, which is one of the fault's names.
        kinds = {FAULTS[name].label.lower(): FAULTS[name] for name in self.offered}
        targets = sorted(self.targets.values(), key=lambda target: natural(target.name))
        return {
            "targets": [
                [
                    target.name,
                    target.label,
                    [button for button, kind in kinds.items() if _works(kind, target)],
                ]
                for target in targets
            ],
            "faults": [[button, kind.label, kind.explanation] for button, kind in kinds.items()],
            "result": self._result,
        }


def _works(kind: FaultKind, target: FaultTarget) -> bool:
    """Return True if the button can be pressed while this target is selected."""
    if kind.name == JOIN:
        return target.thread is not None
    return not kind.needs_worker or target.action(kind) is not None
