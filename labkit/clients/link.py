"""Keep a worker or a producer connected to the broker.

Nothing in here blocks: all work is done in callbacks and timers of pika's event loop, so that heartbeats are always
answered. Each connection has a loop of its own. https://www.rabbitmq.com/docs/connections
"""

import socket
import threading
from collections import deque
from collections.abc import Callable

import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.channel import Channel
from pika.exceptions import AMQPError

from labkit.base.log import ignoring, logger
from labkit.base.open_files import raise_file_limit
from labkit.brokers.connection import check_parameters, every_node, explain, quiet_pika
from labkit.brokers.connection_errors import translating_early_reset
from labkit.clients.event_loop import EventLoop, LoopConnection
from labkit.errors import LabError, WaitTimeoutError

MIN_RECONNECT_DELAY = 0.2  # seconds between attempts, which double
MAX_RECONNECT_DELAY = 2.0
SEND_POLL_INTERVAL = 0.001  # seconds between two checks that everything was sent
SILENCE_TIMEOUT = 2.0  # seconds without a byte after which a closing client no longer waits for the broker

Callback = Callable[[], None]


class Link:
    """A client's connection and channel, which are replaced whenever they are lost.

    Any thread may call ``cut``, ``call_in_loop`` and ``cancel_backoff``. The other methods and all callbacks belong to
    the thread that has called ``connect``.

    Args:
        parameters: Where to connect. In a cluster, each attempt goes to the next node.
        is_leaving: Returns True once the client needs no further connection.
        on_channel: Called with the open channel of each connection.
        on_disconnect: Called between two connections with the last one's error. Returns whether to reconnect.
        on_closed: Called when the connection has closed. It must call ``stop_loop``, then or later.
        before_close: Called by ``close`` with a function to call when the client is ready.

    Attributes:
        nodes: The parameters of each node, starting with the one in use.
        channel: The open channel, or None.
        close_reason: The error that is ending this connection, or None.
        is_closed: Whether this connection has closed. Its loop may still be running.
    """

    def __init__(
        self,
        parameters: pika.connection.Parameters,
        *,
        is_leaving: Callable[[], bool],
        on_channel: Callable[[Channel], None],
        on_disconnect: Callable[[LabError], bool],
        on_closed: Callback | None = None,
        before_close: Callable[[Callback], None] = lambda close: close(),
    ) -> None:
        check_parameters(parameters)
        quiet_pika()
        raise_file_limit()
        self.nodes = deque(every_node(parameters))
        self.loop: EventLoop | None = None
        self.socket: socket.socket | None = None
        self.channel: Channel | None = None
        self.close_reason: BaseException | None = None
        self.is_closed = False
        self._is_leaving = is_leaving
        self._on_channel = on_channel
        self._on_disconnect = on_disconnect
        self._on_closed = on_closed or self.stop_loop
        self._before_close = before_close
        self._connection: LoopConnection | None = None
        self._close_is_pending = False
        self._backoff = MIN_RECONNECT_DELAY
        self._backoff_cancelled = threading.Event()

    # --- connecting --------------------------------------------------------------------------

    def connect(self) -> None:
        """Serve one connection after another, and return when the client leaves or gives up."""
        while not self._is_leaving():
            reason = self._serve_connection()
            if reason is None:
                return
            if isinstance(reason, LabError):
                error = reason
            else:
                error = explain(reason, self.nodes[0])
                error.__cause__ = reason
            if not self._on_disconnect(error):
                return
            self.nodes.rotate(-1)
            if not self._is_leaving():
                self._backoff_cancelled.wait(self._backoff)
            self._backoff = min(self._backoff * 2, MAX_RECONNECT_DELAY)

    def reset_backoff(self) -> None:
        """Go back to the shortest delay between attempts, because this connection works."""
        self._backoff = MIN_RECONNECT_DELAY

    def cancel_backoff(self) -> None:
        """Stop waiting for the next attempt, because the client is leaving."""
        self._backoff_cancelled.set()

    def _serve_connection(self) -> BaseException | None:
        """Connect, and serve the connection until it ends. Return what ended it, or None if the client did."""
        self.close_reason = None
        self.is_closed = False
        self._close_is_pending = False
        self.loop = EventLoop()
        try:
            self._connection = LoopConnection(
                self.nodes[0],
                on_open_callback=self._connection_opened,
                on_open_error_callback=self._connection_closed,
                on_close_callback=self._connection_closed,
                custom_ioloop=self.loop,
            )
            with translating_early_reset():
                self.loop.start()
        except (AMQPError, AMQPConnectorException, OSError, UnicodeError) as error:
            self.close_reason = self.close_reason or error  # raised in a callback of ours
        finally:
            if not self.is_closed:
                # After an exception pika's own socket stays open, and the broker would keep delivering to it.
                self.cut()
            self._connection = None
            self.channel = None
            if (open_socket := self.socket) is not None:
                self.socket = None
                open_socket.close()
            self.loop.close()
        return self.close_reason

    def _connection_opened(self, connection: pika.connection.Connection) -> None:
        if self.loop is not None:
            self.socket = self.loop.duplicate_socket()
        if self._is_leaving():
            self.close()
        else:
            connection.channel(on_open_callback=self._channel_opened)

    def _channel_opened(self, channel: Channel) -> None:
        self.channel = channel
        channel.add_on_close_callback(self._channel_closed)
        self._on_channel(channel)

    # --- closing -----------------------------------------------------------------------------

    def close(self, reason: BaseException | None = None) -> None:
        """Close the connection cleanly. With a ``reason``, it counts as lost, and the client may reconnect."""
        if reason is not None:
            self.close_reason = reason
        self._before_close(self._send_close)
        if self._connection is not None and self._connection.is_open and not self._close_is_pending:
            # The client is waiting for a reply that may never come.
            self._close_is_pending = True
            self._cut_when_silent(self._connection)

    def cut(self) -> bool:
        """Drop the TCP connection, as a dying process would. Return False if there was none."""
        if (open_socket := self.socket) is None:
            return False
        with ignoring(OSError):  # the other side was faster
            open_socket.shutdown(socket.SHUT_RDWR)
            return True
        return False

    def _send_close(self) -> None:
        connection = self._connection
        if connection is not None and not connection.is_closing and not connection.is_closed:
            connection.close()
            self._cut_when_silent(connection)

    def _cut_when_silent(self, connection: LoopConnection) -> None:
        """Drop the connection once nothing has come in for a while."""
        received = connection.bytes_received

        def check() -> None:
            if self.is_closed:  # the loop may still run, for a task that is not done
                return
            if connection.bytes_received > received:
                self._cut_when_silent(connection)
            elif not self.cut():
                self.stop_loop()

        self.call_later(check, SILENCE_TIMEOUT)

    def _channel_closed(self, _: Channel, reason: Exception) -> None:
        self._lose_channel(reason)
        self.close()

    def _connection_closed(self, _: pika.connection.Connection, reason: BaseException) -> None:
        self._lose_channel(reason)
        self.is_closed = True
        self._on_closed()

    def _lose_channel(self, reason: BaseException) -> None:
        self.channel = None
        if self.close_reason is None and not self._is_leaving():
            self.close_reason = reason

    # --- the event loop ----------------------------------------------------------------------

    def stop_loop(self) -> None:
        """Stop serving this connection."""
        if self.loop is not None:
            self.loop.stop()

    def call_in_loop(self, callback: Callback) -> None:
        """Schedule a call from any thread. Between two connections, this does nothing."""
        if (loop := self.loop) is not None:
            loop.add_callback_threadsafe(callback)

    def call_later(self, callback: Callback, seconds: float = 0.0) -> None:
        """Schedule a call in ``seconds``. The loop serves the connection first."""
        if self.loop is not None:
            self.loop.call_later(seconds, callback)

    def call_when_sent(self, callback: Callback, poll: float = 0.0) -> None:
        """Make a call as soon as everything has been sent."""
        if self.is_closed or not self.has_unsent_data:
            callback()
        else:
            self.call_later(lambda: self.call_when_sent(callback, SEND_POLL_INTERVAL), poll)

    def send_unbuffered(self) -> None:
        """Send each frame of this connection immediately, instead of in the loop's next turn."""
        if self._connection is not None and self.socket is not None:
            self._connection.send_unbuffered(self.socket)

    @property
    def has_unsent_data(self) -> bool:
        """Whether anything is waiting to be sent."""
        return self.loop is not None and self.loop.unsent

    @property
    def bytes_written(self) -> int:
        """The number of bytes written to this connection, whether or not they have been sent."""
        return 0 if self._connection is None else self._connection.bytes_sent


def unexpected_failure(name: str, cause: Exception) -> LabError:
    """Log a bug of ours or of pika's, which would vanish with a client's thread, and return it as an error."""
    logger.error("%s failed", name, exc_info=cause)
    error = LabError(f"{name} failed: {type(cause).__name__}: {cause}.")
    error.__cause__ = cause
    return error


def wait_for_exit(client: threading.Thread, timeout: float | None) -> None:
    """Wait for a client that is leaving, unless ``timeout`` is None. Raise WaitTimeoutError if it is still busy."""
    if timeout is None or not client.is_alive() or client is threading.current_thread():
        return
    client.join(timeout)
    if client.is_alive():
        raise WaitTimeoutError(
            f"{client.name} is still busy after {timeout:g} s.",
            do="It will disconnect once its task is done. Call stop() again to keep waiting.",
            limit=timeout,
        )
