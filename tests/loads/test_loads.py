"""What the broker counted for every worker, and how that is compared with the ledger."""

import contextlib
import json
import os
import subprocess
import sys
import threading
from dataclasses import replace
from urllib.parse import quote

import pytest
import requests
from support.base.servers import server
from support.waiting import FOREVER, PATIENCE, until

import labkit.loads.sampler
from labkit import brokers, charts, management, tasks
from labkit.clients.producer import Producer
from labkit.clients.worker import Worker
from labkit.errors import AccessRefusedError, ManagementError, QueueMissingError, SavedRunError
from labkit.ledger import Kind, Ledger
from labkit.loads import Load, Loads, LoadSampler, Sample
from labkit.loads.loads import Depth
from labkit.loads.reconcile import expected_loads
from labkit.management import api_objects


class QueueWithWorkers:
    """A queue, workers on it, and a sampler."""

    def __init__(self, broker, queue, stack):
        self.broker, self.queue, self.stack = broker, queue, stack
        self.ledger = Ledger()
        self.management = stack.enter_context(management.of(broker))
        with brokers.connect(broker.parameters("test")) as connection:
            connection.channel().queue_declare(queue, durable=True)

    def workers(self, *names, **settings):
        settings = {"seconds_per_dot": 0.01, **settings}
        started = []
        for name in names:
            worker = Worker(
                self.broker.parameters(name), self.queue, name=name, ledger=self.ledger, **settings
            )
            worker.start()
            self.stack.callback(worker.stop)
            started.append(worker)
        until(lambda: all(worker.state == "idle" for worker in started), "the workers to be there")
        return started

    def sampler(self, **more):
        sampler = LoadSampler(self.management, [self.queue], self.ledger, interval=0.1, **more)
        sampler.start()
        self.stack.callback(sampler.stop)
        return sampler

    def publish(self, workload):
        producer = Producer(self.broker.parameters("producer"), self.queue, workload, ledger=self.ledger)
        producer.start()
        producer.wait(PATIENCE)

    def shown(self, *names):
        """Wait until the broker's metrics show these workers."""
        until(
            lambda: set(names) <= {each.worker for each in self.management.channels() if each.queues},
            f"the broker to show {', '.join(names)}",
        )

    def done(self, count):
        until(lambda: self.ledger.counts().done == count, f"{count} tasks to be done")


@pytest.fixture
def system(broker, queue):
    with contextlib.ExitStack() as stack:
        yield QueueWithWorkers(broker, queue, stack)


# On the real broker.


def test_a_sampler_with_a_short_history_keeps_a_workers_totals_until_the_worker_has_left(system):
    def latest():
        return {name: load.delivered for name, load in sampler.so_far().final.items()}

    (first,) = system.workers("a")
    sampler = system.sampler()
    system.publish(tasks.equal(3))
    until(lambda: latest() == {"a": 3}, "the first channel's deliveries")
    (second,) = system.workers("a")
    first.stop()
    system.publish(tasks.equal(2))
    until(lambda: latest() == {"a": 5} and sampler.so_far().final["a"].balance, "both channels' deliveries")
    until(lambda: sum(bool(each.queues) for each in system.management.channels()) == 1, "a channel to close")
    closed_at = system.ledger.now()
    sampler.history = 0.5
    until(lambda: sampler.samples and sampler.samples[0].time > closed_at + 1, "old samples to be dropped")
    assert latest() == {"a": 5}
    second.stop()
    until(lambda: latest() == {}, "the worker to be forgotten")


def test_the_broker_counts_equal_loads_for_equal_workers(system):
    system.workers("w 1", "w 2", "w 3")
    sampler = system.sampler()
    system.publish(tasks.equal(30))
    system.done(30)
    loads = sampler.final()
    assert [(load.worker, load.delivered, load.acknowledged) for load in loads.final.values()] == [
        ("w 1", 10, 10),
        ("w 2", 10, 10),
        ("w 3", 10, 10),
    ]
    assert loads.settled
    comparison = loads.reconcile(system.ledger)
    assert comparison.agrees and comparison.rows == ()
    assert (
        comparison.sentence
        == "The broker's counts match the lab's record: 30 deliveries and 30 acknowledgements."
    )


