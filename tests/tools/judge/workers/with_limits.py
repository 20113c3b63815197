"""Workers with a grace period after SIGTERM, or a time limit per task: python with_limits.py CLASS NAME QUEUE."""

import os
import sys
import threading
from concurrent import futures

from main_thread import Worker
from variants import Declares

TIME_LIMIT = float(os.environ.get("TASK_TIME_LIMIT", "300"))


class ExitsAfterGrace(Worker):
    def stop(self, *_):
        super().stop()
        timer = threading.Timer(5, os._exit, [0])
        timer.daemon = True
        timer.start()


class AcksAfterGrace(Worker):
    def work(self, body):
        thread = threading.Thread(target=super().work, args=[body], daemon=True)
        thread.start()
        while thread.is_alive() and not self.leaving:
            thread.join(0.05)
        thread.join(10)


class RejectsAtLimit(Worker):
    limit = TIME_LIMIT

    def work(self, body):
        try:
            self.pool().submit(super().work, body).result(self.limit)
        except futures.TimeoutError:
            raise ValueError("the task has timed out") from None

    def pool(self):
        return futures.ThreadPoolExecutor(1)


class FixedLimit(RejectsAtLimit):
    limit = 18


class ShortLimit(RejectsAtLimit):
    limit = 5


class KeepsStuckThread(RejectsAtLimit):
    only_pool = futures.ThreadPoolExecutor(1)

    def pool(self):
        return self.only_pool


class ExitsAtLimit(Declares):
    def work(self, body):
        timer = threading.Timer(TIME_LIMIT, os._exit, [1])
        timer.start()
        try:
            super().work(body)
        finally:
            timer.cancel()


class ExitsForever(ExitsAtLimit):
    arguments = {"x-queue-type": "classic"}


if __name__ == "__main__":
    globals()[sys.argv.pop(1)]().run()
