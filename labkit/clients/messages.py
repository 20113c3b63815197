"""What the lab reads of a message, whichever client sent it: its id, its fingerprint, and its history."""

import hashlib
from collections.abc import Mapping
from typing import Any, NamedTuple
from zlib import crc32

from pika.spec import BasicProperties

from labkit.base.words import as_text as text
from labkit.ledger.task_identity import CHECKSUM_SIZE
from labkit.tasks.handlers import job_id

# Headers that count deliveries or attempts, or have an error.
COUNTERS = ("x-delivery-count", "x-acquired-count", "x-attempt", "x-attempts", "x-error")


class ReceivedMessage(NamedTuple):
    """A message as it was sent to a consumer."""

    tag: int
    task_id: str
    properties: BasicProperties
    body: bytes
    redelivered: bool
    queue: str = ""  # only a worker with retries needs to know


def death_history(headers: Mapping[str, Any] | None) -> str | None:
    """Return what RabbitMQ's headers and those of retries say, as a string; None if there are none of them.

    For example "x-death: rejected 2 from work, expired 2 from wait; x-delivery-count: 1". Any client can set these
    headers, so their values may have any type.
    https://www.rabbitmq.com/docs/dlx#effects
    """
    if not headers:
        return None
    deaths, parts = headers.get("x-death"), []
    entries = [
        f"{one.get('reason')} {count if isinstance(count := one.get('count'), int) else '?'} from {one.get('queue')}"
        for one in (deaths if isinstance(deaths, list) else ())
        if isinstance(one, Mapping)
    ]
    if entries:
        parts.append(f"x-death: {', '.join(entries)}")
    parts += [f"{name}: {headers[name]}" for name in COUNTERS if name in headers]
    return "; ".join(parts) or None


def id_of(properties: BasicProperties, body: bytes) -> str | None:
    """Return its message_id, or else the header "id", or the job_id in a JSON body; None without any."""
    headers = properties.headers
    return text(properties.message_id) or text(headers.get("id") if headers else None) or job_id(body) or None


def fingerprint_of(message_id: str | None, properties: BasicProperties, body: bytes) -> bytes:
    """Return a hash that tells a message from the others in its queue: of its id, correlation_id and body.

    Headers are left out, because the broker adds to them.
    """
    correlation = text(properties.correlation_id).encode() if properties.correlation_id else b""
    if message_id:  # it can be read from the fingerprint: see ``task_identity.id_in``
        checksum = crc32(correlation + body if correlation else body)
        return message_id.encode("utf-8", "replace") + checksum.to_bytes(CHECKSUM_SIZE, "big")
    return hashlib.blake2b(correlation + body, digest_size=CHECKSUM_SIZE).digest()
