"""A plain pika worker that logs each task that it has processed. Arguments: QUEUE PREFETCH ACK LOG."""

import os
import sys
import time
from pathlib import Path

import pika


def on_message(channel, method, properties, body):
    time.sleep(0.01 + 0.02 * body.count(b"."))
    with Path(log).open("a", encoding="utf-8") as file:
        file.write(f"{properties.message_id}\n")
    if ack == "manual":
        channel.basic_ack(method.delivery_tag)


if __name__ == "__main__":
    queue, prefetch, ack, log = sys.argv[1:]
    channel = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])).channel()
    channel.basic_qos(prefetch_count=int(prefetch))
    channel.basic_consume(queue, on_message, auto_ack=ack == "automatic")
    channel.start_consuming()
