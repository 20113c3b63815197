"""List the causes that fit the evidence for each symptom, the most likely first, with a check and a fix for each.

No fix may discard messages. A message that keeps failing is moved to a dead-letter queue, where it can be examined.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace

from labkit.base.words import MAX_NAMED, duration, natural, plural, some
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence, whole_seconds
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, WorkerReading, one_line
from labkit.tools.diagnosis.measuring.windows import climbs, has_drained
from labkit.tools.diagnosis.symptoms.findings import MAX_CAUSES, Cause

Causes = tuple[Cause, ...]

SHORT_TIMEOUT = 600.0  # seconds; a consumer timeout up to this long is a prime suspect
SLOW_TURNOVER = 20.0  # seconds for which a Celery worker holds each message before a rate limit is suspected
PREFETCH = {
    "pika": "channel.basic_qos(prefetch_count=N)",
    "aio-pika": "await channel.set_qos(prefetch_count=N)",
    "amqplib": "channel.prefetch(N)",
    "Celery": "worker_prefetch_multiplier = 1 and task_acks_late = True",
}
MANUAL_ACKS = {
    "pika": "remove auto_ack=True and call channel.basic_ack(method.delivery_tag)",
    "aio-pika": "remove no_ack=True and use message.process()",
    "amqplib": "remove noAck: true and call channel.ack(message)",
    "Celery": "remove no_ack=True from the Queue and set task_acks_late = True",
}
DURABLE = {
    "pika": "channel.queue_declare(queue, durable=True)",
    "aio-pika": "channel.declare_queue(queue, durable=True)",
    "amqplib": "channel.assertQueue(queue, { durable: true })",
    "Celery": "Queue(name, durable=True)",
}
ADD_DEAD_LETTERS = (
    "give the queue a dead-letter exchange with a queue bound to it, so that such messages are kept"
)
NO_FIX = "None is needed in that case."
MAX_LOW_PREFETCH = 10  # a higher prefetch count is rarely what holds a worker back
_OTHERS_STAND_BY = "The table marks the other workers as standby."
KEEP_UP = "Add workers or speed up the tasks"

SKIPPED_ACK = Cause(
    "The code doesn't acknowledge some or all messages, for example after an error.",
    "The worker's log shows tasks that finished or failed, but its Unacked count doesn't fall.",
    "Acknowledge or dead-letter every message on every code path. More workers or a higher prefetch count would only"
    " delay the stall. Restarting the worker requeues what it holds.",
)
HANGS = Cause(
    "A task is taking very long, or hangs on a lock or on a call without a timeout.",
    "Take a stack dump of the worker. If you know how long a task may take, pass --longest-task.",
    "If it hangs, add a timeout and restart the worker, which requeues what it holds. A long task only needs a"
    " lower prefetch count if messages wait behind it.",
)
BUSY_ELSEWHERE = Cause(
    "The worker is busy with another of its queues, and this queue's messages are waiting their turn.",
    "Its log shows tasks from the other queue being finished.",
    "Set a low prefetch count so that the queues take turns, or give each queue its own workers.",
)
IN_PROGRESS = Cause(
    "The worker is processing all of them at once.",
    "Its log shows as many tasks in progress as it holds.",
    NO_FIX,
)
OPEN_BATCH = Cause(
    "The worker acknowledges in batches, and is waiting for its batch to fill.",
    "Compare its batch size with what it holds and with its prefetch count.",
    "Also finish a batch on a timer, and keep the prefetch count at least as high as the batch size.",
)
UNCOMMITTED = Cause(
    "The worker acknowledges inside a transaction that it hasn't committed. RabbitMQ reports such acknowledgements.",
    "Run `rabbitmqctl list_channels name acks_uncommitted`.",
    "Commit after acknowledging, or take the channel out of transaction mode.",
)
CELERY_RATE_LIMIT = Cause(
    "Rate-limited Celery tasks are filling the prefetch window, so other tasks wait although processes are free.",
    "`celery inspect active` shows free processes, and `celery inspect registered` shows a rate_limit.",
    "Route the limited task to its own queue and worker. The limit is per worker, so more workers would exceed it.",
)
LEAKED_CONSUMERS = Cause(
    "The program subscribes again and again, for example on each request or reconnect, and never cancels.",
    "The queue's page in the management UI lists many consumers from one process.",
    "Subscribe once, or close each channel when you're done with it, which also requeues what it holds.",
)
PLANNED_EXIT = Cause(
    "Workers exit on purpose, as in a deployment or after a set number of tasks, and return what they had prefetched.",
    "Their logs show clean shutdowns, and no message fails.",
    "Let each worker finish its task before it exits. A lower prefetch count means fewer redeliveries.",
)
CHANNEL_ERROR = Cause(
    "RabbitMQ closes the channel because a message is acknowledged twice, or on the wrong channel or thread.",
    'The broker\'s log says "PRECONDITION_FAILED - unknown delivery tag" or shows another channel error.',
    "Acknowledge each delivery exactly once, on the channel that received it. The messages themselves are fine.",
)
CRASH = Cause(
    "A message crashes the worker, and does so again each time it's redelivered.",
    "The worker's log shows a crash or an out-of-memory kill, always on the same message.",
    "Fix the crash. To get past such a message, use a quorum queue with a delivery limit and a dead-letter queue.",
)
STOPPED = Cause(
    "Something is stopping busy workers, such as an autoscaler, a deployment or a memory limit.",
    "Look for scaling events, restarts and kills at the times when the workers left.",
    "Let each worker finish its task before it's stopped. An autoscaler must count unacknowledged messages as well as"
    " ready ones.",
)
WORKER_DOWN = Cause(
    "No worker is running, or it consumes from another queue or virtual host.",
    "Look at the worker's process, its log and its queue name.",
    "Start a worker for this queue. The messages will be delivered then.",
)
NOT_RESUBSCRIBED = Cause(
    "A worker is still running, but lost its channel or its subscription and didn't subscribe again.",
    "The broker's log shows a closed channel, a missed heartbeat or a deleted queue.",
    "Restart the worker, and make it subscribe again whenever its channel closes or its consumer is canceled.",
)
CANNOT_SUBSCRIBE = Cause(
    "A worker is running but isn't subscribed, for example because it declares the queue with other arguments, lacks a"
    " permission, or was canceled when the queue was deleted and declared again.",
    'Its log or the broker\'s says "inequivalent arg", "ACCESS_REFUSED" or that a consumer was canceled.',
    "Make its declaration match the queue or grant the permission, and restart it.",
)
RING_BUFFER = Cause(
    "The queue is only meant to keep the latest messages, for someone to look at.",
    "No program is supposed to consume from it.",
    NO_FIX,
)
ON_DEMAND = Cause(
    "The workers only run on a schedule or on demand.",
    "Watch until their next run.",
    "None is needed if the messages can wait that long.",
)
UNREAD_RESULT = Cause(
    "The queue was made for one reply or task result, which nobody has read.",
    "There are many such queues, with generated names.",
    "Use one reply queue for each client, or turn results off if nobody reads them.",
)
PARKING = Cause(
    "This is a dead-letter or parking queue, which keeps failed messages for someone to look at.",
    "Get a message in the management UI, with requeueing, and read its x-death or error headers.",
    "Fix what made the messages fail, and then move them back to their queue.",
)
DELAY = Cause(
    "This is a delay queue, whose messages are meant to expire and move on.",
    "No program is supposed to consume from it.",
    NO_FIX,
)
BLOCKED_EXPIRY = Cause(
    "Messages have their own expirations, and only expire at the head of the queue, so a long one holds up the rest.",
    "Compare the expiration of the first message with those behind it.",
    "Use one queue for each delay, with a message TTL.",
)
SOME_RETRIES = Cause(
    "Some tasks fail temporarily, and succeed when they're retried.",
    "The worker's log shows different messages failing, and each one succeeding later.",
    "None is needed if that failure rate is expected. Otherwise, fix what the tasks depend on.",
)
CANCELED = Cause(
    "A consumer was canceled, but its channel is still open. Canceling doesn't return what was already delivered.",
    "`rabbitmqctl list_channels name consumer_count messages_unacknowledged` shows a channel with 0 consumers.",
    "If that client isn't still finishing them, close its channel or connection, which requeues the messages.",
)
UNACKED_GET = Cause(
    "A client fetched them with basic.get and hasn't acknowledged them.",
    "`rabbitmqctl list_channels name consumer_count messages_unacknowledged` shows its channel.",
    "Acknowledge each fetched message when its work is done. Closing the channel requeues them.",
)


def best(*candidates: Cause | bool | None) -> Causes:
    """Return the first few of the candidates that are causes. The others stand for causes that don't fit."""
    return tuple(dict.fromkeys(cause for cause in candidates if isinstance(cause, Cause)))[:MAX_CAUSES]


