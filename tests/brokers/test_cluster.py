"""A cluster of three nodes: it works while one is down, and keeps its messages after a stop or a crash.

A node needs six seconds of processor time to boot, so the tests share what they start and kill, in this order.
"""

import re
from types import SimpleNamespace

import pika
import pytest
from support.base.processes import listening
from support.notebooks.deployment import Deployment
from support.waiting import PATIENCE, until

from labkit import brokers, management, tasks
from labkit.base import processes
from labkit.bench import cluster as cluster_bench
from labkit.bench import report
from labkit.brokers import ports
from labkit.brokers.private_broker import CLUSTER
from labkit.brokers.remote_broker import RemoteBroker
from labkit.clients.producer import Producer
from labkit.errors import LabError, UsageError
from labkit.exercises import lesson_09
from labkit.lab import Lab
from labkit.ledger import Outcome


def quiet(_sentence):
    """Pass this as ``on_progress`` to print nothing."""


@pytest.fixture
def api(cluster):
    with management.of(cluster) as found:
        yield found


def declare(cluster, name, type="quorum", node="a"):
    """Declare an empty queue whose leader is on this node."""
    with brokers.connect(cluster.parameters("test", first=node)) as connection:
        channel = connection.channel()
        channel.queue_delete(name)
        channel.queue_declare(name, durable=True, arguments={"x-queue-type": type})


def sync_queue_tables(cluster):
    """Write the tables of queues to the disk. Otherwise a crash within 3 s can lose a new queue."""
    for node in cluster.up():
        cluster.ctl("eval", "catch mnesia:sync_log(), [dets:sync(Table) || Table <- dets:all()].", node=node)


def count(cluster, name):
    with brokers.connect(cluster.parameters("test")) as connection:
        return connection.channel().queue_declare(name, passive=True).method.message_count


def test_the_three_nodes_are_one_cluster(cluster, api):
    assert cluster.up() == CLUSTER
    until(lambda: [row["running"] for row in api.get("nodes")] == [True] * 3, "each to know of the others")
    assert {cluster.status(node).running for node in CLUSTER} == {True}
    with pytest.raises(UsageError, match="no node 'd'"):
        cluster.kill("d", on_progress=quiet)


def test_private_nodes_listen_on_loopback_alone_and_share_an_epmd(cluster):
    if cluster.kind != "node":
        pytest.skip("these are containers")
    state = cluster._state.read()
    belongs = [processes.alive(state[name]) for name in ("epmd", "a.broker", "b.broker", "c.broker")]
    addresses = listening(belongs)
    assert {address for address, _ in addresses} <= {"127.0.0.1", "::1"}
    assert {port for _, port in addresses} == set(state["ports"].values())


@pytest.mark.night
def test_replayed_messages_are_acknowledged_before_the_channel_closes(cluster):
    """RabbitMQ 4 can lose the last acknowledgement for a classic queue on another node."""
    with Lab("nodes", broker=cluster, progress=False, on_progress=quiet) as lab:
        if lab.version < (4,):
            pytest.skip("RabbitMQ 3 never did.")
        parked, again = lab.queue("parked", type="classic"), lab.queue("again", type="classic")
        for _ in range(60):
            lab.publish(parked, tasks.equal(1))
            assert lab.replay(parked, again) == 1
            assert lab.depth(parked)[0] == 0
        assert lab.depth(again)[0] == 60


def test_a_leader_without_a_majority_confirms_nothing(cluster, capsys):
    """Learners run this in lesson 09."""
    with Lab("split", broker=cluster, progress=False, on_progress=quiet) as lab:
        lesson_09.partition(lab, lab.queue("split", type="quorum"))
    at_once, later = re.findall(
        r"had confirmed (\d+) messages, and node . had confirmed (\d+)", capsys.readouterr().out
    )
    # One message was on its way: if another node had stored it before the cut, it may be confirmed late.
    assert int(later[0]) <= int(at_once[0]) + 1
    assert int(later[1]) > int(at_once[1]) + 1
    with management.of(cluster) as api:
        assert not any(node["partitions"] for node in api.get("nodes")), "its API would hang for a minute"


