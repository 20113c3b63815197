"""Tasks that a worker republishes to another queue: none is lost, and none keeps properties that would harm it."""

import pika
import pytest
from pika.spec import Basic, BasicProperties

from labkit.clients.messages import ReceivedMessage
from labkit.clients.republisher import Republisher, Step
from labkit.ledger import Kind

pytestmark = pytest.mark.quick

ERROR = ValueError("cannot be done")


class Channel:
    """A fake pika channel, to which the test sends the broker's answers."""

    def __init__(self):
        self.published = []

    def add_on_return_callback(self, callback):
        self._returned = callback

    def confirm_delivery(self, callback):
        self._confirmed = callback

    def basic_publish(self, exchange, routing_key, body, properties, mandatory):
        self.published.append((routing_key, body, properties))

    def return_message(self, number):
        queue, body, properties = self.published[number - 1]
        self._returned(self, Basic.Return(312, "NO_ROUTE", "", queue), properties, body)

    def confirm(self, number, multiple=False, answer=Basic.Ack):
        self._confirmed(pika.frame.Method(1, answer(number, multiple)))


@pytest.fixture
def moved():
    """Three republished tasks that are not yet confirmed: the first two to "one", the third to "two"."""
    channel, settled = Channel(), {}
    republisher = Republisher(channel, lambda delivery, _, kind: settled.update({delivery.tag: kind}))
    for tag, queue in enumerate(["one", "one", "two"], start=1):
        delivery = ReceivedMessage(tag, f"task-{tag}", BasicProperties(message_id=f"task-{tag}"), b"x", False)
        republisher.publish(delivery, ERROR, Step(queue, {}, Kind.DEAD_LETTERED))
    return channel, settled


def test_a_returned_task_is_requeued_and_not_the_one_confirmed_next(moved):
    channel, settled = moved
    channel.return_message(2)
    channel.confirm(1)
    channel.confirm(2)
    channel.confirm(3)
    assert settled == {1: Kind.DEAD_LETTERED, 2: None, 3: Kind.DEAD_LETTERED}


def test_of_several_tasks_confirmed_at_once_only_the_returned_ones_are_requeued(moved):
    channel, settled = moved
    channel.return_message(1)
    channel.return_message(3)
    channel.confirm(3, multiple=True)
    assert settled == {1: None, 2: Kind.DEAD_LETTERED, 3: None}


def test_a_refused_task_is_requeued(moved):
    channel, settled = moved
    channel.confirm(1, answer=Basic.Nack)
    channel.confirm(2)
    assert settled == {1: None, 2: Kind.DEAD_LETTERED}


def test_two_identical_tasks_that_are_returned_are_both_requeued():
    channel, settled = Channel(), {}
    republisher = Republisher(channel, lambda delivery, _, kind: settled.update({delivery.tag: kind}))
    for tag in (1, 2):
        delivery = ReceivedMessage(tag, "same", BasicProperties(), b"same", False)
        republisher.publish(delivery, ERROR, Step("gone", {}, Kind.DELAYED))
    channel.return_message(1)
    channel.return_message(2)
    channel.confirm(2, multiple=True)
    assert settled == {1: None, 2: None}


def test_a_republished_task_keeps_its_properties_except_expiration_user_id_and_cc():
    channel = Channel()
    properties = BasicProperties(
        message_id="m", correlation_id="c", reply_to="r", priority=3, type="t", expiration="100", user_id="ada",
        headers={"colour": "blue", "CC": ["elsewhere"]},
    )  # fmt: skip
    step = Step("wait", {"x-attempt": 1}, Kind.DELAYED)
    Republisher(channel, lambda *_: None).publish(
        ReceivedMessage(1, "m", properties, b"x", False), ERROR, step
    )
    ((_, _, sent),) = channel.published
    assert sent == BasicProperties(
        message_id="m", correlation_id="c", reply_to="r", priority=3, type="t", delivery_mode=2,
        headers={"colour": "blue", "x-attempt": 1},
    )  # fmt: skip
    assert properties.expiration == "100" and "CC" in properties.headers
