"""Check the faults that are scheduled, and note those that struck."""

from __future__ import annotations

from typing import Any, NamedTuple

from labkit import checks
from labkit.errors import UsageError

# The methods of Tap that are faults, with the number of values that each takes beside a connection's name.
FAULTS = {
    "cut": 0,
    "disconnect": 0,
    "silence": 0,
    "release": 0,
    "delay": 1,
    "limit": 1,
    "swallow_ack": 0,
    "swallow_confirm": 0,
    "close_channel": 0,
}
Step = tuple[float, str, tuple[Any, ...]]  # seconds, the fault, and its arguments


class Struck(NamedTuple):
    """A fault that was called for."""

    time: float  # seconds since the ledger began
    fault: str
    name: str | None  # of a connection; None: all
    connections: int  # how many it struck


def checked_step(step: Any) -> Step:
    """Return a step of a schedule as ``Step``; UsageError if it is none."""
    seconds, fault, name, *values = step if isinstance(step, tuple) and len(step) > 2 else (0, "", None)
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
