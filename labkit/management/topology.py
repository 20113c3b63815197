"""The queues, exchanges and bindings of a virtual host: where a message goes, and where it goes as a dead letter.

It is read from the management API, which knows arguments and policies, and kept up to date by what a tap sees.
https://www.rabbitmq.com/docs/exchanges, https://www.rabbitmq.com/docs/dlx#routing
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from labkit.base.log import ignoring
from labkit.errors import BrokerError, ManagementError
from labkit.management import management
from labkit.management.api_objects import Binding, Exchange, Queue
from labkit.management.management import HasManagement, Management
from labkit.management.routing import ONE_QUEUE_KINDS, PREDECLARED, matches

ANSWER_TIMEOUT = 2.0  # seconds
ANY_QUEUE = ""  # stands for one of several queues, if it cannot be known which
MOST_HOPS = 5  # dead-letter queues through which a message may return


class Topology:
    """What is known of a virtual host."""

    def __init__(
        self,
        queues: Iterable[Queue] = (),
        exchanges: Iterable[Exchange] = (),
        bindings: Iterable[Binding] = (),
    ) -> None:
        self.queues: dict[str, Queue] = {}
        self._exchanges = {name: Exchange(name, kind) for name, kind in PREDECLARED.items()}
        # By exchange: bindings without arguments, and what is known of these
        self._bindings: defaultdict[str, dict[Binding, list[Mapping[str, Any]]]] = defaultdict(dict)
        self._add(queues, exchanges, bindings)

    @classmethod
    def read(cls, api: Management) -> Topology:
        """Return what the management API knows. Raises its errors."""
        return cls(api.queues(), api.exchange_list(), api.bindings())

    @classmethod
    def of(cls, broker: HasManagement) -> Topology:
        """Return what the broker's management API knows; nothing if that does not answer soon."""
        with ignoring(BrokerError, ManagementError), management.of(broker) as api:
            api.timeout = ANSWER_TIMEOUT
            return cls.read(api)
        return cls()

    def update(self, newer: Topology) -> None:
        """Add what was read from the management API; what a tap has seen meanwhile stays."""
        bindings = (
            binding._replace(arguments=each)
            for known in newer._bindings.values()
            for binding, arguments in known.items()
            for each in (*arguments,) or (None,)
        )
        self._add(newer.queues.values(), newer._exchanges.values(), bindings)

    def _add(
        self, queues: Iterable[Queue], exchanges: Iterable[Exchange], bindings: Iterable[Binding]
    ) -> None:
        self.queues.update({queue.name: queue for queue in queues})
        self._exchanges.update({exchange.name: exchange for exchange in exchanges})
        for binding in bindings:
            self.bind(binding)

    # --- declarations that a tap sees ----------------------------------------------------------

    def declare_queue(self, queue: Queue) -> None:
        """Add a queue as a client declares it; a policy that was known of it stays in force."""
        if (known := self.queues.get(queue.name)) is not None:
            queue = replace(queue, policy=known.policy)
        self.queues[queue.name] = queue

    def declare_exchange(self, exchange: Exchange) -> None:
        """Add an exchange."""
        self._exchanges[exchange.name] = exchange

    def bind(self, binding: Binding) -> None:
        """Add a binding."""
        arguments = self._bindings[binding.source].setdefault(binding._replace(arguments=None), [])
        if binding.arguments is not None and binding.arguments not in arguments:
            arguments.append(binding.arguments)

    def unbind(self, binding: Binding) -> None:
        """Remove a binding."""
        known, key = self._bindings[binding.source], binding._replace(arguments=None)
        known[key] = [one for one in known.get(key, ()) if one != binding.arguments]
        if not known[key]:
            del known[key]

    def delete_queue(self, name: str) -> None:
        """Remove a queue and its bindings."""
        self.queues.pop(name, None)
        self._unbind_all(name, onwards=False)

    def delete_exchange(self, name: str) -> None:
        """Remove an exchange, and the bindings from it and to it."""
        self._exchanges.pop(name, None)
        self._bindings.pop(name, None)
        self._unbind_all(name, onwards=True)

    def _unbind_all(self, destination: str, *, onwards: bool) -> None:
        for known in self._bindings.values():
            for one in [one for one in known if (one.destination, one.onwards) == (destination, onwards)]:
                del known[one]

    # --- where messages go -----------------------------------------------------------------------

    def routes(self, exchange: str, *routing_keys: str, headers: Mapping[str, Any] | None = None) -> set[str]:
        """Return the queues that get a message; "" is the default exchange, where a key is a queue's name.

        ANY_QUEUE stands for one of several, if it cannot be known which.
        """
        if not exchange:
            return set(routing_keys)
        found: set[str] = set()
        reached, to_visit = {exchange}, [exchange]
        while to_visit:  # exchanges may be bound to each other, even in a circle
            source = self._exchanges.get(to_visit[-1], Exchange(to_visit[-1], ""))
            to_visit.pop()
            bindings = [
                binding
                for binding, arguments in self._bindings.get(source.name, {}).items()
                if matches(source.type, binding.routing_key, arguments, routing_keys, headers or {})
            ]
            if len(bindings) > 1 and source.type in ONE_QUEUE_KINDS:
                return {ANY_QUEUE}
            found |= {binding.destination for binding in bindings if not binding.onwards}
            exchanges = {binding.destination for binding in bindings if binding.onwards}
            if not bindings and source.alternate:
                exchanges = {source.alternate}
            to_visit += exchanges - reached
            reached |= exchanges
        return found

    def reachable_queues(self, exchange: str) -> set[str]:
        """Return the queues that a message with some routing key or header could reach from this exchange."""
        queues: set[str] = set()
        visited: set[str] = set()
        to_visit = [exchange]
        while to_visit:
            name = to_visit.pop()
            if name in visited:
                continue
            visited.add(name)
            if name in self._exchanges and self._exchanges[name].alternate:
                to_visit.append(self._exchanges[name].alternate)
            for binding in self._bindings.get(name, {}):
                if binding.onwards:
                    to_visit.append(binding.destination)
                else:
                    queues.add(binding.destination)
        return queues

    def dead_letter_queues(self, queue: str, routing_keys: Iterable[str]) -> set[str]:
        """Return the queues to which this one dead-letters a message that came to it with these routing keys."""
        known = self.queues.get(queue)
        if known is None or (exchange := known.dead_letter_exchange) is None:
            return set()
        return self.routes(exchange, *self._dead_letter_keys(queue, routing_keys))

    def dead_end(self, queue: str) -> str:
        """Return why RabbitMQ drops everything that this queue dead-letters, as a clause, or "" if it may not."""
        known = self.queues.get(queue)
        if known is None or (name := known.dead_letter_exchange) is None:
            return ""
        # With this strategy, a quorum queue keeps its dead letters until they can be routed.
        if known.setting("dead-letter-strategy") == "at-least-once":
            return ""
        key = known.dead_letter_routing_key
        if not name:
            return f"the dead-letter queue “{key}” doesn't exist" if key and key not in self.queues else ""
        exchange = self._exchanges.get(name)
        if exchange is None:
            return f"the dead-letter exchange “{name}” doesn't exist"
        bindings = self._bindings.get(name, {})
        if exchange.alternate or any(binding.onwards for binding in bindings):
            return ""
        if not bindings:
            return f"no queue is bound to the dead-letter exchange “{name}”"
        if key and exchange.type in ("direct", "topic") and not self.routes(name, key):
            return f"no queue is bound to the dead-letter exchange “{name}” with the key “{key}”"
        return ""

    def _dead_letter_keys(self, queue: str, routing_keys: Iterable[str]) -> Iterable[str]:
        """Return the routing keys of a dead letter: its own, unless the queue has another one for it."""
        known = self.queues.get(queue)
        return (known.dead_letter_routing_key,) if known and known.dead_letter_routing_key else routing_keys

    def returns_to(self, origin: str, queue: str, routing_keys: Iterable[str] = ()) -> bool:
        """Return True if a message in ``queue`` is in ``origin``, or gets there by dead-lettering."""
        reached, before = {queue: routing_keys}, set[str]()
        for _ in range(MOST_HOPS):
            if origin in reached:
                return True
            before |= reached.keys()
            reached = {
                found: self._dead_letter_keys(one, keys)
                for one, keys in reached.items()
                for found in self.dead_letter_queues(one, keys) - before
            }
        return False
