"""RabbitMQ's tutorial two."""

import os
import sys
import time

import pika

connection = pika.Connection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()


def callback(ch, method, properties, body):
    print(f" [x] Received {body.decode()}")
    time.sleep(body.count(b"."))
    print(" [x] Done")
    ch.basic_ack(delivery_tag=method.delivery_tag)


channel.basic_qos(prefetch_count=1)
channel.basic_consume(queue=sys.argv[2], on_message_callback=callback)

try:
    while connection.is_open:
        time.sleep(1)
except KeyboardInterrupt:
    connection.close()
