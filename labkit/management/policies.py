"""Work out which policy applies to a queue that is too new to report its own.

https://www.rabbitmq.com/docs/policies#how-policies-work
"""

import re
from collections.abc import Iterable
from typing import Any

from labkit.management.api_objects import Row, integer_at, object_at, string_at

# The value of ``apply-to`` that selects only this type of queue.
APPLY_TO = {"classic": "classic_queues", "quorum": "quorum_queues", "stream": "streams"}

# RabbitMQ skips a whole policy if a queue's type doesn't support one of its keys. These are the
# ``unsupported_policies`` of each type in RabbitMQ 4.2.
_STREAM_KEYS = {"initial-cluster-size", "max-age", "stream-max-segment-size-bytes"}
_QUORUM_KEYS = {
    "dead-letter-strategy",
    "delivery-limit",
    "max-in-memory-bytes",
    "max-in-memory-length",
    "target-group-size",
}
_CLASSIC_KEYS = {
    "ha-mode",
    "ha-params",
    "ha-promote-on-failure",
    "ha-promote-on-shutdown",
    "ha-sync-mode",
    "max-priority",
    "queue-master-locator",
    "queue-mode",
}
_REMOVAL_KEYS = {
    "dead-letter-exchange",
    "dead-letter-routing-key",
    "expires",
    "max-length",
    "message-ttl",
    "overflow",
}
UNSUPPORTED_KEYS = {
    "classic": _QUORUM_KEYS | _STREAM_KEYS,
    "quorum": _CLASSIC_KEYS | _STREAM_KEYS,
    "stream": _CLASSIC_KEYS | _QUORUM_KEYS | _REMOVAL_KEYS,
}


def policy_for(queue: Row, policies: Iterable[Row]) -> dict[str, Any]:
    """Return the definition of the applicable policy with the highest priority, or an empty one if none applies."""
    applicable = [policy for policy in policies if _applies(policy, queue)]
    winner = max(applicable, key=lambda policy: integer_at(policy, "priority"), default={})
    return object_at(winner, "definition")


def possible_definitions(kind: str, name: str, queue_type: str, policies: list[Row]) -> list[dict[str, Any]]:
    """Return the definitions that may apply to a new "queue" or "exchange". ``queue_type`` is "" if it's unknown."""
    if kind == "exchange":
        return [policy_for({"name": name, "type": kind}, policies)]
    types = [queue_type] if queue_type else ["classic", "quorum"]
    return [policy_for({"name": name, "type": each}, policies) for each in types]


def _applies(policy: Row, queue: Row) -> bool:
    queue_type = string_at(queue, "type") or "classic"
    kinds = ("exchanges",) if queue_type == "exchange" else ("queues", APPLY_TO.get(queue_type))
    if string_at(policy, "apply-to") not in ("all", *kinds):
        return False
    if object_at(policy, "definition").keys() & UNSUPPORTED_KEYS.get(queue_type, set()):
        return False
    try:
        return re.search(string_at(policy, "pattern"), string_at(queue, "name")) is not None
    except re.error:  # RabbitMQ's patterns are Perl's
        return False
