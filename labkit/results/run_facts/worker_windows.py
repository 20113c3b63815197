"""Find out what each worker of a run could hold, and check that against what it did hold."""

from collections import Counter, defaultdict
from collections.abc import Collection
from dataclasses import dataclass, field
from math import inf
from typing import NamedTuple

from labkit.ledger import Kind
from labkit.ledger.limits import Limits
from labkit.ledger.roster import MAX_CHANGES
from labkit.ledger.windows import OWN_KINDS, Window, history_of, window_of
from labkit.results.run_facts.facts import RunFacts

DELIVERIES = (Kind.DELIVERED, Kind.REDELIVERED)
RELEASES = (
    Kind.ACKNOWLEDGED,
    Kind.REQUEUED,
    Kind.REJECTED,
    Kind.DEAD_LETTERED,
    Kind.DELAYED,
    Kind.DUE,
    Kind.HANDED_OVER,
)


@dataclass
class Holdings:
    """A worker's unacknowledged messages.

    Attributes:
        held: Those on its last connection, by task ID.
        count: How many these are.
        peak: The most that it held at once.
        last_change: When it last received or answered a message, in the ledger's time.
    """

    held: Counter[str | None] = field(default_factory=Counter)
    count: int = 0
    peak: int = 0
    last_change: float = -inf


class RunWindow(NamedTuple):
    """A worker's ``widest`` window while RabbitMQ was delivering tasks, and whether that was its only one."""

    widest: Window = Window()
    is_steady: bool = False

    @property
    def steady(self) -> Window:
        """The window if it never changed, and otherwise an uncertain one."""
        return self.widest if self.is_steady else Window()


def holdings_of(facts: RunFacts) -> defaultdict[str, Holdings]:
    """Return each worker's unacknowledged messages, by name."""
    holdings: defaultdict[str, Holdings] = defaultdict(Holdings)
    for event in facts.ledger.events({Kind.CONNECTED, *DELIVERIES, *RELEASES}):
        own = holdings[event.worker or ""]
        if event.kind is Kind.CONNECTED:
            own.held.clear()
            own.count = 0
        elif event.kind in DELIVERIES:
            own.held[event.task_id] += 1
            own.count += 1
            own.peak = max(own.peak, own.count)
        elif own.held[event.task_id]:
            own.held[event.task_id] -= 1
            own.count -= 1
        own.last_change = event.time
    return holdings


def _delivery_times(facts: RunFacts) -> list[float]:
    # Limits are recorded in microseconds.
    return [round(event.time, 6) for event in facts.ledger.events(DELIVERIES)]


def limits_of(facts: RunFacts, worker: str) -> list[Limits]:
    """Return the limits of the workers with this name, oldest first, up to the lab's cleanup."""
    cleanup = facts.ledger.cleanup
    end = inf if cleanup is None else cleanup.time
    setups = facts.ledger.routing.roster.named(worker)
    return [limits for setup in setups for limits in history_of(setup) if limits.time <= end]


def has_recorded_limits(facts: RunFacts, worker: str) -> bool:
    """Return True if a tap has recorded each of the worker's limits."""
    return any(setup.limits for setup in facts.ledger.routing.roster.named(worker))


def _is_reliable(facts: RunFacts, worker: str) -> bool:
    """Return False if the record of a worker's limits is incomplete, or if its deliveries don't bear it out."""
    setups = facts.ledger.routing.roster.named(worker)
    if not all(0 < len(history_of(setup)) < MAX_CHANGES for setup in setups):
        return False
    if all(setup.kind in OWN_KINDS for setup in setups):
        return True
    queues = facts.ledger.routing.queues
    capacities = [
        window_of(limits, queues).capacity for limits in limits_of(facts, worker) if limits.consumers
    ]
    widest = max((capacity or inf for capacity in capacities), default=inf)
    peak = facts.once(holdings_of)[worker].peak
    # Without a tap's record, only one of a program's counts is known, which needn't be the one that applied.
    record = facts.records[worker]
    if (record.foreign or record.probed) and not has_recorded_limits(facts, worker):
        return widest in (peak, inf)
    return peak <= widest


def run_window(facts: RunFacts, worker: str) -> RunWindow:
    """Return what a worker could hold from the run's first delivery until its last."""
    history = [limits for limits in limits_of(facts, worker) if limits.consumers]
    if history and facts.records[worker].auto_ack and not has_recorded_limits(facts, worker):
        return RunWindow(Window(inf, 1), is_steady=True)
    if not history or not facts.once(_is_reliable, worker):
        return RunWindow()
    times = facts.once(_delivery_times) or [inf]
    before = [limits for limits in history if limits.time <= times[0]]
    during = [limits for limits in history if times[0] < limits.time <= times[-1]]
    in_force = [*before[-1:], *during] or history[-1:]
    windows = [window_of(limits, facts.ledger.routing.queues) for limits in in_force]
    if any(window.capacity is None for window in windows):
        return RunWindow()
    widest = max(windows, key=lambda window: window.capacity or 0)
    return RunWindow(widest, is_steady=all(window == widest for window in windows))


def final_window(facts: RunFacts, worker: str, queue: str | None = None) -> Window:
    """Return what a worker could hold at the end of the run, from all of its queues or from one."""
    history = limits_of(facts, worker)
    if not history or facts.records[worker].auto_ack or not facts.once(_is_reliable, worker):
        return Window()
    return window_of(history[-1], facts.ledger.routing.queues, queue)


def is_full(facts: RunFacts, worker: str, held: Counter[str | None], queues: Collection[str | None]) -> bool:
    """Return True if a worker that ``held`` so many messages from each queue had no room for any from ``queues``."""
    if 0 < final_window(facts, worker).limit <= held.total():
        return True
    consumed = {consumer.queue for limits in limits_of(facts, worker)[-1:] for consumer in limits.consumers}
    relevant = [queue for queue in consumed if queue in queues or None in queues]
    return bool(relevant) and all(
        0 < final_window(facts, worker, queue).limit <= held[queue] for queue in relevant
    )
