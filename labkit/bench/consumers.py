"""Consumers that drain a queue: the lab's worker, and what others write with pika.

Each runs in its own process, which prints the seconds from the first message to the last, and its CPU time:
``AMQP_URL=… python -m labkit.bench.consumers CLIENT QUEUE PREFETCH COUNT``. With prefetch 0 there is no limit, and
messages are acknowledged automatically.
"""

import os
import sys
import time
from collections.abc import Callable
from typing import Any

import pika

from labkit.bench import other_clients
from labkit.bench.counter import Counter
from labkit.clients.worker import Worker
from labkit.clients.worker_settings import Ack
from labkit.ledger import Kind, Ledger

TIMEOUT = 120  # seconds for one run

Consume = Callable[[str, str, int, Counter], object]  # URL, queue, prefetch


def labkit(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    """The lab's worker, with its full record of every task."""
    ledger = Ledger()
    ack: Ack = "manual" if prefetch else "automatic"
    limit = prefetch or None
    worker = Worker(pika.URLParameters(url), queue, name="bench", ledger=ledger, ack=ack, prefetch=limit)
    last = Kind.ACKNOWLEDGED if prefetch else Kind.FINISHED
    worker.start()
    events = 4 if prefetch else 3  # of a task: delivered, started, finished, acknowledged
    while len(ledger) < 1 + counter.left * events:
        time.sleep(0.005)
    times = [event.time for event in ledger.events([last])]
    counter.seconds = times[-1] - times[0]


def _subscribe(channel: Any, queue: str, prefetch: int, counter: Counter, end: Callable[[], object]) -> None:
    """Subscribe with pika, on whichever connection."""

    def on_message(channel: Any, method: Any, properties: Any, body: bytes) -> None:
        if prefetch:
            channel.basic_ack(method.delivery_tag)
        if counter():
            end()

    if prefetch:
        channel.basic_qos(prefetch_count=prefetch)
    channel.basic_consume(queue, on_message, auto_ack=not prefetch)


def blocking_connection(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    """As in many tutorials."""
    channel = pika.BlockingConnection(pika.URLParameters(url)).channel()
    _subscribe(channel, queue, prefetch, counter, channel.stop_consuming)
    channel.start_consuming()


def connection(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    with pika.Connection(pika.URLParameters(url)) as opened:
        _subscribe(opened.channel(), queue, prefetch, counter, lambda: None)
        counter.finished.wait(TIMEOUT)


def select_connection(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    def opened(connection: Any) -> None:
        connection.channel(
            on_open_callback=lambda channel: _subscribe(channel, queue, prefetch, counter, loop.stop)
        )

    loop = pika.SelectConnection(pika.URLParameters(url), on_open_callback=opened).ioloop
    loop.start()


def questions(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    """Ask the broker again and again, instead of consuming."""
    channel = pika.BlockingConnection(pika.URLParameters(url)).channel()
    while not counter():
        channel.queue_declare(queue, passive=True)


PIKA: dict[str, Consume] = {
    "BlockingConnection": blocking_connection,
    "pika.Connection": connection,
    "SelectConnection": select_connection,
}
# These have their own message format, so they declare the queue and publish the messages themselves.
TASK_FRAMEWORKS: dict[str, Consume] = {"dramatiq": other_clients.dramatiq, "celery": other_clients.celery}
CONSUMERS: dict[str, Consume] = {
    "labkit": labkit,
    "questions": questions,
    "pika": blocking_connection,
    "kombu": other_clients.kombu,
    "amqpstorm": other_clients.amqpstorm,
    "aio-pika": other_clients.aio_pika,
    **PIKA,
    **TASK_FRAMEWORKS,
}


def main(client: str, queue: str, prefetch: str, count: str) -> None:
    """Run one consumer, and print its seconds and its CPU time."""
    counter = Counter(int(count))
    cpu_before = time.process_time()
    CONSUMERS[client](os.environ["AMQP_URL"], queue, int(prefetch), counter)
    print(counter.seconds, time.process_time() - cpu_before, flush=True)
    os._exit(0)  # without waiting for threads that a client leaves behind


if __name__ == "__main__":
    main(*sys.argv[1:])
