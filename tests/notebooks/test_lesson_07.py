"""The checks of lesson 07 refuse typical mistakes and accept right answers, and its memory alarm blocks publishers."""

import pika
import pytest
from pika.exceptions import AMQPConnectionError, AMQPError, NackError, UnroutableError
from support.exercise_answers import accepted, refused, variant

from labkit.base.waiting import becomes_true
from labkit.brokers.faults import can_alarm
from labkit.exercises import Mark, lesson_07

PERSISTENT = pika.BasicProperties(delivery_mode=2)
NOT_TAKEN = (NackError, UnroutableError)

# ---------------------------------------------------------------- deliver


def one_by_one(channel, orders, properties=PERSISTENT, mandatory=True, caught=NOT_TAKEN):
    channel.confirm_delivery()
    left = []
    for queue, order in orders:
        try:
            channel.basic_publish("", queue, order, properties, mandatory=mandatory)
        except caught:
            left.append(order)
    return left


def looking_first(channel, orders):
    """A passive declaration fails if there is no queue, and a nack arrives if there is no room."""
    left = set()
    for queue, order in orders:
        asking = channel.connection.channel()
        try:
            asking.queue_declare(queue, passive=True)
        except AMQPError:
            left.add(order)
            continue
        left |= set(one_by_one(asking, [(queue, order)], mandatory=False))
        asking.close()
    return left


def with_the_return_callback(channel, orders):
    """A callback receives the returns, and an exception reports a nack."""
    left = []
    channel.add_on_return_callback(lambda channel, method, properties, body: left.append(body))
    channel.confirm_delivery()
    for queue, order in orders:
        try:
            channel.basic_publish("", queue, order, PERSISTENT, mandatory=True)
        except UnroutableError:
            channel.connection.process_data_events(0)
        except NackError:
            left.append(order)
    return left


LEFT, NACKED = "lost.append(order)", " or isinstance(confirm, pika.spec.Basic.Nack)"


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"mandatory=True": "mandatory=False", LEFT: "pass"}, "never reached a queue"),
        ({"mandatory=True": "mandatory=False"}, "a queue doesn't exist"),
        ({NACKED: ""}, "only had room for order 4"),
        ({LEFT: f"{LEFT}; break"}, "after the first error"),
        ({"return lost": "return [order for _, order in orders]"}, "creates a duplicate"),
        ({"in orders:": "in [each for each in orders for _ in range(2)]:"}, "creates a duplicate"),
        ({"delivery_mode=2": ""}, "aren't persistent"),
        ({"return lost": "return len(lost)"}, "Return a list"),
    ],
)
def test_a_producer_that_loses_orders_unnoticed_is_refused(changes, said, broker):
    refused(lesson_07.deliver, variant(lesson_07.deliver, changes), said)


def test_a_producer_that_expects_only_returned_messages_is_refused(broker):
    def only_returned_messages(channel, orders):
        return one_by_one(channel, orders, caught=UnroutableError)

    refused(lesson_07.deliver, only_returned_messages, "raised NackError")


@pytest.mark.parametrize("right", [one_by_one, looking_first, with_the_return_callback])
def test_a_producer_that_returns_the_lost_orders_is_accepted(broker, right):
    accepted(lesson_07.deliver, right, "4 orders reached their queues")


def test_a_list_of_pairs_is_as_good_as_one_of_orders(broker):
    def deliver(channel, orders):
        in_no_queue = one_by_one(channel, orders)
        return [pair for pair in orders if pair[1] in in_no_queue]

    accepted(lesson_07.deliver, deliver, "4 orders reached their queues")


# ---------------------------------------------------------------- next_step


RIGHT_STEPS = {"Basic.Ack": "a", "Basic.Nack": "c", "returned": "d", "no answer": "b"}


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"no answer": "a"}, "in doubt"),
        ({"returned": "b"}, "fix the name"),
        ({"Basic.Nack": "b"}, "refuse it again"),
        ({"Basic.Ack": "e"}, "from a to d"),
    ],
)
def test_a_wrong_step_is_refused_with_the_reason(wrong, said):
    result = lesson_07.next_step.check(RIGHT_STEPS | wrong)
    assert result.mark is Mark.WRONG and said in result.message


