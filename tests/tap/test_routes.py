"""The queues that an exchange routes a message to, as in https://www.rabbitmq.com/docs/exchanges."""

import pika
import pytest
from support.waiting import until

from labkit import management
from labkit.management.api_objects import Binding, Exchange
from labkit.management.topology import Topology


def routes(kind, *ways):
    return Topology([], [Exchange("x", kind)], [Binding("x", *way) for way in ways])


@pytest.mark.parametrize(
    ("kind", "key", "taken", "left"),
    [
        ("direct", "a.*", ["a.*"], ["a.b", ""]),
        ("fanout", "a", ["a", "b", ""], []),
        ("topic", "a.*", ["a.b", "a."], ["a", "a.b.c", "b.a", ""]),
        ("topic", "a.#", ["a", "a.b", "a.b.c"], ["b", "b.a", ""]),
        ("topic", "#.a", ["a", "b.a", "c.b.a"], ["a.b", ""]),
        ("topic", "*.a.#.b", ["x.a.b", "x.a.y.z.b"], ["a.b", "x.a.b.y"]),
        ("topic", "#", ["", "a", "a.b"], []),
        ("topic", "", [""], ["a"]),
        ("headers", "a", ["a", "b"], []),
    ],
)
def test_a_binding_routes_the_same_messages_as_in_the_broker(channel, queue, kind, key, taken, left):
    found = routes(kind, (key, queue))
    assert [each for each in [*taken, *left] if found.routes("x", each)] == taken
    channel.queue_declare(queue, durable=True)
    exchange = f"{queue}.{kind}"
    channel.exchange_declare(exchange, kind, auto_delete=True)
    channel.queue_bind(queue, exchange, key)
    for each in [*taken, *left]:
        channel.basic_publish(exchange, each, b"x")
    got = [method.routing_key for _ in taken if (method := channel.basic_get(queue, auto_ack=True)[0])]
    assert got == taken and channel.basic_get(queue)[0] is None


HEADERS = {"format": "pdf", "pages": 3, "x-team": "a"}


@pytest.mark.parametrize(
    ("arguments", "takes"),
    [
        ({}, True),
        ({"format": "pdf"}, True),
        ({"format": "pdf", "pages": 4}, False),
        ({"x-match": "any", "format": "pdf", "pages": 4}, True),
        ({"x-match": "any"}, False),
        ({"format": None}, True),
        ({"size": None}, False),
        ({"pages": "3"}, False),
        ({"x-match": "all", "x-team": "b"}, True),
        ({"x-match": "any", "x-team": "a"}, False),
    ],
)
def test_a_headers_exchange_compares_headers_as_the_broker_does(channel, queue, arguments, takes):
    found = routes("headers", ("", queue, False, arguments))
    assert found.routes("x", "any", headers=HEADERS) == ({queue} if takes else set())
    channel.queue_declare(queue, durable=True)
    channel.queue_bind(queue, "amq.headers", "", arguments)
    channel.basic_publish("amq.headers", "any", b"x", pika.BasicProperties(headers=HEADERS))
    assert (channel.basic_get(queue, auto_ack=True)[0] is not None) == takes


def test_bindings_of_a_headers_exchange_differ_by_their_arguments():
    found = routes("headers", *(("", "tasks", False, {"format": format}) for format in ("pdf", "svg")))
    found.bind(Binding("x", "", "tasks"))  # as the management API lists it: without arguments
    found.unbind(Binding("x", "", "tasks", False, {"format": "pdf"}))
    assert [found.routes("x", "", headers={"format": each}) for each in ("pdf", "svg")] == [set(), {"tasks"}]


def test_the_arguments_of_bindings_from_before_the_tap_are_known(broker, channel, queue):
    channel.queue_declare(queue, durable=True)
    channel.queue_bind(queue, "amq.headers", "", {"format": "pdf"})
    found = Topology.of(broker)
    assert queue in found.routes("amq.headers", "", headers={"format": "pdf"})
    assert queue not in found.routes("amq.headers", "", headers={"format": "svg"})


