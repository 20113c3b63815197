"""Support the arguments of ``Tap`` that ``topology=`` has replaced, and the events that described a topology."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from labkit.brokers import Broker
from labkit.compat.aliases import replaces
from labkit.management.api_objects import Binding, Exchange, Queue
from labkit.management.topology import Topology
from labkit.tap.amqp_events import QueueDeclared
from labkit.tap.tap import Tap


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


def bindings_of(broker: Broker) -> Callable[[], list[Topology]]:
    """Return a function for ``Tap(bindings=…)`` that asks the broker."""
    return lambda: [Topology.of(broker)]


@replaces(QueueDeclared, "__new__")
def _queue_declared(create: Callable[..., Any], cls: type, queue: str, *values: Any, **named: Any) -> Any:
    """Accept the arguments of ``queue_settings`` in place of the settings."""
    settings = values[0] if values else named.get("settings")
    if not isinstance(settings, Queue):
        settings = queue_settings(queue, *values, **named)
    return create(cls, queue, settings)


@replaces(Tap, "__init__", "bindings", "dead_letters")
def _create_tap(
    create: Callable[..., None],
    tap: Tap,
    /,
    *args: Any,
    bindings: Callable[[], Iterable[Any]] | None = None,
    dead_letters: Callable[[str], bool] | None = None,
    **options: Any,
) -> None:
    """Accept ``bindings()``, which returns events, and ``dead_letters(queue)``, which knows about policies."""
    if bindings is not None:
        topology = options.get("topology", Topology)
        options["topology"] = lambda: with_bindings(topology(), bindings())
    create(tap, *args, **options)
    if dead_letters is not None:
        queues: Any = tap._recorder.queues
        by_topology = queues.dead_letters
        queues.dead_letters = lambda queue: by_topology(queue) or dead_letters(queue)
