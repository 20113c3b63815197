"""Read and write a file of the user's own tasks: one message per line, or JSON that describes a message.

docs/own-system/judge.md describes the format.
"""

import base64
import json
import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pika

from labkit.base.checks import is_number
from labkit.base.file_owners import FileKind
from labkit.base.log import ignoring
from labkit.base.user_files import save_files
from labkit.base.words import brief
from labkit.errors import UsageError
from labkit.tasks import JSON
from labkit.tools.judge.messages.sample_tasks import PERSISTENT
from labkit.tools.judge.messages.user_tasks import UserTask

TASK_KEYS = {
    "body",
    "body_base64",
    "properties",
    "seconds",
    "fails",
    "ids",
    "queue",
    "exchange",
    "routing_key",
}
MIN_ID_LENGTH = 8  # a shorter id may also occur in a message by chance
PROPERTIES = tuple(vars(pika.BasicProperties()))
EXAMPLE = (
    'Write one message per line, or describe each message in JSON: {"body": {"order": 7}, "properties": {"type":'
    ' "order"}, "seconds": 2}.'
)
SAVED_TASKS = FileKind("tasks", rb'\A\{"body(_base64)?": ".*", "properties": \{.*"delivery_mode": ')


def read_tasks(path: str | Path) -> list[UserTask]:
    """Return the tasks in a file. Raises UsageError, which names the line, for what cannot be used.

    Each line is a message, and so is each element of a JSON list. A JSON object whose keys are all in ``TASK_KEYS``
    describes a message instead: docs/own-system/judge.md explains the keys.
    """
    name = Path(path).name
    try:
        content = Path(path).read_bytes()
        text = content.decode(json.detect_encoding(content))
    except OSError as error:
        raise _refused(
            f"Can't read {str(path)!r}: {error.strerror}", "Check the file's name and folder."
        ) from error
    except UnicodeDecodeError as error:
        line, byte = error.object.count(b"\n", 0, error.start) + 1, error.object[error.start]
        what = (
            f"Line {line} of {name} isn't valid {error.encoding.upper()}: it contains the byte 0x{byte:02x}"
        )
        raise _refused(what, "Save the file as UTF-8.") from error
    lines = [(number, line) for number, line in enumerate(re.split(r"\r\n|\n|\r", text), 1) if line.strip()]
    if not lines:
        raise _refused(f"{name} contains no tasks", EXAMPLE)
    with ignoring(json.JSONDecodeError):
        found = json.loads(text)
        elements = [found] if isinstance(found, dict) and len(lines) > 1 else found
        if isinstance(elements, list) and elements:
            return [_task(each, f"Element {number} of {name}") for number, each in enumerate(elements, 1)]
    return [_task_in_line(line, f"Line {number} of {name}") for number, line in lines]


def _task_in_line(line: str, where: str) -> UserTask:
    if not re.match(r'\s*\{\s*["}]', line):
        return _message(line)
    try:
        value = json.loads(line)
    except ValueError as error:
        do = 'Fix the JSON. If your worker really expects this text, write it as {"body": "…"}.'
        raise _refused(f"{where} looks like JSON but isn't valid: {error}", do) from error
    return _task(value, where) if _is_description(value) else _message(line, JSON)


def _is_description(value: Any) -> bool:
    if not isinstance(value, dict):
        return False
    return ("body" in value or "body_base64" in value) and value.keys() <= TASK_KEYS


