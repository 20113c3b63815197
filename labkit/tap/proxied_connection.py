"""Forward one connection between a client and the broker, with the faults that it is to have."""

import asyncio
import itertools
import socket
import struct
import time
import uuid
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any, cast

from pika import frame, spec

from labkit.base.log import ignoring
from labkit.base.words import as_text
from labkit.brokers.ownership import Ownership
from labkit.errors import LabError
from labkit.ledger import Kind
from labkit.ledger.lab_actions import Action
from labkit.management.api_objects import TAP_ID
from labkit.tap.amqp_events import LoggedIn
from labkit.tap.amqp_frames import MethodRewriter
from labkit.tap.byte_forwarder import ByteForwarder
from labkit.tap.connection_observer import ConnectionObserver
from labkit.tap.names import ClientProgram
from labkit.tap.queue_guard import QueueGuard
from labkit.tap.traffic_recorder import TrafficRecorder

RESET_ON_CLOSE = struct.pack("ii", 1, 0)  # SO_LINGER: closing sends an RST
UNKNOWN_TAG = 1 << 53  # no delivery has it
CUT_AFTER = 0.02  # seconds: what was forwarded before a swallowed acknowledgement still arrives
REFUSAL_TIME = 0.5  # seconds for a client to read why it's refused, before its socket is closed
MAX_REASON = 255  # bytes that AMQP allows for that reason
FindProgram = Callable[[int], Awaitable[ClientProgram]]  # by the port that it connects from
EventListener = Callable[[int, Any], object]  # gets the number of the connection, and an event

_connection_numbers = itertools.count(1)


class Side(asyncio.Protocol):
    """The socket of the client, or of the broker."""

    def __init__(self, connection: ProxiedConnection, *, client: bool) -> None:
        self.connection, self.client = connection, client
        self.transport: asyncio.Transport | None = None
        self._paused_by: set[object] = set()  # why it is not read: the other side is slow, or much is held

    def set_reading(self, on: bool, reason: object) -> None:
        """Stop reading for this reason, or end that; it is read again when no reason is left."""
        self._paused_by.discard(reason) if on else self._paused_by.add(reason)
        if self.transport is not None and not self.transport.is_closing():
            self.transport.pause_reading() if self._paused_by else self.transport.resume_reading()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        with ignoring(OSError):
            transport.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.client:
            self.connection.client_connected()

    def data_received(self, data: bytes | bytearray) -> None:
        # Some event loops pass a bytearray, whose slices can't be dictionary keys. Bytes are not copied.
        self.connection.received(bytes(data), client=self.client)

    def connection_lost(self, _: Exception | None) -> None:
        self.connection.side_closed(client=self.client)

    def pause_writing(self) -> None:
        self.connection.sides[not self.client].set_reading(False, self)

    def resume_writing(self) -> None:
        self.connection.sides[not self.client].set_reading(True, self)


