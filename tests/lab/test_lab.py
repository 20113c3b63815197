"""The lab: what workers and producers do to tasks, on the real broker."""

import json
import socket
import threading
from pathlib import Path

import pika
import pytest
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import ChannelClosedByBroker, ConnectionClosedByBroker
from support.waiting import FOREVER, PATIENCE

from labkit import brokers, tasks
from labkit.clients import link
from labkit.clients.producer import Producer
from labkit.clients.worker import Worker
from labkit.clients.worker_listener import Listener
from labkit.errors import (
    BrokerDownError,
    CancelledError,
    ManagementError,
    QueueMissingError,
    UsageError,
    WaitTimeoutError,
)
from labkit.experiments import lab_session
from labkit.lab import Lab
from labkit.ledger import Kind, Outcome
from labkit.loads import LoadSampler
from labkit.results.one_run.run import Run
from labkit.tasks.handlers import HANDLERS

ENDLESS = 80_000  # dots: 40 minutes of work, unless the test speeds the worker up


def wait_until_working(lab, worker):
    """Wait until the worker is in its first task."""
    lab.wait(lambda: worker.state == "working", f"{worker.name} to work")


# --- dispatch ------------------------------------------------------------------------------------


def test_workers_returns_when_the_broker_shows_them(lab):
    queue = lab.queue("consumers")
    lab.workers(4, queue)
    assert lab.depth(queue) == (0, 4)


def test_a_paused_worker_finishes_its_task_before_it_stops(lab):
    queue = lab.queue("paused")
    (worker,) = lab.workers(1, queue)
    lab.publish(queue, tasks.equal(2, ENDLESS))
    wait_until_working(lab, worker)
    worker.pause()
    lab.wait(lambda: worker.state == "paused", "the pause")
    worker.speed = ENDLESS
    worker.stop(timeout=PATIENCE)
    assert not worker.is_alive()
    assert len(lab.ledger.acknowledged_by(worker.name)) == 1
    run = lab.finish()
    assert (run.counts.done, run.counts.waiting) == (1, 1)


def test_a_run_ends_although_an_idle_worker_is_paused(lab):
    queue = lab.queue("paused")
    lab.workers(1, queue)[0].pause()
    lab.workers(1, queue, priority=1)  # RabbitMQ sends to this one first
    run = lab.run(tasks.equal(4), queue, timeout=20)
    assert run.counts.done == 4


def test_starting_a_worker_does_not_wait_for_another_one_that_crashes(lab, monkeypatch):
    queue = lab.queue("come-and-go")
    (first,) = lab.workers(1, queue)
    start = Worker.start
    monkeypatch.setattr(Worker, "start", lambda worker: (first.crash(), start(worker)))
    lab.workers(1, queue, names=["second"])
    lab.wait(lambda: lab.depth(queue) == (0, 1), "the first to be gone")


# --- failing -------------------------------------------------------------------------------------


def test_deliveries_to_a_crashed_worker_are_counted_even_if_the_first_sample_is_late(lab, monkeypatch):
    look = LoadSampler.run
    late = threading.Event()  # never set: the pause is the subject
    monkeypatch.setattr(LoadSampler, "run", lambda sampler: (late.wait(2.5), look(sampler)))
    queue = lab.queue("late")
    lab.workers(1, queue, names=["Ada"])
    lab.workers(1, queue, names=["Ben"], crash_in=2)
    run = lab.run(tasks.equal(10, 10), queue)
    assert run.loads.final["Ben"].delivered == 5
    assert run.loads.final["Ben"].acknowledged == 1
    assert run.loads.reconcile(run.ledger).agrees


def test_a_crash_breaks_the_connection_without_waiting_for_the_task(lab, monkeypatch):
    monkeypatch.setattr(link, "SILENCE_TIMEOUT", FOREVER)
    queue = lab.queue("quick")
    (worker,) = lab.workers(1, queue)
    lab.publish(queue, tasks.equal(2, ENDLESS))
    wait_until_working(lab, worker)
    worker.crash()
    worker.join(PATIENCE)
    assert not worker.is_alive()
    assert worker.state == "crashed"
    lab.wait(lambda: lab.depth(queue) == (2, 0), "the broker to requeue both tasks")


def test_a_crash_after_the_work_and_before_the_acknowledgement_does_the_task_twice(lab):
    queue = lab.queue("twice")
    lab.workers(1, queue, crash_in=1, crash_when="after")
    lab.workers(1, queue)
    workload = tasks.equal(2, 10)
    run = lab.run(workload, queue)
    assert run.counts.done == 2
    assert run.ledger.done_twice() == [workload[0].id]


