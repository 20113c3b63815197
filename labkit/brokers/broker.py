"""What every broker offers, be it a private node, ``compose.yaml`` or any other RabbitMQ."""

from __future__ import annotations

import copy
import time
import zlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import unquote, urlsplit

import pika
import pika.exceptions

from labkit.brokers import connection, greeting
from labkit.brokers.certificates import Certificates
from labkit.errors import BrokerDownError, NotOurBrokerError, UsageError, WaitTimeoutError
from labkit.log import ignoring
from labkit.management.prometheus import Raft, raft

START_TIMEOUT = 90.0  # seconds; a boot takes 5-8 on two free cores
BLOCKED_TIMEOUT = 15.0  # seconds that a publisher waits for a blocked broker before it raises an error
BLOCKED_AT_START = 1.0  # the same for the test message that shows whether the broker is ready
SOCKET_TIMEOUT = 5.0  # seconds for the TCP connection
HANDSHAKE_TIMEOUT = 10.0  # seconds for TCP, TLS and AMQP together
NODE_GREETING_TIMEOUT = 1.0  # seconds that a cluster's node has to answer before the next one is asked
STABLE_FOR = 0.5  # seconds that a connection must last after a restart: the broker may still be shutting down
ProgressCallback = Callable[[str], object]
B = TypeVar("B", bound="Broker")


@dataclass(frozen=True)
class Address:
    """The URLs of one node (None: not known). All but ``management`` may have credentials."""

    amqp: str = field(repr=False)  # a notebook saves what it shows
    management: str | None
    prometheus: str | None = field(repr=False)
    amqps: str | None = field(default=None, repr=False)  # for pika, with the authority to trust


@dataclass(frozen=True)
class Status:
    """The present state of a broker, or of one of its nodes."""

    kind: str
    running: bool
    amqp: str  # "127.0.0.1:5672"
    management: str | None  # "http://127.0.0.1:15672"
    rabbitmq_version: str | None = None
    erlang_version: str | None = None
    uptime: float | None = None  # seconds; None if it is down, or not known from here


