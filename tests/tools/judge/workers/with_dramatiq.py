"""Right but for a task that ends its process: it declares a classic queue. Its tasks are in dramatiq_tasks.txt."""

import os
import signal
import sys
import time

import dramatiq
from dramatiq.brokers.rabbitmq import RabbitmqBroker

leaving = []
signal.signal(signal.SIGTERM, lambda *_: leaving.append(True))
broker = RabbitmqBroker(url=os.environ["AMQP_URL"])
dramatiq.set_broker(broker)


@dramatiq.actor(queue_name=sys.argv[2], max_retries=0)
def work(seconds):
    time.sleep(seconds)


worker = dramatiq.Worker(broker, worker_threads=1)
worker.start()
while not leaving:
    time.sleep(0.1)
worker.stop()
