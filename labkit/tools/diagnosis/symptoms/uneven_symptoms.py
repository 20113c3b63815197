"""The symptom of uneven load, and the signs that tell a worker with a backlog from a pool that is busy."""

import itertools
import math
from collections.abc import Sequence
from dataclasses import replace

from labkit.base.words import MAX_NAMED, natural, plural, some
from labkit.loads.load import Load
from labkit.loads.loads import Loads
from labkit.loads.ownership import UNLISTED
from labkit.loads.samples import Depth, QueueSample, Sample
from labkit.loads.series import LoadSeries
from labkit.loads.uneven import Surroundings, UnevenLoad, is_numbered, uneven_load
from labkit.tools.diagnosis.measuring.evidence import MIN_BATCH_SIZE, QueueEvidence
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, QueueReading, one_line
from labkit.tools.diagnosis.measuring.windows import (
    SUSTAINED,
    climbs,
    has_drained,
    has_fixed_pace,
    last_window,
    span_text,
    throughout,
)
from labkit.tools.diagnosis.symptoms import causes
from labkit.tools.diagnosis.symptoms.findings import Cause, QueueFinding

Explanation = tuple[str, causes.Causes, bool]  # more facts, the causes, and whether messages certainly waited

MIN_DELAY = 1.0  # seconds that a worker's extra messages must take it, on average, to matter
MIN_STALLED = 5  # messages that arrive one after the other, without any of them being acknowledged
MAX_CONCURRENCY = 100  # long tasks that one worker may well be processing at once
LEVEL_SHARE = 0.7  # of its highest value, above which a load has leveled off

SKEWED_ROUTING = Cause(
    "Routing sends this queue more than its share, for example because one key is far more common than the others.",
    "Count the published messages by routing key, and compare the queues' bindings.",
    "If the queues carry the same kind of task, spread the keys more evenly, or let all workers share one queue.",
)
SLOW_SHARD = Cause(
    "This queue has longer tasks, slower workers or an older backlog, and its siblings' workers can't help out.",
    "Compare the task durations in the workers' logs.",
    "If the queues carry the same kind of task, let all workers share one queue, with a low prefetch count.",
)
SEPARATE_JOBS = Cause(
    "The queues only have similar names, or each gets a copy of every message, so their work can't be shared.",
    "Compare what their workers do.",
    f"{causes.KEEP_UP} if this queue's messages wait too long.",
)


def measure(readings: Sequence[QueueReading], statistics_age: float) -> UnevenLoad | None:
    """Return how uneven the load was, as the load chart measures it, or None without two loads to compare."""
    manual = max(
        (sum(not each.automatic for each in reading.workers.values()) for reading in readings), default=0
    )
    if manual + any(len(reading.siblings) > 1 for reading in readings) < 2:
        return None
    series = LoadSeries(Loads({}, list(map(_sample, readings)), statistics_age=statistics_age))
    load = uneven_load(series, list(map(_surroundings, readings)))
    return load if load.total else None


def in_words(load: UnevenLoad, readings: Sequence[QueueReading]) -> str:
    """Return the measure as a title, with its period if that isn't the whole watch; "" if it would mislead."""
    workers = [worker for reading in readings for worker in reading.workers.values()]
    has_other_queues = any(worker.overall for worker in workers)
    if not load.samples:
        # The chart may well show uneven loads that the measure doesn't blame on this queue.
        if has_other_queues or any(worker.standby for worker in workers):
            return ""
        return f"No uneven load was measured at this queue's workers in the last {span_text(readings)}"
    opening = f"In the last {span_text(readings)}, for" if readings[0].time > MAX_LAG else "For"
    noun = "of this queue's messages" if has_other_queues else "messages"
    return f"{opening} {load.clause(noun)}"


def uneven(evidence: QueueEvidence, statistics_age: float) -> QueueFinding | None:
    """Return a finding if messages collect at one worker while another has nothing to do."""
    unanswered = (counts.delivered - counts.acknowledged for counts in evidence.counts)
    if not evidence.window or max(*evidence.backlogs, *unanswered) < 2:
        return None
    load = measure(evidence.readings, statistics_age)
    if load is None or not _matters(load, evidence):
        return None
    names = tuple(
        name
        for name in load.peaks
        if name in evidence.histories and _delay(name, load, evidence) >= MIN_DELAY
    )
    if not names:
        return None
    explain = _among_queues if load.spans_queues else _among_workers
    facts, possible, is_certain = explain(names, load, evidence)
    peaks = some([f"{load.peaks[name]:,} at {name}" for name in names], MAX_NAMED)
    subject = (
        "this queue's part of the load"
        if any(evidence.workers[name].overall for name in names)
        else "the load"
    )
    return QueueFinding(
        "hoarding",
        in_words(load, evidence.readings),
        f"In that time, {subject} reached {peaks}.{facts}",
        possible,
        names,
        is_certain,
        load.peaks[names[0]],
    )


