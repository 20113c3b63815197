"""Describe a fault that hits every strategy of a comparison at the same moment."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from labkit import checks
from labkit.clients.worker import Worker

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