@pytest.mark.parametrize(
    ("ack", "load", "answered"),
    [
        ("manual", Load("a", 5, 5), "and 5 acknowledgements"),
        ("automatic", Load("a", 5, automatic=5), "with auto-ack"),
        ("forgotten", Load("a", 5, unacknowledged=5), "and 0 acknowledgements"),
    ],
)
def test_final_returns_the_counts_as_soon_as_they_are_as_the_ledger_has_them(system, ack, load, answered):
    system.workers("a", ack=ack)
    sampler = system.sampler()
    system.shown("a")
    system.publish(tasks.equal(5))
    until(lambda: len(system.ledger.finished_by("a")) == 5, "the work")
    sampler._age = lambda: FOREVER  # waiting for the counts to stop changing would outlast the timeout
    loads = sampler.final(timeout=PATIENCE)
    assert loads.settled
    assert loads.final["a"] == load and loads.samples[-1].unacknowledged == load.unacknowledged
    assert (
        loads.reconcile(system.ledger).sentence
        == f"The broker's counts match the lab's record: 5 deliveries {answered}."
    )


def test_a_worker_without_deliveries_is_shown_with_zeros(system):
    system.workers("busy", "idle")
    sampler = system.sampler()
    system.shown("busy", "idle")
    system.publish(tasks.equal(1))
    system.done(1)
    final = sampler.final().final
    assert sorted(load.delivered for load in final.values()) == [0, 1]


def test_a_crashed_worker_keeps_what_the_broker_counted_and_is_marked_stale(system):
    first, second = system.workers("crashes", "survives")
    sampler = system.sampler()
    system.shown("crashes", "survives")
    system.publish(tasks.equal(4))
    system.done(4)
    first.speed = 1 / FOREVER
    system.publish(tasks.equal(6))
    # The broker may never count a channel's last second, so the worker crashes only when all is counted.
    until(
        lambda: any(
            (load.worker, load.delivered, load.acknowledged) == ("crashes", 5, 2)
            for sample in sampler.samples
            for load in sample.loads
        ),
        "the broker to have counted 5 deliveries and the acknowledgements",
    )
    first.crash()
    system.done(10)
    loads = sampler.final()
    # 5 were sent to each; those that the first had not acknowledged were redelivered to the other.
    assert loads.final["crashes"] == Load("crashes", 5, 2, stale=True)
    assert loads.final["survives"] == Load("survives", 8, 8, redelivered=3)
    comparison = loads.reconcile(system.ledger)
    assert comparison.agrees, comparison.sentence
    assert "3 redeliveries" in comparison.sentence


def test_a_worker_that_reconnects_is_counted_over_all_its_connections(system):
    system.workers("phoenix")
    sampler = system.sampler()
    system.publish(tasks.equal(4))
    system.done(4)
    until(
        lambda: any(load.acknowledged == 4 for sample in sampler.samples for load in sample.loads),
        "4 acknowledgements",
    )
    (connection,) = (c for c in system.management.connections() if c.user_provided_name == "phoenix")
    address = f"{system.broker.management_url}/api/connections/{quote(connection.name, safe='')}"
    requests.delete(address, auth=system.broker.management_credentials, timeout=PATIENCE).raise_for_status()
    until(lambda: any(system.ledger.events({Kind.DISCONNECTED})), "the connection to break")
    system.publish(tasks.equal(3))
    system.done(7)
    until(lambda: sampler.samples[-1].loads[0].acknowledged == 7, "the broker to list the new channel")
    assert not sampler.samples[-1].loads[0].stale, "it has reconnected"
    loads = sampler.final()
    assert loads.final["phoenix"].acknowledged == 7
    assert loads.reconcile(system.ledger).agrees


