"""The symptoms of messages that leave a queue without an acknowledgement, and their causes."""

import itertools
import re

from labkit.base.words import duration, plural, some
from labkit.loads.load import Load
from labkit.tools.diagnosis.measuring.balance import Remainder
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence
from labkit.tools.diagnosis.measuring.readings import one_line
from labkit.tools.diagnosis.measuring.windows import acks_text, backlog_change, counted_since
from labkit.tools.diagnosis.symptoms.causes import (
    ADD_DEAD_LETTERS,
    KEEP_UP,
    RING_BUFFER,
    SOME_RETRIES,
    Causes,
    best,
)
from labkit.tools.diagnosis.symptoms.findings import Cause, QueueFinding

MIN_LOST = 5  # messages for a warning
LOSS_SHARE = 0.1  # of the deliveries; a few rejections may be messages that really are invalid
LOOP_SHARE = 0.6  # of the deliveries; if every message is retried once, it's half of them
LONGEST_DELAY = 3600.0  # seconds of TTL up to which a queue may be a delay queue
DELAY_NAME = re.compile(r"delay|retry|wait|schedul|defer|backoff", re.I)

OWN_EXPIRATION = Cause(
    "The publisher sets an expiration on each message, and they expire before a worker is free.",
    "Look for `expiration` in the publisher's code, or in the properties of a waiting message.",
    f"{KEEP_UP}, or remove the expiration.",
)
SILENT_CYCLE = Cause(
    "They are lost for good if their dead-letter route leads back here. RabbitMQ drops a message that completes such a"
    " cycle without having been rejected.",
    "Follow the dead-letter settings from queue to queue.",
    "Dead-letter expired messages to a queue that a worker consumes, or remove this queue's TTL.",
)
PURGE = Cause(
    "Someone or some program purged the queue.",
    "Look for a purge in startup code, scheduled jobs and the management UI's access log.",
    "Remove the purge, and publish the messages again.",
)
BRIEF_CONSUMER = Cause(
    "An AMQP 1.0 or MQTT consumer or a local shovel took them, and left before the API listed it.",
    "Look for short-lived connections and shovels in the broker's log.",
    "None is needed if that's intended. RabbitMQ doesn't count those deliveries.",
)
ENDLESS_RETRIES = Cause(
    "Messages that always fail loop through a retry queue, with no limit on their attempts, or each retry is copied"
    " to several queues.",
    "The count in a message's x-death header keeps rising, or the retry queue dead-letters to a fanout exchange.",
    "Return each retry to its own queue only. After a few attempts, move the message to a parking queue.",
)
FAILING_TASKS = Cause(
    "The worker fails on these messages and rejects them without requeueing, which frameworks do after an exception.",
    "Its log shows the errors. If only one worker does it, compare its version and settings with the others'.",
    "Fix the error, or stop that worker. A dead-letter queue keeps rejected messages, for another attempt.",
)
INVALID_MESSAGES = Cause(
    "The worker rejects some messages on purpose, because they're invalid.",
    "Its log shows why it rejects them.",
    "None is needed if that many are expected.",
)
UNKNOWN_TASK = Cause(
    "A Celery worker doesn't know the task, because it runs an old release, or another application shares the queue.",
    'Its log says "unregistered task" or "unknown message". Compare the workers with `celery inspect registered`.',
    "Stop or update that worker, and give each application its own queue.",
)


def is_delay_queue(evidence: QueueEvidence) -> bool:
    """Return True if the queue has never had a worker, and its messages are meant to expire into another queue."""
    queue = evidence.queue
    if queue is None or queue.dead_letter_exchange is None or evidence.now.consumers or queue.delivered:
        return False
    ttl = evidence.limit("message-ttl")
    if DELAY_NAME.search(queue.name) or (ttl is not None and ttl <= 1000 * LONGEST_DELAY):
        return True
    return not evidence.overflow and evidence.balance is not None and evidence.balance.dropped.is_likely