def with_setting(fix: str, settings: Mapping[str, str], evidence: QueueEvidence) -> str:
    """Return the fix, followed by the exact setting for each of the workers' client libraries."""
    return " ".join([fix, *(f"In {client}: {settings[client]}." for client in sorted(evidence.clients))])


def holds_delayed(evidence: QueueEvidence) -> bool:
    """Return True if the workers' framework keeps delayed tasks unacknowledged by design."""
    return "Celery" in evidence.clients or _is_dramatiq_delay(evidence)


def has_short_timeout(evidence: QueueEvidence) -> bool:
    """Return True if the consumer timeout is short enough to be a prime suspect."""
    return evidence.consumer_timeout is not None and evidence.consumer_timeout <= SHORT_TIMEOUT


def standstill(
    evidence: QueueEvidence, names: Sequence[str], seconds: float, *, keeps_receiving: bool
) -> Causes:
    """Return why these workers may have held messages for this many seconds without acknowledging any."""
    if _is_dramatiq_delay(evidence):
        return (delayed(evidence),)
    # If several workers have other queues on their channels, the API doesn't say which of them has the messages.
    holders = names or [name for name, worker in evidence.now.workers.items() if worker.load.unacknowledged]
    if holders and all(evidence.is_busy_elsewhere(name, seconds) for name in holders):
        return (BUSY_ELSEWHERE,)  # that rules out a missing acknowledgement, a hang and an open batch
    is_celery = "Celery" in evidence.clients
    workers = evidence.now.workers.values()
    holds_one = all(worker.load.unacknowledged <= 1 for worker in workers) or all(
        consumer.prefetch == 1 for consumer in evidence.now.subscriptions
    )
    has_refilled = any(_has_refilled(evidence.histories.get(name, ())) for name in names)
    # Code that skips acknowledgements would affect the other workers, too.
    has_stopped = evidence.pauses[-1] < MAX_LAG and all(
        evidence.workers[name].has_acknowledged for name in names
    )
    is_waiting_for_more = not evidence.windows_are_full and not keeps_receiving and not holds_one
    return best(
        any(worker.uncommitted for worker in workers) and UNCOMMITTED,
        climbs([reading.consumers for reading in evidence.readings]) and LEAKED_CONSUMERS,
        is_celery
        and not holds_one
        and (not evidence.now.ready or not evidence.finished[-1])
        and delayed(evidence),
        (is_celery or holds_one or has_stopped) and HANGS,
        is_celery and CELERY_RATE_LIMIT,
        is_celery and delayed(evidence),
        is_waiting_for_more and has_refilled and OPEN_BATCH,
        SKIPPED_ACK,
        HANGS,
        not holds_one and OPEN_BATCH,
    )


