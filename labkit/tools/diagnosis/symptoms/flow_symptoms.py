"""The symptoms that a queue's own numbers show: messages that come back, or aren't being worked off."""

import itertools
import math
import re
from collections.abc import Sequence

from labkit.base.words import duration, plural
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence, whole_seconds
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, QueueReading
from labkit.tools.diagnosis.measuring.windows import (
    SUSTAINED,
    TREND,
    WINDOW,
    acks_text,
    backlog,
    backlog_change,
    climbs,
    count_rises,
    has_fixed_pace,
    last_window,
    queue_counts,
    span_text,
    streak,
)
from labkit.tools.diagnosis.symptoms import causes
from labkit.tools.diagnosis.symptoms.findings import Cause, QueueFinding
from labkit.tools.diagnosis.symptoms.loss_symptoms import DELAY_NAME, LOOP_SHARE, destination, is_delay_queue

MIN_RETURNED = 5  # messages; fewer failed deliveries than this aren't a loop
MIN_RISES = 2  # separate reports in which a counter must rise, so that a single event doesn't count
MIN_STEADY_REPORTS = 3  # in which messages were published, before their absence is worth a remark
MIN_GROWTH = 10  # messages
MIN_HELD_GROWTH = 5  # messages
# Standard deviations by which a backlog must outgrow the randomness of arrivals and work.
NOISE_DEVIATIONS = 3
PAUSE_FACTOR = 1.5  # times the longest pause so far, before a pause is unusual
NEVER_CONSUMED = 24.0  # seconds without a worker for a warning, if the queue has never delivered anything
STANDSTILL = 20.0  # seconds without an acknowledgement for a warning, if the backlog outgrows the workers
LONGEST_BATCH = 70.0  # seconds for which a healthy worker may collect messages
LONG_WAIT = 120.0  # seconds of work in a backlog that is shrinking
STEADY_WAIT = 20.0  # seconds of work in a backlog that isn't
PARKING_NAME = re.compile(
    r"dlq|dlx|dead|error|fail|park|poison|skipped|quarantin|invalid|unrout|reject", re.I
)


