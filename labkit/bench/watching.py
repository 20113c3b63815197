"""Measure what one sample of ``labkit loads`` costs for 200 workers among 2,000 channels, and for 1,000 queues."""

import contextlib
import random
import time
from collections.abc import Callable
from statistics import median
from typing import Any, NamedTuple

from labkit import brokers, management
from labkit.bench.results import Measure, Section
from labkit.errors import WaitTimeoutError
from labkit.lab import Lab
from labkit.management.http_client import Traffic
from labkit.tools.diagnosis.api_readers.address import TIMEOUT
from labkit.tools.diagnosis.sampler import SLOW_INTERVAL, QueueSampler

WORKERS = 200
CHANNELS_PER_WORKER = 10  # one consumes from the watched queue, and the rest from another one
MAX_PREFETCH = 30
MAX_REQUESTS = 6
QUEUES = 1000
CHANNELS_PER_CONNECTION = 100  # each of which consumes from one of those queues
MAX_REQUESTS_FOR_ALL = 9
REPORT_TIMEOUT = 120.0  # seconds until every worker must have reported


class Cost(NamedTuple):
    """What it took to read from the management API."""

    requests: int
    kilobytes: float  # of the responses' bodies, as they were sent
    json_kilobytes: float  # of the same bodies, uncompressed
    seconds: float


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return the cost of the first sample, of each later one, and of listing every channel instead."""
    workers = max(2, round(WORKERS * scale))
    queue = lab.queue("watched")
    with contextlib.ExitStack() as stack:
        _connect_workers(lab, stack, workers, queue, lab.queue("other"))
        api = stack.enter_context(management.of(lab.broker))
        api.timeout = TIMEOUT
        _wait_for_reports(QueueSampler(api, queue), workers)
        sampler = QueueSampler(api, queue)
        first = _cost(api.traffic, sampler.sample)
        later = [_cost(api.traffic, sampler.sample) for _ in range(rounds)]
        everything = _cost(api.traffic, api.channels)
    queues = max(2, round(QUEUES * scale))
    many = _cost_of_many_queues(lab, queues, rounds)
    return Section(
        [
            Measure("requests per sample", max(cost.requests for cost in later), "requests", MAX_REQUESTS),
            Measure("received per sample", median(cost.kilobytes for cost in later), "kB"),
            Measure("received per sample, uncompressed", median(cost.json_kilobytes for cost in later), "kB"),
            Measure("time per sample", median(cost.seconds for cost in later), "s"),
            Measure("requests for the first sample", first.requests, "requests"),
            Measure("received for the first sample", first.kilobytes, "kB"),
            Measure("listing every channel instead", everything.kilobytes, "kB"),
            Measure("listing every channel instead, uncompressed", everything.json_kilobytes, "kB"),
            Measure("time to list every channel", everything.seconds, "s"),
            Measure(
                "requests per sample of all queues",
                max(cost.requests for cost in many),
                "requests",
                MAX_REQUESTS_FOR_ALL,
            ),
            Measure("received per sample of all queues", median(cost.kilobytes for cost in many), "kB"),
            Measure(
                "received per sample of all queues, uncompressed",
                median(cost.json_kilobytes for cost in many),
                "kB",
            ),
            Measure("time per sample of all queues", median(cost.seconds for cost in many), "s"),
        ],
        note=f"{workers:,} workers on the queue, and {workers * CHANNELS_PER_WORKER:,} channels on the broker."
        f" Then {queues:,} queues, each with a consumer.",
    )


def _cost_of_many_queues(lab: Lab, count: int, rounds: int) -> list[Cost]:
    """Return the cost of some samples of this many queues, each of which has a consumer on its own channel."""
    prefix = lab.name("fleet.")
    with contextlib.ExitStack() as stack:
        for number in range(count):
            if number % CHANNELS_PER_CONNECTION == 0:
                connection = stack.enter_context(brokers.connect(lab.broker.parameters("fleet", heartbeat=0)))
            channel = connection.channel()
            queue = f"{prefix}{number}"
            channel.queue_declare(queue, exclusive=True)
            channel.basic_consume(queue, lambda *_: None)
        api = stack.enter_context(management.of(lab.broker))
        api.timeout = TIMEOUT
        sampler = QueueSampler(api, f"{prefix}*")
        for _ in sampler.follow(REPORT_TIMEOUT):
            if sum(len(watch.workers) for watch in sampler.watches.values()) == count:
                break
        return [_cost(api.traffic, sampler.sample) for _ in range(rounds)]


def _connect_workers(lab: Lab, stack: contextlib.ExitStack, count: int, queue: str, other_queue: str) -> None:
    """Open the workers' connections. Each holds a different number of messages, so its rows compress like real ones."""

    def hold(*_: Any) -> None:
        """Never acknowledge."""

    numbers = random.Random(0)
    for number in range(count):
        # Nothing reads from these connections, so they can't answer heartbeats.
        connection = stack.enter_context(
            brokers.connect(lab.broker.parameters(f"worker-{number}", heartbeat=0))
        )
        prefetch = numbers.randint(1, MAX_PREFETCH)
        channel = connection.channel()
        channel.basic_qos(prefetch_count=prefetch)
        channel.basic_consume(queue, hold)
        for _ in range(prefetch):
            channel.basic_publish("", queue, b"")
        for _ in range(CHANNELS_PER_WORKER - 1):
            connection.channel().basic_consume(other_queue, hold)


def _wait_for_reports(sampler: QueueSampler, workers: int) -> None:
    for _ in sampler.follow(REPORT_TIMEOUT):
        if sum(load.unacknowledged > 0 for load in sampler.watch.workers.values()) == workers:
            return
    raise WaitTimeoutError(
        f"The management API didn't report on all {workers} workers within {REPORT_TIMEOUT:g} s.",
        do="Close other programs, and run the benchmark again.",
        limit=REPORT_TIMEOUT,
    )


def _cost(traffic: Traffic, read: Callable[[], object]) -> Cost:
    # The management plugin caches a listing for a moment, which would make the next request look cheaper.
    time.sleep(SLOW_INTERVAL)
    requests = traffic.requests
    received = traffic.received
    decoded = traffic.decoded
    started = time.perf_counter()
    read()
    seconds = time.perf_counter() - started
    return Cost(
        traffic.requests - requests,
        (traffic.received - received) / 1000,
        (traffic.decoded - decoded) / 1000,
        seconds,
    )
