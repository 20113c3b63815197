"""Run unevenly loaded systems and healthy ones that resemble them, for ``record_responses.py`` to record.

    python tests/tools/diagnosis/record_uneven.py AMQP_URL MANAGEMENT_URL

Each system gets a virtual host of its own name, so ``AMQP_URL`` has no path. They run until you press Ctrl-C.
"""

import functools
import itertools
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from random import Random
from urllib.parse import urlsplit

import pika
import requests


@dataclass
class Worker:
    """A worker with this many ``threads``. It acknowledges its delivery number ``acks_twice`` twice."""

    prefetch: int = 0
    queue: str = "jobs"
    threads: int = 1
    slowness: float = 1
    joins: float = 0
    leaves: float = 3600
    batch: int = 1
    acks_twice: int = 0
    sets_limit_late: bool = False


@dataclass
class System:
    """After the ``backlog``, ``burst`` tasks arrive every ``pause`` seconds, and ``weights`` picks their queues."""

    workers: list[Worker]
    durations: list[float]
    pause: float = 3600
    burst: int = 1
    backlog: int = 0
    weights: list[int] | None = None
    exchange: str = "direct"


def shards(prefetch, names=("jobs.0", "jobs.1", "jobs.2")):
    return [Worker(prefetch, name) for name in names]


def between(shortest, longest):
    random = Random(1)
    return [random.uniform(shortest, longest) for _ in range(997)]


RARELY_LONG = [0.2] * 6 + [18] + [0.2] * 30
SYSTEMS = {
    "alternating": System([Worker()] * 2, [3, 0.5], 1),
    "alternating_limit_10": System([Worker(10)] * 2, [3, 0.5], 1),
    "alternating_bursts": System([Worker()] * 2, [3, 0.5], 15, burst=8),
    "late_workers": System([Worker(), Worker(joins=2)], [1], backlog=60),
    "late_workers_limit_50": System([Worker(50), Worker(50, joins=2)], [4], backlog=40),
    "late_limit": System([Worker(1, joins=at, sets_limit_late=True) for at in (0, 2)], [1], backlog=180),
    "rarely_long": System([Worker()] * 3, RARELY_LONG, 0.5),
    "rarely_long_limit_4": System([Worker(4)] * 3, RARELY_LONG, 0.5),
    "sometimes_long": System([Worker(20)] * 3, [0.1] * 30 + [7], 0.3),
    "slow_worker": System([Worker(20, slowness=10), Worker(20), Worker(20)], [0.2], 0.3),
    "slow_pool": System([Worker(100, threads=4, slowness=20), Worker(100, threads=4)], [0.2], 0.25),
    "hot_shard": System(shards(5), [0.4], 0.25, weights=[85, 8, 7]),
    "hot_shard_no_limit": System(shards(0), [0.4], 0.25, weights=[85, 8, 7]),
    "hot_region": System(
        shards(1, ("orders-eu", "orders-us", "orders-asia")), [0.4], 0.25, weights=[90, 5, 5]
    ),
    "slow_shard": System([Worker(1, "jobs.3", slowness=10), *shards(1)], [0.2], 0.25),
    "closed_channels": System([Worker(4, acks_twice=tag) for tag in (25, 35, 50, 0)], [0.6], 0.25),
    "exited_workers": System([Worker(1, leaves=at) for at in (20, 25, 30, 3600)], [0.6], 0.25),
    "hung_workers": System([Worker(1, slowness=10_000)] * 2 + [Worker(1)] * 4, [0.5], 0.25),
    "healthy_alternating": System([Worker(1)] * 2, [3, 0.5], 1),
    "healthy_rarely_long": System([Worker(1)] * 3, RARELY_LONG, 0.5),
    "healthy_slow_worker": System([Worker(1, slowness=10), Worker(1), Worker(1)], [0.2], 0.3),
    "healthy_quick_tasks": System([Worker()] * 3, between(0, 0.4), 0.15),
    "healthy_bursts": System([Worker()] * 3, between(0.3, 0.7), 20, burst=60),
    "healthy_pools": System([Worker(20, threads=20)] * 3, RARELY_LONG, 0.2),
    "healthy_slow_pool": System([Worker(30, threads=30, slowness=40), Worker(30, threads=30)], [0.2], 0.3),
    "healthy_full_pool": System([Worker(8, threads=8, slowness=40), Worker(1)], [0.2], 0.3),
    "healthy_unlimited_pool": System([Worker(threads=99, slowness=150), Worker()], between(0.1, 0.3), 0.5),
    "healthy_draining_pool": System(
        [Worker(40, threads=40, joins=at) for at in (0, 2)], between(5, 90), backlog=40
    ),
    "healthy_batches": System([Worker(50, batch=20, joins=at) for at in (0, 4)], [0], 0.3),
    "healthy_batches_and_single": System([Worker(50, batch=25), Worker(1)], [0], 0.3),
    "healthy_shards": System(shards(1), [0.45], 0.25),
    "healthy_skewed_shards": System(shards(5), [0.15], 0.25, weights=[85, 8, 7]),
    "healthy_unrelated": System(shards(1, ("reports", "emails")), [0.5], 25, burst=40, weights=[95, 5]),
    "healthy_fanout": System(
        [Worker(1, "jobs.3", slowness=10), *shards(1)], [0.1], 25, 20, exchange="fanout"
    ),
}