class ProxiedConnection:
    """A client's connection through a proxy, and the proxy's own connection to the broker.

    What passes is recorded when it is forwarded: an acknowledgement that a fault holds has not reached the broker.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        connect: Callable[[Callable[[], asyncio.Protocol]], Awaitable[object]],
        on_end: Callable[[ProxiedConnection], None],
        *,
        recorder: TrafficRecorder | None = None,
        find_program: FindProgram | None = None,
        delay: float = 0.0,
        on_bytes: Callable[[bytes], object] | None = None,
        on_event: EventListener | None = None,
        heartbeat: int | None = None,
        vhosts: Mapping[str, str] | None = None,
        marked: bool = False,
        ownership: Ownership | None = None,
    ) -> None:
        """``connect`` connects a protocol to the broker; without a ``recorder`` all bytes pass unseen.

        ``on_bytes`` gets all bytes of both directions as they arrive, ``on_event`` what they mean. ``heartbeat``
        (seconds) is proposed to the client instead of the broker's own. A client that asks for one of the ``vhosts``
        gets the one that this is mapped to. If it is ``marked``, the client's properties get a TAP_ID. With an
        ``ownership``, a client that tries to use somebody else's queue is disconnected.
        """
        self.number = next(_connection_numbers)
        self.pid: int | None = None  # of its program, if that had to be looked up
        self._loop, self._connect_to, self._recorder = loop, connect, recorder
        self._find_program, self._on_end, self._delay, self._on_bytes = find_program, on_end, delay, on_bytes
        listener = None if on_event is None else partial(on_event, self.number)
        self.observer = ConnectionObserver(recorder, self._logged_in, listener)
        self._has_listener = listener is not None
        self.swallowed = 0  # acknowledgements and confirms
        # In each of these True is the client, or what comes from it, and False is the broker.
        self.sides = {client: Side(self, client=client) for client in (True, False)}
        self.forwarders: dict[bool, ByteForwarder] = {}
        self._mark = uuid.uuid4().hex if marked else ""
        self._rewriters = _rewriters(heartbeat, vhosts, self._mark)
        self._guard = None
        if ownership is not None:
            self._guard = QueueGuard(
                ownership,
                lambda asked: (vhosts or {}).get(asked, asked),
                send=lambda data: self.forwarders[True].send(data),
                refuse=self._refuse,
                set_reading=partial(self.sides[True].set_reading, reason="a request is being checked"),
            )
        self._swallowing: bool | None = None  # the side whose next basic.ack is swallowed
        self._muted: bool | None = None  # the side from which nothing is forwarded any more
        self._early: list[bytes] = []  # from the client, while the broker is being connected
        self._closing_channels = False  # as soon as the client has sent its frame completely
        self._one_side_closed = self._ended = False

    @property
    def name(self) -> str:
        """Its name in the ledger, which the connections of one worker share; "" until the client has logged in."""
        return "" if self.observer.client is None else self.observer.client.name

    # --- the sockets -------------------------------------------------------------------------

    def client_connected(self) -> None:
        """Connect to the broker as well."""
        self._loop.create_task(self._connect())

    async def _connect(self) -> None:
        with ignoring(OSError):
            await self._connect_to(lambda: self.sides[False])
        transports = {client: side.transport for client, side in self.sides.items()}
        if self._one_side_closed or None in transports.values():
            self.end()
            return
        for client in (True, False):
            to = cast(asyncio.Transport, transports[not client])
            forwarder = self.forwarders[client] = ByteForwarder(
                self._loop,
                to,
                partial(self.sides[client].set_reading, reason="much is held"),
                partial(self._forward, client, to.write),
            )
            forwarder.set_delay(self._delay)
        early, self._early = self._early, []
        for data in early:
            self.received(data, client=True)

    def side_closed(self, *, client: bool) -> None:
        """Close the other side, too, when all that was on its way has arrived there."""
        if self._one_side_closed:
            self._finish(client)  # what is still held arrives nowhere
            return
        self._one_side_closed = True
        if not client:  # the broker has requeued what this client holds, whatever the client still believes
            self.observer.disconnected("broker")
        if (forwarder := self.forwarders.get(client)) is not None:
            forwarder.when_empty(partial(self._finish, client))
        else:
            self._finish(client)

    def _finish(self, client: bool) -> None:
        self.observer.disconnected("client" if client else "broker")
        self.end()

    def end(self, *, reset: bool = False) -> None:
        """Close both sides. Harmless when repeated."""
        if self._ended:
            return
        self._one_side_closed = self._ended = True
        for forwarder in self.forwarders.values():
            forwarder.close()
        for transport in filter(None, [side.transport for side in self.sides.values()]):
            if reset:
                with ignoring(OSError):
                    connected = transport.get_extra_info("socket")
                    connected.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE)
                transport.abort()
            else:
                transport.close()
        self._on_end(self)

    # --- the bytes ---------------------------------------------------------------------------

    def received(self, data: bytes, *, client: bool) -> None:
        """Take bytes from one side, to be forwarded."""
        if client and not self.forwarders:
            self._early.append(data)
            return
        if self._on_bytes is not None:
            self._on_bytes(data)
        if client and self._guard is not None:
            self._guard.from_client(data)
        else:
            self.forwarders[client].send(data)

    def _refuse(self, error: LabError) -> None:
        """Close the connection as the broker would if a permission were missing."""
        transport = self.sides[True].transport
        if transport is not None and self._guard is not None and self._guard.between_replies:
            reason = f"ACCESS_REFUSED - {error.what}".encode()[:MAX_REASON].decode(errors="ignore")
            close = spec.Connection.Close(spec.ACCESS_REFUSED, reason, 0, 0)
            self._forward(False, transport.write, frame.Method(0, close).marshal())
        self._muted = False
        self._loop.call_later(REFUSAL_TIME, self.close)

    def _forward(self, client: bool, write: Callable[[bytes], object], data: bytes) -> None:
        """Write bytes to the other side, and observe them. Normally the write comes first, so that nobody waits."""
        if self._muted is client:
            return
        if rewriters := self._rewriters[client]:
            for rewriter in rewriters:
                data = rewriter.feed(data)
            self._rewriters[client] = [rewriter for rewriter in rewriters if not rewriter.done]
        if client:
            self.observer.heartbeats.client_sent(time.monotonic())
        elif self._guard is not None:
            self._guard.from_broker(data)
        if self._recorder is None or self.observer.opaque:
            write(data)
        elif self._swallowing is client:
            with self._recorder.locked:
                write(self._without_ack(data, client))
        elif self._has_listener and not client:
            # A listener times a task from its delivery, so the work must not be able to start before that.
            with self._recorder.locked:
                self.observer.observe(data, client)
                write(data)
        else:
            with self._recorder.locked:  # what the other side does then comes later in the ledger
                write(data)
                self.observer.observe(data, client)
        if self._closing_channels and client:
            self.close_channels()

    # --- the client's name -------------------------------------------------------------------

    def _logged_in(self, event: LoggedIn) -> None:
        """Record the client under its connection's name, or its program's, which takes a moment to find.

        A program that the lab has named can't take the name of another one.
        """
        recorder = self._recorder
        if (
            recorder is None
            or self._find_program is None
            or (event.name and not recorder.must_identify(event.name))
        ):
            self._named(event.name, event, ClientProgram())
            return
        transport = self.sides[True].transport
        finding = self._find_program(transport.get_extra_info("peername")[1] if transport else 0)
        self.forwarders[False].set_silent(True)  # the broker's answer waits: nothing needs the name before it

        async def find_name() -> None:
            program = await finding
            if event.name and not {event.name, program.name} <= recorder.program_names:
                program = ClientProgram(event.name, program.pid)
            if not self._one_side_closed:
                self._named(program.name or event.product or "client", event, program)
            self.forwarders[False].set_silent(False)  # also if the broker has closed: these bytes say why

        self._loop.create_task(find_name())

    def _named(self, name: str, event: LoggedIn, program: ClientProgram) -> None:
        self.pid = program.pid
        self.observer.named(name, event, program.concurrency, program.pid)
        if self._mark and self._recorder is not None and self.observer.client is not None:
            self._recorder.remember_mark(self._mark, self.observer.client)

    # --- faults ------------------------------------------------------------------------------

    def cut(self) -> None:
        """Send an RST to both sides, like a machine that has forgotten the connection."""
        self.observer.end("tap", Kind.DISCONNECTED, "cut at the tap")
        self.end(reset=True)

    def close(self) -> None:
        """Send a FIN to both sides, like a process that dies."""
        self.observer.end("tap", Kind.DISCONNECTED, "closed at the tap")
        self.end()

    def close_with_tap(self) -> None:
        """Close the connection because the tap itself is closed, which is not a fault."""
        self.observer.end("tap", Kind.STOPPED, "the tap was closed")
        self.end()

    def close_channels(self) -> None:
        """Make the broker close the channels that consume or fetch, with an acknowledgement of an unknown delivery.

        It is sent between two frames of the client, and not into a message.
        """
        self._closing_channels = not self.observer.between_frames()
        if not self._closing_channels and (transport := self.sides[False].transport) is not None:
            for channel in self.observer.protocol.channels_with_deliveries():
                acknowledgement = frame.Method(channel, spec.Basic.Ack(UNKNOWN_TAG)).marshal()
                self._forward(True, transport.write, acknowledgement)

    def swallow_next_ack(self, *, client: bool) -> None:
        """Drop the client's next acknowledgement, or the broker's next confirm, and cut the connection then."""
        self._swallowing = client

    def _without_ack(self, data: bytes, client: bool) -> bytes:
        """Return the bytes before the first basic.ack, from which on nothing is forwarded; all if there is none."""
        before = self.observer.observe_until_ack(data, client)
        if before is None:
            return data
        self.swallowed += 1
        self.observer.record_action(Action.DROP_ACK if client else Action.DROP_CONFIRM)
        self._swallowing, self._muted = None, client
        self._loop.call_later(CUT_AFTER, self.cut)
        return before


def _rewriters(
    heartbeat: int | None, vhosts: Mapping[str, str] | None, mark: str
) -> dict[bool, list[MethodRewriter]]:
    """Return what changes the broker's proposal of a heartbeat, and the properties and vhost of the client (True)."""

    def propose(tune: spec.Connection.Tune) -> None:
        tune.heartbeat = heartbeat or 0

    def add_mark(login: spec.Connection.StartOk) -> None:
        login.client_properties = {**(login.client_properties or {}), TAP_ID: mark}

    def choose(opened: spec.Connection.Open) -> None:
        opened.virtual_host = (vhosts or {}).get(as_text(opened.virtual_host), opened.virtual_host)

    rewriters: dict[bool, list[MethodRewriter]] = {True: [], False: []}
    if heartbeat is not None:
        rewriters[False].append(MethodRewriter(spec.Connection.Tune, propose, client=False))
    if mark:
        rewriters[True].append(MethodRewriter(spec.Connection.StartOk, add_mark, client=True))
    if vhosts:
        rewriters[True].append(MethodRewriter(spec.Connection.Open, choose, client=True))
    return rewriters