@pytest.mark.night
@pytest.mark.parametrize("kills", [False, True])
def test_the_benchmark_measures_the_cluster(cluster, monkeypatch, kills):
    monkeypatch.setattr(brokers, "find", lambda **_: cluster)
    monkeypatch.setattr(cluster_bench, "PUBLISH_SECONDS", 0.5)
    if not kills:
        monkeypatch.setattr(cluster_bench, "failovers", lambda *_: [])
    monkeypatch.setattr("labkit.lab.lab.restore_at_exit", lambda *_: None)
    section = report.run(cluster, quick=True, only=["cluster"])["cluster"]
    assert [result.unit for result in section.found[:6]] == ["confirmed/s"] * 6
    if kills:
        values = {result.name: result.value for result in section.found}
        assert len(cluster.up()) == 2, "a node was killed"
        assert values["the longest of them"] > 0
        assert values["confirmed and lost"] == 0


def test_clients_skip_a_frozen_node(cluster, api):
    cluster.pause("a")
    assert cluster.is_up("a") is False
    cluster.resume("a")
    assert cluster.is_up("a")
    cluster.pause("a")
    try:
        assert cluster.up() == ("b", "c")
        assert cluster.parameters("test").port != cluster.parameters("test", first="a").port
        until(lambda: _answers(api), "a survivor's management API", timeout=30)
        assert f":{cluster.parameters('test', first='a').port}" not in cluster.amqp_url
    finally:
        cluster.kill("a", on_progress=quiet)  # after the long pause, the other nodes consider it down


def _answers(api):
    try:
        return api.overview().node
    except LabError:
        return None


@pytest.mark.parametrize(
    ("stopped", "by_itself"),
    [(None, False), *(pytest.param(*each, marks=pytest.mark.night) for each in [("c", False), (None, True)])],
)
def test_messages_survive_a_stop_or_a_crash_of_all_nodes(shared_cluster, stopped, by_itself):
    """The first node is down while the queues are declared, so that its tables do not have them."""
    cluster = shared_cluster
    if by_itself and cluster.kind == "node":
        cluster.start(on_progress=quiet)
        processes.kill(cluster._running("a")["a"])
        until(lambda: not cluster._running("a"), "the end of node a")
    elif cluster.up() != ("b", "c"):  # the test before leaves it like this
        cluster.start(on_progress=quiet)
        cluster.kill("a", on_progress=quiet)
    for name, type in (("kept", "quorum"), ("kept-classic", "classic")):
        declare(cluster, name, type, node="b")
        with brokers.connect(cluster.parameters("test")) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish("", name, b"a task", pika.BasicProperties(delivery_mode=2))
    sync_queue_tables(cluster)
    if stopped:
        cluster.stop(stopped, on_progress=quiet)
    if cluster.kind == "node":
        down = cluster._state.ports[f"{stopped or 'a'}.amqp"]
        assert not ports.unclaimed("amqp", down), "no container takes its ports"
    cluster.kill(on_progress=quiet)
    assert not cluster.running()
    assert cluster.in_use()
    before = cluster._state.ports
    cluster.start(on_progress=quiet)
    assert cluster._state.ports == before
    for name in ("kept", "kept-classic"):
        until(
            lambda name=name: _count(cluster, name) == 1,
            lambda name=name: (
                f"the message in {name}: {cluster.ctl('list_queues', 'name', 'messages', 'state')}"
            ),
        )
    with management.of(cluster) as api:
        until(lambda: api.queue("kept").online == CLUSTER, "all members of the quorum queue, also the first")


def _count(cluster, name):
    try:
        return count(cluster, name)
    except LabError, pika.exceptions.AMQPError:  # its node has not recovered its queues yet
        return None


def printed_lines(program):
    return {line.removeprefix(" [x] ") for line in program.output.splitlines()}


def nodes_of(api, client):
    """Return the nodes that a client is connected to."""
    rows = [row for row in api.get("connections") if row.get("user_provided_name") == client]
    return [row["node"].partition("@")[0].rpartition("-")[2] for row in rows]


def shop_on_node(cluster, api, node, folder):
    """Return a deployment whose queues the production worker has declared on this node. No worker is running."""
    shop = Deployment(cluster, "shop", folder)
    shop.url = cluster.addresses[node].amqp
    shop.start(constants={"RETRY_DELAYS": ()}).stop(PATIENCE)
    for name in (shop.queue, shop.failed):
        until(lambda name=name: api.queue(name).online == CLUSTER, f"all members of {name}")
        assert api.queue(name).leader == node
    return shop