def test_a_worker_finishes_its_task_before_it_stops_and_the_others_are_requeued(lab, monkeypatch):
    monkeypatch.setattr(link, "SILENCE_TIMEOUT", FOREVER)
    queue = lab.queue("stop")
    (worker,) = lab.workers(1, queue)
    lab.publish(queue, tasks.equal(20, ENDLESS), confirms=False)
    lab.wait(lambda: worker.buffered == 19, "everything delivered to it")
    worker.stop(timeout=None)
    worker.speed = ENDLESS
    worker.join(PATIENCE)
    ends = [event.kind for event in lab.ledger.events([Kind.FINISHED, Kind.STOPPED])]
    assert ends == [Kind.FINISHED, Kind.STOPPED]
    assert lab.ledger.counts().waiting == 19
    lab.wait(lambda: lab.depth(queue) == (19, 0), "the other tasks in the queue again")


def test_tasks_that_were_never_acknowledged_are_requeued(lab):
    queue = lab.queue("forgotten")
    lab.workers(1, queue, ack="forgotten")
    lab.publish(queue, tasks.equal(5))
    lab.wait(lambda: len(lab.ledger.finished_by("worker-1")) == 5, "the work to be done")
    assert lab.ledger.counts().in_flight == 5
    run = lab.finish()
    assert run.loads.final["worker-1"].unacknowledged == 5
    assert run.counts.waiting == 5
    assert lab.depth(queue) == (5, 0)


def test_a_paused_worker_keeps_its_task_until_it_is_resumed(lab):
    queue = lab.queue("pause")
    (worker,) = lab.workers(1, queue)
    lab.publish(queue, tasks.equal(1, ENDLESS))
    wait_until_working(lab, worker)
    worker.pause()
    lab.wait(lambda: worker.state == "paused", "the pause")
    # Without the pause, the task would now end within a dot.
    worker.speed = ENDLESS
    paused_at = lab.ledger.now()
    threading.Timer(0.5, worker.resume).start()
    run = lab.finish()
    (span,) = run.ledger.spans()
    assert span.ended - paused_at > 0.5


def test_acknowledging_before_the_work_loses_the_task_in_a_crash(lab):
    queue = lab.queue("early")
    (worker,) = lab.workers(1, queue, ack_when="before", prefetch=1)
    lab.publish(queue, tasks.equal(3, ENDLESS))
    lab.wait(lambda: worker.current and worker.buffered == 1, "the acknowledgement to bring the next task")
    worker.crash()
    run = lab.finish()
    assert (run.counts.lost, run.counts.waiting) == (1, 2)


# --- tasks that cannot be done -------------------------------------------------------------------


def failing(lab, on_error, **settings):
    queue = lab.queue("bad")
    lab.workers(1, queue, on_error=on_error, prefetch=1, **settings)
    bad = tasks.Task("bad-1", b'{"task": "divide"}', content_type="application/json", kind="divide")
    lab.publish(queue, [bad])
    return queue


def test_a_rejected_task_is_lost_and_its_error_is_recorded(lab):
    failing(lab, "reject")
    run = lab.finish()
    assert run.ledger.outcome("bad-1") is Outcome.LOST
    (failed,) = run.ledger.events([Kind.FAILED])
    assert "divide" in failed.note


def test_a_requeued_task_is_redelivered_forever(lab):
    failing(lab, "requeue")
    lab.wait(lambda: len(list(lab.ledger.events([Kind.REDELIVERED]))) > 20, "twenty redeliveries")


def test_a_failed_task_that_is_acknowledged_leaves_the_queue(lab):
    queue = failing(lab, "acknowledge")
    lab.finish()
    assert lab.depth(queue) == (0, 0)


def test_a_rejected_task_goes_to_the_dead_letter_exchange(lab):
    dead = lab.queue("dead")
    queue = lab.queue("bad", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead})
    lab.workers(1, queue, dead_letters=True)
    bad = tasks.Task("bad-2", b"\xff", content_type="text/plain")
    lab.publish(queue, [bad])
    run = lab.finish()
    assert run.ledger.outcome("bad-2") is Outcome.DEAD_LETTERED
    lab.wait(lambda: lab.depth(dead)[0] == 1, "the dead letter")


