"""Read why messages were dead-lettered."""

from collections.abc import Mapping
from typing import Any

from labkit.base.log import ignoring
from labkit.base.words import listed
from labkit.errors import QueueMissingError
from labkit.lab import Lab


def dead_letter_reasons(lab: Lab, queue: str) -> dict[str, str]:
    """Return why each message in this queue was dead-lettered, by its body. The messages stay in the queue."""
    reasons = {}
    with ignoring(QueueMissingError), lab.channel() as channel:
        while True:
            _, properties, body = channel.basic_get(queue)  # requeued when the channel closes
            if properties is None:
                break
            headers: Any = properties.headers or {}
            reasons[(body or b"").decode().rstrip(" .")] = headers.get("x-first-death-reason", "unknown")
    return reasons


def describe_dead_letters(reasons: Mapping[str, str], queue: str) -> str:
    """Return a sentence that lists what ``dead_letter_reasons`` found."""
    if not reasons:
        return f"The queue '{queue}' is empty."
    messages = [f"“{body}” ({reason})" for body, reason in reasons.items()]
    return f"The queue '{queue}' now holds {listed(messages)}."
