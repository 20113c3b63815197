"""Faults at the tap. Each test checks what the client sees, and what the broker does then."""

import asyncio
import os
import threading
import time
from contextlib import closing
from unittest.mock import Mock

import pika
import psutil
import pytest
from pika.exceptions import AMQPConnectionError, ConnectionClosedByBroker, StreamLostError
from support.tap.amqp_talk import BROKER, CLIENT, Wire, hello
from support.waiting import FOREVER, PATIENCE, until

from labkit.errors import UsageError
from labkit.ledger import Kind, Outcome
from labkit.tap import Tap, byte_forwarder
from labkit.tap.byte_forwarder import ByteForwarder

EXECUTOR_THREADS = 4 + (os.cpu_count() or 1)  # at most, for all of an event loop's blocking calls


@pytest.fixture
def tasks_queue(channel, queue):
    """A durable queue that was not declared through the tap."""
    channel.queue_declare(queue, durable=True)
    return queue


def consumer(connection, queue):
    """Open a channel that consumes from ``queue``; return it and the list of its deliveries."""
    channel, deliveries = connection.channel(), []
    channel.basic_qos(prefetch_count=1)
    channel.basic_consume(queue, lambda _, method, properties, body: deliveries.append((method, body)))
    return channel, deliveries


def receive(connection, deliveries, count=1):
    def enough_received():
        connection.process_data_events(0.02)
        return len(deliveries) >= count

    until(enough_received, f"{count} deliveries")


def round_trip(channel, queue):
    began = time.monotonic()
    channel.queue_declare(queue, passive=True)
    return time.monotonic() - began


def test_a_cut_resets_the_connection_and_the_task_is_redelivered_to_another_worker(
    tap, ledger, connect, tasks_queue, channel
):
    channel.basic_publish("", tasks_queue, b"one")
    first, second = connect("worker-1"), connect("worker-2")
    receive(first, consumer(first, tasks_queue)[1])
    assert tap.cut("worker-1") == 1
    with pytest.raises(StreamLostError, match=r"(?i)reset|104|10054"):
        first.process_data_events(PATIENCE)
    channel_2, deliveries = consumer(second, tasks_queue)
    receive(second, deliveries)
    assert deliveries[0][0].redelivered
    channel_2.basic_ack(deliveries[0][0].delivery_tag)
    until(lambda: ledger.counts().done == 1, "the acknowledgement")
    kinds = [(event.kind, event.worker) for event in ledger.events() if event.kind is not Kind.PUBLISHED]
    assert kinds == [
        (Kind.CONNECTED, "worker-1"),
        (Kind.DELIVERED, "worker-1"),
        (Kind.DISCONNECTED, "worker-1"),
        (Kind.CONNECTED, "worker-2"),
        (Kind.REDELIVERED, "worker-2"),
        (Kind.ACKNOWLEDGED, "worker-2"),
    ]
    assert [(one.fault, one.name, one.connections) for one in tap.struck] == [("cut", "worker-1", 1)]


def test_a_disconnect_is_an_end_of_file_for_the_client_and_the_broker(tap, broker, connect, tasks_queue):
    connection = connect("worker-1")
    consumer(connection, tasks_queue)
    assert tap.disconnect("worker-1") == 1
    with pytest.raises(AMQPConnectionError) as caught:
        connection.process_data_events(PATIENCE)
    assert "EOF" in str(caught.value) and not isinstance(caught.value, ConnectionClosedByBroker)
    assert not tap.connections
    with pika.BlockingConnection(broker.parameters("test")) as direct:  # the broker has closed its side, too
        until(
            lambda: direct.channel().queue_declare(tasks_queue, passive=True).method.consumer_count == 0,
            "the broker to notice",
        )


def test_bytes_held_during_a_silence_are_forwarded_when_it_is_released(tap, connect, tasks_queue):
    connection = connect("worker-1")
    channel = connection.channel()
    tap.silence("worker-1")
    channel.basic_publish("", tasks_queue, b"held")
    began = time.monotonic()
    threading.Timer(0.5, tap.release).start()
    channel.queue_declare(tasks_queue, passive=True)
    assert time.monotonic() - began > 0.4
    assert until(lambda: channel.basic_get(tasks_queue, auto_ack=True)[2], "the message") == b"held"


def acknowledge_during_silence(tap, ledger, connect, queue):
    """Return a worker that has received one task and acknowledged it during a silence."""
    worker = connect("worker-1")
    channel, deliveries = consumer(worker, queue)
    channel.basic_publish("", queue, b"task", pika.BasicProperties(message_id="task"))
    receive(worker, deliveries)
    tap.silence("worker-1")
    channel.basic_ack(deliveries[0][0].delivery_tag)
    worker.process_data_events(0.2)  # seconds: it has left the worker
    assert ledger.counts().in_flight == 1  # the broker has not received it
    return worker


