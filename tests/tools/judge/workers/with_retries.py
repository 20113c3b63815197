"""Workers that publish, which a memory alarm can block: python with_retries.py CLASS NAME QUEUE."""

import os
import queue
import sys

import pika
from main_thread import Worker
from pika.exceptions import AMQPError

TIMEOUT = 2  # seconds


class RetriesLater(Worker):
    """Copy a failed task to another queue on a second connection, and wait for the confirm."""

    timeout = None

    def publish(self, routing_key, body, properties=None):
        parameters = pika.URLParameters(os.environ["AMQP_URL"])
        parameters.blocked_connection_timeout = self.timeout
        with pika.BlockingConnection(parameters) as connection:
            channel = connection.channel()
            channel.queue_declare(routing_key, durable=True)
            channel.confirm_delivery()
            channel.basic_publish("", routing_key, body, properties)

    def handle(self, channel, method, properties, body):
        self.task = body, properties
        super().handle(channel, method, properties, body)

    def fail(self, channel, method):
        self.publish(f"{self.queue}.later", *self.task)
        channel.basic_ack(method.delivery_tag)


class ReconnectsWhenBlocked(RetriesLater):
    timeout = TIMEOUT


class ExitsWhenBlocked(ReconnectsWhenBlocked):
    def lost(self, error):
        sys.exit(repr(error))


class DropsResults(ReconnectsWhenBlocked):
    def work(self, body):
        super().work(body)
        try:
            self.publish("results", b"done: " + body)
        except AMQPError as error:
            print("no result:", repr(error))

    def fail(self, channel, method):
        Worker.fail(self, channel, method)


class RepeatsUnconfirmed(RetriesLater):
    def fail(self, channel, method):
        confirms = queue.SimpleQueue()
        publisher = self.connection.channel()
        publisher.queue_declare(f"{self.queue}.later", durable=True)
        publisher.confirm_delivery(confirms.put)
        while True:
            publisher.basic_publish("", f"{self.queue}.later", *self.task)
            try:
                confirms.get(timeout=TIMEOUT)
            except queue.Empty:
                continue
            channel.basic_ack(method.delivery_tag)
            return

    def consume(self, connection):
        self.connection = connection
        super().consume(connection)


if __name__ == "__main__":
    globals()[sys.argv.pop(1)]().run()