def piling_up(evidence: QueueEvidence, *, arrived: int, finished: int) -> Causes:
    """Return why workers may hold more and more messages, although they acknowledge some."""
    if _is_dramatiq_delay(evidence):
        return (delayed(evidence),)
    is_unlimited = any(map(evidence.has_no_limit, evidence.active))
    is_small_share = arrived - finished < finished / 2
    too_slow = Cause(
        "The workers are too slow, and the backlog is collecting in their memory"
        + (" because they have no prefetch limit." if is_unlimited else "."),
        "Their logs show that they're busy all the time, with increasingly old messages.",
        with_setting("Set a low prefetch count, and then add workers.", PREFETCH, evidence)
        + ("" if is_small_share or holds_delayed(evidence) else _workers_needed(evidence, arrived, finished)),
    )
    return best(
        climbs([reading.consumers for reading in evidence.readings]) and LEAKED_CONSUMERS,
        "Celery" in evidence.clients and delayed(evidence),
        late_limit(evidence),
        _single_active(evidence),
        *_vanished(evidence),
        is_small_share and "Celery" not in evidence.clients and SKIPPED_ACK,
        too_slow,
        SKIPPED_ACK,
        HANGS,
    )


def long_held(evidence: QueueEvidence) -> Causes:
    """Return why workers may keep holding some messages while they finish others quickly."""
    return best(
        evidence.has_consumers_sharing_a_channel and LEAKED_CONSUMERS,
        holds_delayed(evidence) and delayed(evidence),
        HANGS,
        SKIPPED_ACK,
    )


