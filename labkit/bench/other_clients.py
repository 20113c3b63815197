"""Consumers written with Python clients other than pika. Each imports its client, which may not be installed."""

import asyncio
import os
import threading
from importlib import import_module
from typing import Any

from labkit.bench.counter import BODY, Counter


def kombu(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    client = import_module("kombu")

    def on_message(message: Any) -> None:
        message.ack()
        counter()

    connection = client.Connection(url)
    channel = connection.channel()
    channel.basic_qos(0, prefetch, False)
    client.Consumer(
        channel, [client.Queue(queue, no_declare=True)], on_message=on_message, accept=None
    ).consume()
    while not counter.finished.is_set():
        connection.drain_events()


def amqpstorm(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    client = import_module("amqpstorm")

    def on_message(message: Any) -> None:
        message.ack()
        if counter():
            message.channel.stop_consuming()

    channel = client.UriConnection(url).channel()
    channel.basic.qos(prefetch)
    channel.basic.consume(on_message, queue)
    channel.start_consuming()


def aio_pika(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    client = import_module("aio_pika")

    async def consume() -> None:
        finished = asyncio.Event()

        async def on_message(message: Any) -> None:
            await message.ack()
            if counter():
                finished.set()

        async with await client.connect(url) as connection:
            channel = await connection.channel()
            await channel.set_qos(prefetch_count=prefetch)
            await (await channel.get_queue(queue)).consume(on_message)
            await finished.wait()

    asyncio.run(consume())


def dramatiq(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    # dramatiq reads this variable, in lowercase, when it is imported.
    os.environ["dramatiq_queue_prefetch"] = str(prefetch)  # noqa: SIM112
    client = import_module("dramatiq")

    def work(text: str) -> None:
        counter()

    broker = import_module("dramatiq.brokers.rabbitmq").RabbitmqBroker(url=url, middleware=[])
    task = client.actor(work, queue_name=queue, broker=broker)
    for _ in range(counter.left):
        task.send(BODY)
    client.Worker(broker, worker_threads=1).start()
    counter.finished.wait()


def celery(url: str, queue: str, prefetch: int, counter: Counter) -> None:
    client = import_module("celery")

    def work(text: str) -> None:
        counter()

    app = client.Celery("bench", broker=url)
    app.conf.update(
        task_default_queue=queue,
        task_ignore_result=True,
        task_acks_late=True,
        worker_prefetch_multiplier=prefetch,
        worker_redirect_stdouts=False,
        worker_enable_remote_control=False,
    )
    task = app.task(work, name="work")
    for _ in range(counter.left):
        task.delay(BODY)
    worker = app.Worker(
        pool="solo",
        loglevel="CRITICAL",
        quiet=True,
        without_gossip=True,
        without_mingle=True,
        without_heartbeat=True,
    )
    # The worker only notices a request to stop when another message arrives, so it exits with the process.
    threading.Thread(target=worker.start, daemon=True).start()
    counter.finished.wait()
