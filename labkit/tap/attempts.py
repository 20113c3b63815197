"""Read which task a message carries, and which attempt at that task it is.

A retry is a new message: its body, its headers and even its id may differ from the original's. Celery, dramatiq and
taskiq keep a task id of their own in it. For other messages, the id and the body without its retry fields have to do.
"""

import json
import re
from collections.abc import Hashable, Mapping
from datetime import datetime
from functools import lru_cache
from typing import Any, NamedTuple

from labkit.base.log import ignoring
from labkit.base.words import as_text
from labkit.tap.amqp_events import Message

# Words in the names of headers and JSON fields, such as "x-retry-count", "attemptsMade" or "last_error".
COUNTER_WORDS = {"attempt", "attempts", "retry", "retries", "retried", "try", "tries"}
SETTING_WORDS = {"max", "limit", "delay", "backoff", "interval", "after", "at", "time", "timestamp", "ms"}
COUNTDOWN_WORDS = {"left", "remaining"}
FAILURE_WORDS = {"error", "errors", "exception", "traceback", "failed", "failure", "delay", "backoff"}
MAX_DIGITS = 9  # of a counter that is sent as a string
_WORD = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")


class Attempt(NamedTuple):
    """One attempt at a task.

    ``keys``       what a retry can have in common with this message, the strongest evidence first
    ``retries``    its retry counter, which grows with each attempt; None if it has none
    ``framework``  True if the key is a framework's task id, which no other task has
    ``due``        when a delayed task may start, in seconds since the epoch; 0 if it isn't delayed
    """

    keys: tuple[Hashable, ...]
    retries: int | None = None
    framework: bool = False
    due: float = 0.0

    def follows(self, earlier: Attempt) -> bool:
        """Return True if the retry counter has advanced since the earlier attempt."""
        return self.retries is not None and self.retries > (earlier.retries or 0)


def attempt_in(message: Message) -> Attempt:
    """Return the attempt that a message carries. Any headers and any body are accepted."""
    headers = message.headers or {}
    fields = _json_object(message.body) if message.body[:1] == b"{" else {}
    content: Hashable = hash(message.body)
    retries = None
    if headers or fields:
        if (attempt := _framework_attempt(headers, fields)) is not None:
            return attempt
        counters = _counters(headers) + _counters(fields)
        retries = sum(counters) if counters else None
        if task_fields := _without_retry_fields(fields):
            with ignoring(RecursionError):
                content = hash(json.dumps(task_fields, sort_keys=True))
    return Attempt((message.id, content) if message.id else (content,), retries)


def _framework_attempt(headers: Mapping[str, Any], fields: Mapping[str, Any]) -> Attempt | None:
    """Return the attempt in a message of Celery, taskiq or dramatiq; None for any other message."""
    # Celery's protocol 1 has in the body what protocol 2 has in the headers.
    for envelope in (headers, fields):
        if "task" in envelope and "id" in envelope and "retries" in envelope and "eta" in envelope:
            key = ("celery", str(envelope["task"]), str(envelope["id"]))
            return Attempt((key,), _integer(envelope["retries"]), True, _timestamp(envelope["eta"]))
    if "task_name" in headers and "task_id" in headers:
        key = ("taskiq", str(headers["task_name"]), str(headers["task_id"]))
        return Attempt((key,), _integer(headers.get("_retries")), True)
    options = fields.get("options")
    if "actor_name" in fields and "message_id" in fields and isinstance(options, dict):
        key = ("dramatiq", str(fields["actor_name"]), str(fields["message_id"]))
        due = 0.0
        with ignoring(TypeError, OverflowError):
            due = options.get("eta", 0) / 1000
        return Attempt((key,), _integer(options.get("retries")), True, due)
    return None


def _json_object(body: bytes) -> dict[str, Any]:
    with ignoring(ValueError, RecursionError):
        fields: dict[str, Any] = json.loads(body)
        return fields
    return {}


def _counters(fields: Mapping[str, Any], *, nested: bool = False) -> list[int]:
    """Return the retry counters in these fields and one level below them; a countdown is negative."""
    counters = []
    for name, value in fields.items():
        if isinstance(value, dict):
            if not nested:
                counters += _counters(value, nested=True)
            continue
        words = _words(name)
        if words & COUNTER_WORDS and not words & SETTING_WORDS and (number := _integer(value)) is not None:
            counters.append(-number if words & COUNTDOWN_WORDS else number)
    return counters


def _without_retry_fields(fields: Mapping[str, Any], *, nested: bool = False) -> dict[str, Any]:
    """Return the fields that describe the task itself, without those that a worker changes for a retry."""
    kept = {}
    for name, value in fields.items():
        words = _words(name)
        if words & COUNTER_WORDS or words & FAILURE_WORDS:
            continue
        if nested or not isinstance(value, dict):
            kept[name] = value
        elif inner := _without_retry_fields(value, nested=True):
            kept[name] = inner
    return kept


@lru_cache(maxsize=1000)
def _words(name: str | bytes) -> frozenset[str]:
    return frozenset(word.lower() for word in _WORD.findall(as_text(name)))


def _integer(value: object) -> int | None:
    if isinstance(value, int) and not isinstance(value, bool):
        return value
    text = as_text(value)
    return int(text) if text.isdecimal() and len(text) <= MAX_DIGITS else None


def _timestamp(value: object) -> float:
    """Return an ISO 8601 time as seconds since the epoch; 0 for anything else."""
    if value:
        with ignoring(ValueError, OverflowError, OSError):
            return datetime.fromisoformat(as_text(value)).timestamp()
    return 0.0
