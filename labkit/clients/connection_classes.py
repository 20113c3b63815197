"""Explain the errors that code written for ``pika.BlockingConnection`` raises on a ``pika.Connection``."""

import re

from pika.adapters import thread_safe_connection
from pika.adapters.blocking_connection import BlockingChannel, BlockingConnection

DIFFERENCE = (
    "Older examples use pika.BlockingConnection, which delivers messages only while your program waits in one of"
    " its methods. This course uses pika.Connection, which delivers them on a background thread as soon as you call"
    " basic_consume."
)
_CANCEL = "To stop consuming, call channel.basic_cancel(tag) with the tag that basic_consume returned."
_REPLACEMENTS = {
    "start_consuming": (
        'Remove the call. In a program, end with input("Press Enter to stop.") to keep it running.'
        " A notebook cell needs nothing in its place."
    ),
    "stop_consuming": _CANCEL,
    "cancel": _CANCEL,
    "consume": "Pass a callback to channel.basic_consume, or fetch a single message with channel.basic_get.",
    "consumer_tags": "Keep the tag that basic_consume returns.",
    "connection": "Use the variable that holds your connection. You can call basic_ack from any thread.",
    "basic_recover": "To requeue every unacknowledged message, call channel.basic_nack(0, multiple=True).",
    "process_data_events": "Remove the call. To wait for a while, use time.sleep(seconds).",
    "sleep": "Use time.sleep(seconds). The connection has its own thread for talking to RabbitMQ.",
    "call_later": "Use threading.Timer(seconds, callback).start().",
    "remove_timeout": "Use a threading.Timer, and call its cancel method.",
}
_NO_REPLACEMENT = "If you need it, connect with pika.BlockingConnection instead."
_BLOCKING_ONLY = {
    "Channel": set(dir(BlockingChannel)) - set(dir(thread_safe_connection.Channel)),
    "Connection": set(dir(BlockingConnection)) - set(dir(thread_safe_connection.Connection)),
}
_MISSING_ATTRIBUTE = re.compile(r"'(Channel|Connection)' object has no attribute '(\w+)'")
_MISSING_CALLBACK = "Channel.confirm_delivery() missing 1 required positional argument"


def blocking_advice(error_text: str) -> str:
    """Return what to write instead if this error comes from using BlockingConnection's API; otherwise ""."""
    if _MISSING_CALLBACK in error_text:
        return (
            "With pika.BlockingConnection, basic_publish waits for RabbitMQ's confirm. This course uses"
            " pika.Connection, which passes each confirm to a function: call channel.confirm_delivery(callback)."
        )
    for class_name, attribute in _MISSING_ATTRIBUTE.findall(error_text):
        if attribute in _BLOCKING_ONLY[class_name]:
            replacement = _REPLACEMENTS.get(attribute, _NO_REPLACEMENT)
            return (
                f"{DIFFERENCE}\nOnly BlockingConnection has {class_name.lower()}.{attribute}. {replacement}"
            )
    return ""


def advice_for_error(error: BaseException) -> str:
    """Return ``blocking_advice`` for an exception, unless it concerns another library's class of the same name."""
    pika_classes = (thread_safe_connection.Channel, thread_safe_connection.Connection)
    if isinstance(error, TypeError) or (
        isinstance(error, AttributeError) and isinstance(error.obj, pika_classes)
    ):
        return blocking_advice(str(error))
    return ""
