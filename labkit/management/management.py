"""RabbitMQ's management API: queues, connections, policies and users, as small frozen dataclasses.

It handles the API's traps: names that must be quoted, listings that come in pages, channels that vanish while they are
being listed, and brokers that collect no metrics. The reference: https://www.rabbitmq.com/docs/http-api-reference
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Protocol
from urllib.parse import quote

from labkit.base.log import ignoring
from labkit.errors import AccessRefusedError, ManagementError, QueueMissingError, VirtualHostError
from labkit.management.api_client import ApiClient, NotFoundError
from labkit.management.api_objects import (
    Alarm,
    Binding,
    Channel,
    Connection,
    Consumer,
    Exchange,
    Overview,
    Queue,
    Row,
    integer_at,
    object_at,
    short_node_name,
    string_at,
)
from labkit.management.http_client import ANSWER_TIMEOUT
from labkit.management.policies import policy_for
from labkit.management.shared_listing import SharedListing

PAGE_SIZE = 500  # queues in one answer


class HasManagement(Protocol):
    """A broker with a management API: its addresses, the user for it, and the virtual host."""

    @property
    def management_urls(self) -> Sequence[str]: ...

    @property
    def management_credentials(self) -> tuple[str, str]: ...

    @property
    def vhost(self) -> str: ...


def of(broker: HasManagement) -> Management:
    """Return a management API client for ``broker``, using its credentials and virtual host.

    Raises:
        ManagementError: The URL of the broker's management API is unknown, or the API wasn't found.
    """
    if not broker.management_urls:
        raise ManagementError(
            "The URL of this broker's management API is unknown.",
            do="Set LABKIT_MANAGEMENT_URL, for example to http://broker.example:15672.",
        )
    return Management(broker.management_urls, *broker.management_credentials, broker.vhost)


class Management(ApiClient):
    """A client for RabbitMQ's management API, for one user and one virtual host.

    A client isn't thread-safe, so use :meth:`copy` to give each thread its own. Use it as a context manager, or call
    :meth:`close` when you're done. Any request can raise ``AccessRefusedError`` if the login is refused, or
    ``ManagementError`` if it fails for another reason.

    Args:
        url: The URL of the management API. For a cluster, pass one URL per node, and the client fails over
            between them.
        username: The user to log in as.
        password: The user's password or, if ``username`` is empty, an OAuth 2 access token.
        vhost: The virtual host to query.
        timeout: How long to wait for each response, in seconds.

    Example:
        >>> from labkit import brokers, management
        >>> broker = brokers.find()
        >>> with management.of(broker) as api:
        ...     api.exchanges("amq.fanout")
        {'amq.fanout': 'fanout'}
    """

    def __init__(
        self,
        url: str | Sequence[str],
        username: str,
        password: str,
        vhost: str = "/",
        timeout: float = ANSWER_TIMEOUT,
    ) -> None:
        super().__init__(url, username, password, timeout)
        self.vhost = vhost
        # Returns the worker's name for its consumer tags, if another part of the lab knows a better one.
        self.alias: Callable[[Sequence[str]], str | None] = lambda _: None
        # Returns the name under which a lab's tap records a channel's connection, if it goes through one.
        self.tapped_name: Callable[[Channel], str | None] = lambda _: None
        self.connection_prefix = ""  # what a connection's name has in front of the worker's name
        self.shared_channels: SharedListing[Channel] | None = None  # shared with the other lanes
        self.closed_channels: frozenset[str] = frozenset()  # left out of listings, which may lag behind

    def __repr__(self) -> str:
        return f"<Management {self.url} as {self.username}>"

    def __enter__(self) -> Management:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def copy(self) -> Management:
        """Return a client with the same settings and its own connections, for use in another thread."""
        other = Management(self._urls, self.username, self._password, self.vhost, self.timeout)
        other.alias = self.alias
        other.tapped_name = self.tapped_name
        other.keep_alive = self.keep_alive
        other.connection_prefix = self.connection_prefix
        other.shared_channels = self.shared_channels
        other.closed_channels = self.closed_channels
        return other

    def overview(self) -> Overview:
        """Return the broker's versions and names, and how old its statistics can be."""
        try:
            answer = self.get("overview")
        except NotFoundError as error:
            raise self.not_rabbitmq() from error
        if isinstance(answer, dict) and "lavinmq_version" in answer:
            raise ManagementError(
                f"The broker at {self.url} is LavinMQ. The lab only works with RabbitMQ.",
                do="Use LavinMQ's own management UI, or point the lab at a RabbitMQ broker.",
                url=self.url,
            )
        if not isinstance(answer, dict) or "rabbitmq_version" not in answer:
            raise self.not_rabbitmq()
        if answer.get("disable_stats"):
            raise self.no_metrics()
        return Overview.read(answer)

    def tab_title(self, path: str) -> str | None:
        """Return the title of the management UI's tab at ``path``, such as ``"#/queues"``, or None if there is none.

        The titles differ between RabbitMQ versions.
        """
        _, script = self._fetch("GET", f"{self.url}/js/global.js", self.timeout)
        found = re.search(rf"'([^']+)':\s*\['{re.escape(path)}'", script.decode(errors="replace"))
        return found and found[1]

    # ---- what the virtual host has ------------------------------------------------------------

    def queues(self, prefix: str = "") -> list[Queue]:
        """List the queues whose names begin with ``prefix``."""
        columns = _columns_read_by(Queue.read)
        rows = self.pages(f"queues/{self._vhost}", name=prefix, use_regex="false", columns=columns)
        return self._with_policies([row for row in rows if row.get("name", "").startswith(prefix)])

    def queue(self, name: str) -> Queue:
        """Return the queue called ``name``.

        Raises:
            QueueMissingError: The queue doesn't exist.
        """
        return self._with_policies([self._queue(name)])[0]

    def _with_policies(self, rows: list[dict[str, Any]]) -> list[Queue]:
        """Return the queues of these rows. One that was declared just now does not say yet which policy it has."""
        policies = None
        for row in rows:
            if "effective_policy_definition" not in row:
                policies = self._list(f"policies/{self._vhost}") if policies is None else policies
                row["effective_policy_definition"] = policy_for(row, policies)
        return [Queue.read(row) for row in rows]

    def delete_queue(self, name: str) -> None:
        """Delete a queue and its messages. This does nothing if the queue doesn't exist."""
        self._delete(f"queues/{self._vhost}/{_quoted(name)}")

    def connections(self) -> list[Connection]:
        """List the open connections to the virtual host."""
        columns = _columns_read_by(Connection.read)
        rows = self._list(f"vhosts/{self._vhost}/connections", columns=columns)
        return [Connection.read(row) for row in rows if "name" in row]

    def consumers(self, queue: str | None = None) -> list[Consumer]:
        """List the consumers of ``queue``, or of every queue."""
        found = [Consumer.read(row) for row in self._list(f"consumers/{self._vhost}")]
        return [consumer for consumer in found if queue is None or consumer.queue == queue]

    def bindings(self) -> list[Binding]:
        """List the bindings, including each queue's binding to the default exchange (``""``)."""
        return [Binding.read(row) for row in self._list(f"bindings/{self._vhost}")]

    def channels(self) -> list[Channel]:
        """List the open channels, each with its worker's name and its queues.

        The worker's name is the first of these that is available: the result of the ``alias`` callback, the name
        under which a lab's tap records the connection, the name that the client gave its connection, or a consumer tag
        that the client chose. Failing that, it is the name of the client library plus the client's port. With Docker,
        that port differs from the one the client really uses. A name is only a label, which two connections can share.
        """
        shared = self.shared_channels
        channels = self._list_channels() if shared is None else shared.get(self._list_channels)
        # A channel that opens later may reuse a name once it has left the listing.
        self.closed_channels &= {channel.name for channel in channels}
        return [
            replace(channel, worker=self._worker_name(channel))
            for channel in channels
            if channel.name not in self.closed_channels
        ]

    def _list_channels(self) -> list[Channel]:
        # Consumers before the counts, which are then the latest; connections last, so that each has its name.
        consumers: dict[str, list[Consumer]] = {}
        for consumer in self.consumers():
            consumers.setdefault(consumer.channel, []).append(consumer)
        columns = _columns_read_by(lambda row: Channel.read(row, {}, []))
        rows = self._list(f"vhosts/{self._vhost}/channels", columns=columns)
        connections = {connection.name: connection for connection in self.connections()}
        found = [
            Channel.read(row, connections, consumers.get(row["name"], [])) for row in rows if "name" in row
        ]
        # The broker may list a channel before its connection, without details; the worker's name is unknown then.
        return [channel for channel in found if channel.connection]

    def _worker_name(self, channel: Channel) -> str:
        name = self.alias(channel.tags) or self.tapped_name(channel)
        return name or channel.worker.removeprefix(self.connection_prefix)

    # ---- nodes --------------------------------------------------------------------------------

    def alarms(self) -> list[Alarm]:
        """List the resource alarms that are in effect. Any alarm blocks all publishers."""
        return [
            Alarm(node=string_at(row, "name"), resource=resource)
            for row in self._list("nodes", columns="name,mem_alarm,disk_free_alarm")
            for field, resource in (("mem_alarm", "memory"), ("disk_free_alarm", "disk"))
            if row.get(field) is True
        ]

    def down_nodes(self) -> set[str]:
        """Return the names of the cluster's nodes that are down."""
        return {
            short_node_name(string_at(row, "name"))
            for row in self._list("nodes", columns="name,running")
            if row.get("running") is False
        }

    def uptimes(self) -> dict[str, float]:
        """Return each node's uptime in seconds, keyed by node name."""
        return {
            short_node_name(string_at(row, "name")): integer_at(row, "uptime") / 1000
            for row in self._list("nodes", columns="name,uptime")
            if integer_at(row, "uptime")
        }

    # ---- policies and exchanges ---------------------------------------------------------------

    def policies(self, prefix: str = "") -> list[str]:
        """List the policy names that begin with ``prefix``."""
        names = [string_at(row, "name") for row in self._list(f"policies/{self._vhost}")]
        return [name for name in names if name.startswith(prefix)]

    def set_policy(self, name: str, pattern: str, definition: Mapping[str, Any]) -> None:
        """Create or replace a `policy <https://www.rabbitmq.com/docs/policies>`__ for queues.

        Args:
            name: The policy's name.
            pattern: A regular expression. The policy applies to the queues whose names match it.
            definition: The settings to apply, such as ``{"max-length": 5}``.

        Raises:
            AccessRefusedError: The user has neither the ``policymaker`` nor the ``administrator`` tag.
        """
        content = {"pattern": pattern, "definition": dict(definition), "apply-to": "queues"}
        try:
            self.put(f"policies/{self._vhost}/{_quoted(name)}", content)
        except AccessRefusedError as error:
            raise AccessRefusedError(
                f"User {self.username} isn't allowed to set policies.",
                do="Use an account with the 'policymaker' or 'administrator' tag. The 'management' tag isn't enough.",
                address=self.url,
                reply_code=error.reply_code,
                reply_text=error.reply_text,
            ) from error

    def delete_policy(self, name: str) -> None:
        """Delete a policy. This does nothing if the policy doesn't exist."""
        self._delete(f"policies/{self._vhost}/{_quoted(name)}")

    def policy_of(self, queue: str) -> str | None:
        """Return the name of the policy that applies to ``queue``, or None if no policy does.

        Raises:
            QueueMissingError: The queue doesn't exist.
        """
        return string_at(self._queue(queue), "policy") or None

    def exchanges(self, prefix: str = "") -> dict[str, str]:
        """Return the type of each exchange whose name begins with ``prefix``, keyed by exchange name."""
        return {one.name: one.type for one in self.exchange_list() if one.name.startswith(prefix)}

    def exchange_list(self) -> list[Exchange]:
        """List the exchanges, each with its alternate exchange, whether an argument or a policy sets it."""
        rows = self._list(f"exchanges/{self._vhost}", columns="name,type,arguments,policy")
        policies = self._list(f"policies/{self._vhost}") if any(row.get("policy") for row in rows) else []
        definitions = {string_at(row, "name"): object_at(row, "definition") for row in policies}

        def alternate(row: dict[str, Any]) -> str:
            policy = definitions.get(string_at(row, "policy"), {})
            return string_at(row, "arguments", "alternate-exchange") or string_at(
                policy, "alternate-exchange"
            )

        return [Exchange(string_at(row, "name"), string_at(row, "type"), alternate(row)) for row in rows]

    def delete_exchange(self, name: str) -> None:
        """Delete an exchange. This does nothing if the exchange doesn't exist."""
        self._delete(f"exchanges/{self._vhost}/{_quoted(name)}")

    # ---- virtual hosts and users, for a user with the tag administrator -----------------------

    def tenants(self, kind: str, prefix: str = "") -> list[str]:
        """List the names of the virtual hosts or users that begin with ``prefix``.

        ``kind`` is either ``"vhosts"`` or ``"users"``.
        """
        names = [string_at(row, "name") for row in self._list(kind, columns="name")]
        return [name for name in names if name.startswith(prefix)]

    def vhosts(self) -> dict[str, str]:
        """Return the description of each virtual host, keyed by name."""
        return {row["name"]: string_at(row, "description") for row in self._list("vhosts") if "name" in row}

    def create_vhost(self, name: str, settings: Mapping[str, Any], user: str) -> None:
        """Create a virtual host, and give ``user`` full permissions in it.

        ``settings`` is the body of the request, with keys such as ``description`` and ``default_queue_type``.

        Raises:
            AccessRefusedError: This client's user doesn't have the ``administrator`` tag.
        """
        self.put(f"vhosts/{_quoted(name)}", settings)
        permissions = {"configure": ".*", "write": ".*", "read": ".*"}
        self.put(f"permissions/{_quoted(name)}/{_quoted(user)}", permissions)

    def delete_tenant(self, kind: str, name: str) -> None:
        """Delete a virtual host with everything in it, or delete a user and close their connections.

        ``kind`` is either ``"vhosts"`` or ``"users"``. This does nothing if ``name`` doesn't exist.
        """
        self._delete(f"{kind}/{_quoted(name)}")

    # ---- requests -----------------------------------------------------------------------------

    @property
    def _vhost(self) -> str:
        return _quoted(self.vhost)

    def _queue(self, name: str) -> dict[str, Any]:
        try:
            answer = self.get(f"queues/{self._vhost}/{_quoted(name)}")
        except NotFoundError as error:
            raise QueueMissingError(
                f'There is no queue "{name}".',
                do="Run the cell that declares it, or check the name.",
                queue=name,
                reply_code=404,
            ) from error
        if not isinstance(answer, dict):
            raise self.not_rabbitmq()
        return answer

    def _delete(self, path: str) -> None:
        with ignoring(NotFoundError):
            self.delete(path)

    def _list(self, path: str, **params: str) -> list[dict[str, Any]]:
        """Return all rows of a listing that comes in one answer."""
        try:
            answer = self.get(path, **params)
        except NotFoundError as error:
            raise self._no_vhost() from error
        if not isinstance(answer, list):
            raise self.not_rabbitmq()
        return [row for row in answer if isinstance(row, dict)]

    def pages(self, path: str, **params: str) -> Iterator[dict[str, Any]]:
        """Yield the rows of the paginated listing at ``/api/PATH``, with ``params`` as its query parameters."""
        page, pages = 1, 1
        while page <= pages:
            try:
                answer = self.get(path, page=str(page), page_size=str(PAGE_SIZE), pagination="true", **params)
            except NotFoundError as error:
                raise self._no_vhost() from error
            except ManagementError as error:
                if (
                    page > 1 and error.status == 400
                ):  # queues were deleted meanwhile: there are fewer pages now
                    return
                raise
            if not isinstance(answer, dict) or "items" not in answer:
                raise self.not_rabbitmq()
            yield from answer["items"]
            page, pages = page + 1, integer_at(answer, "page_count")

    def _no_vhost(self) -> VirtualHostError:
        return VirtualHostError(
            f"The broker has no virtual host {self.vhost!r}, or user {self.username} doesn't have access to it.",
            do="Check the virtual host in the AMQP URL, which is the part after the last slash.",
            address=self.url,
        )


class _RecordingRow(dict[str, Any]):
    """An empty row that records which columns are looked up."""

    def __init__(self) -> None:
        super().__init__()
        self.columns: set[str] = set()

    def __contains__(self, column: object) -> bool:
        self.columns.add(str(column))
        return False

    def __missing__(self, column: str) -> str:
        self.columns.add(column)
        return ""

    def get(self, column: str, default: Any = None, /) -> Any:
        self.columns.add(column)
        return default


def _columns_read_by(read: Callable[[Row], object]) -> str:
    """Return the ``columns`` parameter that requests everything that ``read`` looks up in an empty row.

    A column that isn't requested looks just like one that has no value yet, so a list kept by hand could fall behind
    without anybody noticing.
    """
    row = _RecordingRow()
    read(row)
    return ",".join(sorted(row.columns))


def _quoted(name: str) -> str:
    return quote(name, safe="")