def dropped(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if messages leave the queue without being delivered."""
    queue = evidence.queue
    balance = evidence.balance
    if queue is None or balance is None:
        return None
    lost = balance.dropped
    step = "delivered"
    if not lost.is_likely:
        # The total can be clear although neither of its two parts is.
        if not balance.missing.is_likely or balance.released.is_likely:
            return None
        lost = balance.missing
        step = "acknowledged"
    goes_nowhere = _missing_route(evidence)
    refuses = evidence.overflow == "reject-publish"
    if is_delay_queue(evidence):
        # Its messages are meant to expire, but not to be refused.
        may_bypass = refuses and _has_reached(evidence, 1)
        causes = best(goes_nowhere, may_bypass and _overflow(evidence))
    else:
        may_bypass = _has_sudden_fall(evidence) or (refuses and _may_be_full(evidence))
        causes = _dropping_causes(evidence)
    if not causes:
        return None
    fate = destination(evidence)
    if queue.dead_letter_exchange is not None:
        fate += f" RabbitMQ doesn't dead-letter messages that are {'refused or ' if refuses else ''}purged."
    is_by_design = queue.private or evidence.limit("max-length") == 1 or evidence.keeps_only_the_latest
    is_kept = queue.dead_letter_exchange is not None and not goes_nowhere and not may_bypass
    how = "acknowledged automatically" if balance.automatic > balance.acknowledged else "acknowledged"
    is_much = lost.value >= MIN_LOST and (not is_kept or lost.value >= LOSS_SHARE * balance.published)
    return QueueFinding(
        "dropped",
        f"{_about(lost)} {_may_have(lost)}left the queue without being {step} in {evidence.span}",
        f"Meanwhile, {plural(balance.published, 'was', 'were')} published and {balance.finished:,} {how}, and"
        f" {backlog_change(evidence.readings)}. {_doubt(lost)}{fate}",
        causes,
        warning=lost.is_certain and is_much and not is_by_design,
        size=lost.value,
    )


def rejected(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if deliveries end without an acknowledgement, and aren't redelivered."""
    queue = evidence.queue
    balance = evidence.balance
    if queue is None or balance is None or not balance.released.is_likely:
        return None
    # What a worker returns by leaving looks the same until it's redelivered, but it stays in the queue.
    is_gone = balance.missing.is_certain or (balance.missing.is_likely and balance.released.is_certain)
    if evidence.has_turnover and not is_gone:
        return None
    count = balance.released
    share = count.value / max(1, balance.delivered - balance.redelivered)
    goes_nowhere = _missing_route(evidence)
    has_exchange = queue.dead_letter_exchange is not None
    # Messages that were only returned, and are waiting their turn, look like new arrivals too.
    can_come_back = not goes_nowhere if has_exchange else 2 * balance.ready < count.value
    comes_back = can_come_back and balance.uncounted.is_likely and balance.missing.value < count.value / 2
    sentences = [
        f"RabbitMQ reported {plural(balance.delivered, 'delivery', 'deliveries')} and {acks_text(balance.finished)}."
    ]
    culprits = _rejecting_workers(evidence)
    for load in culprits[:2]:
        sentences.append(f"{load.worker} received {load.delivered:,} and acknowledged {load.acknowledged:,}.")
    has_left = balance.missing.is_likely or (count.is_certain and 2 * balance.ready < count.value)
    if comes_back:
        sentences.append(
            f"{_about(balance.uncounted)} arrived without being published, as returning dead letters do."
        )
        is_serious = share >= LOOP_SHARE
    elif has_exchange or has_left:
        sentences.append(_doubt(count) + destination(evidence))
        # A worker may discard a message on purpose, but one that it returned was meant to be tried again.
        is_unintended = goes_nowhere or (not has_exchange and _may_reach_delivery_limit(evidence))
        least_share = 0 if is_unintended else LOOP_SHARE / 2 if has_exchange else LOSS_SHARE
        is_serious = share >= least_share and has_left
    else:
        sentences.append("The API's lag leaves open whether they were discarded or returned to the queue.")
        is_serious = False
    return QueueFinding(
        "rejected",
        f"{_about(count, 'delivery', 'deliveries')} {_may_have(count)}ended without an acknowledgement in"
        f" {evidence.span}",
        " ".join(sentences),
        best(goes_nowhere, *_rejecting_causes(evidence, comes_back=comes_back, is_most=share >= 0.5)),
        tuple(load.worker for load in culprits),
        is_serious and count.is_certain and count.value >= MIN_LOST,
        count.value,
    )


def destination(evidence: QueueEvidence) -> str:
    """Return a sentence on what happens to messages that leave the queue unacknowledged."""
    exchange = evidence.queue and evidence.queue.dead_letter_exchange
    targets = evidence.now.dead_letter_targets
    if exchange is None:
        return "The queue has no dead-letter exchange, so what leaves it unacknowledged is lost."
    name = f"exchange {one_line(exchange)!r}" if exchange else "default exchange"
    if targets == ():
        return f"The queue dead-letters to the {name}, which has no queue for them, so they're lost."
    onward = f", which routes to {some([repr(one_line(target)) for target in targets], 3)}" if targets else ""
    return f"The queue dead-letters to the {name}{onward}."


def _rejecting_workers(evidence: QueueEvidence) -> list[Load]:
    """Return the deliveries and acknowledgements of each worker that let go of messages, the worst first."""
    released = []
    for name, rows in evidence.histories.items():
        load = counted_since(rows[0].load, rows[-1].load)
        count = load.delivered - load.acknowledged - max(row.load.unacknowledged for row in rows)
        if count >= MIN_LOST and not rows[-1].shared and not rows[-1].automatic:
            released.append((count, name, load))
    return [load for _, _, load in sorted(released, reverse=True)]


def _about(count: Remainder, one: str = "message", many: str = "messages") -> str:
    return f"About {plural(count.value, one, many)}" if count.margin else plural(count.value, one, many)


def _may_have(count: Remainder) -> str:
    return "" if count.is_certain else "may have "


def _doubt(count: Remainder) -> str:
    doubt = f"The API's lag could still explain up to {count.margin:,}, so watch for longer. "
    return "" if count.is_certain else doubt


def _dropping_causes(evidence: QueueEvidence) -> Causes:
    """Return why messages may leave a queue without being delivered."""
    overflow = _overflow(evidence)
    purge = _has_sudden_fall(evidence) and PURGE
    settings = best(
        evidence.keeps_only_the_latest and RING_BUFFER,
        _has_reached(evidence, 1) and overflow,
        _expiry(evidence),
        _may_be_full(evidence) and overflow,
    )
    causes = (
        best(*settings, purge) if settings else best(purge, OWN_EXPIRATION, overflow, PURGE, BRIEF_CONSUMER)
    )
    # A fault in the dead-letter route only matters for messages that take that route.
    bypassing = (PURGE, overflow) if evidence.overflow == "reject-publish" else (PURGE,)
    if causes[0] in bypassing:
        return best(*causes, _expiry(evidence) and _missing_route(evidence))
    queue = evidence.queue
    targets = evidence.now.dead_letter_targets or ()
    may_cycle = any(DELAY_NAME.search(target) or (queue and target == queue.name) for target in targets)
    return best(_missing_route(evidence), *settings, may_cycle and SILENT_CYCLE, *causes)


def _expiry(evidence: QueueEvidence) -> Cause | None:
    ttl = evidence.limit("message-ttl")
    if ttl is None:
        return None
    return Cause(
        f"They expire: the queue has a message TTL of {duration(ttl / 1000)}.",
        "The queue's page in the management UI shows the TTL, as an argument or a policy.",
        f"{_raise_limit(evidence, 'TTL')}{_keep_them(evidence)}",
    )


def _overflow(evidence: QueueEvidence) -> Cause | None:
    if evidence.overflow is None:
        return None
    length = evidence.limit("max-length")
    limit = f"{evidence.limit('max-length-bytes'):,} bytes" if length is None else plural(length, "message")
    fix = _raise_limit(evidence, "limit")
    if evidence.overflow == "drop-head":
        return Cause(
            f"The queue is full at {limit}, so each new message pushes out the oldest.",
            "The queue's page in the management UI shows the limit, as an argument or a policy.",
            f"{fix}{_keep_them(evidence)}",
        )
    return Cause(
        f"The queue is full at {limit}, so RabbitMQ refuses new messages.",
        "Publishers get a nack if they use publisher confirms, and no error otherwise.",
        f"{fix} Make publishers use confirms and retry.",
    )


def _raise_limit(evidence: QueueEvidence, name: str) -> str:
    if is_delay_queue(evidence):
        return f"Raise the {name}."
    first_step = KEEP_UP if evidence.now.consumers or evidence.is_polled else "Start a worker"
    return f"{first_step}, or raise the {name}."


def _keep_them(evidence: QueueEvidence) -> str:
    has_exchange = evidence.queue is not None and evidence.queue.dead_letter_exchange is not None
    return "" if has_exchange else f" Also {ADD_DEAD_LETTERS}."


def _has_reached(evidence: QueueEvidence, share: float) -> bool:
    """Return True if the ready messages have reached this share of the queue's maximum length."""
    length = evidence.limit("max-length")
    return length is not None and any((reading.ready or 0) >= share * length for reading in evidence.readings)


def _may_be_full(evidence: QueueEvidence) -> bool:
    return evidence.limit("max-length-bytes") is not None or _has_reached(evidence, 0.5)


def _has_sudden_fall(evidence: QueueEvidence) -> bool:
    """Return True if most of the ready messages vanished between two readings, as they do in a purge."""
    # The deliveries behind a fall can be spread over two reports.
    least = MIN_LOST + 2 * evidence.largest_delivery_step
    ready = [reading.ready or 0 for reading in evidence.readings]
    return any(earlier - later >= max(least, later) for earlier, later in itertools.pairwise(ready))


def _rejecting_causes(evidence: QueueEvidence, *, comes_back: bool, is_most: bool) -> Causes:
    """Return why delivered messages may never be acknowledged."""
    if comes_back:
        return best(is_most and ENDLESS_RETRIES, SOME_RETRIES, ENDLESS_RETRIES)
    delivery_limit = Cause(
        f"They were returned so often that they reached the queue's delivery limit of {evidence.delivery_limit}.",
        "The worker's log shows the same messages failing or being interrupted repeatedly.",
        "Fix the error that causes the requeues, and pause between attempts or raise the limit."
        + _keep_them(evidence),
    )
    is_redelivering = evidence.traffic.redelivered > 0
    return best(
        _may_reach_delivery_limit(evidence) and delivery_limit,
        "Celery" in evidence.clients and UNKNOWN_TASK,
        FAILING_TASKS,
        not is_most and INVALID_MESSAGES,
        is_redelivering and _expiry(evidence),
    )


def _missing_route(evidence: QueueEvidence) -> Cause | None:
    """Return why messages that leave the queue unacknowledged are lost, if its dead-letter exchange is to blame."""
    if evidence.now.dead_letter_targets != ():
        return None
    return Cause(
        "The dead-letter exchange doesn't exist, or no queue is bound to it with the messages' routing key.",
        "Compare the queue's dead-letter settings with that exchange's bindings in the management UI.",
        "Declare the exchange and bind a queue to it, or set a dead-letter routing key that matches a binding.",
    )


def _may_reach_delivery_limit(evidence: QueueEvidence) -> bool:
    """Return True if messages are being redelivered from a queue that drops them after too many attempts."""
    return evidence.delivery_limit is not None and evidence.traffic.redelivered > 0
