"""A lab's tap keeps a client away from every queue that the lab didn't create."""

import asyncio
import socket
from concurrent.futures import ThreadPoolExecutor

import pika
import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from pika import frame, spec
from pika.exceptions import AMQPConnectionError, ChannelClosedByBroker

from labkit import Lab, management, tasks
from labkit.brokers.ownership import Ownership
from labkit.clients.producer import Route
from labkit.clients.retries import Retries
from labkit.errors import ForeignQueueError, UsageError
from labkit.tap.amqp_frames import HEADER
from labkit.tap.queue_guard import QueueGuard


@pytest.fixture
def guest(own_user):
    """A lab next to the queue ``orders``, which has one message and is bound to ``shop``, as ``front`` is."""
    with pika.BlockingConnection(own_user.parameters("company")) as connection:
        channel = connection.channel()
        for exchange in ("shop", "front", "unused"):
            channel.exchange_declare(exchange, "fanout")
        channel.exchange_bind("shop", "front")
        channel.queue_bind("orders", "shop")
    with management.of(own_user) as api:
        before = contents(api)
        with Lab("guest", broker=own_user, seconds_per_dot=0.01, progress=False) as lab:
            yield lab
        assert contents(api) == before
    with pika.BlockingConnection(own_user.parameters("company")) as connection:
        method, _, body = connection.channel().basic_get("orders")
    assert (body, method.redelivered, method.message_count) == (b"1", False, 0)


def contents(api):
    return {queue.name for queue in api.queues()}, api.exchanges(), api.bindings()


def ignore(*_):
    pass


def take_the_last_declared(channel):
    channel.queue_declare("orders", passive=True)
    channel.basic_get("", auto_ack=True)


def copy_to_orders(header):
    return lambda channel: channel.basic_publish(
        "", "mine", b"", pika.BasicProperties(headers={header: ["orders"]})
    )


DEAD_LETTERS = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders"}
REQUESTS = {
    "consume": lambda channel: channel.basic_consume("orders", ignore, auto_ack=True),
    "get": lambda channel: channel.basic_get("orders", auto_ack=True),
    "get without a name": take_the_last_declared,
    "declare and purge": lambda channel: channel.queue_purge(
        channel.queue_declare("orders", durable=True).method.queue
    ),
    "purge": lambda channel: channel.queue_purge("orders"),
    "delete": lambda channel: channel.queue_delete("orders"),
    "publish": lambda channel: channel.basic_publish("", "orders", b"2"),
    "publish to an exchange": lambda channel: channel.basic_publish("shop", "", b"2"),
    "publish through two exchanges": lambda channel: channel.basic_publish("front", "", b"2"),
    "CC": copy_to_orders("CC"),
    "BCC": copy_to_orders("BCC"),
    "dead letters": lambda channel: channel.queue_declare("new", durable=True, arguments=DEAD_LETTERS),
    "alternate": lambda channel: channel.exchange_declare("new", arguments={"alternate-exchange": "shop"}),
    "bind": lambda channel: channel.queue_bind("orders", "unused"),
    "unbind": lambda channel: channel.queue_unbind("orders", "shop", "orders"),
    "copy its messages": lambda channel: channel.queue_bind("mine", "shop"),
    "unbind an exchange": lambda channel: channel.exchange_unbind("shop", "front"),
}


def test_every_way_to_touch_a_foreign_queue_is_refused_by_name(guest):
    guest.queue("mine")
    tap = guest.tap()
    for name, request in REQUESTS.items():
        channel = pika.BlockingConnection(tap.parameters).channel()
        with pytest.raises(AMQPConnectionError, match="403.*'orders'"):
            request(channel)
            channel.basic_qos(prefetch_count=1)  # a publish has no reply
        with pytest.raises(ForeignQueueError) as caught:
            guest.wait(lambda: False, "the refusal")
        assert caught.value.queue == "orders", name
    assert guest.depth("mine") == (0, 0)


def test_a_policy_cannot_pass_the_labs_messages_on_to_a_foreign_queue(guest, broker):
    policies = {
        "queues": {"dead-letter-exchange": "", "dead-letter-routing-key": "orders"},
        "exchanges": {"alternate-exchange": "shop"},
    }
    with management.of(broker) as api:
        for kind, definition in policies.items():
            api.put(
                f"policies/company/for-{kind}",
                {"pattern": "^jobs", "apply-to": kind, "definition": definition},
            )
    for act in (guest.queue, guest.name):
        with pytest.raises(ForeignQueueError, match=r"'jobs'.*'orders'"):
            act("jobs")
    for method in ("queue_declare", "exchange_declare"):
        channel = pika.BlockingConnection(guest.tap().parameters).channel()
        with pytest.raises(AMQPConnectionError, match=r"403.*'jobs'.*'orders'"):
            getattr(channel, method)("jobs", durable=True)
    guest.begin()
    own_dead_letters = DEAD_LETTERS | {"x-dead-letter-routing-key": guest.queue("failed")}
    assert guest.depth(guest.queue("jobs", arguments=own_dead_letters)) == (0, 0)


