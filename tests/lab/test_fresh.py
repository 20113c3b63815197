"""The lab declares what it is asked for: on any virtual host, with few permissions, and after an interrupt."""

import _thread
import threading
import uuid

import pytest
import requests
from support.waiting import FOREVER

from labkit import management, tasks
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import AccessRefusedError, UsageError, VirtualHostError
from labkit.experiments import lab_session, virtual_host
from labkit.lab import Lab, survival

TIMEOUT = 60


def administer(broker, method, path, **body):
    """Send a request to the management API as the administrator."""
    answer = requests.request(
        method,
        f"{broker.management_url}/api/{path}",
        json=body or None,
        auth=broker.management_credentials,
        timeout=30,
    )
    answer.raise_for_status()
    return answer


@pytest.fixture
def quorum_by_default(broker):
    """A broker whose virtual host has quorum as its default type of queue; deleted afterwards."""
    name = f"vhost-{uuid.uuid4().hex[:8]}"
    administer(broker, "PUT", f"vhosts/{name}", default_queue_type="quorum")
    administer(broker, "PUT", f"permissions/{name}/guest", configure=".*", write=".*", read=".*")
    if administer(broker, "GET", f"vhosts/{name}").json().get("default_queue_type") != "quorum":
        administer(broker, "DELETE", f"vhosts/{name}")
        pytest.skip("this RabbitMQ knows no default type")
    yield RemoteBroker(f"amqp://guest:{broker.password}@{broker.address()}/{name}", broker.management_url)
    administer(broker, "DELETE", f"vhosts/{name}")


def test_a_program_that_names_no_type_declares_a_labs_queue_where_quorum_is_the_default(quorum_by_default):
    with Lab("types", broker=quorum_by_default, progress=False) as lab, lab.channel() as channel:
        channel.queue_declare(lab.queue("tasks"), durable=True)
        assert lab.management.queue("tasks").type == "classic"


def test_the_judges_virtual_host_has_the_brokers_default_type(quorum_by_default):
    """A worker that names no type gets there what it gets in production."""
    with management.of(quorum_by_default) as api:
        own = virtual_host.open_vhost(quorum_by_default, "types", like_ordinary=True)
        try:
            assert api.get(f"vhosts/{own.broker.vhost}")["default_queue_type"] == "quorum"
        finally:
            own.close()


def test_a_queue_declared_as_classic_is_classic_where_quorum_is_the_default(quorum_by_default, monkeypatch):
    monkeypatch.setenv("LABKIT_VHOST", quorum_by_default.vhost)
    with Lab("types", broker=quorum_by_default, progress=False) as lab:
        with lab.channel() as channel:
            bare = lab.name("bare")
            channel.queue_declare(bare, durable=True)
            assert lab.management.queue(bare).type == "quorum", "the virtual host has no such default"
            channel.queue_delete(bare)
        queue, quorum = lab.queue("plain"), lab.queue("quorum", type="quorum")
        assert lab.management.queue(queue).type == "classic"
        assert lab.management.queue(quorum).type == "quorum"
        experiment = survival.Survival(lab, count=1)
        declared = lab.management.queues()
        assert len(declared) >= 2 + len(experiment.cells)
        for queue in declared:
            wanted = "quorum" if "quorum" in queue.name.rpartition(".")[2] else "classic"
            assert queue.type == wanted, queue.name


@pytest.fixture
def reader(broker):
    """A broker's user who may read and write, but not declare anything."""
    name = f"reader-{uuid.uuid4().hex[:8]}"
    administer(broker, "PUT", f"users/{name}", password="secret", tags="management")
    administer(broker, "PUT", f"permissions/%2F/{name}", configure="^$", write=".*", read=".*")
    yield RemoteBroker(f"amqp://{name}:secret@{broker.address()}/", broker.management_url)
    administer(broker, "DELETE", f"users/{name}")


def test_declaring_without_permission_is_refused_at_once(reader, monkeypatch):
    monkeypatch.setattr(lab_session, "DELETE_RETRY_INTERVAL", FOREVER)
    with (
        Lab("reader", broker=reader, progress=False) as lab,
        pytest.raises((AccessRefusedError, VirtualHostError)),
    ):
        lab.queue("anything")


# ---------------------------------------------------------------- interrupted


def interrupt_when(lab, condition):
    """Interrupt the main thread once the condition holds, as the notebook's stop button does."""

    def wait():
        lab.wait(condition, "the moment to interrupt")
        _thread.interrupt_main()

    threading.Thread(target=wait, daemon=True).start()


@pytest.mark.parametrize("doing", ["run", "finish", "publish"])
@pytest.mark.parametrize("again", ["the same queue", "another queue", "the queue declared again"])
def test_a_run_after_an_interrupt_starts_clean(lab, doing, again):
    queue = lab.queue("first")
    (worker,) = lab.workers(1, queue, prefetch=1)
    ledger = lab.ledger
    interrupt_when(lab, lambda: ledger.counts().done >= 2)
    with pytest.raises(KeyboardInterrupt):
        if doing == "run":
            lab.run(tasks.equal(60), queue, timeout=TIMEOUT)
        elif doing == "finish":
            lab.publish(queue, tasks.equal(60))
            lab.finish(timeout=TIMEOUT)
        else:
            lab.publish(queue, tasks.equal(60), rate=10, timeout=TIMEOUT)
    assert not worker.is_alive()
    if again != "the same queue":
        queue = lab.queue("second" if again == "another queue" else "first")
    lab.workers(1, queue)
    run = lab.run(tasks.equal(4), queue, timeout=TIMEOUT)
    assert (run.counts.published, run.counts.done) == (4, 4)


def test_a_second_interrupt_does_not_cut_the_cleanup_short(lab):
    queue, presses = lab.queue("first"), []
    lab.workers(1, queue, prefetch=1)
    lab.at_end(lambda: presses.append(_thread.interrupt_main()))  # in the middle of the cleanup
    interrupt_when(lab, lambda: lab.ledger.counts().done >= 2)
    with pytest.raises(KeyboardInterrupt):
        lab.run(tasks.equal(60), queue, timeout=TIMEOUT)
    assert presses, "the second one came too late"
    lab.workers(1, queue)
    assert lab.run(tasks.equal(4), queue, timeout=TIMEOUT).counts.published == 4
    assert lab.depth(queue) == (0, 0)


# ---------------------------------------------------------------- invalid arguments


def test_queue_names_that_cannot_be_sent_are_refused(lab):
    for ask in (lab.depth, lab.queue, lambda name: lab.workers(1, name), lambda name: lab.publish(name, [])):
        for name in ("\udc80", "", None, {}):
            with pytest.raises(UsageError, match="queue name"):
                ask(name)
    queue = lab.queue("fine")  # and the lab still works
    lab.workers(1, queue)
    assert lab.run(tasks.equal(2), queue, timeout=TIMEOUT).counts.done == 2


def test_a_queue_that_exists_but_cannot_be_read_is_not_reported_as_missing(lab, monkeypatch):
    """AMQP answers 404 also while a queue's process starts: only the list of queues shows that it exists."""
    from labkit.errors import QueueMissingError, WaitTimeoutError

    queue = lab.queue("booting")

    def refuse(name="bench"):
        raise QueueMissingError("The broker says: NOT_FOUND - anything.")

    monkeypatch.setattr(lab, "channel", refuse)
    with pytest.raises(WaitTimeoutError, match="trying to read the queue"):
        survival.fetch(lab, queue, timeout=0.5)
    assert survival.fetch(lab, queue + "-never-declared", timeout=0.5) is None
