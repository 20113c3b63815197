"""Support ``Tap(bindings=…)``, which describes a topology as a list of events. New code passes ``topology=``."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from labkit.management.api_objects import Binding, Exchange, Queue
from labkit.management.topology import Topology


class ExchangeDeclared(NamedTuple):
    """An exchange exists; ``kind`` is its type."""

    name: str
    kind: str
    alternate: str = ""


class Bound(NamedTuple):
    """An exchange routes messages ``to`` a queue or to another exchange."""

    exchange: str
    key: str
    to: str
    to_exchange: bool = False
    arguments: Mapping[str, Any] | None = None


def queue_settings(
    queue: str,
    exclusive: bool,
    dead_letters: bool,
    auto_delete: bool = False,
    dead_letters_to: tuple[str, str] | None = None,
    ready: int = 0,
) -> Queue:
    """Return the queue that the earlier arguments of ``QueueDeclared`` describe."""
    arguments = {}
    if dead_letters:
        exchange, key = dead_letters_to or ("", "")
        arguments = {"x-dead-letter-exchange": exchange, "x-dead-letter-routing-key": key}
    return Queue(queue, arguments=arguments, ready=ready, exclusive=exclusive, auto_delete=auto_delete)


def with_bindings(topology: Topology, bindings: Iterable[Any]) -> Topology:
    """Add these events, or whole topologies, to the topology, and return it."""
    for event in bindings:
        if isinstance(event, Topology):
            topology.update(event)
        elif isinstance(event, ExchangeDeclared):
            topology.declare_exchange(Exchange(*event))
        elif isinstance(event, Bound):
            topology.bind(Binding(*event))
        else:
            topology.declare_queue(event.settings)
    return topology