def test_workers_run_the_handlers_that_learners_add(lab):
    results = []
    handlers = {**HANDLERS, "greet": lambda task, fields: results.append(f"hello {fields['name']}")}
    queue = lab.queue("handlers")

    class Results(Listener):
        def done(self, task, result):
            results.append(result)

    lab.workers(1, queue, handlers=handlers, listener=Results())
    with lab.channel() as channel:  # from any other producer: no message id, no content type
        channel.basic_publish("", queue, json.dumps({"task": "greet", "name": "Ada"}).encode())
        channel.basic_publish("", queue, json.dumps({"task": "sum", "start": 1, "end": 10**20}).encode())
    lab.wait(lambda: len(results) == 3, "both results")
    assert results[0] == "hello Ada"
    assert results[2] == (10**20 + 1) * 10**20 // 2


# --- the broker's errors while a run ends ---------------------------------------------------------


@pytest.mark.parametrize(
    ("part", "request_name", "error"),
    [("_session", "depth", BrokerDownError), ("management", "consumers", ManagementError)],
)
def test_finish_continues_after_a_request_that_a_restart_of_the_broker_cut_off(
    lab, channel, monkeypatch, part, request_name, error
):
    queue, other = lab.queue("work"), lab.queue("other")
    lab.retries(queue, delays=(0.1,))
    lab.publish(queue, tasks.equal(1))
    channel.basic_consume(other, lambda *_: None)  # about which the lab asks the management API
    asked = getattr(getattr(lab, part), request_name)
    failed = []

    def fail_once(name):
        if not failed:
            failed.append(name)
            raise error("The broker restarts.")
        return asked(name)

    monkeypatch.setattr(getattr(lab, part), request_name, fail_once)
    assert lab.finish().counts.waiting == 1
    assert failed


# --- producers -----------------------------------------------------------------------------------


def test_bursts_and_rates_are_published_in_time(lab, monkeypatch):
    # By task index: the producer's longest wait before that task. A slow machine only shortens these.
    waits = {}
    publish_in = Producer._publish_in

    def record_wait(producer, seconds):
        waits.setdefault(producer._next, seconds)
        publish_in(producer, seconds)

    monkeypatch.setattr(Producer, "_publish_in", record_wait)
    queue = lab.queue("bursts")
    began = lab.ledger.now()
    lab.publish(queue, tasks.bursts(4, size=2, pause=0.3))
    published = [event.time for event in lab.ledger.events([Kind.PUBLISHED])]
    assert published[2] - began >= 0.3
    assert waits.keys() <= {2}, "it waits only between the bursts"

    waits.clear()
    began = lab.ledger.now()
    lab.publish(queue, tasks.equal(5), rate=20)
    assert max(event.time for event in lab.ledger.events([Kind.PUBLISHED])) - began >= 4 / 20
    assert all(seconds <= 1 / 20 for seconds in waits.values())


def test_messages_are_persistent_by_default(lab):
    queue = lab.queue("modes")
    lab.publish(queue, tasks.equal(1))
    lab.publish(queue, tasks.equal(1), persistent=False, confirms=False)
    with lab.channel() as channel:
        modes = [channel.basic_get(queue)[1].delivery_mode for _ in range(2)]
    assert modes == [2, 1]


# --- the lab itself ------------------------------------------------------------------------------


def test_a_task_fetched_by_an_unmonitored_client_is_handed_over_and_not_lost(lab):
    queue = lab.queue("vanished")
    workload = tasks.equal(3)
    lab.publish(queue, workload)
    with lab.channel() as channel:
        channel.basic_get(queue, auto_ack=True)  # an unmonitored client takes the first one
    run = lab.finish()
    assert run.ledger.outcome(workload[0].id) is Outcome.HANDED_OVER
    assert (run.counts.lost, run.counts.waiting) == (0, 2)


def test_tasks_that_wait_in_the_queue_are_not_lost(lab):
    lab.publish(lab.queue("waits"), tasks.equal(3))
    assert lab.finish().counts.waiting == 3


def test_declaring_the_queue_again_starts_the_experiment_over(lab):
    queue = lab.queue("again")
    (worker,) = lab.workers(1, queue)
    lab.publish(queue, tasks.equal(2, 100))
    assert lab.queue("again") == queue
    assert not worker.is_alive()
    assert lab.depth(queue) == (0, 0)
    assert lab.ledger.counts().published == 0


def test_an_interrupt_empties_the_other_queues_if_one_was_deleted(lab):
    deleted, queue = lab.queue("deleted"), lab.queue("kept")
    lab.publish(queue, tasks.equal(3))
    lab.delete(deleted)
    lab.abandon()  # what an interrupt does
    assert lab.depth(queue) == (0, 0)


