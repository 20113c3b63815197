"""The problems that a watch can find, each with its fix and the lesson that explains it."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

Problem = Literal[
    "hoarding",
    "auto-ack",
    "not-acknowledging",
    "not-durable",
    "redelivery-loop",
    "too-few-workers",
    "no-workers",
]

LESSONS: dict[Problem, str] = {
    "hoarding": "05_fair_dispatch.ipynb",
    "auto-ack": "02_lost_messages.ipynb",
    "not-acknowledging": "03_manual_acknowledgement.ipynb",
    "not-durable": "04_durability.ipynb",
    "redelivery-loop": "06_failures_and_retries.ipynb",
    "too-few-workers": "13_how_many_workers.ipynb",
    "no-workers": "08_observability.ipynb",
}
FIXES: dict[Problem, str] = {
    "hoarding": "Set a low prefetch count before subscribing, so that the backlog stays in the queue.",
    "auto-ack": "Acknowledge each message manually, after its work is done.",
    "not-acknowledging": "Look for a task that hangs, or a code path that skips the acknowledgement. Restarting the"
    " worker requeues its messages.",
    "not-durable": "Drain and delete the queue, declare it again as durable, and publish persistent messages.",
    "redelivery-loop": "Find the failing message in the workers' logs. Reject it without requeueing, and give the"
    " queue a dead-letter exchange, or use a quorum queue with a delivery limit.",
    "too-few-workers": "Add workers, or make the tasks faster.",
    "no-workers": "Start a worker. If one is running, check its log, its queue name and its virtual host.",
}
# The first word of the product that a client reports to the broker. Celery connects through py-amqp.
CLIENTS = {"pika": "pika", "py-amqp": "Celery", "amqplib": "amqplib"}
SETTINGS: dict[tuple[Problem, str], str] = {
    ("hoarding", "pika"): "channel.basic_qos(prefetch_count=1)",
    ("hoarding", "Celery"): "worker_prefetch_multiplier = 1 and task_acks_late = True (tasks with an ETA or a"
    " countdown are held regardless)",
    ("hoarding", "amqplib"): "channel.prefetch(1)",
    ("auto-ack", "pika"): "remove auto_ack=True and call channel.basic_ack(method.delivery_tag)",
    ("auto-ack", "Celery"): "remove no_ack=True from the Queue and set task_acks_late = True",
    ("auto-ack", "amqplib"): "remove noAck: true and call channel.ack(message)",
    ("not-acknowledging", "Celery"): "task_time_limit ends a task that hangs",
    ("not-durable", "pika"): "channel.queue_declare(queue, durable=True)",
    ("not-durable", "Celery"): "Queue(name, durable=True)",
    ("not-durable", "amqplib"): "channel.assertQueue(queue, { durable: true })",
    ("redelivery-loop", "pika"): "channel.basic_reject(method.delivery_tag, requeue=False)",
    ("redelivery-loop", "Celery"): "raise Reject(requeue=False)",
    ("redelivery-loop", "amqplib"): "channel.nack(message, false, false)",
}


@dataclass(frozen=True)
class Finding:
    """Something that the management API shows about a queue or its workers.

    Attributes:
        problem: The kind of problem, such as ``"hoarding"``.
        title: The finding in one sentence.
        evidence: The numbers that it rests on.
        fix: What to do about it.
        workers: The names of the workers that it concerns.
        warning: False if a healthy system could look the same, in which case the evidence says so.
        size: How serious it is, for comparison with other findings of the same problem.
        last_seen: None while it still applies. After that, when it last did, in seconds since the watch began.
    """

    problem: Problem
    title: str
    evidence: str
    fix: str
    workers: tuple[str, ...] = ()
    warning: bool = True
    size: float = 0
    last_seen: float | None = None

    @property
    def lesson(self) -> str:
        """The file name of the notebook that explains the problem."""
        return LESSONS[self.problem]


def client_name(library: str) -> str:
    """Return the name by which users know the client that reports this library, or "" if the lab doesn't know it."""
    return CLIENTS.get(library.partition(" ")[0].lower(), "")


def fix_for(problem: Problem, libraries: Iterable[str] = ()) -> str:
    """Return the fix for a problem, with the exact setting for each of these client libraries that the lab knows."""
    clients = set(map(client_name, libraries))
    settings = [
        f"In {client}: {SETTINGS[problem, client]}."
        for client in sorted(clients)
        if (problem, client) in SETTINGS
    ]
    return " ".join([FIXES[problem], *settings])
