"""What every broker offers, be it a private node, ``compose.yaml`` or any other RabbitMQ."""

import copy
import time
import zlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

import pika
import pika.exceptions

from labkit.base.log import ignoring
from labkit.brokers import connection, greeting
from labkit.brokers.certificates import Certificates
from labkit.errors import BrokerDownError, NotOurBrokerError, UsageError, WaitTimeoutError
from labkit.management.prometheus import Raft, raft

#: The default time limit for starting or stopping a broker, in seconds. Starting takes 5 to 8 on two idle cores.
START_TIMEOUT = 90.0
BLOCKED_TIMEOUT = 15.0  # seconds that a publisher waits for a blocked broker before it raises an error
BLOCKED_AT_START = 1.0  # the same for the test message that shows whether the broker is ready
SOCKET_TIMEOUT = 5.0  # seconds for the TCP connection
HANDSHAKE_TIMEOUT = 10.0  # seconds for TCP, TLS and AMQP together
NODE_GREETING_TIMEOUT = 1.0  # seconds that a cluster's node has to answer before the next one is asked
STABLE_FOR = 0.5  # seconds that a connection must last after a restart: the broker may still be shutting down
#: The type of ``on_progress``, a function that is called with each progress message.
ProgressCallback = Callable[[str], object]


@dataclass(frozen=True)
class Address:
    """The URLs of one node. A URL is None if it is unknown, and all except ``management`` may contain credentials.

    Attributes:
        amqp: The AMQP URL.
        management: The URL of the management UI and API.
        prometheus: The URL of the Prometheus metrics.
        amqps: The URL for AMQP over TLS, including pika's option for the certificate authority to trust.
    """

    amqp: str = field(repr=False)  # a notebook saves what it shows
    management: str | None
    prometheus: str | None = field(repr=False)
    amqps: str | None = field(default=None, repr=False)


@dataclass(frozen=True)
class Status:
    """The current state of a broker, or of one of its nodes.

    Attributes:
        kind: The kind of broker, which is ``"node"``, ``"compose"`` or ``"remote"``.
        running: Whether it is up. A cluster is up if any of its nodes is.
        amqp: Its host and AMQP port, such as ``"127.0.0.1:5672"``.
        management: The URL of its management UI, or None if that is unknown.
        rabbitmq_version: Its RabbitMQ version, or None if it is down.
        erlang_version: Its Erlang version, or None if it is down.
        uptime: The seconds since it started, or None if it is down or remote.
    """

    kind: str
    running: bool
    amqp: str
    management: str | None
    rabbitmq_version: str | None = None
    erlang_version: str | None = None
    uptime: float | None = None


