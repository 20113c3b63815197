"""A task: one piece of work and the message that carries it, text or JSON."""

import json
import re
from dataclasses import dataclass
from itertools import count as _count_from
from secrets import token_hex
from typing import Any

from labkit.base import checks
from labkit.errors import UsageError

#: The content type of a text task.
TEXT = "text/plain"
#: The content type of a JSON task.
JSON = "application/json"
#: The ``app_id`` property of the messages that the lab publishes.
APP_ID = "labkit"
#: The cost of a job whose message doesn't specify one, in dots.
JOB_COST = 1.0
#: The highest cost of a task, in dots. That is a day's work at one second per dot.
MAX_COST = 86_400
MAX_LABEL_LENGTH = 16  # characters of an id that are shown
_COPY = re.compile(r"(.*?)( \(\d+\))?", re.DOTALL)  # an id, and its number among messages with the same id
_LAB_ID = re.compile(r"(?:[0-9a-f]{6}|[a-z])-(\d{1,6})")  # see fresh_id
_NUMBERED = re.compile(r".+(#\d+)", re.DOTALL)  # "message#3": a message without an id
_RANDOM_ID = re.compile(r"[0-9a-fA-F-]{20,}")  # a UUID, for example
#: The largest number of tasks in a workload. That many take about 3 GB of memory.
MAX_COUNT = 10_000_000
MAX_PRIORITY = 255  # the highest that AMQP can express
MAX_KEY_BYTES = 200  # of a key or a class, which must fit into a routing key or a queue name with a prefix


@dataclass(frozen=True, slots=True)
class Task:
    """One unit of work, together with the body of the message that carries it.

    Tasks are immutable. You will usually create them with the functions in ``labkit.tasks``, such as ``dots``,
    ``timed`` and ``equal``, which fill in the ID, the body and the cost for you. Create a ``Task`` directly when you
    need a message body of your own.

    Attributes:
        id: The task's unique ID, which is published as the AMQP ``message_id``.
        body: The body of the message.
        cost: The amount of work, in dots. A worker spends ``cost * seconds_per_dot / speed`` seconds on it.
        kind: The name of the handler that runs the task, such as "dots", "sum" or "resize-image".
        content_type: The MIME type of the body, such as ``TEXT`` or ``JSON``.
        delay: The number of seconds between publishing the previous task and publishing this one.
        key: The customer or account that the task belongs to, or "" for none.
        task_class: The task's class, such as "short" or "long", or "" for none.
        priority: The priority, from 0 to 255. A priority queue delivers higher priorities first.

    Example:
        >>> from labkit import Task, tasks
        >>> task = tasks.dots(3, "email")
        >>> task.body, task.cost
        (b'email ...', 3.0)
        >>> Task("invoice-17", b"invoice ..", cost=2, key="acme").label
        'invoice-17'
    """

    id: str
    body: bytes
    cost: float = 0.0
    kind: str = "dots"
    content_type: str = TEXT
    delay: float = 0.0
    key: str = ""
    task_class: str = ""
    priority: int = 0

    @property
    def label(self) -> str:
        """A short name for the task, for use in charts.

        A task that the lab created is labeled with its number, such as "17" for "3f2a9c-17", and the third message
        without an ID is labeled "#3". Other IDs are used as they are, unless they are long. Those are shortened, so two
        tasks whose IDs differ only in the middle may get the same label.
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

_numbering = (token_hex(3), _count_from(1))  # one object, so that another thread never sees half of a restart


def fresh_id() -> str:
    """Return a new task ID that is unique within this process."""
    prefix, numbers = _numbering
    return f"{prefix}-{next(numbers)}"


def is_made_by_lab(task_id: str) -> bool:
    """Return True for an ID like those of ``fresh_id``, which no two tasks share, even in different runs."""
    return re.fullmatch(r"[0-9a-f]{6}-\d+", task_id) is not None


def restart_numbering() -> None:
    """Number the next tasks from 1 again. Their IDs get a new prefix, so they stay unique."""
    global _numbering
    _numbering = (token_hex(3), _count_from(1))


def dots(cost: int, text: str = "task") -> Task:
    """Create a text task whose body is ``text`` followed by ``cost`` dots.

    Args:
        cost: The amount of work, as a whole number of dots from 0 to ``MAX_COST``.
        text: The start of the body. It must not contain a dot, because every dot counts as work.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> dots(5, "email 7").body
        b'email 7 .....'
    """
    checks.whole("cost", cost, 0, MAX_COST)
    if not isinstance(text, str) or "." in text:
        raise checks.refused(
            "text",
            text,
            "Remove the dots, because each dot adds simulated work time. Set the number of dots with cost=… instead.",
        )
    return text_task(fresh_id(), cost, text)


def text_task(task_id: str, cost: int, text: str) -> Task:
    """Create the same task as ``dots``, from arguments that have already been checked."""
    return Task(task_id, f"{text} {'.' * cost}".strip().encode(), float(cost))


def timed(cost: float, *, key: str = "", task_class: str = "", priority: int = 0, delay: float = 0.0) -> Task:
    """Create a task with any cost, and optionally with a key, a class, a priority or a delay.

    Args:
        cost: The amount of work in dots, from 0 to ``MAX_COST``. It may be a fraction.
        key: The customer or account that the task belongs to.
        task_class: The task's class, such as "short" or "long".
        priority: The priority, from 0 to 255. A priority queue delivers higher priorities first.
        delay: The number of seconds between publishing the previous task and publishing this one.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> task = timed(0.5, key="acme", priority=9)
        >>> task.cost, task.key, task.priority
        (0.5, 'acme', 9)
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
    """Create a task that adds or multiplies a range of whole numbers.

    Args:
        kind: Either "sum" or "multiply".
        start: The first number.
        end: The last number, which is included.

    Raises:
        UsageError: If an argument is invalid.

    Example:
        >>> arithmetic("sum", 1, 100).body
        b'{"task": "sum", "start": 1, "end": 100}'
    """
    checks.one_of("kind", kind, ("sum", "multiply"))
    start, end = checks.whole("start", start), checks.whole("end", end)
    return Task(fresh_id(), _encode({"task": kind, "start": start, "end": end}), 0.0, kind, JSON)


