"""Right: BlockingConnection with four tasks at a time, in threads that acknowledge by add_callback_threadsafe."""

import functools
import json
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pika

name, queue = sys.argv[1:3]
leaving = []
signal.signal(signal.SIGTERM, lambda *_: leaving.append(True))


def do(connection, channel, tag, body):
    try:
        task = json.loads(body)
        if task["operation"] != "sleep":
            raise ValueError(task["operation"])
        time.sleep(task["payload"]["seconds"])
        answer = functools.partial(channel.basic_ack, tag)
    except Exception as error:
        print("cannot do it:", repr(error))
        answer = functools.partial(channel.basic_reject, tag, requeue=False)

    def reply():
        if channel.is_open:
            answer()

    connection.add_callback_threadsafe(reply)


def consume(connection, pool):
    channel = connection.channel()
    channel.basic_qos(prefetch_count=4)
    channel.basic_consume(
        queue,
        lambda channel, method, _, body: pool.submit(do, connection, channel, method.delivery_tag, body),
    )
    while not leaving:
        connection.process_data_events(time_limit=0.2)
        if not channel.is_open or not channel.consumer_tags:
            return
    channel.basic_cancel(channel.consumer_tags[0])
    pool.shutdown()
    connection.sleep(0.2)  # sends the last acknowledgements; one process_data_events() may return before that


while not leaving:
    try:
        with ThreadPoolExecutor(4) as pool:
            connection = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"]))
            consume(connection, pool)
            connection.close()
    except pika.exceptions.AMQPError as error:
        print("connecting again:", repr(error))
        time.sleep(0.5)
