"""Give any AMQP 0-9-1 client an address where a ledger records what it does, and where faults can strike it."""

import asyncio
import ssl
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import pika

from labkit.base import checks
from labkit.base.log import ignoring, logger
from labkit.base.ports import LOOPBACK
from labkit.brokers.ownership import Ownership
from labkit.errors import UsageError
from labkit.ledger import Ledger
from labkit.ledger.dead_ends import record_dead_ends
from labkit.ledger.lab_actions import Action
from labkit.management.topology import Topology
from labkit.tap.byte_forwarder import ByteForwarder
from labkit.tap.fault_steps import InjectedFault, check_rate, checked_step
from labkit.tap.missing_tasks import DepthCheck
from labkit.tap.names import ClientProgram, program_on_port
from labkit.tap.proxied_connection import EventListener, ProxiedConnection
from labkit.tap.tapped_connection import TapParameters, TappedConnection
from labkit.tap.tcp_proxy import TcpProxy
from labkit.tap.traffic_recorder import TrafficRecorder, WorkWatcher

TOPOLOGY_INTERVAL = 1.0  # seconds between two requests for the broker's bindings, at least
LOOKUP_TIMEOUT = 5.0  # seconds that a login may wait for the name of its program; pika gives up after 10
MAX_CONCURRENCY = 1000  # tasks that a consumer can be declared to do in parallel
MAX_HEARTBEAT = 65535  # seconds: AMQP has 16 bits for it


