"""A pika worker with retries, but without a time limit for its tasks."""

import os
import signal
import sys
import threading
import time

import pika

signal.signal(signal.SIGINT, lambda *_: sys.exit())  # Ctrl-C
signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # a deployment
one_at_a_time = threading.Lock()
# new
LIMITS = {
    "x-queue-type": "quorum",
    "x-delivery-limit": 3,
    "x-dead-letter-exchange": "",
    "x-dead-letter-routing-key": "failed",
}


def do(body):
    if b"nobody" in body:
        raise ValueError("this mail has no address")
    # new
    if b"GB" in body:
        os._exit(137)
    time.sleep(body.count(b".") / 10)


def work(channel, method, properties, body):
    with one_at_a_time:
        print("again" if method.redelivered else "begin", body)
        try:
            do(body)
        except Exception as error:
            # new
            print("rejected", body, repr(error))
            time.sleep(1)
            channel.basic_reject(method.delivery_tag, requeue=True)
            return
        print("sent", body)
        channel.basic_ack(method.delivery_tag)


while True:
    try:
        with pika.Connection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
            channel = connection.channel()
            # new
            channel.queue_declare("failed", durable=True)
            channel.queue_declare("mails", durable=True, arguments=LIMITS)
            channel.basic_qos(prefetch_count=1)
            channel.add_on_cancel_callback(lambda _, channel=channel: channel.close())
            channel.basic_consume("mails", work)
            print("Waiting for tasks. Press Ctrl-C to stop.")
            while channel.is_open:
                time.sleep(1)
    except Exception as error:
        print("trying again:", repr(error))
        time.sleep(1)