class Broker(ABC):
    """A RabbitMQ broker, which is either a single node or a cluster. Call :func:`find` to get one.

    Methods that take ``nodes`` act on the nodes you name, or on all of them if you name none. They raise
    ``UsageError`` for an unknown name. The lab can't control a remote broker, so methods that would stop, kill or
    pause one, or read its log, raise ``NotOurBrokerError``.

    Attributes:
        kind: The kind of broker, which is ``"node"``, ``"compose"`` or ``"remote"``.
        can_restart: Whether the lab can stop and start this broker.
        certificates: The certificates for the TLS port, if the lab set up that port itself.
        password_file: The file that contains the password, if the password is secret.
        was_moved: Whether the lab's folder was moved while the broker was running, so that :meth:`start` will
            restart it.
        default_vhost: The virtual host in the broker's original URL, which :meth:`in_vhost` doesn't change.
    """

    kind: str
    can_restart: bool = True
    certificates: Certificates | None = None
    password_file: Path | None = None
    was_moved: bool = False
    default_vhost = "/"
    _vhost: str | None = None  # another one: see ``in_vhost``

    @property
    @abstractmethod
    def addresses(self) -> Mapping[str, Address]:
        """The URLs of each node, keyed by node name."""

    def start(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Start the broker if it isn't running, and wait until it accepts messages.

        For a remote broker, this only checks that it accepts messages.

        Args:
            *nodes: The nodes to start. The default is all of them.
            timeout: How long to wait, in seconds, not counting the download of a Docker image.
            on_progress: A function that is called with each progress message.

        Raises:
            BrokerStartError: The broker exited or didn't respond in time. The message quotes its output.
            PortTakenError: The ports that it needs are in use.
            NotOurBrokerError: The broker is remote, and it is down.
        """
        raise self._not_ours("start")

    def stop(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Shut the broker down gracefully. This does nothing if it is already down.

        The arguments are the same as for :meth:`start`.
        """
        raise self._not_ours("stop")

    def restart(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Shut the broker down gracefully, start it again, and wait until it accepts messages.

        The arguments and errors are the same as for :meth:`start`.
        """
        raise self._not_ours("restart")

    def kill(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Kill the broker with SIGKILL, to simulate a crash.

        :meth:`start` takes the same arguments, and brings the broker back with the messages it had stored.
        """
        raise self._not_ours("kill")

    def pause(self, *nodes: str) -> None:
        """Freeze the broker until you call :meth:`resume` or :meth:`start`.

        Its connections stay open, but it stops responding.
        """
        raise self._not_ours("pause")

    def resume(self, *nodes: str) -> None:
        """Unfreeze the broker after :meth:`pause`."""
        raise self._not_ours("resume")

    def locate_management(self) -> None:  # noqa: B027
        """Find a remote broker's management API, or raise ``ManagementError``. The lab's own brokers know theirs."""

    def exists(self) -> bool:
        """Return True if the broker has been started before and hasn't been deleted, so it may hold messages."""
        return True

    def delete(self, *, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print) -> None:
        """Kill the broker, and delete its messages and files.

        ``timeout`` is in seconds.
        """
        raise self._not_ours("delete")

    def logs(self, lines: int = 100, *, node: str | None = None) -> str:
        """Return the last ``lines`` lines of the broker's log, or of one ``node``'s log."""
        raise self._not_ours("read the log of")

    @property
    def nodes(self) -> tuple[str, ...]:
        """The names of the broker's nodes. There is only one unless the broker is a cluster."""
        return tuple(self.addresses)

    def select_nodes(self, *nodes: str | None) -> tuple[str, ...]:
        """Return the given node names, or all node names if none is given.

        Raises:
            UsageError: The broker has no node with one of these names.
        """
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
        """Return True if this node responds to a client with an AMQP greeting."""
        return self.greeting(node) is not None

    def _not_ours(self, action: str, details: str = "", do: str = "") -> NotOurBrokerError:
        return NotOurBrokerError(
            f"The lab can't {action} the broker at {self.address()}, because it runs elsewhere.{details}",
            do=do or "Ask its administrator, or unset LABKIT_AMQP_URL to use the lab's own broker.",
        )

    # ---- addresses ----------------------------------------------------------------------------

    @property
    def amqp_url(self) -> str:
        """The AMQP URL of a node that is up, for any AMQP client.

        It contains the password, so use :meth:`address` for anything that you print.
        """
        return self._reachable.amqp

    @property
    def amqps_url(self) -> str | None:
        """The TLS equivalent of :attr:`amqp_url`, or None if the broker has no known TLS port."""
        return self._reachable.amqps

    @property
    def management_url(self) -> str | None:
        """The URL of the management UI and API, without credentials, or None if there is none."""
        return self._reachable.management

    @property
    def management_urls(self) -> tuple[str, ...]:
        """The management URLs of all nodes. Any one of them reports on the whole cluster."""
        return tuple(each.management for each in self.addresses.values() if each.management)

    @property
    def prometheus_url(self) -> str | None:
        """The URL of the Prometheus metrics, which need no login, or None if there are none."""
        return self._reachable.prometheus

    @property
    def prometheus_urls(self) -> tuple[str, ...]:
        """The metrics URLs of all nodes. Each node reports only its own metrics."""
        return tuple(each.prometheus for each in self.addresses.values() if each.prometheus)

    @property
    def username(self) -> str:
        """The username for AMQP connections."""
        return unquote(urlsplit(self._first.amqp).username or "guest")

    @property
    def password(self) -> str:
        """The password for AMQP connections."""
        return unquote(urlsplit(self._first.amqp).password or "guest")

    @property
    def vhost(self) -> str:
        """The virtual host that :attr:`amqp_url` and :meth:`parameters` connect to."""
        return self._vhost or self.default_vhost

    def in_vhost[B: Broker](self: B, name: str) -> B:
        """Return a copy of this object that connects to the virtual host ``name`` on the same broker."""
        other = copy.copy(self)
        other._vhost = name
        return other

    @property
    def management_credentials(self) -> tuple[str, str]:
        """The username and password for the management API. They are the AMQP ones unless its URL has its own."""
        return self.username, self.password

    def address(self, node: str | None = None) -> str:
        """Return one ``node``'s host and port, or a comma-separated list for all nodes. It is safe to print."""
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

    def parameters(
        self, name: str, *, first: str | None = None, **overrides: Any
    ) -> connection.NodeParameters:
        """Return pika connection parameters for this broker.

        If the broker blocks a publisher that uses these parameters for more than 15 seconds, the publisher gets an
        error instead of waiting forever.

        Args:
            name: The connection's name, as shown in the management UI.
            first: In a cluster, the node to connect to. By default, one of the running nodes is chosen based on
                ``name``.
            **overrides: Any of pika's connection parameters, such as ``heartbeat=5``. The heartbeat is in seconds,
                and defaults to the broker's 60.

        Returns:
            The parameters for one node. Their ``others`` attribute holds the parameters for the remaining nodes,
            which the lab's own clients fail over to.
        """
        start = self.nodes.index(self.select_nodes(first)[0]) if first else zlib.crc32(str(name).encode())
        order = [self.nodes[(start + place) % len(self.nodes)] for place in range(len(self.nodes))]
        if first is None and len(order) > 1:
            up = self.up()
            order.sort(key=lambda node: node not in up)
        found, *others = (self._node_parameters(node, name, overrides) for node in order)
        found.others = tuple(others)
        return found

    def _node_parameters(self, node: str, name: str, overrides: dict[str, Any]) -> connection.NodeParameters:
        try:
            found = pika.URLParameters(self.addresses[node].amqp)
        except (ValueError, TypeError, AttributeError, ArithmeticError, SyntaxError, OSError) as error:
            raise UsageError(  # pika's own message may contain the password
                "pika can't parse the URL in LABKIT_AMQP_URL.",
                do="Use the form amqp://user:password@host:5672/%2F. The username and password are optional.",
            ) from error
        from_url = ("host", "port", "credentials", "ssl_options", "heartbeat")
        settings: dict[str, Any] = {setting: getattr(found, setting) for setting in from_url} | {
            "virtual_host": self.vhost,
            "client_properties": {"connection_name": name},
            "connection_attempts": 1,
            "socket_timeout": SOCKET_TIMEOUT,
            "stack_timeout": HANDSHAKE_TIMEOUT,
            "blocked_connection_timeout": BLOCKED_TIMEOUT,
        }
        return connection.NodeParameters(**settings | overrides)

    # ---- state --------------------------------------------------------------------------------

    def running(self) -> bool:
        """Return True if the broker is up. A cluster is up if any of its nodes is."""
        return any(map(self.is_up, self.nodes))

    def in_use(self) -> bool:
        """Return True if this lab's broker is running, is starting, or has been killed and is due to be restarted."""
        return self.running()

    def greeting(self, node: str | None = None) -> dict[str, Any] | None:
        """Return the server properties that the broker, or one ``node``, sends before a client logs in.

        Returns:
            A dictionary with keys such as ``version`` and ``cluster_name``, or None if the broker is down.
        """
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
        """Return the seconds since the broker, or one ``node``, started, or None if it is down or remote."""
        return None

    def raft(self, queue: str) -> dict[str, Raft]:
        """Return the Raft term and commit index of each running member of a quorum queue, keyed by node name."""
        return raft({node: each.prometheus for node, each in self.addresses.items()}, queue, self.vhost)

    def wait_ready(self, timeout: float = START_TIMEOUT, *, node: str | None = None) -> None:
        """Wait until the broker accepts connections and messages.

        Problems that waiting can't fix are raised immediately. These include a refused login or virtual host, and
        another program listening at the broker's address.

        Args:
            timeout: How long to wait, in seconds.
            node: In a cluster, the node to wait for. By default, any node will do.

        Raises:
            BrokerDownError: The broker is still down after ``timeout`` seconds.
            ResourceAlarmError: The broker is blocking publishers because it is low on disk space or memory.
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
        """Wait until someone else, such as its administrator, has restarted the broker.

        Raises:
            WaitTimeoutError: The broker hasn't been restarted after ``timeout`` seconds.
        """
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
                    do="Run this again. While the lab is waiting, restart the broker or ask its administrator to"
                    " restart it.",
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
