"""The symptoms in the state of the broker, and in the settings of a queue and its consumers."""

from labkit.base.words import listed, plural
from labkit.management import Queue
from labkit.tools.diagnosis.measuring.balance import waiting
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence
from labkit.tools.diagnosis.measuring.readings import MAX_LAG
from labkit.tools.diagnosis.measuring.windows import TREND, climbs, count_rises
from labkit.tools.diagnosis.symptoms import causes
from labkit.tools.diagnosis.symptoms.findings import Cause, QueueFinding
from labkit.tools.diagnosis.symptoms.worker_symptoms import with_verb

MIN_DELETED = 10  # waiting messages; a worker may have finished fewer since the last report
DOWN_STATES = ("down", "crashed", "stopped", "minority")
ALARM_CAUSES = {
    "memory": Cause(
        "The node is above its memory watermark, often because of long queues or many connections.",
        "Run `rabbitmq-diagnostics memory_breakdown`.",
        "Let the workers drain the queues, add memory, or raise vm_memory_high_watermark if it's set too low.",
    ),
    "disk": Cause(
        "The node has less free disk space than its limit.",
        "Run `rabbitmq-diagnostics status`, and compare the free space with disk_free_limit.",
        "Free or add disk space, or lower disk_free_limit if it's set too high.",
    ),
}
MIN_LEAK = 20  # connections, channels or queues
LEAK_SHARE = 0.02  # of those that there were at first
LEAKS = {
    "connections": Cause(
        "A program opens a connection for each request or message, and doesn't close it.",
        "The Connections page of the management UI lists many from one host.",
        "Open one connection and reuse it.",
    ),
    "channels": Cause(
        "A program opens a channel for each request or message, and doesn't close it.",
        "`rabbitmqctl list_connections name channels channel_max` shows which one.",
        "Reuse one channel, or close each one after use.",
    ),
    "queues": Cause(
        "A program declares a queue for each reply or task result, and doesn't delete it.",
        "The Queues page of the management UI lists many with generated names.",
        "Use one reply queue for each client, or turn results off if nobody reads them.",
    ),
}
STARTING = Cause("Programs are being started or scaled up.", "The numbers level off.", causes.NO_FIX)
SHARED_CONNECTION = Cause(
    "The worker publishes on the connection that it consumes on. RabbitMQ stops reading from a connection that"
    " publishes during an alarm, so it doesn't see the acknowledgements either.",
    "`rabbitmqctl list_connections name state` shows it as blocked.",
    "Clear the alarm, and publish on a separate connection. Restarting the worker won't help.",
)


