"""Connections to the broker, and the error for each reason why there is none."""

import errno
import logging
import socket
from collections.abc import Iterator
from unittest.mock import Mock
from urllib.parse import urlsplit

import pika
import pika.exceptions
import pytest
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from support.base.servers import Server, free_port, saying, server
from support.waiting import FOREVER, until

from labkit import brokers, management
from labkit.brokers import usual_ports
from labkit.brokers.connection import explain, quiet_pika
from labkit.brokers.remote_broker import RemoteBroker
from labkit.clients.link import Link
from labkit.errors import (
    AccessRefusedError,
    BrokerDownError,
    ExchangeMissingError,
    ManagementError,
    NotOurBrokerError,
    PortTakenError,
    QueueMismatchError,
    QueueMissingError,
    UsageError,
    VirtualHostError,
)
from labkit.lab import survival
from labkit.management import Management

HANDSHAKE = 6.0  # seconds for pika
SILENT_HANDSHAKE = 0.5  # the same for a server that never answers


def refused(url, error, handshake=HANDSHAKE):
    """Return the error that ``connect`` raises for ``url``: with a cause and a remedy, without the password."""
    with pytest.raises(error) as caught:
        brokers.connect(RemoteBroker(url).parameters("test", stack_timeout=handshake))
    assert caught.value.do
    assert isinstance(caught.value.__cause__, (pika.exceptions.AMQPError, AMQPConnectorException, OSError))
    assert "geheim" not in str(caught.value)
    return caught.value


def url_of(broker, *, user=None, vhost="%2F"):
    user = user or f"{broker.username}:{broker.password}"
    return f"amqp://{user}@{broker.address()}/{vhost}"


@pytest.fixture
def closed_port():
    return free_port()


def test_the_error_for_a_closed_port_says_that_no_broker_answers(closed_port):
    assert "No broker is listening" in refused(f"amqp://127.0.0.1:{closed_port}/", BrokerDownError).what


def test_an_unknown_host_is_reported(monkeypatch):
    def unknown(*_, **__):  # the look-up would leave this machine
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    assert "can't be resolved" in refused("amqp://rabbit.invalid/", BrokerDownError).what