def connect(url, name):
    parameters = pika.URLParameters(url)
    parameters.client_properties = {"connection_name": name}
    return pika.BlockingConnection(parameters)


def work(url, name, worker):
    def acknowledge(tag):
        for _ in range(2 if tag == worker.acks_twice else 1):
            if channel.is_open and tag % worker.batch == 0:
                channel.basic_ack(tag, multiple=worker.batch > 1)

    def process(_channel, method, _properties, body):
        time.sleep(float(body) * worker.slowness)
        connection.add_callback_threadsafe(functools.partial(acknowledge, method.delivery_tag))

    time.sleep(worker.joins)
    with connect(url, name) as connection:
        channel = connection.channel()
        if not worker.sets_limit_late:
            channel.basic_qos(prefetch_count=worker.prefetch)
        channel.basic_consume(
            worker.queue, functools.partial(ThreadPoolExecutor(worker.threads).submit, process)
        )
        channel.basic_qos(prefetch_count=worker.prefetch)
        try:
            connection.sleep(worker.leaves)
        except pika.exceptions.ChannelClosedByBroker:
            connection.sleep(worker.leaves)


def run(url, system):
    def publish(count):
        for queue in random.choices(queues, system.weights, k=count):
            channel.basic_publish("work", queue, str(next(durations)))

    random = Random(1)
    durations = itertools.cycle(system.durations)
    queues = list(dict.fromkeys(worker.queue for worker in system.workers))
    connection = connect(url, "producer")
    channel = connection.channel()
    channel.exchange_declare("work", system.exchange)
    for queue in queues:
        channel.queue_declare(queue, durable=True)
        channel.queue_bind(queue, "work")
    publish(system.backlog)
    for number, worker in enumerate(system.workers, 1):
        threading.Thread(target=work, args=(url, f"worker-{number}", worker), daemon=True).start()
    connection.sleep(system.pause if system.backlog else 2)
    while True:
        publish(system.burst)
        connection.sleep(system.pause)


if __name__ == "__main__":
    amqp_url, management_url = sys.argv[1:]
    session = requests.Session()
    session.trust_env = False
    everything = dict.fromkeys(("configure", "write", "read"), ".*")
    for name in SYSTEMS:
        session.put(f"{management_url}/api/vhosts/{name}").raise_for_status()
        session.put(f"{management_url}/api/permissions/{name}/{urlsplit(amqp_url).username}", json=everything)
    for name, system in SYSTEMS.items():
        threading.Thread(target=run, args=(f"{amqp_url}/{name}", system), daemon=True).start()
    print("Running.", flush=True)
    threading.Event().wait()
