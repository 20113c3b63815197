"""List the faults that really hit a run."""

import math
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from labkit.base.words import called, duration
from labkit.faults import JOIN, find_fault
from labkit.ledger import Kind, Ledger
from labkit.ledger.connections import LIFECYCLE, connection_times
from labkit.ledger.lab_actions import Action
from labkit.results.phrases import one_line
from labkit.results.run_facts.about_values import as_list, as_mapping, as_positive, as_text, as_time
from labkit.results.run_facts.scaling import Scaling

OUTAGE = "outage"  # the broker went down, in whatever way
DISCONNECTION = "disconnection"  # all workers lost their connections, and the lab didn't cause it
OWN_CRASH = "own crash"  # a worker died without being killed; the fault "crash" is a kill
SAME_MOMENT = 0.5  # seconds by which the same fault may differ between runs


class FaultRecord(NamedTuple):
    """A fault that really happened, ``after`` seconds into a run. Only the fault "fail" lasts for ``seconds``."""

    what: str
    worker: str
    after: float
    seconds: float = 0.0

    @property
    def kind(self) -> str:
        """The fault's usual name, with one word for every way in which a worker can die or the broker go down."""
        if self.what == OWN_CRASH:
            return "crash"
        kind = find_fault(self.what)
        if kind is None:
            return self.what
        return OUTAGE if kind.target == "broker" else kind.name

    @property
    def event(self) -> str:
        """What happened, as a clause: "worker-1 was killed"."""
        kind = find_fault(self.what)
        worker = called(self.worker) or "a worker"
        if kind is None:
            events = {
                OWN_CRASH: f"{worker} crashed",
                OUTAGE: "the broker went down",
                DISCONNECTION: "every worker lost its connection to the broker",
            }
            return events.get(self.what, "a fault happened")
        return kind.past.format(worker=worker)

    def timed_event(self, speed_up: float) -> str:
        """Return what happened and when, in the workload's own time: "worker-1 was killed after 3.0 s"."""
        start = duration(self.after * speed_up)
        if self.seconds:
            return f"every attempt failed from {start} to {duration((self.after + self.seconds) * speed_up)}"
        return f"{self.event} after {start}"

    def matches(self, other: FaultRecord) -> bool:
        """Return True if the other fault is the same one in another run."""
        # A new worker's name depends on the size of the team.
        same_worker = self.worker == other.worker or self.kind == "join"
        # How soon a worker notices that its connection is gone depends on its current task.
        same_moment = abs(self.after - other.after) <= SAME_MOMENT or self.kind == DISCONNECTION
        return self.kind == other.kind and same_worker and same_moment


def as_faults(value: object) -> tuple[FaultRecord, ...]:
    """Return the faults that ``run.about`` lists. One whose time is damaged gets infinity."""
    return tuple(
        FaultRecord(
            str(fault.get("what")),
            as_text(fault.get("worker")),
            as_time(fault.get("after")),
            as_positive(fault.get("seconds")),
        )
        for fault in map(as_mapping, as_list(value))
    )


def faults_of(
    ledger: Ledger, injected: Iterable[FaultRecord], scaling: Scaling | None, *, compared: bool
) -> list[FaultRecord]:
    """Return the faults that were injected, and the crashes and outages that only the events show, in order."""
    faults = [fault for fault in injected if fault.after < math.inf]
    kinds = {fault.kind for fault in faults}
    begin = ledger.first_task_time() or 0.0
    if "crash" not in kinds:
        records = ledger.worker_records()
        kills = {(deed.client, deed.time) for deed in ledger.interventions() if deed.action is Action.KILL}
        for event in ledger.events({Kind.CRASHED}):
            # A scale-down is part of the strategy.
            if scaling is not None and scaling.removed(event.worker or "", event.time):
                continue
            # A foreign worker only disconnects; nobody knows whether it crashed.
            if event.worker and event.time >= begin and not records[event.worker].foreign:
                what = "crash" if (event.worker, event.time) in kills else OWN_CRASH
                faults.append(FaultRecord(what, one_line(event.worker), event.time - begin))
    if OUTAGE not in kinds:
        counts = ledger.counts()
        for down, up in ledger.downtimes():
            was_over = counts.done == counts.total and ledger.makespan() <= down - begin
            if up > begin and not was_over:
                faults.append(FaultRecord(OUTAGE, "", max(0.0, down - begin)))
        # Outside a comparison, a program may cut connections without listing that as a fault.
        if compared and not ledger.downtimes():
            faults += _disconnections(ledger, {fault.worker for fault in faults if fault.kind != JOIN})
    return sorted(faults, key=lambda fault: fault.after)


def _disconnections(ledger: Ledger, targets: set[str]) -> Iterator[FaultRecord]:
    """Yield each time that a worker, which wasn't the target of a fault, and all the others lost their connections.

    A worker may notice only after its current task, so the losses don't have to coincide.
    """
    begin = ledger.first_task_time() or 0.0
    counts = ledger.counts()
    end = begin + ledger.makespan() if counts.done == counts.total else math.inf
    workers = connection_times(ledger.events(LIFECYCLE))
    losses = {
        (disconnect.time, name)
        for name, times in workers.items()
        for disconnect in times.disconnects
        if disconnect.kind is Kind.DISCONNECTED
    }
    for time, worker in sorted(losses):
        endings = {
            (stop, name)
            for name in workers
            for start, stop in workers[name].connected
            if start <= time <= stop
        }
        is_first = (time, worker) in endings and worker not in targets
        if is_first and endings <= losses and begin <= time < end:
            losses -= endings
            yield FaultRecord(DISCONNECTION, "", time - begin)
