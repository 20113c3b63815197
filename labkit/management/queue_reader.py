"""Read a few queues and the channels that consume from them, without listing everything else on the broker.

A production broker may have thousands of channels. The broker therefore filters its listings by name and sends only
the columns that are needed, and a connection's name is requested only once. Every request is a GET.

https://www.rabbitmq.com/docs/http-api-reference#pagination
"""

from __future__ import annotations

import difflib
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from urllib.parse import quote

from labkit.errors import AccessRefusedError, ManagementError, QueueMissingError, VirtualHostError
from labkit.management.api_client import NotFoundError
from labkit.management.api_objects import (
    GENERATED_TAG,
    Channel,
    Connection,
    Consumer,
    Overview,
    Queue,
    Row,
    integer_at,
    string_at,
)
from labkit.management.management import Management
from labkit.words import some

_COUNTERS = "message_stats.deliver,message_stats.deliver_no_ack,message_stats.ack,message_stats.redeliver"
_CONSUMER_FIELDS = "consumer_tag channel_details.name ack_required prefetch_count active arguments"
QUEUE_COLUMNS = (
    "name,type,durable,exclusive,auto_delete,arguments,effective_policy_definition,messages_ready,"
    f"messages_unacknowledged,message_stats.get,message_stats.get_no_ack,{_COUNTERS},"
    + ",".join(f"consumer_details.{field}" for field in _CONSUMER_FIELDS.split())
)
CHANNEL_COLUMNS = f"name,messages_unacknowledged,consumer_count,global_prefetch_count,{_COUNTERS}"
CONNECTION_COLUMNS = "name,user_provided_name,client_properties"
MAX_FILTER_LENGTH = 5000  # URL-encoded characters; RabbitMQ and most proxies accept a request line of 8,000
MONITORING_TAGS = {"monitoring", "administrator"}
# "10.0.0.7:51234 -> 10.0.0.1:5672" is a connection, and "10.0.0.7:51234 -> 10.0.0.1:5672 (2)" is one of its channels.
NETWORK_NAME = re.compile(r".*:(?P<port>\d+) -> \S+(?: \((?P<number>\d+)\))?")


@dataclass(frozen=True)
class ConsumingChannel:
    """A channel that consumes from a queue, or has done so and is still open.

    Attributes:
        counts: The channel's counts, which cover all the queues that it consumes from.
        consumers: Its consumers on this queue.
        client: Its connection.
        shared: True if it also has consumers on other queues.
    """

    counts: Channel
    consumers: tuple[Consumer, ...]
    client: Connection
    shared: bool = False

    @property
    def address(self) -> str:
        """The client's host and port, as the broker sees them."""
        return self.client.name.partition(" -> ")[0]

    @property
    def chosen_name(self) -> str:
        """The name that the client gave its connection, or else its consumer; "" if it named neither."""
        tags = [consumer.tag for consumer in self.consumers if not GENERATED_TAG.fullmatch(consumer.tag)]
        return self.client.user_provided_name or min(tags, key=len, default="")


@dataclass(frozen=True)
class QueueReport:
    """What the management API says about a queue at one moment.

    Attributes:
        queue: The queue's settings and counts, or None if the user isn't allowed to see them.
        consumers: All of its consumers, including any whose channel the API doesn't list.
        channels: The channels of those consumers.
    """

    queue: Queue | None
    consumers: tuple[Consumer, ...]
    channels: tuple[ConsumingChannel, ...]


