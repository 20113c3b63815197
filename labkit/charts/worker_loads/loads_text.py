"""Say in words what the broker counted for every worker."""

from labkit.base.words import MAX_NAMED, called, listed, plural, some
from labkit.charts.drawing.chart_input import ChartInput, value_range
from labkit.loads import Load, Reconciliation, total
from labkit.loads.series import LoadSeries

MAX_IN_TITLE = 3  # workers that a title names one by one
DISCONNECT = "a disconnect"


def loads_of(run: ChartInput) -> list[Load]:
    """Return the final loads in the order of the workers."""
    return [run.loads.final[name] for name in run.in_order(run.loads.final)]


def is_unknown(run: ChartInput, load: Load) -> bool:
    """Return True if the broker never reported this worker's totals, and the queue's own don't prove them zero."""
    if not load.late:
        return False
    if load.at_least:
        return True
    queues = run.loads.total
    return queues is None or not 0 < queues.delivered == total(run.loads.final.values()).delivered


def interruption(run: ChartInput) -> str:
    """Return what may have left the API's counters incomplete, such as "a broker restart", or "".

    RabbitMQ counts by channel, so whatever a channel did after its last report vanishes with it.
    """
    if run.facts.outages:
        return "a broker restart"
    loads = run.loads.final.values()
    # Without the lab's record, a reconnect still shows as a closed channel of a worker that is there.
    is_back = any(load.stale and not run.loads.is_gone(load) for load in loads)
    # A scaler's new workers take over the names of those that have left.
    if run.facts.reconnected or (is_back and run.facts.scaling is None):
        return "a reconnect"
    behind = [load for load in loads if not load.late and _is_behind(run, load)]
    if any(load.stale for load in behind):
        return DISCONNECT if run.facts.scaling is None else "workers left"
    if behind and (not run.loads.settled or any(load.at_least for load in behind)):
        return "a delay in the broker's statistics"
    return ""


def _is_behind(run: ChartInput, load: Load) -> bool:
    """Return True if the API has counted less for this worker than it did, or may have."""
    if load.at_least:
        return True
    record = run.facts.records.get(load.worker)
    if record is not None:
        return load.delivered < record.delivered or load.acknowledged < record.acknowledged
    queues = run.loads.total
    return load.stale and (queues is None or not queues.agrees(total(run.loads.final.values())))


def is_lower_bound(run: ChartInput, load: Load) -> bool:
    """Return True if this worker's totals may be too low. Not all of those are marked, as in a watch."""
    return load.at_least or (_is_behind(run, load) and bool(interruption(run)))


def incomplete_counters(run: ChartInput) -> str:
    """Return that the API's counters are incomplete, without a final period; "" if they aren't."""
    cause = interruption(run)
    if cause and any(_is_behind(run, load) for load in run.loads.final.values()):
        return f"The API's counters are incomplete after {cause}"
    return ""


def count_prefix(run: ChartInput, load: Load) -> str:
    """Return the sign to put before this worker's totals if they may be too low, or ""."""
    return "≥" if is_lower_bound(run, load) else ""


def _unknown(run: ChartInput) -> list[str]:
    return [called(load.worker) for load in loads_of(run) if is_unknown(run, load)]


def title(run: ChartInput) -> str:
    """Return how many tasks each worker received."""
    if incomplete := incomplete_counters(run):
        return incomplete
    if unknown := _unknown(run):
        return f"RabbitMQ reported no totals for {some(unknown, MAX_NAMED)}"
    rows = loads_of(run)
    if not rows:
        return "RabbitMQ reported no totals"
    counts = [load.delivered for load in rows]
    noun = ("delivery", "deliveries") if any(load.redelivered for load in rows) else ("task", "tasks")
    busy = [load for load in rows if load.delivered]
    if not busy:
        return (
            f"{called(rows[0].worker) if len(rows) == 1 else plural(len(rows), 'worker')} received no tasks"
        )
    if len(rows) == 1:
        return f"{called(rows[0].worker)} received {plural(counts[0], *noun)}"
    if min(counts) == max(counts):
        return f"{len(rows):,} workers received {plural(counts[0], *noun)} each"
    if len(busy) == 1:
        share = f"the only {noun[0]}" if max(counts) == 1 else f"all {plural(max(counts), *noun)}"
        idle = [called(load.worker) for load in rows if not load.delivered]
        others = listed(idle) if len(idle) < MAX_IN_TITLE else "the others"
        return f"{called(busy[0].worker)} received {share}, while {others} received none"
    if len(rows) <= MAX_IN_TITLE:
        first, *rest = [*busy, *(load for load in rows if not load.delivered)]
        clauses = [f"{called(first.worker)} received {plural(first.delivered, *noun)}"]
        clauses += [f"{called(load.worker)} received {_or_none(load.delivered)}" for load in rest]
        return listed(clauses)
    busiest = [called(load.worker) for load in rows if load.delivered == max(counts)]
    if len(busiest) == 1:
        return f"{busiest[0]} received the most {noun[1]}: {max(counts):,} of {sum(counts):,}"
    return f"{len(busiest):,} of {len(rows):,} workers received the most {noun[1]}: {max(counts):,} each"