def test_an_alternate_exchange_may_come_from_a_policy(broker, channel, queue):
    channel.queue_declare(queue, durable=True)
    exchange = f"{queue}.exchange"
    channel.exchange_declare(exchange, "direct", auto_delete=True)
    channel.queue_bind(queue, "amq.fanout")
    definition = {"alternate-exchange": "amq.fanout"}
    with management.of(broker) as api:
        path = f"policies/%2F/{exchange}"
        api.put(path, {"pattern": f"^{exchange}$", "definition": definition, "apply-to": "exchanges"})
        try:
            until(lambda: queue in Topology.of(broker).routes(exchange, "nowhere"), "the policy")
        finally:
            api.delete(path)


def test_an_alternate_exchange_gets_what_the_first_one_cannot_route(channel, new_queue):
    first, other, found = new_queue("first"), new_queue("other"), Topology()
    exchange, alternate = f"{first}.exchange", f"{other}.exchange"
    channel.exchange_declare(alternate, "fanout", auto_delete=True)
    channel.exchange_declare(
        exchange, "direct", auto_delete=True, arguments={"alternate-exchange": alternate}
    )
    found.declare_exchange(Exchange(alternate, "fanout"))
    found.declare_exchange(Exchange(exchange, "direct", alternate))
    for queue, source, key in ((first, exchange, "known"), (other, alternate, "")):
        channel.queue_declare(queue, durable=True)
        channel.queue_bind(queue, source, key)
        found.bind(Binding(source, key, queue))
    for key, queue in (("known", first), ("unknown", other)):
        assert found.routes(exchange, key) == {queue}
        channel.basic_publish(exchange, key, b"x")
        assert channel.basic_get(queue, auto_ack=True)[0].routing_key == key


@pytest.mark.parametrize("exchange", ["", "amq.direct"])
def test_a_message_also_goes_to_the_queues_named_in_its_headers_cc_and_bcc(tap, connect, new_queue, exchange):
    sender, queues = connect("sender").channel(), [new_queue() for _ in range(3)]
    for queue in queues:
        sender.queue_declare(queue, durable=True)
        sender.queue_bind(queue, "amq.direct", queue)
    first, copy, hidden = queues
    sender.basic_publish(
        exchange, first, b"x", pika.BasicProperties(headers={"CC": [copy, "no-queue"], "BCC": [hidden]})
    )
    until(lambda: tap.ledger.counts().waiting == 3, "a task in each queue")
    assert all(sender.basic_get(queue, auto_ack=True)[0] for queue in queues)
    until(lambda: tap.ledger.counts().handed_over == 3, lambda: f"them to be known: {tap.ledger.counts()}")


def test_an_unknown_kind_of_exchange_may_route_to_every_binding():
    assert routes("x-of-a-plugin", ("a", "tasks")).routes("x", "b") == {"tasks"}


def test_a_pattern_with_many_wildcards_is_matched_quickly():
    assert not routes("topic", ("#.a" * 50, "tasks")).routes("x", ".".join("b" * 120))


def test_unbound_and_deleted_queues_get_nothing():
    found = routes("direct", ("a", "one"), ("a", "two"), ("b", "two"), ("a", "y", True))
    found.bind(Binding("y", "", "three"))
    assert found.routes("x", "a") == {"one", "two", "three"}
    found.unbind(Binding("x", "a", "two"))
    assert (found.routes("x", "a"), found.routes("x", "b")) == ({"one", "three"}, {"two"})
    found.unbind(Binding("x", "a", "y", True))
    found.delete_queue("one")
    assert found.routes("x", "a") == set()


def test_an_exchange_that_is_declared_again_has_lost_its_bindings(tap, connect, new_queue):
    old, new, channel = new_queue("old"), new_queue("new"), connect("sender").channel()
    exchange = f"{old}.exchange"
    for queue in (old, new):
        channel.queue_declare(queue, durable=True)
        channel.exchange_declare(exchange, "fanout")
        channel.queue_bind(queue, exchange)
        if queue == old:
            channel.exchange_delete(exchange)
    channel.confirm_delivery()
    channel.basic_publish(exchange, "", b"x")
    channel.exchange_delete(exchange)
    until(lambda: tap.ledger.counts().published, "the task")
    assert tap.ledger.counts().published == 1, "only the new queue is bound"
