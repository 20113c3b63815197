"""Decide what a queue's readings show. This is a pure function of the readings, so it needs no broker or clock.

Two workers' numbers in the same response can be ten seconds apart. Anything that compares workers must therefore be
true in every reading of a longer period. Where a healthy system could look the same, the finding isn't a warning.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterable, Sequence

from labkit.loads.watching.findings import Finding, Problem, client_name, fix_for
from labkit.loads.watching.readings import MAX_LAG, Reading, WorkerReading
from labkit.loads.watching.windows import (
    backlog,
    count_rises,
    last_window,
    queue_counts,
    span_text,
    throughout,
)
from labkit.words import duration, plural, some

WINDOW = MAX_LAG + 2  # seconds for which a comparison must hold
MIN_ABSENCE = MAX_LAG / 2 + 1  # seconds; a new consumer is only listed at the next collection
# The backlog must rise in each third of one of these periods. A third is longer than one statistics interval.
TREND_PERIODS = (18.0, 60.0, 300.0)  # seconds
MIN_GROWTH = 10  # messages
NOISE_DEVIATIONS = (
    3  # standard deviations by which a backlog must outgrow the randomness of arrivals and work
)
MIN_HOARD = 3  # messages, next to a worker that gets nothing at all
MIN_PILE = 10  # messages that are too many to be explained by a few long tasks
MIN_HOARD_IF_OTHERS_WORK = 20  # messages, next to a worker that is only idle most of the time
MIN_QUICK_TASKS = (
    5  # acknowledgements in a window, which show that a task takes much less time than the window
)
MIN_RETURNED = 5  # messages; fewer failed deliveries than this aren't a loop
MIN_RISES = 2  # separate reports in which a counter must rise, so that a single event doesn't count
LOOP_SHARE = 0.2  # of all deliveries; fewer redeliveries may be ordinary retries
MAX_NAMED = 3  # workers in a sentence


def diagnose(readings: Sequence[Reading], longest_task: float | None = None) -> list[Finding]:
    """Return what applies as of the last of these readings, which must have no gap between them.

    Args:
        readings: The readings, oldest first.
        longest_task: The most seconds that a healthy worker needs for one task, if that is known.
    """
    if not readings:
        return []
    now = readings[-1]
    # Every consumer of a stream gets every message, and the messages stay, so there is no work to share out.
    if now.queue is not None and now.queue.type == "stream":
        return []
    window = last_window(readings, WINDOW)
    silent = _not_acknowledging(window, longest_task)
    stuck = {name for finding in silent if finding.warning for name in finding.workers}
    causes = [_hoarding(window, stuck), *silent, _redelivery_loop(window)]
    findings = [*causes, _auto_ack(now), _not_durable(now), _no_workers(readings)]
    # A backlog that one of these explains isn't solved by adding workers.
    if not any(finding and finding.warning for finding in causes):
        findings.append(_too_few_workers(readings))
    return [finding for finding in findings if finding]


def needs_more_time(readings: Sequence[Reading]) -> bool:
    """Return True if there's a sign of a problem that takes longer to confirm than these readings cover."""
    if not readings:
        return False
    first = readings[0]
    now = readings[-1]
    if last_window(readings, WINDOW):
        return (
            not last_window(readings, TREND_PERIODS[0])
            and now.consumers > 0
            and backlog(now) > backlog(first)
        )
    if not now.consumers and not _has_fetched(now):
        return bool(now.ready) and now.time - first.time < MIN_ABSENCE
    is_unreported = now.unlisted > 0 or any(worker.load.late for worker in now.workers.values())
    return (
        is_unreported or backlog(now) > 0 or queue_counts(now).redelivered > queue_counts(first).redelivered
    )


def _fix(problem: Problem, now: Reading, names: Iterable[str]) -> str:
    return fix_for(problem, (now.workers[name].library for name in names))


def _names(names: Sequence[str]) -> str:
    return some(names, MAX_NAMED)


def _verb(names: Sequence[str], singular: str, several: str) -> str:
    """Return the names with the form of a verb that suits their number."""
    return f"{_names(names)} {singular if len(names) == 1 else several}"


# ---- what a single reading shows ------------------------------------------------------------------