class Broker(ABC):
    """A RabbitMQ: one node, or a cluster of several. ``find()`` returns one.

    Methods that take ``nodes`` act on those that are named, or on all. They raise UsageError for an unknown name, and
    NotOurBrokerError if the broker runs elsewhere.
    """

    kind: str
    can_restart: bool = True
    certificates: Certificates | None = None  # of a TLS port that the lab has opened itself
    password_file: Path | None = None  # has the password if that is not printed
    default_vhost = "/"  # the virtual host that its URL names
    _vhost: str | None = None  # another one: see ``in_vhost``

    @property
    @abstractmethod
    def addresses(self) -> Mapping[str, Address]:
        """The URLs of each node, by its name."""

    def start(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Start the broker unless it runs; return when it accepts messages."""
        raise self._not_ours("start")

    def stop(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Stop it gracefully; harmless if it is down."""
        raise self._not_ours("stop")

    def restart(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Stop it gracefully and start it again; return when it accepts messages."""
        raise self._not_ours("restart")

    def kill(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """End it with SIGKILL, as a crash would. ``start()`` brings it back with the messages that it had stored."""
        raise self._not_ours("kill")

    def pause(self, *nodes: str) -> None:
        """Freeze it: its connections stay open, and it does not answer. ``resume()`` and ``start()`` end that."""
        raise self._not_ours("pause")

    def resume(self, *nodes: str) -> None:
        """Let it continue after ``pause()``."""
        raise self._not_ours("resume")

    def exists(self) -> bool:
        """Return True if it was started before and not deleted since: it may have messages."""
        return True

    def delete(self, *, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print) -> None:
        """End it, and delete its messages and files."""
        raise self._not_ours("delete")

    def logs(self, lines: int = 100, *, node: str | None = None) -> str:
        """Return the last ``lines`` lines of its log, or of the log of one ``node``."""
        raise self._not_ours("read the log of")

    @property
    def nodes(self) -> tuple[str, ...]:
        """The names of its nodes; one, unless it is a cluster."""
        return tuple(self.addresses)

    def select_nodes(self, *nodes: str | None) -> tuple[str, ...]:
        """Return these nodes, or all of them if none is named. Raises UsageError for an unknown name."""
        names = tuple(node for node in nodes if node is not None)
        for name in names:
            if name not in self.nodes:
                raise UsageError(
                    f"The broker has no node {name!r}.", do=f"Its nodes are: {', '.join(self.nodes)}."
                )
        return names or self.nodes

    def up(self) -> tuple[str, ...]:
        """Return the names of the nodes that are up."""
        return tuple(node for node in self.nodes if self.is_up(node))

    def is_up(self, node: str) -> bool:
        """Return True if this node answers a client with an AMQP greeting."""
        return self.greeting(node) is not None

    def _not_ours(self, action: str, details: str = "", do: str = "") -> NotOurBrokerError:
        return NotOurBrokerError(
            f"The lab can't {action} the broker at {self.address()}, because it runs elsewhere.{details}",
            do=do or "Ask its administrator, or unset LABKIT_AMQP_URL to use the lab's own broker.",
        )

    # ---- addresses ----------------------------------------------------------------------------

    @property
    def amqp_url(self) -> str:
        """The URL with credentials, for any AMQP client, of a node that is up. ``address()`` is safe to print."""
        return self._reachable.amqp

    @property
    def amqps_url(self) -> str | None:
        """The same with TLS; None if no such port is known."""
        return self._reachable.amqps

    @property
    def management_url(self) -> str | None:
        """The URL of the management page and API, without credentials; None if there is none."""
        return self._reachable.management

    @property
    def management_urls(self) -> tuple[str, ...]:
        """The management URLs of all nodes. Each node answers for the whole cluster."""
        return tuple(each.management for each in self.addresses.values() if each.management)

    @property
    def prometheus_url(self) -> str | None:
        """The URL of the metrics for Prometheus, which need no user; None if there are none."""
        return self._reachable.prometheus

    @property
    def prometheus_urls(self) -> tuple[str, ...]:
        """The metrics URLs of all nodes. Each node reports only its own metrics."""
        return tuple(each.prometheus for each in self.addresses.values() if each.prometheus)

    @property
    def username(self) -> str:
        return unquote(urlsplit(self._first.amqp).username or "guest")

    @property
    def password(self) -> str:
        return unquote(urlsplit(self._first.amqp).password or "guest")

    @property
    def vhost(self) -> str:
        """The virtual host that ``amqp_url`` and ``parameters()`` lead to."""
        return self._vhost or self.default_vhost

    def in_vhost(self: B, name: str) -> B:
        """Return the same broker, but leading to another virtual host."""
        other = copy.copy(self)
        other._vhost = name
        return other

    @property
    def management_credentials(self) -> tuple[str, str]:
        """User and password for the management API: those of AMQP, unless its URL has others."""
        return self.username, self.password

    def address(self, node: str | None = None) -> str:
        """Return host and port, safe to print; without a ``node`` those of all nodes, separated by commas."""
        return ",".join(endpoint(self.addresses[name].amqp) for name in self.select_nodes(node))

    @property
    def _first(self) -> Address:
        return next(iter(self.addresses.values()))

    @property
    def _reachable(self) -> Address:
        """The URLs of a node that is up, or of the first one if all are down."""
        if len(self.nodes) == 1:
            return self._first
        return next((self.addresses[node] for node in self.nodes if self.is_up(node)), self._first)

    # ---- connections --------------------------------------------------------------------------

    def parameters(self, name: str, *, first: str | None = None, **more: Any) -> connection.NodeParameters:
        """Return pika's parameters for this broker; the management page shows ``name`` as the connection's name.

        ``more`` overrides any of pika's parameters, e.g. ``heartbeat=5`` (seconds; by default the broker's 60).
        A publisher that the broker blocks for more than 15 s gets an error instead of waiting forever.

        In a cluster they are those of one node that is up, chosen by ``name``, or of the node ``first``. Their
        ``others`` are those of the other nodes, where the lab's own clients reconnect if this node fails.
        """
        start = self.nodes.index(self.select_nodes(first)[0]) if first else zlib.crc32(str(name).encode())
        order = [self.nodes[(start + place) % len(self.nodes)] for place in range(len(self.nodes))]
        if first is None and len(order) > 1:
            up = self.up()
            order.sort(key=lambda node: node not in up)
        found, *others = (self._node_parameters(node, name, more) for node in order)
        found.others = tuple(others)
        return found

    def _node_parameters(self, node: str, name: str, more: dict[str, Any]) -> connection.NodeParameters:
        try:
            found = pika.URLParameters(self.addresses[node].amqp)
        except (ValueError, TypeError, AttributeError, ArithmeticError, SyntaxError, OSError) as error:
            raise UsageError(  # pika's own message may contain the password
                "pika can't parse the URL in LABKIT_AMQP_URL.",
                do="Use the form amqp://user:password@host:5672/%2F. The username and password are optional.",
            ) from error
        from_url = ("host", "port", "credentials", "ssl_options", "heartbeat")
        settings = {setting: getattr(found, setting) for setting in from_url} | {
            "virtual_host": self.vhost,
            "client_properties": {"connection_name": name},
            "connection_attempts": 1,
            "socket_timeout": SOCKET_TIMEOUT,
            "stack_timeout": HANDSHAKE_TIMEOUT,
            "blocked_connection_timeout": BLOCKED_TIMEOUT,
        }
        return connection.NodeParameters(**settings | more)

    # ---- state --------------------------------------------------------------------------------

    def running(self) -> bool:
        """Return True if it is up; for a cluster, if any node is."""
        return any(map(self.is_up, self.nodes))

    def in_use(self) -> bool:
        """Return True if this lab uses it now: it runs, is being started, or was killed to be started again."""
        return self.running()

    def greeting(self, node: str | None = None) -> dict[str, Any] | None:
        """Return what it, or one ``node``, sends before a login (version, cluster_name, …); None if it is down."""
        timeout = {"timeout": NODE_GREETING_TIMEOUT} if len(self.nodes) > 1 else {}
        greetings = (
            greeting.greeting(self._node_parameters(name, "labkit", {}), **timeout)
            for name in self.select_nodes(node)
        )
        return next((found for found in greetings if found is not None), None)

    def status(self, node: str | None = None) -> Status:
        """Return the state, versions and uptime of the broker, or of one ``node``."""
        up = next(filter(self.is_up, self.select_nodes(node)), None)
        found = up and self.greeting(up)
        platform = str((found or {}).get("platform", ""))
        return Status(
            kind=self.kind,
            running=up is not None,
            amqp=self.address(node),
            management=self.addresses[node or up or self.nodes[0]].management,
            rabbitmq_version=str(found["version"]) if found and "version" in found else None,
            erlang_version=platform.removeprefix("Erlang/OTP ") or None,
            uptime=self.uptime(node) if up else None,
        )

    def uptime(self, node: str | None = None) -> float | None:
        """Return the seconds since it was started; None if that is not known from here."""
        return None

    def raft(self, queue: str) -> dict[str, Raft]:
        """Return the Raft term and commit index of each member of a quorum queue that is up, by node."""
        return raft({node: each.prometheus for node, each in self.addresses.items()}, queue, self.vhost)

    def wait_ready(self, timeout: float = START_TIMEOUT, *, node: str | None = None) -> None:
        """Return as soon as it accepts connections and messages. Raises BrokerDownError after ``timeout`` seconds.

        Raises immediately what waiting does not fix: a refused user or virtual host, another program at the address,
        ResourceAlarmError if the broker blocks publishers because its disk or memory runs low.
        """
        deadline = time.monotonic() + timeout
        while True:
            parameters = self.parameters(
                "labkit",
                first=node,
                virtual_host=self.default_vhost,  # another one may have been deleted meanwhile
                blocked_connection_timeout=BLOCKED_AT_START,
            )
            parameters.others = () if node else parameters.others
            try:
                opened = connection.connect(parameters)
                connection.check_publishing(opened)
                with ignoring(pika.exceptions.AMQPError):
                    opened.close()
                return
            except BrokerDownError:
                if time.monotonic() > deadline:
                    raise
            time.sleep(0.1)

    def wait_for_restart(self, timeout: float) -> None:
        """Wait until its administrator has restarted it. Raises WaitTimeoutError after ``timeout`` seconds."""
        parameters = self.parameters("labkit waits for a restart")
        parameters.others = ()
        deadline = time.monotonic() + timeout
        stopped = connection.wait_until_closed(parameters, deadline)
        while (
            not stopped
            or not self.running()
            or connection.wait_until_closed(parameters, time.monotonic() + STABLE_FOR)
        ):
            if time.monotonic() > deadline:
                what = "stopped, but didn't come back" if stopped else "wasn't restarted"
                raise WaitTimeoutError(
                    f"The broker at {self.address()} {what} within {timeout:.0f} s.",
                    do="Run this again, and restart the broker (or ask its administrator to) while the lab is waiting.",
                    limit=timeout,
                )
            time.sleep(0.1)

    def __repr__(self) -> str:
        """Show only what is known without asking the broker: a debugger calls this at any moment."""
        return f"<{self.kind} broker at {self.address()}>"


def endpoint(amqp_url: str) -> str:
    """Return host and port of a URL, safe to print."""
    parts = urlsplit(amqp_url)
    host, port = parts.hostname or "localhost", parts.port or (5671 if parts.scheme == "amqps" else 5672)
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
