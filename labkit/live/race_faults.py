"""Offer the faults of a race as buttons. Each one hits all lanes at the same moment."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from labkit import checks
from labkit.compare import Race
from labkit.compare.faults import JOIN, WORKER_FAULTS
from labkit.errors import LabError, UsageError
from labkit.notebook import note_intervention
from labkit.words import natural

# The word on each button, and its explanation
RACE_FAULTS = {
    "crash": ("Kill", "Crash this worker in every lane, as kill -9 does"),
    "pause": ("Freeze", "Freeze this worker in every lane without releasing its tasks"),
    "resume": ("Resume", "Resume this worker in every lane"),
    "slow down": ("Slow down", "Halve this worker's speed in every lane"),
    "speed up": ("Speed up", "Double this worker's speed in every lane"),
    JOIN: ("Add a worker", "Start one more worker in every lane"),
}
# The faults of the single picture that a race has under another name
RACE_NAMES = {"kill": "crash", "freeze": "pause", "thaw": "resume"}


def offered_in_race(faults: Iterable[str] | None) -> list[str]:
    """Return the names of the faults to offer: the given ones, or else all. Raises UsageError for an unknown one."""
    if faults is None:
        return list(RACE_FAULTS)
    if isinstance(faults, str) or not isinstance(faults, Iterable):
        raise checks.refused("faults", faults, "Use a list, such as faults=['crash'].")
    names = [RACE_NAMES.get(str(fault), str(fault)) for fault in faults]
    for name in names:
        if name not in RACE_FAULTS:
            raise UsageError(
                f"A race has no button for {name!r}.", do=f"Use one of these: {', '.join(RACE_FAULTS)}."
            )
    return list(dict.fromkeys(names))


class RaceButtons:
    """The buttons of a race's picture. There are none when strategies run in turn, where a fault would hit only one."""

    def __init__(self, race: Race, faults: Iterable[str] | None) -> None:
        self._race = race
        self._faults = [] if race.in_turn else offered_in_race(faults)
        self._result = ""
        self._presses = 0

    def press(self, fault: str, worker: str) -> None:
        """Inject a fault, and keep what was done, or why not, for ``state``."""
        if fault not in self._faults:
            return
        self._presses += 1
        word, _ = RACE_FAULTS[fault]
        target = worker if fault in WORKER_FAULTS else None
        try:
            self._race.inject(fault, target)
            note_intervention(f"pressed {word} for {target}" if target else f"pressed {word}")
            done = f"{word}: {target}, in every lane" if target else "Added a worker to every lane"
        except LabError as error:
            done = f"✕ {error.what} {error.do}".rstrip()
        self._result = f"{self._presses}. {done}"  # numbered, so that a second equal one is shown, too

    def state(self) -> dict[str, Any]:
        """Return what the browser shows, like ``Buttons.state``."""
        if not self._faults:
            return {}
        names = {
            worker.name
            for lane in self._race.lanes
            if lane.running
            for worker in lane.lab.active
            if worker.is_alive() and worker.state != "crashed"
        }
        return {
            "targets": [[name, name, self._faults] for name in sorted(names, key=natural)],
            "faults": [[name, *RACE_FAULTS[name]] for name in self._faults],
            "result": self._result,
        }
