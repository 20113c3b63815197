"""Read the user's own tasks from a file: one message a line, or JSON with properties and seconds."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pika

from labkit.checks import is_number
from labkit.errors import UsageError
from labkit.judge.sample_tasks import PERSISTENT, SampleTask
from labkit.log import ignoring
from labkit.tasks import JSON
from labkit.words import brief

TASK_KEYS = {"body", "properties", "seconds", "fails"}
PROPERTIES = tuple(vars(pika.BasicProperties()))
EXAMPLE = 'A line is a message, or describes it: {"body": {"order": 7}, "properties": {"type": "order"}, "seconds": 2}.'


def read_tasks(path: str | Path) -> list[SampleTask]:
    """Return the tasks in a file. Raises UsageError, which names the line, for what cannot be used.

    A line is a message as it stands. A JSON object that has no other keys than ``body``, ``properties`` (those of
    AMQP), ``seconds`` (how long the work takes) and ``fails`` (if it cannot be done) describes a message.
    A JSON list has a message in each element.
    """
    name = Path(path).name
    try:
        content = Path(path).read_bytes()
        text = content.decode(json.detect_encoding(content))
    except OSError as error:
        raise _refused(
            f"{str(path)!r} cannot be read: {error.strerror}", "Check its name and folder."
        ) from error
    except UnicodeDecodeError as error:
        line, byte = error.object.count(b"\n", 0, error.start) + 1, error.object[error.start]
        what = f"Line {line} of {name} is not {error.encoding.upper()} text: it has the byte 0x{byte:02x}"
        raise _refused(what, "Save the file as UTF-8.") from error
    lines = [(number, line) for number, line in enumerate(re.split(r"\r\n|\n|\r", text), 1) if line.strip()]
    if not lines:
        raise _refused(f"{name} contains no task", EXAMPLE)
    with ignoring(json.JSONDecodeError):
        found = json.loads(text)
        elements = [found] if isinstance(found, dict) and len(lines) > 1 else found
        if isinstance(elements, list) and elements:
            return [_task(each, f"Element {number} of {name}") for number, each in enumerate(elements, 1)]
    return [_task_in_line(line, f"Line {number} of {name}") for number, line in lines]


def _task_in_line(line: str, where: str) -> SampleTask:
    if not re.match(r'\s*\{\s*["}]', line):
        return _message(line)
    try:
        value = json.loads(line)
    except ValueError as error:
        do = 'Correct it. If your program takes such text, write it as {"body": "…"}.'
        raise _refused(f"{where} begins like JSON, and is not valid: {error}", do) from error
    return _task(value, where) if _is_description(value) else _message(line, JSON)


def _is_description(value: Any) -> bool:
    return isinstance(value, dict) and "body" in value and value.keys() <= TASK_KEYS


def _task(value: Any, where: str) -> SampleTask:
    """Return the task that a JSON value stands for: a message, or the description of one."""
    if not _is_description(value):
        return _message(value)
    task, seconds, fails = _message(value["body"]), value.get("seconds"), value.get("fails", False)
    if seconds is not None and not (is_number(seconds) and seconds >= 0):
        raise _refused(f'{where}: "seconds" is {brief(seconds)}', "Use a number of seconds, such as 1.5.")
    if not isinstance(fails, bool):
        raise _refused(f'{where}: "fails" is {brief(fails)}', "Use true for a task that cannot be done.")
    given = {} if value.get("properties") is None else value["properties"]
    if not isinstance(given, dict):
        raise _refused(
            f'{where}: "properties" is {brief(given)}', 'Use an object, such as {"type": "order"}.'
        )
    for name, each in given.items():
        if name not in PROPERTIES:
            raise _refused(f"{where} has a property {name!r}", f"AMQP has these: {', '.join(PROPERTIES)}.")
        # Milliseconds, which AMQP carries as a string.
        setattr(task.properties, name, str(each) if name == "expiration" else each)
        try:
            task.properties.encode()
        except Exception as error:  # pika has a different one for each type
            what = f"{where}: the property {name} is {brief(each)}, which AMQP cannot carry"
            raise _refused(what, f"Give it another type, or a smaller value ({error}).") from error
    return SampleTask(task.body, seconds, task.properties, fails)


def _message(body: Any, content_type: str | None = None) -> SampleTask:
    if not isinstance(body, str):
        body, content_type = json.dumps(body, ensure_ascii=False), JSON
    properties = pika.BasicProperties(content_type=content_type, delivery_mode=PERSISTENT)
    return SampleTask(body.encode("utf-8", "surrogatepass"), None, properties)


def _refused(what: str, do: str) -> UsageError:
    return UsageError(f"{what}.", do=do, field="tasks")
