"""Measure what counts towards a quorum queue's delivery limit, on the lab's broker and, with Docker, on others."""

import contextlib
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError, ChannelClosedByBroker

from labkit import brokers
from labkit.base.log import ignoring
from labkit.base.words import listed
from labkit.brokers.broker import Broker
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.faults import short_ack_timeout
from labkit.errors import EngineError, LabError, WaitTimeoutError
from labkit.experiments import stale_resources
from labkit.lab.lab import Lab
from labkit.ledger import Ledger
from labkit.setup.docker_cli import docker
from labkit.tap import Tap

DELIVERY_LIMIT = 1  # the queue's x-delivery-limit
MAX_DELIVERIES = 4  # a message that is delivered this often counts as redelivered forever
ACK_TIMEOUT = 1  # seconds that the broker waits for an acknowledgement
TRIAL_TIMEOUT = 20.0  # seconds for one trial: a quorum queue needs a leader first
POLL_INTERVAL = 0.05  # seconds between two looks at the queue
CONSUMER = "consumer"  # the name of the connection that is cut
COMPOSE_PREFIX = "labkit-limits_"  # of the other brokers' Compose projects
VERSIONS = ("3.10", "4.0", "4.3")  # they differ in this
# The ways in which a message returns to its queue.
NACK, REJECT, CRASH, TIMEOUT = RETURNS = ("basic_nack", "basic_reject", "crash", "consumer timeout")

Counts = dict[tuple[str, str], int | None]


def matrix(
    lab: Lab, versions: Sequence[str] = VERSIONS, on_progress: Callable[[str], object] = print
) -> Counts:
    """Return after how many deliveries a message left its queue; None for never.

    The keys are (how it was returned, version). The queues have a delivery limit of 1. If a Docker engine has the
    images of other ``versions``, these are started beside the lab's broker, tried and deleted. On a broker whose
    acknowledgement timeout the lab cannot change, ``TIMEOUT`` is not tried.
    https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling
    """
    own_version = short(lab.version)
    others = [each for each in versions if each != own_version and image(each)]
    if others:
        on_progress(f"Also testing RabbitMQ {listed(others)} in Docker. This takes about half a minute.")
    pool = ThreadPoolExecutor(max(1, len(others)))
    try:
        futures = [pool.submit(_try_other_version, version) for version in others]
        counts = _try_broker(lab.broker, lab.version)
        for version, future in zip(others, futures, strict=True):
            try:
                counts |= future.result()
            except LabError as error:
                on_progress(f"Skipped RabbitMQ {version}. {error.what.splitlines()[0]}")
    finally:  # after an interrupt nothing waits for them: each ends by itself
        pool.shutdown(wait=False, cancel_futures=True)
    return {cell: counts[cell] for cell in sorted(counts, key=lambda cell: _number(cell[1]))}


def short(version: Sequence[int]) -> str:
    """Return the version without its patch level: "4.0"."""
    return ".".join(map(str, version[:2]))


def _number(version: str) -> tuple[int, ...]:
    return tuple(map(int, version.split(".")))


def image(version: str) -> str:
    """Return the name of this version's Docker image; "" if no Docker engine has it."""
    name = f"rabbitmq:{version}-management"
    with ignoring(EngineError):
        docker("image", "inspect", name)
        return name
    return ""


def _try_other_version(version: str) -> Counts:
    with temporary_container(version) as broker:
        return _try_broker(broker, _number(version))


@contextlib.contextmanager
def temporary_container(version: str) -> Iterator[Broker]:
    """Start a broker of this version in Docker, and delete it after the block."""
    with TemporaryDirectory(prefix="labkit-") as home:
        for old in docker("compose", "ls", "--all", "--quiet").split():
            # One whose kernel was killed is still there.
            if old.startswith(COMPOSE_PREFIX) and not stale_resources.may_be_alive(old.split("_")[-2]):
                ComposeBroker(root=Path(home), project=old).delete(on_progress=lambda _: None)
        project = f"{COMPOSE_PREFIX}{stale_resources.owner()}_{version.replace('.', '-')}"
        broker = ComposeBroker(root=Path(home), image=image(version), project=project)
        try:
            broker.start(on_progress=lambda _: None)
            yield broker
        finally:
            broker.delete(on_progress=lambda _: None)