def test_a_worker_in_a_terminal_is_listed_under_the_name_of_its_connection(system, tmp_path):
    program = tmp_path / "terminal_worker.py"
    program.write_text(
        "import os, pika\n"
        "parameters = pika.URLParameters(os.environ['ADDRESS'])\n"
        "parameters.client_properties = {'connection_name': 'terminal'}\n"
        "channel = pika.BlockingConnection(parameters).channel()\n"
        "channel.basic_qos(prefetch_count=1)\n"
        "channel.basic_consume(os.environ['QUEUE'], lambda c, m, p, b: c.basic_ack(m.delivery_tag))\n"
        "channel.start_consuming()\n"
    )
    system.workers("ours", prefetch=1)
    sampler = system.sampler()
    environment = {**os.environ, "ADDRESS": system.broker.amqp_url, "QUEUE": system.queue}
    process = subprocess.Popen([sys.executable, str(program)], env=environment)
    try:
        system.shown("ours", "terminal")
        system.publish(tasks.equal(10))
        until(
            lambda: any(sum(load.acknowledged for load in sample.loads) == 10 for sample in sampler.samples),
            "10 acknowledgements",
        )
        loads = sampler.final()
    finally:
        process.kill()
        process.wait(PATIENCE)
    assert loads.final["terminal"].acknowledged > 0
    comparison = loads.reconcile(system.ledger)
    assert comparison.agrees
    assert f"also delivered {loads.final['terminal'].delivered} messages to terminal," in comparison.sentence


def test_workers_on_other_queues_are_not_counted(system, new_queue):
    other = new_queue("other")
    with brokers.connect(system.broker.parameters("somebody else")) as connection:
        channel = connection.channel()
        channel.queue_declare(other, durable=True)
        channel.basic_consume(other, lambda *_: None)
        system.workers("ours")
        system.shown("ours", "somebody else")
        sampler = system.sampler()
        assert [load.worker for load in sampler.sample().loads] == ["ours"]
        sampler.watch(other)
        assert [load.worker for load in sampler.sample().loads] == ["ours", "somebody else"]


def test_the_ready_count_comes_from_the_depth_function_if_there_is_one(system):
    sampler = LoadSampler(system.management, [system.queue], system.ledger, depth=lambda queue: (42, 0))
    assert sampler.sample().ready == 42
    sampler.stop()


def test_a_sampler_reports_that_the_management_api_does_not_answer():
    with server(b"") as port, management.Management(f"http://127.0.0.1:{port}", "guest", "guest") as nowhere:
        sampler = LoadSampler(nowhere, ["q"], Ledger(), interval=0.05)
        sampler.start()
        loads = sampler.final()
        sampler.stop()
    assert loads.final == {} and f"127.0.0.1:{port} was interrupted" in loads.problem
    comparison = loads.reconcile(Ledger())
    assert not comparison.agrees and loads.problem in comparison.sentence


class Scripted:
    """A fake management API with the answers that a test sets."""

    def __init__(self):
        self.listed, self.totals, self.up_for = [], {}, {}

    def copy(self):
        return self

    def close(self):
        pass

    def overview(self):
        return api_objects.Overview("4.0.0", "27", "scripted", "here", api_objects.FRESH_AGE)

    def channels(self):
        return self.listed

    def uptimes(self):
        return self.up_for

    def queue(self, name):
        return api_objects.Queue(name, "classic", True, {}, 0, 0, 0, *self.totals.get(name, (0, 0, 0)))

    def shows(self, worker, delivered, acknowledged, unacknowledged, name="channel"):
        self.listed = [
            api_objects.Channel(
                name, "c", worker, ("q",), ("t",), delivered, 0, acknowledged, 0, unacknowledged, 0
            )
        ]


def test_a_worker_has_no_unacknowledged_messages_after_it_has_disconnected():
    broker = Scripted()
    sampler = LoadSampler(broker, ["q"], Ledger())
    broker.shows("a", 5, 2, 3)
    assert sampler.sample().loads == (Load("a", 5, 2, unacknowledged=3),)
    broker.listed = []
    gone = sampler.sample()
    assert gone.loads == (Load("a", 5, 2, stale=True),)
    assert gone.unacknowledged == 0