def _auto_ack(now: Reading) -> Finding | None:
    names = [name for name, worker in now.workers.items() if worker.automatic]
    if not names:
        return None
    return Finding(
        "auto-ack",
        f"{_verb(names, 'uses', 'use')} automatic acknowledgement",
        f"{plural(len(names), 'worker')} subscribed without acknowledgements. RabbitMQ deletes each message as it"
        " delivers it, so a crash loses everything that the worker hasn't finished. The API can't show how much"
        " that is.",
        _fix("auto-ack", now, names),
        tuple(names),
        size=len(names),
    )


def _not_durable(now: Reading) -> Finding | None:
    if now.queue is None or (now.queue.durable and not now.queue.exclusive):
        return None
    evidence = "It isn't durable, so a restart deletes it along with its messages, even the persistent ones."
    fix = _fix("not-durable", now, now.workers)
    if now.queue.exclusive:
        evidence = "It's exclusive, so it's deleted along with its messages when its connection closes."
        fix = "If the messages matter, use a durable queue that isn't exclusive."
    return Finding("not-durable", "The queue won't survive a broker restart", evidence, fix)


def _has_fetched(reading: Reading) -> bool:
    return reading.queue is not None and reading.queue.fetched > 0


def _no_workers(readings: Sequence[Reading]) -> Finding | None:
    now = readings[-1]
    if now.consumers or (now.queue is not None and now.queue.delays):
        return None
    unattended = list(itertools.takewhile(lambda reading: not reading.consumers, reversed(readings)))
    seconds = now.time - unattended[-1].time
    title = "The queue has no workers"
    fix = fix_for("no-workers")
    if now.queue is None:
        evidence = (
            "Nothing is subscribed to it. This user can't see whether the queue exists or has messages."
        )
        return Finding("no-workers", title, evidence, fix, warning=False)
    if _has_fetched(now):
        window = last_window(readings, WINDOW)
        earlier = window[0].queue if window else None
        if earlier is None or now.queue.fetched > earlier.fetched or now.queue.unacknowledged:
            evidence = (
                f"Nothing is subscribed to it, but {plural(now.queue.fetched, 'message has', 'messages have')} been"
                " fetched with basic.get. The API doesn't show which clients poll a queue."
            )
            return Finding("no-workers", "The queue may have no workers", evidence, fix, warning=False)
    if not now.ready:
        evidence = "Nothing is subscribed to it, but RabbitMQ doesn't report any waiting messages either."
        return Finding("no-workers", title, evidence, fix, warning=False) if seconds >= MIN_ABSENCE else None
    evidence = (
        f"{plural(now.ready, 'message is', 'messages are')} waiting, and nothing is subscribed to the queue."
    )
    if seconds < MIN_ABSENCE:
        evidence += " A worker that has only just subscribed may not be listed yet."
        return Finding("no-workers", "The queue may have no workers", evidence, fix, warning=False)
    return Finding("no-workers", title, evidence, fix, size=seconds)


# ---- what takes a window of readings ---------------------------------------------------------------


def _hoarding(window: Sequence[Reading], stuck: set[str]) -> Finding | None:
    workers = throughout(window)
    available = {name: rows for name, rows in workers.items() if not any(row.standby for row in rows)}
    idle = [name for name, rows in available.items() if _is_idle(rows)]
    spare = [name for name, rows in available.items() if _is_mostly_idle(rows)]
    if not idle and (not spare or any(reading.ready for reading in window)):
        return None
    least = {name: min(reading.held_by(name) for reading in window) for name in workers.keys() - stuck}
    acknowledged = {
        name: rows[-1].load.acknowledged - rows[0].load.acknowledged for name, rows in workers.items()
    }
    if idle:
        hoarders = [name for name, held in least.items() if held >= MIN_HOARD]
        others = f"{_names(idle)} held none and received none"
    else:
        # A big buffer is harmless if the worker gets through it quickly.
        hoarders = [
            name for name, held in least.items() if held >= max(MIN_HOARD_IF_OTHERS_WORK, acknowledged[name])
        ]
        others = f"{_names(spare)} held none in most samples, and never more than one"
    if not hoarders:
        return None
    hoarders.sort(key=lambda name: (-least[name], name))
    worst = hoarders[0]
    prefetch = workers[worst][-1].load.prefetch
    limit = (
        f"Its prefetch count is {prefetch:,}." if prefetch else "RabbitMQ reports no prefetch limit for it."
    )
    evidence = (
        f"For {span_text(window)}, {others}, while {worst} held at least"
        f" {plural(least[worst], 'unacknowledged message')}. {limit}"
    )
    state = f"{_verb(idle or spare, 'is', 'are')} {'idle' if idle else 'mostly idle'}"
    doubt = ""
    if least[worst] < MIN_PILE and not acknowledged[worst]:
        doubt = " The API can't show whether these messages are waiting or are all being processed at once."
    if any(_may_work_unseen(workers[name][-1]) for name in idle or spare):
        state = f"{_verb(idle or spare, 'has', 'have')} room for more"
        if acknowledged[worst] < MIN_QUICK_TASKS:
            doubt += " By default, Celery acknowledges a task as it starts, so a worker that holds none may be busy."
    subject = f"{_names(hoarders)} may be" if doubt else _verb(hoarders, "is", "are")
    title = f"{subject} hoarding messages while {state}"
    fix = _fix("hoarding", window[-1], hoarders)
    return Finding("hoarding", title, evidence + doubt, fix, tuple(hoarders), not doubt, least[worst])