def test_redeclaring_a_foreign_queue_is_an_error_only_if_the_arguments_differ(guest):
    with pika.BlockingConnection(guest.tap().parameters) as connection:
        channel = connection.channel()
        channel.queue_declare("orders", durable=True)
        with pytest.raises(ChannelClosedByBroker, match="404"):
            channel.basic_get("missing")
        guest.workspace.session.ownership.raise_refusal()
        with pytest.raises(ChannelClosedByBroker, match="406"):
            connection.channel().queue_declare("orders", durable=True, arguments={"x-max-length": 1})
    with pytest.raises(ForeignQueueError, match="'orders'"):
        guest.finish()


def test_a_foreign_exchange_is_not_deleted_even_if_its_name_is_reserved(guest):
    guest.name("unused")
    with pytest.raises(AMQPConnectionError, match="403.*'unused'"):
        pika.BlockingConnection(guest.tap().parameters).channel().exchange_delete("unused")


def test_what_a_client_creates_is_its_own_and_is_deleted_with_the_lab(guest):
    with guest.tap() as parameters, pika.BlockingConnection(parameters) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        assert channel.queue_declare("orders", passive=True).method.message_count == 1
        channel.exchange_declare("events", "fanout")
        channel.queue_declare("jobs", durable=True)
        private = channel.queue_declare("", exclusive=True).method.queue
        for queue in ("jobs", private):
            channel.queue_bind(queue, "events")
        channel.queue_bind("jobs", "amq.topic", "#")
        channel.basic_consume("amq.rabbitmq.reply-to", ignore, auto_ack=True)
        large = bytes(1_000_000)
        for exchange, key in (("events", ""), ("amq.topic", "any"), ("", "jobs"), ("", "nowhere")):
            channel.basic_publish(exchange, key, large)
        assert channel.basic_get(private, auto_ack=True)[2] == large
        assert channel.queue_purge("jobs").method.message_count == 3


def test_another_virtual_host_is_guarded_although_the_lab_has_its_own(guest, lab):
    with lab.tap() as parameters:
        parameters.virtual_host = "company"
        with pytest.raises(AMQPConnectionError, match="403.*'orders'"):
            pika.BlockingConnection(parameters).channel().queue_purge("orders")


def test_another_protocol_does_not_reach_a_shared_broker(guest):
    with socket.create_connection(("127.0.0.1", guest.tap().port)) as client:
        client.sendall(b"AMQP\x03\x01\x00\x00")
        assert b"AMQP 1.0" in client.recv(1000)
    with pytest.raises(UsageError, match=r"AMQP 1\.0"):
        guest.finish()


def test_the_built_in_clients_are_refused_before_they_connect(guest):
    mine = guest.queue("mine")
    workload = tasks.equal(1)
    for act in (
        lambda: guest.workers(1, "orders"),
        lambda: guest.workers(1, [mine, "orders"], poll_interval=0.01),
        lambda: guest.workers(1, mine, on_error="dead-letter", dead_letter_queue="orders"),
        lambda: guest.workers(1, mine, retries=Retries("orders", (1,), 2)),
        lambda: guest.processes(1, "orders"),
        lambda: guest.publish("orders", tasks.equal(1)),
        lambda: guest.publish(mine, tasks.equal(1), exchange="shop"),
        lambda: guest.publish(mine, workload, routes={workload[0].id: Route("orders")}),
        lambda: guest.publish(mine, tasks.equal(1), routes=lambda _: Route("orders")),
        lambda: guest.queue("new", arguments=DEAD_LETTERS),
    ):
        with pytest.raises(ForeignQueueError, match="'orders'"):
            act()
        guest.begin()


class FakeOwnership(Ownership):
    def _exists(self, vhost, kind, name):
        return name == "theirs"


@seed(136)
@settings(max_examples=60, deadline=None)
@given(st.lists(st.sampled_from(["a", "b", "c", "theirs"]), max_size=6), st.integers(1, 60))
def test_exactly_the_bytes_before_a_refused_request_pass_however_they_are_split(queues, chunk):
    pieces = [HEADER, frame.Method(0, spec.Connection.Open("/")).marshal()]
    pieces += [frame.Method(1, spec.Basic.Get(queue=queue)).marshal() for queue in queues]
    stream = b"".join(pieces)
    sent, refused = [], []

    async def feed():
        guard = QueueGuard(
            FakeOwnership(None), str, send=sent.append, refuse=refused.append, set_reading=ignore
        )
        for start in range(0, len(stream), chunk):
            guard.from_client(stream[start : start + chunk])
        while others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others)

    with ThreadPoolExecutor(1) as thread:  # a browser test may have left an event loop running in this one
        thread.submit(asyncio.run, feed()).result()
    allowed = 2 + [*queues, "theirs"].index("theirs")
    assert b"".join(sent) == b"".join(pieces[:allowed])
    assert len(refused) == ("theirs" in queues)
