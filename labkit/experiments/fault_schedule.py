"""Describe a fault and when it happens, check a schedule of faults, and record those that hit a run."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Self

from labkit.base import checks
from labkit.base.words import listed, some
from labkit.errors import UsageError
from labkit.faults import FAIL, FAULTS, FaultKind, fault_named, find_fault
from labkit.faults import JOIN as JOIN
from labkit.ledger import Kind
from labkit.results.one_run.run import Run
from labkit.results.run_facts.fault_records import SAME_MOMENT

MAX_AFTER = 3600.0  # seconds
DEFAULT_FAIL_SECONDS = 3.0
DROP_ACK = "swallow_ack"
ENDED_BY = {"pause": ("resume", "stop", "crash"), "silence": ("release", "cut", "disconnect")}


@dataclass(frozen=True)
class Fault:
    """A fault that hits every strategy in a comparison at the same moment.

    A fault spares any strategy that has already finished, and ``run.about["faults"]`` lists those that hit a run. Some
    faults have conditions:

    - ``pause`` must be followed by ``resume``, ``stop`` or ``crash``, and ``silence`` by ``release``, ``cut`` or
      ``disconnect``.
    - After ``stop``, RabbitMQ requeues the worker's prefetched tasks, but with automatic acknowledgement they are lost.
      Your own command has to handle SIGTERM.
    - ``join`` adds a worker of normal speed, with the next number as its name.
    - ``fail`` makes every attempt fail that ends within its ``seconds``, as when a database is down.
    - ``fail``, ``slow down`` and ``speed up`` work only on threads.
    - Connection faults other than ``cut`` and ``disconnect`` need a tap. A thread gets one only if such a fault is
      scheduled for it, so threads have no buttons for them. The lab's workers reconnect after losing a connection.
    - ``swallow_confirm`` needs your own command, because the lab's workers don't publish.

    Attributes:
        what: The kind of fault, such as ``"crash"``, ``"stop"``, ``"pause"``, ``"resume"``, ``"slow down"`` or
            ``"cut"``, which apply to a worker, or ``"join"`` or ``"restart broker"``, which don't. The manual lists all
            of them under "Faults". Another name for a fault, such as ``"kill"``, is replaced by its main
            name.
        worker: The name of the worker.
        after: When the fault happens, in seconds after the first task.
        seconds: How long the fault ``"fail"`` lasts. The default is 3. Other faults have no length.

    Example:
        >>> print(Fault("crash", "worker-1", after=1.5))
        worker-1 is killed after 1.5 s
        >>> print(Fault("fail", after=1, seconds=3))
        every task fails for 3 s after 1 s
    """

    what: str
    worker: str | None = None
    after: float = 1.0
    seconds: float | None = field(default=None, kw_only=True)

    def __post_init__(self) -> None:
        if (kind := find_fault(self.what)) is not None:
            object.__setattr__(self, "what", kind.name)
        if self.what == FAIL and self.seconds is None:
            object.__setattr__(self, "seconds", DEFAULT_FAIL_SECONDS)

    @property
    def kind(self) -> FaultKind:
        """What is known about this kind of fault. Raises ``UsageError`` if there is no such kind."""
        return fault_named(self.what)

    def hits(self, strategy: int | None) -> bool:
        """Return True if the fault is meant for the strategy at this position, from 1. None stands for all of them."""
        return True

    def problem(self) -> str:
        """Return advice on how to fix the fault if it is invalid, or an empty string if it is valid."""
        if find_fault(self.what) is None:
            return f"Use one of these: {', '.join(FAULTS)}."
        if self.kind.needs_worker and not (self.worker and isinstance(self.worker, str)):
            return f"Name the worker that the fault {self.what!r} applies to."
        if not checks.is_number(self.after) or not 0 <= self.after <= MAX_AFTER:
            return f"Schedule the fault between 0 and {MAX_AFTER:g} seconds after the first task."
        if self.what != FAIL:
            return (
                ""
                if self.seconds is None
                else f"Leave out seconds, because only the fault {FAIL!r} has a length."
            )
        if self.worker is not None:
            return f"Leave out the worker, because the fault {FAIL!r} hits all of them."
        if self.seconds is None or not checks.is_number(self.seconds) or self.seconds <= 0:
            return "Make the fault last for more than 0 seconds."
        return ""

    def faster(self, speed_up: float) -> Self:
        """Return the fault with its times divided by ``speed_up``."""
        seconds = None if self.seconds is None else self.seconds / speed_up
        return replace(self, after=self.after / speed_up, seconds=seconds)

    def __repr__(self) -> str:
        values = {name: value for name, value in vars(self).items() if name != "seconds" or value is not None}
        arguments = ", ".join(f"{name}={value!r}" for name, value in values.items())
        return f"{type(self).__name__}({arguments})"

    def __str__(self) -> str:
        kind = find_fault(self.what)
        phrase = f"{self.what}: {self.worker}" if kind is None else kind.present.format(worker=self.worker)
        if self.seconds is not None:
            phrase += f" for {self.seconds:g} s"
        return f"{phrase} after {self.after:g} s"


@dataclass(frozen=True, repr=False)
class ScheduledFault(Fault):
    """A ``Fault`` that can be limited to one strategy, or left for you to end with a button.

    In either case, the strategies run one after another.

    Attributes:
        what: The kind of fault. See ``Fault``.
        worker: The name of the affected worker, if the fault needs one.
        after: When to inject the fault, in seconds after the first task.
        seconds: How long the fault ``"fail"`` lasts.
        which: The position of the affected strategy, starting at 1, or None for all strategies.
    """

    which: int | None = None

    def hits(self, strategy: int | None) -> bool:
        """Return True if the fault is meant for the strategy at this position, from 1. None stands for all of them."""
        return self.which in (None, strategy)

    def plain(self) -> Fault:
        """Return the equivalent ``Fault``, without ``which``."""
        return Fault(self.what, self.worker, self.after, seconds=self.seconds)


def never_ends(fault: Fault, faults: Sequence[Fault]) -> bool:
    """Return True if this fault makes a worker hold its tasks, and none of the ``faults`` ends that later."""
    return fault.what in ENDED_BY and not any(
        other.what in ENDED_BY[fault.what] and other.worker == fault.worker and other.after > fault.after
        for other in faults
    )


def fault_obstacle(faults: Sequence[Fault]) -> str:
    """Return why these faults keep the strategies from racing, or "" if they don't."""
    if not all(fault.hits(None) for fault in faults):
        return "a fault is scheduled for only one strategy"
    if any(never_ends(fault, faults) for fault in faults):
        return "a worker is scheduled to pause until you resume it"
    return ""


