"""Recognize task frameworks by their traffic: their helper queues, their retries, and their message formats."""

import json
import re
from collections.abc import Mapping
from typing import Any

import pika

from labkit.base.log import ignoring
from labkit.tap import amqp_events
from labkit.tap.trial import WireLog

CELERY = "celery"
DRAMATIQ = "dramatiq"
TASKIQ = "taskiq"
FASTSTREAM = "faststream"
NESTJS = "nestjs"

_CELERY_QUEUE = re.compile(r"celeryev\..*|.*\.pidbox|celery_delayed_\d+")
_DRAMATIQ_QUEUE = re.compile(r".+\.(DQ|XQ)")
_RETRY_QUEUE = re.compile(r".+\.DQ|celery_delayed_\d+|taskiq\.delay")
# The keys for the task's name and its id in the JSON body of dramatiq and of taskiq.
_ID_KEYS = {"actor_name": "message_id", "task_name": "task_id"}
# The keys of a JSON body, and a text in the output, that give a framework away.
_BODY_KEYS = {
    DRAMATIQ: {"actor_name", "queue_name"},
    TASKIQ: {"task_name", "labels"},
    NESTJS: {"pattern", "data"},
}
_OUTPUT = {NESTJS: "[Nest]", FASTSTREAM: "FastStream app", TASKIQ: "[taskiq."}


def is_retry_queue(name: str) -> bool:
    """Return True if a framework keeps tasks in this queue or exchange until their next attempt."""
    return bool(_RETRY_QUEUE.fullmatch(name))


def is_helper_queue(name: str) -> bool:
    """Return True if a framework uses this queue for remote control, events, retries or dead letters."""
    return is_retry_queue(name) or bool(_CELERY_QUEUE.fullmatch(name) or _DRAMATIQ_QUEUE.fullmatch(name))


def retry_destination(event: amqp_events.Published, body: bytes, properties: pika.BasicProperties) -> str:
    """Return where a framework has republished the task with this body and these properties; "" for other messages.

    A retry has the id of the original task, but its body or its headers also count the attempts.
    """
    task_id = _task_id(body, properties.headers)
    if not task_id or task_id != _task_id(event.message.body, event.message.headers):
        return ""
    if is_retry_queue(event.exchange):  # Celery encodes the delay in the routing key
        return event.exchange
    return event.routing_key or event.exchange


def calls_another_task(event: amqp_events.Published, body: bytes, properties: pika.BasicProperties) -> bool:
    """Return True if the published message is a new task, and not a copy of the one with this body and properties."""
    task_id = _task_id(body, properties.headers)
    published_id = _task_id(event.message.body, event.message.headers)
    return bool(task_id and published_id and task_id != published_id)


def recognize(wire: WireLog, output: str) -> str:
    """Return the framework of the program with this traffic and this output; "" if it doesn't seem to use one."""
    queues = wire.queues | {event.queue for event in wire.all(amqp_events.QueueDeclared)}
    if any(_CELERY_QUEUE.fullmatch(queue) for queue in queues):
        return CELERY
    if any(_DRAMATIQ_QUEUE.fullmatch(queue) for queue in queues):
        return DRAMATIQ
    for framework, text in _OUTPUT.items():
        if text in output:
            return framework
    if delivery := wire.latest(amqp_events.Delivered):
        if {"task", "id"} <= set(delivery.message.headers or ()):
            return CELERY
        for framework, keys in _BODY_KEYS.items():
            if keys <= _json_object(delivery.message.body).keys():
                return framework
    return ""


def carries_time_limit(message: amqp_events.Message) -> bool:
    """Return True if the message sets a time limit for its task, as those of Celery and taskiq can."""
    labels = _json_object(message.body).get("labels")
    limits = (message.headers or {}).get("timelimit")
    return (isinstance(labels, dict) and "timeout" in labels) or (isinstance(limits, list) and any(limits))


def task_name(body: bytes, properties: pika.BasicProperties) -> str | None:
    """Return the Celery task or the dramatiq actor that a message calls; None for other messages."""
    name = (properties.headers or {}).get("task") or _json_object(body).get("actor_name")
    return name if isinstance(name, str) else None


def _task_id(body: bytes, headers: Mapping[Any, Any] | None) -> object:
    """Return the id of the task that a message calls. A result or an event has that id too, but calls nothing."""
    if headers and "task" in headers:  # Celery
        return headers.get("id")
    content = _json_object(body)
    return next((content.get(id_key) for name_key, id_key in _ID_KEYS.items() if name_key in content), None)


def _json_object(body: bytes) -> dict[str, Any]:
    with ignoring(ValueError, RecursionError):
        content = json.loads(body)
        if isinstance(content, dict):
            return content
    return {}
