"""Receive what the notebooks of a class send (``labkit.lesson.votes``), in a thread."""

from __future__ import annotations

import json
import threading
from collections.abc import Callable
from typing import Any

import pika

from labkit.brokers.connection import connect
from labkit.errors import LabError
from labkit.lesson.votes import EXCHANGE

RECONNECT_DELAY = 2.0  # seconds


class VoteListener:
    """Calls ``receive(kind, message)`` for each message of the class at ``url``, until ``close()``.

    ``kind`` selects one of ``votes.KINDS``. The results of exercises have their sender's account as ``who``, which the
    broker has checked; in all other messages that is a random word.
    """

    def __init__(self, url: str, receive: Callable[[str, dict[str, Any]], object], kind: str = "#") -> None:
        self._parameters, self._receive, self._kind = pika.URLParameters(url), receive, kind
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._listen, name="class", daemon=True)
        self._thread.start()

    def _listen(self) -> None:
        while not self._ended.is_set():
            try:
                with connect(self._parameters) as connection:
                    channel = connection.channel()
                    queue = channel.queue_declare("", exclusive=True).method.queue
                    channel.queue_bind(queue, EXCHANGE, self._kind)
                    channel.basic_consume(queue, self._on_message, auto_ack=True)
                    while not self._ended.is_set():
                        connection.process_data_events(0.2)
            except (LabError, pika.exceptions.AMQPError):  # the broker is restarting, or the class has ended
                self._ended.wait(RECONNECT_DELAY)

    def _on_message(self, _: Any, method: Any, properties: Any, body: bytes) -> None:
        try:
            message = json.loads(body)
        except (ValueError, RecursionError):  # every learner can send any message
            return
        if isinstance(message, dict):
            self._receive(
                method.routing_key, message | ({"who": properties.user_id} if properties.user_id else {})
            )

    def close(self) -> None:
        """End the connection to the broker."""
        self._ended.set()
        self._thread.join(5)
