"""pika's BlockingConnection with a task that never returns, so that no heartbeat is sent."""

import os
import sys

import pika

parameters = pika.URLParameters(os.environ["AMQP_URL"])
parameters.heartbeat = int(os.environ.get("HEARTBEAT", "1"))
channel = pika.BlockingConnection(parameters).channel()
channel.basic_consume(os.environ["QUEUE"], lambda *_: sys.stdin.read())
channel.start_consuming()