def checked_schedule(
    faults: Sequence[Fault], teams: Sequence[tuple[str, Sequence[str]]], speed_up: float
) -> tuple[Fault, ...]:
    """Return the faults in the order they happen. "worker-2" also means the second worker if it has another name."""
    for fault in faults:
        if isinstance(fault, ScheduledFault):
            if fault.which not in (None, *range(1, len(teams) + 1)):
                what = f"A fault is scheduled for strategy {fault.which}, which doesn't exist."
                raise UsageError(what, field="faults")
        elif never_ends(fault, faults):
            stuck = "pause and never resume" if fault.what == "pause" else "lose its network for good"
            endings = listed([f'"{name}"' for name in ENDED_BY[fault.what]], "or")
            raise UsageError(
                f"{fault.worker} would {stuck}, so the tasks it holds would never finish.",
                do=f"Schedule a later {endings} for {fault.worker}.",
                field="faults",
            )
    ordered = sorted(faults, key=lambda fault: fault.after)
    for position, (label, names) in enumerate(teams, 1):
        _check_workers([fault for fault in ordered if fault.hits(position)], label, names)
    return tuple(fault.faster(speed_up) for fault in ordered)


def _check_workers(ordered: Sequence[Fault], label: str, names: Sequence[str]) -> None:
    """Raise UsageError if a fault is for a worker that this strategy won't have by then."""
    joined = 0
    for fault in ordered:
        joined += fault.what == JOIN
        numbered = [f"worker-{number}" for number in range(1, len(names) + joined + 1)]
        if fault.kind.needs_worker and fault.worker not in (*names, *numbered):
            raise UsageError(
                f"A fault is scheduled for {fault.worker}, but {label!r} has no such worker.",
                do=f"Use {some(names)}." if len(names) == 1 else f"Its workers are {some(names)}.",
                field="faults",
            )


def _lost_connection(run: Run, worker: str | None, since: float) -> bool:
    disconnects = run.ledger.events({Kind.DISCONNECTED})
    return any(event.worker == worker and event.time >= since - SAME_MOMENT for event in disconnects)


def faults_that_hit(faults: Iterable[Fault], run: Run) -> list[dict[str, Any]]:
    """Return the faults that really hit the run, in the order they happened, for ``run.about["faults"]``."""
    # A broker takes seconds to go down, so its faults are timed and confirmed by the ledger.
    start = run.ledger.first_task_time() or 0.0
    outages = [max(0.0, went_down - start) for went_down, _ in run.ledger.downtimes()]
    if run.counts.done == run.counts.total:
        outages = [seconds for seconds in outages if seconds < run.makespan]
    confirmed = []
    for fault in faults:
        if fault.what == DROP_ACK and not _lost_connection(run, fault.worker, start + fault.after):
            continue  # no ack came that could have been dropped
        if fault.kind.target != "broker":
            confirmed.append(fault)
        elif outages:
            confirmed.append(Fault(fault.what, after=round(outages.pop(0), 1)))
    return [_about(fault) for fault in sorted(confirmed, key=lambda fault: fault.after)]


def _about(fault: Fault) -> dict[str, Any]:
    about = {"what": fault.what, "worker": fault.worker, "after": fault.after, "text": str(fault)}
    if fault.seconds is not None:
        about["seconds"] = fault.seconds
    return about
