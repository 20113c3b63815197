"""A worker serves each of its queues, whether it subscribes to them or polls them."""

import pika
import pytest
from support.waiting import FOREVER, PATIENCE, until

from labkit import tasks
from labkit.clients.intake import consumer_tags
from labkit.clients.retries import Retries
from labkit.clients.worker import Worker
from labkit.errors import QueueMissingError, TaskError, UsageError
from labkit.ledger import Kind
from labkit.ledger.routing import Subscription

SECONDS_PER_DOT = 0.001
NOWHERE = pika.ConnectionParameters("127.0.0.1", 9)  # for workers that are never started

both_intakes = pytest.mark.parametrize("poll_interval", [None, 0.01], ids=["subscribed", "polling"])


@pytest.fixture
def queues(lab):
    return [lab.queue(name) for name in ("first", "second", "third")]


def start(lab, queues, name="ada", **settings):
    (worker,) = lab.workers(1, queues, names=[name], loads=False, **settings)
    return worker


def fill(lab, queues, count):
    """Publish ``count`` tasks to each queue, and return their ids by queue."""
    task_ids = {}
    for queue in queues:
        workload = tasks.equal(count)
        lab.publish(queue, workload, confirms=100)
        task_ids[queue] = [task.id for task in workload]
    return task_ids


def wait_for_depths(lab, queues, depths):
    until(lambda: [lab.depth(queue) for queue in queues] == depths, f"the queue depths {depths}")


def wait_for_done(lab, count):
    until(lambda: lab.ledger.counts().done == count, f"{count} tasks to be done")


def test_it_has_one_consumer_per_queue_on_one_channel(lab, queues):
    worker = start(lab, queues, prefetch=2, priority=7)
    assert (worker.queue, worker.queues) == (queues[0], tuple(queues))
    assert worker.consumer_tags == ("ada", "ada#2", "ada#3")
    assert lab.ledger.routing.subscriptions == {"ada": Subscription(queues[0], 2, tuple(queues), priority=7)}

    def listed():
        consumers = [consumer for consumer in lab.management.consumers() if consumer.queue in queues]
        return consumers if len(consumers) == 3 and all(consumer.channel for consumer in consumers) else None

    consumers = until(listed, "the management API to list the consumers")
    assert {consumer.queue: consumer.tag for consumer in consumers} == dict(
        zip(queues, worker.consumer_tags, strict=True)
    )
    assert len({consumer.channel for consumer in consumers}) == 1


def test_the_prefetch_applies_to_each_queue(lab, queues):
    worker = start(lab, queues, prefetch=2)
    worker.pause()
    fill(lab, queues, 5)
    until(lambda: worker.unacknowledged == 6, "two deliveries from each queue")
    wait_for_depths(lab, queues, [(3, 1)] * 3)


@both_intakes
def test_it_processes_one_task_at_a_time_and_each_queue_in_order(lab, queues, poll_interval):
    task_ids = fill(lab, queues, 4)
    start(lab, queues, prefetch=1, poll_interval=poll_interval)
    wait_for_done(lab, 12)
    finished = lab.ledger.finished_by("ada")
    for expected in task_ids.values():
        assert [task_id for task_id in finished if task_id in expected] == expected
    kinds = [event.kind for event in lab.ledger.events({Kind.STARTED, Kind.FINISHED})]
    assert kinds == [Kind.STARTED, Kind.FINISHED] * 12


@pytest.mark.parametrize("ending", ["stop", "crash"])
def test_held_tasks_return_to_their_own_queues(lab, queues, ending):
    fill(lab, queues, 2)
    worker = start(lab, queues, seconds_per_dot=FOREVER)
    until(lambda: worker.unacknowledged == 6, "all deliveries")
    if ending == "stop":
        worker.stop(timeout=None)
        worker.speed = 1e9
    else:
        worker.crash()
    worker.join(PATIENCE)
    finished = 1 if ending == "stop" else 0
    wait_for_depths(lab, queues, [(2 - finished, 0), (2, 0), (2, 0)])
    counts = lab.ledger.counts()
    assert (counts.done, counts.waiting, worker.error) == (finished, 6 - finished, None)


