"""The symptoms that take the workers' own numbers to see.

Two workers' numbers in the same response can be ten seconds apart. Anything that compares workers, or workers with
their queue, must therefore be true in every reading of a longer period.
"""

import itertools
import math
from collections.abc import Sequence

from labkit.base.words import MAX_NAMED, duration, plural, some
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence, whole_seconds
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, QueueReading
from labkit.tools.diagnosis.measuring.windows import (
    SUSTAINED,
    TREND,
    WINDOW,
    backlog,
    climbs,
    count_rises,
    queue_counts,
    span_text,
    streak,
    throughout,
)
from labkit.tools.diagnosis.symptoms import causes
from labkit.tools.diagnosis.symptoms.findings import Cause, QueueFinding
from labkit.tools.diagnosis.symptoms.flow_symptoms import LONGEST_BATCH, MIN_GROWTH, MIN_RISES, PAUSE_FACTOR

MIN_PILE = 10  # messages that are too many to be explained by a few long tasks
CONSTANT_SHARE = 0.8  # of the most held messages, which the fewest must reach
MIN_LONG_HELD = 5  # messages


def with_verb(names: Sequence[str], singular: str, several: str) -> str:
    """Return the names with the form of a verb that suits their number."""
    return f"{some(names, MAX_NAMED)} {singular if len(names) == 1 else several}"


