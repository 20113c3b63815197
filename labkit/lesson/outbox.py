"""Publish a learner's answers in the background, and keep each one until the class's broker has confirmed it.

A message whose confirm is lost gets published again, so every message has an ID by which the teacher's side recognizes
duplicates. https://www.rabbitmq.com/docs/reliability

The teacher's page answers a vote with direct reply-to, so learners need no queue and no permission to read.
https://www.rabbitmq.com/docs/direct-reply-to
"""

import hashlib
import itertools
import secrets
import threading
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import ChannelClosedByBroker

from labkit.base.log import logger
from labkit.base.paths import state_directory, write_private
from labkit.brokers.connection import connect
from labkit.errors import SetupError

EXCHANGE = "votes"
CHECK = "check"  # the routing key of exercise results
REPLY_TO = "amq.rabbitmq.reply-to"
REPLY_TIMEOUT = 10.0  # seconds; there is no reply if the teacher's JupyterLab isn't running
REPLY_POLL_INTERVAL = 0.05  # seconds
SEND_TIMEOUT = 5  # seconds for the class's broker to accept a connection or a message
FIRST_RETRY_DELAY = 0.25  # seconds; it doubles with every failed attempt
MAX_RETRY_DELAY = 4.0  # seconds
HASH_ROUNDS = 100_000  # slow enough that nobody can try all login codes


@dataclass(frozen=True)
class _Message:
    id: str
    kind: str
    body: bytes
    on_reply: Callable[[bytes], object] | None = None


class Outbox:
    """The unconfirmed messages for the class at ``address``, and the thread that publishes them.

    Exercise results count toward a grade, so they wait in the state folder: if this kernel exits first, the learner's
    next notebook in the same class delivers them. Predictions only matter during the lesson, and wait in
    memory.
    """

    def __init__(self, address: str) -> None:
        self._address = address
        self._account = unquote(urlsplit(address).username or "")
        self._folder = self._results_folder()
        self._in_memory: deque[_Message] = deque()
        self._awaiting_reply: dict[str, Callable[[bytes], object]] = {}  # by message ID
        self._numbers = itertools.count()
        self._has_messages = threading.Event()
        threading.Thread(target=self._run, name="votes", daemon=True).start()

    def put(self, kind: str, body: str, on_reply: Callable[[bytes], object] | None = None) -> None:
        """Add a message with this routing key, and return without waiting for the broker.

        If the teacher's page replies, the outbox's thread calls ``on_reply`` with the reply's body.
        """
        # IDs sort in the order of their messages, even if the clock is coarse.
        message_id = f"{time.time_ns()}-{next(self._numbers):06}-{secrets.token_hex(4)}"
        if kind != CHECK or not self._save(message_id, body):
            self._in_memory.append(_Message(message_id, kind, body.encode(), on_reply))
        self._has_messages.set()

    def _results_folder(self) -> Path | None:
        """Return the folder for this learner's results in this class, or None if there can't be one.

        Every class has a learner-01, and a teacher's address can change, so only the login code identifies the class.
        """
        try:
            by_account = state_directory() / "unsent-results" / quote(self._account, safe="")
        except SetupError:
            logger.warning(
                "Exercise results can't be saved to disk, so they are only kept in memory.", exc_info=True
            )
            return None
        code = unquote(urlsplit(self._address).password or "")
        digest = hashlib.pbkdf2_hmac("sha256", code.encode(), self._account.encode(), HASH_ROUNDS, dklen=4)
        return by_account.with_name(f"{by_account.name}-{digest.hex()}")

    def _save(self, message_id: str, body: str) -> bool:
        """Write a result to its file, and return whether that worked."""
        if self._folder is None:
            return False
        try:
            write_private(self._folder / f"{message_id}.json", body)
        except OSError:
            logger.warning(
                "An exercise result couldn't be saved to disk, so it is only kept in memory.", exc_info=True
            )
            return False
        return True

    def _run(self) -> None:
        delay = FIRST_RETRY_DELAY
        while self._has_messages.wait():
            self._has_messages.clear()
            try:
                self._deliver()
                delay = FIRST_RETRY_DELAY
            except Exception:  # whatever went wrong, later messages still need this thread
                logger.debug(
                    "Some answers didn't reach the class's broker, so the lab will try again in %g s.",
                    delay,
                    exc_info=True,
                )
                time.sleep(delay)
                delay = min(2 * delay, MAX_RETRY_DELAY)
                self._has_messages.set()

    def _deliver(self) -> None:
        """Publish everything that is waiting, on a new connection because minutes pass between two answers."""
        if not self._saved_results() and not self._in_memory:
            return
        parameters = pika.URLParameters(self._address)
        parameters.socket_timeout = SEND_TIMEOUT
        parameters.stack_timeout = SEND_TIMEOUT
        parameters.blocked_connection_timeout = SEND_TIMEOUT
        with connect(parameters) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            self._awaiting_reply.clear()
            channel.basic_consume(REPLY_TO, self._on_reply, auto_ack=True)
            self._publish_all(channel)
            while self._wait_for_replies(connection):
                self._has_messages.clear()
                self._publish_all(channel)

    def _saved_results(self) -> list[Path]:
        return sorted(self._folder.glob("*.json")) if self._folder else []

    def _publish_all(self, channel: BlockingChannel) -> None:
        while self._in_memory:
            self._publish(channel, self._in_memory[0])
            self._in_memory.popleft()
        for file in self._saved_results():
            # If another kernel has just delivered the file, this raises and the next attempt skips it.
            self._publish(channel, _Message(file.stem, CHECK, file.read_bytes()))
            file.unlink(missing_ok=True)

    def _wait_for_replies(self, connection: pika.BlockingConnection) -> bool:
        """Keep the connection open for the replies. Return True early if there is something new to publish."""
        deadline = time.monotonic() + REPLY_TIMEOUT
        while self._awaiting_reply and time.monotonic() < deadline:
            if self._has_messages.is_set():
                return True
            connection.process_data_events(REPLY_POLL_INTERVAL)
        return False

    def _on_reply(
        self, _channel: object, _method: object, properties: pika.BasicProperties, body: bytes
    ) -> None:
        if on_reply := self._awaiting_reply.pop(str(properties.correlation_id), None):
            on_reply(body)

    def _publish(self, channel: BlockingChannel, message: _Message) -> None:
        """Publish a message and wait for its confirm. A result also has to reach a queue."""
        is_result = message.kind == CHECK
        properties = pika.BasicProperties(
            message_id=message.id,
            delivery_mode=pika.DeliveryMode.Persistent,
            # RabbitMQ rejects a false one: https://www.rabbitmq.com/docs/validated-user-id
            user_id=self._account if is_result else None,
        )
        if message.on_reply:
            properties.reply_to = REPLY_TO
            self._awaiting_reply[message.id] = message.on_reply
        try:
            channel.basic_publish(EXCHANGE, message.kind, message.body, properties, mandatory=is_result)
        except ChannelClosedByBroker as error:
            if error.reply_code != pika.spec.PRECONDITION_FAILED:
                raise
            self._awaiting_reply.clear()  # their channel has been closed
            # The message itself is the problem, such as its size, and it would hold up all later ones forever.
            logger.warning("The class's broker rejected an answer, so it was discarded: %s", error.reply_text)
