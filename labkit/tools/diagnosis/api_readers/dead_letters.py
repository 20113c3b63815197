"""Work out where a queue's dead-lettered messages can go. https://www.rabbitmq.com/docs/dlx#routing"""

from collections import defaultdict

from labkit.management import Binding, Management, Queue, routing
from labkit.management.api_objects import Row, string_at, value_at
from labkit.tools.diagnosis.api_readers.access import listing_path, rows


class DeadLetterRoutes:
    """The exchanges and bindings of one virtual host, or of all if ``vhost`` is None, as they are now."""

    def __init__(self, api: Management, vhost: str | None) -> None:
        columns = "name,vhost,type,arguments,policy"
        exchanges = api.pages(listing_path("exchanges", vhost), columns=columns, disable_stats="true")
        self._exchanges: dict[tuple[str, str], Row] = {
            (string_at(row, "vhost"), string_at(row, "name")): row for row in exchanges
        }
        self._from: defaultdict[tuple[str, str], list[Binding]] = defaultdict(list)
        self._into: defaultdict[tuple[str, str], list[Binding]] = defaultdict(list)
        for row in rows(api, listing_path("bindings", vhost)):
            binding = Binding.read(row)
            self._from[string_at(row, "vhost"), binding.source].append(binding)
            if not binding.onwards:
                self._into[string_at(row, "vhost"), binding.destination].append(binding)

    def targets(self, vhost: str, queue: Queue) -> tuple[str, ...] | None:
        """Return the queues and exchanges that can receive the queue's dead letters, or None if that's unknown."""
        name = queue.dead_letter_exchange
        if name is None or (vhost, queue.name) not in self._into:
            return None
        exchange = self._exchanges.get((vhost, name))
        keys = self._routing_keys(vhost, queue)
        if not name:
            return None if keys is None else tuple(key for key in keys if (vhost, key) in self._into)
        kind = string_at(exchange, "type")
        targets = {
            binding.destination
            for binding in self._from.get((vhost, name), ())
            if keys is None or routing.matches(kind, binding.routing_key, (), keys, {})
        }
        may_have_alternate = value_at(exchange, "arguments", "alternate-exchange") or value_at(
            exchange, "policy"
        )
        return None if may_have_alternate and not targets else tuple(sorted(targets))

    def _routing_keys(self, vhost: str, queue: Queue) -> list[str] | None:
        """Return the routing keys that the queue's dead letters can have, or None if they can have any."""
        if queue.setting("dead-letter-routing-key") is not None:
            return [queue.dead_letter_routing_key]
        bindings = self._into[vhost, queue.name]
        kinds = {string_at(self._exchanges.get((vhost, binding.source)), "type") for binding in bindings}
        return sorted({binding.routing_key for binding in bindings}) if kinds == {"direct"} else None
