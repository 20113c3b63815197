"""A machine that takes seconds to resolve its own name doesn't make the broker look dead."""

import socket
import threading

import pika
import pytest
from support.brokers import stub_rabbitmq

from labkit import brokers
from labkit.brokers import greeting

LOOKUP = "{rabbit_net, hostname, 0}"
SLOW_LOOKUP = 4  # seconds


def test_a_private_node_does_not_look_up_its_host_for_a_connection(broker):
    if broker.kind != "node" or broker.require_program().version < (4, 2):
        pytest.skip("This counts calls inside a current private node.")
    broker.ctl("eval", f"erlang:trace_pattern({LOOKUP}, true, [call_count]), rabbit_net:hostname().")
    for _ in range(5):
        brokers.connect(broker.parameters("test")).close()
    count = broker.ctl("eval", f"erlang:trace_info({LOOKUP}, call_count).")
    assert "".join(count.split()) == "{call_count,1}", "only the test's own call"


def test_the_lab_waits_for_the_greeting_of_a_broker_that_does_look_it_up(monkeypatch):
    monkeypatch.setenv("RABBITMQ_NODENAME", "rabbit@localhost")
    with socket.create_server(("127.0.0.1", 0)) as server:

        def greet():
            with server.accept()[0] as client:
                client.recv(8)
                client.sendall(stub_rabbitmq.greeting())

        late = threading.Timer(SLOW_LOOKUP, greet)
        late.start()
        properties = greeting.greeting(pika.ConnectionParameters(*server.getsockname()))
        late.join()
    assert properties["product"] == "RabbitMQ"