def _may_work_unseen(worker: WorkerReading) -> bool:
    """Return True if the worker may still be busy with a task that it has already acknowledged."""
    return worker.has_acknowledged and client_name(worker.library) == "Celery"


def _is_idle(rows: Sequence[WorkerReading]) -> bool:
    # A worker with automatic acknowledgement never shows what it holds.
    if any(row.automatic or row.load.unacknowledged for row in rows):
        return False
    return rows[0].load.delivered == rows[-1].load.delivered


def _is_mostly_idle(rows: Sequence[WorkerReading]) -> bool:
    held = [row.load.unacknowledged for row in rows]
    return not rows[-1].automatic and max(held) <= 1 and held.count(0) > len(held) / 2


def _not_acknowledging(window: Sequence[Reading], longest_task: float | None) -> list[Finding]:
    """Return a warning about the workers that are stuck, and a note about those that may just be slow."""
    stuck: dict[str, float] = {}
    unsure: dict[str, float] = {}
    for name, rows in throughout(window).items():
        silence = rows[-1].silence
        if silence is None or silence.since > window[0].time:
            continue
        if not all(reading.held_by(name) for reading in window):
            continue
        load = rows[-1].load
        # A worker that receives messages without holding more of them is rejecting them, so it's still working.
        if load.delivered > silence.load.delivered and load.unacknowledged == silence.load.unacknowledged:
            continue
        seconds = window[-1].time - silence.since
        if longest_task is not None:
            if seconds > longest_task + MAX_LAG:
                stuck[name] = seconds
        elif _keeps_receiving(rows):
            stuck[name] = seconds
        else:
            unsure[name] = seconds
    findings = []
    if stuck:
        findings.append(_silence_finding(window, stuck, longest_task, warning=True))
    if unsure:
        findings.append(_silence_finding(window, unsure, longest_task, warning=False))
    return findings


def _keeps_receiving(rows: Sequence[WorkerReading]) -> bool:
    """Return True if a worker without a limit piles up messages, which is a problem however long its tasks take."""
    held = [row.load.unacknowledged for row in rows]
    return not rows[-1].load.prefetch and held[-1] >= MIN_PILE and count_rises(held) >= MIN_RISES


def _silence_finding(
    window: Sequence[Reading], silent: dict[str, float], longest_task: float | None, *, warning: bool
) -> Finding:
    now = window[-1]
    names = sorted(silent, key=lambda name: (-silent[name], name))
    worst = names[0]
    worker = now.workers[worst]
    quiet = duration(math.floor(silent[worst]))
    amount = plural(now.held_by(worst), "message")
    sentences = [
        f"{worst} is holding {'at least ' if worker.shared else ''}{amount}, and RabbitMQ has reported no"
        f" acknowledgement from it for {quiet}."
    ]
    if not worker.has_acknowledged:
        sentences.append("It hasn't acknowledged anything since its channel opened.")
    peers = [rows for name, rows in throughout(window).items() if name not in silent and not rows[-1].shared]
    if count := sum(rows[-1].load.acknowledged - rows[0].load.acknowledged for rows in peers):
        sentences.append(f"In the last {span_text(window)}, other workers acknowledged {count:,}.")
    title = f"{_verb(names, 'is', 'are')} not acknowledging messages"
    if not warning:
        title = f"{_names(names)} may have stopped acknowledging"
        sentences.append(
            "The API can't tell a long task from a stuck one. To settle it, tell `labkit loads` how long a task can"
            " take with --longest-task."
        )
    elif longest_task is None:
        growth = worker.load.unacknowledged - window[0].workers[worst].load.unacknowledged
        sentences.append(
            f"RabbitMQ reports no prefetch limit for it, and it has received {growth:,} of these in the last"
            f" {span_text(window)}. The API can't tell whether it's stuck or busy with a long task, but messages"
            " are piling up either way."
        )
    else:
        sentences.append(f"Your longest task takes {duration(longest_task)}.")
    fix = _fix("not-acknowledging", now, names)
    return Finding("not-acknowledging", title, " ".join(sentences), fix, tuple(names), warning, silent[worst])