def test_an_acknowledgement_during_a_silence_counts_when_the_silence_ends(tap, ledger, connect, tasks_queue):
    acknowledge_during_silence(tap, ledger, connect, tasks_queue)
    tap.release()
    until(lambda: ledger.counts().done == 1, "the acknowledgement to pass")


def test_a_task_acknowledged_during_a_silence_is_requeued_if_the_connection_is_cut(
    tap, ledger, connect, tasks_queue, channel
):
    acknowledge_during_silence(tap, ledger, connect, tasks_queue)
    tap.cut("worker-1")
    assert ledger.counts().done == 0
    assert until(lambda: channel.basic_get(tasks_queue)[2], "the task to be requeued") == b"task"


def test_a_delay_makes_round_trips_longer_until_it_is_removed(tap, connect, tasks_queue, request):
    # If the test fails, a normal close would wait for the fault, too.
    request.addfinalizer(tap.cut)
    channel = connect("worker-1").channel()
    assert tap.delay(0.2, "worker-1") == 1
    assert round_trip(channel, tasks_queue) >= 0.4
    tap.delay(FOREVER)
    tap.delay(0)
    round_trip(channel, tasks_queue)


def test_200_kb_at_200_kb_per_second_take_at_least_a_second(tap, connect, tasks_queue, request):
    # If the test fails, a normal close would wait for the fault, too.
    request.addfinalizer(tap.cut)
    channel = connect("sender").channel()
    channel.confirm_delivery()
    tap.limit(200_000, "sender")
    began = time.monotonic()
    channel.basic_publish("", tasks_queue, b"x" * 200_000)
    assert time.monotonic() - began > 0.9
    # At this rate the next message would take days.
    tap.limit(1)
    tap.limit(None)
    channel.basic_publish("", tasks_queue, b"x" * 200_000)


@pytest.mark.parametrize(("delay", "rate", "seconds"), [(0.2, None, 0.2), (0, 200_000, 1.0)])
def test_a_delay_or_a_limit_holds_bytes_no_longer_than_it_should(delay, rate, seconds):
    loop = Mock()
    loop.time.return_value = 0.0
    forwarder = ByteForwarder(loop, Mock(is_closing=lambda: False))
    forwarder.set_delay(delay)
    forwarder.set_rate(rate)
    forwarder.send(b"x" * 200_000)
    while forwarder.held:
        wait, callback = loop.call_later.call_args.args
        loop.time.return_value += wait
        callback()
    assert loop.time() == pytest.approx(seconds, abs=0.01)


def test_a_task_is_redelivered_after_its_acknowledgement_was_swallowed(tap, ledger, connect, tasks_queue):
    sender = connect("sender").channel()
    sender.confirm_delivery()
    for number in (1, 2):
        sender.basic_publish("", tasks_queue, b"task", pika.BasicProperties(message_id=f"task {number}"))
    first = connect("worker-1")
    channel, deliveries = consumer(first, tasks_queue)
    receive(first, deliveries)
    channel.basic_ack(deliveries[0][0].delivery_tag)
    receive(first, deliveries, 2)
    assert tap.swallow_ack("worker-1") == 1
    assert ledger.counts().done == 1
    channel.basic_ack(deliveries[1][0].delivery_tag)
    with pytest.raises(AMQPConnectionError):
        first.process_data_events(PATIENCE)
    assert ledger.counts().done == 1  # the swallowed one does not count
    assert ledger.outcome("task 2") is Outcome.WAITING
    second = connect("worker-2")
    channel, deliveries = consumer(second, tasks_queue)
    receive(second, deliveries)
    method, body = deliveries[0]
    assert method.redelivered and body == b"task"
    channel.basic_ack(method.delivery_tag)
    until(lambda: ledger.counts().done == 2, "the second one's acknowledgement")
    assert sender.queue_declare(tasks_queue, passive=True).method.message_count == 0
    assert ledger.counts().published == 2
    again = [(event.task_id, event.worker) for event in ledger.events({Kind.REDELIVERED})]
    assert again == [("task 2", "worker-2")]


def test_a_publish_before_a_swallowed_acknowledgement_reaches_the_broker(tap, connect, tasks_queue, channel):
    """In one write, so that the tap gets both in one read: the publish is forwarded, the acknowledgement is not."""
    channel.basic_publish("", tasks_queue, b"one")
    worker = connect("worker-1")
    mine, deliveries = consumer(worker, tasks_queue)
    receive(worker, deliveries)
    tap.swallow_ack()
    tap.silence()
    mine.basic_publish("", tasks_queue, b"two")
    mine.basic_ack(1)
    tap.release()
    with pytest.raises(AMQPConnectionError):
        worker.process_data_events(PATIENCE)
    until(
        lambda: channel.queue_declare(tasks_queue, passive=True).method.message_count == 2,
        "the published message, and the requeued task",
    )


