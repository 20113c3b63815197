"""Run a pika callback that retries its tasks, and read the timing of the attempts from the run."""

from __future__ import annotations

import itertools
from typing import Any

from labkit.brokers.connection import connect
from labkit.exercises.shared.exercise import Function
from labkit.lab import Lab
from labkit.results.run import Run

CONSUME_TIMEOUT = 20.0  # seconds after which a worker of ``consume`` is stopped


def consume(
    lab: Lab,
    queue: str,
    on_message: Function,
    *,
    name: str,
    deliveries: int | None = None,
    confirms: bool = False,
) -> Run:
    """Run a pika callback as the worker Ada, with a prefetch of 1, and return the run.

    It stops after this many ``deliveries``, when the callback stops it, or after ``CONSUME_TIMEOUT`` seconds.
    With ``confirms``, the channel's ``basic_publish`` waits for RabbitMQ's confirm, and raises an error without one.
    """
    numbers = itertools.count(1)

    def counting(channel: Any, *message: object) -> None:
        on_message(channel, *message)
        if next(numbers) == deliveries:
            channel.stop_consuming()

    with lab.tap() as parameters:
        parameters.client_properties = {"connection_name": "Ada"}
        connection = connect(parameters)
        channel: Any = connection.channel()
        channel.basic_qos(prefetch_count=1)
        if confirms:
            channel.confirm_delivery()
        channel.basic_consume(queue, counting)
        connection.call_later(CONSUME_TIMEOUT, channel.stop_consuming)
        channel.start_consuming()
        connection.close()
        return lab.finish(name=name)


def start_times(run: Run) -> dict[str, list[float]]:
    """Return when each attempt started, in seconds, by the task's label."""
    starts: dict[str, list[float]] = {}
    for span in run.ledger.spans():
        starts.setdefault(run.ledger.label(span.task_id), []).append(span.started)
    return starts


def retry_order(run: Run) -> str:
    """Return the tasks that were retried, in the order of their second attempts: "2, 3, 1"."""
    retries = sorted((starts[1], label) for label, starts in start_times(run).items() if len(starts) > 1)
    return ", ".join(label for _, label in retries) or "no task comes back"


def tasks_behind_a_retry(run: Run) -> str:
    """Return whether other tasks started while the first retried task was waiting, worded like an option."""
    attempts = list(start_times(run).values())
    retried = next((starts for starts in attempts if len(starts) > 1), None)
    if retried is None:
        return "no email is retried"
    behind = [starts[0] for starts in attempts if starts[0] > retried[0]]
    if not behind:
        return "there are no emails behind it"
    return "they're sent in the meantime" if min(behind) < retried[-1] else "they wait too"
