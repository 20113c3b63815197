"""Describe a fault that hits every strategy of a comparison at the same moment."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from labkit import checks
from labkit.clients.worker import Worker
from labkit.errors import UsageError
from labkit.words import some

MAX_AFTER = 3600.0  # seconds
JOIN = "join"


def _slow_down(worker: Worker) -> None:
    worker.speed /= 2


def _speed_up(worker: Worker) -> None:
    worker.speed *= 2


WORKER_FAULTS: dict[str, Callable[[Worker], object]] = {
    "crash": Worker.crash,
    "pause": Worker.pause,
    "resume": Worker.resume,
    "slow down": _slow_down,
    "speed up": _speed_up,
}
BROKER_FAULTS = ("restart broker", "kill broker")
PHRASES = {
    "crash": "{worker} crashes",
    "pause": "{worker} pauses",
    "resume": "{worker} resumes",
    "slow down": "{worker} slows to half its speed",
    "speed up": "{worker} doubles its speed",
    JOIN: "another worker joins",
    "restart broker": "RabbitMQ restarts",
    "kill broker": "RabbitMQ is killed",
}


@dataclass(frozen=True)
class Fault:
    """A fault that hits every strategy in a comparison at the same moment.

    Attributes:
        what: ``"crash"``, ``"pause"``, ``"resume"``, ``"slow down"`` or ``"speed up"``, which apply to a worker, or
            ``"join"``, ``"restart broker"`` or ``"kill broker"``, which don't.
        worker: The name of the worker.
        after: When the fault happens, in seconds after the first task.

    Example:
        >>> print(Fault("crash", "worker-1", after=1.5))
        worker-1 crashes after 1.5 s
    """

    what: str
    worker: str | None = None
    after: float = 1.0

    def problem(self) -> str:
        """Return advice on how to fix the fault if it is invalid, or an empty string if it is valid."""
        if not isinstance(self.what, str) or self.what not in PHRASES:
            return f"Use one of these: {', '.join(PHRASES)}."
        if self.what in WORKER_FAULTS and not self.worker:
            return f"Name the worker that should {self.what}."
        if not checks.is_number(self.after) or not 0 <= self.after <= MAX_AFTER:
            return f"Schedule the fault between 0 and {MAX_AFTER:g} seconds after the first task."
        return ""

    def __str__(self) -> str:
        phrase = PHRASES.get(self.what, "{what}: {worker}").format(what=self.what, worker=self.worker)
        return f"{phrase} after {self.after:g} s"


def is_endless_pause(fault: Fault, faults: Sequence[Fault]) -> bool:
    """Return True if this fault pauses a worker that none of the ``faults`` resumes or crashes later."""
    return fault.what == "pause" and not any(
        other.what in ("resume", "crash") and other.worker == fault.worker and other.after > fault.after
        for other in faults
    )


def checked_schedule(
    faults: Any, teams: Sequence[tuple[str, Sequence[str]]], speed_up: float
) -> tuple[Fault, ...]:
    """Return the faults in the order they happen. "worker-2" also means the second worker if it has another name."""
    if isinstance(faults, Fault):
        faults = [faults]
    given = list(faults) if isinstance(faults, Iterable) else [faults]
    if not all(isinstance(fault, Fault) for fault in given):
        raise checks.refused(
            "faults", faults, 'Pass a list, for example [Fault("crash", "worker-1", after=1)].'
        )
    for fault in given:
        if problem := fault.problem():
            raise checks.refused("A fault", fault, problem)
    for fault in given:
        if is_endless_pause(fault, given):
            raise UsageError(
                f"{fault.worker} would pause and never resume, so the tasks it holds would never finish.",
                do=f'Schedule a later "resume" or "crash" for {fault.worker}.',
                field="faults",
            )
    joined = 0
    ordered = sorted(given, key=lambda fault: fault.after)
    for fault in ordered:
        joined += fault.what == JOIN
        for label, names in teams if fault.what in WORKER_FAULTS else ():
            numbered = [f"worker-{number}" for number in range(1, len(names) + joined + 1)]
            if fault.worker not in (*names, *numbered):
                raise UsageError(
                    f"A fault is scheduled for {fault.worker}, but {label!r} has no such worker.",
                    do=f"Use {some(names)}." if len(names) == 1 else f"Its workers are {some(names)}.",
                    field="faults",
                )
    return tuple(replace(fault, after=fault.after / speed_up) for fault in ordered)
