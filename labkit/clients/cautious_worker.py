"""A worker for a queue that may be somebody else's: it stops at a message that it can't read, and puts it back."""

import functools
from collections.abc import Callable
from typing import Any, NamedTuple

import pika
from pika.channel import Channel
from pika.exceptions import AMQPError
from pika.spec import BasicProperties

from labkit.base.log import ignoring
from labkit.base.words import as_text
from labkit.brokers import connect
from labkit.clients.link import Callback
from labkit.clients.republisher import portable
from labkit.clients.worker import Worker
from labkit.errors import LabError
from labkit.tasks.recognizing import why_unreadable
from labkit.tasks.task import APP_ID

DELIVERY_COUNT = "x-delivery-count"  # the header in which a quorum queue counts a message's failed deliveries


class Untouched(NamedTuple):
    """A delivery that goes back to its queue. ``properties`` is None if pika couldn't decode them."""

    tag: int
    properties: BasicProperties | None
    body: bytes


class CautiousWorker(Worker):
    """Checks each message as it arrives, before any setting can acknowledge or reject it.

    At the first message that isn't a task, the worker unsubscribes, requeues that message and all later ones, finishes
    the earlier tasks and stops. It subscribes to one queue, and doesn't poll.

    Args:
        sentences: As for ``why_unreadable``.
        delivery_limit: The queue's delivery limit, or None if it has none.

    Attributes:
        unreadable: Why the worker couldn't read a message, or None if it could read them all.
    """

    def __init__(
        self,
        parameters: pika.connection.Parameters,
        queue: str,
        *,
        sentences: bool,
        delivery_limit: int | None,
        **settings: Any,
    ) -> None:
        self.unreadable: str | None = None
        self._sentences = sentences
        self._delivery_limit = delivery_limit
        self._untouched: list[Untouched] = []
        super().__init__(parameters, queue, **settings)

    @property
    def leaving(self) -> bool:
        """Whether the worker has crashed, has been asked to stop, or has started the last task that it can read."""
        return super().leaving or (self.unreadable is not None and not self._runner.waiting)

    def _consume(self, channel: Channel, on_subscribed: Callable[[Any], None]) -> None:
        # pika discards a message whose headers it can't decode before a consumer sees it, so this has to come first.
        channel._on_deliver = functools.partial(self._screen, channel)  # type: ignore[method-assign]
        # With auto_ack=True, RabbitMQ would delete a message before it's checked, so ``_screen`` acknowledges instead.
        if self.prefetch and self.ack != "automatic":
            channel.basic_qos(prefetch_count=self.prefetch)
        channel.basic_consume(
            self.queue, self._on_message, consumer_tag=self.consumer_tags[0], callback=on_subscribed
        )

    def _screen(self, channel: Channel, method_frame: Any, header_frame: Any, body: bytes) -> None:
        """Pass a task on to the worker, or keep the delivery aside until the subscription has ended."""
        if not channel.is_open or self._intake is None:
            return
        tag = method_frame.method.delivery_tag
        properties = None if header_frame.decode_error else header_frame.properties
        if self.unreadable is None:
            self.unreadable = self._why_unreadable(properties, body)
        if self.unreadable is None:
            if self.ack == "automatic":
                channel.basic_ack(tag)
            self._on_message(channel, method_frame.method, header_frame.properties, body)
            return
        self._untouched.append(Untouched(tag, properties, body))
        if not self._intake.stopping:
            self._intake.stop(self._put_back)
            self._fill_slots()

    def _why_unreadable(self, properties: BasicProperties | None, body: bytes) -> str | None:
        if properties is None:
            return "its headers can't be decoded"
        content_type = as_text(properties.content_type) or None
        from_lab = properties.app_id == APP_ID
        return why_unreadable(body, content_type, from_lab=from_lab, sentences=self._sentences)

    def _before_close(self, close: Callback) -> None:
        def put_back_and_close() -> None:
            self._put_back()
            close()

        super()._before_close(put_back_and_close)

    def _put_back(self) -> None:
        """Return the untouched messages to the queue. The subscription must have ended, or they would come back."""
        messages, self._untouched = self._untouched, []
        channel = self._link.channel
        if channel is None or not channel.is_open:
            return
        copied = self._copy([message for message in messages if self._is_last_delivery(message)])
        for message in messages:
            if message.tag in copied:
                channel.basic_ack(message.tag)
            else:
                # Since RabbitMQ 4.3, this is the only way back that doesn't count toward a delivery limit.
                channel.basic_nack(message.tag, requeue=True)

    def _is_last_delivery(self, message: Untouched) -> bool:
        """Return True if requeuing may drop the message.

        https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling
        """
        if self._delivery_limit is None or message.properties is None:
            return False
        count = (message.properties.headers or {}).get(DELIVERY_COUNT, 0)
        return isinstance(count, int) and count >= self._delivery_limit

    def _copy(self, messages: list[Untouched]) -> set[int]:
        """Publish the messages to the back of the queue, and return the tags of those that RabbitMQ has confirmed."""
        copied: set[int] = set()
        if not messages:
            return copied
        # A refusal closes the channel, so it must not be the one that holds the deliveries.
        with ignoring(AMQPError, LabError), connect(self._link.nodes[0]) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for message in messages:
                assert message.properties is not None
                properties = portable(message.properties)
                if properties.headers:
                    properties.headers.pop(DELIVERY_COUNT, None)
                channel.basic_publish("", self.queue, message.body, properties, mandatory=True)
                copied.add(message.tag)
        return copied
