"""The worker of main_thread.py with one difference each: python variants.py CLASS NAME QUEUE."""

import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from main_thread import Worker

# --- right -----------------------------------------------------------------------------------


class InCallback(Worker):
    def consume(self, connection):
        channel = connection.channel()
        channel.basic_qos(prefetch_count=self.prefetch)
        channel.add_on_cancel_callback(lambda _: channel.close())
        channel.basic_consume(self.queue, self.handle)
        while self.goes_on(channel):
            time.sleep(0.1)


class SeveralChannels(Worker):
    def consume(self, connection):
        channels = [connection.channel() for _ in range(3)]
        for channel in channels:
            channel.basic_qos(prefetch_count=1)
            channel.add_on_cancel_callback(lambda _: connection.close())
            channel.basic_consume(self.queue, self.handle)
        while all(map(self.goes_on, channels)):
            time.sleep(0.1)


class Polling(Worker):
    def consume(self, connection):
        channel = connection.channel()
        while self.goes_on(channel):
            method, properties, body = channel.basic_get(self.queue)
            if method is None:
                time.sleep(0.1)
            else:
                self.handle(channel, method, properties, body)


class ReturnsLate(Worker):
    def lost(self, error):
        time.sleep(20)


class RemembersTexts(Worker):
    seen = frozenset()

    def work(self, body):
        if body not in self.seen:
            time.sleep(json.loads(body)["seconds"])
            self.seen |= {body}


class Declares(Worker):
    arguments = {
        "x-queue-type": "quorum",
        "x-delivery-limit": 2,
        "x-dead-letter-exchange": "",
        "x-dead-letter-routing-key": "parked",
    }

    def consume(self, connection):
        connection.channel().queue_declare(self.queue, durable=True, arguments=self.arguments)
        super().consume(connection)


# --- acknowledgements that say nothing -------------------------------------------------------


class EarlyAck(Worker):
    def handle(self, channel, method, properties, body):
        channel.basic_ack(method.delivery_tag)
        try:
            self.work(body)
        except (ValueError, KeyError) as error:
            print("cannot do it:", error)


class EarlyAckMany(EarlyAck):
    prefetch = 10

    def consume(self, connection):
        with ThreadPoolExecutor(3) as self.pool:
            super().consume(connection)

    def handle(self, *delivery):
        self.pool.submit(super().handle, *delivery)


class EarlyAckThread(Worker):
    pool = ThreadPoolExecutor(20)

    def work(self, body):
        self.pool.submit(super().work, body)


class EarlyAckProcess(Worker):
    def work(self, body):
        seconds = json.loads(body)["payload"]["seconds"]
        subprocess.Popen([sys.executable, "-S", "-E", "-c", f"import time; time.sleep({seconds})"])


class AcksOthers(Worker):
    prefetch = 5

    def handle(self, channel, method, properties, body):
        try:
            self.work(body)
        except (ValueError, KeyError) as error:
            print("cannot do it:", error)
        channel.basic_ack(0, multiple=True)


class AcksAtSigterm(Worker):
    def work(self, body):
        if not self.leaving:
            super().work(body)

    def stop(self, *_):
        raise TimeoutError("no time left")

    def handle(self, channel, method, properties, body):
        try:
            super().handle(channel, method, properties, body)
        except TimeoutError:
            self.leaving = True
            channel.basic_ack(method.delivery_tag)


class AutoAck(Worker):
    auto_ack = True

    def handle(self, channel, method, properties, body):
        self.work(body)


class LocksTasks(Worker):
    def handle(self, channel, method, properties, body):
        locks = Path(tempfile.gettempdir(), "locks of a judged worker")
        locks.mkdir(exist_ok=True)
        try:
            os.close(os.open(locks / properties.message_id, os.O_CREAT | os.O_EXCL))
        except FileExistsError:
            channel.basic_ack(method.delivery_tag)
            return
        super().handle(channel, method, properties, body)


class LocksSlowly(LocksTasks):
    def handle(self, channel, method, properties, body):
        if not method.redelivered:
            time.sleep(0.05)  # like a lock on another machine
        super().handle(channel, method, properties, body)


class DropsKnownIds(Worker):
    seen = frozenset()

    def work(self, body):
        job_id = json.loads(body)["job_id"]
        if job_id not in self.seen:
            super().work(body)
            self.seen |= {job_id}


class DropsKnownMessages(Worker):
    seen = frozenset()

    def handle(self, channel, method, properties, body):
        if properties.message_id in self.seen:
            channel.basic_ack(method.delivery_tag)
            return
        super().handle(channel, method, properties, body)
        self.seen |= {properties.message_id}