def test_a_clean_stop_records_every_automatic_delivery_from_every_queue(lab, channel, queues):
    """Messages that are still in flight when the worker stops are gone from their queue, so they must be counted."""
    worker = start(lab, queues, ack="automatic")
    channel.confirm_delivery()

    def publish_and_stop():
        # This blocks the worker's loop, so it begins to stop before it has read the deliveries.
        for queue in queues:
            channel.basic_publish("", queue, b"x.")
        wait_for_depths(lab, queues, [(0, 1)] * 3)
        worker.stop(timeout=None)
        worker._apply_controls()

    worker._link.call_in_loop(publish_and_stop)
    worker.join(PATIENCE)
    assert worker.error is None
    assert len(lab.ledger.delivered_to("ada")) == 3


@both_intakes
def test_it_resumes_all_queues_after_a_lost_connection(lab, queues, poll_interval):
    worker = start(lab, queues, poll_interval=poll_interval)
    assert worker.cut()
    until(lambda: worker.connections == 2, "the worker to reconnect")
    fill(lab, queues, 1)
    wait_for_done(lab, 3)


@both_intakes
@pytest.mark.parametrize("deleted", [0, 2])
def test_it_takes_no_tasks_while_a_queue_is_missing(lab, channel, queues, poll_interval, deleted):
    errors = []

    def on_event(what, about):
        if what == "reconnecting":
            errors.append(about)

    worker = start(lab, queues, poll_interval=poll_interval, on_event=on_event)
    channel.queue_delete(queues[deleted])
    until(lambda: errors, "the worker to notice")
    assert queues[deleted] in str(errors[0])
    fill(lab, [queues[1]], 1)
    attempts = len(errors)
    until(lambda: len(errors) > attempts, "another attempt")
    assert isinstance(errors[-1], QueueMissingError)
    assert not lab.ledger.delivered_to("ada")
    channel.queue_declare(queues[deleted], durable=True)
    fill(lab, [queues[deleted]], 1)
    wait_for_done(lab, 2)
    until(lambda: worker.connections == 2, "the worker to finish subscribing to its last queue")


@both_intakes
def test_a_missing_queue_is_an_error_before_it_counts_as_subscribed(lab, queues, poll_interval):
    names = [queues[0], "no such queue"]
    worker = Worker(lab.parameters("ada"), names, name="ada", poll_interval=poll_interval, reconnect=False)
    worker.start()
    worker.join(PATIENCE)
    assert isinstance(worker.error, QueueMissingError)
    assert not worker.subscribed.is_set()


@both_intakes
@pytest.mark.parametrize("how", ["crash", "requeue"])
def test_a_message_without_an_id_keeps_its_name_at_a_worker_of_only_its_queue(
    lab, channel, queues, poll_interval, how
):
    def give_back(task, _):
        if how == "crash":
            first.crash()
        else:
            first.stop(timeout=None)
            raise TaskError("Not now.")

    first = start(lab, queues, poll_interval=poll_interval, on_error="requeue", handlers={"dots": give_back})
    channel.basic_publish("", queues[2], b"no id.")
    first.join(PATIENCE)
    start(lab, queues[2], name="ben")
    wait_for_done(lab, 1)
    (task_id,) = lab.ledger.task_ids()
    assert set(lab.ledger.delivered_to("ada")) == set(lab.ledger.delivered_to("ben")) == {task_id}


def test_a_tap_records_all_queues_of_a_client(lab, queues, tap, connect, ledger):
    channel = connect("foreign").channel()
    for queue in queues:
        channel.basic_consume(queue, lambda *_: None)
    until(lambda: all(ledger.routing.uses(queue) for queue in queues), "the tap to record the subscriptions")
    assert ledger.routing.subscriptions["foreign"].queues == tuple(queues)


@pytest.mark.parametrize("name", ["x" * 255, "é" * 127, "x" * 253 + "#2"])
def test_consumer_tags_are_distinct_and_fit_amqp(name):
    tags = consumer_tags(name, 12)
    assert len(set(tags)) == 12
    assert max(len(tag.encode()) for tag in tags) <= 255


@pytest.mark.parametrize("queue", [[], ["a", "a"], ["a", ""], ["a", 5], [["a"]], {"a"}, b"a", None])
def test_invalid_queues_are_refused(queue):
    with pytest.raises(UsageError, match="queue can't be"):
        Worker(NOWHERE, queue, name="ada")


def test_retries_with_several_queues_are_refused():
    with pytest.raises(UsageError, match="would return to a"):
        Worker(NOWHERE, ["a", "b"], name="ada", retries=Retries("a", (1,), 3))
