"""Read the chosen queues and what surrounds them. The requests grow with the pages of results, not with the queues.

The exception is a user without the ``monitoring`` tag, who only sees other users' consumers at each queue's own URL.
"""

import fnmatch
import functools
import re
import time
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from urllib.parse import quote

from labkit.base.log import ignoring
from labkit.errors import AccessRefusedError, ManagementError
from labkit.management import Consumer, Management, NotFoundError, Queue
from labkit.management.api_objects import Row, integer_at, string_at
from labkit.tools.diagnosis.api_readers import across_queues
from labkit.tools.diagnosis.api_readers.access import (
    check_access,
    listing_path,
    missing_queue,
    missing_vhost,
    rows,
)
from labkit.tools.diagnosis.api_readers.channel_reader import COUNTERS, MAX_FILTER_LENGTH, ChannelReader
from labkit.tools.diagnosis.api_readers.dead_letters import DeadLetterRoutes
from labkit.tools.diagnosis.api_readers.reports import (
    BrokerState,
    ConsumingChannel,
    Holder,
    QueueId,
    QueueReport,
)

CONSUMER_FIELDS = (
    "consumer_tag", "channel_details.name", "ack_required", "prefetch_count", "active", "arguments", "consumer_timeout",
)  # fmt: skip
QUEUE_COLUMNS = (
    "name,vhost,type,state,durable,exclusive,auto_delete,arguments,effective_policy_definition,messages_ready,"
    f"consumers,messages_unacknowledged,messages_delayed,message_stats.get,message_stats.get_no_ack,{COUNTERS}"
)
VHOST_COLUMNS = "name,message_stats.publish,message_stats.drop_unroutable,message_stats.return_unroutable"
MAX_ROUTES_AGE = 300.0  # seconds before the bindings are listed again
MAX_REREADS = 3  # queues in each sample that are read again in case their hidden consumers have been replaced
MIN_UNEXPLAINED = 4  # samples in a row with held messages that no worker has, before looking for their holder

Subscriptions = dict[QueueId, list[Consumer]]


