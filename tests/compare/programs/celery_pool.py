"""A Celery app whose tasks sleep, and log when they start and end, which a tap can't see.

``celery_pool.py work QUEUE SETTINGS LOG NAME`` runs a worker with two processes. SETTINGS is a JSON object.
``celery_pool.py send QUEUE TASKS`` publishes TASKS, a JSON list of [ID, arrival, duration], in seconds.
"""

import json
import os
import sys
import time
from pathlib import Path

from celery import Celery

role, queue, *arguments = sys.argv[1:]
app = Celery("pool", broker=os.environ["AMQP_URL"])
app.conf.task_default_queue = queue


@app.task(name="work", bind=True)
def work(task, seconds):
    started = time.time()
    time.sleep(seconds)
    with Path(arguments[1]).open("a", encoding="utf-8") as log:
        log.write(json.dumps([task.request.id, started, time.time()]) + "\n")


def send(tasks):
    with app.producer_or_acquire() as producer:
        began = None
        for task_id, arrival, seconds in tasks:
            if began is not None:
                time.sleep(max(0, began + arrival - time.monotonic()))
            work.apply_async([seconds], task_id=task_id, producer=producer)
            # The first call also connects, which takes a while.
            began = began or time.monotonic()


if __name__ == "__main__":
    if role == "send":
        send(json.loads(arguments[0]))
    else:
        app.conf.update(json.loads(arguments[0]))
        # Mingling only delays the start: a new worker waits a second for news of revoked tasks.
        app.worker_main(["worker", "--concurrency=2", f"--hostname={arguments[2]}", "--without-mingle"])
