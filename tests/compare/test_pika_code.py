"""The lines of plain pika that each strategy shows, run on the real broker."""

import contextlib
import zlib
from types import SimpleNamespace

import pika
import pytest
from support.waiting import until

from labkit.compare import STRATEGIES, Strategy

VARIANTS = [
    *STRATEGIES,
    "queue-per-worker,hashing=producer",
    "priority-queue,queue_type=quorum",
    "polling,ack=automatic",
    "prefetch=2,priorities=10/0,ack=automatic",
]


class QueueIsEmpty(Exception):
    """Ends the polling loop."""


def stop_polling(seconds):
    raise QueueIsEmpty


@pytest.mark.parametrize("text", VARIANTS)
def test_the_code_delivers_a_message_to_the_worker(lab, text):
    strategy = Strategy.parse(text)
    code = strategy.pika_code()
    if "x-consistent-hash" in code and not lab.has_hash_exchange:
        pytest.skip("This broker has no consistent-hash exchange.")
    received = []
    with lab.channel() as channel:
        channel.confirm_delivery()
        variables = {
            "pika": pika,
            "zlib": zlib,
            "time": SimpleNamespace(sleep=stop_polling),
            "channel": channel,
            "body": b"email 1",
            "work": lambda channel, method, properties, body: received.append((properties.priority, body)),
            "customer": "Bakery",
            "customers": ["Bakery", "Florist"],
            "key": "account-1",
            "workers": 1,
            "worker_number": 1,
            "worker_priority": 10,
            **dict.fromkeys(["is_preferred", "is_urgent", "is_short", "is_reserved"], True),
        }
        with contextlib.suppress(QueueIsEmpty):
            exec(code, variables)
        until(lambda: channel.connection.process_data_events(0.02) or received, "the delivery")
    assert received == [(5 if text.startswith("priority-queue") else None, b"email 1")]
    assert ("basic_qos" in code) == (strategy.prefetch is not None)
    assert ("auto_ack=True" in code) == (strategy.ack == "automatic")
    assert len(code.splitlines()) <= 12