def _try_broker(broker: Broker, version: tuple[int, ...]) -> Counts:
    """Run all trials on this broker in parallel: most of their time is waiting."""
    with (
        short_ack_timeout(broker, version, ACK_TIMEOUT) as shortened,
        ThreadPoolExecutor(len(RETURNS)) as pool,
    ):
        returns = RETURNS if shortened else RETURNS[:-1]
        counts = pool.map(partial(_count_deliveries, broker.parameters("limits")), returns)
        return {(how, short(version)): count for how, count in zip(returns, counts, strict=True)}


def _count_deliveries(parameters: pika.ConnectionParameters, how: str) -> int | None:
    """Return a message to its queue until it is dead-lettered, and count its deliveries; None for never."""
    queue, connection = f"limits-{uuid.uuid4().hex[:8]}", brokers.connect(parameters)
    channel = connection.channel()
    dead = channel.queue_declare("", exclusive=True, arguments={"x-queue-type": "classic"}).method.queue
    arguments = {
        "x-queue-type": "quorum",
        "x-delivery-limit": DELIVERY_LIMIT,
        "x-consumer-timeout": ACK_TIMEOUT * 1000,
        "x-dead-letter-exchange": "",
        "x-dead-letter-routing-key": dead,
    }
    channel.queue_declare(queue, durable=True, arguments=arguments)
    deliveries, deadline = 0, time.monotonic() + TRIAL_TIMEOUT
    try:
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"poison")
        with Tap(parameters, Ledger()) as tap:
            tap.parameters.client_properties = {"connection_name": CONSUMER}
            while deliveries < MAX_DELIVERIES:
                if channel.queue_declare(dead, passive=True).method.message_count:
                    return deliveries
                if _return_once(tap, queue, how):
                    deliveries += 1
                elif time.monotonic() > deadline:
                    raise WaitTimeoutError(
                        f"The message was neither requeued nor dead-lettered within {TRIAL_TIMEOUT:g} s ({how}).",
                        do="The broker may be very busy. Run the cell again.",
                    )
                else:
                    time.sleep(POLL_INTERVAL)
        return None
    finally:
        channel.queue_delete(queue)
        connection.close()


def _return_once(tap: Tap, queue: str, how: str) -> bool:
    """Receive the message and return it to its queue; False if the queue was empty."""
    connection = brokers.connect(tap.parameters)
    channel = connection.channel()
    ready = channel.queue_declare(queue, passive=True).method.message_count == 1
    if ready and how == TIMEOUT:
        _hold_until_timeout(channel, queue)
    elif ready:
        method, _, _ = channel.basic_get(queue)
        tag = (method and method.delivery_tag) or 0
        if how == CRASH:
            return tap.cut(CONSUMER) == 1
        if how == REJECT:
            channel.basic_reject(tag, requeue=True)
        else:
            channel.basic_nack(tag, requeue=True)
    with ignoring(AMQPError):  # pika trips over a consumer that the broker has cancelled
        connection.close()
    return ready


def _hold_until_timeout(channel: BlockingChannel, queue: str) -> None:
    """Receive the message without acknowledging it, until the broker closes the channel or cancels the consumer."""
    channel.basic_consume(queue, lambda *_: None)
    deadline = time.monotonic() + TRIAL_TIMEOUT
    with ignoring(ChannelClosedByBroker):  # expected: the timeout
        while channel.is_open and channel.consumer_tags and time.monotonic() < deadline:
            channel.connection.process_data_events(POLL_INTERVAL)