def test_a_message_is_in_the_queue_although_its_confirm_was_swallowed(
    tap, ledger, connect, tasks_queue, channel
):
    shop = connect("shop")
    mine = shop.channel()
    mine.confirm_delivery()
    mine.basic_publish("", tasks_queue, b"task", pika.BasicProperties(message_id="task 1"))
    assert tap.swallow_confirm("shop") == 1
    with pytest.raises(AMQPConnectionError):
        mine.basic_publish("", tasks_queue, b"task", pika.BasicProperties(message_id="task 2"))
    assert channel.queue_declare(tasks_queue, passive=True).method.message_count == 2
    assert [event.task_id for event in ledger.events({Kind.CONFIRMED})] == ["task 1"]
    assert ledger.counts().published == 2


def test_a_fault_without_a_name_affects_all_connections_and_a_wrong_name_is_refused(tap, connect):
    connect("worker-1"), connect("worker-2")
    assert tap.delay(0.01) == 2
    with pytest.raises(UsageError, match="'worker-3'") as caught:
        tap.cut("worker-3")
    assert "worker-1, worker-2" in caught.value.do
    assert tap.cut() == 2
    assert tap.cut() == 0


def test_scheduled_faults_happen_at_their_time(tap, connect, tasks_queue):
    connections = {name: connect(name) for name in ("worker-1", "worker-2")}
    tap.schedule(
        [
            (0.05, "delay", "worker-2", 0.15),
            (0.1, "cut", "worker-1"),
            (0.15, "cut", "worker-1"),  # it is closed by then, which is recorded
            (0.2, "disconnect", "nobody"),
        ]
    )
    with pytest.raises(AMQPConnectionError):
        connections["worker-1"].process_data_events(PATIENCE)
    until(lambda: len(tap.struck) == 4, "the schedule")
    assert [(one.fault, one.name, one.connections) for one in tap.struck] == [
        ("delay", "worker-2", 1),
        ("cut", "worker-1", 1),
        ("cut", "worker-1", 0),
        ("disconnect", "nobody", 0),
    ]
    assert [one.time for one in tap.struck] == sorted(one.time for one in tap.struck)
    assert round_trip(connections["worker-2"].channel(), tasks_queue) > 0.3


@pytest.mark.parametrize(
    "step",
    [
        (1, "explode", None),
        (1, "cut"),
        (-1, "cut", None),
        (1, "cut", 5),
        (1, "cut", None, 2),
        (1, "delay", None),
        (1, "delay", None, "long"),
        (1, "limit", None, 0),
        ("soon", "cut", None),
        "cut",
    ],
)
def test_an_invalid_schedule_is_refused_before_its_first_fault(tap, step):
    with pytest.raises(UsageError):
        tap.schedule([(0, "cut", None), step])
    assert not tap.struck


def test_closing_the_tap_is_not_recorded_as_a_crash_of_its_clients(broker, ledger, tasks_queue):
    with Tap(broker.parameters("tap"), ledger) as tap:
        parameters = pika.URLParameters(str(tap.parameters))
        parameters.client_properties = {"connection_name": "worker"}
        connection = pika.BlockingConnection(parameters)
        consumer(connection, tasks_queue)
    with pytest.raises(AMQPConnectionError):
        connection.process_data_events(PATIENCE)
    assert (tap.connections, tap.undecoded) == ([], 0)
    assert [event.kind for event in ledger.events()] == [Kind.CONNECTED, Kind.STOPPED]


@pytest.mark.parametrize("gone", [False, True])
def test_held_bytes_are_not_sent_to_a_closed_connection(gone):
    with closing(asyncio.new_event_loop()) as loop:
        transport = Mock(is_closing=lambda: gone)
        flow = ByteForwarder(loop, transport)
        flow.set_silent(True)
        flow.send(b"hello")
        flow.set_silent(False)
        assert (transport.write.call_count, flow.held) == (0 if gone else 1, 0)


def test_a_client_is_not_read_while_too_much_of_it_is_held_even_if_the_broker_reads_again(monkeypatch):
    monkeypatch.setattr(byte_forwarder, "MOST_HELD", 1000)
    with closing(asyncio.new_event_loop()) as loop:
        wire = Wire(loop)
        wire.say(CLIENT, hello())
        from_client = wire.tap.forwarders[CLIENT]
        wire.tap.sides[BROKER].pause_writing()  # the broker is slow
        from_client.set_silent(True)
        wire.say(CLIENT, b"x" * 2000)
        wire.tap.sides[BROKER].resume_writing()
        assert not wire.to_client.reading
        from_client.set_silent(False)
        assert wire.to_client.reading


def test_closed_connections_leave_no_files_threads_or_records(tap, connect):
    me = psutil.Process()
    count = me.num_handles if hasattr(me, "num_handles") else me.num_fds

    def open_and_close(times):
        for _ in range(times):
            connect("passing").close()

    open_and_close(50)
    until(lambda: not tap.connections, "the last one to be gone")
    before, threads = count(), threading.active_count()
    open_and_close(500)
    until(lambda: not tap.connections, "the last one to be gone")
    assert count() <= before + 2
    assert threading.active_count() <= threads + EXECUTOR_THREADS
    assert not tap._recorder._connections
