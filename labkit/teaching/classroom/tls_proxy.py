"""Open a port of this machine to the network with TLS, and forward its connections to the hub or the broker.

A class has one for the hub's page, because JupyterHub's proxy in Python has no TLS, and two for the broker.
"""

import asyncio
import socket
import ssl
import threading
from concurrent.futures import Future
from pathlib import Path
from urllib.parse import urlsplit

import psutil

from labkit.base.ca_file import authority
from labkit.base.log import ignoring
from labkit.brokers.certificates import NAMES, Certificates, fingerprint_of
from labkit.errors import PortTakenError, SetupError
from labkit.teaching.classroom.address import address_families, ip_address, with_port
from labkit.teaching.classroom.own_certificate import OwnCertificate

ALL_INTERFACES = "0.0.0.0"
ALL_IPV6_INTERFACES = "::"
USUAL_PORTS = {"http": 80, "https": 443, "amqp": 5672, "amqps": 5671}
CHUNK = 65536  # bytes that are read at a time


class TlsProxy:
    """A proxy from ``url`` to the server at the URL ``inner``, open until ``close()``.

    ``address`` is the host in ``url`` (default: this machine's IP address). Without the teacher's ``certificate``, it
    uses one that the class's own ``authority`` has signed, which is kept in ``home``. Raises PortTakenError if another
    program uses the port, and SetupError if this machine has no network.
    """

    def __init__(
        self,
        home: Path,
        *,
        port: int,
        inner: str,
        address: str | None = None,
        certificate: OwnCertificate | None = None,
    ) -> None:
        host = address or own_address()
        self.url = f"https://{with_port(host, port)}"
        self.port = port
        self._interfaces = interfaces_for(host)
        generated = _generated_certificates(home, host)
        self.authority = generated.authority
        if certificate:
            self.fingerprint = fingerprint_of(certificate.pem)
            self._tls = certificate.tls
        else:
            self.fingerprint = generated.fingerprint
            self._tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
            self._tls.load_cert_chain(generated.node)
        server = urlsplit(inner)
        self._server = server.hostname, server.port or USUAL_PORTS[server.scheme]
        encrypted = server.scheme in ("https", "amqps")
        self._server_tls = ssl.create_default_context(cafile=authority()) if encrypted else None
        opened: Future[None] = Future()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._serve(opened)), daemon=True)
        self._thread.start()
        try:
            opened.result()
        except OSError as error:
            raise PortTakenError(
                f"Port {port} is already in use.", do="Choose another port with --port."
            ) from error

    async def _serve(self, opened: Future[None]) -> None:
        self._loop, self._ended = asyncio.get_running_loop(), asyncio.Event()
        try:
            server = await asyncio.start_server(self._enter, self._interfaces, self.port, ssl=self._tls)
        except OSError as error:
            opened.set_exception(error)
            return
        opened.set_result(None)
        await self._ended.wait()
        server.close()

    async def _enter(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with ignoring(OSError):  # a client has disconnected, or the hub has ended
            inside, to_inside = await asyncio.open_connection(*self._server, ssl=self._server_tls)
            await asyncio.gather(_forward(reader, to_inside), _forward(inside, writer))
        writer.close()

    def close(self) -> None:
        """Close the port and all connections."""
        self._loop.call_soon_threadsafe(self._ended.set)
        self._thread.join()


def _generated_certificates(home: Path, host: str) -> Certificates:
    """Return the class's own certificates for a host, which are created the first time that it's used."""
    # A host's name could also be that of another file of the class, such as "node" or "work".
    folder = home / host if ip_address(host) else home / "names" / host
    certificates = Certificates(folder, [host, *NAMES])
    try:
        certificates.create()
    except UnicodeError as error:  # IDNA reserves names such as "ab--c"
        raise SetupError(
            f"The lab can't create a certificate for {host} ({error}).", do="Choose another --address."
        ) from error
    return certificates


async def _forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        while part := await reader.read(CHUNK):
            writer.write(part)
            await writer.drain()
    finally:
        writer.close()


def interfaces_for(address: str) -> str:
    """Return where to listen for an address: on every interface, since a forwarded one can arrive on any."""
    if address_families(address) == {socket.AF_INET6}:
        return ALL_IPV6_INTERFACES
    return ALL_INTERFACES


def own_address() -> str:
    """Return this machine's address in its network. Raises SetupError if it has no network."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe, ignoring(OSError):
        probe.connect(("203.0.113.1", 9))  # an address for documentation; a UDP socket sends nothing here
        return str(probe.getsockname()[0])
    stats = psutil.net_if_stats()  # a hotspot or a switch has no route to elsewhere
    for name, addresses in psutil.net_if_addrs().items():
        for each in addresses:
            if stats[name].isup and each.family == socket.AF_INET and not each.address.startswith("127."):
                return str(each.address)
    raise SetupError("This machine isn't connected to a network.", do="Connect it, or omit --lan.")
