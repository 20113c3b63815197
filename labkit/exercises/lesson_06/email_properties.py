"""Give the checker's emails realistic properties, and check that a worker's copies still have them."""

import re

import pika

from labkit.base.words import listed
from labkit.exercises.shared.exercise import Wrong, expect

PERSISTENT = 2  # delivery mode
KEPT_PROPERTIES = ("delivery_mode", "message_id", "content_type", "correlation_id")
BROKER_HEADERS = ("x-death", "x-first-death-", "x-last-death-")  # how their names begin
EMAIL_BODY = re.compile(rb"email \d")
WITHOUT_HEADERS = b"email 4"  # its properties.headers is None, as it is for producer.py's emails


def properties_of(body: bytes) -> pika.BasicProperties:
    """Return the properties with which the checker publishes this email."""
    name = body.decode().replace(" ", "-")
    return pika.BasicProperties(
        delivery_mode=PERSISTENT,
        message_id=name,
        content_type="text/plain",
        correlation_id=f"order-for-{name}",
        headers=None if body == WITHOUT_HEADERS else {"x-request-id": f"request-for-{name}"},
    )


def expect_same_properties(body: bytes, copy: pika.BasicProperties | None, kind: str) -> None:
    """Raise Wrong if the copy lacks one of its email's properties or headers. ``kind`` is "parked" or "retried"."""
    expect(
        EMAIL_BODY.fullmatch(body),
        f"Your worker changed an email's body to {body!r}. Keep the body as it is.",
    )
    original = properties_of(body)
    copy = copy or pika.BasicProperties()
    lost = [name for name in KEPT_PROPERTIES if getattr(copy, name) != getattr(original, name)]
    for name, value in (original.headers or {}).items():
        if (copy.headers or {}).get(name) != value:
            lost.append(f"header {name}")
    if not lost:
        return
    consequence = ""
    if "delivery_mode" in lost:
        consequence = " It's no longer persistent, so a restart of RabbitMQ would delete it."
    raise Wrong(
        f"The {kind} copy of {body.decode()} has lost its {listed(lost)}.{consequence} Publish it with the original's"
        " properties, and add to its headers instead of replacing them.",
    )


def own_properties(properties: pika.BasicProperties | None) -> dict[str, object]:
    """Return a message's properties without the headers that RabbitMQ adds when it dead-letters the message."""
    if properties is None:
        return {}
    headers = properties.headers or {}
    own_headers = {name: value for name, value in headers.items() if not str(name).startswith(BROKER_HEADERS)}
    return vars(properties) | {"headers": own_headers}
