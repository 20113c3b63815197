"""Understand the bytes that pass on one connection, and record what they mean."""

import time
from collections.abc import Callable
from typing import Any

from labkit.ledger import Kind
from labkit.ledger.lab_actions import Action
from labkit.tap.amqp_events import (
    ConnectionBlocked,
    ConnectionClosed,
    Disconnected,
    HeartbeatAgreed,
    LoggedIn,
    Undecoded,
)
from labkit.tap.amqp_frames import FRAME_OVERHEAD, METHOD, Frame, FrameSplitter, NotAmqpError
from labkit.tap.connection_recorder import HANDLERS, ConnectionRecorder
from labkit.tap.heartbeats import HeartbeatWatch
from labkit.tap.protocol_state import ProtocolState
from labkit.tap.traffic_recorder import TrafficRecorder

ACK = b"\x00\x3c\x00\x50"  # basic.ack: a client's acknowledgement, and a broker's confirm
MOST_UNDECODED = 100  # reasons that are kept


class ConnectionObserver:
    """What a tap knows of one connection; without a ``recorder`` all bytes pass unseen.

    Whatever it cannot record becomes a gap in the ledger, and never interrupts the forwarding.
    """

    def __init__(
        self,
        recorder: TrafficRecorder | None,
        on_login: Callable[[LoggedIn], object],
        on_event: Callable[[Any], object] | None = None,
    ) -> None:
        """``on_login`` is called when the client has logged in, ``on_event`` with every event (see ``amqp_events``)."""
        self._recorder, self._on_login, self._on_event = recorder, on_login, on_event
        self.client: ConnectionRecorder | None = None  # once its name is known
        self.opaque = "" if recorder is not None else "not looked at"  # what it is, if it is not AMQP 0-9-1
        self.undecoded: list[str] = []  # why frames could not be decoded
        self.ended = False
        self.protocol = ProtocolState()
        self.heartbeats = HeartbeatWatch()
        self._splitters = {client: FrameSplitter(client=client) for client in (True, False)}
        self._closed: ConnectionClosed | None = None

    def named(
        self, name: str, event: LoggedIn, concurrency: int | None = None, pid: int | None = None
    ) -> None:
        """Record the connection under this name from now on; it runs ``concurrency`` tasks in parallel."""
        if self._recorder is not None:
            try:
                self.client = ConnectionRecorder(self._recorder, name, event.parallel, concurrency, pid)
            except Exception as error:
                self._report_failure(error)

    def observe(self, data: bytes, client: bool) -> None:
        """Record what the next bytes from the ``client``, or from the broker, mean."""
        try:
            self._record(self._frames(data, client), client)
        except Exception as error:
            self._report_failure(error)

    def observe_until_ack(self, data: bytes, client: bool) -> bytes | None:
        """Do the same up to the first basic.ack, and return the bytes before it; None if there is none."""
        before = self._splitters[client].pending
        try:
            frames = self._frames(data, client)
            at = next((n for n, one in enumerate(frames) if one[0] == METHOD and one[2][:4] == ACK), None)
            self._record(frames[:at], client)
        except Exception as error:
            self._report_failure(error)
            return None
        if at is None:
            return None
        return data[: max(0, sum(len(payload) + FRAME_OVERHEAD for _, _, payload in frames[:at]) - before)]

    def between_frames(self) -> bool:
        """Return True if the client has sent its last frame completely."""
        return self._splitters[True].pending == 0

    def disconnected(self, by: str) -> None:
        """Record that the "client" or the "broker" has ended the connection."""
        if self._closed is not None:
            kind = Kind.STOPPED if self._closed.by == "client" else Kind.DISCONNECTED
            self.end(by, kind, self._closed.text or None)
        elif by == "client":
            self.end(by, Kind.CRASHED, "its connection dropped without warning")
        elif not self.ended and (reason := self.heartbeats.explain_close(time.monotonic())):
            self._record_missed_heartbeats(reason)
            self.end(by, Kind.DISCONNECTED, "it missed too many heartbeats")
        else:
            self.end(by, Kind.DISCONNECTED, "the broker dropped the connection")

    def _record_missed_heartbeats(self, reason: str) -> None:
        """Record the closure, except for a connection that has been idle since an earlier experiment."""
        if (client := self.client) is None:
            return
        if client.held or self.heartbeats.silence(time.monotonic()) <= client.recorder.ledger.now():
            client.recorder.record_closure(client, "connection", 0, reason)

    def end(self, by: str, kind: Kind, reason: str | None) -> None:
        """Record the end of the connection, once; the ledger gets it as this kind of event."""
        if not self.ended:
            self.ended = True
            try:
                self._notify(Disconnected(by))
                if self.client is not None:
                    self.client.disconnected(kind, reason)
            except Exception as error:
                self._report_failure(error)

    def record_action(self, action: Action) -> None:
        """Record that the lab is interfering with this connection."""
        if self.client is not None:
            self.client.recorder.ledger.record_action(action, self.client.name)

    def report_if_opaque(self) -> None:
        """Record a gap in the current ledger if this connection's bytes pass unseen."""
        if self.opaque:
            self._report_gap(f"it only understands AMQP 0-9-1, not {self.opaque}")

    def _report_gap(self, reason: str) -> None:
        if self._recorder is not None:
            self._recorder.record_gap(self._name, reason)

    def _report_failure(self, error: Exception) -> None:
        if self._recorder is not None:
            self._recorder.record_failure(self._name, error)

    @property
    def _name(self) -> str:
        return "a connection" if self.client is None else self.client.name

    def _frames(self, data: bytes, client: bool) -> list[Frame]:
        try:
            return self._splitters[client].feed(data)
        except NotAmqpError as error:
            self.opaque = str(error)
            self.report_if_opaque()
            return []

    def _record(self, frames: list[Frame], client: bool) -> None:
        for event in self.protocol.feed(frames, client=client):
            try:
                self._notify(event)
                if self.ended:
                    return
                if type(event) is ConnectionBlocked:
                    self.heartbeats.set_blocked(event.blocked, time.monotonic())
                if (handler := HANDLERS.get(type(event))) is None:
                    self._record_here(event)
                elif self.client is None:
                    self._report_gap("it did not see the client log in")
                else:
                    handler(self.client, event)
            except Exception as error:
                self._report_failure(error)

    def _record_here(self, event: Any) -> None:
        """Take an event that is not about a queue or a message."""
        if isinstance(event, LoggedIn):
            self._on_login(event)
        elif isinstance(event, HeartbeatAgreed):
            self.heartbeats.timeout = event.heartbeat
        elif isinstance(event, ConnectionClosed):
            if event.by == "broker" and self._closed is None and self.client is not None:
                self.client.recorder.record_closure(self.client, "connection", event.code, event.text)
            self._closed = self._closed or event
        elif isinstance(event, Undecoded) and self._recorder is not None:
            self._recorder.undecoded += 1
            self.undecoded = [*self.undecoded, event.reason][:MOST_UNDECODED]
            if event.missed:
                self._report_gap(f"a frame could not be decoded: {event.reason}")

    def _notify(self, event: Any) -> None:
        if self._on_event is not None:
            self._on_event(event)
