"""A tap that cannot record a connection says so, and its callbacks cannot break a connection."""

import asyncio
import contextlib
import socket
import sys
import threading

import pika
import pytest
from support.commands.terminal import Program
from support.tap.amqp_talk import BROKER, CLIENT, B, Wire, hello, method, publish
from support.waiting import until

from labkit import charts
from labkit.ledger import Ledger
from labkit.management.topology import Topology
from labkit.results.one_run.run import Run
from labkit.tap import Tap, TcpProxy
from labkit.tap import tap as tap_module
from labkit.tap.amqp_frames import HEADER, FrameSplitter
from labkit.tap.protocol_state import ProtocolState
from labkit.tap.traffic_recorder import TrafficRecorder

AMQP_1_0 = b"AMQP\x00\x01\x00\x00"


def fail(*_, **__):
    raise RuntimeError("injected")


def publish_and_fetch(parameters, queue):
    """Send a message through a proxy and back on one connection, which proves that the connection survived."""
    with pika.BlockingConnection(parameters) as connection:
        channel = connection.channel()
        channel.queue_declare(queue, durable=True)
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"task")
        assert channel.basic_get(queue, auto_ack=True)[2] == b"task"


@pytest.fixture
def wire():
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        yield Wire(loop)


def test_a_failing_recorder_is_reported_and_the_connection_survives(lab, monkeypatch, tmp_path):
    monkeypatch.setattr(TrafficRecorder, "add_task", fail)
    tap = lab.tap()
    publish_and_fetch(tap.parameters_to(lab.parameters("shop")), lab.name("work"))
    problem = "the tap could not fully record shop (RuntimeError: injected)"
    assert tap.problems == [problem]
    finished = lab.finish()
    for run in (finished, Run.load(finished.save(tmp_path / "run.jsonl"))):
        assert not run.counts.adds_up
        assert f"Warning: {problem}." in repr(run)
    assert problem in charts.timeline(finished).sentence
    assert "Nothing was lost" not in charts.comparison([finished]).sentence
    assert lab.finish().counts.adds_up, "the connection is gone, so the next run is complete"


def test_another_protocol_is_a_gap_in_every_ledger_while_it_is_connected(ledger):
    problem = "the tap could not fully record a connection (it only understands AMQP 0-9-1, not AMQP 1.0)"
    following = Ledger()
    with (
        socket.create_server(("127.0.0.1", 0)) as server,  # unlike RabbitMQ, it keeps the connection open
        Tap(pika.ConnectionParameters(*server.getsockname()), ledger) as tap,
        socket.create_connection(("127.0.0.1", tap.port)) as client,
        server.accept()[0] as accepted,
    ):
        client.sendall(AMQP_1_0)
        assert accepted.recv(len(AMQP_1_0)) == AMQP_1_0
        tap.follow(following)
    assert ledger.counts().problems == following.counts().problems == (problem,)
    assert tap.problems == [problem]


def test_a_topology_that_cannot_be_read_is_a_gap(broker, ledger, queue):
    answers = [Topology()]  # one for the start, and none after that
    tap = Tap(broker.parameters("tap"), ledger, topology=answers.pop)
    with tap, pika.BlockingConnection(tap.parameters) as connection:
        connection.channel().basic_publish("amq.direct", queue, b"its route is unknown")
        until(lambda: ledger.gaps, "the tap to ask for the bindings")
    assert "queues and bindings (IndexError" in ledger.gaps[0]


def test_a_frame_that_cannot_be_decoded_is_a_gap(wire):
    truncated = B.Deliver.INDEX.to_bytes(4, "big")
    wire.talk([(CLIENT, hello()), (BROKER, b"\x01\x00\x01\x00\x00\x00\x04" + truncated + b"\xce")])
    (problem,) = wire.ledger.counts().problems
    assert problem.startswith("the tap could not fully record worker (a frame could not be decoded: ")


def test_a_bytearray_from_the_event_loop_is_recorded(wire):
    """Windows' default event loop passes one."""
    for data in (hello(), publish()):
        wire.tap.sides[CLIENT].data_received(bytearray(data))
    assert (wire.ledger.counts().published, wire.ledger.counts().problems) == (1, ())


