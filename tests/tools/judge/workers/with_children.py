"""Workers that use child processes: python with_children.py CLASS NAME QUEUE."""

import json
import multiprocessing
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool

from main_thread import Worker

SPAWN = multiprocessing.get_context("spawn")
COMPUTE = "import sys, time\nend = time.time() + float(sys.argv[1])\nwhile time.time() < end: pass"
SLEEP = "import sys, time; time.sleep(float(sys.argv[1]))"
ECHO = "import sys\nfor line in sys.stdin: print(line.strip())"


def seconds_of(body):
    return json.loads(body)["payload"]["seconds"]


def python(code, *arguments):
    return [sys.executable, "-S", "-E", "-c", code, *map(str, arguments)]


class PoolAcksCrash(Worker):
    def __init__(self):
        super().__init__()
        self.start_pool()

    def start_pool(self):
        self.pool = ProcessPoolExecutor(2, SPAWN)
        list(self.pool.map(time.sleep, [0.1, 0.1]))

    def work(self, body):
        self.pool.submit(time.sleep, seconds_of(body)).result()

    def handle(self, channel, method, properties, body):
        try:
            super().handle(channel, method, properties, body)
        except BrokenProcessPool:
            print("error: a child process has died")
            self.start_pool()
            self.after_crash(channel, method)

    def after_crash(self, channel, method):
        channel.basic_ack(method.delivery_tag)


class PoolRequeues(PoolAcksCrash):
    def after_crash(self, channel, method):
        channel.basic_reject(method.delivery_tag, requeue=True)


class PoolRejects(PoolAcksCrash):
    def after_crash(self, channel, method):
        channel.basic_reject(method.delivery_tag, requeue=False)


class PoolExits(PoolAcksCrash):
    def after_crash(self, channel, method):
        sys.exit(1)


class PoolAcksLater(PoolAcksCrash):
    def after_crash(self, channel, method):
        time.sleep(4)
        super().after_crash(channel, method)


class PoolWaitsForever(Worker):
    def __init__(self):
        super().__init__()
        self.pool = SPAWN.Pool(3)
        self.pool.map(time.sleep, [0.1] * 3, chunksize=1)

    def work(self, body):
        self.pool.apply(time.sleep, [seconds_of(body)])


class IgnoresExitStatus(Worker):
    def work(self, body):
        subprocess.run(python(COMPUTE, seconds_of(body)), check=False)


class RetriesCommand(Worker):
    def work(self, body):
        while subprocess.run(python(SLEEP, seconds_of(body)), check=False).returncode:
            print("running it again")


class HasLogger(Worker):
    def __init__(self):
        super().__init__()
        self.logger = subprocess.Popen(python(ECHO), stdin=subprocess.PIPE, bufsize=0)

    def work(self, body):
        self.logger.stdin.write(b"starting a task\n")
        super().work(body)


if __name__ == "__main__":
    globals()[sys.argv.pop(1)]().run()
