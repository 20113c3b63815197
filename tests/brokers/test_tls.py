"""AMQP and the management API over TLS: LABKIT_CA names the trusted authority; other certificates are refused."""

import ssl
import subprocess
import sys
from urllib.parse import urlsplit

import pika
import pytest
import requests
import trustme

from labkit import brokers, management
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import BrokerDownError, ManagementError, UsageError
from labkit.exercises import lesson_01
from labkit.lab import Lab
from labkit.programs import program_environment
from labkit.tap import TcpProxy


@pytest.fixture(scope="module")
def authority():
    return trustme.CA()


@pytest.fixture
def authority_file(authority, tmp_path, monkeypatch):
    """LABKIT_CA names the authority of these tests."""
    path = tmp_path / "our authority's.pem"
    authority.cert_pem.write_to_path(path)
    monkeypatch.setenv("LABKIT_CA", str(path))
    return path


@pytest.fixture
def encrypted(broker, authority):
    """A function that puts TLS in front of the broker's AMQP port, or its management's, with a certificate for
    ``name``; it returns the port."""
    proxies = []

    def front(url, name="localhost"):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        authority.issue_cert(name).configure_cert(context)
        to = pika.ConnectionParameters(urlsplit(url).hostname, urlsplit(url).port)
        proxies.append(TcpProxy(to, certificate=context))
        return proxies[-1].port

    yield front
    for proxy in proxies:
        proxy.close()


def login(broker):
    return f"{broker.username}:{broker.password}@"


def over_tls(broker, encrypted, name="localhost"):
    amqp, page = (encrypted(url, name) for url in (broker.amqp_url, broker.management_url))
    return RemoteBroker(
        f"amqps://{login(broker)}localhost:{amqp}/%2F", f"https://{login(broker)}localhost:{page}"
    )


def test_labkit_ca_applies_to_amqp_and_to_the_management_api(broker, encrypted, authority_file):
    remote = over_tls(broker, encrypted)
    remote.start()
    assert remote.status().running
    with management.of(remote) as api, api.copy() as copied:
        assert copied.overview().rabbitmq_version == remote.status().rabbitmq_version


def test_the_request_of_lesson_01_works_over_tls_and_behind_a_proxy(
    broker, encrypted, authority_file, monkeypatch
):
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    # This port only speaks TLS, so any request that uses it as a proxy fails.
    proxy = f"http://127.0.0.1:{encrypted(broker.management_url)}"
    for name in ("http_proxy", "https_proxy"):
        monkeypatch.setenv(name, proxy)
    api, vhost, options = lesson_01.api_access(over_tls(broker, encrypted))
    assert requests.get(f"{api}/vhosts/{vhost}/channels", **options).status_code == 200


def test_a_learners_own_program_connects_over_tls_with_the_url_alone(broker, encrypted, authority_file):
    remote = over_tls(broker, encrypted)
    code = "import os, pika; pika.BlockingConnection(pika.URLParameters(os.environ['AMQP_URL'])).close()"
    for url in (remote.amqp_url, program_environment.url_with_password(remote.parameters("program"))):
        subprocess.run([sys.executable, "-c", code], env={"AMQP_URL": url}, check=True, timeout=60)


KOMBU = "import kombu; kombu.Connection(os.environ['CELERY_BROKER_URL']).connect()"
PIKA = "import pika; pika.BlockingConnection(pika.URLParameters(os.environ['AMQP_URL'])).close()"


def test_programs_that_the_lab_starts_connect_over_tls_with_pika_and_kombu(broker, encrypted, authority_file):
    with Lab("tls", broker=over_tls(broker, encrypted), progress=False) as lab:
        for parameters in (None, lab.parameters("program")):
            (started,) = lab.program(
                [sys.executable, "-c", f"import os; {KOMBU}; {PIKA}"], parameters=parameters
            )
            assert started.wait(60) == 0, started.output


def test_the_error_for_an_untrusted_certificate_names_labkit_ca(broker, encrypted, monkeypatch):
    monkeypatch.delenv("LABKIT_CA", raising=False)
    remote = over_tls(broker, encrypted)
    with pytest.raises(BrokerDownError, match="certificate.*rejected") as caught:
        brokers.connect(remote.parameters("test"))
    assert caught.value.setting == "LABKIT_CA"
    with management.of(remote) as api, pytest.raises(ManagementError, match="cannot be trusted") as refused:
        api.overview()
    assert "LABKIT_CA" in refused.value.do


def test_a_certificate_for_another_host_name_is_refused(broker, encrypted, authority_file):
    remote = over_tls(broker, encrypted, name="rabbit.example")
    with pytest.raises(BrokerDownError, match="(?i)hostname mismatch"):
        brokers.connect(remote.parameters("test"))
    with management.of(remote) as api, pytest.raises(ManagementError, match="(?i)match"):
        api.overview()


@pytest.mark.parametrize("content", [None, "no certificate"])
def test_a_missing_or_invalid_labkit_ca_is_refused_at_once(content, tmp_path, monkeypatch):
    file = tmp_path / "ca.pem"
    if content:
        file.write_text(content)
    monkeypatch.setenv("LABKIT_CA", str(file))
    with pytest.raises(UsageError, match="LABKIT_CA"):
        RemoteBroker("amqps://rabbit.example/")


def test_a_private_node_has_a_tls_port_of_its_own(broker):
    if broker.amqps_url is None:
        pytest.skip("This broker has no port for TLS.")
    with pika.BlockingConnection(pika.URLParameters(broker.amqps_url)) as connection:
        assert connection.channel().is_open