def too_slow(evidence: QueueEvidence, *, arrived: int, finished: int) -> Causes:
    """Return why messages may be waiting in the queue, although the workers acknowledge some."""
    active = evidence.active
    held = min(evidence.counts[-1].unacknowledged, sum(worker.load.unacknowledged for worker in active))
    turnover = held * evidence.seconds / max(1, evidence.work_done)
    is_celery = "Celery" in evidence.clients
    capacity = Cause(
        "There are too few workers for this load, or the tasks have become slower.",
        "The workers are busy all the time, or are waiting for a database or another service.",
        f"{KEEP_UP}.{_workers_needed(evidence, arrived, finished)}",
    )
    single_active = _single_active(evidence)
    polling = Cause(
        "Clients poll with basic.get, which fetches one message per round trip, and may sleep in between.",
        "Look for basic_get, get or receive in a loop.",
        "Subscribe with basic.consume and a prefetch count.",
    )
    batches = Cause(
        f"The worker waits for a batch that is larger than its prefetch count. Its acknowledgements have only"
        f" grown by multiples of {evidence.batch_size:,}, which is that count.",
        "Compare the batch size with the prefetch count. The worker is idle until its batch timer fires.",
        "Raise the prefetch count to at least the batch size.",
    )
    low_prefetch = Cause(
        "The prefetch count is holding the workers back. They may be holding messages rather than processing them,"
        " for example until a retry is due, or be able to process more at once.",
        "The workers have idle threads or CPU while messages are ready.",
        "Let retries wait in a delay queue. Raise the prefetch count to at least the worker's concurrency, or higher on"
        " a slow network.",
    )
    return best(
        single_active,
        evidence.is_polled and polling,
        *_vanished(evidence),
        bool(evidence.batch_size) and batches,
        is_celery and turnover >= SLOW_TURNOVER and CELERY_RATE_LIMIT,
        not evidence.now.consumers and not evidence.is_polled and ON_DEMAND,
        not single_active and capacity,  # more workers would only stand by
        is_celery and delayed(evidence),
        is_celery and CELERY_RATE_LIMIT,
        not is_celery
        and any(0 < worker.load.prefetch <= MAX_LOW_PREFETCH for worker in active)
        and low_prefetch,
        held > len(active) and not is_celery and SKIPPED_ACK,
    )


def requeueing(evidence: QueueEvidence, *, may_never_succeed: bool) -> Causes:
    """Return why workers that stay connected may keep returning messages."""
    fix = (
        f"Fix the error. Until then, {ADD_DEAD_LETTERS}, and only then stop requeueing after a few attempts."
    )
    if evidence.queue and evidence.queue.dead_letter_exchange is not None:
        fix = (
            "Fix the error. Until then, reject the message to the dead-letter exchange after a few attempts."
        )
    if evidence.queue and evidence.queue.type == "quorum" and evidence.now.broker.version >= (4, 3):
        fix += " Since RabbitMQ 4.3, basic.reject counts toward the delivery limit, but basic.nack doesn't."
    poison = Cause(
        "A message always fails, and the worker requeues it each time, with a nack or a reject.",
        "The worker's log shows the same message failing again and again.",
        fix,
    )
    outage = Cause(
        "Something that the tasks need is down, or one worker is broken, so good messages fail and are requeued.",
        "The log shows the same error for different messages.",
        "Fix that service or worker, and pause before requeueing. Don't discard the messages.",
    )
    if may_never_succeed:
        return best(poison, outage, evidence.work_done > 0 and SOME_RETRIES)
    return best(SOME_RETRIES, poison, outage)


def leaving(evidence: QueueEvidence, *, finished: int, is_keeping_up: bool) -> Causes:
    """Return why workers may leave with messages that they haven't acknowledged."""
    missed_heartbeats = _missed_heartbeats(evidence)
    may_miss_heartbeats = not evidence.workers or 0 < _heartbeat(evidence) <= evidence.usual_stay
    crash = CRASH
    if evidence.delivery_limit is not None:
        fix = "Fix the crash, and lower the prefetch count so that fewer good messages are returned along with it."
        crash = replace(CRASH, fix=fix)
    if evidence.lapsed >= max(1, len(evidence.departures)):
        return _vanished(evidence)
    is_planned = is_keeping_up and finished > 0
    # One bad message can't bring down several workers that are each stuck on different ones.
    is_stopped = not finished and evidence.leave_together
    return best(
        has_short_timeout(evidence) and _timed_out(evidence),
        _outlasts_heartbeats(evidence) and missed_heartbeats,
        is_planned and PLANNED_EXIT,
        bool(finished) and not is_planned and CHANNEL_ERROR,
        not is_stopped and crash,
        not finished and STOPPED,
        _may_acknowledge_wrongly(evidence) and CHANNEL_ERROR,
        may_miss_heartbeats and missed_heartbeats,
        bool(finished) and PLANNED_EXIT,
        _timed_out(evidence),
    )


