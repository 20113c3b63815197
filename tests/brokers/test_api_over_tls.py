"""With only an amqps:// URL, the lab finds the API on the same host, and sends the login nowhere but over HTTPS.

The node has real TLS listeners on free ports, which these tests declare to be the usual ones.
"""

import contextlib
import json
import socket
import ssl
from types import SimpleNamespace
from urllib.parse import urlsplit

import pika
import pytest
import trustme
from support.base.servers import Server, free_port, saying

from labkit import management
from labkit.brokers import node_config, usual_ports
from labkit.brokers.private_broker import PrivateBroker
from labkit.brokers.remote_broker import RemoteBroker
from labkit.commands.broker import broker_variables
from labkit.commands.checks import doctor_command
from labkit.errors import AccessRefusedError, ManagementError
from labkit.lab import Lab
from labkit.management import Management, Prometheus, http_client
from labkit.tap import TcpProxy
from labkit.tools.diagnosis.api_readers.address import management_api

LISTENER = """\
{plugin}.ssl.ip = 127.0.0.1
{plugin}.ssl.port = {port}
{plugin}.ssl.cacertfile = tls/authority.pem
{plugin}.ssl.certfile = tls/node.pem
{plugin}.ssl.keyfile = tls/node.pem
"""


@pytest.fixture(scope="module")
def tls_node(rabbitmq, tmp_path_factory):
    ports = {"management": free_port(), "prometheus": free_port()}
    listeners = "".join(LISTENER.format(plugin=plugin, port=port) for plugin, port in ports.items())
    node = PrivateBroker(root=tmp_path_factory.mktemp("tls"))
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(node_config, "TLS", node_config.TLS + listeners)
            node.start(on_progress=lambda _: None)
        yield SimpleNamespace(broker=node, amqps=urlsplit(node.amqps_url).port, **ports)
    finally:
        node.delete(on_progress=lambda _: None)


@pytest.fixture
def closed():
    """Three ports that refuse connections."""
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(3)]
        for unused in sockets:
            unused.bind(("127.0.0.1", 0))
        yield [unused.getsockname()[1] for unused in sockets]


@pytest.fixture
def remote(tls_node, monkeypatch):
    """A function that returns the node as a remote broker, whose API is looked for at these ports."""
    monkeypatch.setenv("LABKIT_BROKER", "remote")
    monkeypatch.setenv("LABKIT_CA", str(tls_node.broker.certificates.authority))
    for name in ("LABKIT_MANAGEMENT_URL", "LABKIT_PROMETHEUS_URL", "LABKIT_VHOST"):
        monkeypatch.delenv(name, raising=False)
    for module in ("labkit.brokers.usual_ports", "labkit.tools.diagnosis.api_readers.address"):
        monkeypatch.setattr(f"{module}.AMQP_PORTS", (5672, tls_node.amqps), raising=False)
    monkeypatch.setattr(usual_ports, "PROMETHEUS_PORT", tls_node.prometheus + 1)

    def with_ports(*ports, password=tls_node.broker.password):
        monkeypatch.setattr(usual_ports, "HTTPS_PORTS", ports)
        monkeypatch.setenv("LABKIT_AMQP_URL", f"amqps://guest:{password}@127.0.0.1:{tls_node.amqps}/%2F")
        return RemoteBroker.from_environment()

    return with_ports


@pytest.fixture
def behind_tls(tls_node):
    """A function that puts TLS in front of a server, by default with the node's certificate, and returns the port."""
    with contextlib.ExitStack() as stack:

        def front(server, certificate=None):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            if certificate:
                certificate.configure_cert(context)
            else:
                context.load_cert_chain(tls_node.broker.certificates.node)
            proxy = TcpProxy(pika.ConnectionParameters("127.0.0.1", port_of(server)), certificate=context)
            stack.callback(proxy.close)
            return proxy.port

        yield front


def port_of(server):
    return urlsplit(server.url).port


def https(port):
    return f"https://127.0.0.1:{port}"


def redirect_to(url, status):
    def answer(handler, _):
        handler.rfile.read(int(handler.headers.get("Content-Length", 0)))
        handler.send_response(status)
        handler.send_header("Location", url + handler.path)
        handler.send_header("Content-Length", "0")
        handler.end_headers()

    return answer


@pytest.mark.parametrize(
    ("amqp", "ports"),
    [("", [15671, 15672, 443]), (":5671", [15671, 15672, 443]), (":5681", [15681, 15671, 15672, 443])],
)
def test_only_https_ports_of_the_named_host_are_tried(amqp, ports, monkeypatch):
    def refuse(self, page, cluster_name):
        asked.append(page)
        raise ManagementError("Nothing is listening there.")

    asked = []
    monkeypatch.setattr(RemoteBroker, "greeting", lambda self, node: {"cluster_name": "ours"})
    monkeypatch.setattr(RemoteBroker, "_check_page", refuse)
    with pytest.raises(ManagementError, match="LABKIT_MANAGEMENT_URL") as caught:
        management.of(RemoteBroker(f"amqps://me:secret@rabbit.example{amqp}"))
    assert asked == [f"https://rabbit.example:{port}" for port in ports]
    assert all(page in caught.value.what for page in asked)