def as_uneven(backlog: QueueFinding, evidence: QueueEvidence) -> QueueFinding:
    """Return a backlog as uneven load, given that it's at a single active consumer while others have nothing to do.

    The words are the same for each of that worker's queues, so that a report can have them once.
    """
    worker = next(worker for worker in evidence.active if worker.overall)
    name = worker.load.worker
    load = evidence.now.overall_loads[name]
    spare = sorted(evidence.now.spare_workers, key=natural)
    return QueueFinding(
        "hoarding",
        f"The load is uneven: {name} has {plural(load, 'message')} to process, while {some(spare, MAX_NAMED)}"
        f" {'has' if len(spare) == 1 else 'have'} none",
        "That includes the ready messages of the queues that deliver only to this worker.",
        backlog.causes,
        (name,),
        size=load,
        covers=(backlog.problem,),
    )


def is_among_single_active(finding: QueueFinding) -> bool:
    """Return True if the finding is about a worker that is the single active consumer of several queues."""
    return any(map(causes.is_active_everywhere, finding.causes))


def is_among_queues(finding: QueueFinding) -> bool:
    """Return True if the finding is about uneven load among sibling queues."""
    return SEPARATE_JOBS in finding.causes


def _among_queues(names: Sequence[str], load: UnevenLoad, evidence: QueueEvidence) -> Explanation:
    first = {
        each.name: each.published for reading in reversed(evidence.readings) for each in reading.siblings
    }
    received = {each.name: max(0, each.published - first[each.name]) for each in evidence.now.siblings}
    queue = evidence.queue.name if evidence.queue else ""
    facts = " A worker's load includes its share of the ready messages."
    if any(received.values()):
        order = sorted(received, key=lambda name: (name != queue, received[name]))
        counts = some([f"{received[name]:,} to {one_line(name)}" for name in order], MAX_NAMED)
        facts += f" Of the new messages, RabbitMQ routed {counts}."
    is_skewed = received.get(queue, 0) > 2 * min(received.values(), default=0)
    # Ready messages are certainly waiting, whatever the worker's concurrency.
    is_waiting = load.seconds >= SUSTAINED and all(reading.ready for reading in evidence.settled)
    is_certain = is_numbered(queue) and is_skewed and (is_waiting or _keeps_waiting(names[0], load, evidence))
    return facts, causes.best(is_skewed and SKEWED_ROUTING, SLOW_SHARD, SEPARATE_JOBS), is_certain


def _among_workers(names: Sequence[str], load: UnevenLoad, evidence: QueueEvidence) -> Explanation:
    rows = evidence.histories[names[0]]
    limit = rows[-1].load.prefetch
    facts = f" The prefetch count of {names[0]} is {limit:,}." if limit else ""
    if evidence.has_no_limit(rows[-1]):
        facts = f" RabbitMQ reports no prefetch limit for {names[0]}."
    idle = [worker for name, worker in evidence.workers.items() if name in load.samples[-1].idle]
    is_certain = any(_keeps_waiting(name, load, evidence) for name in names[:MAX_NAMED])
    if idle and all(worker.standby and worker.subscribed for worker in idle):
        facts += " Workers with a lower consumer priority only get what doesn't fit in its prefetch window."
        is_certain = False
    elif "Celery" in evidence.clients and any(worker.has_acknowledged for worker in idle):
        facts += (
            " By default, Celery acknowledges a task as it starts, so a worker that holds none may be busy."
        )
        is_certain = False
    fix = "Set the prefetch count to 1, or to the size of a worker's pool or batch if it has one."
    prefetch = Cause(
        "The prefetch count is too high or unlimited, so messages wait at a busy worker, out of the others' reach.",
        "The busy worker's log shows tasks that start long after they were published.",
        causes.with_setting(fix, causes.PREFETCH, evidence),
    )
    held = [row.load.unacknowledged for row in rows]
    half = len(rows) // 2
    # A worker that can't keep up fills its prefetch window, while a pool's load levels off below that.
    is_level = min(held[half:]) >= LEVEL_SHARE * max(held) > 0 and not climbs(held)
    has_room = max(held) < (limit or math.inf) - 1 and rows[-1].load.delivered > rows[half].load.delivered
    is_pool = is_level and has_room and not is_certain
    delayed = causes.holds_delayed(evidence) and causes.delayed(evidence)
    acknowledges = has_drained(rows) or climbs(held[::-1])
    # Acknowledgements that only grow by multiples of the highest load or more come in whole batches.
    totals = {row.load.acknowledged - rows[0].load.acknowledged for row in rows}
    is_batched = len(totals) > 2 and math.gcd(*totals) >= max(MIN_BATCH_SIZE, *held) and has_drained(rows)
    possible = causes.best(
        is_batched and not is_certain and causes.OPEN_BATCH,
        is_pool and (delayed or causes.IN_PROGRESS),
        causes.late_limit(evidence) or prefetch,
        delayed,
        not is_certain and causes.IN_PROGRESS,
        not acknowledges and causes.SKIPPED_ACK,
        not is_certain and has_drained(rows) and causes.OPEN_BATCH,
    )
    return facts, possible, is_certain


