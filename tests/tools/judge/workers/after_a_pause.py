"""It acknowledges ten tasks at a time, or those done when no other has come for 1 s. It holds too many: see deadly."""

import queue
import time

from main_thread import Worker


class AfterAPause(Worker):
    prefetch = 20

    def consume(self, connection):
        channel, tasks, done = connection.channel(), queue.SimpleQueue(), []
        channel.basic_qos(prefetch_count=self.prefetch)
        channel.add_on_cancel_callback(lambda _: channel.close())
        channel.basic_consume(self.queue, lambda *delivery: tasks.put(delivery))
        since = time.monotonic()
        while self.goes_on(channel) or done:
            if done and (len(done) >= 10 or time.monotonic() - since > 1 or not self.goes_on(channel)):
                channel.basic_ack(done[-1], multiple=True)
                done.clear()
                continue
            try:
                _, method, _, body = tasks.get(timeout=0.1)
            except queue.Empty:
                continue
            try:
                self.work(body)
                done.append(method.delivery_tag)
            except ValueError, KeyError:
                channel.basic_reject(method.delivery_tag, requeue=False)
            since = time.monotonic()


if __name__ == "__main__":
    AfterAPause().run()
