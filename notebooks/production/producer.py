"""Publish tasks to a RabbitMQ queue and wait until each is safe. Requires pika 1.5.

Set AMQP_URL and QUEUE, then run `python producer.py "a task..."` or import it:

    producer = Producer()
    message_id = producer.publish("a task...")
"""

import os
import sys
import threading
import uuid
from contextlib import closing, suppress
from queue import Empty, SimpleQueue
from typing import Any

import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.exceptions import AMQPError

CONFIRM_TIMEOUT = 30  # seconds


class PublishError(Exception):
    """RabbitMQ didn't confirm a task. It may have stored it, so retry with this ID."""

    def __init__(self, message_id: str, reason: str) -> None:
        super().__init__(f"Task {message_id} was not confirmed: {reason}")
        self.message_id = message_id


def parse_url(url: str) -> pika.URLParameters:
    """Return the connection parameters in an AMQP URL, or raise ValueError."""
    if url.startswith(("amqp://", "amqps://")):
        with suppress(ValueError):  # its message might contain the password
            return pika.URLParameters(url)
    raise ValueError("Set AMQP_URL to an address like amqp://user:password@host/%2F")


class Producer:
    """Connects on demand. Threads can share one; each process needs its own."""

    def __init__(self, url: str | None = None, queue: str | None = None) -> None:
        self._parameters = parse_url(url or os.environ.get("AMQP_URL", ""))
        self._queue = queue or os.environ.get("QUEUE") or "tasks"
        self._connection: pika.Connection | None = None
        self._lock = threading.RLock()

    def publish(self, body: str | bytes, message_id: str | None = None) -> str:
        """Return the task's ID once RabbitMQ has stored it, or raise PublishError."""
        message_id = message_id or str(uuid.uuid4())
        properties = pika.BasicProperties(delivery_mode=2, message_id=message_id)
        with self._lock:
            answer = None
            try:
                if self._connection is None or not self._channel.is_open:
                    self._connect()
                self._channel.basic_publish(
                    "", self._queue, body, properties, mandatory=True
                )
                answer = self._answers.get(timeout=CONFIRM_TIMEOUT)
            except Empty:
                answer = f"no answer in {CONFIRM_TIMEOUT} s. {self._alarm}".strip()
            except (AMQPError, AMQPConnectorException, OSError) as error:
                answer = repr(error)
            finally:
                if answer != "Basic.Ack":
                    self.close()  # a late answer must not count for the next task
        if answer != "Basic.Ack":
            raise PublishError(message_id, answer)
        return message_id

    def close(self) -> None:
        """Close the connection, if there is one."""
        with self._lock:
            if self._connection is not None:
                self._connection.abort(timeout=2)
                self._connection = None

    def _connect(self) -> None:
        self.close()
        answers: SimpleQueue[str] = SimpleQueue()
        self._connection = connection = pika.Connection(self._parameters)
        channel = connection.channel()
        channel.confirm_delivery(lambda frame: answers.put(frame.method.NAME))
        channel.add_on_return_callback(
            lambda *_: answers.put(f"there is no queue {self._queue!r} (NO_ROUTE)")
        )
        connection.add_on_connection_blocked_callback(self._note_alarm)
        # pika 1.5 has no public way to find out why RabbitMQ closed a channel.
        channel._channel.add_on_close_callback(lambda _, why: answers.put(repr(why)))
        self._channel = channel
        self._answers = answers
        self._alarm = ""

    def _note_alarm(self, _: object, frame: Any) -> None:
        self._alarm = f"RabbitMQ blocked publishing: {frame.method.reason}"


def main() -> None:
    """Publish each command-line argument as a task."""
    if len(sys.argv) < 2:
        sys.exit('Usage: python producer.py "a task..." ["another task" ...]')
    try:
        with closing(Producer()) as producer:
            for task in sys.argv[1:]:
                print("Published task", producer.publish(task))
    except (PublishError, ValueError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