def no_workers(evidence: QueueEvidence, *, is_parking: bool, may_delay: bool, has_let_any_go: bool) -> Causes:
    """Return why nothing may be consuming from a queue."""
    left_messages = evidence.counts[-1].delivered > evidence.finished[-1]
    if evidence.lapsed:
        is_planned = not left_messages and not evidence.readings[0].consumers
        return best(is_planned and ON_DEMAND, *_vanished(evidence), ON_DEMAND)
    return best(
        may_delay and not has_let_any_go and evidence.limit("message-ttl") is None and BLOCKED_EXPIRY,
        may_delay and DELAY,
        may_delay and evidence.limit("message-ttl") is None and BLOCKED_EXPIRY,
        is_parking and PARKING,
        evidence.keeps_only_the_latest and RING_BUFFER,
        left_messages and has_short_timeout(evidence) and _timed_out(evidence),
        len(evidence.pauses) > 1 and not evidence.readings[0].consumers and ON_DEMAND,
        left_messages and _outlasts_heartbeats(evidence) and _missed_heartbeats(evidence),
        left_messages and has_short_timeout(evidence) and NOT_RESUBSCRIBED,
        WORKER_DOWN,
        not evidence.counts[-1].delivered and not is_parking and not may_delay and CANNOT_SUBSCRIBE,
        left_messages and _may_acknowledge_wrongly(evidence) and CHANNEL_ERROR,
        bool(evidence.counts[-1].delivered) and not is_parking and NOT_RESUBSCRIBED,
        not is_parking and not may_delay and ON_DEMAND,
    )


def late_limit(evidence: QueueEvidence) -> Cause | None:
    """Return why a worker's prefetch count has no effect, if it has none."""
    limit = max((each.late_limit for each in evidence.workers.values() if not each.automatic), default=0)
    late = Cause(
        f"A worker sets its prefetch count after it subscribes, which is too late. Its channel has a count of"
        f" {limit:,}, but its consumer has none.",
        "Look at the order of the two calls in its code.",
        "Set the prefetch count (basic_qos) before you subscribe (basic_consume), and restart the worker.",
    )
    return late if limit else None


def _has_refilled(rows: Sequence[WorkerReading]) -> bool:
    """Return True if a worker has collected more messages since it drained, rather than having some left over."""
    held = [row.load.unacknowledged for row in rows]
    last_rise = max((index for index in range(1, len(held)) if held[index] > held[index - 1]), default=0)
    return has_drained(rows[:last_rise])


def _vanished(evidence: QueueEvidence) -> Causes:
    """Return why there may be fewer workers than at the start of the watch, if there are."""
    if evidence.lapsed:
        still_open = f"{plural(evidence.lapsed, 'worker')} lost a channel but stayed connected."
        return best(
            has_short_timeout(evidence) and _timed_out(evidence),
            replace(CHANNEL_ERROR, summary=f"{still_open} {CHANNEL_ERROR.summary}"),
            NOT_RESUBSCRIBED,
        )
    gone = Cause(
        f"The queue has lost {evidence.vanished:,} of its {evidence.vanished + evidence.now.consumers:,} consumers.",
        "Look for crashes in their logs, and at your deployment or autoscaler.",
        "Find out why they left, and bring them back.",
    )
    return best(bool(evidence.vanished and evidence.now.consumers) and gone)


def is_active_everywhere(cause: Cause) -> bool:
    """Return True for the cause that one worker is the single active consumer of several queues."""
    return cause.check == _OTHERS_STAND_BY


