"""Publish the messages of failed tasks to another queue, and acknowledge them when the broker has confirmed that."""

import copy
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NamedTuple

import pika
from pika.channel import Channel
from pika.spec import Basic, BasicProperties

from labkit.clients.messages import ReceivedMessage
from labkit.ledger import Kind

COPIES = "CC"  # the header that names more queues; if it stayed, they would get another copy


class Step(NamedTuple):
    """Where a message is published next: the ``queue``, more ``headers``, and the event ``kind`` for the ledger."""

    queue: str
    headers: dict[str, Any]
    kind: Kind


@dataclass
class Republished:
    """A delivery on its way to another queue, until the broker has confirmed it."""

    delivery: ReceivedMessage
    error: BaseException
    step: Step
    returned: bool = False  # no such queue


class Republisher:
    """Publishes deliveries to other queues on a consumer's ``channel``.

    ``settle(delivery, error, kind)`` is called for each with what happened to it: ``kind`` is that of the step, or
    None where the broker refused it, or where there is no such queue.
    https://www.rabbitmq.com/docs/confirms#publisher-confirms
    """

    def __init__(
        self, channel: Channel, settle: Callable[[ReceivedMessage, BaseException, Kind | None], None]
    ) -> None:
        self._channel, self._settle = channel, settle
        self._unconfirmed: dict[int, Republished] = {}  # by publish number
        self._number = 0
        channel.add_on_return_callback(self._returned)
        channel.confirm_delivery(self._confirmed)

    @property
    def unconfirmed(self) -> int:
        """The number of messages that the broker has yet to confirm."""
        return len(self._unconfirmed)

    def publish(self, delivery: ReceivedMessage, error: BaseException, step: Step) -> None:
        self._number += 1
        self._unconfirmed[self._number] = Republished(delivery, error, step)
        properties = portable(delivery.properties)
        properties.delivery_mode = pika.DeliveryMode.Persistent.value
        if step.headers:
            properties.headers = {**(properties.headers or {}), **step.headers}
        self._channel.basic_publish("", step.queue, delivery.body, properties, mandatory=True)

    def _returned(self, _: Channel, method: Basic.Return, properties: BasicProperties, body: bytes) -> None:
        """Mark the message that no queue took: the broker names no number, and returns messages in their order."""
        for one in self._unconfirmed.values():
            sent = one.step.queue, one.delivery.properties.message_id, one.delivery.body
            if not one.returned and sent == (method.routing_key, properties.message_id, body):
                one.returned = True
                return

    def _confirmed(self, frame: Any) -> None:
        last, accepted = frame.method.delivery_tag, isinstance(frame.method, Basic.Ack)
        numbers = [n for n in self._unconfirmed if n == last or (frame.method.multiple and n < last)]
        for number in numbers:
            one = self._unconfirmed.pop(number)
            self._settle(one.delivery, one.error, one.step.kind if accepted and not one.returned else None)


def portable(properties: BasicProperties) -> BasicProperties:
    """Return a copy of a message's properties that another client may publish to another queue.

    ``user_id`` is removed, because it must be the publisher's own user, and ``expiration``, because the message would
    expire in the queue that is to keep it. RabbitMQ removes it from dead-lettered messages, too.
    https://www.rabbitmq.com/docs/validated-user-id, https://www.rabbitmq.com/docs/dlx#effects
    """
    fresh = copy.copy(properties)
    fresh.user_id = fresh.expiration = None
    if fresh.headers and COPIES in fresh.headers:
        fresh.headers = {name: value for name, value in fresh.headers.items() if name != COPIES}
    return fresh