def prefetched_priorities(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if a priority queue's messages wait at the workers, where their priority has no effect."""
    if not evidence.limit("max-priority") or not evidence.window:
        return None
    least = {
        name: min(reading.held_by(name) for reading in evidence.window)
        for name in throughout(evidence.window)
    }
    names = sorted((name for name in least if least[name] >= MIN_LONG_HELD), key=lambda name: -least[name])
    if not names:
        return None
    prefetch = Cause(
        "The prefetch count is too high, so urgent messages wait behind those that the worker already has.",
        "Its log shows fewer tasks in progress than it holds.",
        causes.with_setting(
            "Lower the prefetch count to what a worker can process at once.", causes.PREFETCH, evidence
        ),
    )
    return QueueFinding(
        "priorities",
        f"For the last {span_text(evidence.window)}, {names[0]} held at least {least[names[0]]:,} messages of this"
        " priority queue",
        "Priorities only reorder the messages that are still in the queue.",
        (prefetch, causes.IN_PROGRESS),
        tuple(names),
        warning=False,
    )


def silent_workers(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if some workers hold messages without acknowledging any."""
    window = evidence.window
    longest = evidence.longest_task
    usual = max(evidence.usual_pause, evidence.usual_silence)
    # A long task holds nothing up as long as no message waits behind it.
    is_waiting = evidence.now.ready or any(each.load.unacknowledged > 1 for each in evidence.active)
    least = WINDOW if is_waiting else 2 * WINDOW
    patience = max(least, PAUSE_FACTOR * usual) if longest is None else longest + MAX_LAG
    workers = throughout(window)
    silent: dict[str, float] = {}
    for name, rows in workers.items():
        silence = rows[-1].silence
        if silence is None or window[-1].time - silence.since < patience:
            continue
        load = rows[-1].load
        # A worker that receives messages without holding more of them is rejecting them, so it's still working.
        is_rejecting = (
            load.delivered > silence.load.delivered and load.unacknowledged == silence.load.unacknowledged
        )
        if not is_rejecting and all(reading.held_by(name) for reading in window):
            silent[name] = window[-1].time - silence.since
    if not silent:
        return None
    now = evidence.now
    names = sorted(silent, key=lambda name: (-silent[name], name))
    worst = names[0]
    worker = now.workers[worst]
    held = [reading.workers[worst].load.unacknowledged for reading in window]
    keeps_receiving = count_rises(held) >= MIN_RISES
    sentences = [
        f"It's holding {'at least ' if worker.shared else ''}{plural(now.held_by(worst), 'message')}."
    ]
    if not worker.has_acknowledged and not (worker.overall and worker.overall.acknowledged):
        sentences.append("It hasn't acknowledged anything since its channel opened.")
    if others := names[1:]:
        sentences.append(
            f"{with_verb(others, 'has', 'have')} also acknowledged nothing for at least"
            f" {whole_seconds(silent[others[-1]])}."
        )
    peers = [rows for name, rows in workers.items() if name not in silent and not rows[-1].shared]
    if count := sum(rows[-1].load.acknowledged - rows[0].load.acknowledged for rows in peers):
        sentences.append(f"In the last {span_text(window)}, other workers acknowledged {count:,}.")
    if longest is not None:
        sentences.append(f"Your longest task takes {duration(longest)}.")
    is_piling_up = keeps_receiving and held[-1] >= MIN_PILE and silent[worst] >= LONGEST_BATCH
    return QueueFinding(
        "not-acknowledging",
        f"{worst} has held messages for {whole_seconds(silent[worst])} without acknowledging any",
        " ".join(sentences),
        causes.standstill(evidence, names, silent[worst], keeps_receiving=keeps_receiving),
        tuple(names),
        longest is not None or (is_piling_up and not causes.holds_delayed(evidence)),
        silent[worst],
    )


def long_held(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if the workers always hold far more messages than their rate of work explains."""
    held = [queue_counts(reading).unacknowledged for reading in evidence.settled]
    least = min(held)
    finished = evidence.work_done
    if evidence.seconds < TREND or evidence.now.ready != 0 or least < MIN_LONG_HELD or not finished:
        return None
    seconds = least * evidence.seconds / finished
    is_draining = max(evidence.backlogs) - evidence.backlogs[-1] >= finished / 2
    most = max(held)
    is_long = 2 * least >= most and seconds >= (evidence.longest_task or MAX_LAG / 2)
    # With a lot of traffic, a few messages that are stuck barely change the average, but the count never drops.
    is_constant = least >= CONSTANT_SHARE * most and evidence.longest_task is None
    if is_draining or not (is_long or is_constant):
        return None
    return QueueFinding(
        "not-acknowledging",
        f"The workers held at least {least:,} messages in every sample for {span_text(evidence.settled)}",
        f"They acknowledged {finished:,} in {evidence.span}. On average, a message is therefore"
        f" held for about {duration(seconds)}, but some may be held for much longer or forever.",
        causes.long_held(evidence),
        warning=False,
    )


def stranded(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if the queue has unacknowledged messages that none of its subscribed workers hold."""
    now = evidence.now
    # The queue and its workers report at different moments, so they disagree about messages that pass through.
    limits = [consumer.prefetch for consumer in now.subscriptions]
    acknowledged = max(
        (later - earlier for earlier, later in itertools.pairwise(evidence.finished)), default=0
    )
    passing = min(max(evidence.largest_delivery_step, acknowledged), sum(limits) if all(limits) else math.inf)
    smallest_holder = min((holder.held for holder in now.holders), default=math.inf)
    least = min(passing + 1, smallest_holder)
    since = streak(evidence.readings, lambda reading: _unexplained(reading) >= least)
    if not since or now.time - since[0].time < WINDOW:
        return None
    counts = list(map(_unexplained, since))
    if (evidence.is_polled or evidence.has_brief_workers) and not climbs(counts):
        return None  # such clients always hold something
    seconds = now.time - since[0].time
    total = evidence.counts[-1].unacknowledged
    facts = f"It now counts {total:,}, and they hold {total - counts[-1]:,}."
    if now.holders:
        holders = some([f"{holder.name} ({holder.held:,})" for holder in now.holders], MAX_NAMED)
        facts += f" In this virtual host, messages are held on a channel without a consumer by {holders}."
    if evidence.longest_task is None:
        is_serious = seconds >= SUSTAINED and min(counts) >= MIN_PILE and counts[-1] >= counts[0]
    else:
        is_serious = seconds > evidence.longest_task + MAX_LAG
    has_fetched = bool(now.queue and now.queue.fetched)
    is_uncommitted = any(worker.uncommitted for worker in now.workers.values())
    return QueueFinding(
        "stranded",
        f"For {whole_seconds(seconds)}, the queue has counted at least"
        f" {plural(min(counts), 'more unacknowledged message')} than its subscribed workers hold",
        facts,
        causes.best(
            is_uncommitted and causes.UNCOMMITTED, has_fetched and causes.UNACKED_GET, causes.CANCELED
        ),
        warning=is_serious and (bool(now.holders) or is_uncommitted),
        size=min(counts),
    )


def consumer_leak(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if the number of consumers keeps growing."""
    counts = [reading.consumers for reading in evidence.readings]
    if evidence.seconds < TREND or counts[-1] - counts[0] < MIN_LONG_HELD or not climbs(counts):
        return None
    if evidence.has_uncounted_consumers:
        return None  # the API keeps listing AMQP 1.0 consumers after they have left
    has_same_workers = 0 < len(evidence.now.workers) <= len(evidence.settled[0].workers)
    is_working = not has_same_workers and all(
        each.has_acknowledged or each.load.late for each in evidence.active
    )
    scaling = Cause(
        "Workers are being added on purpose.", "Look at your deployment or autoscaler.", causes.NO_FIX
    )
    return QueueFinding(
        "consumer-leak",
        f"The number of consumers grew from {counts[0]:,} to {counts[-1]:,} in {evidence.span}",
        f"They belong to {plural(len(evidence.now.workers), 'connection')}.",
        (scaling, causes.LEAKED_CONSUMERS) if is_working else (causes.LEAKED_CONSUMERS, scaling),
        warning=evidence.seconds >= SUSTAINED and counts[-1] - counts[0] >= MIN_PILE and has_same_workers,
        size=counts[-1],
    )


def republishing(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if the queue never empties, and its own workers publish most of what arrives."""
    balance = evidence.balance
    if balance is None or evidence.seconds < TREND or balance.published < MIN_GROWTH:
        return None
    if not all(map(backlog, evidence.settled)):
        return None
    own = sum(rows[-1].published - rows[0].published for rows in evidence.histories.values())
    from_others = evidence.now.broker.published - evidence.readings[0].broker.published - own
    if min(own, balance.published - from_others) < balance.published * 2 / 3:
        return None
    retries = Cause(
        "The workers retry a failed message by publishing it again, with no limit on the attempts.",
        "Their logs show the same messages again and again.",
        "Count the attempts in a header, and move the message to a parking queue after a few.",
    )
    follow_ups = Cause(
        "Each task creates further tasks by design.", "The logs show new messages each time.", causes.NO_FIX
    )
    return QueueFinding(
        "republishing",
        f"Most of the {balance.published:,} messages that arrived in {evidence.span} came from the queue's own workers",
        f"The workers published {own:,} messages, and all other clients in the virtual host about"
        f" {max(0, from_others):,}.",
        (retries, follow_ups),
        warning=False,
        size=own,
    )


def _unexplained(reading: QueueReading) -> int:
    """Return how many of the queue's unacknowledged messages no subscribed worker holds, or 0 if that's unknown."""
    if reading.queue is None or not reading.has_all_workers:
        return 0
    held = sum(worker.load.unacknowledged for worker in reading.workers.values() if worker.subscribed)
    return max(0, reading.queue.unacknowledged - held)