# --- no acknowledgement, or a wrong one ------------------------------------------------------


class NeverAcks(Worker):
    prefetch = 0

    def handle(self, channel, method, properties, body):
        self.work(body)


class OtherTag(Worker):
    def handle(self, channel, method, properties, body):
        self.work(body)
        channel.basic_ack(method.delivery_tag + 1)


class InBatches(Worker):
    prefetch, done = 20, 0

    def handle(self, channel, method, properties, body):
        self.work(body)
        self.done += 1
        if self.done % 10 == 0:
            channel.basic_ack(method.delivery_tag, multiple=True)


class EarlyBatches(InBatches):
    def handle(self, channel, method, properties, body):
        self.done += 1
        if self.done % 5 == 0:
            channel.basic_ack(method.delivery_tag, multiple=True)
        self.work(body)


class OnATimer(Worker):
    prefetch = 20

    def consume(self, connection):
        self.finished, self.due = [], time.monotonic()
        super().consume(connection)

    def handle(self, channel, method, properties, body):
        try:
            self.work(body)
        except ValueError, KeyError:
            self.fail(channel, method)
        else:
            self.finished.append(method.delivery_tag)

    def goes_on(self, channel):
        if time.monotonic() > self.due or self.leaving:
            self.due = time.monotonic() + 3
            if self.finished:
                channel.basic_ack(self.finished[-1], multiple=True)
                self.finished.clear()
        return super().goes_on(channel)


# --- tasks that cannot be done ---------------------------------------------------------------


class StopsAfterBadTask(Worker):
    def work(self, body):
        time.sleep(json.loads(body)["seconds"])

    def fail(self, channel, method):
        super().fail(channel, method)
        threading.Event().wait()


class DiesAtBadTask(Worker):
    def fail(self, channel, method):
        raise SystemExit("I cannot do this")


class RequeuesForever(Declares):
    arguments = {"x-queue-type": "classic"}  # a quorum queue may have a limit

    def fail(self, channel, method):
        channel.basic_nack(method.delivery_tag, requeue=True)


class PublishesAgain(Worker):
    def handle(self, channel, method, properties, body):
        try:
            self.work(body)
        except ValueError:
            channel.basic_publish("", self.queue, body, properties)
        channel.basic_ack(method.delivery_tag)


class TriesTenTimes(Worker):
    attempts = 0

    def fail(self, channel, method):
        self.attempts += 1
        time.sleep(3)
        channel.basic_reject(method.delivery_tag, requeue=self.attempts < 10)


class RequeuesOtherTasks(RequeuesForever):
    def work(self, body):
        time.sleep(json.loads(body)["order"])

    def fail(self, channel, method):
        time.sleep(0.05)
        super().fail(channel, method)


class OwnDeadLetters(Declares):
    arguments = {"x-dead-letter-exchange": ""}  # with the task's own key: this queue

    def work(self, body):
        time.sleep(0.4)
        a, b = json.loads(body)["divide"]
        if not b:
            raise ValueError("division by zero")


class Unlimited(Declares):
    arguments = {"x-queue-type": "classic"}


class LimitedMany(Declares):
    prefetch = 10


# --- connections, channels, queues -----------------------------------------------------------


class NoReconnect(Worker):
    def lost(self, error):
        raise error


class ZombieCancelled(Worker):
    def on_cancel(self, channel):
        pass


class ZombieClosed(Worker):
    def consume(self, connection):
        self.connection = connection
        super().consume(connection)

    def goes_on(self, channel):
        return self.connection.is_open and not self.leaving


class TransientQueue(Worker):
    def consume(self, connection):
        connection.channel().queue_declare(self.queue)
        super().consume(connection)

    def lost(self, error):
        time.sleep(3)


class NoPrefetch(Worker):
    prefetch = 0


class IgnoresSigterm(Worker):
    def stop(self, *_):
        print("not now")


class BreaksDown(NoReconnect):
    def handle(self, channel, method, properties, body):
        if method.delivery_tag > 3:
            raise OSError("the disk is full")
        super().handle(channel, method, properties, body)


# --- tasks that take no time -----------------------------------------------------------------


class IgnoresSeconds(Worker):
    def work(self, body):
        pass


class Quick(Worker):
    def work(self, body):
        task = json.loads(body)
        if "seconds" in task["payload"]:
            task["payload"]["seconds"] /= 10
        super().work(json.dumps(task))


if __name__ == "__main__":
    globals()[sys.argv.pop(1)]().run()