def _redelivery_loop(window: Sequence[Reading]) -> Finding | None:
    if not window or (window[0].queue is None and window[0].workers.keys() != window[-1].workers.keys()):
        return None
    counts = [queue_counts(reading) for reading in window]
    unfinished = [load.delivered - load.acknowledged - load.automatic for load in counts]
    # The messages of a worker that crashed are redelivered too, but then they're acknowledged.
    still_held = max(load.unacknowledged for load in counts) - counts[0].unacknowledged
    redelivered = counts[-1].redelivered - counts[0].redelivered
    returned = min(redelivered, unfinished[-1] - unfinished[0] - still_held)
    rises = min(count_rises(unfinished), count_rises([load.redelivered for load in counts]))
    if returned < MIN_RETURNED or rises < MIN_RISES:
        return None
    delivered = counts[-1].delivered - counts[0].delivered
    acknowledged = counts[-1].acknowledged - counts[0].acknowledged
    evidence = (
        f"In {span_text(window)}, RabbitMQ reported {plural(delivered, 'delivery', 'deliveries')}, of which"
        f" {redelivered:,} were redeliveries, and {plural(acknowledged, 'acknowledgement')}."
    )
    title = "Messages are being redelivered in a loop"
    is_loop = returned >= LOOP_SHARE * delivered
    if not is_loop:
        title = "A message may be in a redelivery loop"
        evidence += " The API can't tell one message that keeps failing from many that each fail once."
    fix = _fix("redelivery-loop", window[-1], window[-1].workers)
    return Finding("redelivery-loop", title, evidence, fix, warning=is_loop, size=redelivered)


def _too_few_workers(readings: Sequence[Reading]) -> Finding | None:
    for period in reversed(TREND_PERIODS):
        window = last_window(readings, period)
        if window and (finding := _growing_backlog(window, readings[: -len(window)])):
            return finding
    return None


def _growing_backlog(window: Sequence[Reading], earlier: Sequence[Reading]) -> Finding | None:
    now = window[-1]
    if any(reading.ready is None or not reading.consumers for reading in window):
        return None
    backlogs = [backlog(reading) for reading in window]
    marks = [round(third * (len(window) - 1) / 3) for third in range(4)]
    growth = backlogs[-1] - backlogs[0]
    acknowledged = queue_counts(now).acknowledged - queue_counts(window[0]).acknowledged
    noise = NOISE_DEVIATIONS * math.sqrt(max(0, 2 * acknowledged + growth))
    if (
        count_rises([backlogs[mark] for mark in marks]) < 3
        or acknowledged <= 0
        or growth < max(MIN_GROWTH, noise)
    ):
        return None
    # A backlog that comes in bursts only counts once even its troughs are above its earlier peaks.
    if min(backlogs[marks[2] :]) <= max([*map(backlog, earlier), *backlogs[: marks[1] + 1]]):
        return None
    active = [worker for worker in now.workers.values() if not worker.standby]
    if not now.ready and any(worker.load.prefetch or not worker.load.unacknowledged for worker in active):
        return None  # a worker has room for more
    fix = fix_for("too-few-workers")
    if now.queue is not None and now.queue.setting("single-active-consumer"):
        fix = "This queue has a single active consumer. Split the work over several queues, or speed up the tasks."
    elif active and not now.unlisted:
        needed = math.ceil(len(active) * (acknowledged + growth) / acknowledged)
        fix += f" At these rates, it would take roughly {needed:,} workers instead of {len(active):,} to keep up."
    return Finding(
        "too-few-workers",
        "Messages are arriving faster than the workers can process them",
        f"In {span_text(window)}, the backlog of ready and unacknowledged messages grew from {backlogs[0]:,} to"
        f" {backlogs[-1]:,}, while RabbitMQ reported {plural(acknowledged, 'acknowledgement')}.",
        fix,
        size=growth,
    )
