"""A server that is no broker, or a broker that refuses, leads to one clear error and to no task that counts as sent."""

import pika
import pytest
from support.base.servers import Server, cut_off, server
from support.commands.command_line import labkit_here
from support.waiting import PATIENCE

from labkit import tasks
from labkit.brokers.remote_broker import RemoteBroker
from labkit.clients.producer import Producer
from labkit.clients.worker import Worker
from labkit.errors import (
    AccessRefusedError,
    BrokerDownError,
    BrokerError,
    ManagementError,
    PortTakenError,
    VirtualHostError,
)
from labkit.lab import Lab
from labkit.ledger import Ledger

START = pika.frame.Method(
    0, pika.spec.Connection.Start(0, 9, {"product": "nothing"}, "PLAIN AMQPLAIN", "en_US")
).marshal()
CLOSED = pika.frame.Method(0, pika.spec.Connection.Close(320, "CONNECTION_FORCED", 0, 0)).marshal()

NO_BROKERS = {
    "it closes at once": (b"", BrokerDownError),
    "it closes in the handshake": (START, BrokerDownError),
    "it closes within the greeting": (START[:10], BrokerDownError),
    "it sends invalid frames after the greeting": (START + b"\xff" * 200, BrokerDownError),
    "it refuses the connection in the handshake": (START + CLOSED, BrokerError),
    "it speaks another AMQP": (b"AMQP\x03\x01\x00\x00", BrokerDownError),
    "it wants TLS": (b"\x15\x03\x03\x00\x02\x02\x46", BrokerDownError),
    "it is a web server": (b"HTTP/1.1 400 Bad Request\r\n\r\n", PortTakenError),
    "it is a mail server": (b"220 mail ESMTP\r\n", PortTakenError),
}


@pytest.mark.parametrize("case", NO_BROKERS)
def test_producers_and_workers_end_with_an_error_if_the_server_is_no_broker(case, monkeypatch, capsys):
    answer, error = NO_BROKERS[case]
    with server(answer) as port:
        url = f"amqp://guest:secret@127.0.0.1:{port}/"
        parameters = RemoteBroker(url).parameters("test", stack_timeout=PATIENCE)
        ledger = Ledger()
        sender = Producer(parameters, "q", tasks.equal(3), ledger=ledger, reconnect=False)
        sender.start()
        with pytest.raises(error) as caught:
            sender.wait(30)
        assert caught.value.do and "secret" not in str(caught.value)
        assert ledger.counts().published == 0, "what was never sent is not counted as sent"
        consumer = Worker(parameters, "q", name="w", reconnect=False)
        consumer.start()
        consumer.join(30)
        assert not consumer.is_alive()
        assert type(consumer.error) is type(caught.value)
        monkeypatch.setenv("LABKIT_AMQP_URL", url)
        monkeypatch.setenv("LABKIT_BROKER", "remote")
        assert labkit_here("send", "hello") == 1
        assert "labkit: " in capsys.readouterr().err


@pytest.mark.parametrize(
    ("url", "error"),
    [
        ("amqp://guest:wrong@{address}/", AccessRefusedError),
        ("amqp://{login}@{address}/nowhere", VirtualHostError),
    ],
)
def test_a_lab_does_not_open_if_the_broker_refuses_access(broker, url, error):
    url = url.format(login=f"{broker.username}:{broker.password}", address=broker.address())
    with pytest.raises(error):
        Lab("bad-input-2", broker=RemoteBroker(url), on_progress=lambda _: None)


def test_a_lab_does_not_open_if_the_management_api_is_broken(broker):
    """tests/management has all ways in which it can be broken."""
    with Server(cut_off) as broken, pytest.raises(ManagementError, match="was interrupted"):
        Lab("bad-input-2", broker=RemoteBroker(broker.amqp_url, broken.url), on_progress=lambda _: None)
