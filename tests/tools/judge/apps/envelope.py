"""A homemade framework on plain pika: "work" runs the worker, and "send SECONDS" publishes one task.

The worker rejects a message unless its envelope, properties and routing key are all as the sender made them, and it
skips ids that it has seen. With BINARY set, the duration isn't readable in the message.
"""

import json
import os
import struct
import sys
import time
import uuid

import pika

CUSTOMER = "0b5e7c1a-93d4-4f6b-8a27-5c1d9e3f7a40"  # looks like a task's id, but has to stay as it is
BINARY = "BINARY" in os.environ
seen = set()


def encode(task_id, seconds):
    if BINARY:
        return struct.pack("!36s36sd", task_id.encode(), CUSTOMER.encode(), float(seconds))
    return json.dumps({"id": task_id, "customer": CUSTOMER, "seconds": seconds})


def decode(body):
    if BINARY:
        task_id, customer, seconds = struct.unpack("!36s36sd", body)
        return task_id.decode(), customer.decode(), seconds
    task = json.loads(body)
    return task["id"], task["customer"], float(task["seconds"].strip())  # only a string has strip()


def on_message(channel, method, properties, body):
    try:
        task_id, customer, seconds = decode(body)
        assert uuid.UUID(task_id) and properties.headers["trace"] == task_id
        assert (customer, properties.type, method.routing_key) == (CUSTOMER, "resize", "photo.resize")
        if task_id not in seen:
            time.sleep(seconds)
        seen.add(task_id)
    except AssertionError, AttributeError, ValueError, struct.error:
        channel.basic_reject(method.delivery_tag, requeue=False)
    else:
        channel.basic_ack(method.delivery_tag)


with pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
    channel = connection.channel()
    channel.exchange_declare("media", "topic", durable=True)
    if sys.argv[1] == "send":
        task_id = str(uuid.uuid4())
        properties = pika.BasicProperties(type="resize", headers={"trace": task_id}, delivery_mode=2)
        channel.basic_publish("media", "audit", b"not a task")
        channel.basic_publish(
            "media", os.environ.get("KEY", "photo.resize"), encode(task_id, sys.argv[2]), properties
        )
    else:
        channel.queue_declare("photos", durable=True)
        channel.queue_bind("photos", "media", "photo.*")
        channel.basic_qos(prefetch_count=1)
        channel.basic_consume("photos", on_message)
        channel.start_consuming()