@pytest.mark.parametrize("swallowing", [False, True])
@pytest.mark.parametrize(
    "step", [(FrameSplitter, "feed"), (ProtocolState, "feed"), (TrafficRecorder, "add_connection")]
)
def test_an_error_in_any_step_of_recording_is_a_gap(wire, monkeypatch, step, swallowing):
    monkeypatch.setattr(*step, fail)
    if swallowing:
        wire.tap.swallow_next_ack(client=True)
    wire.say(CLIENT, hello())
    assert wire.to_broker.written == hello()
    assert wire.ledger.gaps == ("the tap could not fully record a connection (RuntimeError: injected)",)


def test_messages_before_a_login_are_a_gap(wire):
    wire.say(CLIENT, HEADER + publish())
    assert wire.ledger.counts().published == 0
    assert not wire.ledger.counts().adds_up


def test_a_message_with_undecodable_properties_is_counted_and_is_no_gap(wire):
    message = publish(headers={"abc": "text"}).replace(b"abcS", b"abc?")
    wire.say(CLIENT, hello() + method(pika.spec.Confirm.Select()) + message)
    assert wire.book.undecoded == 1
    assert (wire.ledger.counts().published, wire.ledger.counts().problems) == (1, ())


def test_a_client_is_recorded_even_if_its_program_cannot_be_looked_up(tap, queue, monkeypatch, caplog):
    monkeypatch.setattr(tap_module, "program_on_port", fail)
    publish_and_fetch(tap.parameters, queue)
    assert "injected" in caplog.text
    until(lambda: tap.ledger.counts().handed_over == 1, "the tap to record the delivery")


def test_a_client_does_not_wait_for_a_lookup_that_hangs(tap, queue, monkeypatch):
    released = threading.Event()
    monkeypatch.setattr(tap_module, "program_on_port", lambda *_: released.wait())
    monkeypatch.setattr(tap_module, "LOOKUP_TIMEOUT", 0.05)
    try:
        publish_and_fetch(tap.parameters, queue)
        until(lambda: tap.ledger.counts().handed_over == 1, "the tap to record the delivery")
    finally:
        released.set()
    assert tap.problems == []


@pytest.mark.parametrize("callback", ["on_bytes", "on_event"])
def test_a_callback_that_raises_is_reported_once_and_the_connection_survives(broker, ledger, queue, callback):
    with pytest.warns(RuntimeWarning, match=f"{callback}=.*RuntimeError: injected") as warned:
        with Tap(broker.parameters("tap"), ledger, **{callback: fail}) as tap:
            publish_and_fetch(tap.parameters, queue)
        assert tap.problems == [f"the {callback}= callback raised RuntimeError: injected"]
    assert [warning.category for warning in warned].count(RuntimeWarning) == 1
    assert ledger.counts().published == 1


@pytest.mark.filterwarnings("error::RuntimeWarning")
def test_a_plain_proxy_survives_its_callback_even_if_warnings_are_errors(broker, queue):
    with TcpProxy(broker.parameters("proxy"), on_bytes=fail) as proxy:
        publish_and_fetch(proxy.parameters_to(broker.parameters("client")), queue)
    assert proxy.problems == ["the on_bytes= callback raised RuntimeError: injected"]


def test_labkit_tap_reports_a_connection_that_it_could_not_record(broker, tmp_path):
    with Program(sys.executable, "-m", "labkit", "tap", "--save", tmp_path / "run.jsonl") as command:
        port = int(command.wait_for(r"connect to amqp://\S+:(\d+)/").group(1))
        with socket.create_connection(("127.0.0.1", port)) as client:
            client.sendall(AMQP_1_0)
            command.wait_for(r"\[!\] The tap could not fully record a connection .*AMQP 1\.0")
        command.interrupt()
        assert command.end() == 1, command.output
    assert "Nothing was published" not in command.output
    assert "Warning: the tap could not fully record" in command.output
