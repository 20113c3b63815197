"""Every client library works through the tap without changes, and the tap's counts equal the broker's."""

import contextlib
import subprocess
import sys
import threading
from pathlib import Path

import pika
import pytest
from support.commands.terminal import Program
from support.setup.node_packages import install_amqplib
from support.waiting import FOREVER, PATIENCE, until

from labkit import management
from labkit.ledger import Kind, Ledger
from labkit.tap.amqp_frames import CONTENT
from labkit.tap.connection_observer import ConnectionObserver

PROGRAMS = Path(__file__).parent / "programs"
COUNT = 6  # tasks


@pytest.fixture(scope="session")
def node_modules(tmp_path_factory):
    """The folder of amqplib. If it cannot be installed, the test fails in CI and is skipped elsewhere."""
    return install_amqplib(tmp_path_factory.mktemp("node"))


@pytest.fixture
def ledger():
    """A ledger whose counts must add up at every moment: the tap leaves no gap, and no task without an event."""
    watched, over, broken = Ledger(), threading.Event(), []

    def watch():
        while not over.wait(0.001):
            counts = watched.counts()
            if not counts.adds_up:
                broken.append(counts)

    thread = threading.Thread(target=watch)
    thread.start()
    yield watched
    over.set()
    thread.join()
    assert not broken


@pytest.fixture
def queue(broker, new_queue, connection):
    name = new_queue()
    yield name
    channel = connection.channel()
    for suffix in (".DQ", ".XQ"):  # dramatiq's
        channel.queue_delete(name + suffix)


@pytest.fixture
def program(tap, queue):
    """Start one of the programs, with the address of the tap."""

    def start(name, *arguments, stdin=subprocess.DEVNULL, **environment):
        runs = "node" if name.endswith(".js") else sys.executable
        variables = {"AMQP_URL": tap.parameters, "QUEUE": queue, "COUNT": COUNT, **environment}
        return Program(runs, PROGRAMS / name, *arguments, stdin=stdin, **variables)

    return start


def send(program, name, **environment):
    with program(name, "send", **environment) as sender:
        assert sender.end() == 0, sender.output


@contextlib.contextmanager
def work(program, name, **environment):
    """Run a worker during the block. It stays connected: RabbitMQ may not count a closed channel's last ack."""
    with program(name, "work", stdin=subprocess.PIPE, **environment) as worker:
        yield worker
        worker.process.stdin.close()
        assert worker.end() == 0, worker.output


def total(ledger):
    """Return the ledger's totals, as the broker should have them: delivered, acknowledged, redelivered, automatic."""
    rows = ledger.worker_records().values()
    kinds = ("delivered", "acknowledged", "redelivered", "automatic")
    return tuple(sum(getattr(row, what) for row in rows) for what in kinds)


def counted(broker, queue):
    """Return the broker's counts in the same order."""
    found = management.of(broker).queue(queue)
    return found.delivered, found.acknowledged, found.redelivered, found.automatic


def agree(broker, queue, tap, ledger):
    until(
        lambda: counted(broker, queue) == total(ledger),
        lambda: f"the broker's counts {counted(broker, queue)} to be the tap's {total(ledger)}",
    )
    assert tap.undecoded == 0


def all_done(ledger, outcome="done"):
    until(
        lambda: getattr(ledger.counts(), outcome) == COUNT, lambda: f"all to be {outcome}: {ledger.counts()}"
    )
    assert ledger.counts().published == COUNT


def test_a_publish_is_recorded_before_a_worker_without_tap_gets_the_task(
    ledger, connect, queue, channel, monkeypatch
):
    delivered = threading.Event()
    record = ConnectionObserver._record

    def record_after_the_delivery(observer, frames, client):
        if any(frame_type == CONTENT for frame_type, _, _ in frames):
            delivered.wait(PATIENCE)
        record(observer, frames, client)

    channel.queue_declare(queue)
    publisher = connect("publisher").channel()
    monkeypatch.setattr(ConnectionObserver, "_record", record_after_the_delivery)
    publisher.basic_publish("", queue, b"", pika.BasicProperties(message_id="task"))
    until(lambda: channel.basic_get(queue, auto_ack=True)[0], "the message", PATIENCE / 2)
    ledger.record(Kind.DELIVERED, "task", "past the tap")
    delivered.set()
    assert [event.kind for event in ledger.events()] == [Kind.PUBLISHED, Kind.DELIVERED]


def test_automatic_acknowledgements_of_pika_are_counted_as_by_the_broker(broker, queue, tap, ledger, program):
    send(program, "with_pika.py")
    assert ledger.counts().waiting == COUNT
    with work(program, "with_pika.py"):
        all_done(ledger, "handed_over")
        assert total(ledger) == (COUNT, 0, 0, COUNT)
        agree(broker, queue, tap, ledger)
    assert ledger.workers == ["with_pika.py"]


def test_the_crash_of_a_tutorial_worker_and_the_redelivery_are_recorded(broker, queue, tap, ledger, program):
    with program("new_task.py", "First.", *["Another."] * (COUNT - 1)) as sender:
        assert sender.end() == 0, sender.output
    with program("worker.py", SECONDS_PER_DOT=FOREVER) as one:
        one.wait_for("Received First")
        until(lambda: counted(broker, queue)[0] == 1, "the broker to count what it will lose")
        with program("worker.py") as two:
            two.wait_for("Received Another")
            one.process.kill()
            all_done(ledger)
            agree(broker, queue, tap, ledger)
    again = list(ledger.events({Kind.REDELIVERED}))
    assert [event.worker for event in again] == ["worker.py 2"]
    assert ledger.task(again[0].task_id).body.startswith(b"First")
    assert [event.worker for event in ledger.events({Kind.CRASHED})][0] == "worker.py"


@pytest.mark.parametrize("name", ["kombu", "aio_pika", "dramatiq"])
def test_a_python_client_is_counted_as_by_the_broker(broker, queue, tap, ledger, program, name):
    send(program, f"with_{name}.py")
    with work(program, f"with_{name}.py"):
        all_done(ledger)
        assert total(ledger) == (COUNT, COUNT, 0, 0)
        agree(broker, queue, tap, ledger)
    assert len(ledger.workers) == 1


@pytest.mark.parametrize("mode", [{}, {"ACKS_LATE": "1"}], ids=["default", "acks_late"])
def test_celery_is_counted_as_by_the_broker(broker, queue, tap, ledger, program, mode):
    send(program, "with_celery.py", **mode)
    with program("with_celery.py", "work", **mode) as worker:
        all_done(ledger)
        consuming = [one for one in tap.connections if one.consumers]
        assert [one.consumers for one in consuming] == [(queue,)]
        assert consuming[0].prefetch == (2 if mode else 8)
        agree(broker, queue, tap, ledger)
        worker.process.terminate()
        worker.end()
    assert ledger.counts().done == COUNT and tap.undecoded == 0


def test_amqplib_on_node_is_counted_as_by_the_broker(broker, queue, tap, ledger, program, node_modules):
    send(program, "with_amqplib.js", NODE_PATH=node_modules)
    with work(program, "with_amqplib.js", NODE_PATH=node_modules):
        all_done(ledger)
        agree(broker, queue, tap, ledger)
    assert set(ledger.task_ids()) == {f"node-{number}" for number in range(COUNT)}
    assert len(list(ledger.events({Kind.CONFIRMED}))) == COUNT
