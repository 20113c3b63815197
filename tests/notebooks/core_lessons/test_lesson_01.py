"""The exercises of lesson 01 refuse typical mistakes by what the broker did, and accept right answers."""

import pytest
from support.notebooks.exercise_answers import accepted, refused

from labkit.exercises import Wrong, lesson_01

# ---------------------------------------------------------------- take_orders


CLASSIC = {"x-queue-type": "classic"}


def a_queue(channel):
    return channel.queue_declare("", exclusive=True, arguments=CLASSIC).method.queue


def one_queue_for_both(channel, mail, books, orders):
    queue = a_queue(channel)
    for service in (mail, books):
        channel.basic_consume(queue, on_message_callback=service)
    for order in orders:
        channel.basic_publish("", queue, order)


def everything_twice_into_one_queue(channel, mail, books, orders):
    one_queue_for_both(channel, mail, books, [order for order in orders for _ in range(2)])


def two_queues_and_one_of_them_published_to(channel, mail, books, orders):
    first, second = a_queue(channel), a_queue(channel)
    channel.basic_consume(first, mail)
    channel.basic_consume(second, books)
    for order in orders:
        channel.basic_publish("", first, order)


def bound_to_no_exchange(channel, mail, books, orders):
    for service in (mail, books):
        channel.basic_consume(a_queue(channel), service)
    for order in orders:
        channel.basic_publish("amq.fanout", "", order)


def twice_to_each(channel, mail, books, orders):
    first, second = a_queue(channel), a_queue(channel)
    channel.basic_consume(first, mail)
    channel.basic_consume(second, books)
    for order in orders * 2:
        channel.basic_publish("", first, order)
        channel.basic_publish("", second, order)


def half_the_orders_for_each(channel, mail, books, orders):
    first, second = a_queue(channel), a_queue(channel)
    channel.basic_consume(first, mail)
    channel.basic_consume(second, books)
    for number, order in enumerate(orders):
        channel.basic_publish("", (first, second)[number % 2], order)


def to_a_missing_exchange(channel, mail, books, orders):
    channel.queue_bind(a_queue(channel), exchange="no such exchange")


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (
            one_queue_for_both,
            "'email' received 6 and 'billing' received 6. Both services consume from the same queue",
        ),
        (
            everything_twice_into_one_queue,
            "'email' received 12 and 'billing' received 12. Both services consume from the same queue",
        ),
        (two_queues_and_one_of_them_published_to, "never reach the billing service"),
        (bound_to_no_exchange, "'email' received 0 and 'billing' received 0"),
        (twice_to_each, "once"),
        (half_the_orders_for_each, "never reach the email service"),
        (to_a_missing_exchange, "NOT_FOUND"),
    ],
)
def test_a_wrong_take_orders_is_refused_by_what_each_service_received(wrong, said, broker):
    refused(lesson_01.take_orders, wrong, said)


def published_to_each_queue(channel, mail, books, orders):
    queues = [a_queue(channel), a_queue(channel)]
    channel.basic_consume(queues[0], mail, auto_ack=True)
    channel.basic_consume(queues[1], on_message_callback=books, auto_ack=True)
    for order in orders:
        for queue in queues:
            channel.basic_publish("", queue, order)


def by_an_exchange_of_its_own(channel, mail, books, orders):
    name = f"orders {id(orders)}"
    channel.exchange_declare(name, "direct", auto_delete=True)
    for service in (mail, books):
        own = channel.connection.channel()
        queue = a_queue(own)
        own.queue_bind(queue, name, "order")
        own.basic_consume(queue, service)
    for order in orders:
        channel.basic_publish(name, "order", order)


@pytest.mark.parametrize("right", [published_to_each_queue, by_an_exchange_of_its_own])
def test_a_queue_for_each_service_is_accepted_with_any_routing(right, broker):
    accepted(lesson_01.take_orders, right)


# ---------------------------------------------------------------- share

ADA, BEN = "channel.basic_consume(queue, ada)", "channel.basic_consume(queue, ben)"
QOS = "channel.basic_qos(prefetch_count=1)"
PUBLISH = 'for task in tasks:\n        channel.basic_publish("", queue, task)'


@pytest.mark.parametrize(
    ("steps", "said"),
    [
        ([PUBLISH, ADA, BEN], "delivered 12 tasks to ada and 0 to ben. One of them subscribed too late"),
        ([ADA, PUBLISH, BEN], "delivered 12 tasks to ada and 0 to ben. One of them subscribed too late"),
        ([BEN, ADA, PUBLISH], "ben received the first task"),
        ([ADA, BEN, PUBLISH, PUBLISH], "once"),
        ([QOS, ADA, BEN, PUBLISH], "prefetch limit keeps 10 tasks in the queue"),
        ([QOS, PUBLISH, ADA, BEN], "prefetch limit keeps 10 tasks in the queue"),
        ([QOS, ADA, BEN, "tasks = tasks[:2]", PUBLISH], "Publish each of the 12 tasks once"),
        ([ADA, BEN, PUBLISH, "channel.start_consuming()"], "start_consuming"),
        (['channel.basic_consume("no such queue", ada)'], "NOT_FOUND"),
        ([PUBLISH], "subscribed"),
    ],
)
def test_a_wrong_share_is_refused_by_what_rabbitmq_did(steps, said, broker):
    refused(lesson_01.share, share(steps), said)


def share(steps):
    """Return a function that does these steps."""
    exec("\n    ".join(["def share(channel, queue, tasks, ada, ben):", *steps]), names := {})
    return names["share"]


def test_a_block_of_messages_for_each_consumer_is_refused():
    messages = [b"%d" % number for number in range(12)]
    with pytest.raises(Wrong, match="every other"):
        lesson_01._judge_share(messages[:6], messages[6:], messages)


def test_sharing_over_two_channels_is_accepted(broker):
    accepted(lesson_01.share, share([ADA, "channel = channel.connection.channel()", BEN, PUBLISH]))


def test_polling_is_not_prolonged_on_a_broker_with_the_labs_settings(broker):
    if not broker.can_restart:
        pytest.skip("The lab didn't configure this broker.")
    assert lesson_01.refresh_interval(broker) == 1
