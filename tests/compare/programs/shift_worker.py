"""A worker in plain pika that logs each task's start and end: shift_worker.py LOG SECONDS ON_SIGTERM QUEUE

With ON_SIGTERM "finish", it finishes its task before it exits. With "die", the signal kills it.
"""

import os
import signal
import sys
import threading
import time
from pathlib import Path

import pika

log, seconds, on_sigterm, queue = sys.argv[1:]
leaving = threading.Event()
if on_sigterm == "finish":
    signal.signal(signal.SIGTERM, lambda *_: leaving.set())


def write(word):
    with Path(log).open("a", encoding="utf-8") as file:
        file.write(f"{word}\n")


with pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
    channel = connection.channel()
    channel.basic_qos(prefetch_count=2)
    for method, _, _ in channel.consume(queue, inactivity_timeout=0.05):
        if method is not None:
            write("start")
            time.sleep(float(seconds))
            write("end")
            channel.basic_ack(method.delivery_tag)
        if leaving.is_set():
            break