@pytest.fixture(scope="module")
def outage(shared_cluster, tmp_path_factory):
    """What happened when the node of a queue's leader was killed, to which two clients were connected.

    A producer and a worker process were at work. The node stays down for the tests that use this.
    """
    cluster, seen = shared_cluster, SimpleNamespace(cluster=shared_cluster)
    cluster.start(on_progress=quiet)
    with (
        management.of(cluster) as api,
        Lab("nodes", broker=cluster, progress=False, on_progress=quiet) as lab,
    ):
        work = lab.queue("work", type="quorum")
        (seen.worker,) = lab.processes(1, work, prefetch=1, seconds_per_dot=0.05)
        (seen.node,) = until(lambda: nodes_of(api, seen.worker.name), "the worker's connection")
        seen.others = tuple(node for node in CLUSTER if node != seen.node)
        for name in ("orders", "orphaned"):
            declare(cluster, name, node=seen.node)
            until(lambda name=name: api.queue(name).online == CLUSTER, f"all members of {name}")
        seen.shop = shop_on_node(cluster, api, seen.node, tmp_path_factory.mktemp("shop"))
        seen.leaders = [api.queue("orders").leader, *(queue.leader for queue in api.queues("orders"))]
        seen.before = cluster.raft("orders")
        sync_queue_tables(cluster)
        orders = cluster.parameters("test", first=seen.node)
        seen.producer = Producer(orders, "orders", tasks.equal(300, 0), rate=100)
        seen.producer.start()
        lab.publish(work, tasks.equal(100), wait=False)
        until(lambda: seen.producer.published > 50, "the first orders")
        lab.kill_node(seen.node)
        seen.published_before = seen.producer.published
        # It starts while the queue has no leader.
        elsewhere = cluster.parameters("test", first=seen.others[0])
        seen.late_producer = Producer(elsewhere, "orphaned", tasks.equal(100, 0))
        seen.late_producer.start()
        seen.up = cluster.up()
        seen.lab, seen.api = lab, api
        yield seen


def test_no_confirmed_message_is_lost_when_the_leaders_node_is_killed(outage):
    assert outage.leaders == [outage.node] * 2
    assert outage.up == outage.others
    assert set(outage.before) == set(CLUSTER)
    outage.producer.wait()
    until(lambda: outage.api.queue("orders").leader in outage.others, "a new leader")
    assert outage.producer.published == 300 > outage.published_before, "the kill was in the middle"
    assert outage.producer.connections >= 2, "it reconnected to another node"
    # A message whose confirm was lost with the connection was published twice.
    until(lambda: (_count(outage.cluster, "orders") or 0) >= 300, "all of them")
    assert len(outage.producer.ledger.task_ids(Outcome.WAITING)) == 300
    terms = [member.term for member in outage.cluster.raft("orders").values()]
    assert max(terms) > outage.before[outage.node].term


def test_a_publisher_retries_while_the_queue_has_no_leader(outage):
    outage.late_producer.wait()
    ledger = outage.late_producer.ledger
    assert len(ledger.task_ids(Outcome.WAITING)) == 100, ledger.counts()


def test_a_worker_process_reconnects_to_another_node(outage):
    counts = outage.lab.finish().counts  # the dead node's counters are lost
    assert counts.done_elsewhere + counts.handed_over == 100, counts
    assert {f"Done 'task {number} .'" for number in range(1, 101)} <= printed_lines(outage.worker)
    assert "Trying again" in outage.worker.output, outage.worker.output


def test_the_production_worker_loses_no_failed_task_while_that_queues_node_is_down(outage):
    shop = outage.shop
    shop.url = outage.cluster.addresses[outage.others[0]].amqp
    for name in (shop.queue, shop.failed):
        until(lambda name=name: outage.api.queue(name).leader in outage.others, f"a new leader of {name}")
    try:
        shop.start("raise worker.PermanentError", {"RETRY_DELAYS": ()})
        shop.publish("order 1", "order 2", "order 3")
        assert sorted(shop.take(shop.failed, 3)) == ["order 1", "order 2", "order 3"]
    finally:
        shop.stop_programs()
    assert outage.cluster.up() == outage.others, "the node was down all along"


def test_a_remote_cluster_works_while_one_of_its_addresses_is_down(outage, monkeypatch):
    cluster = outage.cluster
    for variable, urls in (
        ("LABKIT_AMQP_URL", [each.amqp for each in cluster.addresses.values()]),
        ("LABKIT_MANAGEMENT_URL", cluster.management_urls),
        ("LABKIT_PROMETHEUS_URL", cluster.prometheus_urls),
    ):
        monkeypatch.setenv(variable, ",".join(urls))
    monkeypatch.setenv("LABKIT_BROKER", "remote")
    remote = brokers.find(nodes=3)
    assert isinstance(remote, RemoteBroker)
    assert remote.address() == cluster.address()
    assert len(remote.up()) == 2
    with management.of(remote) as api:
        assert api.overview().node[0] in outage.others
    remote.wait_ready(10)
