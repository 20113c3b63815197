"""Explain the wrong arguments that beginners most often pass to a channel's methods.

pika accepts them all. What follows is a closed channel or connection, with an error that doesn't point to the mistake.
"""

import inspect
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labkit.exercises.shared.exercise import Wrong

METHODS = ("basic_qos", "basic_ack", "basic_nack", "basic_reject", "queue_declare")


class ArgumentMistake(Wrong):
    """A channel's method was called with a mistaken argument."""


def check_arguments(connection: Any, on_mistake: Callable[[Wrong], None]) -> None:
    """Make the connection's channels raise Wrong, with an explanation, when a method gets a mistaken argument.

    ``on_mistake`` gets the error first, because the learner's own ``except Exception`` might swallow it.
    """
    open_channel = connection.channel

    def checked_channel(*positional: Any, **named: Any) -> Any:
        channel = open_channel(*positional, **named)
        for name in METHODS:
            setattr(channel, name, _checked(name, getattr(channel, name), on_mistake))
        return channel

    connection.channel = checked_channel


def _checked(
    name: str, method: Callable[..., Any], on_mistake: Callable[[Wrong], None]
) -> Callable[..., Any]:
    signature = inspect.signature(method)

    def checked(*positional: Any, **named: Any) -> Any:
        try:
            arguments = signature.bind(*positional, **named).arguments
        except TypeError:
            # Python's own error for this call names the method and the argument.
            return method(*positional, **named)
        if name == "queue_declare":
            explanation = _declare_mistake(positional)
        elif name == "basic_qos":
            explanation = _qos_mistake(arguments)
        else:
            explanation = _tag_mistake(name, arguments)
        if explanation:
            mistake = ArgumentMistake(explanation)
            on_mistake(mistake)
            raise mistake
        return method(*positional, **named)

    return checked


def _declare_mistake(positional: Sequence[Any]) -> str:
    """Return what is wrong with these positional arguments of queue_declare, or ""."""
    if len(positional) < 2 or not positional[1]:
        return ""
    return (
        "The second argument of queue_declare is passive, not durable. A passive declaration never creates the queue,"
        " and fails with error 404 if the queue doesn't exist. Use a keyword argument, as in"
        " queue_declare(queue, durable=True)."
    )


def _qos_mistake(arguments: Mapping[str, Any]) -> str:
    """Return what is wrong with these arguments of basic_qos, or ""."""
    size = arguments.get("prefetch_size")
    if not size:
        return ""
    return (
        "The first argument of basic_qos is prefetch_size, a limit in bytes that RabbitMQ doesn't support. To limit"
        f" the number of messages, use the keyword argument: basic_qos(prefetch_count={size!r})."
    )


def _tag_mistake(name: str, arguments: Mapping[str, Any]) -> str:
    """Return what is wrong with these arguments of basic_ack, basic_nack or basic_reject, or ""."""
    if "delivery_tag" not in arguments:
        if arguments.get("multiple"):  # without a tag, this covers all outstanding deliveries
            return ""
        return f"{name}() doesn't tell RabbitMQ which message you mean. Pass it method.delivery_tag."
    tag = arguments["delivery_tag"]
    if isinstance(tag, int):
        return ""
    passed = "the whole method object" if hasattr(tag, "delivery_tag") else f"a {type(tag).__name__} object"
    return f"{name} expects a number, the delivery tag, but you passed {passed}. Pass method.delivery_tag instead."
