"""Which bindings of an exchange take a message. https://www.rabbitmq.com/docs/exchanges"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

PREDECLARED = {
    "amq.direct": "direct",
    "amq.fanout": "fanout",
    "amq.topic": "topic",
    "amq.headers": "headers",
    "amq.match": "headers",
}
# Exchanges of plugins that route each message to only one of the matching queues.
ONE_QUEUE_KINDS = ("x-consistent-hash", "x-modulus-hash", "x-random", "x-local-random")


def matches(
    kind: str,
    binding_key: str,
    arguments: Sequence[Mapping[str, Any]],
    routing_keys: Iterable[str],
    headers: Mapping[str, Any],
) -> bool:
    """Return True if a binding of this exchange takes the message; of an unknown kind of exchange every one may.

    ``arguments`` are those of the bindings with this key; none if they are not known.
    """
    if kind == "direct":
        return binding_key in routing_keys
    if kind == "topic":
        return any(_topic_matches(binding_key, key) for key in routing_keys)
    if kind == "headers":
        return not arguments or any(_headers_match(one, headers) for one in arguments)
    return True


def _headers_match(arguments: Mapping[str, Any], headers: Mapping[str, Any]) -> bool:
    """Return True if a binding with these arguments takes a message with these headers.

    https://www.rabbitmq.com/tutorials/amqp-concepts#exchange-headers
    """
    mode = arguments.get("x-match", "all")
    compared = {
        name: value
        for name, value in arguments.items()
        if name != "x-match" and (mode in ("all-with-x", "any-with-x") or not name.startswith("x-"))
    }
    found = (
        name in headers and (value is None or (type(headers[name]) is type(value) and headers[name] == value))
        for name, value in compared.items()
    )
    return any(found) if mode in ("any", "any-with-x") else all(found)


def _topic_matches(pattern: str, routing_key: str) -> bool:
    """Return True if a binding with this pattern takes the routing key."""
    words = routing_key.split(".") if routing_key else []
    taken = {0}  # how many words the pattern may have taken so far
    for part in pattern.split(".") if pattern else []:
        if part == "#":
            taken = set(range(min(taken, default=len(words) + 1), len(words) + 1))
        else:
            taken = {at + 1 for at in taken if at < len(words) and part in ("*", words[at])}
    return len(words) in taken