def unavailable(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if RabbitMQ says that the queue isn't running."""
    if evidence.queue is None or evidence.queue.state not in DOWN_STATES:
        return None
    node_down = Cause(
        "The node that hosts it is down, or most of its replicas are.",
        "Run `rabbitmq-diagnostics cluster_status`, and read the broker's log.",
        "Start the missing nodes. Don't delete the queue, because its messages are on them.",
    )
    title = f"RabbitMQ reports the queue's state as {evidence.queue.state!r}"
    return QueueFinding(
        "unavailable", title, "It can't accept or deliver messages in that state.", (node_down,)
    )


def alarm(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if a resource alarm is in effect."""
    alarms = evidence.now.broker.alarms
    if not alarms:
        return None
    resources = sorted({each.resource for each in alarms})
    nodes = sorted({each.node for each in alarms})
    return QueueFinding(
        "alarm",
        f"A {listed(resources)} alarm is in effect on {listed(nodes)}",
        "Until it clears, RabbitMQ blocks every connection that publishes, on all nodes.",
        tuple(ALARM_CAUSES[resource] for resource in resources),
    )


def blocked(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if RabbitMQ has stopped reading from a worker's connection."""
    names = [name for name, worker in evidence.now.workers.items() if worker.blocked]
    if not names:
        return None
    held = sum(map(evidence.now.held_by, names))
    return QueueFinding(
        "blocked",
        f"{with_verb(names, 'is', 'are')} blocked by a resource alarm",
        f"{'It holds' if len(names) == 1 else 'They hold'} {plural(held, 'message')}, and can't acknowledge any"
        " until the alarm clears.",
        (SHARED_CONNECTION,),
        tuple(names),
        size=held,
    )


def unroutable(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if messages in the queue's virtual host keep reaching no queue at all."""
    counts = [reading.broker.unroutable for reading in evidence.readings]
    if counts[-1] <= counts[0] or evidence.seconds < MAX_LAG:
        return None
    count = counts[-1] - counts[0]
    wrong_route = Cause(
        "A publisher uses the wrong exchange or routing key, or a binding is missing.",
        "The Channels page of the management UI shows who publishes them. Compare its routing key with the bindings.",
        "Correct the key or add the binding. Publish with the mandatory flag to be told next time.",
    )
    events = Cause(
        "They are events that nobody subscribes to, such as Celery's while no monitor is running.",
        "Find out what that publisher sends.",
        causes.NO_FIX,
    )
    return QueueFinding(
        "unroutable",
        f"In {evidence.span}, {plural(count, 'message')} published in the virtual host"
        f" {evidence.now.broker.vhost!r} reached no queue",
        "RabbitMQ dropped them, or returned them to the publisher. The API doesn't say where they were meant to go.",
        (events, wrong_route) if "Celery" in evidence.clients else (wrong_route, events),
        warning=False,
        size=count,
    )


def leak(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if the broker has more and more connections, channels or queues."""
    if evidence.seconds < TREND:
        return None
    growth = {}
    for kind in LEAKS:
        counts = [reading.broker.totals.get(kind, 0) for reading in evidence.readings]
        if counts[-1] - counts[0] >= max(MIN_LEAK, counts[0] * LEAK_SHARE) and climbs(counts):
            growth[kind] = f"the number of {kind} grew from {counts[0]:,} to {counts[-1]:,}"
    if not growth:
        return None
    return QueueFinding(
        "leak",
        f"On the whole broker, {listed(list(growth.values()))} in {evidence.span}",
        "Each one takes memory, and a client that reaches a limit can't open more.",
        causes.best(*(LEAKS[kind] for kind in growth), STARTING),
        warning=False,
    )


def auto_ack(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if workers of a shared queue don't acknowledge. For replies and broadcasts, that's normal."""
    workers = evidence.now.workers
    names = [name for name, worker in workers.items() if worker.automatic]
    automatic = evidence.traffic.automatic
    if not (names or automatic) or (evidence.queue and evidence.queue.private):
        return None
    is_mixed = bool(names) and any(not worker.automatic for worker in workers.values())
    stray = Cause(
        "A stray consumer, such as a debugging script, is taking a share of the messages.",
        "Find the process behind that connection.",
        "Stop it, or give it a queue of its own.",
    )
    unsafe = Cause(
        "The worker subscribed without acknowledgements, so no prefetch limit applies to it either.",
        "Compare its log with the deliveries, and watch its memory.",
        causes.with_setting(
            "Unless messages may be lost, acknowledge each one after its work is done, and set a prefetch count.",
            causes.MANUAL_ACKS,
            evidence,
        ),
    )
    needless_ack = Cause(
        "The code also acknowledges each message itself, so RabbitMQ closes the channel.",
        'The broker\'s log says "PRECONDITION_FAILED - unknown delivery tag".',
        causes.with_setting("Subscribe with manual acknowledgement.", causes.MANUAL_ACKS, evidence),
    )
    is_repeated = count_rises([counts.automatic for counts in evidence.counts]) > 2
    keeps_leaving = is_repeated and (
        evidence.has_brief_workers or len(evidence.departures) > max(1, evidence.vanished)
    )
    title = "Messages were taken with automatic acknowledgement"
    if keeps_leaving:
        title = "Workers with automatic acknowledgement keep disconnecting"
    elif names:
        contrast = ", unlike the other workers" if is_mixed else ""
        title = f"{with_verb(names, 'uses', 'use')} automatic acknowledgement{contrast}"
    return QueueFinding(
        "auto-ack",
        title,
        f"RabbitMQ deleted {plural(automatic, 'message')} on delivery in {evidence.span}. The API can't show whether"
        " that work gets done or is shared evenly, and a crash loses whatever a worker hasn't finished.",
        causes.best(keeps_leaving and needless_ack, is_mixed and stray, unsafe),
        tuple(names),
        is_mixed,
        len(names),
    )


def not_durable(evidence: QueueEvidence) -> QueueFinding | None:
    """Return a finding if a queue that workers share can be deleted along with its messages."""
    queue = evidence.queue
    if queue is None or queue.exclusive:
        return None
    fix = (
        "If the messages matter, drain the queue, and declare a durable one without auto-delete in its place."
    )
    cause = Cause(
        "It was declared as a temporary queue.",
        "The queue's page in the management UI shows its features.",
        causes.with_setting(f"{fix} Publish persistent messages.", causes.DURABLE, evidence),
    )
    if queue.auto_delete:
        # Replies and broadcasts don't wait in their queue.
        if not evidence.now.consumers or not evidence.is_backed_up:
            return None
        title = "The queue will be deleted when its last consumer leaves"
        facts = f"It's an auto-delete queue, and has {plural(queue.ready, 'waiting message')}."
    elif not queue.durable:
        title = "The queue won't survive a broker restart"
        facts = "It isn't durable, so a restart deletes it along with its messages, even the persistent ones."
    else:
        return None
    return QueueFinding("not-durable", title, facts, (cause,), warning=False)


def deleted(queue: Queue) -> QueueFinding | None:
    """Return a finding about a queue that is gone, given its last reading, if it may have taken messages with it."""
    count = waiting(queue) + queue.unacknowledged
    # A queue for one reply or result is meant to go away.
    if queue.exclusive or not count or queue.published <= 1:
        return None
    durable = "Use a durable queue without auto-delete or an expiry."
    auto_delete = Cause(
        "It's an auto-delete queue, and its last consumer left.",
        "Find out whether a worker restarted.",
        durable,
    )
    expired = Cause(
        "It has an expiry (x-expires), and had no consumer for that long. Publishing doesn't count as using it.",
        "Look at its arguments and policies.",
        durable,
    )
    by_hand = Cause(
        "Someone or some program deleted it.",
        "Look for a delete in startup code and deployment scripts.",
        "Remove that, declare the queue again, and make sure that the workers subscribe again.",
    )
    return QueueFinding(
        "deleted",
        "The queue was deleted during the watch",
        f"It had {plural(count, 'message')} when it last reported.",
        causes.best(
            queue.auto_delete and auto_delete, queue.setting("expires") is not None and expired, by_hand
        ),
        warning=waiting(queue) >= MIN_DELETED,
        size=count,
    )