def test_the_final_counts_wait_for_a_worker_that_took_over_a_name():
    ledger = Ledger()
    for task in ("1", "2"):
        ledger.record(Kind.CONNECTED, None, "a", "manual")
        for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED):
            ledger.record(kind, task, "a")
        if task == "1":
            ledger.record(Kind.STOPPED, None, "a")
    broker = Scripted()
    sampler = LoadSampler(broker, ["q"], ledger)
    broker.shows("a", 1, 1, 0, "first")
    sampler.sample()
    # The queue has counted the last acknowledgement, but the open channel has yet to report it.
    broker.totals["q"] = (2, 2, 0)
    broker.shows("a", 1, 0, 1, "second")
    assert not sampler.final(timeout=0).settled
    broker.shows("a", 1, 1, 0, "second")
    assert sampler.final(timeout=0).settled


def test_counts_are_added_up_when_a_channels_counters_begin_again_at_zero():
    broker = Scripted()
    sampler = LoadSampler(broker, ["q"], Ledger())
    broker.shows("a", 5, 5, 0)
    sampler.sample()
    broker.shows("a", 2, 1, 1)  # after a restart: the same address by chance, and everything from zero
    assert sampler.sample().loads == (Load("a", 7, 6, unacknowledged=1),)


def test_counts_of_a_queue_are_added_up_over_a_restart_even_if_the_new_ones_are_higher(monkeypatch):
    monkeypatch.setattr(labkit.loads.sampler, "MIN_DOWNTIME", 0.0)
    broker = Scripted()
    sampler = LoadSampler(broker, ["q"], Ledger())
    for uptime, delivered, acknowledged in ((1000, 0, 0), (1000, 5, 5), (0, 7, 6), (1000, 7, 6)):
        broker.up_for[""], broker.totals["q"] = uptime, (delivered, acknowledged, 0)
        sampler.sample()
    assert sampler.final(timeout=0).total == Load("", 12, 11, at_least=True)


def test_a_user_who_may_not_list_the_nodes_keeps_sampling_after_a_gap(monkeypatch):
    def refuse():
        refusals.append("nodes")
        raise AccessRefusedError("Not monitor user", do="")

    refusals = []
    monkeypatch.setattr(labkit.loads.sampler, "MIN_DOWNTIME", 0.0)
    broker = Scripted()
    broker.uptimes = refuse
    broker.shows("a", 5, 2, 3)
    assert LoadSampler(broker, ["q"], Ledger()).sample().unacknowledged == 3
    assert refusals


def test_a_channel_that_has_not_reported_since_it_subscribed_is_late():
    consumer = api_objects.Consumer("t", "q", "channel", True, 0, True)
    opened = {"name": "channel", "messages_unacknowledged": 0, "consumer_count": 0, "message_stats": []}
    subscribed = opened | {"consumer_count": 1}
    broker = Scripted()
    sampler = LoadSampler(broker, ["q"], Ledger())
    for row, late in ((opened, True), (subscribed, False)):
        broker.listed = [api_objects.Channel.read(row, {}, [consumer])]
        assert [load.late for load in sampler.sample().loads] == [late]


def test_a_channel_that_closed_before_it_reported_does_not_hide_the_next_one():
    broker = Scripted()
    sampler = LoadSampler(broker, ["q"], Ledger())
    broker.shows("a", 0, 0, 0, name="first")
    broker.listed = [replace(broker.listed[0], reported=False)]
    sampler.sample()
    broker.shows("a", 3, 1, 2, name="second")
    (load,) = sampler.sample().loads
    assert (load.unacknowledged, load.late, load.stale) == (2, False, False)


@pytest.mark.parametrize(
    ("answer", "depth"),
    [
        ({"messages_ready": 4, "messages_unacknowledged": 2}, (4, 2)),
        ({}, None),
        (ManagementError("It timed out.", do="Try again."), None),
        (QueueMissingError("It was deleted.", do="Declare it."), None),
    ],
)
def test_a_queue_that_gives_no_depth_is_not_sampled_as_empty(answer, depth):
    def queue(name):
        if isinstance(answer, Exception):
            raise answer
        return api_objects.Queue.read({"name": name, **answer})

    broker = Scripted()
    broker.queue = queue
    sampler = LoadSampler(broker, ["q"], Ledger(), depth=lambda _: (99, 0))
    assert sampler.sample().api_depth == depth


