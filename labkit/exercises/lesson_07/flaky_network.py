"""Put a network that fails on cue between a learner's producer and the tap of a check."""

import re
from asyncio import TimerHandle
from enum import Enum, auto

from labkit.tap import Tap
from labkit.tap.proxied_connection import ProxiedConnection
from labkit.tap.tcp_proxy import TcpProxy

PROTOCOL_HEADER = b"AMQP\x00\x00\x09\x01"  # the first bytes of every connection
# A method frame's type, channel and size, followed by the numbers of basic.publish, or of a close
PUBLISH_FRAME = re.compile(rb"\x01.{6}\x00\x3c\x00\x28", re.DOTALL)
CLOSE_FRAME = re.compile(rb"\x01.{6}(\x00\x0a\x00\x32|\x00\x14\x00\x28)", re.DOTALL)
MAX_STALL = 6.0  # seconds of silence, after which the connection breaks


class Fault(Enum):
    """What goes wrong with one attempt to publish."""

    NO_CONNECTION = auto()  # the connection breaks before it has opened
    LOST_MESSAGE = auto()  # the connection breaks, and the message never arrives
    LOST_CONFIRM = auto()  # the message arrives, and the connection breaks before the confirm does
    STALL = (
        auto()
    )  # the message never arrives, and the connection stays open until the producer gives up on it


class FlakyNetwork(TcpProxy):
    """A proxy in front of ``tap``, which therefore only sees what really reaches RabbitMQ.

    Attributes:
        parameters: The connection parameters for the producer.
        traffic: The bytes that have reached the proxy since the last ``plan``, whether or not it forwarded them.
    """

    def __init__(self, tap: Tap) -> None:
        self._tap = tap
        self._fault: Fault | None = None
        self._repeats = False
        self._stalled: list[ProxiedConnection] = []
        self._stall_timer: TimerHandle | None = None
        self.traffic = bytearray()
        super().__init__(tap.parameters, on_bytes=self._inspect)
        self.parameters = self.parameters_to(tap.parameters)

    def plan(self, fault: Fault | None, *, repeat: bool = False) -> None:
        """Inject this fault into the next attempt or, with ``repeat``, into every attempt."""

        def replace_plan() -> None:
            self._fault = fault
            self._repeats = repeat
            self.traffic.clear()
            # A producer that keeps its connection open has to open a new one before that can fail.
            if fault is Fault.NO_CONNECTION:
                self._cut()

        self.call(replace_plan)

    def _inspect(self, data: bytes) -> None:
        """Inject the next fault if these bytes are its cue. They haven't been forwarded yet."""
        self.traffic += data
        is_new_connection = data.startswith(PROTOCOL_HEADER)
        is_publish = PUBLISH_FRAME.search(data) is not None
        # Otherwise, pika would wait another ten seconds for RabbitMQ to answer the close.
        if CLOSE_FRAME.search(data):
            self._end_stall()
        fault = self._fault
        is_cue = is_new_connection if fault is Fault.NO_CONNECTION else is_publish
        if fault is None or not is_cue:
            return
        if not self._repeats:
            self._fault = None
        self._inject(fault)

    def _inject(self, fault: Fault) -> None:
        if fault is Fault.LOST_CONFIRM:
            self._tap.swallow_confirm()
            return
        for connection in self.open_connections:
            for forwarder in connection.forwarders.values():
                forwarder.set_silent(True)
        if fault is Fault.STALL:
            self._cancel_stall_timer()
            self._stalled = list(self.open_connections)
            self._stall_timer = self._loop.call_later(MAX_STALL, self._end_stall)
        else:
            self._cut()

    def _cancel_stall_timer(self) -> None:
        if self._stall_timer is not None:
            self._stall_timer.cancel()

    def _end_stall(self) -> None:
        for connection in self._stalled:
            connection.cut()
        self._stalled = []

    def _cut(self) -> None:
        for connection in list(self.open_connections):
            connection.cut()
