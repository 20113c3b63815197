"""Arguments that earlier releases offered for the tap still have their effect."""

import pika
import pytest
from support.waiting import until

from labkit.lab.lab_tap import bindings_of
from labkit.tap import Tap, TappedConnection, amqp_events


def test_dead_letters_says_which_queues_have_a_dead_letter_policy(broker, ledger, new_queue):
    with_policy, without_policy = new_queue(), new_queue()
    tap = Tap(broker.parameters("tap"), ledger, dead_letters=lambda queue: queue == with_policy)
    with tap, pika.BlockingConnection(tap.parameters) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for queue in (with_policy, without_policy):
            channel.queue_declare(queue, durable=True)
            channel.basic_publish("", queue, b"task", pika.BasicProperties(message_id=queue))
            channel.basic_reject(channel.basic_get(queue)[0].delivery_tag, requeue=False)
    outcomes = {task: outcome.value for task, outcome in ledger.outcomes().items()}
    assert outcomes == {with_policy: "dead-lettered", without_policy: "lost"}


@pytest.mark.parametrize("source", ["events", "the broker"])
def test_bindings_says_what_was_declared_before_the_tap(lab, ledger, source):
    exchange = lab.name("jobs")
    queue = lab.queue("work", arguments={"x-dead-letter-exchange": "amq.fanout"})
    dead = lab.queue("dead")
    with lab.channel() as channel:
        channel.queue_bind(dead, "amq.fanout")
        channel.exchange_declare(exchange, "direct")
        channel.queue_bind(queue, exchange, "mine")
    events = [
        amqp_events.QueueDeclared(queue, False, True, dead_letters_to=("amq.fanout", "")),
        amqp_events.ExchangeDeclared(exchange, "direct"),
        amqp_events.Bound(exchange, "mine", queue),
        amqp_events.Bound("amq.fanout", "", dead),
    ]
    bindings = events.copy if source == "events" else bindings_of(lab.broker)
    tap = Tap(lab.parameters("tap"), ledger, bindings=bindings)
    with tap, pika.BlockingConnection(tap.parameters) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for key in ("mine", "unbound"):
            channel.basic_publish(exchange, key, b"task")
        assert (ledger.counts().published, ledger.counts().waiting) == (1, 1)
        channel.basic_reject(channel.basic_get(queue)[0].delivery_tag, requeue=False)
        until(lambda: ledger.counts().dead_lettered == 1, "the task to be dead-lettered")


def test_a_tapped_connection_takes_its_consumers_or_derives_them():
    fields = {"name": "Ada", "pid": None, "opaque": "", "undecoded": 0, "swallowed": 0}
    subscription = amqp_events.Subscribed(1, "tag", "work", False, 1)
    assert TappedConnection(consumers=("work",), **fields).consumers == ("work",)
    assert TappedConnection(subscriptions=(subscription,), **fields).consumers == ("work",)
