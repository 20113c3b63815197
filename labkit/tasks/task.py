"""A task: one piece of work and the message that carries it, text or JSON."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from itertools import count as _count_from
from secrets import token_hex
from typing import Any

from labkit import checks
from labkit.errors import UsageError

TEXT = "text/plain"
JSON = "application/json"
JOB_COST = 1.0  # dots that an operation costs if its message has no cost
MAX_COST = 86_400  # dots: a day's work at one second a dot
MAX_LABEL_LENGTH = 16  # characters of an id that are shown
_COPY = re.compile(r"(.*?)( \(\d+\))?", re.DOTALL)  # an id, and its number among messages with the same id
_LAB_ID = re.compile(r"(?:[0-9a-f]{6}|[a-z])-(\d{1,6})")  # see fresh_id
_NUMBERED = re.compile(r".+(#\d+)", re.DOTALL)  # "message#3": a message without an id
_RANDOM_ID = re.compile(r"[0-9a-fA-F-]{20,}")  # a UUID, for example
MAX_COUNT = 10_000_000  # tasks in a workload: about 3 GB
MAX_PRIORITY = 255  # the highest that AMQP can express
MAX_KEY_BYTES = 200  # of a key or a class, which must fit into a routing key or a queue name with a prefix


@dataclass(frozen=True, slots=True)
class Task:
    """One piece of work, with the body of its message."""

    id: str  # the AMQP message_id
    body: bytes
    cost: float = 0.0  # dots; seconds = cost * seconds_per_dot / the worker's speed
    kind: str = "dots"  # or "sum", "multiply", "resize-image", …: the name of its handler
    content_type: str = TEXT
    delay: float = 0.0  # seconds between the publishing of the previous task and this one
    key: str = ""  # the customer or account that it belongs to
    task_class: str = ""  # for example "short" or "long"
    priority: int = 0  # 0 to 255; a priority queue delivers higher ones first

    @property
    def label(self) -> str:
        """A short name for charts: the number of a task that the lab made, otherwise the id, shortened if it is long.

        "17" of "3f2a9c-17", "#3" of "message#3" (the third message without an id), "invoice-17" as it is. Two tasks
        whose ids differ only in the middle may have the same label.
        """
        name, copy = _COPY.fullmatch(self.id).groups()  # type: ignore[union-attr]
        if found := _LAB_ID.fullmatch(name) or _NUMBERED.fullmatch(name):
            name = found[1]
        elif _RANDOM_ID.fullmatch(name):
            name = name[:6]
        elif len(name) > MAX_LABEL_LENGTH:
            name = f"{name[:7]}…{name[-7:]}"
        return name + (copy or "")


# ---------------------------------------------------------------- single tasks

_RUN = token_hex(3)
_numbers = _count_from(1)


def fresh_id() -> str:
    """Return an id that no other task of this process has."""
    return f"{_RUN}-{next(_numbers)}"


def dots(cost: int, text: str = "task") -> Task:
    """Make a text task: ``text`` followed by ``cost`` dots."""
    checks.whole("cost", cost, 0, MAX_COST)
    if not isinstance(text, str) or "." in text:
        raise checks.refused(
            "text", text, "Use words without a dot; say how many dots with cost=…: each is work."
        )
    return Task(fresh_id(), f"{text} {'.' * cost}".strip().encode(), float(cost))


def timed(cost: float, *, key: str = "", task_class: str = "", priority: int = 0, delay: float = 0.0) -> Task:
    """Make a task that takes ``cost`` dots of work, which may be a fraction.

    ``key`` is its customer or account, and ``delay`` the seconds between publishing the previous task and this one.
    """
    cost = float(checks.number("cost", cost, most=MAX_COST, unit="dots"))
    return Task(
        fresh_id(),
        _encode({"task": "dots", "cost": cost}),
        cost,
        "dots",
        JSON,
        float(checks.seconds("delay", delay)),
        checked_group("key", key),
        checked_group("task_class", task_class),
        checked_priority(priority),
    )


def checked_group(what: str, name: object) -> str:
    """Return a task's key or class, which may be empty. Raise UsageError if it can't be part of a queue name."""
    if not isinstance(name, str):
        raise checks.refused(what, name, "Use a string.")
    if checks.encodable(name) != name:
        raise checks.refused(what, name, "Use a string that can be encoded as UTF-8.")
    if len(name.encode()) > MAX_KEY_BYTES:
        raise checks.refused(what, name, f"Use a string of at most {MAX_KEY_BYTES} bytes.")
    return str(name)


def checked_priority(priority: object) -> int:
    """Return a task's priority. Raise UsageError unless it is a whole number from 0 to 255."""
    return checks.whole("priority", priority, 0, MAX_PRIORITY)


def arithmetic(kind: str, start: int, end: int) -> Task:
    """Make a task that adds (``"sum"``) or multiplies (``"multiply"``) the whole numbers from start to end."""
    checks.one_of("kind", kind, ("sum", "multiply"))
    start, end = checks.whole("start", start), checks.whole("end", end)
    return Task(fresh_id(), _encode({"task": kind, "start": start, "end": end}), 0.0, kind, JSON)


def job(operation: str, payload: dict[str, Any], cost: float = JOB_COST, job_id: str | None = None) -> Task:
    """Make a job such as ``job("send-email", {"user_id": 42})``; ``cost`` is in dots."""
    if not isinstance(operation, str) or not operation:
        raise checks.refused("operation", operation, "Use a name such as 'send-email'.")
    if not isinstance(payload, dict):
        raise checks.refused("payload", payload, "Use a dictionary.")
    cost = checks.number("cost", cost, most=MAX_COST, unit="dots")
    if job_id is not None and (not isinstance(job_id, str) or not job_id):
        raise checks.refused("job_id", job_id, "Use a string that is not empty.")
    job_id = job_id or fresh_id()
    fields: dict[str, Any] = {"job_id": job_id, "operation": operation, "payload": payload}
    if cost != JOB_COST:
        fields["cost"] = cost
    return Task(job_id, _encode(fields), float(cost), operation, JSON)


def _encode(fields: dict[str, Any]) -> bytes:
    try:
        return json.dumps(fields, allow_nan=False).encode()
    except (TypeError, ValueError, RecursionError) as error:
        raise UsageError(f"This cannot be written as JSON: {error}.") from error
