"""pika with a delay queue. Of three orders, the second succeeds on its third attempt; STYLE says how it's retried."""

import json
import os

import pika

QUEUE = os.environ["QUEUE"]
DELAY_QUEUE = QUEUE + ".wait"
STYLE = os.environ["STYLE"]

parameters = pika.URLParameters(os.environ["AMQP_URL"])
channel = pika.BlockingConnection(parameters).channel()
publisher = pika.BlockingConnection(parameters).channel() if STYLE == "own_connection" else channel
publisher.confirm_delivery()
channel.queue_declare(QUEUE, durable=True)
back = {"x-message-ttl": 20, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": QUEUE}
channel.queue_declare(DELAY_QUEUE, durable=True, arguments=back)
for order in (1, 2, 3):
    properties = pika.BasicProperties(message_id=f"order-{order}" if STYLE == "drops_the_id" else None)
    publisher.basic_publish("", QUEUE, json.dumps({"order": order}), properties)

failures = 0
for method, _, body in channel.consume(QUEUE):
    task = json.loads(body)
    if STYLE == "acks_first":
        channel.basic_ack(method.delivery_tag)
    if task["order"] == 2 and failures < 2:
        failures += 1
        if STYLE == "counts_in_the_body":
            body = json.dumps({"attempts": failures, "last_error": "timeout", "order": 2})
        publisher.basic_publish("", DELAY_QUEUE, body)
    if STYLE != "acks_first":
        channel.basic_ack(method.delivery_tag)
