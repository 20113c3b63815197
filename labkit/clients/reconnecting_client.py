"""A client of the broker in a thread of its own, which connects again when its connection breaks.

Nothing in here blocks: all work is done in callbacks and timers of pika's event loop, so that heartbeats are always
answered. Each connection has a loop of its own.
"""

from __future__ import annotations

import socket
import threading
from collections import deque
from collections.abc import Callable

import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.channel import Channel
from pika.exceptions import AMQPError

from labkit.base.log import ignoring, logger
from labkit.brokers.connection import check_parameters, every_node, explain, quiet_pika
from labkit.clients.event_loop import EventLoop, LoopConnection
from labkit.errors import LabError, WaitTimeoutError

MIN_RECONNECT_DELAY, MAX_RECONNECT_DELAY = 0.2, 2.0  # seconds between attempts, which double
SEND_POLL_INTERVAL = 0.001  # seconds between two checks that everything was sent
SILENCE_TIMEOUT = 2.0  # seconds without a byte after which a closing client no longer waits for the broker


class ReconnectingClient(threading.Thread):
    """What Worker and Producer have in common: a connection, and another one when it is lost.

    ``parameters``  where to connect; in a cluster, the next attempt goes to the next node
    ``reconnect``   True: connect again after a lost connection

    ``error`` says why it is not connected, or why it gave up; ``connections`` counts its connections so far.
    https://www.rabbitmq.com/docs/connections
    """

    def __init__(self, parameters: pika.connection.Parameters, *, name: str, reconnect: bool) -> None:
        check_parameters(parameters)
        super().__init__(name=name, daemon=True)
        quiet_pika()
        self.reconnect = reconnect
        self.error: LabError | None = None
        self.connections = 0
        self._nodes = deque(every_node(parameters))  # the first is the one that it talks to
        self._stopping = False
        self._unexpected_error: Exception | None = None  # what ended its thread
        self._loop: EventLoop | None = None
        self._connection: LoopConnection | None = None
        self._channel: Channel | None = None
        self._socket: socket.socket | None = None
        self._close_reason: BaseException | None = None  # the error that ends this connection
        self._is_closed = False  # the broker or a fault has closed the connection
        self._reconnect_now = threading.Event()  # set: do not wait before the next attempt

    # --- controls, for any thread ---------------------------------------------------------------

    @property
    def leaving(self) -> bool:
        """Whether the client has been asked to stop."""
        return self._stopping

    def stop(self, timeout: float | None = 10) -> None:
        """Ask the client to finish what it is doing and disconnect.

        Args:
            timeout: How long to wait, in seconds. Pass None to return immediately.

        Raises:
            WaitTimeoutError: The client is still busy. It will disconnect once it is done.
        """
        self._stopping = True
        self._reconnect_now.set()
        self._call_in_loop(self._apply_controls)
        if timeout is None or not self.is_alive() or self is threading.current_thread():
            return
        self.join(timeout)
        if self.is_alive():
            raise WaitTimeoutError(
                f"{self.name} is still busy after {timeout:g} s.",
                do="It will disconnect once its task is done. Call stop() again to keep waiting.",
                limit=timeout,
            )

    def cut(self) -> bool:
        """Drop the client's TCP connection, as a dying process would. The client notices and reconnects.

        Returns:
            False if the client wasn't connected.
        """
        if (broken := self._socket) is None:
            return False
        with ignoring(OSError):  # the other side was faster
            broken.shutdown(socket.SHUT_RDWR)
            return True
        return False

    # --- what Worker and Producer implement ----------------------------------------------------

    def _use_channel(self, channel: Channel) -> None:
        """Called in the loop when a connection and its ``channel`` are open."""
        raise NotImplementedError

    def _apply_controls(self) -> None:
        """Called in the loop when another thread has changed what the client has to do."""
        raise NotImplementedError

    def _connection_lost(self) -> None:
        """Called in the loop when the connection is lost; it has to call ``_stop_loop()``, now or later."""
        self._stop_loop()

    def _handle_disconnect(self, error: LabError) -> bool:
        """Called between two connections with the ``error`` of the last; return False if a new one cannot help."""
        return True

    def _before_thread_ends(self) -> None:
        """Called when the thread is about to end."""

    # --- the thread --------------------------------------------------------------------------

    def run(self) -> None:
        """Connect, and keep working until stopped. This is the thread's main function, so call ``start`` instead."""
        try:
            self._connect_until_stopped()
        except Exception as error:  # a bug of ours, or of pika's, which would vanish with the thread
            self.error = LabError(f"{self.name} failed: {type(error).__name__}: {error}.")
            self.error.__cause__ = self._unexpected_error = error
            logger.exception("%s failed", self.name)
        finally:
            self._before_thread_ends()

    def _connect_until_stopped(self) -> None:
        delay = MIN_RECONNECT_DELAY
        while not self.leaving:
            before = self.connections
            reason = self._serve_connection()
            if reason is None:
                return
            if isinstance(reason, LabError):
                self.error = reason
            else:
                self.error = explain(reason, self._nodes[0])
                self.error.__cause__ = reason
            if not self._handle_disconnect(self.error) or not self.reconnect:
                return
            self._nodes.rotate(-1)
            delay = MIN_RECONNECT_DELAY if self.connections > before else delay
            if not self.leaving:
                self._reconnect_now.wait(delay)
            delay = min(delay * 2, MAX_RECONNECT_DELAY)

    def _serve_connection(self) -> BaseException | None:
        """Connect, and serve the connection until it ends; return what ended it, None if the client did."""
        self._close_reason, self._is_closed = None, False
        self._loop = loop = EventLoop()
        try:
            self._connection = LoopConnection(
                self._nodes[0],
                on_open_callback=self._connection_opened,
                on_open_error_callback=self._connection_closed,
                on_close_callback=self._connection_closed,
                custom_ioloop=loop,
            )
            loop.start()
        except (AMQPError, AMQPConnectorException, OSError, UnicodeError) as error:
            self._close_reason = self._close_reason or error  # raised in a callback of ours
        except AssertionError:  # pika before 1.5 raises it if an attempt to connect is cancelled
            if not self.leaving:
                raise
        finally:
            if not self._is_closed:
                # After an exception pika's own socket stays open, and the broker would keep delivering to it.
                ReconnectingClient.cut(self)
            self._connection = self._channel = None
            if (open_socket := self._socket) is not None:
                self._socket = None
                open_socket.close()
            loop.close()
        return self._close_reason

    def _connection_opened(self, connection: pika.connection.Connection) -> None:
        if self._loop is not None:
            self._socket = self._loop.socket()
        if self.leaving:
            self._close_connection()
        else:
            connection.channel(on_open_callback=self._channel_opened)

    def _send_unbuffered(self) -> None:
        if self._connection is not None and self._socket is not None:
            self._connection.send_unbuffered(self._socket)

    def _channel_opened(self, channel: Channel) -> None:
        self._channel = channel
        channel.add_on_close_callback(self._channel_closed)
        self._use_channel(channel)

    def _mark_connected(self) -> None:
        """Count this connection as successful; the client calls this when it can start to work."""
        self.connections += 1
        self.error = None

    def _channel_closed(self, _: Channel, reason: Exception) -> None:
        self._channel = None
        if self._close_reason is None and not self._closing_on_purpose:
            self._close_because(reason)

    def _connection_closed(self, _: pika.connection.Connection, reason: BaseException) -> None:
        if self._close_reason is None and not self._closing_on_purpose:
            self._close_reason = reason
        self._channel, self._is_closed = None, True
        self._connection_lost()

    def _close_because(self, reason: BaseException) -> None:
        self._close_reason = reason
        self._close_connection()

    def _close_connection(self) -> None:
        """Close the connection, and read what the broker sends until it has confirmed that."""
        connection, loop = self._connection, self._loop
        if connection is None or loop is None or connection.is_closing or connection.is_closed:
            return
        connection.close()
        self._cut_when_silent(self._bytes_received())

    def _cut_when_silent(self, received: int) -> None:
        """Break the connection once nothing has come in for a while; ``received`` is the number of bytes so far."""

        def check() -> None:
            if self._is_closed:  # the loop may still run, for a task that is not done
                return
            if (now := self._bytes_received()) > received:
                self._cut_when_silent(now)
            elif not self.cut():
                self._stop_loop()

        self._call_later(check, SILENCE_TIMEOUT)

    @property
    def _closing_on_purpose(self) -> bool:
        """True if the client itself ended the connection, and not an error."""
        return self.leaving and self._close_reason is None

    def _stop_loop(self) -> None:
        if self._loop is not None:
            self._loop.stop()

    def _call_in_loop(self, callback: Callable[[], None]) -> None:
        """Have the loop call this, from any thread; does nothing between two connections."""
        if (loop := self._loop) is not None:
            loop.add_callback_threadsafe(callback)

    def _call_later(self, callback: Callable[[], None], seconds: float = 0.0) -> None:
        """Have the loop call this in ``seconds``, after it has served the connection."""
        if self._loop is not None:
            self._loop.call_later(seconds, callback)

    def _call_when_sent(self, then: Callable[[], None], poll: float = 0.0) -> None:
        """Call this in the loop as soon as everything is sent."""
        if self._is_closed or not self._anything_unsent:
            then()
        else:
            self._call_later(lambda: self._call_when_sent(then, SEND_POLL_INTERVAL), poll)

    def _bytes_received(self) -> int:
        return 0 if self._connection is None else self._connection.bytes_received

    @property
    def _anything_unsent(self) -> bool:
        return self._loop is not None and self._loop.unsent
