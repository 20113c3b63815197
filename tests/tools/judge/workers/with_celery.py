"""Celery. Wrong by default: it acknowledges before it works. With LATE_ACK it ends when its channel is closed."""

import os
import sys
import time

from celery import Celery

late = "LATE_ACK" in os.environ
app = Celery("judged", broker=os.environ["AMQP_URL"])
app.conf.update(
    task_default_queue=os.environ["QUEUE"],
    task_default_queue_type="classic",
    task_acks_late=late,
    task_reject_on_worker_lost=late and "ACKS_LOST_TASKS" not in os.environ,
    worker_prefetch_multiplier=1,
    broker_connection_retry_on_startup=True,
)


@app.task(name="work")
def work(seconds):
    time.sleep(seconds)


app.worker_main(
    ["worker", "--concurrency=1", "--loglevel=warning", "-n", f"{sys.argv[1]}-{os.getpid()}@localhost"]
)
