"""Right: SelectConnection, which processes its events while a thread works."""

import json
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pika

pool, busy, leaving = ThreadPoolExecutor(1), set(), []
signal.signal(signal.SIGTERM, lambda *_: leaving.append(True))


def opened(channel):
    channel.add_on_close_callback(lambda *_: channel.connection.is_open and channel.connection.close())
    channel.add_on_cancel_callback(lambda _: channel.close())
    channel.basic_qos(prefetch_count=1, callback=lambda _: channel.basic_consume(sys.argv[2], take))
    close_if_leaving(channel.connection)


def close_if_leaving(connection):
    if leaving and not busy:
        connection.close()
    else:
        connection.ioloop.call_later(0.1, partial(close_if_leaving, connection))


def take(channel, method, _, body):
    if not leaving:
        busy.add(method.delivery_tag)
        pool.submit(work, channel, method.delivery_tag, body)


def work(channel, tag, body):
    try:
        task = json.loads(body)
        {"sleep": time.sleep}[task["operation"]](task["payload"]["seconds"])
        answer = partial(channel.basic_ack, tag)
    except Exception as error:
        print("cannot do it:", repr(error))
        answer = partial(channel.basic_reject, tag, requeue=False)
    channel.connection.ioloop.add_callback_threadsafe(lambda: (busy.clear(), channel.is_open and answer()))


while not leaving:
    connection = pika.SelectConnection(
        pika.URLParameters(os.environ["AMQP_URL"]),
        on_open_callback=lambda connection: connection.channel(on_open_callback=opened),
        on_open_error_callback=lambda connection, _: connection.ioloop.stop(),
        on_close_callback=lambda connection, _: connection.ioloop.stop(),
    )
    connection.ioloop.start()
    time.sleep(0.3)
