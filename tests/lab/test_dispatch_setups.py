"""Experiments with several queues, polling workers, a single active consumer and a consistent-hash exchange."""

from dataclasses import replace

import pytest
from support.waiting import until

from labkit import tasks
from labkit.clients.producer import Route
from labkit.errors import ForeignQueueError, QueueMissingError, UsageError
from labkit.experiments import completion
from labkit.lab import Lab
from labkit.management import Management

SECONDS_PER_DOT = 0.01
ENDLESS_COST = 80_000  # dots


@pytest.fixture
def hashing_lab(lab):
    if lab.broker.kind == "remote" and not lab.has_hash_exchange:
        pytest.skip("This broker has no consistent-hash exchange.")
    return lab


def test_all_queues_of_workers_and_routes_belong_to_the_experiment(lab):
    first, second, unserved = (lab.queue(name) for name in ("first", "second", "unserved"))
    lab.begin()
    lab.workers(1, [first, second], loads=False)
    workload = tasks.equal(3)
    routes = {workload[1].id: Route(second), workload[2].id: Route(unserved)}
    run = lab.run(workload, first, routes=routes)
    assert (run.counts.done, run.counts.waiting, run.counts.adds_up) == (2, 1, True)
    assert run.about["queues"] == [first, second, unserved]
    assert run.about["workers"][0]["queues"] == [first, second]


@pytest.mark.parametrize("queues", [[], ["jobs", "jobs"], ["jobs", 1], {"jobs"}, None], ids=repr)
def test_an_invalid_list_of_queues_is_refused(lab, queues):
    with pytest.raises(UsageError, match="queue"):
        lab.workers(1, queues)


@pytest.mark.parametrize("poll_interval", [None, 0.02])
def test_a_missing_second_queue_is_reported(lab, poll_interval):
    with pytest.raises(QueueMissingError, match="absent"):
        lab.workers(1, [lab.queue("jobs"), "absent"], poll_interval=poll_interval, loads=False)


def test_the_experiment_waits_for_a_polling_worker_that_is_asleep(lab, monkeypatch):
    monkeypatch.setattr(completion, "IDLE_TIME", 0)
    queue = lab.queue("jobs")
    lab.workers(1, queue, poll_interval=0.5, loads=False)
    assert lab.run(tasks.equal(2), queue).counts.done == 2


@pytest.mark.parametrize("queue_count", [1, 3])
def test_the_load_of_a_polling_worker_that_crashed_comes_from_the_queues(lab, queue_count):
    queues = [lab.queue(f"polled-{queue_count}-{number}") for number in range(queue_count)]
    queue = queues[-1]
    (worker,) = lab.workers(1, queues, poll_interval=0.02)
    lab.publish(queue, tasks.workload([1, 1, 1, ENDLESS_COST]))
    until(lambda: lab.ledger.counts().done == 3 and worker.current is not None, "the last task to start")
    until(lambda: lab.management.queue(queue).fetched == 4, "the queue to count the deliveries")
    worker.crash()
    run = lab.finish()
    assert run.loads.total.delivered == run.loads.final["worker-1"].delivered == 4


@pytest.mark.parametrize("queue_type", ["classic", "quorum"])
def test_workers_start_on_a_queue_with_a_single_active_consumer(lab, queue_type):
    queue = lab.queue("ordered", type=queue_type, arguments={"x-single-active-consumer": True})
    lab.workers(2, queue, prefetch=1, loads=False)
    lab.workers(1, queue, prefetch=1, loads=False)
    run = lab.run(tasks.equal(6), queue)
    assert [len(run.ledger.finished_by(f"worker-{number}")) for number in (1, 2, 3)] == [6, 0, 0]


@pytest.mark.parametrize("queue_type", ["classic", "quorum"])
def test_the_hash_exchange_routes_each_key_as_predicted(hashing_lab, queue_type):
    keys = ["", *(f"Zoë {number}" for number in range(2000))]
    arrived = {}
    with hashing_lab.lane("hash") as lane:
        queues = [lane.queue(name, type=queue_type) for name in ("c", "a", "b")]
        exchange, queue_of = lane.hash_exchange("by-key", queues, keys + keys)
        assert exchange == "hash/by-key"
        assert [lane.depth(queue) for queue in queues] == [(0, 0)] * 3
        assert {queue.name for queue in lane.management.queues()} == set(queues)
        with lane.channel() as channel:
            for queue in queues:
                channel.basic_consume(
                    queue,
                    lambda _, delivery, *__: arrived.update({delivery.routing_key: delivery.consumer_tag}),
                    auto_ack=True,
                    consumer_tag=queue,
                )
            for key in keys:
                channel.basic_publish(exchange, key, b"")
            until(lambda: channel.connection.sleep(0.05) or len(arrived) == len(keys), "every key to arrive")
    assert arrived == queue_of
    assert set(queue_of.values()) == set(queues)
    until(lambda: not hashing_lab.management.exchanges("hash/"), "the lane's exchanges to be deleted")


def test_declaring_a_hash_exchange_again_replaces_its_bindings(hashing_lab):
    first, second = hashing_lab.queue("first"), hashing_lab.queue("second")
    hashing_lab.hash_exchange("by-key", [first], ["key"])
    assert hashing_lab.hash_exchange("by-key", [second], ["key"]) == ("by-key", {"key": second})
    bindings = hashing_lab.management.bindings()
    assert [binding.destination for binding in bindings if binding.source == "by-key"] == [second]


def test_in_a_shared_virtual_host_only_the_labs_own_exchange_is_replaced_and_deleted(hashing_lab, own_user):
    with Lab("guest", broker=own_user, progress=False) as lab:
        with lab.channel() as channel:
            channel.exchange_declare("theirs")
        queues = [lab.queue("mine")]
        with pytest.raises(ForeignQueueError, match="exchange 'theirs'"):
            lab.hash_exchange("theirs", queues, [])
        lab.hash_exchange("ours", queues, [])
        lab.delete_queues()
        assert {"ours", "theirs"} & lab.management.exchanges().keys() == {"theirs"}


@pytest.mark.parametrize(
    ("queues", "keys"),
    [([], ["key"]), (["jobs"], "key"), (["jobs"], None), (["jobs"], [1]), (["jobs"], ["k" * 256])],
    ids=["no queues", "a string", "no keys", "a number", "a long key"],
)
def test_invalid_arguments_for_a_hash_exchange_are_refused(lab, queues, keys):
    with pytest.raises(UsageError, match=r"queue|key"):
        lab.hash_exchange("by-key", queues, keys)


def test_a_broker_without_the_plugin_is_reported(lab, monkeypatch):
    overview = replace(lab.management.overview(), exchange_types=("direct",))
    monkeypatch.setattr(Management, "overview", lambda _: overview)
    assert not lab.has_hash_exchange
    with pytest.raises(UsageError, match="doesn't have the consistent-hash exchange"):
        lab.hash_exchange("by-key", [lab.queue("jobs")], ["key"])
