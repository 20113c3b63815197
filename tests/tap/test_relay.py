"""The TCP proxy between a client and the broker."""

import asyncio
import contextlib
import socket
import ssl
import threading

import pika
import pytest
import trustme
from pika import spec
from support.tap.amqp_talk import hello, method
from support.waiting import PATIENCE, until

from labkit.brokers.greeting import first_bytes
from labkit.ledger import Ledger
from labkit.tap import Tap, TcpProxy, tcp_proxy
from labkit.tap.amqp_frames import MethodRewriter

GREETING = b"\x01 stands for a broker's first frame"


@pytest.fixture
def authority():
    return trustme.CA()


@pytest.fixture
def tls_port(authority):
    """A port of localhost where a server with a certificate for localhost sends a greeting over TLS."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("localhost").configure_cert(context)
    listener = socket.create_server(("127.0.0.1", 0))

    def serve():
        while True:
            try:
                plain, _ = listener.accept()
            except OSError:  # closed: the test is over
                return
            try:
                with context.wrap_socket(plain, server_side=True) as greeted:
                    greeted.recv(8)
                    greeted.sendall(GREETING)
            except ssl.SSLError:  # the client refused the certificate
                plain.close()

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    yield listener.getsockname()[1]
    with contextlib.suppress(OSError):  # Linux needs this to wake the thread; other systems refuse it
        listener.shutdown(socket.SHUT_RDWR)
    listener.close()
    thread.join(PATIENCE)


def test_tls_through_the_proxy_checks_the_brokers_host_name(authority, tls_port):
    context = ssl.create_default_context()
    authority.configure_trust(context)
    parameters = pika.ConnectionParameters("localhost", tls_port, ssl_options=pika.SSLOptions(context))
    with TcpProxy(parameters, 0.0) as proxy:
        assert first_bytes(proxy.parameters_to(parameters), timeout=PATIENCE) == GREETING
        assert parameters.ssl_options.server_hostname is None


def test_with_a_certificate_clients_use_tls_and_the_listener_gets_encrypted_bytes(broker, authority):
    secret = b"the body of a message"
    recorded = {False: [], True: []}
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.create_default_context()
    authority.issue_cert("rabbit.shop").configure_cert(server)
    authority.configure_trust(client)
    for tls in (False, True):
        ledger = Ledger()
        with Tap(
            broker.parameters("tap"),
            ledger,
            certificate=server if tls else None,
            on_bytes=recorded[tls].append,
        ) as tap:
            parameters = tap.parameters_to(broker.parameters("shop"))
            parameters.ssl_options = pika.SSLOptions(client, "rabbit.shop") if tls else None
            with pika.BlockingConnection(parameters) as connection:
                queue = connection.channel().queue_declare("", exclusive=True).method.queue
                connection.channel().basic_publish("", queue, secret)
    assert secret in b"".join(recorded[False])
    assert recorded[True]
    assert secret not in b"".join(recorded[True])


@pytest.mark.parametrize("size", [1, 7, 1000])
def test_the_virtual_host_is_changed_however_the_bytes_are_split(size):
    opened = method(spec.Connection.Open("/"), 0)
    rest = method(spec.Channel.Open()) + b"half a fra"
    rewriter = MethodRewriter(
        spec.Connection.Open, lambda asked: setattr(asked, "virtual_host", "lab-01"), client=True
    )
    sent, out = hello() + opened + rest, b""
    for at in range(0, len(sent), size):
        part = sent[at : at + size]
        out += part if rewriter.done else rewriter.feed(part)
    assert out == hello() + method(spec.Connection.Open("lab-01"), 0) + rest


def test_another_protocol_passes_unchanged_where_a_method_would_be_changed():
    rewriter = MethodRewriter(spec.Connection.Open, lambda _: None, client=True)
    assert rewriter.feed(b"\x16\x03\x01 is how TLS begins") == b"\x16\x03\x01 is how TLS begins"
    assert rewriter.done


def test_calls_are_answered_while_the_proxy_closes(broker):
    """Otherwise the load sampler, which calls at any time, would wait for an answer that never arrives."""
    answers = []
    for _ in range(200):
        proxy = TcpProxy(broker.parameters("test"))
        asking = threading.Thread(
            target=lambda proxy=proxy: [
                answers.append(proxy.call(lambda: 1, timeout=PATIENCE)) for _ in range(30)
            ]
        )
        asking.start()
        proxy.close()
        asking.join()
    assert len(answers) == 200 * 30


@pytest.fixture
def server():
    """A listening socket in place of the broker."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE)
        yield listener


def proxy_to(server, *arguments, **options):
    return TcpProxy(pika.ConnectionParameters(*server.getsockname()), *arguments, **options)


def connect(proxy):
    return socket.create_connection(("127.0.0.1", proxy.port), PATIENCE)


def test_the_proxy_does_not_use_the_default_event_loop(server, monkeypatch):
    """On Windows that is the proactor, which logs an error for each connection that is reset."""
    monkeypatch.setattr(asyncio, "new_event_loop", asyncio.BaseEventLoop)
    with proxy_to(server) as proxy:
        assert isinstance(proxy.call(asyncio.get_running_loop), asyncio.SelectorEventLoop)


@pytest.mark.parametrize(("tls", "sockets"), [(False, 2), (True, 4)])
def test_a_client_beyond_the_socket_limit_is_refused_and_reported(
    server, authority, monkeypatch, tls, sockets
):
    monkeypatch.setattr(tcp_proxy, "MAX_SOCKETS", sockets)
    certificate = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("localhost").configure_cert(certificate)
    trusting = ssl.create_default_context()
    authority.configure_trust(trusting)

    def open_client():
        client = connect(proxy)
        return trusting.wrap_socket(client, server_hostname="localhost") if tls else client

    with (
        pytest.warns(RuntimeWarning, match="refused"),
        proxy_to(server, certificate=certificate if tls else None) as proxy,
    ):
        with open_client() as first, server.accept()[0] as accepted, connect(proxy) as second:
            assert second.recv(1) == b""
            accepted.sendall(b"x")
            assert first.recv(1) == b"x"
        assert proxy.problems == ["a connection was refused because this system allows only 1 at a time"]
        until(lambda: not (proxy.open_connections or proxy._tls_connections), "the first connection to close")
        with open_client() as third, server.accept()[0] as accepted:
            accepted.sendall(b"x")
            assert third.recv(1) == b"x"
