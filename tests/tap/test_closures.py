"""Channels, connections and consumers that the broker closes: the reason is recorded, and later frames are ignored."""

import asyncio
import contextlib
import threading

import pika
import pytest
from pika import spec
from support.tap.amqp_talk import BROKER, CLIENT, Wire, ack, deliver, heard, hello, method, publish, subscribe
from support.waiting import until

from labkit.ledger import Closure, Kind, Ledger, Outcome
from labkit.ledger import ledger_file as saved_ledger
from labkit.tap import Tap, amqp_events

REASON = "PRECONDITION_FAILED - unknown delivery tag 7"


def closes(code=406, reason=REASON, channel=1):
    return BROKER, method(spec.Channel.Close(code, reason, 60, 80), channel)


@pytest.fixture
def wire():
    loop = asyncio.new_event_loop()
    yield Wire(loop)
    loop.close()


def test_an_acknowledgement_after_the_broker_closed_the_channel_is_ignored(wire):
    wire.talk([(CLIENT, hello() + publish(b"one") + publish(b"two")), *subscribe()])
    wire.talk([(BROKER, deliver(1, b"one") + deliver(2, b"two")), (CLIENT, ack(1)), closes()])
    assert wire.ledger.counts().waiting == 1
    wire.say(CLIENT, ack(2) + publish(b"three") + method(spec.Channel.CloseOk()))
    counts = wire.ledger.counts()
    assert (counts.published, counts.done, counts.waiting) == (2, 1, 1)


def test_acknowledgements_on_a_reopened_channel_count(wire):
    wire.talk([(CLIENT, hello()), *subscribe(), closes(), (CLIENT, method(spec.Channel.CloseOk()))])
    wire.talk([*subscribe(), (BROKER, deliver(1)), (CLIENT, ack(1))])
    assert wire.ledger.counts().done == 1


def test_the_ledger_has_the_code_and_reason_of_every_closure_also_for_publishers(wire):
    wire.talk([(CLIENT, hello("worker")), *subscribe(), closes()])
    sender = Wire(asyncio.new_event_loop(), wire.book)
    refused = "ACCESS_REFUSED - Login was refused"
    sender.talk([(CLIENT, hello("sender")), (BROKER, method(spec.Connection.Close(403, refused, 0, 0), 0))])
    sender.talk([(BROKER, method(spec.Basic.Cancel("c")))])
    loaded = saved_ledger.from_lines(saved_ledger.to_lines(wire.ledger)).closures()
    for closures in (wire.ledger.closures(), loaded):
        channel, connection = closures
        assert channel == Closure(channel.time, "worker", "channel", 406, REASON, 1)
        assert connection == Closure(connection.time, "sender", "connection", 403, refused)
        assert connection.code_and_reason == f"403 {refused}"
    assert wire.ledger.workers == ["worker"]


def test_the_ledger_has_a_consumer_that_the_broker_cancelled(wire):
    wire.talk([(CLIENT, hello()), *subscribe(), (BROKER, method(spec.Basic.Cancel("c")))])
    (closure,) = wire.ledger.closures()
    assert (closure.what, closure.code, closure.channel) == ("consumer", 0, 1)
    assert "tasks" in closure.code_and_reason and not wire.tap.observer.client.consumers


def test_basic_get_on_an_empty_queue_is_an_event():
    get, empty = method(spec.Basic.Get(queue="tasks")), method(spec.Basic.GetEmpty())
    assert heard([(CLIENT, hello() + get), (BROKER, empty)])[-1] == amqp_events.GetEmpty(1, "tasks")


def test_an_acknowledgement_sent_after_an_invalid_one_is_ignored(wire):
    wire.talk([(CLIENT, hello() + publish(b"one") + publish(b"two")), *subscribe()])
    wire.talk([(BROKER, deliver(1, b"one") + deliver(2, b"two")), (CLIENT, ack(1) + ack(1) + ack(2))])
    wire.talk([closes(reason="PRECONDITION_FAILED - unknown delivery tag 1")])
    assert (wire.ledger.counts().done, wire.ledger.counts().waiting) == (1, 1)


