"""Name the faults that the page offers for each kind of worker."""

from __future__ import annotations

from labkit.compare.faults import BROKER_FAULTS, JOIN, PHRASES
from labkit.live.faults import FAULTS as TAP_FAULTS
from labkit.playground.scheduled_fault import PROCESS_FAULTS

NETWORK_FAULTS = [name for name, fault in TAP_FAULTS.items() if fault.network]
PROMINENT = ("crash", "pause", "slow down", JOIN, "cut")  # these get a button of their own during a run
LABELS = {
    JOIN: "Add worker",
    "cut": "Cut connection",
    "disconnect": "Close connection",
    "silence": "Silence network",
    "delay": "Delay network",
    "limit": "Limit bandwidth",
    "release": "Restore network",
    "swallow_ack": "Drop the next ack",
}


def label(what: str) -> str:
    """Return the text of a fault's button."""
    return LABELS.get(what, what.capitalize())


def offered(worker_kind: str) -> list[str]:
    """Return the faults that work with this kind of worker."""
    return list(PHRASES) if worker_kind == "threads" else [*PROCESS_FAULTS, *NETWORK_FAULTS, *BROKER_FAULTS]


def choices(worker_kind: str, chosen: str) -> list[tuple[str, str]]:
    """Return each fault that can be scheduled with its text; the ``chosen`` one stays even if it is refused."""
    return [(what, label(what)) for what in dict.fromkeys([*offered(worker_kind), chosen])]


def buttons(worker_kind: str, *, is_paused: bool) -> tuple[list[str], list[str]]:
    """Return the faults for the buttons and for the menu; Resume replaces Pause while the worker is paused."""
    faults = [what for what in offered(worker_kind) if what != "resume"]
    prominent = ["resume" if what == "pause" and is_paused else what for what in faults if what in PROMINENT]
    return prominent, [what for what in faults if what not in PROMINENT]
