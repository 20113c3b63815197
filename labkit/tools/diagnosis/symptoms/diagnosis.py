"""Decide what a queue's readings show. This is a pure function of the readings, so it needs no broker or clock."""

import math
from collections.abc import Sequence
from typing import Literal, NamedTuple

from labkit.base.words import duration, plural
from labkit.management.api_objects import DEFAULT_AGE
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, QueueReading
from labkit.tools.diagnosis.measuring.windows import (
    TREND,
    WINDOW,
    backlog,
    backlog_change,
    last_window,
    queue_counts,
    throughout,
)
from labkit.tools.diagnosis.symptoms import (
    flow_symptoms,
    incidents,
    loss_symptoms,
    setting_symptoms,
    worker_symptoms,
)
from labkit.tools.diagnosis.symptoms.findings import QueueFinding

Health = Literal["warning", "unsure", "unchecked", "healthy", "delaying", "idle"]

MIN_WATCH = 2 * MAX_LAG + 4  # seconds; the first and the last readings of a balance must not overlap
NOT_COUNTED = "RabbitMQ doesn't count deliveries to AMQP 1.0 or MQTT consumers, or to local shovels"


class QueueVerdict(NamedTuple):
    """How a queue is doing, as one word and as a sentence."""

    health: Health
    sentence: str


def diagnose(
    readings: Sequence[QueueReading], longest_task: float | None = None, statistics_age: float = DEFAULT_AGE
) -> list[QueueFinding]:
    """Return what applies as of the last of these readings, which must have no gap between them.

    Args:
        readings: The readings, oldest first.
        longest_task: The most seconds that a healthy worker needs for one task, if that is known.
        statistics_age: How old the broker's statistics can be, in seconds.
    """
    if not readings:
        return []
    evidence = QueueEvidence(readings, longest_task)
    findings = [
        setting_symptoms.alarm(evidence),
        setting_symptoms.unroutable(evidence),
        setting_symptoms.leak(evidence),
    ]
    if down := setting_symptoms.unavailable(evidence):
        findings.append(down)
    # Every consumer of a stream gets every message, and the messages stay, so there is no work to share out.
    elif evidence.queue is None or evidence.queue.type != "stream":
        findings += [setting_symptoms.auto_ack(evidence), setting_symptoms.not_durable(evidence)]
        findings += [setting_symptoms.blocked(evidence), worker_symptoms.consumer_leak(evidence)]
        # Most queues of a large broker are empty and quiet.
        is_quiet = evidence.queue and evidence.queue == readings[0].queue and not backlog(evidence.now)
        if not is_quiet:
            findings += incidents.message_findings(evidence, statistics_age)
    return [finding for finding in findings if finding]


def verdict_without_findings(readings: Sequence[QueueReading]) -> QueueVerdict:
    """Return how a queue is doing if none of its findings needs attention."""
    evidence = QueueEvidence(readings)
    queue = evidence.queue
    balance = evidence.balance
    if queue is None:
        return QueueVerdict(
            "unchecked", "This user can't see the queue itself, so its messages couldn't be counted."
        )
    if queue.type == "stream":
        return QueueVerdict(
            "unchecked", "This is a stream. Its consumers don't share the work, so it isn't checked."
        )
    if evidence.has_uncounted_consumers:
        sentence = f"The balance can't be checked. {NOT_COUNTED}, and this queue has had such a consumer."
        if any(evidence.backlogs):
            sentence += f" In {evidence.span}, {backlog_change(evidence.readings)}."
        return QueueVerdict("unchecked", sentence)
    if balance is None:
        return QueueVerdict("unchecked", "The queue hasn't reported its messages yet.")
    if balance.seconds < MIN_WATCH:
        return QueueVerdict(
            "unchecked",
            f"A verdict takes {MIN_WATCH:g} s of samples in a row, and there are only {evidence.span}.",
        )
    if loss_symptoms.is_delay_queue(evidence):
        return QueueVerdict(
            "delaying",
            "It has no workers, and is set up to pass its messages on when they expire. If it's meant to have workers,"
            " start one. RabbitMQ doesn't count the dead letters that pass through it.",
        )
    if not balance.published and not balance.delivered and not any(evidence.backlogs):
        sentence = f"No message arrived or was waiting in {evidence.span}."
        if evidence.now.consumers and not queue.private:
            sentence += (
                " If you expected messages, check that the publisher is running, and where it publishes to."
            )
        return QueueVerdict("idle", sentence)
    if not balance.finished:
        return QueueVerdict("unsure", f"No message was acknowledged in {evidence.span}. Watch for longer.")
    now = evidence.backlogs[-1]
    if now and evidence.pauses[-1] >= max(MIN_WATCH, evidence.usual_pause + MAX_LAG):
        return QueueVerdict("unsure", "The latest messages haven't been acknowledged yet. Watch for longer.")
    if now - max(evidence.backlogs[: len(evidence.backlogs) // 2]) > max(
        balance.missing.margin, flow_symptoms.MIN_GROWTH
    ):
        return QueueVerdict(
            "unsure", "The backlog is larger than it was earlier. Watch for longer to see if it clears."
        )
    how = "delivered" if balance.automatic > balance.acknowledged else "acknowledged"
    finished = plural(balance.finished, "message was", "messages were")
    sentence = f"The balance closes, and {finished} {how} in {evidence.span}."
    if balance.ready and (cleared := balance.start - now) > balance.missing.margin:
        remaining = duration(math.ceil(now * balance.seconds / cleared))
        sentence += f" At this rate, the backlog will be gone in about {remaining}."
    return QueueVerdict("healthy", sentence)


def needs_more_time(readings: Sequence[QueueReading]) -> bool:
    """Return True if there's a sign of a problem that takes longer to confirm than these readings cover."""
    if not readings:
        return False
    first = readings[0]
    now = readings[-1]
    if last_window(readings, TREND):
        # Workers can only be compared once all of them have had numbers for a whole window.
        return backlog(now) > 0 and len(throughout(last_window(readings, WINDOW))) < len(now.workers)
    if not now.consumers:
        return bool(now.ready) and now.time - first.time < MAX_LAG
    # The counters show deliveries sooner than the numbers of held messages do.
    is_unreported = not now.has_all_workers or any(
        worker.load.balance and worker.load.balance.outstanding for worker in now.workers.values()
    )
    is_redelivering = queue_counts(now).redelivered > queue_counts(first).redelivered
    return is_unreported or backlog(now) > 0 or is_redelivering
