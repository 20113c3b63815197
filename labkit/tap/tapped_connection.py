"""Show a connection through the tap as it is now, and the address that leads a client there."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

import pika

from labkit.tap.amqp_events import Subscribed
from labkit.tap.proxied_connection import ProxiedConnection


class TapParameters(pika.ConnectionParameters):
    """Connect ``pika.BlockingConnection`` to the tap; ``str()`` is the address for any other client.

    The address has the password in it, the ``repr()`` has not.
    """

    def __str__(self) -> str:
        user: Any = self.credentials
        login = f"{quote(user.username, safe='')}:{quote(user.password, safe='')}"
        return f"amqp://{login}@{self.host}:{self.port}/{quote(self.virtual_host, safe='')}"

    def __repr__(self) -> str:
        return f"<TapParameters {self.host}:{self.port}{self.virtual_host}>"


@dataclass(frozen=True)
class TappedConnection:
    """A connection through the tap, at this moment."""

    name: str
    pid: int | None
    opaque: str  # the protocol that passes unseen: "TLS", "AMQP 1.0", …; "" for AMQP 0-9-1
    undecoded: int  # frames
    swallowed: int  # acknowledgements and confirms
    subscriptions: tuple[Subscribed, ...] = ()  # its consumers, with their prefetch counts
    prefetch: int | None = None
    # Messages:
    held: int = 0
    published: int = 0
    delivered: int = 0
    acknowledged: int = 0
    redelivered: int = 0
    consumers: tuple[
        str, ...
    ] = ()  # the queues that it consumes from; by default, those of its subscriptions

    def __post_init__(self) -> None:
        if not self.consumers:
            queues = tuple(subscription.queue for subscription in self.subscriptions)
            object.__setattr__(self, "consumers", queues)

    @classmethod
    def of(cls, connection: ProxiedConnection, pid: int | None = None) -> TappedConnection:
        """Return what is known of a connection; call it in the tap's thread."""
        observer, client = connection.observer, connection.observer.client
        about = connection.name, pid or connection.pid, observer.opaque, len(observer.undecoded)
        if client is None:
            return cls(*about, connection.swallowed)
        counts = len(client.held), client.published, client.delivered, client.acknowledged, client.redelivered
        subscriptions = tuple(client.consumers.values())
        return cls(*about, connection.swallowed, subscriptions, client.prefetch, *counts)
