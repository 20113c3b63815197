"""A Celery app that only accepts pickle, returns its results through RabbitMQ, and sets options on the task."""

import time

from celery import Celery

app = Celery("videos", backend="rpc://")
app.conf.update(task_serializer="pickle", accept_content=["pickle"], task_compression="gzip")


# Celery can take 5 seconds to notice a dead child. A time limit that expired first would lose the task.
@app.task(acks_late=True, reject_on_worker_lost=True, time_limit=12, expires=5)
def encode(name, seconds):
    time.sleep(seconds)
    return name