def job(operation: str, payload: dict[str, Any], cost: float = JOB_COST, job_id: str | None = None) -> Task:
    """Create a JSON task with an ID, an operation and a payload.

    Args:
        operation: What the worker should do. The lab's workers support "send-email", "resize-image" and
            "generate-report".
        payload: The operation's arguments.
        cost: The amount of work, in dots.
        job_id: The task's ID. By default, a new one is generated.

    Raises:
        UsageError: If an argument is invalid, or the payload can't be encoded as JSON.

    Example:
        >>> job("send-email", {"user_id": 42}, job_id="7").body
        b'{"job_id": "7", "operation": "send-email", "payload": {"user_id": 42}}'
    """
    if not isinstance(operation, str) or not operation:
        raise checks.refused("operation", operation, "Use a name such as 'send-email'.")
    if not isinstance(payload, dict):
        raise checks.refused("payload", payload, "Use a dictionary.")
    cost = checks.number("cost", cost, most=MAX_COST, unit="dots")
    if job_id is not None and (not isinstance(job_id, str) or not job_id):
        raise checks.refused("job_id", job_id, "Use a non-empty string.")
    job_id = job_id or fresh_id()
    fields: dict[str, Any] = {"job_id": job_id, "operation": operation, "payload": payload}
    if cost != JOB_COST:
        fields["cost"] = cost
    return Task(job_id, _encode(fields), float(cost), operation, JSON)


def _encode(fields: dict[str, Any]) -> bytes:
    try:
        return json.dumps(fields, allow_nan=False).encode()
    except (TypeError, ValueError, RecursionError) as error:
        raise UsageError(f"The task can't be encoded as JSON: {error}.") from error
