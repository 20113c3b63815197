"""Celery: a good task, one with a countdown, and one that succeeds on its third attempt, with other arguments."""

import os

from celery import Celery
from celery.signals import worker_ready

app = Celery("retrying", broker=os.environ["AMQP_URL"])
app.conf.update(
    task_default_queue=os.environ["QUEUE"],
    task_ignore_result=True,
    task_acks_late="ACKS_LATE" in os.environ,
    worker_enable_remote_control=False,
)


@app.task(name="charge", bind=True)
def charge(self, failures_left):
    if failures_left:
        raise self.retry(args=[failures_left - 1], countdown=0.05)


@worker_ready.connect
def publish_tasks(**_):
    charge.delay(0)
    charge.delay(2)
    charge.apply_async([0], countdown=0.1)


if __name__ == "__main__":
    app.worker_main(
        ["worker", "--concurrency=1", "--without-gossip", "--without-mingle", "--loglevel=WARNING"]
    )
