"""A worker in plain pika that rejects every kind of task but dots: paced_worker.py SECONDS_PER_DOT PREFETCH QUEUE"""

import json
import os
import sys
import time

import pika

seconds_per_dot, prefetch, queue = sys.argv[1:]


def work(channel, method, properties, body):
    task = json.loads(body)
    time.sleep(task["cost"] * float(seconds_per_dot))
    if task["task"] == "dots":
        channel.basic_ack(method.delivery_tag)
    else:
        channel.basic_reject(method.delivery_tag, requeue=False)


channel = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])).channel()
channel.basic_qos(prefetch_count=int(prefetch))
channel.basic_consume(queue, work)
channel.start_consuming()