def _single_active(evidence: QueueEvidence) -> Cause | None:
    """Return why only one worker gets the messages, if the queue has a single active consumer."""
    if not evidence.queue or not evidence.queue.setting("single-active-consumer"):
        return None
    for worker in evidence.active:
        if worker.overall and evidence.now.spare_workers:
            queues = sorted(map(one_line, worker.overall.queues), key=natural)
            return Cause(
                f"One worker, {worker.load.worker}, is active on {len(queues):,} queues ({some(queues, MAX_NAMED)}),"
                " while another has no messages. RabbitMQ doesn't spread single active consumers over the workers.",
                _OTHERS_STAND_BY,
                "Make each worker subscribe to its own share of the queues first, and to the rest later as a standby."
                " More workers won't help on their own.",
            )
    return Cause(
        "The queue has a single active consumer, so it delivers nothing to the other workers.",
        "The table marks them as standby.",
        "Split the work over several queues, or speed up the tasks. More workers on this queue won't help.",
    )


def _workers_needed(evidence: QueueEvidence, arrived: int, finished: int) -> str:
    count = len(evidence.active)
    if not count or not arrived > finished > 0 or evidence.now.unlisted:
        return ""
    # This queue's rate says little about the capacity of a worker that also serves others.
    if any(evidence.now.held_elsewhere(name) for name in evidence.now.workers):
        return ""
    needed = math.ceil(count * arrived / finished)
    return f" At these rates, it would take at least {needed:,} workers instead of {count:,} to keep up."


def delayed(evidence: QueueEvidence) -> Cause:
    """Return why the workers' framework may be holding tasks on purpose."""
    timeout = evidence.consumer_timeout
    risk = (
        f" Any that are held for over {whole_seconds(timeout)} hit the consumer timeout." if timeout else ""
    )
    if _is_dramatiq_delay(evidence):
        return Cause(
            f"Dramatiq holds the delayed messages and retries of a .DQ queue, unacknowledged, until they're due.{risk}",
            "Look at the delays and the retry backoff of your actors, and for failures in the log.",
            "Short delays are fine. For long ones, use a scheduler.",
        )
    return Cause(
        f"Celery holds tasks with a countdown or an ETA, and retries, unacknowledged until they're due."
        f" They can fill the prefetch window.{risk}",
        "`celery inspect scheduled` lists them.",
        "For short delays, allow a larger prefetch window. For long ones, delay in the broker or use a scheduler.",
    )


def _is_dramatiq_delay(evidence: QueueEvidence) -> bool:
    return evidence.queue is not None and evidence.queue.name.endswith(".DQ")


def _may_acknowledge_wrongly(evidence: QueueEvidence) -> bool:
    """Return True if the queue has ever had an acknowledgement, or a worker has lost just its channel."""
    return bool(evidence.finished[-1] or evidence.lapsed)


def _heartbeat(evidence: QueueEvidence) -> int:
    return min((worker.heartbeat for worker in evidence.workers.values() if worker.heartbeat), default=0)


def _outlasts_heartbeats(evidence: QueueEvidence) -> bool:
    """Return True if the workers have been silent for long enough to miss their heartbeats."""
    heartbeat = _heartbeat(evidence)
    return 0 < heartbeat <= min(evidence.usual_stay, max(MAX_LAG, *evidence.pauses))


def _missed_heartbeats(evidence: QueueEvidence) -> Cause:
    heartbeat = _heartbeat(evidence)
    return Cause(
        "A long task blocks the client's event loop, so it misses its heartbeats and RabbitMQ disconnects it."
        + (f" The heartbeat timeout is {duration(heartbeat)}." if heartbeat else ""),
        'The broker\'s log says "missed heartbeats from client".',
        "Run tasks on a separate thread from the connection, or raise the heartbeat timeout above the longest task.",
    )


def _timed_out(evidence: QueueEvidence) -> Cause | None:
    timeout = evidence.consumer_timeout
    if timeout is None or timeout > evidence.usual_stay:
        return None  # a timeout can't explain workers that mostly leave sooner
    effect = "cancels the consumer" if evidence.now.broker.version >= (4, 3) else "closes its channel"
    return Cause(
        f"A worker holds a message for longer than the consumer timeout of {whole_seconds(timeout)}, so RabbitMQ"
        f" {effect} and requeues its messages.",
        "The broker's log says that a delivery acknowledgement timed out.",
        "Make sure that every code path acknowledges. If the work really takes that long, raise the timeout, or use"
        " smaller batches or a lower prefetch count."
        + (" A countdown or an ETA counts as holding the message." if "Celery" in evidence.clients else ""),
    )