class QueueReader:
    """A reader of the queues that ``names`` select in the virtual host of ``api``.

    A ``*`` in a name stands for any characters, unless a queue has exactly that name. Without names, it reads every
    queue, and with ``all_vhosts`` it does so in every virtual host.

    Attributes:
        access: What the user may see.
        names: The names and patterns.
        vhost: The virtual host to read, or None for all.
        is_single: True if the names select exactly one queue, whatever else appears.
        exact: The names that aren't patterns.
        hidden: The virtual hosts whose queues should be read, but are hidden from the user.

    Raises:
        AccessRefusedError: The login is wrong, or the user lacks a tag.
        VirtualHostError: The virtual host doesn't exist.
        QueueMissingError: One of the names matches no queue.
        ManagementError: The API can't be reached, or its statistics are disabled.
    """

    def __init__(self, api: Management, names: Sequence[str] = (), *, all_vhosts: bool = False) -> None:
        self.access = check_access(api)
        self._api = api
        self.vhost = None if all_vhosts else api.vhost
        if self.vhost is not None and self.vhost not in self.access.vhosts:
            raise missing_vhost(api, self.access)
        self.hidden = [vhost for vhost in self.access.hidden if self.vhost in (None, vhost)]
        self._channels = ChannelReader(api)
        self._routes: tuple[float, DeadLetterRoutes] | None = None
        self._unexplained: dict[QueueId, int] = {}
        self._unlisted: dict[tuple[QueueId, int], list[Consumer]] = {}  # by queue and number of consumers
        self.names = list(dict.fromkeys(names))
        self._select(self.names)
        self.is_single = len(self.exact) == 1 and not self._patterns
        self._reads_directly = self.is_single and not self.hidden and self._can_read_directly()

    def read(self) -> dict[QueueId, QueueReport]:
        """Return a report on each selected queue that exists."""
        all_consumers = functools.cache(self._list_consumers)
        queues: dict[QueueId, Queue | None]
        if self._reads_directly:
            queues, consumers = self._read_directly(QueueId(self._api.vhost, self.exact[0]))
        else:
            queues = self._list_queues(all_consumers())
            consumers = {queue: all_consumers().get(queue, []) for queue in queues}
            if not self.access.is_monitor:
                self._add_unlisted(queues, consumers)
        states = self._broker_states()
        has_alarm = any(state.alarms for state in states.values())
        channels = self._channels.read(consumers, all_consumers, has_alarm=has_alarm)
        holders = self._holders(queues, channels)
        siblings = across_queues.siblings(queues, channels)
        overall = across_queues.overall_loads(queues, channels)
        return {
            key: QueueReport(
                queue,
                tuple(consumers[key]),
                channels[key],
                states.get(key.vhost, BrokerState(self.access.version)),
                holders.get(key.vhost, ()),
                self._dead_letter_targets(key.vhost, queue),
                lapsed=len(self._channels.lapsed[key]),
                siblings=siblings.get(key, ()),
                overall=overall,
            )
            for key, queue in queues.items()
        }

    def _select(self, names: list[str]) -> None:
        vhost = self._api.vhost
        listing = self._api.pages("queues", columns="name,vhost", disable_stats="true") if names else ()
        existing = set(map(_queue_id, listing))
        self.exact = [name for name in names if "*" not in name or (vhost, name) in existing]
        # Only * is special, so fnmatch's other wildcards are escaped.
        self._patterns = {name: re.sub(r"([?\[])", r"[\1]", name) for name in names if name not in self.exact}
        here = {queue.name for queue in existing if queue.vhost == vhost}
        for name in names if not self.hidden else ():
            pattern = self._patterns.get(name)
            if name not in here and not (
                pattern and any(fnmatch.fnmatchcase(each, pattern) for each in here)
            ):
                raise missing_queue(QueueId(vhost, name), existing)
        beginnings = "|".join(f"^{re.escape(name.partition('*')[0])}" for name in names)
        can_filter = names and beginnings.isascii() and len(beginnings) <= MAX_FILTER_LENGTH
        self._filter = {"name": beginnings, "use_regex": "true"} if can_filter else {}

    def _is_selected(self, queue: QueueId) -> bool:
        if self.vhost not in (None, queue.vhost):
            return False
        if not self.exact and not self._patterns:
            return True
        return queue.name in self.exact or any(
            fnmatch.fnmatchcase(queue.name, pattern) for pattern in self._patterns.values()
        )

    def _can_read_directly(self) -> bool:
        """Return False if the queue's own URL doesn't work, as behind a proxy that decodes %2F."""
        try:
            return bool(self._read_directly(QueueId(self._api.vhost, self.exact[0]))[0])
        except ManagementError, AccessRefusedError:
            return False

    def _read_directly(self, key: QueueId) -> tuple[dict[QueueId, Queue | None], Subscriptions]:
        """Read one queue together with its consumers, which saves listing those of all other queues."""
        details = ",".join(f"consumer_details.{field}" for field in CONSUMER_FIELDS)
        path = f"queues/{quote(key.vhost, safe='')}/{quote(key.name, safe='')}"
        try:
            row = self._api.get(path, columns=f"{QUEUE_COLUMNS},{details}")
        except NotFoundError:
            return {}, {}
        if not isinstance(row, dict):
            raise self._api.not_rabbitmq()
        consumers = [
            replace(self._consumer(each), queue=key.name) for each in row.get("consumer_details") or ()
        ]
        return {key: Queue.read(row)}, {key: consumers}

    def _list_queues(self, subscribed: Collection[QueueId]) -> dict[QueueId, Queue | None]:
        named = [QueueId(self._api.vhost, name) for name in self.exact]
        queues: dict[QueueId, Queue | None] = {
            key: None for key in (*named, *subscribed) if key.vhost in self.hidden
        }
        if self.vhost not in self.hidden:
            listing = self._api.pages(
                listing_path("queues", self.vhost), columns=QUEUE_COLUMNS, **self._filter
            )
            queues |= {_queue_id(row): Queue.read(row) for row in listing}
        return {key: queue for key, queue in queues.items() if self._is_selected(key)}

    def _list_consumers(self) -> Subscriptions:
        consumers = defaultdict(list)
        path = listing_path("consumers", None if self.hidden else self.vhost)
        for row in rows(self._api, path, columns=",".join(("queue", *CONSUMER_FIELDS))):
            consumers[_queue_id(row.get("queue", {}))].append(self._consumer(row))
        return dict(consumers)

    def _consumer(self, row: Row) -> Consumer:
        consumer = Consumer.read(row)
        # Since 4.3, this argument overrides the queue's timeout, but the API still reports the queue's.
        own_timeout = integer_at(row, "arguments", "x-consumer-timeout")
        if own_timeout and self.access.version >= (4, 3):
            return replace(consumer, timeout=own_timeout)
        return consumer

    def _add_unlisted(self, queues: Mapping[QueueId, Queue | None], consumers: Subscriptions) -> None:
        """Add the consumers that the listing hides from this user, since their deliveries may not be counted."""
        known = dict(list(self._unlisted.items())[MAX_REREADS:])
        counts = {(key, queue.consumers) for key, queue in queues.items() if queue}
        incomplete = {(key, count) for key, count in counts if count > len(consumers[key])}
        self._unlisted = {entry: known[entry] for entry in known if entry in incomplete}
        for key, count in incomplete:
            if (key, count) not in known:
                subscribed: list[Consumer] = []
                with ignoring(ManagementError, AccessRefusedError):
                    subscribed = self._read_directly(key)[1].get(key, [])
                self._unlisted[key, count] = [row for row in subscribed if row not in consumers[key]]
            consumers[key] = consumers[key] + self._unlisted[key, count]

    def _broker_states(self) -> dict[str, BrokerState]:
        alarms = tuple(self._api.alarms()) if self.access.is_monitor else None
        overview = self._api.get("overview", columns="object_totals")
        totals = {
            kind: integer_at(overview, "object_totals", kind)
            for kind in ("connections", "channels", "queues")
        }
        return {
            string_at(row, "name"): BrokerState(
                self.access.version,
                alarms,
                integer_at(row, "message_stats", "publish"),
                sum(integer_at(row, "message_stats", f"{fate}_unroutable") for fate in ("drop", "return")),
                string_at(row, "name"),
                totals,
            )
            for row in rows(self._api, "vhosts", columns=VHOST_COLUMNS)
        }

    def _holders(
        self, queues: Mapping[QueueId, Queue | None], channels: Mapping[QueueId, Sequence[ConsumingChannel]]
    ) -> dict[str, tuple[Holder, ...]]:
        self._unexplained = {
            key: self._unexplained.get(key, 0) + 1
            for key, queue in queues.items()
            if queue
            and queue.unacknowledged
            > sum(each.counts.unacknowledged for each in channels[key] if each.consumers)
        }
        is_needed = max(self._unexplained.values(), default=0) >= MIN_UNEXPLAINED
        return self._channels.holders() if is_needed else {}

    def _dead_letter_targets(self, vhost: str, queue: Queue | None) -> tuple[str, ...] | None:
        if queue is None or queue.dead_letter_exchange is None:
            return None
        if self._routes is None or time.monotonic() - self._routes[0] > MAX_ROUTES_AGE:
            self._routes = (time.monotonic(), DeadLetterRoutes(self._api, self.vhost))
        return self._routes[1].targets(vhost, queue)


def _queue_id(row: Row) -> QueueId:
    return QueueId(string_at(row, "vhost"), string_at(row, "name"))
