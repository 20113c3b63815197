"""The lines of plain pika that each strategy shows, run on the real broker."""

import concurrent.futures
import contextlib
import logging
import random
import threading
import zlib
from collections import Counter
from dataclasses import fields
from types import SimpleNamespace
from unittest.mock import Mock

import pika
import pytest
from support.waiting import PATIENCE, until

from labkit.compare import STRATEGIES, Strategy
from labkit.compare.strategies.catalog import Polling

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


VARIABLES = {
    "pika": pika,
    "zlib": zlib,
    "time": SimpleNamespace(sleep=stop_polling),
    "body": b"email 1",
    "customer": "Bakery",
    "customers": ["Bakery", "Florist"],
    "key": "account-1",
    "random": random,
    "published": Counter(),
    "finished": Counter(),
    "workers": 1,
    "worker_number": 1,
    "worker_priority": 10,
    **dict.fromkeys(["is_preferred", "is_urgent", "is_short", "is_reserved"], True),
}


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
            **VARIABLES,
            "channel": channel,
            "work": lambda channel, method, properties, body: received.append((properties.priority, body)),
        }
        with contextlib.suppress(QueueIsEmpty):
            exec(code, variables)
        until(lambda: channel.connection.process_data_events(0.02) or received, "the delivery")
    assert received == [(5 if text.startswith("priority-queue") else None, b"email 1")]
    assert ("basic_qos" in code) == (strategy.prefetch is not None)
    assert ("auto_ack=True" in code) == (strategy.ack == "automatic")
    assert len(code.splitlines()) <= 12


def calls_of(strategy):
    """Run the code on a mock channel, deliver one message, and return the channel's calls, including ``work``."""
    channel = Mock()
    delivery = (SimpleNamespace(delivery_tag=7), None, b"email 1")
    channel.basic_get.side_effect = [delivery, QueueIsEmpty]
    channel.basic_consume.side_effect = lambda queue, callback, **_: callback(channel, *delivery)
    own_variables = {
        "customers": ["Bakery"],
        "work": channel.work,
        "task": None,
        "worker": 0,
        "queue_for": lambda task: "vip",
        "queues_for": lambda worker: ["vip"],
        "queue_arguments": lambda queue: {"x-message-ttl": 5000},
    }
    with contextlib.suppress(QueueIsEmpty):
        exec(strategy.pika_code(), {**VARIABLES, **own_variables, "channel": channel})
    return channel.mock_calls


@pytest.mark.parametrize("name", STRATEGIES)
@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ("ack_when=before", ["basic_ack", "work"]),
        ("ack_when=before,ack=automatic", ["work"]),
        ("ack_when=before,ack=forgotten", ["work"]),
    ],
)
def test_the_code_acknowledges_before_the_work_if_the_strategy_does(name, settings, expected):
    calls = [call[0] for call in calls_of(Strategy.parse(f"{name},{settings}"))]
    assert [call for call in calls if call in ("basic_ack", "work")] == expected


@pytest.mark.parametrize("name", [name for name in STRATEGIES if name != "polling"])
def test_every_setting_changes_the_code_or_is_named_in_a_comment(name):
    usual = STRATEGIES[name].pika_code()
    assert "Not shown" not in usual
    for field in fields(Strategy):
        is_refused = field.name in ("loads", "refresh") and not STRATEGIES[name].reads_loads
        if field.name not in ("name", "workers", "speeds", "prefetch") and not is_refused:
            base = f"{name},on_error=retry" if field.name.startswith("retry_") else name
            changed = Strategy.parse(f"{base},{field.name}={field.metadata['example']}")
            assert changed.pika_code() != Strategy.parse(base).pika_code(), field.name


def test_the_code_of_a_subclass_shows_or_names_its_methods():
    class Mine(Strategy):
        def queue_for(self, task, workers):
            return "vip"

        def queue_arguments(self, queue):
            return {"x-message-ttl": 5000}

        def settings_for(self, worker, speeds):
            return {"prefetch": 3}

    class MyPolling(Polling):
        queue_arguments = Mine.queue_arguments

    declared = calls_of(Mine(queue_type="quorum"))[0]
    assert declared.kwargs["arguments"] == {"x-queue-type": "quorum", "x-message-ttl": 5000}
    assert Mine().pika_code().endswith("# Not shown: settings_for()\n")
    assert "choose_queue(task, " in type("Chooser", (Strategy,), {"choose_queue": min})().pika_code()
    assert MyPolling().pika_code().endswith("# Not shown: queue_arguments()\n")


@pytest.mark.parametrize(("ack_when", "requeued"), [("after", 3), ("before", 1)])
def test_the_code_of_a_pool_processes_tasks_at_the_same_time(lab, ack_when, requeued):
    """Two slots meet in the first two tasks and are stuck in the next two, so the fifth never starts."""
    meeting = threading.Barrier(2, timeout=PATIENCE)
    over = threading.Event()
    started = []

    def process(body):
        started.append(body)
        meeting.wait()
        if body == b"stuck":
            over.wait(PATIENCE)

    code = Strategy(prefetch=2, concurrency=2, ack_when=ack_when).pika_code()
    variables = {"concurrent": concurrent, "logging": logging, "process": process, "body": b"quick"}
    with lab.channel() as channel:
        exec(code, variables | {"channel": channel})
        for body in (b"quick", b"stuck", b"stuck", b"last"):
            channel.basic_publish("", "tasks", body)
        until(
            lambda: channel.connection.process_data_events(0.02) or len(started) == 4, "four tasks to start"
        )
        channel.connection.process_data_events(0)
        channel.queue_declare("tasks", passive=True)
    until(lambda: lab.depth("tasks") == (requeued, 0), "the unacknowledged tasks to be requeued")
    over.set()


def test_the_code_of_a_polling_pool_says_that_it_leaves_out_the_pool():
    strategy = Strategy.parse("polling,concurrency=4")
    assert strategy.pika_code().endswith("# Not shown: concurrency=4\n")
    assert strategy.label == "polling, 4 slots"
