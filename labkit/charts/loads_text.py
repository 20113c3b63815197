"""Say in words what the broker counted for every worker."""

from __future__ import annotations

from labkit.charts.chart_input import ChartInput, value_range
from labkit.ledger import Kind
from labkit.loads import Load, Reconciliation, total
from labkit.words import called, listed, plural, some

MOST_NAMED = 4  # workers that a sentence names one by one


def loads_of(run: ChartInput) -> list[Load]:
    """Return the final loads in the order of the workers."""
    return [run.loads.final[name] for name in run.in_order(run.loads.final)]


def is_unknown(run: ChartInput, load: Load) -> bool:
    """Return True if the broker never reported this worker's totals, and the queue's own don't prove them zero."""
    queues = run.loads.total
    accounted_for = queues is not None and 0 < queues.delivered == total(run.loads.final.values()).delivered
    return load.late and not accounted_for


def is_gone(run: ChartInput, load: Load) -> bool:
    """Return True if this worker disconnected and, according to the last sample, did not come back."""
    last_loads = run.loads.samples[-1].loads if run.loads.samples else ()
    return load.stale and not any(last.worker == load.worker and not last.stale for last in last_loads)


def _unknown(run: ChartInput) -> list[str]:
    return [called(load.worker) for load in loads_of(run) if is_unknown(run, load)]


def title(run: ChartInput) -> str:
    """Return how many tasks each worker got."""
    if unknown := _unknown(run):
        return f"RabbitMQ reported no totals for {some(unknown, MOST_NAMED)}"
    rows = loads_of(run)
    if not rows:
        return "no counts"
    counts = [load.delivered for load in rows]
    redelivered = any(load.redelivered for load in rows)
    noun = ("delivery", "deliveries") if redelivered else ("task", None)
    workers = plural(len(rows), "worker")
    if not any(counts):
        return f"{workers}, nothing delivered"
    if len(rows) == 1:
        return f"1 worker, {plural(counts[0], *noun)}"
    if min(counts) == max(counts):
        return f"{workers}, {plural(counts[0], *noun)} each"
    if len(rows) <= 3:
        names = [called(load.worker) for load in rows]
        names[1:] = [f"{name} got" if name[-1].isdigit() else name for name in names[1:]]  # not "worker-2 3"
        first = plural(counts[0], *noun) if counts[0] else f"no {noun[0]}"
        others = [
            f"{name} {count:,}" if count else f"{name} none"
            for name, count in zip(names, counts, strict=True)
        ]
        return ", ".join([f"{names[0]} got {first}", *others[1:]])
    busy = [load for load in rows if load.delivered]
    if len(busy) == 1:
        return f"{called(busy[0].worker)} got all {plural(busy[0].delivered, *noun)}, the others none"
    return f"{workers}, {min(counts):,} to {max(counts):,} {noun[1] or 'tasks'} each"


def sentence(run: ChartInput) -> str:
    """Return what was delivered to whom, what is unacknowledged, and whether the ledger agrees."""
    rows = [load for load in loads_of(run) if not is_unknown(run, load)]
    if not rows:
        return f"The broker gave no counts. {run.loads.problem}".rstrip()
    names, counts = [called(load.worker) for load in rows], [load.delivered for load in rows]
    if len(rows) > MOST_NAMED or (len(rows) > 1 and len(set(counts)) == 1):
        whom = listed(names) if len(rows) <= MOST_NAMED else f"{len(rows)} workers"
        text = f"The broker delivered {value_range(counts)} to each of {whom}"
    else:
        text = f"The broker delivered {listed([f'{load.delivered:,} to {called(load.worker)}' for load in rows])}"
    if held := [load for load in rows if load.unacknowledged]:
        parts = [f"{called(load.worker)} holds {load.unacknowledged:,}" for load in held]
        text += f"; {some(parts, MOST_NAMED)} unacknowledged"
    if gone := [called(load.worker) for load in rows if is_gone(run, load)]:
        text += f"; gone before the end: {some(gone, MOST_NAMED)}"
    if unknown := _unknown(run):
        text += f"; no data for {some(unknown, MOST_NAMED)}"
    found = _reconciliation(run)
    return f"{text}. {found.sentence}" if found else f"{text}."


def _reconciliation(run: ChartInput) -> Reconciliation | None:
    """Return the comparison with the ledger; None if no delivery is in it."""
    if not any(True for _ in run.ledger.events({Kind.DELIVERED, Kind.REDELIVERED})):
        return None
    return run.loads.reconcile(run.ledger)


def counted_by(run: ChartInput) -> str:
    """Return what the bars count, and whether the ledger agrees."""
    found = _reconciliation(run)
    if found is None:
        return "messages, as the broker counted"
    return f"counted by the broker; the ledger {'agrees' if found.agrees else 'differs'}"