def _or_none(count: int) -> str:
    return f"{count:,}" if count else "none"


def sentence(run: ChartInput) -> str:
    """Return what was delivered to whom, what is unacknowledged, and whether the ledger agrees."""
    rows = [load for load in loads_of(run) if not is_unknown(run, load)]
    if not rows:
        return f"The broker reported no counts. {run.loads.problem}".rstrip()
    sentences = [f"The broker delivered {_deliveries(run, rows)}."]
    if held := [load for load in rows if load.unacknowledged]:
        first, *rest = held
        clauses = [
            f"{called(first.worker)} still held {plural(first.unacknowledged, 'unacknowledged message')}"
        ]
        clauses += [f"{called(load.worker)} held {load.unacknowledged:,}" for load in rest[: MAX_NAMED - 1]]
        if others := rest[MAX_NAMED - 1 :]:
            clauses.append(f"{plural(len(others), 'other worker')} held {total(others).unacknowledged:,}")
        sentences.append(f"At the end, {listed(clauses)}.")
    gone = [load.worker for load in rows if run.loads.is_gone(load)]
    records = run.facts.records
    connected = [
        name
        for name in gone
        if name in records and records[name].probed and records[name].state == "connected"
    ]
    left = [called(name) for name in gone if name not in connected]
    if left and run.facts.scaling is None:
        sentences.append(f"{some(left, MAX_NAMED)} disconnected before the run ended.")
    if connected:
        sentences.append(f"{some(list(map(called, connected)), MAX_NAMED)} had no open channel at the end.")
    if unknown := _unknown(run):
        sentences.append(f"There are no totals for {some(unknown, MAX_NAMED)}.")
    if reconciliation := _reconciliation(run):
        sentences.append(reconciliation.sentence)
    return " ".join(sentences)


def _deliveries(run: ChartInput, rows: list[Load]) -> str:
    """Return a phrase such as "5 messages to Ada and 3 to Ben"."""
    counts = [load.delivered for load in rows]
    names = [called(load.worker) for load in rows]
    if any(is_lower_bound(run, load) for load in rows):
        if len(rows) <= MAX_NAMED:
            return listed([f"{_amount(run, load)} to {called(load.worker)}" for load in rows])
        return f"{_lower_bound(sum(counts))} to {len(rows):,} workers"
    if not any(counts):
        return "no messages"
    if len(rows) > MAX_NAMED:
        amount = plural(counts[0], "message") if len(set(counts)) == 1 else f"{value_range(counts)} messages"
        return f"{amount} to each of {len(rows):,} workers"
    if len(rows) > 1 and len(set(counts)) == 1:
        return f"{plural(counts[0], 'message')} each to {listed(names)}"
    amounts = [plural(counts[0], "message") if counts[0] else "no messages", *map(_or_none, counts[1:])]
    return listed([f"{amount} to {name}" for amount, name in zip(amounts, names, strict=True)])


def _amount(run: ChartInput, load: Load) -> str:
    if is_lower_bound(run, load):
        return _lower_bound(load.delivered)
    return plural(load.delivered, "message") if load.delivered else "no messages"


def _lower_bound(messages: int) -> str:
    return f"at least {plural(messages, 'message')}" if messages else "an unknown number of messages"


def _reconciliation(run: ChartInput) -> Reconciliation | None:
    """Return the comparison with the ledger; None if no delivery is in it."""
    if not any(record.delivered for record in run.facts.records.values()):
        return None
    return run.loads.reconcile(run.ledger)


def counted_by(run: ChartInput) -> str:
    """Return what the bars count, and whether the ledger agrees."""
    found = _reconciliation(run)
    if found is None:
        return "Messages, as counted by the broker"
    return f"Broker counts {'match' if found.agrees else 'differ from'} the lab's record"


def row_totals(run: ChartInput, series: LoadSeries) -> dict[str, list[str]]:
    """Return each worker's totals as lines of text. If tasks moved after a disconnect, the lines add up."""
    known = [load for load in loads_of(run) if not is_unknown(run, load)]
    handover = None if interruption(run) else series.handover
    totals = {}
    for load in known:
        lines = [f"{count_prefix(run, load)}{load.delivered:,} delivered"]
        if handover and load.worker in handover.requeued:
            lines += [
                f"\N{MINUS SIGN} {load.acknowledged:,} acked",
                f"= {handover.requeued[load.worker]:,} requeued",
            ]
        elif handover and load.redelivered:
            new = load.delivered - load.redelivered
            lines = [f"{new:,} new", f"+ {load.redelivered:,} redelivered", f"= {lines[0]}"]
        totals[load.worker] = lines
    return totals
