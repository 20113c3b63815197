"""Read the channels and connections of some consumers, without listing everything else on the broker.

A production broker may have thousands of channels. The broker therefore filters its listings by name and sends only
the columns that are needed, and a connection's name is requested only once.

https://www.rabbitmq.com/docs/http-api-reference#pagination
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from labkit.management import Channel, Connection, Consumer, Management
from labkit.management.api_objects import Row, integer_at, string_at
from labkit.tools.diagnosis.api_readers.reports import ConsumingChannel, Holder, QueueId

COUNTERS = ",".join(
    f"message_stats.{counter}" for counter in ("publish", "deliver", "deliver_no_ack", "ack", "redeliver")
)
CHANNEL_COLUMNS = (
    "name,vhost,messages_unacknowledged,consumer_count,prefetch_count,global_prefetch_count,acks_uncommitted,"
    + COUNTERS
)
CONNECTION_COLUMNS = "name,user_provided_name,client_properties,state,timeout"
MAX_FILTER_LENGTH = 1024  # characters; RabbitMQ refuses a longer name filter from 4.2.6 on
MAX_FILTERS = 3  # for more names than these can hold, paging through the whole listing takes fewer requests
MAX_HOLDERS = 200  # channels that are searched for messages that no worker accounts for
CELERY_LIBRARY = "py-amqp"
CELERY_MAILBOX = ".celery.pidbox"  # follows the worker's name in the name of its queue for remote control
# "10.0.0.7:51234 -> 10.0.0.1:5672" is a connection, and "10.0.0.7:51234 -> 10.0.0.1:5672 (2)" is one of its channels.
NETWORK_NAME = re.compile(r".*:(?P<port>\d+) -> \S+(?: \((?P<number>\d+)\))?")

ConsumersByQueue = Mapping[QueueId, Sequence[Consumer]]


class ChannelReader:
    """A reader that remembers connections, and channels that have consumed from a queue.

    Attributes:
        lapsed: For each queue, the open connections whose channels on it have all closed.
    """

    def __init__(self, api: Management) -> None:
        self.lapsed: dict[QueueId, set[str]] = {}
        self._api = api
        self._connections: dict[str, Connection] = {}
        self._holders: set[str] = set()  # names of connections
        self._open_channels: dict[QueueId, set[str]] = {}

    def read(
        self, consumers: ConsumersByQueue, all_consumers: Callable[[], ConsumersByQueue], *, has_alarm: bool
    ) -> dict[QueueId, tuple[ConsumingChannel, ...]]:
        """Return the channels of each queue's ``consumers``.

        Args:
            consumers: The consumers of the watched queues.
            all_consumers: Returns those of every queue. It's only called to find the name of a new Celery worker.
            has_alarm: True to look up all connections again, because any of them may have been blocked.
        """
        by_channel: dict[QueueId, dict[str, list[Consumer]]] = {}
        for queue, subscribed in consumers.items():
            # A worker that is shutting down cancels its consumer first, and still holds its messages after that.
            by_channel[queue] = {channel: [] for channel in self._open_channels.get(queue, ())}
            for consumer in subscribed:
                if consumer.channel:
                    by_channel[queue].setdefault(consumer.channel, []).append(consumer)
        rows = self._rows("channels", set().union(*by_channel.values()), CHANNEL_COLUMNS)
        self._update_lapsed(by_channel, rows)
        new = self._update_connections(set(map(_connection_name, rows)) | self._holders, has_alarm)
        if any(client.product == CELERY_LIBRARY and not client.user_provided_name for client in new):
            self._name_celery_workers(all_consumers())
        channels = {queue: tuple(self._channels(by_channel[queue], rows)) for queue in consumers}
        self._open_channels = {queue: {each.counts.name for each in own} for queue, own in channels.items()}
        return channels

    def holders(self) -> dict[str, tuple[Holder, ...]]:
        """Return the clients that hold messages on a channel without a consumer, by virtual host."""
        order = {"sort": "messages_unacknowledged", "sort_reverse": "true"}
        page = self._api.get(
            "channels", page="1", page_size=str(MAX_HOLDERS), columns=CHANNEL_COLUMNS, **order
        )
        held: defaultdict[str, Counter[str]] = defaultdict(Counter)
        for row in page.get("items", ()):
            count = integer_at(row, "messages_unacknowledged") + integer_at(row, "acks_uncommitted")
            if count and not integer_at(row, "consumer_count"):
                held[string_at(row, "vhost")][_connection_name(string_at(row, "name"))] += count
        self._holders = set().union(*held.values())
        self._update_connections(self._holders | self._connections.keys(), has_alarm=False)
        return {
            vhost: tuple(Holder(self._label(name), count) for name, count in counts.most_common())
            for vhost, counts in held.items()
        }

    def _update_lapsed(
        self, channels: Mapping[QueueId, Collection[str]], still_open: Collection[str]
    ) -> None:
        missing = {}
        for queue, names in channels.items():
            known = self.lapsed.get(queue, set()).union(
                map(_connection_name, self._open_channels.get(queue, ()))
            )
            missing[queue] = known - {_connection_name(name) for name in names if name in still_open}
        connected = self._rows("connections", set().union(*missing.values()), "name")
        self.lapsed = {queue: names & connected.keys() for queue, names in missing.items()}

    def _label(self, connection: str) -> str:
        client = self._connections.get(connection)
        return (client.user_provided_name if client else "") or connection.partition(" -> ")[0]

    def _channels(
        self, consumers_of: Mapping[str, list[Consumer]], rows: Mapping[str, Row]
    ) -> Iterator[ConsumingChannel]:
        for name, consumers in consumers_of.items():
            client = self._connections.get(_connection_name(name))
            if name not in rows or client is None:
                continue
            row = rows[name]
            shared = integer_at(row, "consumer_count") > len(consumers)
            if shared and not consumers and not integer_at(row, "messages_unacknowledged"):
                continue  # it has moved on to other queues
            limits = [consumer.prefetch for consumer in consumers]
            prefetch = sum(limits) if all(limits) else integer_at(row, "global_prefetch_count")
            counts = replace(Channel.read(row, {}, consumers), prefetch=prefetch)
            published = integer_at(row, "message_stats", "publish")
            uncommitted = integer_at(row, "acks_uncommitted")
            late_limit = integer_at(row, "prefetch_count") if consumers and not prefetch else 0
            yield ConsumingChannel(
                counts, tuple(consumers), client, shared, published, uncommitted, late_limit
            )

    def _update_connections(self, names: set[str], has_alarm: bool) -> list[Connection]:
        """Look up the connections that are new or may have changed, and forget the rest. Return the new ones."""
        known = {name: client for name, client in self._connections.items() if name in names}
        changing = {name for name, client in known.items() if has_alarm or client.state == "blocked"}
        new = []
        for name, row in self._rows(
            "connections", names - known.keys() | changing, CONNECTION_COLUMNS
        ).items():
            client = Connection.read(row)
            if name not in known:
                new.append(client)
            known[name] = replace(known.get(name, client), state=client.state)
        self._connections = known
        return new

    def _name_celery_workers(self, consumers: ConsumersByQueue) -> None:
        for queue, subscribed in consumers.items():
            for consumer in subscribed if queue.name.endswith(CELERY_MAILBOX) else ():
                client = self._connections.get(_connection_name(consumer.channel))
                if client and not client.user_provided_name:
                    name = queue.name.removesuffix(CELERY_MAILBOX)
                    self._connections[client.name] = replace(client, user_provided_name=name)

    def _rows(self, listing: str, names: Collection[str], columns: str) -> dict[str, Row]:
        """Return the rows of a listing that have one of these names."""
        filters = [{"name": pattern, "use_regex": "true"} for pattern in name_filters(names)]
        return {
            row["name"]: row
            for query in (filters if len(filters) <= MAX_FILTERS else [{}])
            for row in self._api.pages(listing, columns=columns, **query)
            if string_at(row, "name") in names
        }


def name_filters(names: Collection[str]) -> Iterator[str]:
    """Yield regular expressions that together match these names of connections or channels, and few others.

    Whole names would be too long for a URL, so a filter has only the client's port and the channel's number.
    """
    ports_by_ending = defaultdict(list)
    for name in sorted(names):
        if match := NETWORK_NAME.fullmatch(name):
            number = match["number"]
            ports_by_ending[rf" -> \S+ \({number}\)$" if number else " -> "].append(f":{match['port']}")
        else:
            # Plugins such as the shovel connect from inside the broker, without a port.
            ports_by_ending["$"].append(re.escape(name))
    groups: dict[str, list[str]] = {}
    length = 0
    for ending, beginnings in ports_by_ending.items():
        for beginning in beginnings:
            as_new_group = len(f"(?:{beginning}){ending}|".encode())
            if groups and length + as_new_group > MAX_FILTER_LENGTH:
                yield _pattern(groups)
                groups = {}
                length = 0
            length += len(f"{beginning}|".encode()) if ending in groups else as_new_group
            groups.setdefault(ending, []).append(beginning)
    if groups:
        yield _pattern(groups)


def _pattern(groups: Mapping[str, Sequence[str]]) -> str:
    return "|".join(f"(?:{'|'.join(beginnings)}){ending}" for ending, beginnings in groups.items())


def _connection_name(channel: str) -> str:
    return channel.rpartition(" (")[0]
