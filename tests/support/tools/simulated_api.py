"""A simulated queue with workers, and a management API that reports on it as late as RabbitMQ's does by default."""

from collections import deque
from dataclasses import dataclass, field

from labkit.management import Channel, Connection, Consumer, Queue
from labkit.management.api_objects import DEFAULT_AGE
from labkit.tools.diagnosis.api_readers.reports import ConsumingChannel, QueueReport
from labkit.tools.diagnosis.queue_watch import QueueWatch
from labkit.tools.diagnosis.sampler import SLOW_INTERVAL

TICK = 0.1  # seconds
STATISTICS_TICKS = 50


@dataclass
class Worker:
    """A worker that is connected from ``joins`` until ``leaves``, and acknowledges nothing after ``forgets``."""

    name: str
    prefetch: int = 1
    slowness: float = 1
    concurrency: int = 1
    joins: float = 0
    leaves: float = float("inf")
    forgets: float = float("inf")
    rejects: bool = False
    buffer: deque = field(default_factory=deque)
    running: list = field(default_factory=list)
    forgotten: int = 0
    delivered: int = 0
    acknowledged: int = 0
    redelivered: int = 0

    @property
    def held(self):
        return len(self.buffer) + len(self.running) + self.forgotten


@dataclass
class Message:
    seconds: float
    poison: bool = False
    redelivered: bool = False


def channel(name, *, port=1, delivered=0, acknowledged=0, redelivered=0, held=0, prefetch=1, **more):
    """Return a channel with one consumer, as the reader reports it."""
    connection = f"10.0.0.1:{port} -> 10.0.0.9:5672"
    label = f"{connection} (1)"
    consumer = Consumer("amq.ctag-1", "jobs", label, True, prefetch, True, more.get("priority", 0))
    counts = Channel(
        label, connection, "", ("jobs",), (consumer.tag,), delivered, 0, acknowledged, redelivered, held, prefetch,
        more.get("reported", True),
    )  # fmt: skip
    return ConsumingChannel(
        counts, (consumer,), Connection(connection, name, "app", "running", "a", more.get("library", "Pika"))
    )


def report(*channels, **queue):
    """Return a report on the queue "jobs" with these channels."""
    queue.setdefault("unacknowledged", sum(channel.counts.unacknowledged for channel in channels))
    return QueueReport(Queue("jobs", **queue), tuple(channel.consumers[0] for channel in channels), channels)


class SimulatedSystem:
    """Workers and their queue. ``arrivals(time)`` returns the messages that are published in that tick.

    With ``max_length``, the queue drops its oldest messages.

    Attributes:
        truth: For each tick, what each connected worker really held.
        lost: For each tick, how many messages had been dropped or rejected so far.
        seen: Every finding that the watch ever showed, with the time at which it did.
    """

    def __init__(self, workers, arrivals, random, longest_task=None, max_length=None):
        self.workers = workers
        self.watch = QueueWatch("jobs", DEFAULT_AGE, longest_task)
        self.truth = []
        self.seen = []
        self.lost = []
        self.collected_at = []  # the tick of each sample's counters
        self._max_length = max_length
        self._published = 0
        self._lost = 0
        self._arrivals = arrivals
        self._ready = deque()
        self._turns = deque(workers)
        self._phases = {name: random.randrange(STATISTICS_TICKS) for name in ("", "plugin", *self._names())}
        self._gauges = {}
        self._collected = {}

    def _names(self):
        return [worker.name for worker in self.workers]

    def run(self, seconds, watch_from=0):
        """Simulate this many seconds, sampling from ``watch_from`` on. Return the problems that got a warning."""
        for tick in range(round(seconds / TICK)):
            now = tick * TICK
            connected = [worker for worker in self.workers if worker.joins <= now < worker.leaves]
            arrivals = self._arrivals(now)
            self._published += len(arrivals)
            self._ready += arrivals
            self._work(now)
            self._dispatch(connected)
            while self._max_length is not None and len(self._ready) > self._max_length:
                self._ready.popleft()
                self._lost += 1
            self.lost.append(self._lost)
            self.truth.append({worker.name: worker.held for worker in connected})
            self._collect(tick, connected)
            if now >= watch_from and tick % round(SLOW_INTERVAL / TICK) == 0:
                self.watch.add(now - watch_from, self._report(connected))
                if self.watch.balance:
                    self.collected_at.append(self._collected["tick"])
                self.seen += [(now, finding) for finding in self.watch.findings if finding.last_seen is None]
        return {finding.problem for _, finding in self.seen if finding.warning}

    def _work(self, now):
        for worker in self.workers:
            for entry in [entry for entry in worker.running if entry[0] <= now]:
                worker.running.remove(entry)
                if entry[1].poison:
                    self._requeue([entry[1]])
                elif now >= worker.forgets:
                    worker.forgotten += 1
                elif worker.rejects:
                    self._lost += 1
                else:
                    worker.acknowledged += 1
            if now >= worker.leaves:
                self._requeue([*worker.buffer, *(message for _, message in worker.running)])
                worker.buffer.clear()
                worker.running.clear()

    def _requeue(self, messages):
        self._ready.extendleft(Message(message.seconds, message.poison, True) for message in messages)

    def _dispatch(self, connected):
        names = {worker.name for worker in connected}
        skipped = 0
        while self._ready and skipped < len(self._turns):
            worker = self._turns[0]
            self._turns.rotate(-1)
            skipped += 1
            if worker.name in names and (not worker.prefetch or worker.held < worker.prefetch):
                worker.buffer.append(self._ready.popleft())
                worker.delivered += 1
                worker.redelivered += worker.buffer[-1].redelivered
                skipped = 0
        for worker in connected:
            while worker.buffer and len(worker.running) < worker.concurrency:
                message = worker.buffer.popleft()
                worker.running.append((len(self.truth) * TICK + message.seconds * worker.slowness, message))

    def _collect(self, tick, connected):
        """Let each channel and the queue report on its own timer, and the plugin collect the reports on another."""
        gauges = {worker.name: worker.held for worker in connected}
        gauges[""] = (len(self._ready), sum(gauges.values()))
        for name, value in gauges.items():
            if tick % STATISTICS_TICKS == self._phases[name]:
                self._gauges[name] = value
        if tick % STATISTICS_TICKS == self._phases["plugin"]:
            self._collected = {"": self._gauges.get(""), "published": self._published, "tick": tick}
            for worker in self.workers:
                self._collected[worker.name] = {
                    "delivered": worker.delivered,
                    "acknowledged": worker.acknowledged,
                    "redelivered": worker.redelivered,
                    "held": self._gauges.get(worker.name, 0),
                    "reported": worker.name in self._gauges,
                }

    def _report(self, connected):
        counts = {name: self._collected.get(name, {"reported": False}) for name in self._names()}
        channels = [
            channel(
                worker.name,
                port=self._names().index(worker.name),
                prefetch=worker.prefetch,
                **counts[worker.name],
            )
            for worker in connected
        ]
        totals = {
            counter: sum(row.get(counter, 0) for row in counts.values())
            for counter in ("delivered", "acknowledged", "redelivered")
        }
        totals["published"] = self._collected.get("published", 0)
        ready, held = self._collected.get("") or (0, 0)
        is_reported = self._collected.get("") is not None
        return report(*channels, ready=ready, unacknowledged=held, reported=is_reported, **totals)
