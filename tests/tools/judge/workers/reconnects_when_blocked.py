"""A careful pika worker with one flaw: it reconnects when RabbitMQ blocks it, so a task can run twice."""

import faulthandler
import logging
import os
import random
import signal
import sys
import time
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Any

import pika
from pika.adapters.thread_safe_connection import Channel
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.exceptions import AMQPError

QUEUE = os.environ.get("QUEUE") or "tasks"
RETRY_DELAYS = (5, 30, 300, 1800)  # seconds
DELIVERY_LIMIT = 3  # redeliveries of a task that crashes or hangs its worker
# Reconnecting won't fix a wrong login, virtual host, queue argument or certificate.
FATAL = ("ACCESS_REFUSED", "NOT_ALLOWED", "PRECONDITION_FAILED", "CERTIFICATE_VERIFY")

log = logging.getLogger("worker")
stopping = False


class PermanentError(Exception):
    """Raise this from work() when another attempt can't succeed."""


def work(body: bytes, properties: pika.BasicProperties) -> None:
    """Do one task. A task can arrive twice, so repeating it must be harmless."""
    try:
        text = body.decode()
    except UnicodeDecodeError as error:
        raise PermanentError("the message isn't UTF-8 text") from error
    time.sleep(text.count(".") / 10)


def declare_queues(channel: Channel) -> None:
    """Declare the task queue, its dead-letter queue and one queue per retry delay."""

    def declare(name: str, arguments: dict[str, Any], then: str | None = None) -> None:
        arguments["x-queue-type"] = "quorum"
        if then:
            arguments["x-dead-letter-exchange"] = ""
            arguments["x-dead-letter-routing-key"] = then
            arguments["x-dead-letter-strategy"] = "at-least-once"
            arguments["x-overflow"] = "reject-publish"  # required for at-least-once
        channel.queue_declare(name, durable=True, arguments=arguments)

    # With the default limit, looking at a failed task 21 times would delete it.
    declare(f"{QUEUE}.failed", {"x-delivery-limit": 1_000_000})
    declare(QUEUE, {"x-delivery-limit": DELIVERY_LIMIT}, then=f"{QUEUE}.failed")
    for delay in RETRY_DELAYS:
        declare(f"{QUEUE}.retry.{delay}s", {"x-message-ttl": delay * 1000}, then=QUEUE)


class Consumer:
    """Receives tasks on one channel and acknowledges each when it's safe to."""

    def __init__(self, channel: Channel, time_limit: float) -> None:
        self.channel = channel
        self.time_limit = time_limit
        self.answers: SimpleQueue[str] = SimpleQueue()
        channel.confirm_delivery(lambda frame: self.answers.put(frame.method.NAME))
        channel.add_on_return_callback(lambda *_: self.answers.put("Basic.Return"))
        channel.add_on_cancel_callback(lambda _: channel.close())  # queue was deleted
        channel.basic_qos(prefetch_count=1)

    def run(self) -> None:
        """Process tasks in this thread until a signal arrives or the channel closes."""
        deliveries: SimpleQueue[tuple[Any, ...]] = SimpleQueue()
        tag = self.channel.basic_consume(QUEUE, lambda *parts: deliveries.put(parts))
        log.info("Waiting for tasks in %r (time limit: %g s)", QUEUE, self.time_limit)
        while self.channel.is_open and not stopping:
            try:
                _, method, properties, body = deliveries.get(timeout=0.5)
            except Empty:
                continue
            handled = self.process(properties, body)
            if stopping:
                # Otherwise the ack fetches another task and uses up one of its tries.
                self.channel.basic_cancel(tag)
            if handled:
                self.channel.basic_ack(method.delivery_tag)
            else:
                log.error("Moving task %s to %s.failed", properties.message_id, QUEUE)
                self.channel.basic_reject(method.delivery_tag, requeue=False)

    def process(self, properties: pika.BasicProperties, body: bytes) -> bool:
        """Run a task. Return True if it's done or scheduled for another attempt."""
        log.info("Starting task %s", properties.message_id)
        # Python can't interrupt stuck code, so print where it's stuck and exit.
        faulthandler.dump_traceback_later(self.time_limit, exit=True)
        try:
            work(body, properties)
        except Exception as error:
            log.exception("Task %s failed", properties.message_id)
            permanent = isinstance(error, PermanentError)
        else:
            log.info("Finished task %s", properties.message_id)
            return True
        finally:
            faulthandler.cancel_dump_traceback_later()
        return not permanent and self.retry_later(properties, body)

    def retry_later(self, properties: pika.BasicProperties, body: bytes) -> bool:
        """Copy a task to its next retry queue. Return False if it has none left."""
        headers: dict[str, Any] = properties.headers or {}
        retries = int(headers.get("x-retries", 0))
        if retries >= len(RETRY_DELAYS):
            return False
        headers.pop("x-death", None)  # RabbitMQ would see a dead-letter cycle in it
        properties.headers = headers | {"x-retries": retries + 1}
        properties.user_id = None  # RabbitMQ only accepts the publisher's own name
        queue = f"{QUEUE}.retry.{RETRY_DELAYS[retries]}s"
        self.channel.basic_publish("", queue, body, properties, mandatory=True)
        answer = self.answers.get(timeout=10)
        if answer != "Basic.Ack":
            raise ConnectionError(f"RabbitMQ answered {answer} for {queue}")
        log.warning("Task %s will be retried from %s", properties.message_id, queue)
        return True


def read_settings() -> tuple[pika.URLParameters, float]:
    """Return the broker's address and the time limit per task, or exit."""
    limit = os.environ.get("TASK_TIME_LIMIT", "300")
    if not limit.replace(".", "", 1).isdecimal() or float(limit) == 0:
        sys.exit(f"TASK_TIME_LIMIT must be a positive number of seconds, not {limit!r}")
    url = os.environ.get("AMQP_URL", "")
    if url.startswith(("amqp://", "amqps://")):
        with suppress(ValueError):  # its message might contain the password
            return pika.URLParameters(url), float(limit)
    sys.exit("Set AMQP_URL to an address like amqp://user:password@host:5672/%2F")


def request_stop(*_: object) -> None:
    """Stop after the current task."""
    global stopping
    stopping = True


def main() -> None:
    """Process tasks until SIGTERM or Ctrl-C, reconnecting whenever necessary."""
    logging.basicConfig(format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    log.setLevel(logging.INFO)
    logging.getLogger("pika.adapters").setLevel(logging.CRITICAL)  # repeats its errors
    parameters, time_limit = read_settings()
    signal.signal(signal.SIGINT, request_stop)
    signal.signal(signal.SIGTERM, request_stop)
    while not stopping:
        try:
            with pika.Connection(parameters) as connection:
                channel = connection.channel()
                declare_queues(channel)
                Consumer(channel, time_limit).run()
            problem = "the connection, channel or subscription was closed"
        except (AMQPError, AMQPConnectorException, OSError, Empty) as error:
            problem = repr(error)
            if any(reason in problem for reason in FATAL):
                sys.exit(f"Can't start. Check AMQP_URL and the queue: {problem}")
        if not stopping:
            log.warning("Reconnecting after: %s", problem)
            time.sleep(random.uniform(1, 3))  # so that workers don't all return at once


if __name__ == "__main__":
    main()
