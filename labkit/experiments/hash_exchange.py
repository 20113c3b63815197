"""Declare a consistent-hash exchange, and find out which queue it chooses for each key.

https://github.com/rabbitmq/rabbitmq-server/tree/main/deps/rabbitmq_consistent_hash_exchange
"""

import uuid
from collections.abc import Iterable, Sequence
from functools import partial

from pika.adapters.blocking_connection import BlockingChannel
from pika.spec import Basic

from labkit.base import checks
from labkit.clients.intake import queue_names
from labkit.errors import UsageError
from labkit.experiments.lab_session import LabSession

EXCHANGE_TYPE = "x-consistent-hash"
WEIGHT = "1"  # the binding key, which is a queue's share of the hash ring
PROBE_TIMEOUT = 60.0  # seconds until a message for every key must have arrived
RECEIVE_TIME = 0.02  # seconds to wait for more of them before checking for a cancellation


def is_available(session: LabSession) -> bool:
    """Return True if the broker has the plugin enabled."""
    return EXCHANGE_TYPE in session.management.overview().exchange_types


def declare(
    session: LabSession, short: str, queues: Sequence[str], keys: Iterable[str]
) -> tuple[str, dict[str, str]]:
    """Declare the exchange, bind the queues to it, and return its full name and the queue for each key."""
    exchange = session.full_name(short)
    queues = queue_names(queues)
    distinct_keys = _distinct_keys(keys)
    session.raise_if_cancelled()
    if not is_available(session):
        raise UsageError(
            "This broker doesn't have the consistent-hash exchange plugin enabled.",
            do="Enable it with `rabbitmq-plugins enable rabbitmq_consistent_hash_exchange`,"
            " or hash the keys in the producer.",
        )
    with session.reuse_connections():
        session.check_ours(*queues)
        session.declare_exchange(exchange, EXCHANGE_TYPE)
        with session.channel() as channel:
            for queue in queues:
                channel.queue_bind(queue, exchange, WEIGHT)
        return exchange, _probe(session, queues, distinct_keys)


def _distinct_keys(keys: Iterable[str]) -> list[str]:
    """Return each key once; UsageError for anything that can't be a routing key."""
    if isinstance(keys, str | bytes) or not isinstance(keys, Iterable):
        raise checks.refused("keys", keys, "Use a list of strings.")
    return list(dict.fromkeys(key if key == "" else checks.text("A key", key) for key in keys))


def _probe(session: LabSession, queues: Sequence[str], keys: Sequence[str]) -> dict[str, str]:
    """Return the queue for each key, without publishing to the queues, whose counters would include that.

    The exchange's choice depends only on the key and on the order and weights of the bindings. A temporary exchange
    with one temporary queue for each real one, bound in the same order, therefore makes the same choice.
    """
    exchange = session.full_name(f"probe-{uuid.uuid4().hex[:8]}")
    stand_ins = {f"{exchange}.{number}": queue for number, queue in enumerate(queues, 1)}
    queue_of: dict[str, str] = {}

    def record(queue: str, _channel: BlockingChannel, delivery: Basic.Deliver, *_: object) -> None:
        queue_of[str(delivery.routing_key)] = queue

    with session.channel("probe", reuse=False) as channel:

        def all_arrived() -> bool:
            channel.connection.process_data_events(RECEIVE_TIME)
            return len(queue_of) == len(keys)

        # After an error, the queues are deleted with their consumers, and the exchange with its last binding.
        channel.exchange_declare(exchange, EXCHANGE_TYPE, auto_delete=True)
        for stand_in, queue in stand_ins.items():
            channel.queue_declare(
                stand_in, exclusive=True, auto_delete=True, arguments={"x-queue-type": "classic"}
            )
            channel.queue_bind(stand_in, exchange, WEIGHT)
            channel.basic_consume(stand_in, partial(record, queue), auto_ack=True)
        for key in keys:
            channel.basic_publish(exchange, key, b"")
        session.wait_until(all_arrived, "the consistent-hash exchange to route every key", PROBE_TIMEOUT)
        for stand_in in stand_ins:
            channel.queue_delete(stand_in)
    return {key: queue_of[key] for key in keys}