def redelivered(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if messages keep coming back, because workers return them or leave with them."""
    count = evidence.traffic.redelivered
    if count <= 0 or not evidence.window or (evidence.queue is None and evidence.has_turnover):
        return None
    delivered = evidence.traffic.delivered
    finished = evidence.work_done
    rises = count_rises([counts.redelivered for counts in evidence.counts])
    is_growing = climbs(evidence.backlogs) and evidence.backlogs[-1] - evidence.backlogs[0] >= MIN_GROWTH
    # A message that always fails never lets the queue become empty.
    always_waiting = all(
        map(backlog, evidence.since(min(SUSTAINED, evidence.now.time - evidence.settled[0].time)))
    )
    is_most = count >= LOOP_SHARE * delivered
    title = f"{count:,} of {plural(delivered, 'delivery', 'deliveries')} in {evidence.span}"
    title += " was a redelivery" if count == 1 else " were redeliveries"
    facts = f"RabbitMQ reported {acks_text(finished)}, and {backlog_change(evidence.readings)}."
    if evidence.has_brief_workers or count <= _returned_by_leaving(evidence):
        is_shrinking = evidence.backlogs[-1] < backlog(evidence.settled[0]) or not always_waiting
        is_failing = not finished or (
            is_growing and evidence.seconds >= NEVER_CONSUMED and count >= finished / 2
        )
        is_single = len(evidence.departures) < MIN_RISES and not evidence.has_brief_workers
        if is_single and finished and not causes.has_short_timeout(evidence):
            return None  # one worker left, and the work went on
        turnover = f"{plural(len(evidence.departures), 'consumer')} disconnected or unsubscribed."
        if evidence.has_brief_workers:
            turnover = (
                "Workers keep connecting and leaving, and RabbitMQ's reports miss some of what they do."
            )
        if evidence.delivery_limit is not None:
            facts += (
                f" A message that is returned more than {plural(evidence.delivery_limit, 'time')} reaches the queue's"
                f" delivery limit, even if it was only prefetched. {destination(evidence)}"
            )
        return QueueFinding(
            "redelivery-loop",
            f"{title}, after workers left with unacknowledged messages",
            f"{turnover} {facts}",
            causes.leaving(
                evidence, finished=finished, is_keeping_up=is_shrinking or not (is_growing or is_most)
            ),
            warning=is_failing and rises >= MIN_RISES and always_waiting,
            size=count,
        )
    # Messages that were returned before the watch began are redelivered too, but then they're acknowledged or held.
    held = max(counts.unacknowledged for counts in evidence.counts) - evidence.counts[0].unacknowledged
    returned = min(count, delivered - finished - held)
    if rises < MIN_RISES or returned < (MIN_RETURNED if finished else MIN_RISES):
        return None
    # A queue also becomes empty when a message reaches its delivery limit.
    is_lossless = evidence.balance is not None and not evidence.balance.released.is_likely
    if not always_waiting and is_lossless:
        facts += " The queue was empty at times, so no message stays in it forever."
    return QueueFinding(
        "redelivery-loop",
        title,
        f"{facts}{'' if evidence.departures else ' No worker disconnected.'}",
        causes.requeueing(evidence, may_never_succeed=always_waiting or not is_lossless),
        warning=always_waiting and returned >= LOOP_SHARE * delivered,
        size=count,
    )


def no_workers(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if messages are waiting, and nothing has been subscribed or has fetched any for a while."""
    now = evidence.now
    queue = evidence.queue
    delivered = evidence.counts[-1].delivered
    unsubscribed = streak(evidence.readings, lambda reading: not reading.consumers)
    unattended = streak(unsubscribed, lambda reading: queue_counts(reading).delivered == delivered)
    seconds = now.time - unattended[0].time if unattended else 0
    if seconds < MAX_LAG or (queue and (not now.ready or (queue.fetched and queue.unacknowledged))):
        return None
    if queue is None:
        facts = "This user can't see whether the queue exists or has messages."
        title = f"Nothing has been subscribed for {whole_seconds(seconds)}"
        return QueueFinding("no-workers", title, facts, (causes.WORKER_DOWN,), warning=False, size=seconds)
    if evidence.has_turnover and seconds <= PAUSE_FACTOR * evidence.usual_pause:
        return None
    may_delay = is_delay_queue(evidence)
    has_shrunk = any(later < earlier for earlier, later in itertools.pairwise(evidence.backlogs))
    has_let_any_go = has_shrunk or (evidence.balance is not None and evidence.balance.dropped.is_likely)
    has_ttl = evidence.limit("message-ttl") is not None
    if may_delay and DELAY_NAME.search(queue.name) and (has_ttl or has_let_any_go):
        return None
    gets_dead_letters = evidence.balance is not None and evidence.balance.uncounted.is_likely
    is_parking = not may_delay and (
        bool(PARKING_NAME.search(queue.name)) or not (queue.published or delivered)
    )
    facts = f"In that time, {backlog_change(evidence.since(seconds))}."
    if not delivered:
        facts += " RabbitMQ hasn't counted any delivery from this queue."
    elif evidence.departures:
        facts += (
            f" {plural(len(evidence.departures), 'consumer')} disconnected or unsubscribed during the watch."
        )
    if may_delay:
        facts += f" {destination(evidence)}" if has_let_any_go else " No message was seen to leave."
    elif gets_dead_letters and not delivered:
        facts += " Messages arrive without being published, as dead letters do."
    # A job that runs every minute is absent for almost that long, but it leaves with the queue empty.
    has_left_work = (
        any(reading.ready for reading, _ in evidence.departures) and len(evidence.departures) < MIN_RISES
    )
    patience = NEVER_CONSUMED if not delivered else SUSTAINED if has_left_work else LONGEST_BATCH
    is_unread = not delivered and queue.published == 1
    return QueueFinding(
        "no-workers",
        f"{plural(queue.ready, 'message is', 'messages are')} waiting, and the queue has had no worker for"
        f" {whole_seconds(seconds)}",
        facts,
        causes.best(
            is_unread and not is_parking and not may_delay and causes.UNREAD_RESULT,
            *causes.no_workers(
                evidence, is_parking=is_parking, may_delay=may_delay, has_let_any_go=has_let_any_go
            ),
        ),
        warning=seconds >= patience
        and not (may_delay or is_parking or is_unread or evidence.keeps_only_the_latest),
        size=seconds,
    )


def standstill(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if messages are held or waiting for subscribed workers, and none is being acknowledged."""
    quiet = evidence.since(evidence.pauses[-1])
    busy = streak(quiet, lambda reading: reading.queue and backlog(reading))
    now = evidence.now
    if not busy or not now.consumers or not busy[0].consumers:
        return None
    seconds = now.time - busy[0].time
    longest = evidence.longest_task
    if seconds < max(WINDOW, PAUSE_FACTOR * evidence.usual_pause if longest is None else longest + MAX_LAG):
        return None
    held = evidence.counts[-1].unacknowledged
    growth = backlog(now) - backlog(busy[0])
    is_growing = climbs([backlog(reading) for reading in busy])
    holders = tuple(filter(now.held_by, now.workers))
    keeps_receiving = is_growing and not now.ready
    if keeps_receiving:
        is_serious = growth >= MIN_GROWTH and seconds >= LONGEST_BATCH and not causes.holds_delayed(evidence)
    else:
        # A healthy system with long tasks gets about as many new ones as it has in progress.
        outgrows = growth >= max(MIN_GROWTH, held) or (growth >= MIN_GROWTH and seconds >= SUSTAINED)
        is_serious = is_growing and outgrows and seconds >= STANDSTILL
    sentences = [
        f"{plural(held, 'message is', 'messages are')} held, and {plural(now.ready or 0, 'is', 'are')} ready."
    ]
    if evidence.windows_are_full:
        sentences.append("Every worker's prefetch window is full, so RabbitMQ can't deliver more.")
    if not evidence.finished[-1]:
        sentences.append("RabbitMQ hasn't counted any acknowledgement for this queue.")
    timeout = evidence.consumer_timeout
    if timeout is not None and timeout <= causes.SHORT_TIMEOUT:
        sentences.append(
            f"The consumer timeout is {whole_seconds(timeout)}, after which RabbitMQ takes the messages back."
        )
    if longest is not None:
        sentences.append(f"Your longest task takes {duration(longest)}.")
    return QueueFinding(
        "not-acknowledging",
        f"No message has been acknowledged for {whole_seconds(seconds)}, and {backlog_change(busy)}",
        " ".join(sentences),
        causes.standstill(evidence, holders, seconds, keeps_receiving=keeps_receiving),
        holders,
        is_serious or longest is not None,
        seconds,
    )


def stopped_arriving(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if messages were being published steadily, and no longer are."""
    pairs = itertools.pairwise(evidence.readings)
    times = [later.time for earlier, later in pairs if _published(later) > _published(earlier)]
    if len(times) < MIN_STEADY_REPORTS or (evidence.queue and evidence.queue.private):
        return None
    seconds = evidence.now.time - times[-1]
    longest_gap = max(later - earlier for earlier, later in itertools.pairwise(times))
    if seconds < max(TREND, 3 * longest_gap) or evidence.now.broker.alarms:
        return None
    count = _published(evidence.now) - _published(evidence.readings[0])
    failing = Cause(
        "The publisher is down, or can't publish, for example because it has lost its channel or has run out of them.",
        "Look for errors in its log, and for closed connections in the broker's.",
        "Restart it, and make it reuse one channel and reconnect after an error.",
    )
    return QueueFinding(
        "stopped-arriving",
        f"No message has been published to the queue for {whole_seconds(seconds)}",
        f"Before that, {count:,} were published in {whole_seconds(times[-1] - evidence.readings[0].time)}.",
        (
            failing,
            Cause("The publisher has nothing more to send.", "Its log shows no errors.", causes.NO_FIX),
        ),
        warning=False,
    )


def falling_behind(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if the backlog keeps growing or is very long, although messages are being acknowledged."""
    if evidence.now.ready is None:
        return None
    readings = evidence.readings
    for window in (readings, last_window(readings, SUSTAINED), last_window(readings, TREND)):
        if window and window[-1].time - window[0].time >= TREND and (finding := _growing(evidence, window)):
            return finding
    return _long_backlog(evidence)


def _growing(evidence: QueueEvidence, window: Sequence[QueueReading]) -> QueueFinding | None:
    seconds = window[-1].time - window[0].time
    backlogs = evidence.backlogs[-len(window) :]
    growth = backlogs[-1] - backlogs[0]
    finished = evidence.finished[-len(window) :]
    count = finished[-1] - finished[0]
    is_held = (window[-1].ready or 0) - (window[0].ready or 0) < growth / 2
    least_growth = MIN_HELD_GROWTH if is_held else MIN_GROWTH
    later_growth = backlogs[-1] - backlogs[len(window) // 3]
    if not count or not climbs(backlogs) or growth < least_growth or later_growth < least_growth * 2 / 3:
        return None
    # A backlog that comes in bursts only counts once even its troughs are above its earlier peaks.
    if min(backlogs[len(window) * 2 // 3 :]) <= max(evidence.backlogs[: -len(window)], default=0):
        return None
    published = _published(window[-1]) - _published(window[0])
    gets_dead_letters = evidence.balance is not None and evidence.balance.uncounted.is_likely
    # The counters are fresher than the backlog, and may show that it has just been worked off.
    if published and published - count < growth / 3 and not gets_dead_letters:
        return None
    arrived = published if published > count else count + growth
    is_sustained = seconds >= SUSTAINED and backlogs[-1] > backlog(evidence.window[0])
    is_serious = is_sustained and growth >= max(MIN_GROWTH, NOISE_DEVIATIONS * math.sqrt(2 * count + growth))
    facts = f"RabbitMQ reported {plural(published, 'publish', 'publishes')} and {acks_text(count)}."
    if is_held:
        is_unlimited = any(map(evidence.has_no_limit, evidence.active))
        facts += f" The workers are holding {evidence.counts[-1].unacknowledged:,}"
        facts += ", and RabbitMQ reports no prefetch limit." if is_unlimited else "."
        # Workers that start long tasks at once hold more and more for a while, too.
        busiest = sorted(evidence.now.workers, key=evidence.now.held_by)[-1:]
        is_ramp = seconds < (evidence.longest_task or LONG_WAIT) + MAX_LAG
        is_serious &= is_unlimited and not causes.holds_delayed(evidence) and climbs(finished)
        is_serious &= not is_ramp or any(has_fixed_pace(window, name) for name in busiest)
        possible = causes.piling_up(evidence, arrived=arrived, finished=count)
    else:
        facts += " Every worker's prefetch window is full." if evidence.windows_are_full else ""
        possible = causes.too_slow(evidence, arrived=arrived, finished=count)
        is_serious |= bool(evidence.lapsed)
    subject = "The backlog of unacknowledged messages" if is_held and not window[-1].ready else "The backlog"
    title = f"{subject} grew from {backlogs[0]:,} to {backlogs[-1]:,} in {span_text(window)}"
    return QueueFinding("too-few-workers", title, facts, possible, warning=is_serious, size=growth)


def _long_backlog(evidence: QueueEvidence) -> QueueFinding | None:
    finished = evidence.work_done
    least_ready = min(reading.ready or 0 for reading in evidence.settled)
    if evidence.seconds < TREND or not finished or least_ready < MIN_GROWTH:
        return None
    first = evidence.backlogs[0] or backlog(evidence.settled[0])
    last = evidence.backlogs[-1]
    wait = last * evidence.seconds / finished
    is_draining = first - last >= finished / 4 and not evidence.batch_size
    if wait < (LONG_WAIT if is_draining else STEADY_WAIT):
        return None
    remaining = duration(round(last * evidence.seconds / max(1, first - last)))
    draining = Cause(
        f"The workers are getting through a large batch, and will be done in about {remaining}.",
        "Decide whether that's soon enough.",
        "None is needed if it is.",
    )
    return QueueFinding(
        "too-few-workers",
        f"The backlog of {plural(last, 'message')} is about {duration(round(wait))} of work at the current rate",
        f"In {evidence.span}, RabbitMQ reported {acks_text(finished)}, and {backlog_change(evidence.readings)}."
        + (" Every worker's prefetch window is full." if evidence.windows_are_full else ""),
        causes.best(
            is_draining and draining,
            *causes.too_slow(evidence, arrived=finished + last - first, finished=finished),
        ),
        warning=False,
        size=last,
    )


def _published(reading: QueueReading) -> int:
    return reading.queue.published if reading.queue else 0


def _returned_by_leaving(evidence: QueueEvidence) -> float:
    """Return the most messages that the consumers that left can have returned."""
    # While pika cancels a consumer, it rejects the prefetched messages, and may get them once more.
    return sum(3 * consumer.prefetch or math.inf for _, consumer in evidence.departures)
