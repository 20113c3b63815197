"""Right: kombu, whose ConsumerMixin reconnects and subscribes again."""

import json
import os
import signal
import sys
import time

from kombu import Connection, Queue
from kombu.mixins import ConsumerMixin

name, queue_name = sys.argv[1:3]


class Worker(ConsumerMixin):
    def __init__(self, connection):
        self.connection = connection

    def get_consumers(self, Consumer, channel):
        queue = Queue(queue_name, channel=channel, no_declare=True)
        return [Consumer([queue], on_message=self.on_message, prefetch_count=1)]

    def on_message(self, message):
        task = json.loads(message.body)
        if task["operation"] != "sleep":
            print("cannot do it:", task["operation"])
            message.reject()
            return
        time.sleep(task["payload"]["seconds"])
        message.ack()


with Connection(os.environ["AMQP_URL"]) as connection:
    worker = Worker(connection)
    signal.signal(signal.SIGTERM, lambda *_: setattr(worker, "should_stop", True))
    worker.run()
