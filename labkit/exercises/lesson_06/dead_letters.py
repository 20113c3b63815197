"""Set up dead-lettering with a policy, and read why messages were dead-lettered."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from labkit.base.log import ignoring
from labkit.base.words import listed
from labkit.errors import AccessRefusedError, QueueMissingError
from labkit.lab import Lab


def put_policy(lab: Lab, queue: str, policy: Mapping[str, Any]) -> str:
    """Set the ``policy`` with the management API, print the request, and return the queue's name when it is in force.

    A user without the right to set policies gets a new queue, with the policy's definition as arguments.
    """
    name = lab.name("keep")
    path = f"policies/{quote(lab.broker.vhost, safe='')}/{name}"
    try:
        lab.management.put(path, policy)
    except AccessRefusedError:
        print(
            "Setting a policy requires the policymaker tag, so the lab recreates the queue with arguments instead."
        )
        arguments = {f"x-{key}": value for key, value in policy["definition"].items()}
        return lab.queue(queue, arguments=arguments)
    print(f"PUT /api/{path}\n{json.dumps(policy)}")
    lab.wait(lambda: lab.management.policy_of(queue) == name, "the policy to take effect")
    return queue


def first_death(lab: Lab, dead: str) -> dict[str, object]:
    """Return why the message in the queue ``dead`` was last dead-lettered: the first entry of its header x-death."""
    lab.wait(lambda: lab.depth(dead)[0] > 0, "the message to be dead-lettered")
    with lab.channel() as channel:
        properties: Any = channel.basic_get(dead, auto_ack=True)[1]
    death = properties.headers["x-death"][0]
    return {**death, "count": int(death["count"])}  # pika's type for long numbers prints as 1L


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