@checks.known_settings()
class Tap(TcpProxy):
    """A proxy that records what its clients publish, consume and acknowledge, and that can inject faults.

    The only change that a client needs is the tap's address in place of RabbitMQ's. Use the tap as a context manager,
    or call ``close()``. ``Lab.tap`` opens a tap that records into the lab's current experiment.

    Each fault method applies to the connections with the given ``name``, or to all connections if you omit the name. It
    returns the number of connections affected, and raises ``UsageError`` if no connection has that name.

    On Windows, a tap accepts up to 250 connections at a time, or 125 with TLS.

    Args:
        parameters: The connection parameters for the broker.
        ledger: The ``Ledger`` in which to record what happens to each task.
        port: The port to listen on, on the loopback interface. The default, 0, picks any free port.
        concurrency: How many tasks each consumer processes in parallel. Without it, the tap only knows the concurrency
            of a consumer whose prefetch count is 1.
        queues: Names or patterns, such as ``"jobs.*"``, of the queues whose messages count as tasks. By default, all
            queues count except those that are private to one client.
        topology: A function that returns the broker's queues, exchanges and bindings, so that the tap knows about
            policies and about anything that was declared without it.
        bindings: An older alternative to ``topology``, which returns the same information as a list of events.
        dead_letters: A function that takes a queue name, and returns True if that queue has a dead-letter exchange
            that ``topology`` doesn't show.
        certificate: A server-side TLS context. Clients must then use TLS, and the tap still records their traffic.
        on_bytes: Called with every chunk of bytes that passes between a client and the tap, encrypted or not.
        on_event: Called in the tap's thread with a connection's number and an event from ``labkit.tap.amqp_events``.
        heartbeat: The heartbeat timeout to propose to clients in place of the broker's, in seconds.
        vhosts: A mapping from the virtual host that a client asks for to the one that it gets.
        ownership: A lab's record of what it has created. Clients are then kept away from all other queues.

    Attributes:
        parameters: The ``TapParameters`` that clients use to connect through the tap.
        port: The port that the tap is listening on.
        ledger: The ledger that the tap is currently recording in.
        struck: The faults injected so far, oldest first.

    Raises:
        PortTakenError: The port is already in use.
        UsageError: An argument is invalid.

    Example:
        Record a plain pika client that publishes a message and then fetches it:

        >>> import pika
        >>> from labkit import brokers
        >>> from labkit.ledger import Ledger
        >>> from labkit.tap import Tap
        >>> ledger = Ledger()
        >>> with Tap(brokers.find().parameters("example"), ledger, queues=["*"]) as tap:
        ...     with pika.BlockingConnection(tap.parameters) as connection:
        ...         channel = connection.channel()
        ...         channel.confirm_delivery()
        ...         queue = channel.queue_declare("", exclusive=True).method.queue
        ...         channel.basic_publish("", queue, b"Send an email")
        ...         method, properties, body = channel.basic_get(queue)
        ...         channel.basic_ack(method.delivery_tag)
        >>> counts = ledger.counts()
        >>> counts.published, counts.done
        (1, 1)
    """

    _marks_connections = False  # True: it adds TAP_ID to each client's properties

    def __init__(
        self,
        parameters: pika.ConnectionParameters,
        ledger: Ledger,
        *,
        port: int = 0,
        concurrency: int | None = None,
        queues: Iterable[str] = (),
        topology: Callable[[], Topology] = Topology,
        certificate: ssl.SSLContext | None = None,
        on_bytes: Callable[[bytes], object] | None = None,
        on_event: EventListener | None = None,
        heartbeat: int | None = None,
        vhosts: Mapping[str, str] | None = None,
        ownership: Ownership | None = None,
    ) -> None:
        if not isinstance(ledger, Ledger):
            raise checks.refused("ledger", ledger, "Use a labkit.ledger.Ledger.")
        if concurrency is not None:
            checks.whole("concurrency", concurrency, 1, MAX_CONCURRENCY)
        if heartbeat is not None:
            checks.whole("heartbeat", heartbeat, 0, MAX_HEARTBEAT)
        self.ledger, self.only = ledger, tuple(queues)
        self._recorder = TrafficRecorder(
            ledger, parallel=concurrency, queues=self.only, request_topology=self._request_topology
        )
        self._read_topology = topology
        self._topology_read = 0.0  # when it was read last, by the loop's clock
        self._topology_request: asyncio.Task[None] | None = None
        self.update_topology()
        self._missing = DepthCheck(self._recorder, parameters)
        self.struck: list[InjectedFault] = []  # oldest first
        super().__init__(
            parameters,
            port=port,
            certificate=certificate,
            on_bytes=on_bytes,
            vhosts=vhosts,
            ownership=ownership,
            heartbeat=heartbeat,
            on_event=on_event,
            recorder=self._recorder,
            find_program=self._find_program,
            marked=self._marks_connections,
        )
        self.parameters = TapParameters(
            host=LOOPBACK,
            port=self.port,
            virtual_host=parameters.virtual_host,
            credentials=parameters.credentials,
        )

    def follow(self, ledger: Ledger) -> None:
        """Switch to recording in another ledger. Clients that are already connected carry over."""

        def follow() -> None:
            self.ledger = ledger
            self._recorder.continue_in(ledger)
            for connection in self.open_connections:
                connection.observer.report_if_opaque()

        self.call(follow)

    def _watch_work(self, watcher: WorkWatcher) -> None:
        """Let the watcher add the work of its consumers to the current ledger."""
        self._recorder.watcher = watcher

    # --- what it knows -----------------------------------------------------------------------

    @property
    def connections(self) -> list[TappedConnection]:
        """The open connections, sorted by name."""
        found = self.call(lambda: [TappedConnection.of(one) for one in self.open_connections])
        return sorted(found, key=lambda one: one.name)

    def worker(self, consumer_tags: Iterable[str]) -> str | None:
        """Return the recorded name of the client that has one of these consumer tags, or None if there is none.

        A tag that a client chose is only a label. If several clients use it, this returns the first of their names.
        """
        wanted = set(consumer_tags)
        connections = self.connections if wanted else []
        for connection in connections:
            if wanted & {subscription.tag for subscription in connection.subscriptions}:
                return connection.name
        return self._recorder.recent_consumer(wanted)

    @property
    def problems(self) -> list[str]:
        """Everything that the tap has failed to record since it was opened, and the first error from each callback.

        If this list isn't empty, the ledger and the events passed to ``on_event`` may be incomplete.
        """
        return [*self._recorder.gaps, *super().problems]

    @property
    def undecoded(self) -> int:
        """The number of frames that the tap forwarded but couldn't decode."""
        return self._recorder.undecoded

    @property
    def left_out(self) -> dict[str, str]:
        """The queues in use whose messages don't count as tasks, each mapped to the reason."""
        return self.call(lambda: dict(self._recorder.queues.left_out))

    def update_topology(self) -> None:
        """Refresh the tap's view of the queues, exchanges and bindings. This also happens automatically."""
        self._recorder.update_topology(self._read_topology())

    def find_missing(self) -> int:
        """Look for tasks that have left their queue without being delivered.

        The tap also does this automatically, about once per second.

        Returns:
            The number of missing tasks whose fate is unknown.
        """
        return self._missing.check() + self._missing.check()

    # --- faults ------------------------------------------------------------------------------

    def cut(self, name: str | None = None) -> int:
        """Reset connections with a TCP RST, as if a machine had crashed and rebooted."""
        return self._strike("cut", name, ProxiedConnection.cut, Action.CUT)

    def disconnect(self, name: str | None = None) -> int:
        """Close connections with a TCP FIN but no AMQP close, as if the process had died."""
        return self._strike("disconnect", name, ProxiedConnection.close, Action.DISCONNECT)

    def silence(self, name: str | None = None) -> int:
        """Hold back all traffic in both directions, like a network partition, until you call ``release``."""
        return self._strike_both_ways(
            "silence", name, lambda forwarder: forwarder.set_silent(True), Action.SILENCE
        )

    def release(self, name: str | None = None) -> int:
        """End a ``silence``, and forward the traffic that was held back, in order."""
        return self._strike_both_ways("release", name, lambda forwarder: forwarder.set_silent(False))

    def delay(self, seconds: float, name: str | None = None) -> int:
        """Add ``seconds`` of latency in each direction. Use 0 to remove the delay."""
        checks.seconds("The delay", seconds)
        action = Action.DELAY if seconds else None
        return self._strike_both_ways("delay", name, lambda forwarder: forwarder.set_delay(seconds), action)

    def limit(self, bytes_per_second: float | None, name: str | None = None) -> int:
        """Limit the bandwidth in each direction. Use None to remove the limit."""
        check_rate(bytes_per_second)
        action = Action.LIMIT if bytes_per_second else None
        return self._strike_both_ways(
            "limit", name, lambda forwarder: forwarder.set_rate(bytes_per_second), action
        )

    def swallow_ack(self, name: str | None = None) -> int:
        """Drop each connection's next acknowledgement, and then cut the connection.

        The work has been done, but the broker doesn't know that and redelivers the message. Use this to produce a
        duplicate on demand.
        """
        return self._strike("swallow_ack", name, lambda one: one.swallow_next_ack(client=True))

    def swallow_confirm(self, name: str | None = None) -> int:
        """Drop the next publisher confirm on each connection, and then cut the connection.

        The broker has the message, but the publisher never finds out.
        """
        return self._strike("swallow_confirm", name, lambda one: one.swallow_next_ack(client=False))

    def close_channel(self, name: str | None = None) -> int:
        """Make the broker close every channel that consumes or fetches messages, with error 406.

        The tap triggers this by acknowledging a delivery tag that doesn't exist.
        """
        return self._strike("close_channel", name, ProxiedConnection.close_channels, Action.CLOSE_CHANNEL)

    def schedule(self, steps: Iterable[tuple[Any, ...]]) -> None:
        """Schedule faults to be injected later, and return immediately.

        If no connection has the given name when a fault is due, its entry in ``struck`` shows 0 connections.

        Args:
            steps: One tuple per fault, containing the number of seconds from now, the name of the fault method, a
                connection's name (or None for all), and the value if the fault takes one. For example,
                ``[(1.5, "cut", "worker-1"), (2, "delay", None, 0.05), (4, "delay", None, 0)]``.

        Raises:
            UsageError: A step doesn't have this form.
        """
        checked = [checked_step(step) for step in steps]

        def strike(fault: str, arguments: tuple[Any, ...]) -> None:
            with ignoring(UsageError):  # no connection has the name
                getattr(self, fault)(*arguments)

        def start_timers() -> None:
            for seconds, fault, arguments in checked:
                self._loop.call_later(seconds, strike, fault, arguments)

        self.call(start_timers)

    def _strike_both_ways(
        self,
        fault: str,
        name: str | None,
        change: Callable[[ByteForwarder], None],
        action: Action | None = None,
    ) -> int:
        def strike(connection: ProxiedConnection) -> None:
            for forwarder in connection.forwarders.values():
                change(forwarder)

        return self._strike(fault, name, strike, action)

    def _strike(
        self,
        fault: str,
        name: str | None,
        strike: Callable[[ProxiedConnection], object],
        action: Action | None = None,
    ) -> int:
        def strike_all() -> int:
            found = [one for one in self.open_connections if name is None or one.name == name]
            self.struck.append(InjectedFault(self.ledger.now(), fault, name, len(found)))
            if name is not None and not found:
                names = ", ".join(sorted(one.name for one in self.open_connections)) or "none"
                do = f"Open connections: {names}."
                raise UsageError(f"There is no connection named {name!r}.", do=do, field="name")
            for one in found:
                if action is not None:
                    one.observer.record_action(action)
                strike(one)
            return len(found)

        return self.call(strike_all)

    # --- in the thread -----------------------------------------------------------------------

    async def _serve(self) -> None:
        self._missing.start()
        try:
            await super()._serve()
        finally:
            self._missing.close()

    def _request_topology(self) -> None:
        """Ask the broker for its topology in another thread, at most once in ``TOPOLOGY_INTERVAL``."""

        async def update() -> None:
            await asyncio.sleep(self._topology_read + TOPOLOGY_INTERVAL - self._loop.time())
            ledger = self.ledger
            asked = ledger.now()
            # Earlier rejections have been checked, and their dead-letter queue may have been deleted since.
            waited = self._loop.time() - self._topology_read
            self._topology_request, self._topology_read = None, self._loop.time()
            try:
                topology = await self._loop.run_in_executor(None, self._read_topology)
                self._recorder.update_topology(topology)
                record_dead_ends(ledger, topology, since=asked - waited, until=asked)
            except Exception as error:
                self._recorder.record_failure("the broker's queues and bindings", error)

        if self._topology_request is None:
            self._topology_request = self._loop.create_task(update())

    async def _find_program(self, port: int) -> ClientProgram:
        try:
            lookup = self._loop.run_in_executor(None, program_on_port, port, self.port)
            return await asyncio.wait_for(lookup, LOOKUP_TIMEOUT)
        except TimeoutError:
            logger.debug("Looking up the program on port %d took too long", port)
            return ClientProgram()
        except Exception:  # the client waits for this, and can be recorded under another name
            logger.warning("Could not look up the program on port %d", port, exc_info=True)
            return ClientProgram()

    def __enter__(self) -> Tap:
        return self

    def __repr__(self) -> str:
        return f"<Tap at {LOOPBACK}:{self.port}>"