class QueueReader:
    """A reader of the queues called ``names``, in the virtual host of ``api``. Call :meth:`check` first.

    Attributes:
        sees_queues: False if the user has no permissions in the virtual host. The ``monitoring`` tag still shows such
            a user the consumers and channels, but not the queues.
        sees_all_channels: False if the user lacks the ``monitoring`` tag, and so sees only their own channels.
    """

    def __init__(self, api: Management, names: Sequence[str]) -> None:
        self.sees_queues = True
        self.sees_all_channels = True
        self._api = api
        self._names = list(names)
        self._connections: dict[str, Connection] = {}
        self._open_channels: dict[str, set[str]] = {}  # by queue

    def check(self) -> Overview:
        """Find out what the user may see, and return the broker's overview.

        Raises:
            AccessRefusedError: The password is wrong, or the user lacks a tag or a permission.
            VirtualHostError: The virtual host doesn't exist.
            QueueMissingError: There is only one queue to read, and it doesn't exist.
            ManagementError: The API can't be reached, or its statistics are disabled.
        """
        api = self._api
        try:
            overview = api.overview()
        except AccessRefusedError as error:
            raise self._login_error(error) from error
        if not overview.counts_messages:
            raise ManagementError(
                f"The broker at {api.url} has its message statistics disabled (management.rates_mode = none), so it"
                " doesn't count deliveries or acknowledgements.",
                do="Set management.rates_mode = basic in rabbitmq.conf, which is the default, and restart the broker.",
                url=api.url,
            )
        tags = api.get("whoami").get("tags") or ()
        self.sees_all_channels = not MONITORING_TAGS.isdisjoint(
            tags.split(",") if isinstance(tags, str) else tags
        )
        try:
            self._read_queues()
        except (QueueMissingError, VirtualHostError) as error:
            raise self._missing_error() from error
        except AccessRefusedError as error:
            if not self.sees_all_channels:
                raise AccessRefusedError(
                    f"User {api.username} has no permissions in the virtual host {api.vhost!r}.",
                    do="Check the virtual host, or use an account with the 'monitoring' tag.",
                    address=api.url,
                    reply_code=error.reply_code,
                ) from error
            self.sees_queues = False
        return overview

    def read(self) -> dict[str, QueueReport]:
        """Return a report on each queue that exists, by name. Raises QueueMissingError if the only one doesn't."""
        queues = self._read_queues()
        by_channel: dict[str, dict[str, list[Consumer]]] = {}
        for name, (_, consumers) in queues.items():
            # A worker that is shutting down cancels its consumer first, and still holds its messages after that.
            by_channel[name] = {channel: [] for channel in self._open_channels.get(name, ())}
            for consumer in consumers:
                if consumer.channel:
                    by_channel[name].setdefault(consumer.channel, []).append(consumer)
        rows = self._rows("channels", set().union(*by_channel.values()), CHANNEL_COLUMNS)
        self._update_connections({_connection_name(channel) for channel in rows})
        reports = {}
        for name, (queue, consumers) in queues.items():
            channels = tuple(self._channels(by_channel[name], rows))
            self._open_channels[name] = {channel.counts.name for channel in channels}
            reports[name] = QueueReport(queue, tuple(consumers), channels)
        return reports

    def _read_queues(self) -> dict[str, tuple[Queue | None, list[Consumer]]]:
        if self.sees_queues and len(self._names) == 1:
            return {self._names[0]: self._read_queue(self._names[0])}
        consumers = defaultdict(list)
        for consumer in self._api.consumers():
            consumers[consumer.queue].append(consumer)
        if not self.sees_queues:
            return {name: (None, consumers[name]) for name in self._names}
        listed = {queue.name: queue for queue in self._api.queues()}
        return {name: (listed[name], consumers[name]) for name in self._names if name in listed}

    def _read_queue(self, name: str) -> tuple[Queue, list[Consumer]]:
        path = f"queues/{quote(self._api.vhost, safe='')}/{quote(name, safe='')}"
        try:
            row = self._api.get(path, columns=QUEUE_COLUMNS)
        except NotFoundError as error:
            raise QueueMissingError(f"The queue {name!r} no longer exists.", queue=name) from error
        if not isinstance(row, dict):
            raise self._api.not_rabbitmq()
        details = row.get("consumer_details") or ()
        return Queue.read(row), [replace(Consumer.read(detail), queue=name) for detail in details]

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
            counts = Channel.read(row, {}, consumers)
            limits = [consumer.prefetch for consumer in consumers]
            prefetch = sum(limits) if all(limits) else integer_at(row, "global_prefetch_count")
            yield ConsumingChannel(replace(counts, prefetch=prefetch), tuple(consumers), client, shared)

    def _update_connections(self, names: set[str]) -> None:
        """Look up the connections that are new, and forget those that are gone."""
        known = {name: client for name, client in self._connections.items() if name in names}
        rows = self._rows("connections", names - known.keys(), CONNECTION_COLUMNS)
        self._connections = known | {name: Connection.read(row) for name, row in rows.items()}

    def _rows(self, listing: str, names: Collection[str], columns: str) -> dict[str, Row]:
        """Return the rows of a listing that have one of these names."""
        rows: dict[str, Row] = {}
        for pattern in name_filters(names):
            for row in self._api.pages(listing, name=pattern, use_regex="true", columns=columns):
                if string_at(row, "name") in names:
                    rows[row["name"]] = row
        return rows

    def _login_error(self, error: AccessRefusedError) -> AccessRefusedError:
        user = self._api.username
        what = f"The password is wrong, or the broker at {self._api.url} has no user {user}."
        do = "Put both in the URL, as in https://user:password@host:15671, and percent-encode any special characters."
        reason = (error.reply_text or "").lower()
        if "management user" in reason:
            what = (
                f"The password is right, but user {user} has no tag that allows access to the management API."
            )
            do = f"Give the user the 'monitoring' tag: rabbitmqctl set_user_tags {user} monitoring"
        elif "localhost" in reason:
            what = f"User {user} can only log in from the broker's own machine."
            do = "Use an account with the 'monitoring' tag, as in https://user:password@host:15671."
        return AccessRefusedError(what, do=do, address=self._api.url, reply_code=error.reply_code)

    def _missing_error(self) -> QueueMissingError | VirtualHostError:
        """Return an error that says whether the virtual host or the queue is missing, and what does exist."""
        api = self._api
        vhosts = api.tenants("vhosts")
        if api.vhost not in vhosts:
            return VirtualHostError(
                f"The broker has no virtual host {api.vhost!r}.",
                do=f"Choose one that exists: {some([repr(vhost) for vhost in vhosts])}." if vhosts else "",
                address=api.url,
            )
        name = self._names[0]
        rows = list(api.pages("queues", columns="name,vhost", disable_stats="true"))
        elsewhere = [repr(string_at(row, "vhost")) for row in rows if row.get("name") == name]
        here = [string_at(row, "name") for row in rows if row.get("vhost") == api.vhost]
        do = "Check the name and the virtual host. If your programs declare the queue, start one of them first."
        if elsewhere:
            do = f"There is a queue with that name in {some(elsewhere)}. Choose its virtual host."
        elif similar := difflib.get_close_matches(name, here, n=1):
            do = f"Did you mean {similar[0]!r}?"
        return QueueMissingError(
            f"There is no queue {name!r} in the virtual host {api.vhost!r}.",
            do=do,
            queue=name,
            reply_code=404,
        )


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
            if length > MAX_FILTER_LENGTH:
                yield _pattern(groups)
                groups = {}
                length = 0
            length += len(
                quote(f"{beginning}|" if ending in groups else f"(?:{beginning}){ending}|", safe="")
            )
            groups.setdefault(ending, []).append(beginning)
    if groups:
        yield _pattern(groups)


def _pattern(groups: Mapping[str, Sequence[str]]) -> str:
    return "|".join(f"(?:{'|'.join(beginnings)}){ending}" for ending, beginnings in groups.items())


def _connection_name(channel: str) -> str:
    return channel.rpartition(" (")[0]
