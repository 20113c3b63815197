"""Compare the broker's counts with the ledger: do they agree, and if not, by how much and why?"""

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace

from labkit.base.words import listed, plural
from labkit.ledger import Kind, Ledger
from labkit.loads.load import COUNTED, Load, total

MOST_DIFFERENCES = 3  # that the sentence names
_NOUNS = {
    "delivered": ("delivery", "deliveries"),
    "acknowledged": ("acknowledgement", "acknowledgements"),
    "redelivered": ("redelivery", "redeliveries"),
}


@dataclass(frozen=True)
class Difference:
    """A count of a worker that differs between broker and ledger, and the reason."""

    worker: str
    what: str
    broker: int
    ledger: int
    why: str


@dataclass(frozen=True)
class Reconciliation:
    """The result of checking the broker's counts against the lab's record.

    Attributes:
        agrees: True if all counts match.
        sentence: The result in words, including the likely reasons for differences.
        rows: The counts that differ. Each row has the ``worker``, ``what`` was counted, the ``broker`` and ``ledger``
            values, and ``why`` they differ.
    """

    agrees: bool
    sentence: str
    rows: tuple[Difference, ...] = ()


def expected_loads(ledger: Ledger) -> dict[str, Load]:
    """Return what the broker should have counted for each worker, according to the ledger."""
    # The lab's own workers also acknowledge what they move to a retry queue, but record it only as delayed.
    retried = Counter(event.worker for event in ledger.events({Kind.DELAYED}))
    expected = {}
    for name, worker in ledger.worker_records().items():
        if worker.connections or worker.delivered:
            expected[name] = Load.of(name, worker)
            if not (worker.is_process or worker.auto_ack):
                expected[name] = replace(expected[name], acknowledged=worker.acknowledged + retried[name])
    return expected


def certain_deliveries(ledger: Ledger) -> dict[str, int]:
    """Return by worker the deliveries that the broker will show, sooner or later.

    They are those of the lab's workers that have stayed connected. Nothing is certain once a node has gone down.
    """
    if any(ledger.events({Kind.BROKER_DOWN})):
        return {}
    certain = {}
    for name, worker in ledger.worker_records().items():
        stayed_connected = worker.state == "connected" and worker.connections == 1
        if worker.delivered and stayed_connected and not (worker.foreign or worker.probed):
            certain[name] = worker.delivered
    return certain


def reconcile(
    final: Mapping[str, Load],
    expected: Mapping[str, Load],
    queues: Load | None,
    settled: bool,
    *,
    reconnected: Collection[str] = (),
) -> Reconciliation:
    """Check the broker's counts against the expected ones. For a run, ``Loads.reconcile`` is more convenient.

    Args:
        final: The broker's final counts, by worker.
        expected: The counts according to the lab's record, as ``expected_loads`` returns them.
        queues: The queues' own totals, or None if they are unknown.
        settled: True if the broker's counts had stopped changing.
        reconnected: The workers that had more than one connection, for example because the broker restarted.
    """
    rows = []
    for name, ledger_load in expected.items():
        broker_load = final.get(name)
        if broker_load is None or broker_load.late:
            if ledger_load.delivered or ledger_load.acknowledged:
                never = "the broker never reported this worker"
                rows.append(Difference(name, "delivered", 0, ledger_load.delivered, never))
            continue
        for what in COUNTED:
            counted, recorded = getattr(broker_load, what), getattr(ledger_load, what)
            if counted != recorded:
                why = _reason(broker_load, what, counted > recorded, settled, name in reconnected)
                rows.append(Difference(name, what, counted, recorded, why))
    every = total(expected.values())
    if not rows:
        unknown_consumers = [load for name, load in final.items() if name not in expected and load.delivered]
        return Reconciliation(True, _agreement(every, unknown_consumers))
    sentence = _disagreement(rows)
    if queues is not None and queues.agrees(every):
        sentence += " The queues' own totals, which count all workers together, do match."
    return Reconciliation(False, sentence, tuple(rows))


def _reason(load: Load, what: str, more: bool, settled: bool, reconnected: bool) -> str:
    """Return why the broker counted more, or less, than the ledger."""
    if more and (what == "acknowledged" or not (load.stale or reconnected)):
        return "the cause is unknown"
    if more:
        return "the worker disconnected before reading all of its deliveries"
    if what == "acknowledged" and load.automatic:
        return "auto-ack deliveries aren't counted as acknowledgements"
    if load.stale or reconnected:
        return "its channel closed before the broker's last update"
    return "the broker's statistics never caught up" if settled else "the broker's statistics are lagging"


def _disagreement(rows: list[Difference]) -> str:
    amounts: dict[str, list[str]] = {}  # by worker and reason
    for row in rows[:MOST_DIFFERENCES]:
        word = "fewer" if row.broker < row.ledger else "more"
        nouns = (f"{word} {noun}" for noun in _NOUNS[row.what])
        amounts.setdefault(f"{row.worker} ({row.why})", []).append(
            plural(abs(row.broker - row.ledger), *nouns)
        )
    parts = [f"{listed(differences)} for {whom}" for whom, differences in amounts.items()]
    sentence = f"Compared with the lab's record, the broker counted {listed(parts)}."
    if (hidden := len(rows) - MOST_DIFFERENCES) > 0:
        sentence += f" There {'is' if hidden == 1 else 'are'} {plural(hidden, 'more difference')}."
    return sentence


def _agreement(every: Load, unknown_consumers: list[Load]) -> str:
    if not every.delivered and not unknown_consumers:
        return "The broker's counts match the lab's record: nothing was delivered."
    parts = [plural(every.delivered, *_NOUNS["delivered"])]
    if every.delivered and every.automatic == every.delivered:
        parts = [f"{parts[0]} with auto-ack"]
    else:
        parts.append(plural(every.acknowledged, *_NOUNS["acknowledged"]))
        if every.automatic:
            parts.append(plural(every.automatic, "automatic acknowledgement"))
    if every.redelivered:
        parts.append(plural(every.redelivered, *_NOUNS["redelivered"]))
    sentence = f"The broker's counts match the lab's record: {listed(parts)}."
    if unknown_consumers:
        others = listed(
            [f"{plural(load.delivered, 'message')} to {load.worker}" for load in unknown_consumers]
        )
        sentence += f" The broker also delivered {others}, which the lab didn't observe."
    return sentence
