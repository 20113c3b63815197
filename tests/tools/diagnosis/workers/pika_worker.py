"""A pika worker that sleeps for each task. The environment says which mistake it makes, if any."""

import json
import os
import threading
import time

import pika

QUEUE = os.environ["QUEUE"]
MISTAKE = os.environ.get("MISTAKE", "")


def work(channel, method, properties, body):
    time.sleep(json.loads(body)[0][0] * float(os.environ.get("SLOWNESS", 1)))
    if MISTAKE in ("requeue", "reject"):
        channel.basic_reject(method.delivery_tag, requeue=MISTAKE == "requeue")
    elif MISTAKE not in ("auto-ack", "forget"):
        channel.basic_ack(method.delivery_tag)


channel = pika.Connection(pika.URLParameters(os.environ["AMQP_URL"])).channel()
channel.queue_declare(QUEUE, durable=MISTAKE != "transient")
channel.basic_qos(prefetch_count=int(os.environ.get("PREFETCH", 1)))
channel.basic_consume(QUEUE, work, auto_ack=MISTAKE == "auto-ack")
threading.Event().wait()