def test_a_second_lab_of_the_same_lesson_closes_the_first(broker):
    first = Lab("twice", broker=broker, progress=False)
    queue = first.queue("left")
    (worker,) = first.workers(1, queue)
    with Lab("twice", broker=broker, progress=False) as second:
        assert not worker.is_alive()
        with pytest.raises(QueueMissingError):
            second.depth(queue)


def test_deleting_a_queue_is_retried_when_the_broker_refuses(broker, monkeypatch):
    """After a crash of the broker, a quorum queue has no leader for a moment."""
    lab = Lab("stubborn", broker=broker, progress=False)
    queue = lab.queue("stubborn")
    delete, refused = BlockingChannel.queue_delete, []

    def refuse_twice(channel, name, **settings):
        if len(refused) < 2:
            refused.append(name)
            raise ConnectionClosedByBroker(541, "INTERNAL_ERROR - not enough nodes online to reach a quorum")
        return delete(channel, name, **settings)

    monkeypatch.setattr(BlockingChannel, "queue_delete", refuse_twice)
    lab.delete(queue)
    assert refused == [queue, queue]
    with pytest.raises(QueueMissingError):
        lab.depth(queue)
    lab.close()


def test_a_notebooks_connection_stays_open_between_cells_because_it_has_no_heartbeats(lab):
    """pika answers heartbeats only while it is called; the broker closes a connection after a few minutes without."""
    connection = pika.BlockingConnection(pika.URLParameters(lab.amqp_url))
    assert connection._impl.params.heartbeat == 0
    assert connection._impl._heartbeat_checker is None  # the broker has agreed
    connection.close()


def test_close_deletes_a_queue_that_a_cell_declared_with_a_name_of_the_lab(own_user):
    broker = own_user  # a virtual host of the lab's own would be deleted as a whole
    with (
        Lab("cell", broker=broker, progress=False, on_progress=lambda _: None) as lab,
        lab.channel() as channel,
    ):
        assert lab.broker.vhost == broker.vhost
        lab.name("never-declared")
        name = lab.name("mine")
        channel.queue_declare(name, durable=True, arguments={"x-queue-type": "classic"})
    with (
        brokers.connect(broker.parameters("test")) as connection,
        pytest.raises(ChannelClosedByBroker) as error,
    ):
        connection.channel().queue_declare(name, passive=True)
    assert error.value.reply_code == 404


def test_nothing_is_left_after_close(broker):
    before = set(threading.enumerate())
    lab = Lab("tidy", broker=broker, progress=False)
    queue = lab.queue("tidy")
    lab.workers(3, queue)
    lab.publish(queue, tasks.equal(50, 100), wait=False)
    lab.close()
    lab.close()
    assert set(threading.enumerate()) <= before
    with Lab("look", broker=broker, progress=False) as look:
        assert "lab-tidy" not in look.management.tenants("vhosts")
        look.wait(
            lambda: (
                not any(
                    "worker" in str(c.get("user_provided_name")) for c in look.management.get("connections")
                )
            ),
            "the workers' connections to be gone",
        )


def test_a_loaded_run_equals_the_saved_one(lab, tmp_path):
    queue = lab.queue("saved")
    lab.workers(2, queue)
    run = lab.run(tasks.alternating(6), queue, name="saved run")
    again = Run.load(run.save(tmp_path / "run.jsonl"))
    assert again.counts == run.counts
    assert again.loads.final == run.loads.final
    assert again.about == run.about
    assert "6 of 6 tasks done" in repr(again)


def test_polling_reuses_one_connection_and_reconnects_when_it_is_lost(lab, monkeypatch):
    queue, opened = lab.queue("looks"), []

    def connect(parameters):
        opened.append(brokers.connect(parameters))
        return opened[-1]

    monkeypatch.setattr(lab_session, "connect", connect)
    looks = iter(range(20))

    def enough():
        with pytest.raises(QueueMissingError):  # its channel is closed
            lab.depth("lab.none")
        assert lab.depth(queue) == (0, 0)
        if (look := next(looks)) == 10:
            opened[-1]._impl._transport._sock.shutdown(socket.SHUT_RDWR)
        return look > 15

    lab.wait(enough, "some looks")
    assert len(opened) == 2
    assert not any(connection.is_open for connection in opened)


def test_a_wait_for_events_lasts_until_there_is_one(lab):
    """``events`` returns a generator, which Python counts as true even if it yields nothing."""
    with pytest.raises(WaitTimeoutError):
        lab.wait(lambda: lab.ledger.events({Kind.PUBLISHED}), "a task", timeout=0.05)
    lab.publish(lab.queue("work"), tasks.equal(1))
    lab.wait(lambda: lab.ledger.events({Kind.PUBLISHED}), "a task")


