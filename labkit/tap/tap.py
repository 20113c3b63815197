"""Give any AMQP 0-9-1 client an address where a ledger records what it does, and where faults can strike it."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import pika

from labkit import checks
from labkit.errors import UsageError
from labkit.ledger import Ledger
from labkit.ledger.evidence import AUTO_ACK, FOREIGN_AUTO_ACK
from labkit.log import ignoring, logger
from labkit.management.topology import Topology
from labkit.setup.ports import LOOPBACK
from labkit.tap.byte_forwarder import ByteForwarder
from labkit.tap.fault_steps import Struck, check_rate, checked_step
from labkit.tap.missing_tasks import DepthCheck
from labkit.tap.names import ClientProgram, program_on_port
from labkit.tap.proxied_connection import EventListener, ProxiedConnection
from labkit.tap.tapped_connection import TapParameters, TappedConnection
from labkit.tap.tcp_proxy import TcpProxy
from labkit.tap.traffic_recorder import TrafficRecorder

TOPOLOGY_INTERVAL = 1.0  # seconds between two requests for the broker's bindings, at least
LOOKUP_TIMEOUT = 5.0  # seconds that a login may wait for the name of its program; pika gives up after 10
MAX_CONCURRENCY = 1000  # tasks that a consumer can be declared to do in parallel
MAX_HEARTBEAT = 65535  # seconds: AMQP has 16 bits for it


@checks.known_settings()
class Tap(TcpProxy):
    """A proxy that records what passes in the ``ledger``. The clients need no change but the address.

    ``port``         where it listens on loopback; 0: any that is free
    ``concurrency``      how many tasks a consumer does in parallel; without it only a prefetch count of 1 tells
    ``queues``       names or patterns of the queues with tasks; none: all but those of a single client
    ``certificate``  clients must use TLS; what they send is recorded all the same
    ``on_bytes``        is called with all bytes on the clients' side
    ``on_event``     is called in the tap's thread with a connection's number and what happened (see ``amqp_events``)
    ``heartbeat``    seconds that are proposed to clients instead of what the broker proposes
    ``vhosts``       other virtual hosts that clients get, by the one that they ask for
    ``topology``     returns the broker's queues, exchanges and bindings: some were declared elsewhere, or have a policy

    Faults strike the connections of one ``name``, or all, and return how many that were; UsageError if no connection
    has that name. ``struck`` lists them. https://www.rabbitmq.com/docs/connections
    """

    _decodes = True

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
    ) -> None:
        if not isinstance(ledger, Ledger):
            raise UsageError(f"ledger is {ledger!r}.", do="Use a labkit.ledger.Ledger.")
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
        self.struck: list[Struck] = []  # oldest first
        super().__init__(
            parameters,
            port=port,
            certificate=certificate,
            on_bytes=on_bytes,
            vhosts=vhosts,
            heartbeat=heartbeat,
            on_event=on_event,
            recorder=self._recorder,
            find_program=self._find_program,
        )
        self.parameters = TapParameters(
            host=LOOPBACK,
            port=self.port,
            virtual_host=parameters.virtual_host,
            credentials=parameters.credentials,
        )

    def follow(self, ledger: Ledger) -> None:
        """Record in another ledger from now on; the connected clients go on in it."""

        def follow() -> None:
            self.ledger = ledger
            self._recorder.continue_in(ledger)
            for connection in self.open_connections:
                connection.observer.report_if_opaque()

        self.call(follow)

    @contextlib.contextmanager
    def work_reported(self) -> Iterator[None]:
        """Within the block, expect the caller to record when new auto_ack consumers start and finish their tasks.

        Their tasks then count as in flight, and as lost after a crash, instead of as handed over.
        """
        self._recorder.auto_ack_mode = AUTO_ACK
        try:
            yield
        finally:
            self._recorder.auto_ack_mode = FOREIGN_AUTO_ACK

    # --- what it knows -----------------------------------------------------------------------

    @property
    def connections(self) -> list[TappedConnection]:
        """The open connections, in the order of their names."""
        found = self.call(lambda: [TappedConnection.of(one) for one in self.open_connections])
        return sorted(found, key=lambda one: one.name)

    def worker(self, consumer_tags: Iterable[str]) -> str | None:
        """Return the name in the ledger of the client with one of these consumer tags; None if there is none."""
        wanted = set(consumer_tags)
        connections = self.connections if wanted else []
        for connection in connections:
            if wanted & {subscription.tag for subscription in connection.subscriptions}:
                return connection.name
        return self._recorder.recent_consumer(wanted)

    @property
    def problems(self) -> list[str]:
        """What the tap could not record since it was opened, and the first error of each callback.

        Unless this is empty, the ledger or the events passed to ``on_event`` may be incomplete.
        """
        return [*self._recorder.gaps, *super().problems]

    @property
    def undecoded(self) -> int:
        """The number of frames that could not be decoded; they were forwarded all the same."""
        return self._recorder.undecoded

    @property
    def left_out(self) -> dict[str, str]:
        """The queues in use whose messages do not count as tasks, and why not."""
        return self.call(lambda: dict(self._recorder.queues.left_out))

    def update_topology(self) -> None:
        """Ask the broker for its queues, exchanges and bindings. The tap does so by itself when it needs them."""
        self._recorder.update_topology(self._read_topology())

    def find_missing(self) -> int:
        """Find the tasks that left their queue without a delivery; return the number of those whose fate is unknown.

        The tap does so by itself about once a second.
        """
        return self._missing.check() + self._missing.check()

    # --- faults ------------------------------------------------------------------------------

    def cut(self, name: str | None = None) -> int:
        """Reset connections (RST), like a machine that crashed and came back."""
        return self._strike("cut", name, ProxiedConnection.cut)

    def disconnect(self, name: str | None = None) -> int:
        """Close connections (FIN) without AMQP's close, like a process that dies."""
        return self._strike("disconnect", name, ProxiedConnection.close)

    def silence(self, name: str | None = None) -> int:
        """Hold everything in both directions, like a broken network path, until ``release``."""
        return self._strike_both_ways("silence", name, lambda forwarder: forwarder.set_silent(True))

    def release(self, name: str | None = None) -> int:
        """End a silence: what was held is sent, in order."""
        return self._strike_both_ways("release", name, lambda forwarder: forwarder.set_silent(False))

    def delay(self, seconds: float, name: str | None = None) -> int:
        """Delay everything by ``seconds`` each way; 0 ends it."""
        checks.seconds("The delay", seconds)
        return self._strike_both_ways("delay", name, lambda forwarder: forwarder.set_delay(seconds))

    def limit(self, bytes_per_second: float | None, name: str | None = None) -> int:
        """Limit the bandwidth each way; None ends it."""
        check_rate(bytes_per_second)
        return self._strike_both_ways("limit", name, lambda forwarder: forwarder.set_rate(bytes_per_second))

    def swallow_ack(self, name: str | None = None) -> int:
        """Drop the next acknowledgement of each connection, and cut the connection then.

        The work is done, but the broker does not know it and redelivers the message: a duplicate on demand.
        """
        return self._strike("swallow_ack", name, lambda one: one.swallow_next_ack(client=True))

    def swallow_confirm(self, name: str | None = None) -> int:
        """Drop the broker's next confirm to each connection, and cut the connection then.

        The broker has the message, but the publisher does not know it.
        """
        return self._strike("swallow_confirm", name, lambda one: one.swallow_next_ack(client=False))

    def close_channel(self, name: str | None = None) -> int:
        """Make the broker close each channel that consumes or fetches, as after a wrong acknowledgement (406).

        For that the tap sends the broker an acknowledgement of an unknown delivery.
        """
        return self._strike("close_channel", name, ProxiedConnection.close_channels)

    def schedule(self, steps: Iterable[tuple[Any, ...]]) -> None:
        """Strike later: (seconds from now, the fault's method, a connection's name or None, its value if it has one).

        ``[(1.5, "cut", "worker-1"), (2, "delay", None, 0.05), (4, "delay", None, 0)]``. If no connection has the name
        at that time, ``struck`` says so. UsageError for anything else than such steps.
        """
        checked = [checked_step(step) for step in steps]

        def strike(fault: str, arguments: tuple[Any, ...]) -> None:
            with ignoring(UsageError):  # no connection has the name
                getattr(self, fault)(*arguments)

        def start_timers() -> None:
            for seconds, fault, arguments in checked:
                self._loop.call_later(seconds, strike, fault, arguments)

        self.call(start_timers)

    def _strike_both_ways(self, fault: str, name: str | None, change: Callable[[ByteForwarder], None]) -> int:
        def strike(connection: ProxiedConnection) -> None:
            for forwarder in connection.forwarders.values():
                change(forwarder)

        return self._strike(fault, name, strike)

    def _strike(self, fault: str, name: str | None, strike: Callable[[ProxiedConnection], object]) -> int:
        def strike_all() -> int:
            found = [one for one in self.open_connections if name is None or one.name == name]
            self.struck.append(Struck(self.ledger.now(), fault, name, len(found)))
            if name is not None and not found:
                names = ", ".join(sorted(one.name for one in self.open_connections)) or "none"
                do = f"Those through the tap are: {names}."
                raise UsageError(f"No connection is called {name!r}.", do=do, field="name")
            for one in found:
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
            self._topology_request, self._topology_read = None, self._loop.time()
            try:
                self._recorder.update_topology(await self._loop.run_in_executor(None, self._read_topology))
            except Exception as error:
                self._recorder.record_failure("the broker's queues and bindings", error)

        if self._topology_request is None:
            self._topology_request = self._loop.create_task(update())

    async def _find_program(self, port: int) -> ClientProgram:
        try:
            lookup = self._loop.run_in_executor(None, program_on_port, port, self.port)
            return await asyncio.wait_for(lookup, LOOKUP_TIMEOUT)
        except asyncio.TimeoutError:
            logger.debug("Looking up the program on port %d took too long", port)
            return ClientProgram()
        except Exception:  # the client waits for this, and can be recorded under another name
            logger.warning("Could not look up the program on port %d", port, exc_info=True)
            return ClientProgram()

    def __enter__(self) -> Tap:
        return self

    def __repr__(self) -> str:
        return f"<Tap at {LOOPBACK}:{self.port}>"
