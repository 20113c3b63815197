"""Receive what the notebooks of a class send (``labkit.lesson.votes``), in a thread."""

import json
import secrets
import threading
from collections.abc import Callable
from typing import Any

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError

from labkit.base.log import logger
from labkit.brokers.connection import connect
from labkit.errors import LabError
from labkit.lesson.outbox import REPLY_TO
from labkit.lesson.votes import CHECK, EXCHANGE

RECONNECT_DELAY = 2.0  # seconds
POLL_INTERVAL = 0.2  # seconds between two checks whether the listener has been closed
RESULTS_QUEUE = "results"
UNUSED_QUEUE_EXPIRES = (
    3_600_000  # milliseconds until RabbitMQ deletes the queue of a dashboard that was killed
)


class VoteListener:
    """Calls ``receive(kind, message)`` once for each message of the class at ``url``, until ``close()``.

    ``kind`` selects one of ``votes.KINDS``. Messages wait in a durable queue while the listener is disconnected. The
    queue for ``votes.CHECK`` outlives the listener, so that the next one gets the results that arrive in between.

    A message's ``who`` is the sender's account only if the broker has verified it. Otherwise it is "anonymous:" plus
    whatever the sender calls itself. If ``receive`` raises OSError, it is called again with the same message.
    If it returns a dictionary, that is the reply to the sender.
    """

    def __init__(self, url: str, receive: Callable[[str, dict[str, Any]], object], kind: str = "#") -> None:
        self._parameters = pika.URLParameters(url)
        self._receive = receive
        self._kind = kind
        self._queue = RESULTS_QUEUE if kind == CHECK else f"dashboard-{secrets.token_hex(4)}"
        self._seen: set[tuple[str | None, str]] = set()  # by sender and message ID
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._listen, name="class", daemon=True)
        self._thread.start()

    def _listen(self) -> None:
        while not self._ended.is_set():
            try:
                with connect(self._parameters) as connection:
                    self._consume(connection)
            except LabError, AMQPError:  # the broker is restarting, or the class has ended
                logger.debug("Lost the connection to the class's broker.", exc_info=True)
                self._ended.wait(RECONNECT_DELAY)

    def _consume(self, connection: pika.BlockingConnection) -> None:
        """Process messages until the listener is closed."""
        temporary = self._queue != RESULTS_QUEUE
        expiry = {"x-expires": UNUSED_QUEUE_EXPIRES} if temporary else {}
        channel = connection.channel()
        channel.queue_declare(self._queue, durable=True, arguments={"x-queue-type": "classic", **expiry})
        channel.queue_bind(self._queue, EXCHANGE, self._kind)
        delivery: Any
        for delivery in channel.consume(self._queue, inactivity_timeout=POLL_INTERVAL):
            method, properties, body = delivery
            if method is not None:
                while not self._process(channel, method.routing_key, properties, body):
                    if self._ended.is_set():
                        return
                    connection.sleep(RECONNECT_DELAY)
                channel.basic_ack(method.delivery_tag)
            if self._ended.is_set():
                if temporary:
                    channel.queue_delete(self._queue)
                return

    def _process(
        self, channel: BlockingChannel, kind: str, properties: pika.BasicProperties, body: bytes
    ) -> bool:
        """Pass a message on unless it is a duplicate or malformed. Return False if it has to be tried again."""
        if (properties.user_id, properties.message_id) in self._seen:
            return True
        reply = None
        try:
            message = json.loads(body)
            reply = self._receive(kind, message | {"who": _sender(message, properties)})
        except OSError as error:
            logger.warning("An answer from the class couldn't be saved (%s). Trying again.", error)
            return False
        except Exception:  # every learner can publish anything
            logger.debug("Ignored a malformed message from the class.", exc_info=True)
        if properties.message_id:
            self._seen.add((properties.user_id, properties.message_id))
        # Any other address would let a learner publish to a queue with the teacher's permissions.
        if isinstance(reply, dict) and str(properties.reply_to).startswith(f"{REPLY_TO}."):
            answers = pika.BasicProperties(correlation_id=properties.message_id)
            channel.basic_publish("", str(properties.reply_to), json.dumps(reply), answers)
        return True

    def close(self) -> None:
        """End the connection to the broker."""
        self._ended.set()
        self._thread.join(5)


def _sender(message: dict[str, Any], properties: pika.BasicProperties) -> str:
    """Return the verified account, or else a name that no account can have; "" if the message names no sender."""
    if properties.user_id:
        return properties.user_id
    return f"anonymous:{message['who']}" if message.get("who") else ""
