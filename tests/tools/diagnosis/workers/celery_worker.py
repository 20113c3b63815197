"""A Celery app with one task, which sleeps. The environment says which mistake it makes, if any."""

import os
import time

from celery import Celery
from celery.exceptions import Reject
from kombu import Queue

QUEUE = os.environ["QUEUE"]
MISTAKE = os.environ.get("MISTAKE", "")

app = Celery(broker=os.environ["AMQP_URL"])
app.conf.task_queues = [
    Queue(QUEUE, durable=MISTAKE != "transient", no_ack=MISTAKE == "auto-ack", routing_key=QUEUE)
]
app.conf.task_acks_late = MISTAKE in ("requeue", "reject")
if "PREFETCH" in os.environ:
    app.conf.worker_prefetch_multiplier = int(os.environ["PREFETCH"])
app.conf.worker_enable_remote_control = False


@app.task(name="work")
def work(seconds):
    time.sleep(seconds * float(os.environ.get("SLOWNESS", 1)))
    if MISTAKE in ("requeue", "reject"):
        raise Reject(requeue=MISTAKE == "requeue")
