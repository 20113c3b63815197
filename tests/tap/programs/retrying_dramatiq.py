"""dramatiq with two queues: a good task, a delayed one, and one that fails twice and is then dead-lettered."""

import os
import sys

import dramatiq
from dramatiq.brokers.rabbitmq import RabbitmqBroker
from dramatiq.middleware import Retries

broker = RabbitmqBroker(url=os.environ["AMQP_URL"], middleware=[Retries(max_retries=1, min_backoff=20)])
dramatiq.set_broker(broker)


@dramatiq.actor(queue_name=os.environ["QUEUE"])
def charge(amount):
    if amount < 0:
        raise ValueError("negative amount")


@dramatiq.actor(queue_name=os.environ["QUEUE"] + "-reminders")
def remind():
    pass


worker = dramatiq.Worker(broker, worker_threads=2, worker_timeout=50)
worker.start()
charge.send(10)
charge.send(-1)
remind.send_with_options(delay=100)
sys.stdin.read()
