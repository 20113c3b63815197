"""Check the faults that are scheduled, and note those that were injected."""

from typing import Any, NamedTuple

from labkit.base import checks
from labkit.errors import UsageError
from labkit.faults import FAULTS as ALL_FAULTS
from labkit.faults import find_fault

# The methods of Tap that are faults, with the number of values that each takes beside a connection's name.
FAULTS = {
    name: int(name in ("delay", "limit")) for name, kind in ALL_FAULTS.items() if kind.target == "connection"
}
Step = tuple[float, str, tuple[Any, ...]]  # seconds, the fault, and its arguments


class InjectedFault(NamedTuple):
    """A fault that was injected at a tap."""

    time: float  # seconds since the ledger began
    fault: str
    name: str | None  # of a connection; None: all
    connections: int  # how many it hit


def checked_step(step: Any) -> Step:
    """Return a step of a schedule as ``Step``; UsageError if it is none."""
    seconds, fault, name, *values = step if isinstance(step, tuple) and len(step) > 2 else (0, "", None)
    if (kind := find_fault(fault)) is not None:
        fault = kind.name
    if fault not in FAULTS or len(values) != FAULTS[fault] or not isinstance(name, str | None):
        raise UsageError(
            f"Expected a schedule step, got {step!r}.",
            do='Use steps like (1.5, "cut", "worker-1") or (2, "delay", None, 0.05).',
            field="steps",
        )
    if fault == "delay":
        checks.seconds("The delay", values[0])
    elif fault == "limit":
        check_rate(values[0])
    return checks.seconds("The step's start time", seconds), fault, (*values, name)


def check_rate(bytes_per_second: float | None) -> None:
    """UsageError for anything but a number of bytes above 0, or None."""
    if bytes_per_second is not None:
        checks.number("The bandwidth", bytes_per_second, above=0, unit="bytes per second, or None")
