"""Write the lines of plain pika that a strategy shows. A ``queue`` here is a Python expression."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any


def literal(value: object) -> str:
    """Return a value as Python code, with strings in double quotes."""
    if isinstance(value, str):
        return json.dumps(value, ensure_ascii=False)
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{literal(key)}: {literal(item)}" for key, item in value.items()) + "}"
    return repr(value)


def declare(queue: str, queue_type: str, arguments: Mapping[str, Any] | None = None) -> str:
    """Return the line that declares a durable queue."""
    arguments = dict(arguments or {})
    if queue_type != "classic":
        arguments["x-queue-type"] = queue_type
    more = f", arguments={literal(arguments)}" if arguments else ""
    return f"channel.queue_declare({queue}, durable=True{more})"


def publish(queue: str, priority: str = "") -> list[str]:
    """Return the lines that publish ``body``, with the message priority that this expression yields."""
    if not priority:
        return [f'channel.basic_publish("", {queue}, body)']
    return [
        f"properties = pika.BasicProperties(priority={priority})",
        f'channel.basic_publish("", {queue}, body, properties)',
    ]


def limit(prefetch: int | None) -> list[str]:
    """Return the line that sets the prefetch count, if there is one."""
    return [] if prefetch is None else [f"channel.basic_qos(prefetch_count={prefetch})"]


def auto_ack(ack: str) -> str:
    """Return the argument for automatic acknowledgement, with its comma, if that is used."""
    return ", auto_ack=True" if ack == "automatic" else ""


def consume(queue: str, ack: str, priority: str = "") -> str:
    """Return the line that subscribes ``work``, with the consumer priority that this expression yields."""
    more = f', arguments={{"x-priority": {priority}}}' if priority else ""
    return f"channel.basic_consume({queue}, work{auto_ack(ack)}{more})"


def program(producer: Sequence[str], worker: Sequence[str]) -> str:
    """Join the producer's and the worker's lines."""
    return "\n".join(["# Producer", *producer, "", "# Worker", *worker]) + "\n"