@pytest.mark.parametrize(("outdated", "ready"), [(0, 6), (6, 0)])
def test_the_final_samples_wait_for_the_apis_ready_count(monkeypatch, outdated, ready):
    reports = [outdated] * 3
    broker = Scripted()
    broker.queue = lambda name: api_objects.Queue.read(
        {"name": name, "messages_ready": reports.pop() if reports else ready, "messages_unacknowledged": 0}
    )
    sampler = LoadSampler(broker, ["q"], Ledger(), depth=lambda _: (ready, 0))
    monkeypatch.setattr(sampler, "_settled", lambda *_, **__: True)
    assert sampler.final(PATIENCE).samples[-1].api_depth.ready == ready


def test_an_api_that_stops_answering_during_a_run_is_reported():
    def fail():
        raise ManagementError("It timed out.", do="Try again.")

    broker = Scripted()
    sampler = LoadSampler(broker, ["q"], Ledger())
    broker.shows("a", 5, 2, 3)
    sampler.sample()
    broker.channels = fail
    loads = sampler.final(timeout=0)
    assert loads.final["a"].delivered == 5 and loads.problem == "It timed out."
    assert "stopped responding before the end" in charts.loads(loads).sentence


def test_counts_from_before_the_run_are_subtracted():
    broker = Scripted()
    broker.totals["q"] = (100, 90, 10)
    sampler = LoadSampler(broker, ["q"], Ledger())
    broker.shows("a", 0, 0, 0)
    sampler.sample()
    broker.totals["q"] = (103, 93, 10)
    broker.shows("a", 3, 3, 0)
    sampler.sample()
    assert sampler.final(timeout=0).total == Load("", 3, 3)


def test_every_worker_has_a_load_even_if_its_counts_are_late():
    """On a very busy machine the broker has not shown every channel when the time is up."""
    broker, ledger = Scripted(), recorded(*worked("Ada"), *worked("Ben"), *worked("Cleo", count=0))
    sampler = LoadSampler(broker, ["q"], ledger)
    broker.listed = []
    loads = sampler.final(timeout=0)
    assert loads.final == {
        name: Load(name, late=True, at_least=name != "Cleo") for name in ("Ada", "Ben", "Cleo")
    }
    assert not loads.settled
    comparison = loads.reconcile(ledger)
    assert not comparison.agrees
    assert "3 fewer deliveries for Ada (the broker never reported this worker)" in comparison.sentence
    assert "Cleo" not in comparison.sentence, "nothing was sent to it"
    assert Loads.from_dict(json.loads(json.dumps(loads.to_dict()))) == loads


def test_the_load_of_a_single_late_worker_is_derived_from_the_queues_counts():
    broker, ledger = Scripted(), recorded(*worked("Ada"), *worked("Ben"), *worked("Cleo", count=0))
    sampler = LoadSampler(broker, ["q"], ledger)
    broker.shows("Ada", 0, 0, 0)
    sampler.sample()
    broker.totals["q"] = (6, 6, 0)
    broker.shows("Ada", 3, 3, 0)
    loads = sampler.final(timeout=0)
    assert loads.final == {
        "Ada": Load("Ada", 3, 3),
        "Ben": Load("Ben", 3, 3, stale=True),
        "Cleo": Load("Cleo", late=True),
    }
    assert loads.reconcile(ledger).agrees


def test_loads_are_not_guessed_while_several_workers_counts_are_late():
    """Thirty learners on one broker: it had shown Ada with nothing and Ben not at all, and Ben got everything."""
    broker, ledger = Scripted(), recorded(*worked("Ada"), *worked("Ben"))
    sampler = LoadSampler(broker, ["q"], ledger)
    sampler.sample()
    broker.totals["q"] = (6, 6, 0)
    broker.shows("Ada", 0, 0, 0)
    assert sampler.final(timeout=0).final == {
        "Ada": Load("Ada", at_least=True),
        "Ben": Load("Ben", late=True, at_least=True),
    }


