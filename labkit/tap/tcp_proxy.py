"""Listen on loopback, in a thread, and forward every connection to the broker."""

import asyncio
import copy
import ssl
import threading
import warnings
from collections.abc import Callable, Mapping
from concurrent.futures import Future, wait
from functools import partial
from typing import Any

import pika

from labkit.base import checks
from labkit.base.log import ignoring, logger
from labkit.base.ports import LOOPBACK
from labkit.brokers.connection import NodeParameters, check_parameters, every_node
from labkit.errors import BrokerDownError, PortTakenError, UsageError, WaitTimeoutError
from labkit.tap.proxied_connection import ProxiedConnection
from labkit.tap.proxy_loop import MAX_SOCKETS, ProxyLoop

START_TIMEOUT = 5.0  # seconds that the thread may take to listen, and to end
MAX_DELAY = 10.0  # seconds


class _Refusal(asyncio.Protocol):
    """Closes a connection as soon as it has been accepted."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        transport.close()


@checks.known_settings(ProxiedConnection)
class TcpProxy:
    """A proxy that forwards TCP connections to a broker, optionally with added latency.

    Use it as a context manager, or call ``close()``.

    Args:
        parameters: The connection parameters for the broker.
        delay: The latency to add in each direction, from 0 to 10 seconds.
        port: The port to listen on, on the loopback interface. The default, 0, picks any free port.
        certificate: A server-side TLS context. Clients must then use TLS, as they would with a load balancer in front
            of the broker.
        on_bytes: Called in the proxy's thread with every chunk of bytes that passes between a client and the proxy,
            exactly as an eavesdropper would see it. If it raises an exception, the connection continues, and the error
            is reported as a ``RuntimeWarning`` and in ``problems``.
        vhosts: A mapping from the virtual host that a client asks for to the one that it gets. It has no effect on a
            client that uses TLS all the way to the broker.
        **options: Passed on to each ``ProxiedConnection``.

    Attributes:
        port: The port that the proxy is listening on.

    Raises:
        PortTakenError: The port is already in use.
        UsageError: An argument is invalid.
    """

    def __init__(
        self,
        parameters: pika.connection.Parameters,
        delay: float = 0.0,
        *,
        port: int = 0,
        certificate: ssl.SSLContext | None = None,
        on_bytes: Callable[[bytes], object] | None = None,
        vhosts: Mapping[str, str] | None = None,
        **options: Any,
    ) -> None:
        if checks.seconds("The delay", delay) > MAX_DELAY:
            raise UsageError(
                f"The delay can't be {delay!r}.",
                do=f"Use a value from 0 to {MAX_DELAY:g} seconds, such as 0.01.",
            )
        self._target = check_parameters(parameters)
        self.port = checks.whole("port", port, 0, 65535)
        self._problems: dict[str, str] = {}  # the first one from each source, such as a callback
        on_bytes = self._guarded("on_bytes", on_bytes)
        options["on_event"] = self._guarded("on_event", options.get("on_event"))
        self._certificate, self._on_bytes = certificate, on_bytes
        # With a certificate the listener gets the bytes before they are decrypted: see ``_accept_encrypted``.
        on_plain_bytes = on_bytes if certificate is None else None
        self._options = {"delay": delay, "vhosts": vhosts, "on_bytes": on_plain_bytes, **options}
        self._tls_connections: set[ProxiedConnection] = set()  # from clients to the server that decrypts
        self.open_connections: set[ProxiedConnection] = set()  # for the thread alone; others use ``call``
        self._listen_error: OSError | None = None
        self._loop = ProxyLoop()
        self._started, self._stop = threading.Event(), asyncio.Event()
        self._loop_lock, self._loop_ended = threading.Lock(), False
        self._thread = threading.Thread(target=self._run, name=type(self).__name__.lower(), daemon=True)
        self._thread.start()
        if not self._started.wait(START_TIMEOUT) or self._listen_error is not None:
            self.close()
            if port and self._listen_error is not None:
                do = "Choose a different port, or stop the program that is using this port."
                raise PortTakenError(
                    f"Port {port} is in use by another program.", do=do
                ) from self._listen_error
            raise BrokerDownError(f"The {self._thread.name} couldn't listen on {LOOPBACK}.")

    @property
    def problems(self) -> list[str]:
        """The first error from each callback, and any refused connections, since the proxy was opened."""
        return list(self._problems.values())

    def _report(self, source: str, problem: str, error: Exception | None = None) -> None:
        """Add a problem to ``problems`` and warn about it, unless this source has already had one."""
        if source not in self._problems:
            self._problems[source] = problem
            logger.warning("%s", problem, exc_info=error)
            # Not here: the warning raises if the user has turned warnings into errors.
            self._loop.call_soon(warnings.warn, problem, RuntimeWarning)

    def _guarded(self, name: str, callback: Callable[..., object] | None) -> Callable[..., None] | None:
        """Wrap a callback so that its errors are reported, and do not break the client's connection."""
        if callback is None:
            return None
        checks.function(name, callback)

        def call(*arguments: object) -> None:
            try:
                callback(*arguments)
            except Exception as error:
                problem = f"the {name}= callback raised {type(error).__name__}: {checks.error_text(error)}"
                self._report(name, problem, error)

        return call

    def parameters_to(self, parameters: pika.ConnectionParameters) -> pika.ConnectionParameters:
        """Return a copy of ``parameters`` that connects through the proxy.

        With TLS, the client still verifies the broker's own certificate.
        """
        found = copy.copy(parameters)
        found.host, found.port = LOOPBACK, self.port
        if isinstance(found, NodeParameters):
            found.others = ()
        if (tls := parameters.ssl_options) is not None:
            found.ssl_options = pika.SSLOptions(tls.context, tls.server_hostname or parameters.host)
        return found

    def call[Result](self, function: Callable[[], Result], timeout: float = START_TIMEOUT) -> Result:
        """Call ``function`` in the proxy's thread, and return its result.

        Raises:
            WaitTimeoutError: The call didn't finish within ``timeout`` seconds.
        """
        future: Future[Result] = Future()

        def run() -> None:
            try:
                future.set_result(function())
            except BaseException as error:  # the caller gets it
                future.set_exception(error)

        in_thread = self._thread is threading.current_thread()
        with self._loop_lock:
            if scheduled := not (self._loop_ended or in_thread):
                self._loop.call_soon_threadsafe(run)
        if not scheduled:
            if not in_thread:
                self._thread.join(timeout)  # it may still be closing connections
            run()
        if not wait([future], timeout).done:
            raise WaitTimeoutError(
                f"The {self._thread.name} didn't respond within {timeout:g} seconds.",
                do="Your computer may be overloaded. Try again.",
                limit=timeout,
            )
        return future.result()

    def close(self) -> None:
        """Stop listening and close all connections. It's safe to call this more than once."""
        with self._loop_lock:
            if not self._loop_ended:
                self._loop.call_soon_threadsafe(self._stop.set)
        self._thread.join(START_TIMEOUT)

    def __enter__(self) -> TcpProxy:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    # --- in the thread -----------------------------------------------------------------------

    def _run(self) -> None:
        try:
            self._loop.run_until_complete(self._serve())
        except OSError as error:  # it cannot listen
            self._listen_error = error
        finally:
            self._started.set()
            with self._loop_lock:
                self._loop_ended = True
            self._loop.run_until_complete(self._loop.shutdown_default_executor())  # and scheduled calls
            self._loop.close()

    async def _serve(self) -> None:
        accept: Callable[[], asyncio.Protocol] = self._accept
        servers = []
        if self._certificate is not None:  # a second server decrypts; the listener gets the encrypted bytes
            decrypting = await self._loop.create_server(accept, LOOPBACK, 0, ssl=self._certificate)
            servers.append(decrypting)
            accept = partial(self._accept_encrypted, decrypting.sockets[0].getsockname()[1])
        servers.append(await self._loop.create_server(partial(self._admit, accept), LOOPBACK, self.port))
        self.port = servers[-1].sockets[0].getsockname()[1]
        self._started.set()
        await self._stop.wait()
        for server in servers:
            server.close()
        for connection in [*self.open_connections, *self._tls_connections]:
            connection.close_with_tap()
        await asyncio.sleep(0)  # the sockets send what was written to them
        tasks = [task for task in asyncio.all_tasks() if task is not asyncio.current_task()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _admit(self, accept: Callable[[], asyncio.Protocol]) -> asyncio.Protocol:
        """Accept a client if the loop has room for its sockets: one too many would stop all connections."""
        # A client needs two sockets, and two more if its traffic goes through the server that decrypts.
        limit = MAX_SOCKETS // (2 if self._certificate is None else 4)
        if max(len(self.open_connections), len(self._tls_connections)) < limit:
            return accept()
        self._report("limit", f"a connection was refused because this system allows only {limit} at a time")
        return _Refusal()

    def _accept(self) -> asyncio.Protocol:
        connection = self._new_connection()
        self.open_connections.add(connection)
        return connection.sides[True]

    def _new_connection(self) -> ProxiedConnection:
        """Return the forwarding for a client that connects."""
        return ProxiedConnection(self._loop, self._connect, self.open_connections.discard, **self._options)

    def _accept_encrypted(self, decrypting_port: int) -> asyncio.Protocol:
        connect = partial(self._loop.create_connection, host=LOOPBACK, port=decrypting_port)
        connection = ProxiedConnection(
            self._loop, connect, self._tls_connections.discard, on_bytes=self._on_bytes
        )
        self._tls_connections.add(connection)
        return connection.sides[True]

    async def _connect(self, protocol: Callable[[], asyncio.Protocol]) -> object:
        """Connect to the first node of the broker that answers."""

        async def connect(node: pika.connection.Parameters) -> object:
            # To decode what passes, the proxy itself has to speak TLS with a broker that wants that.
            decodes = self._options.get("recorder") is not None or self._options.get("ownership") is not None
            tls = node.ssl_options if decodes else None
            options: dict[str, Any] = {}
            if tls is not None:
                options = {"ssl": tls.context, "server_hostname": tls.server_hostname or node.host}
            return await self._loop.create_connection(protocol, node.host, node.port, **options)

        *first, last = every_node(self._target)
        for node in first:
            with ignoring(OSError):
                return await connect(node)
        return await connect(last)
