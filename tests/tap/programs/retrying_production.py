"""The production worker with short delays, and three tasks: good, failing once, and always failing."""

import os
import sys
from pathlib import Path

import pika

sys.path.insert(0, str(Path(__file__).parents[3] / "notebooks" / "production"))
import worker

failed = set()


def work(body, properties):
    if body == b"always" or (body == b"once" and body not in failed):
        failed.add(body)
        raise ConnectionError("the database is down")


worker.work = work
worker.RETRY_DELAYS = (1,)
with pika.Connection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
    channel = connection.channel()
    worker.declare_queues(channel)
    for name in ("good", "once", "always"):
        channel.basic_publish("", worker.QUEUE, name.encode(), pika.BasicProperties(message_id=name))
worker.main()
