"""Parse the task in a message, and do it with the handler for its kind.

Messages may come from any client. A task that cannot be done raises a TaskError that names the field.
``labkit.tasks`` describes the bodies.
"""

import json
import math
import re
from collections.abc import Callable, Mapping
from typing import Any

from labkit.base import checks
from labkit.base.words import brief
from labkit.errors import TaskError
from labkit.tasks import JOB_COST, JSON, MAX_COST, TEXT, Task, fresh_id

MAX_FACTORS = 10_000  # of "multiply"
MAX_PRODUCT_BITS = 1_000_000  # bits that its product may have: about 300,000 digits, a fraction of a second


# ---------------------------------------------------------------- parsing a message


def parse(body: bytes, message_id: str | None = None, content_type: str | None = None) -> Task:
    """Return the task in a message of any client.

    Without a ``message_id`` the task's id is its ``job_id``. Without that, too, each delivery gets a new id, and a
    redelivery looks like another task. Without a ``content_type``, a body that begins with ``{`` is JSON.

    Raises TaskError if the body is neither text nor a JSON task; ``perform`` checks the kind and the fields. Raises
    UsageError if ``body`` is not bytes.
    """
    if not isinstance(body, bytes):
        raise checks.refused("body", body, "Pass the message body as bytes.")
    if content_type == TEXT and message_id and body.isascii():  # the lab's own tasks: the fast path
        return Task(message_id, body, body.count(b"."))
    for what, given in (("message_id", message_id), ("content_type", content_type)):
        if given is not None and not isinstance(given, str):
            raise checks.refused(what, given, "Use a string, or None.")
    if content_type is not None:
        content_type = content_type.partition(";")[0].strip().lower()
    if content_type == JSON or (content_type != TEXT and body.lstrip()[:1] == b"{"):
        return _parse_json(body, message_id)
    _decode(body)
    return Task(message_id or fresh_id(), body, body.count(b"."))


def _parse_json(body: bytes, message_id: str | None) -> Task:
    fields = _load(body)
    job = _is_job(fields)
    kind = field(fields, "operation" if job else "task", str)
    cost = field(fields, "cost", float, JOB_COST if job else 0.0)
    if not 0 <= cost <= MAX_COST:
        raise TaskError(f"The field 'cost' must be between 0 and {MAX_COST} dots, not {cost}.", field="cost")
    return Task(message_id or _job_id(fields) or fresh_id(), body, cost, checks.encodable(kind), JSON)


def job_id(body: bytes) -> str | None:
    """Return the ``job_id`` of a JSON task; None if the body has none."""
    if b'"job_id"' not in body:
        return None
    try:
        return _job_id(_load(body))
    except TaskError:
        return None


def _job_id(fields: dict) -> str | None:
    found = fields.get("job_id")
    return checks.encodable(found) if isinstance(found, str) else None


def _is_job(fields: dict) -> bool:
    return "operation" in fields and "task" not in fields


def _decode(body: bytes) -> str:
    try:
        return body.decode()
    except UnicodeDecodeError as error:
        what = f"The body is not UTF-8 text: {error}."
        raise TaskError(
            what, field="body", do="Encode the body as UTF-8, for example with text.encode()."
        ) from error


def _load(body: bytes) -> dict:
    text = _decode(body)
    try:
        fields = json.loads(text)
    except (ValueError, RecursionError) as error:  # ValueError: bad JSON, or a number of thousands of digits
        raise TaskError(
            f"The body is not valid JSON: {error}.", field="body", do="Build it with json.dumps(…)."
        ) from error
    if not isinstance(fields, dict):
        raise TaskError(
            f"The body is valid JSON, but it is not an object: {brief(fields, 60)}.", field="body"
        )
    return fields


_NAMES = {
    int: "a whole number", float: "a number", str: "a string", dict: "an object", list: "a list", bool: "true or false",
}  # fmt: skip