def _task(value: Any, where: str) -> UserTask:
    """Return the task that a JSON value stands for: a message, or the description of one."""
    if not _is_description(value):
        return _message(value)
    task = _message(value["body"]) if "body" in value else _binary_message(value["body_base64"], where)
    seconds = value.get("seconds")
    fails = value.get("fails", False)
    if seconds is not None and not (is_number(seconds) and seconds >= 0):
        raise _refused(
            f'{where}: "seconds" cannot be {brief(seconds)}', "Use a number of seconds, such as 1.5."
        )
    if not isinstance(fails, bool):
        raise _refused(
            f'{where}: "fails" cannot be {brief(fails)}',
            "Use true if the task can never succeed, and false otherwise.",
        )
    given = {} if value.get("properties") is None else value["properties"]
    if not isinstance(given, dict):
        raise _refused(
            f'{where}: "properties" cannot be {brief(given)}', 'Use an object, such as {"type": "order"}.'
        )
    for name, each in given.items():
        if name not in PROPERTIES:
            raise _refused(
                f"{where} has an unknown property, {name!r}",
                f"The valid AMQP properties are {', '.join(PROPERTIES)}.",
            )
        # Milliseconds, which AMQP carries as a string.
        setattr(task.properties, name, str(each) if name == "expiration" else each)
        try:
            task.properties.encode()
        except Exception as error:  # pika has a different one for each type
            what = f"{where}: the property {name} is {brief(each)}, which AMQP can't encode"
            raise _refused(what, f"Use a different type or a smaller value ({error}).") from error
    return _with_ids_and_route(replace(task, seconds=seconds, fails=fails), value, where)


def _with_ids_and_route(task: UserTask, description: dict[str, Any], where: str) -> UserTask:
    ids = description.get("ids", [])
    if not isinstance(ids, list):
        raise _refused(
            f'{where}: "ids" cannot be {brief(ids)}', "Use a list of the IDs that appear in the message."
        )
    for task_id in ids:
        if not isinstance(task_id, str) or len(task_id) < MIN_ID_LENGTH or not task.contains(task_id):
            do = f"Each ID must be a string of at least {MIN_ID_LENGTH} characters, and must appear in the message."
            raise _refused(f'{where}: "ids" contains {brief(task_id)}', do)
    for key in ("queue", "exchange", "routing_key"):
        name = description.get(key, "")
        if not isinstance(name, str) or len(name.encode("utf-8", "replace")) > 255:
            raise _refused(f'{where}: "{key}" cannot be {brief(name)}', "Use a string of at most 255 bytes.")
    routing_key = description.get("routing_key", "" if "exchange" in description else None)
    task = replace(task, ids=tuple(ids), queue=description.get("queue", ""))
    return replace(task, exchange=description.get("exchange", ""), routing_key=routing_key)


def _binary_message(encoded: Any, where: str) -> UserTask:
    try:
        return replace(_message(""), body=base64.b64decode(encoded, validate=True))
    except (ValueError, TypeError) as error:
        raise _refused(
            f'{where}: "body_base64" cannot be {brief(encoded)}', "Use a Base64 string."
        ) from error


def write_tasks(path: str | Path, tasks: Sequence[UserTask]) -> None:
    """Save tasks in the format that ``read_tasks`` reads."""
    lines = [json.dumps(_description(task), ensure_ascii=False, default=str) + "\n" for task in tasks]
    save_files(path, SAVED_TASKS, lines)


def _description(task: UserTask) -> dict[str, Any]:
    description: dict[str, Any] = {}
    try:
        description["body"] = task.body.decode("utf-8")
    except UnicodeDecodeError:
        description["body_base64"] = base64.b64encode(task.body).decode("ascii")
    properties = {name: value for name, value in vars(task.properties).items() if value is not None}
    # Always saved, because a message that doesn't name its delivery mode would be read back as persistent.
    description["properties"] = properties | {"delivery_mode": task.properties.delivery_mode}
    if task.seconds is not None:
        description["seconds"] = task.seconds
    if task.fails:
        description["fails"] = True
    if task.ids:
        description["ids"] = list(task.ids)
    if task.queue:
        description["queue"] = task.queue
    if task.routing_key is not None:
        description |= {"exchange": task.exchange, "routing_key": task.routing_key}
    return description


def _message(body: Any, content_type: str | None = None) -> UserTask:
    if not isinstance(body, str):
        body, content_type = json.dumps(body, ensure_ascii=False), JSON
    properties = pika.BasicProperties(content_type=content_type, delivery_mode=PERSISTENT)
    return UserTask(body.encode("utf-8", "surrogatepass"), None, properties)


def _refused(what: str, do: str) -> UsageError:
    return UsageError(f"{what}.", do=do, field="tasks")