def _matters(load: UnevenLoad, evidence: QueueEvidence) -> bool:
    """Return True if the load was uneven for long enough, among workers that may be able to share it."""
    if load.spans_queues:
        if not any(UNLISTED in sample.idle for sample in load.samples):
            return False  # standing by is by design, and only matters once there is a backlog to explain
        # Queues that differ by a word often have different jobs, and one of them is bound to be idle at times.
        is_shard = evidence.queue is not None and is_numbered(evidence.queue.name)
        is_queued = any(reading.ready for reading in evidence.readings) or climbs(evidence.backlogs)
        return load.is_lasting and (is_shard or (is_queued and load.share >= 1 / 2))
    if all(each.prefetch == 1 for reading in evidence.readings for each in reading.subscriptions):
        return False  # such a worker has a consumer for each message
    # A single batch may be over after one or two of RabbitMQ's reports.
    is_done = not evidence.backlogs[-1] and evidence.pauses[-1] >= MAX_LAG
    return load.is_lasting or (is_done and 3 * len(load.samples) >= sum(map(bool, evidence.backlogs)))


def _delay(name: str, load: UnevenLoad, evidence: QueueEvidence) -> float:
    """Return how many seconds of work the worker's extra messages were, at its average pace."""
    rows = evidence.histories[name]
    extra = [sample.busy[name] - 1 for sample in load.samples if name in sample.busy]
    acknowledged = rows[-1].load.acknowledged - rows[0].load.acknowledged
    return sum(extra) / len(extra) * evidence.seconds / max(acknowledged, 1)


def _keeps_waiting(name: str, load: UnevenLoad, evidence: QueueEvidence) -> bool:
    """Return True if the worker's numbers don't fit a pool that starts each message as it arrives.

    The signs are a stall, a prefetch limit that was set too late, messages held for longer than the longest task, and a
    fixed pace. The pace only counts while the load grows for ``SUSTAINED`` seconds, or while the worker gets through at
    least ``MAX_CONCURRENCY`` messages.
    """
    rows = evidence.histories[name]
    if rows[-1].shared or not load.is_lasting:
        return False
    if 0 < rows[-1].late_limit < load.peaks[name] or _stalls([row.load for row in rows]):
        return True
    if evidence.longest_task is not None:
        window = last_window(evidence.readings, evidence.longest_task + MAX_LAG)
        own = throughout(window).get(name)
        if own and own[-1].load.delivered - own[0].load.delivered < window[-1].held_by(name) - 1:
            return True  # it has had several messages for longer than any task takes
    held = [row.load.unacknowledged for row in rows]
    is_buried = evidence.seconds >= SUSTAINED and climbs(held) and held[-1] - held[0] >= 2 * MIN_STALLED
    is_hoard = held[-1] >= MAX_CONCURRENCY and rows[len(rows) // 3].load.delivered == rows[-1].load.delivered
    return (is_buried or is_hoard) and has_fixed_pace(evidence.readings, name)


def _stalls(loads: Sequence[Load]) -> bool:
    """Return True if a worker that otherwise finishes each message promptly let several pile up, and caught up.

    The pile is ``MIN_STALLED`` messages without an acknowledgement. The worker counts as prompt if it acknowledged as
    many while it was reported with at most one.
    """
    counts = ((load.acknowledged, load.balance.outstanding) for load in loads if load.balance)
    reports = [report for report, _ in itertools.groupby(counts)]
    pairs = itertools.pairwise(reports)
    prompt = sum(acked - before for (before, had), (acked, has) in pairs if max(had, has) <= 1)
    for index, (acked, held) in enumerate(reports):
        pile = [count for same, count in reports[: index + 1] if same == acked]
        has_caught_up = any(count <= 1 for _, count in reports[index:])
        if len(pile) > 2 and held - pile[0] >= MIN_STALLED and has_caught_up:
            return prompt >= MIN_STALLED
    return False


def _sample(reading: QueueReading) -> Sample:
    loads = []
    for name, worker in reading.workers.items():
        if worker.shared and worker.load.unacknowledged:
            # Its other queues' messages aren't a backlog of this queue. The surroundings show that they keep it busy.
            loads.append(replace(worker.load, unacknowledged=reading.held_by(name), balance=None))
        elif not worker.automatic:
            loads.append(replace(worker.load, balance=None) if worker.shared else worker.load)
    queue = QueueSample("", Depth(reading.ready or 0, 0), reading.receivers)
    return Sample(reading.time, tuple(loads), 0, 0, queues=(queue,))


def _surroundings(reading: QueueReading) -> Surroundings:
    idle = reading.spare_workers
    others = (sibling for sibling in reading.siblings if reading.queue and sibling.name != reading.queue.name)
    if any(sibling.has_idle_worker for sibling in others):
        idle.add(UNLISTED)
    return Surroundings(idle, reading.overall_loads)