def test_final_waits_for_counts_that_are_certain_to_arrive():
    broker, ledger = Scripted(), recorded(*worked("Ada"))
    sampler = LoadSampler(broker, ["q"], ledger)
    broker.shows("Ada", 0, 0, 0)
    came = threading.Timer(4 * api_objects.FRESH_AGE, broker.shows, ("Ada", 3, 3, 0))
    came.start()
    assert sampler.final().final == {"Ada": Load("Ada", 3, 3)}
    came.join()


# Compared with the ledger.


def recorded(*events):
    ledger = Ledger()
    for event in events:
        ledger.record(*event)
    return ledger


def worked(name, mode="manual", count=3, redelivered=0):
    yield (Kind.CONNECTED, None, name, mode)
    for number in range(count):
        yield (Kind.REDELIVERED if number < redelivered else Kind.DELIVERED, f"{name}-{number}", name)
        yield (Kind.FINISHED, f"{name}-{number}", name)
        if mode == "manual":
            yield (Kind.ACKNOWLEDGED, f"{name}-{number}", name)


def test_expected_loads_follow_from_the_ledger():
    ledger = recorded(
        *worked("a", count=3, redelivered=1),
        *worked("b", "automatic", count=2),
        *worked("c", "forgotten", count=4),
        *worked("d", "forgotten", count=4),
        (Kind.CRASHED, None, "d"),
    )
    assert expected_loads(ledger) == {
        "a": Load("a", 3, 3, 1),
        "b": Load("b", 2, automatic=2),
        "c": Load("c", 4, unacknowledged=4),
        "d": Load("d", 4),
    }


@pytest.mark.parametrize(
    ("load", "settled", "sentence"),
    [
        (
            Load("a", 2, 2),
            False,
            "1 fewer delivery and 1 fewer acknowledgement for a (the broker's statistics are lagging)",
        ),
        (
            Load("a", 1, 1, stale=True),
            True,
            "2 fewer deliveries and 2 fewer acknowledgements for a "
            "(its channel closed before the broker's last update)",
        ),
        (
            Load("a", 3, 0, automatic=3),
            True,
            "3 fewer acknowledgements for a (auto-ack deliveries aren't counted as acknowledgements)",
        ),
        (
            Load("a", 5, 3, stale=True),
            True,
            "2 more deliveries for a (the worker disconnected before reading all of its deliveries)",
        ),
    ],
    ids=["lag", "gone", "automatic", "unread"],
)
def test_the_sentence_states_the_size_and_the_reason_of_a_difference(load, settled, sentence):
    comparison = Loads({"a": load}, settled=settled).reconcile(recorded(*worked("a")))
    assert not comparison.agrees
    assert comparison.sentence == f"Compared with the lab's record, the broker counted {sentence}."


def test_the_sentence_says_if_differences_cancel_out():
    ledger = recorded(*worked("a"), *worked("b"))
    loads = Loads({"a": Load("a", 1, 1, stale=True), "b": Load("b", 2, 2, stale=True)}, total=Load("", 6, 6))
    assert loads.reconcile(ledger).sentence.endswith("all workers together, do match.")


def test_loads_are_saved_and_loaded_as_plain_json():
    samples = [
        Sample(0.5, (Load("a", 1), Load("b")), 4, 1, api_depth=Depth(3, 1)),
        Sample(1.0, (), 0, 0, "b", 2, 9, ("b", "c")),
    ]
    loads = Loads({"a": Load("a", 3, 2, 1, 1, 0, True)}, samples, Load("", 3, 2), settled=False, problem="x")
    loads.statistics_age = 1.6
    assert Loads.from_dict(json.loads(json.dumps(loads.to_dict()))) == loads


@pytest.mark.parametrize(
    "saved", [{}, {"final": [{"nonsense": 1}], "samples": []}, {"final": [], "samples": [1]}]
)
def test_damaged_counts_are_refused(saved):
    with pytest.raises(SavedRunError):
        Loads.from_dict(saved)