def field[T](fields: dict[str, Any], name: str, wanted: type[T], default: T | None = None) -> T:
    """Return ``fields[name]`` if it has the type ``wanted``, or the ``default`` if the field is missing.

    Raises TaskError that names the field if it has another type (True is not a number), or is missing without a
    default.
    """
    value: Any = fields.get(name, default)
    if value is None and name not in fields:
        raise TaskError(f"The field {name!r} is missing.", field=name)
    right = isinstance(value, int | float) if wanted is float else isinstance(value, wanted)
    if not right or (isinstance(value, bool) and wanted is not bool):
        raise TaskError(f"The field {name!r} must be {_NAMES[wanted]}, not {brief(value, 60)}.", field=name)
    return value  # may be an int where a float is wanted, as usual in Python


# ---------------------------------------------------------------- handlers

Handler = Callable[[Task, dict], object]


def _dots(task: Task, fields: dict) -> None:
    """Do nothing: the worker has already spent the task's time."""


def _range(fields: dict) -> tuple[int, int]:
    start, end = field(fields, "start", int), field(fields, "end", int)
    if start > end:
        raise TaskError(
            f"The field 'start' must not be greater than 'end': {brief(start, 60)} > {brief(end, 60)}.",
            field="start",
        )
    return start, end


def _sum(task: Task, fields: dict) -> int:
    start, end = _range(fields)
    return (start + end) * (end - start + 1) // 2


def _multiply(task: Task, fields: dict) -> int:
    start, end = _range(fields)
    if start <= 0 <= end:
        return 0
    factors = end - start + 1
    bits = factors * max(abs(start), abs(end)).bit_length()
    if factors > MAX_FACTORS or bits > MAX_PRODUCT_BITS:
        raise TaskError(
            f"The product of the {brief(factors, 60)} numbers from 'start' to 'end' is too large to compute.",
            field="end",
            do=f"Multiply at most {MAX_FACTORS:,} numbers in one task.",
        )
    return math.prod(range(start, end + 1))


def _resize_image(task: Task, payload: dict) -> dict:
    result: dict[str, int] = {"image_id": field(payload, "image_id", int)}
    for name, default in (("width", 640), ("height", 480)):  # pixels
        result[name] = field(payload, name, int, default)
        if result[name] < 1:
            raise TaskError(f"The field {name!r} must be at least 1 pixel, not {result[name]}.", field=name)
    return result


def _send_email(task: Task, payload: dict) -> dict:
    user = field(payload, "user_id", int)
    return {"user_id": user, "subject": field(payload, "subject", str, f"Hello, user {user}")}


def _generate_report(task: Task, payload: dict) -> dict:
    month = field(payload, "month", str)
    if not re.fullmatch(r"\d{4}-(0[1-9]|1[0-2])", month, re.ASCII):
        raise TaskError(f"The field 'month' must look like 2025-10, not {brief(month)}.", field="month")
    return {"month": month, "file": f"report-{month}.pdf"}


HANDLERS: dict[str, Handler] = {
    "dots": _dots,
    "sum": _sum,
    "multiply": _multiply,
    "resize-image": _resize_image,
    "send-email": _send_email,
    "generate-report": _generate_report,
}
"""The function for each kind of task: ``handler(task, fields) -> result``. Add your own.

``fields`` are those of the JSON body (for an operation, of its ``payload``), and empty for a text task.
"""


def perform(task: Task, handlers: Mapping[str, Handler] = HANDLERS) -> object:
    """Call the handler for the task and return its result. The task's ``cost`` in time is the worker's job.

    Raises TaskError that names an invalid field; a handler's own errors pass through.
    """
    handler = handlers.get(task.kind)
    if handler is None:
        known = ", ".join(sorted(handlers))
        raise TaskError(
            f"There is no handler for tasks of kind {brief(task.kind, 60)}.",
            field="operation" if b'"operation"' in task.body else "task",
            do=f"The supported kinds are {known}.",
        )
    if task.content_type == TEXT:
        return handler(task, {})
    fields = _load(task.body)
    if _is_job(fields):
        field(fields, "job_id", str)
        fields = field(fields, "payload", dict)
    return handler(task, fields)
