"""Name the faults that the page offers for each kind of worker."""

from collections.abc import Collection

from labkit.compare.fault_injection.fault_targets import THREAD_ACTIONS
from labkit.compare.racing.worker_kinds import fault_refusal
from labkit.faults import FAIL, FAULTS, JOIN, find_fault

PROMINENT = ("crash", "pause", "slow down", JOIN, "cut")  # these get a button of their own during a run


def label(what: str) -> str:
    """Return the text of a fault's button."""
    kind = find_fault(what)
    return what if kind is None else kind.label


def offered(worker_kinds: Collection[str], *, has_scaler: bool = False) -> list[str]:
    """Return the faults that can be scheduled for all of these kinds of worker. Only a scaler can add to its team."""
    names = []
    for name, fault in FAULTS.items():
        if has_scaler and name == JOIN:
            continue
        if (fault.in_menus or name == FAIL) and not any(fault_refusal(fault, kind) for kind in worker_kinds):
            names.append(name)
    return names


def choices(worker_kinds: Collection[str], chosen: str, *, has_scaler: bool = False) -> list[tuple[str, str]]:
    """Return each fault that can be scheduled with its text; the ``chosen`` one stays even if it is refused."""
    faults = offered(worker_kinds, has_scaler=has_scaler)
    return [(what, label(what)) for what in dict.fromkeys([*faults, chosen])]


def buttons(
    worker_kinds: Collection[str], *, is_paused: bool, has_scaler: bool = False
) -> tuple[list[str], list[str]]:
    """Return the faults for the buttons and for the menu; Resume replaces Freeze while the worker is paused."""
    # A button couldn't ask how long tasks should fail.
    faults = [what for what in offered(worker_kinds, has_scaler=has_scaler) if what not in ("resume", FAIL)]
    if "threads" in worker_kinds:
        # A thread only connects through a tap if such a fault has been scheduled for it.
        faults = [what for what in faults if FAULTS[what].target != "connection" or what in THREAD_ACTIONS]
    prominent = ["resume" if what == "pause" and is_paused else what for what in faults if what in PROMINENT]
    return prominent, [what for what in faults if what not in PROMINENT]