@pytest.mark.parametrize(
    ("answer", "error", "said"),
    [
        (b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n", PortTakenError, "a web server"),
        (b"220 mail.example ESMTP\r\n", PortTakenError, "another program"),
        (b"\x15\x03\x03\x00\x02\x02\x46", BrokerDownError, "TLS"),  # a fatal alert: protocol version
        (None, BrokerDownError, "isn't responding"),
    ],
    ids=["web", "mail", "TLS", "silent"],
)
def test_what_answers_instead_of_a_broker_is_named(answer, error, said):
    with server(answer) as port:
        assert said in refused(f"amqp://127.0.0.1:{port}/", error, SILENT_HANDSHAKE).what


def test_the_management_port_is_refused_as_an_amqp_port(broker):
    page = urlsplit(broker.management_url)
    refused(f"amqp://guest:guest@{page.hostname}:{page.port}/", PortTakenError, SILENT_HANDSHAKE)


def test_connecting_with_tls_to_a_port_without_it_is_reported(broker):
    assert "TLS" in refused(f"amqps://guest:guest@{broker.address()}/", BrokerDownError).what


def test_a_wrong_user_or_password_is_refused_with_the_users_name(broker):
    assert "'nobody'" in refused(url_of(broker, user="nobody:geheim"), AccessRefusedError).what
    error = refused(url_of(broker, user="guest:geheim"), AccessRefusedError)
    assert "'guest'" in error.what
    assert (error.reply_code, error.address, error.setting) == (403, broker.address(), "LABKIT_AMQP_URL")


def test_a_refused_default_login_is_explained(broker):
    if not broker.password_file:
        pytest.skip("This broker isn't the lab's own, or has no secret password.")
    assert "LABKIT_PRIVATE=0" in refused(url_of(broker, user="guest:guest"), AccessRefusedError).do
    assert "LABKIT_PRIVATE" not in refused(url_of(broker, user="guest:geheim"), AccessRefusedError).do
    with (
        Management(broker.management_url, "guest", "guest") as api,
        pytest.raises(AccessRefusedError) as caught,
    ):
        api.overview()
    assert "secret password" in caught.value.do


def test_an_unknown_virtual_host_is_refused_by_name(broker):
    error = refused(url_of(broker, vhost="nowhere"), VirtualHostError)
    assert "'nowhere'" in error.what
    assert error.reply_code == 530


def test_a_wrong_password_ends_the_wait_for_the_broker(broker):
    with pytest.raises(AccessRefusedError):
        RemoteBroker(url_of(broker, user="guest:geheim")).wait_ready(FOREVER)


def test_a_closed_channel_is_explained(channel, connection, queue):
    with pytest.raises(pika.exceptions.ChannelClosedByBroker) as missing:
        channel.queue_declare(queue, passive=True)
    error = explain(missing.value)
    assert isinstance(error, QueueMissingError)
    assert (error.queue, error.reply_code, error.reply_text) == (queue, 404, missing.value.reply_text)
    again = connection.channel()
    again.queue_declare(queue, durable=True)
    with pytest.raises(pika.exceptions.ChannelClosedByBroker) as mismatch:
        again.queue_declare(queue, durable=False)
    error = explain(mismatch.value)
    assert isinstance(error, QueueMismatchError)
    assert (error.queue, error.reply_code) == (queue, 406)


def test_a_missing_exchange_is_not_reported_as_a_queue(channel):
    with pytest.raises(pika.exceptions.ChannelClosedByBroker) as missing:
        channel.exchange_declare("no such exchange", passive=True)
    error = explain(missing.value)
    assert type(error) is ExchangeMissingError
    assert "exchange" in error.do and error.reply_code == 404


def test_the_repr_of_a_broker_opens_no_socket(monkeypatch):
    def refuse(*_, **__):
        raise AssertionError("a socket was opened")

    monkeypatch.setattr(socket, "socket", refuse)
    monkeypatch.setattr(socket, "create_connection", refuse)
    assert repr(RemoteBroker("amqp://127.0.0.1/,amqp://127.0.0.1:5673/")) == (
        "<remote broker at 127.0.0.1:5672,127.0.0.1:5673>"
    )


@pytest.mark.parametrize("step", [0, 1], ids=["on the usual port", "as many ports above it as AMQP"])
def test_the_management_api_of_a_broker_on_an_unusual_port_is_found(broker, monkeypatch, step):
    """The usual ports are changed to this broker's, because other brokers of this machine may have the real ones."""
    amqp, page = (urlsplit(url).port for url in (broker.amqp_url, broker.management_url))
    monkeypatch.setattr(usual_ports, "AMQP_PORTS", (amqp - step,))
    monkeypatch.setattr(usual_ports, "MANAGEMENT_PORT", page - step)
    monkeypatch.setattr(RemoteBroker, "_check_page", only_at(page, RemoteBroker._check_page))
    found = RemoteBroker(url_of(broker))
    if step:
        found.locate_management()
    assert found.management_url == f"http://127.0.0.1:{page}"


def test_the_metrics_of_a_broker_are_not_taken_for_its_management_api(broker, monkeypatch):
    """They may be at the port where the API is looked for first."""
    amqp, page = (urlsplit(url).port for url in (broker.amqp_url, broker.management_url))
    with Server(saying(404, b'{"error": "Object Not Found", "reason": "Not Found"}')) as metrics:
        monkeypatch.setattr(usual_ports, "AMQP_PORTS", (amqp - urlsplit(metrics.url).port + page,))
        monkeypatch.setattr(usual_ports, "MANAGEMENT_PORT", page)
        found = RemoteBroker(url_of(broker))
        found.locate_management()
    assert metrics.requests and found.management_url == f"http://127.0.0.1:{page}"


def only_at(port, ask):
    """Send no request to another port than the broker's own, which may be another program's."""

    def check(self, page, cluster_name):
        if urlsplit(page).port != port:
            raise ManagementError("Nothing is listening there.")
        ask(self, page, cluster_name)

    return check


def test_the_error_for_a_missing_management_api_has_the_addresses_that_were_tried(monkeypatch):
    def refuse(self, page, cluster_name):
        asked.append(page)
        raise ManagementError("Nothing is listening there.")

    asked = []
    monkeypatch.setattr(RemoteBroker, "greeting", lambda self, node: {"cluster_name": "ours"})
    monkeypatch.setattr(RemoteBroker, "_check_page", refuse)
    with pytest.raises(ManagementError, match="LABKIT_MANAGEMENT_URL") as error:
        RemoteBroker("amqp://127.0.0.1:5850/").locate_management()
    assert asked == ["http://127.0.0.1:15850", "http://127.0.0.1:15672"]
    assert all(page in error.value.what for page in asked)


def test_a_connection_has_a_name_and_the_brokers_heartbeat(broker):
    parameters = broker.parameters("a name")
    assert parameters.heartbeat is None  # pika takes the broker's, then
    with brokers.connect(parameters), management.of(broker) as api:
        until(lambda: "a name" in [each.user_provided_name for each in api.connections()], "its name")


def test_pikas_log_is_silent_unless_its_level_was_set(closed_port, caplog, monkeypatch):
    logger = logging.getLogger("pika")
    monkeypatch.setattr(logger, "level", logging.NOTSET)
    refused(f"amqp://127.0.0.1:{closed_port}/", BrokerDownError)
    assert not [record for record in caplog.records if record.name.startswith("pika")]
    logger.setLevel(logging.INFO)
    quiet_pika()
    assert logger.level == logging.INFO


def test_a_remote_broker_is_used_but_not_started_or_stopped(broker, closed_port):
    remote = RemoteBroker(broker.amqp_url)
    remote.start()
    assert remote.running()
    assert remote.status().rabbitmq_version == broker.status().rabbitmq_version
    for change in (remote.stop, remote.restart, remote.kill, remote.logs):
        with pytest.raises(NotOurBrokerError, match="it runs elsewhere"):
            change()
    assert broker.running()
    down = RemoteBroker(f"amqp://127.0.0.1:{closed_port}/")
    assert not down.running()
    with pytest.raises(NotOurBrokerError, match="can't start"):
        down.start(timeout=0.2)


def test_a_restart_to_a_taken_port_is_refused_before_the_stop(broker, monkeypatch):
    if not broker.can_restart:
        pytest.skip("This broker is not the lab's own.")
    uptime, where = broker.uptime(), broker.address()
    with socket.create_server(("127.0.0.1", 0)) as other:
        monkeypatch.setenv("LABKIT_AMQP_PORT", str(other.getsockname()[1]))
        with pytest.raises(PortTakenError, match="LABKIT_AMQP_PORT requests port .* in use"):
            broker.restart()
    assert (broker.running(), broker.address()) == (True, where)
    assert broker.uptime() >= uptime, "it was stopped"


@pytest.fixture
def resetting_server(monkeypatch: pytest.MonkeyPatch) -> Iterator[pika.ConnectionParameters]:
    """A server whose connections look as if it had reset them just after accepting them."""

    def not_connected(_: socket.socket) -> None:
        raise OSError(errno.ENOTCONN, "Transport endpoint is not connected")

    with server(b"AMQP\x00\x00\x09\x01") as port:
        monkeypatch.setattr(socket.socket, "getpeername", not_connected)
        yield pika.ConnectionParameters("127.0.0.1", port)


def test_a_reset_while_connecting_means_that_the_broker_is_down(
    resetting_server: pika.ConnectionParameters,
) -> None:
    with pytest.raises(BrokerDownError, match="was lost or couldn't be opened"):
        brokers.connect(resetting_server)


def test_a_client_can_reconnect_after_a_reset_while_connecting(
    resetting_server: pika.ConnectionParameters,
) -> None:
    on_disconnect = Mock(side_effect=[True, False])
    link = Link(resetting_server, is_leaving=lambda: False, on_channel=Mock(), on_disconnect=on_disconnect)
    link.cancel_backoff()
    link.connect()
    assert [type(call.args[0]) for call in on_disconnect.call_args_list] == [BrokerDownError] * 2


def test_the_publisher_without_confirms_stops_quietly_after_a_reset_while_connecting(
    resetting_server: pika.ConnectionParameters,
) -> None:
    lab = Mock(**{"parameters.return_value": resetting_server})
    publisher = survival._Publisher(lab, {}, count=1, until_cut=False)
    publisher.run()
    assert publisher.rounds == 0


@pytest.mark.parametrize(
    ("text", "context"),
    [("bad value", OSError()), ("Expected connected socket, but getpeername() failed", AttributeError())],
)
def test_other_value_errors_are_not_blamed_on_the_broker(
    monkeypatch: pytest.MonkeyPatch, text: str, context: Exception
) -> None:
    error = ValueError(text)
    error.__context__ = context
    monkeypatch.setattr(pika, "BlockingConnection", Mock(side_effect=error))
    with pytest.raises(ValueError) as caught:
        brokers.connect(pika.ConnectionParameters("127.0.0.1", free_port()))
    assert caught.value is error


@pytest.mark.parametrize("password", ["Dev@Otter/42q", "Dev@Otter?42q", "Dev@Otter#42q", "4242/Otter"])
def test_part_of_an_unescaped_password_is_never_taken_for_the_host(password):
    with pytest.raises(UsageError, match="%2F") as caught:
        RemoteBroker(f"amqp://dev:{password}@127.0.0.1/%2F")
    assert "otter" not in str(caught.value).lower()