def test_an_acknowledgement_sent_after_a_publish_to_a_missing_exchange_is_revoked(wire):
    """The worker publishes to an exchange that is missing, and acknowledges: the broker only reads the publish."""
    wire.talk([(CLIENT, hello() + publish(b"one") + publish(b"two")), *subscribe()])
    wire.talk([(BROKER, deliver(1, b"one") + deliver(2, b"two"))])
    wire.say(CLIENT, ack(1) + publish(b"result", exchange="results") + ack(2) + publish(b"three"))
    assert wire.ledger.counts().done == 2
    missing = "NOT_FOUND - no exchange 'results' in vhost '/'"
    wire.say(BROKER, method(spec.Channel.Close(404, missing, 60, 40)))
    counts = wire.ledger.counts()
    assert (counts.done, counts.waiting, counts.lost, counts.in_flight) == (1, 1, 1, 0)
    row = wire.ledger.worker_records()["worker"]
    assert (row.acknowledged, row.done, wire.tap.observer.client.acknowledged) == (1, 1, 1)
    again = Wire(asyncio.new_event_loop(), wire.book)
    again.talk([(CLIENT, hello("other")), *subscribe(), (BROKER, deliver(1, b"two", True)), (CLIENT, ack(1))])
    assert wire.ledger.counts().done == 2 and wire.ledger.counts().published == 3
    spans = [
        (span.task_id, span.how) for span in wire.ledger.spans()
    ]  # held: how many it does at a time is unknown
    assert spans == [("message#1", "held"), ("message#2", "back"), ("message#2", "acknowledged")]


# --- with a broker ---------------------------------------------------------------------------


@pytest.fixture
def events():
    return []


@pytest.fixture
def listening(broker, events):
    """A tap that proposes a heartbeat of 3 s and passes its events to a listener."""
    ledger = Ledger()
    with Tap(broker.parameters("tap"), ledger, on_event=lambda *one: events.append(one), heartbeat=3) as tap:
        yield tap


def test_a_listener_gets_every_event_with_the_number_of_its_connection(listening, events, queue):
    for _ in range(2):
        with pika.BlockingConnection(listening.parameters) as connection:
            connection.channel().queue_declare(queue, auto_delete=True)
            assert connection.channel().basic_get(queue) == (None, None, None)
    until(
        lambda: [event for _, event in events].count(amqp_events.Disconnected("client")) == 2,
        "both to have ended",
    )
    numbers = list(dict.fromkeys(number for number, _ in events))
    assert len(numbers) == 2
    for number in numbers:
        mine = [event for each, event in events if each == number]
        assert mine[0].product == "Pika Python Client Library" and mine[0].platform.startswith("Python")
        assert mine[0].version == pika.__version__
        assert amqp_events.HeartbeatAgreed(3) in mine and amqp_events.GetEmpty(2, queue) in mine


def test_a_listener_learns_of_a_delivery_before_the_client_does(broker, queue):
    # Otherwise, a tap that is slow to get its turn makes the judge think that a worker has skipped the work.
    received = threading.Event()
    client_was_first = []

    def slow_listener(_, event):
        if isinstance(event, amqp_events.Delivered):
            client_was_first.append(received.wait(0.5))

    with (
        Tap(broker.parameters("tap"), Ledger(), on_event=slow_listener) as tap,
        pika.BlockingConnection(tap.parameters) as connection,
    ):
        channel = connection.channel()
        channel.queue_declare(queue, durable=True)
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"task")
        assert channel.basic_get(queue, auto_ack=True)[2] == b"task"
        received.set()
    assert client_was_first == [False]


def test_close_channel_makes_the_broker_close_a_workers_channel(listening, events, queue, channel):
    channel.queue_declare(queue, durable=True)
    channel.basic_publish("", queue, b"one")
    with pika.BlockingConnection(listening.parameters) as connection:
        worker = connection.channel()
        got = []
        worker.basic_consume(queue, lambda *said: got.append(said))
        until(lambda: connection.process_data_events(0.02) or got, "the delivery")
        assert listening.close_channel() == 1
        with contextlib.suppress(pika.exceptions.ChannelClosedByBroker):  # raised by pika 1.5
            until(lambda: connection.process_data_events(0.02) or worker.is_closed, "the broker to close it")
    (closure,) = listening.ledger.closures()
    assert (closure.what, closure.code) == ("channel", 406) and "unknown delivery tag" in closure.reason
    assert list(listening.ledger.outcomes().values()) == [Outcome.WAITING]
    assert any(listening.ledger.events({Kind.REQUEUED}))
