"""Turn a message that was seen on the wire into a task with placeholders."""

import copy
import re
from collections.abc import Sequence
from dataclasses import replace

import pika

from labkit.tap import amqp_events
from labkit.tools.judge.messages.task_file import MIN_ID_LENGTH
from labkit.tools.judge.messages.user_tasks import NUMBER, SECONDS, UserTask

# What a producer gets for each placeholder: values that are easy to find again in its message.
MARKERS = {NUMBER: "918273645", SECONDS: "0.2137"}
_UUID = re.compile(r"(?i)[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}")
_TOKEN = re.compile(r"(?<![\w+/=-])(?=[\w-]*[A-Za-z])[\w-]{16,40}(?![\w+/=-])", re.ASCII)
_CONTROL_CHARACTER = re.compile(r"[\x00-\x08\x0e-\x1f\ufffd]")
_DIRECT_REPLY = "amq.rabbitmq.reply-to"


def recorded_task(event: amqp_events.Published) -> UserTask:
    """Return the published message as a task that another connection can publish again."""
    properties = copy.copy(event.message.properties or pika.BasicProperties())
    properties.user_id = None  # RabbitMQ compares it with the login
    if properties.reply_to == _DIRECT_REPLY:  # only valid on the producer's own channel
        properties.reply_to = "labkit.no-reply"
    task = UserTask(event.message.body, None, properties)
    if event.exchange:
        return replace(task, exchange=event.exchange, routing_key=event.routing_key)
    return task


def with_placeholders(task: UserTask) -> UserTask:
    """Return the task with its ``MARKERS`` turned back into placeholders, unless its body is binary."""
    if _CONTROL_CHARACTER.search(task.body.decode("utf-8", "replace")):
        return task
    for placeholder, marker in MARKERS.items():
        # A JSON string that contains only a placeholder would become a number. A leading zero keeps it a string.
        body = task.body.replace(f'"{marker}"'.encode(), f'"0{placeholder}"'.encode())
        task = replace(task, body=body).with_text(marker, placeholder)
    return task


def with_queue(task: UserTask, queue: str, trial_queue: str) -> UserTask:
    """Return the task for a worker that consumes it from ``queue``.

    If that is the ``trial_queue``, the worker takes its queue from the judge, and each trial has another one.
    """
    if queue != trial_queue:
        return replace(task, queue=queue)
    body = task.body.replace(queue.encode(), b"{queue}")
    return replace(task, body=body, exchange="", routing_key=None)


def changing_ids(task: UserTask, other_run: Sequence[UserTask]) -> tuple[str, ...]:
    """Return the ids in the task that the producer made up, and that therefore don't occur in its ``other_run``.

    An id that is the same in both runs, such as a customer's, is part of the task and has to stay.
    """
    properties = task.properties
    text = f"{task.body.decode('latin-1')} {vars(properties)!r}"
    candidates = [*_UUID.findall(text), *_TOKEN.findall(_UUID.sub(" ", text))]
    candidates += [
        name for name in (properties.message_id, properties.correlation_id) if isinstance(name, str)
    ]
    return tuple(
        candidate
        for candidate in dict.fromkeys(candidates)
        if len(candidate) >= MIN_ID_LENGTH
        and "{" not in candidate
        and task.contains(candidate)
        and not any(other.contains(candidate) for other in other_run)
    )