def test_a_login_for_the_given_api_goes_to_no_other_node():
    remote = RemoteBroker("amqp://a.example,amqp://b.example", "https://admin:secret@api.example")
    assert remote.management_urls == ("https://api.example",)


@pytest.mark.parametrize("position", range(3))
def test_the_api_is_found_at_any_of_the_usual_ports(tls_node, remote, closed, position):
    closed[position] = tls_node.management
    with management.of(remote(*closed)) as api:
        assert api.url == https(tls_node.management)
        assert api.overview().cluster_name == tls_node.broker.greeting()["cluster_name"]


def test_every_entry_point_finds_the_api(tls_node, remote, closed):
    ports = (closed[0], tls_node.management)
    expected = https(tls_node.management)
    with Lab("tls", broker=remote(*ports), progress=False) as lab:
        assert lab.management.url == expected
    assert remote(*ports).status().management == expected
    variables = broker_variables.variables_for(remote(*ports))
    assert variables["MANAGEMENT_URL"] == expected
    assert variables["PROMETHEUS_URL"] == https(tls_node.prometheus)
    with management_api() as api:
        assert api.url == expected
    (diagnosis,) = doctor_command.CHECKS["management API"]()
    assert expected in diagnosis.found


def test_metrics_without_tls_still_work(tls_node, remote, closed, monkeypatch):
    monkeypatch.setattr(usual_ports, "PROMETHEUS_PORT", urlsplit(tls_node.broker.prometheus_url).port)
    monkeypatch.setattr(usual_ports, "encrypted_metrics", lambda address: https(closed[0]))
    assert remote(tls_node.management).prometheus_urls == (tls_node.broker.prometheus_url,)


def test_a_node_that_is_down_is_assumed_to_be_like_the_others(tls_node, remote, closed, monkeypatch):
    def check(self, page, cluster_name):
        if "down.example" in page:
            raise ManagementError("Nothing is listening there.")
        real_check(self, page, cluster_name)

    real_check = RemoteBroker._check_page
    up = remote(closed[0], tls_node.management).amqp_url
    monkeypatch.setattr(RemoteBroker, "greeting", lambda self, node: None)
    monkeypatch.setattr(RemoteBroker, "_check_page", check)
    cluster = RemoteBroker(f"{up.replace('127.0.0.1', 'down.example')},{up}")
    assert [urlsplit(url).port for url in cluster.management_urls] == [tls_node.management] * 2


def test_another_brokers_api_is_passed_over(tls_node, remote, behind_tls):
    overview = json.dumps({"rabbitmq_version": "4.2.5", "cluster_name": "another"}).encode()
    with Server(saying(200, overview)) as other:
        assert remote(behind_tls(other), tls_node.management).management_url == https(tls_node.management)
    assert other.requests


def test_a_website_on_one_of_the_ports_does_not_get_the_login(tls_node, remote, behind_tls):
    def answer(handler, number):
        logins.append(handler.headers.get("Authorization"))
        saying(401, b"Please log in")(handler, number)

    logins = []
    with Server(answer) as website:
        assert remote(behind_tls(website), tls_node.management).management_url == https(tls_node.management)
    assert logins == [None]


def test_a_wrong_password_is_reported_as_such(tls_node, remote, closed):
    broker = remote(closed[0], tls_node.management, password="wrong")
    with management.of(broker) as api, pytest.raises(AccessRefusedError):
        api.overview()


def test_neither_plain_http_nor_an_untrusted_server_gets_a_request(remote, behind_tls):
    with Server(saying(200, b"{}")) as server:
        plain = port_of(server)
        untrusted = behind_tls(server, trustme.CA().issue_cert("127.0.0.1"))
        with Server(saying(200, b"{}")) as target, Server(redirect_to(target.url, 302)) as front:
            ports = (plain, untrusted, behind_tls(front))
            with pytest.raises(ManagementError) as caught:
                management.of(remote(*ports))
    assert (len(server.requests), len(front.requests), len(target.requests)) == (0, 1, 0)
    assert all(https(port) in caught.value.what for port in ports)
    assert target.url in caught.value.what
    assert "LABKIT_MANAGEMENT_URL" in caught.value.do and "LABKIT_CA" in caught.value.do


def test_a_request_body_is_not_redirected_to_another_address():
    with (
        Server(saying(204, b"")) as target,
        Server(redirect_to(target.url, 307)) as front,
        Management(front.url, "guest", "guest") as api,
        pytest.raises(ManagementError, match=target.url),
    ):
        api.delete("users/ada", {"password": "secret"})
    assert not target.requests


def test_a_login_in_netrc_is_not_sent_with_unencrypted_metrics(tmp_path, monkeypatch):
    def answer(handler, count):
        logins.append(handler.headers["Authorization"])
        saying(200, b"# TYPE up gauge\nup 1\n")(handler, count)

    logins = []
    (tmp_path / "netrc").write_text("machine 127.0.0.1 login me password secret\n")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    # The environment only applies to other machines.
    monkeypatch.setattr(http_client, "is_loopback", lambda url: False)
    with Server(answer) as server, contextlib.closing(Prometheus(server.url)) as metrics:
        assert metrics.totals("up") == {"up": 1}
    assert logins == [None]