def test_the_right_steps_are_accepted():
    assert lesson_07.next_step.check(RIGHT_STEPS).mark is Mark.RIGHT


# ---------------------------------------------------------------- settle


def by_a_list_of_states(count, frames):
    states = [None] * (count + 1)
    for what, tag, multiple in frames:
        for each in range(1 if multiple else tag, tag + 1):
            states[each] = states[each] or what
    return (
        [each for each in range(1, count + 1) if states[each] is None],
        [each for each in range(1, count + 1) if states[each] == "nack"],
    )


RETURN = "return in_doubt, refused"


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({" or (multiple and t < tag)": ""}, "every tag up to its own"),
        ({"multiple and ": ""}, "only its own tag"),
        ({'"nack"': '"no"'}, "nack can have multiple"),
        ({RETURN: "return in_doubt | refused, refused"}, "nack can have multiple"),
        ({"t in in_doubt": "t in range(1, count + 1)"}, "nack can have multiple"),
        ({RETURN: "return set()"}, "two sets"),
        ({RETURN: "return set(), set()"}, "every tag up to its own"),
    ],
)
def test_a_wrong_result_for_the_frames_is_refused_with_an_example(changes, said):
    refused(lesson_07.settle, variant(lesson_07.settle, changes), said)


def test_lists_instead_of_sets_are_accepted():
    accepted(lesson_07.settle, by_a_list_of_states)


# ---------------------------------------------------------------- what the lesson shows


def test_the_broker_shows_which_producer_publishes_to_no_queue(lab):
    lesson_07.keep_publishing(lab, "web-orders", lab.queue("web"))
    lesson_07.keep_publishing(lab, "typo-orders", lab.name("typo"))

    def dropped():
        """Return the clients whose messages reached no queue; a channel may be listed before its connection."""
        names = {one.name: one.user_provided_name for one in lab.management.connections()}
        return {
            names.get(one["connection_details"]["name"])
            for one in lab.management.get("channels")
            if one["connection_details"] and (one.get("message_stats") or {}).get("drop_unroutable")
        }

    lab.wait(lambda: dropped() == {"typo-orders"}, "the broker to count what is dropped")
    lab.wait(lambda: lab.depth(lab.name("web"))[0] > 0, "what is not")
    (name,) = [
        one["name"]
        for one in lab.management.get("channels")
        if (one.get("message_stats") or {}).get("drop_unroutable")
    ]
    port = name.partition(" -> ")[0].rpartition(":")[2]
    assert port in lesson_07.channel_of(lab, "typo-orders")
    assert port not in lesson_07.channel_of(lab, "web-orders")


@pytest.mark.night
def test_the_page_shows_the_rate_of_dropped_messages_at_any_moment(lab):
    """RabbitMQ shows 0 for whole minutes if it collects statistics more often than it keeps them."""
    lesson_07.keep_publishing(lab, "typo-orders", lab.name("typo"))

    def rate():
        stats = [one.get("message_stats") or {} for one in lab.management.get("channels")]
        return sum(one.get("drop_unroutable_details", {}).get("rate", 0) for one in stats)

    lab.wait(rate, "a rate")
    assert not becomes_true(lambda: rate() == 0, timeout=40, poll=0.5)


@pytest.mark.timeout(300)
def test_the_order_of_a_blocked_publisher_can_be_stored_when_the_alarm_ends(broker, lab):
    if not can_alarm(broker):
        pytest.skip("This broker is not the lab's own.")
    queue = lab.queue("blocked")

    def order_now():
        with pika.BlockingConnection(lab.parameters("shop", blocked_connection_timeout=2)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            try:
                channel.basic_publish("", queue, b"order")
                return "confirmed"
            except AMQPConnectionError as error:
                return repr(error)

    for _ in range(3):  # it is in doubt: now and then RabbitMQ drops it
        said, during, after = lesson_07.alarmed(lab, order_now, queue)
        assert "ConnectionBlockedTimeout" in said, "the alarm struck"
        if after:
            break
    assert (during, after) == (0, 1)
    assert order_now() == "confirmed", "it is over"
