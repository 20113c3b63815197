"""Publish a learner's answers in the background, and keep each one until the class's broker has confirmed it.

A message whose confirm is lost gets published again, so every message has an ID by which the teacher's side recognizes
duplicates. https://www.rabbitmq.com/docs/reliability
"""

from __future__ import annotations

import itertools
import secrets
import threading
import time
from collections import deque
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import ChannelClosedByBroker

from labkit.brokers.connection import connect
from labkit.errors import SetupError
from labkit.log import logger
from labkit.setup.paths import state_directory, write_private

EXCHANGE = "votes"
CHECK = "check"  # the routing key of exercise results
SEND_TIMEOUT = 5  # seconds for the class's broker to accept a connection or a message
FIRST_RETRY_DELAY = 0.25  # seconds; it doubles with every failed attempt
MAX_RETRY_DELAY = 4.0  # seconds


@dataclass(frozen=True)
class _Message:
    id: str
    kind: str
    body: bytes


class Outbox:
    """The unconfirmed messages for the class at ``address``, and the thread that publishes them.

    Exercise results count toward a grade, so they wait in the state folder: if this kernel exits first, the learner's
    next notebook delivers them. Predictions only matter during the lesson, and wait in memory.
    """

    def __init__(self, address: str) -> None:
        self._address = address
        self._account = unquote(urlsplit(address).username or "")
        self._folder = self._results_folder()
        self._in_memory: deque[_Message] = deque()
        self._numbers = itertools.count()
        self._has_messages = threading.Event()
        threading.Thread(target=self._run, name="votes", daemon=True).start()

    def put(self, kind: str, body: str) -> None:
        """Add a message with this routing key, and return without waiting for the broker."""
        # IDs sort in the order of their messages, even if the clock is coarse.
        message_id = f"{time.time_ns()}-{next(self._numbers):06}-{secrets.token_hex(4)}"
        if kind != CHECK or not self._save(message_id, body):
            self._in_memory.append(_Message(message_id, kind, body.encode()))
        self._has_messages.set()

    def _results_folder(self) -> Path | None:
        try:
            return state_directory() / "unsent-results" / quote(self._account, safe="")
        except SetupError:
            logger.warning(
                "Exercise results can't be saved to disk, so they are only kept in memory.", exc_info=True
            )
            return None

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
        files = sorted(self._folder.glob("*.json")) if self._folder else []
        if not files and not self._in_memory:
            return
        parameters = pika.URLParameters(self._address)
        parameters.socket_timeout = SEND_TIMEOUT
        parameters.stack_timeout = SEND_TIMEOUT
        parameters.blocked_connection_timeout = SEND_TIMEOUT
        with connect(parameters) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            while self._in_memory:
                self._publish(channel, self._in_memory[0])
                self._in_memory.popleft()
            for file in files:
                # If another kernel has just delivered the file, this raises and the next attempt skips it.
                self._publish(channel, _Message(file.stem, CHECK, file.read_bytes()))
                file.unlink(missing_ok=True)

    def _publish(self, channel: BlockingChannel, message: _Message) -> None:
        """Publish a message and wait for its confirm. A result also has to reach a queue."""
        is_result = message.kind == CHECK
        properties = pika.BasicProperties(
            message_id=message.id,
            delivery_mode=pika.DeliveryMode.Persistent,
            # RabbitMQ rejects a false one: https://www.rabbitmq.com/docs/validated-user-id
            user_id=self._account if is_result else None,
        )
        try:
            channel.basic_publish(EXCHANGE, message.kind, message.body, properties, mandatory=is_result)
        except ChannelClosedByBroker as error:
            if error.reply_code != pika.spec.PRECONDITION_FAILED:
                raise
            # The message itself is the problem, such as its size, and it would hold up all later ones forever.
            logger.warning("The class's broker rejected an answer, so it was discarded: %s", error.reply_text)
