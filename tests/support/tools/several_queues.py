"""Simulate workers that each consume from several queues, as a recording for ``recorded_api`` to replay."""

from collections import Counter, deque
from dataclasses import dataclass, field

from support.tools.recorded_api import made_up_broker

TICKS_PER_SECOND = 10
SAMPLE_INTERVAL = 2  # seconds


@dataclass
class Queue:
    """A queue with ``ready`` messages at the start, which gets another one every ``pause`` ticks unless that's 0."""

    name: str
    ready: int = 0
    pause: int = 0
    single_active: bool = False
    counts: Counter = field(default_factory=Counter)


@dataclass
class Worker:
    """A worker that takes ``ticks`` for each message, in the order of delivery. It never acknowledges ``forgets``.

    It uses ``one_channel`` or a channel for each queue, unless ``channels`` lists the queues of each channel.
    """

    name: str
    queues: list[str]
    ticks: int = 5
    prefetch: int = 0
    one_channel: bool = True
    channels: list[list[str]] = field(default_factory=list)
    forgets: str = ""
    hangs_at: float = float("inf")
    buffer: deque = field(default_factory=deque)
    delivered: Counter = field(default_factory=Counter)
    acknowledged: Counter = field(default_factory=Counter)

    def held(self, queue):
        return self.delivered[queue] - self.acknowledged[queue]


def simulate(queues, workers, seconds):
    """Return the recording, in which every number is up to date."""
    recorded = made_up_broker([], [])
    (empty,) = recorded["samples"]
    samples = []
    for tick in range(seconds * TICKS_PER_SECOND + 1):
        for worker in workers:
            if worker.buffer and tick % worker.ticks == 0 and tick < worker.hangs_at * TICKS_PER_SECOND:
                queue = worker.buffer.popleft()
                if queue != worker.forgets:
                    worker.acknowledged[queue] += 1
        for queue in queues:
            if queue.pause and tick % queue.pause == 0:
                queue.ready += 1
                queue.counts["publish"] += 1
            _dispatch(queue, _receivers(queue, workers))
        if tick % (SAMPLE_INTERVAL * TICKS_PER_SECOND) == 0:
            samples.append(empty | _listings(queues, workers) | {"time": tick / TICKS_PER_SECOND})
    return recorded | {"samples": samples}


def _receivers(queue, workers):
    subscribed = [worker for worker in workers if queue.name in worker.queues]
    return subscribed[:1] if queue.single_active else subscribed


def _dispatch(queue, receivers):
    while queue.ready:
        free = [
            worker for worker in receivers if not worker.prefetch or worker.held(queue.name) < worker.prefetch
        ]
        if not free:
            return
        worker = min(free, key=lambda worker: worker.delivered[queue.name])
        worker.buffer.append(queue.name)
        worker.delivered[queue.name] += 1
        queue.ready -= 1


def _counts(workers, names):
    delivered = sum(worker.delivered[name] for worker in workers for name in names)
    acknowledged = sum(worker.acknowledged[name] for worker in workers for name in names)
    return {
        "messages_unacknowledged": delivered - acknowledged,
        "message_stats": {"deliver": delivered, "ack": acknowledged},
    }


def _listings(queues, workers):
    listings = {"queues": [], "consumers": [], "channels": [], "connections": []}
    by_name = {queue.name: queue for queue in queues}
    for queue in queues:
        row = {"vhost": "/", "name": queue.name, "durable": True, "messages_ready": queue.ready}
        row |= _counts(workers, [queue.name])
        row["message_stats"] |= queue.counts
        row["arguments"] = {"x-single-active-consumer": True} if queue.single_active else {}
        listings["queues"].append(row)
    for port, worker in enumerate(workers, 40000):
        connection = f"10.0.0.1:{port} -> 10.0.0.9:5672"
        listings["connections"].append({"name": connection, "user_provided_name": worker.name})
        groups = [worker.queues] if worker.one_channel else [[name] for name in worker.queues]
        for number, names in enumerate(worker.channels or groups, 1):
            channel = f"{connection} ({number})"
            listings["channels"].append(
                {"name": channel, "consumer_count": len(names)} | _counts([worker], names)
            )
            for name in names:
                consumer = {
                    "queue": {"vhost": "/", "name": name},
                    "channel_details": {"name": channel},
                    "consumer_tag": "ctag1.a",
                    "prefetch_count": worker.prefetch,
                    "active": worker in _receivers(by_name[name], workers),
                }
                listings["consumers"].append(consumer)
    return listings