def test_a_timeout_error_says_what_was_waited_for(lab):
    with pytest.raises(WaitTimeoutError, match="the moon to rise"):
        lab.wait(lambda: False, "the moon to rise", timeout=0.05)
    queue = lab.queue("slow")
    lab.workers(1, queue)
    lab.publish(queue, tasks.equal(1, 10_000))
    with pytest.raises(WaitTimeoutError, match="and 1 with a worker"):
        lab.finish(timeout=0.3)


@pytest.mark.parametrize(
    ("settings", "name"),
    [
        ({"ack": "sometimes"}, "ack"),
        ({"ack_when": "never"}, "ack_when"),
        ({"prefetch": 0}, "prefetch"),
        ({"prefetch": 1.5}, "prefetch"),
        ({"prefetch": 70_000}, "prefetch"),
        ({"speed": 0}, "speed"),
        ({"speed": [1, 2]}, "speeds"),
        ({"speed": "fast"}, "speed"),
        ({"seconds_per_dot": -1}, "seconds_per_dot"),
        ({"on_error": "cry"}, "on_error"),
        ({"crash_when": "later"}, "crash_when"),
        ({"names": []}, "names"),
        ({"names": range(10**9)}, "A name"),
        ({"names": Path("/")}, "names"),
        ({"names": "Ada"}, "names"),
        ({"priority": range(10**9)}, "priorities"),
        ({"latency": -1}, "latency"),
        ({"latency": {}}, "latency"),
    ],
)
def test_invalid_settings_are_refused_by_name_and_start_no_worker(lab, settings, name):
    queue = lab.queue("refused")
    with pytest.raises(UsageError, match=name):
        lab.workers(1, queue, **settings)
    assert lab.depth(queue)[1] == 0


def test_invalid_lessons_queues_counts_and_rates_are_refused(lab, broker):
    with pytest.raises(UsageError, match="lesson"):
        Lab("../etc", broker=broker)
    with pytest.raises(UsageError, match="type"):
        lab.queue("x", type="stream")
    with pytest.raises(UsageError, match="number of workers"):
        lab.workers(0, lab.queue("y"))
    with pytest.raises(UsageError, match="rate"):
        lab.publish(lab.queue("z"), tasks.equal(1), rate=0)
    with pytest.raises(UsageError, match="workload"):
        lab.publish(lab.queue("z"), ["a task"])
    with pytest.raises(QueueMissingError):
        lab.workers(1, lab.name("never declared"))


@pytest.mark.parametrize("doing", ["publishing", "waiting for the tasks", "between two steps"])
def test_cancel_ends_an_experiment_in_another_thread_at_once(lab, doing):
    queue = lab.queue("cancelled")
    (worker,) = lab.workers(1, queue, prefetch=1)
    workload = [*tasks.equal(1), *tasks.equal(49, ENDLESS)]  # only the first task is ever finished
    ended = []

    def experiment():
        try:
            lab.publish(queue, workload, rate=2 if doing == "publishing" else None, timeout=60)
            if doing == "between two steps":
                lab.wait(lambda: False, "the end", timeout=60)
            lab.finish(timeout=60)
        except CancelledError as error:
            ended.append(error)
            lab.close()

    thread = threading.Thread(target=experiment)
    thread.start()
    lab.wait(lambda: lab.ledger.finished_by(worker.name), "a task to be done")
    lab.cancel()
    thread.join(PATIENCE)
    assert ended
    assert not thread.is_alive()
    assert not worker.is_alive()
    again = lab.queue("again")  # a closed lab may be used again
    lab.workers(1, again)
    assert lab.run(tasks.equal(2), again, timeout=60).counts.done == 2


def test_starting_a_worker_does_not_wait_for_a_paused_one_that_lost_its_connection(lab):
    queue = lab.queue("paused-and-cut")
    lab.publish(queue, tasks.equal(4, cost=3))
    (paused,) = lab.workers(1, queue, speed=1 / FOREVER, loads=False)
    lab.wait(lambda: paused.state == "working", "it to work")
    paused.pause()
    assert paused.cut()  # it reconnects after it was resumed
    (other,) = lab.workers(1, queue, loads=False)
    assert other.consuming
    lab.wait(lambda: not paused.consuming, "it to notice")
    paused.speed = 1
    paused.resume()
    assert lab.finish().counts.done == 4
