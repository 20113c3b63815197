"""``labkit send`` and ``labkit worker`` leave another system's queue and messages as they are."""

import pika
import pytest
from support.commands.in_process import labkit
from support.waiting import until

from labkit import tasks
from labkit.commands.send_and_worker import queue_declaration

FOREIGN = [b'{"card": "hunter2"}', b"\x80hunter2", b"order hunter2"]


@pytest.fixture
def fill(channel, queue):
    def fill(bodies, queue_arguments=None, properties=None, **more):
        settings = queue_arguments or {"x-queue-type": "classic"}
        channel.queue_declare(queue, durable=True, arguments=settings, **more)
        channel.confirm_delivery()
        for body in bodies:
            channel.basic_publish("", queue, body, properties)

    return fill


@pytest.fixture
def by_url(broker, monkeypatch):
    """Make the commands treat the test's broker as a broker by URL."""
    monkeypatch.setenv("LABKIT_MANAGEMENT_URL", broker.management_url)
    return ["--url", broker.amqp_url]


@pytest.fixture
def holds(channel, queue):
    """Wait until the queue has this many ready messages."""

    def holds(count):
        until(
            lambda: channel.queue_declare(queue, passive=True).method.message_count == count,
            f"{count} ready messages",
        )

    return holds


@pytest.fixture
def take(channel, queue, holds):
    def take(count):
        holds(count)
        return [channel.basic_get(queue, auto_ack=True) for _ in range(count)]

    return take


@pytest.mark.parametrize(
    "options",
    [
        "",
        "--prefetch 1",
        "--prefetch 3 --concurrency 2 --own-thread",
        "--on-error acknowledge",
        "--on-error requeue",
        "--on-error dead-letter",
        "--ack-when before",
        "--auto-ack",
    ],
)
def test_the_worker_finishes_its_tasks_and_stops_at_a_foreign_message(channel, queue, fill, take, options):
    left = [*FOREIGN * 100, b"later.."]
    fill([b"first..", b"second..", b"third..", *left])
    answer = labkit("worker", "--queue", queue, "--seconds-per-dot", "0.01", *options.split())
    assert not channel.queue_delete(f"{queue}.dead-letters").method.message_count
    assert answer.returncode == 1 and queue in answer.stderr
    assert answer.stdout.count("Done") == 3
    assert "hunter2" not in answer.stdout + answer.stderr
    assert [body for _, _, body in take(len(left))] == left


@pytest.mark.parametrize("limit", [0, 2])
def test_a_delivery_limit_drops_no_message_however_often_the_worker_runs(queue, fill, holds, take, limit):
    bodies = [b'{"order": %d}' % number for number in range(20)]
    properties = pika.BasicProperties(headers={"tenant": "a"}, delivery_mode=2)
    fill(bodies, {"x-queue-type": "quorum", "x-delivery-limit": limit}, properties)
    for _ in range(limit + 2):
        assert labkit("worker", "--queue", queue).returncode == 1
        holds(len(bodies))
    left = take(len(bodies))
    assert sorted(body for _, _, body in left) == sorted(bodies)
    assert {properties.headers["tenant"] for _, properties, _ in left} == {"a"}


def test_a_message_whose_headers_pika_cannot_decode_stays(queue, fill, holds, monkeypatch):
    headers = {}
    for _ in range(40):
        headers = {"inner": headers}
    with monkeypatch.context() as patched:
        patched.setattr("pika.data._MAX_FIELD_NESTING_DEPTH", 100)
        fill([b"task.."], properties=pika.BasicProperties(headers=headers))
    assert labkit("worker", "--queue", queue).returncode == 1
    holds(1)


def test_a_sentence_is_no_task_on_a_broker_by_url(by_url, queue, fill, holds):
    fill([b"Ship order 42."])
    assert labkit("worker", "--queue", queue, *by_url).returncode == 1
    holds(1)


def test_an_auto_delete_queue_is_refused(queue, fill, take):
    fill(FOREIGN, auto_delete=True)
    assert labkit("worker", "--queue", queue).returncode == 1
    assert len(take(len(FOREIGN))) == len(FOREIGN)


def test_the_default_queue_of_a_broker_by_url_is_used_only_if_the_lab_declared_it(
    by_url, channel, queue, fill, holds, take, monkeypatch
):
    monkeypatch.setattr(queue_declaration, "QUEUE", queue)
    fill([b"looks like a task.."])
    for command in (["send", "hello"], ["worker"]):
        answer = labkit(*command, *by_url)
        assert answer.returncode == 1 and queue in answer.stderr
    ((delivery, _, _),) = take(1)
    assert not delivery.redelivered

    channel.queue_delete(queue)
    for _ in range(2):
        assert labkit("send", "hello", *by_url).returncode == 0
    holds(2)


def test_a_lab_marks_its_tasks_for_workers_in_terminals(lab):
    queue = lab.queue("jobs")
    lab.publish(queue, [tasks.dots(0, "plain")])
    with lab.channel() as channel:
        _, properties, _ = channel.basic_get(queue, auto_ack=True)
    assert properties.app_id == "labkit"


def test_an_experiments_process_rejects_a_poison_message_and_continues(lab):
    queue = lab.queue("jobs")
    with lab.channel() as channel:
        channel.basic_publish("", queue, b"\x80")
        channel.basic_publish("", queue, b"no dots")
    (worker,) = lab.processes(1, queue, loads=False)
    worker.wait_for("Done 'no dots'")
