"""Right: pika.Connection, with the work in the main thread. Other workers inherit from it, each with one mistake."""

import json
import os
import queue
import signal
import sys
import time

import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException


class Worker:
    """Do the tasks of one queue until SIGTERM."""

    prefetch, auto_ack = 1, False

    def __init__(self):
        self.name, self.queue = sys.argv[1:3]
        self.leaving = False

    def work(self, body):
        task = json.loads(body)
        if task["operation"] != "sleep":
            raise ValueError(f"unknown operation: {task['operation']}")
        time.sleep(task["payload"]["seconds"])

    def handle(self, channel, method, properties, body):
        try:
            self.work(body)
        except (ValueError, KeyError) as error:
            print("cannot do it:", error)
            self.fail(channel, method)
        else:
            channel.basic_ack(method.delivery_tag)

    def fail(self, channel, method):
        channel.basic_reject(method.delivery_tag, requeue=False)

    def goes_on(self, channel):
        return channel.is_open and not self.leaving

    def on_cancel(self, channel):
        channel.close()

    def consume(self, connection):
        channel, tasks = connection.channel(), queue.SimpleQueue()
        if self.prefetch:
            channel.basic_qos(prefetch_count=self.prefetch)
        channel.add_on_cancel_callback(lambda _: self.on_cancel(channel))
        channel.basic_consume(self.queue, lambda *delivery: tasks.put(delivery), auto_ack=self.auto_ack)
        while self.goes_on(channel):
            try:
                delivery = tasks.get(timeout=0.2)
            except queue.Empty:
                continue
            self.handle(*delivery)

    def lost(self, error):
        print("connecting again:", repr(error))
        time.sleep(0.5)

    def stop(self, *_):
        self.leaving = True

    def run(self):
        signal.signal(signal.SIGTERM, self.stop)
        parameters = pika.URLParameters(os.environ["AMQP_URL"])
        parameters.client_properties = {"connection_name": self.name}
        while not self.leaving:
            try:
                with pika.Connection(parameters) as connection:
                    self.consume(connection)
            except (pika.exceptions.AMQPError, AMQPConnectorException, OSError) as error:
                self.lost(error)


if __name__ == "__main__":
    Worker().run()
