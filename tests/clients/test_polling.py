"""A polling worker fetches one task at a time with basic_get, and obeys the same controls as any other."""

import pika
import pytest
from pika.channel import Channel
from support.waiting import FOREVER, PATIENCE, until

from labkit import tasks
from labkit.clients.worker import Worker
from labkit.clients.worker_settings import WorkerSettings
from labkit.errors import UsageError
from labkit.ledger import Kind
from labkit.ledger.routing import Subscription

SECONDS_PER_DOT = 0.001


@pytest.fixture
def requests(monkeypatch):
    """The queue of each basic.get that a worker has sent."""
    queues = []
    basic_get = Channel.basic_get

    def recording(channel, queue, *arguments, **keywords):
        basic_get(channel, queue, *arguments, **keywords)
        queues.append(queue)

    monkeypatch.setattr(Channel, "basic_get", recording)
    return queues


def start(lab, queue, poll_interval=0.005, **settings):
    (worker,) = lab.workers(1, queue, names=["ada"], loads=False, poll_interval=poll_interval, **settings)
    return worker


def wait_for_done(lab, count):
    until(lambda: lab.ledger.counts().done == count, f"{count} tasks to be done")


@pytest.mark.parametrize("queue_type", ["classic", "quorum"])
def test_it_is_no_consumer_and_holds_one_task_whatever_the_prefetch(lab, queue_type):
    queue = lab.queue(f"jobs-{queue_type}", type=queue_type)
    lab.publish(queue, tasks.equal(5))
    worker = start(lab, queue, prefetch=3, seconds_per_dot=FOREVER)
    until(lambda: worker.state == "working", "the first task to start")
    until(lambda: lab.depth(queue)[0] == 4, "four ready messages")
    # A quorum queue counts a client as a consumer while it holds a fetched message.
    assert queue_type == "quorum" or lab.depth(queue)[1] == 0
    assert (worker.unacknowledged, worker.consumer_tags) == (1, ())
    assert lab.ledger.routing.subscriptions["ada"] == Subscription(queue, 0, polls=True)
    worker.speed = 1e9
    wait_for_done(lab, 5)
    kinds = [event.kind for event in lab.ledger.events({Kind.DELIVERED, Kind.ACKNOWLEDGED})]
    assert kinds == [Kind.DELIVERED, Kind.ACKNOWLEDGED] * 5


@pytest.mark.parametrize("cost", [0, 1])
def test_it_takes_turns_between_queues_and_sleeps_only_when_all_are_empty(lab, requests, cost):
    busy = lab.queue("busy")
    quiet = lab.queue("quiet")
    backlog = tasks.equal(3, cost=cost)
    (single,) = tasks.equal(1, cost=cost)
    lab.publish(busy, backlog)
    lab.publish(quiet, [single])
    worker = start(lab, [busy, quiet], poll_interval=FOREVER)
    until(lambda: len(requests) >= 7, "both queues to be found empty")
    assert lab.ledger.finished_by("ada") == [backlog[0].id, single.id, backlog[1].id, backlog[2].id]
    # No control may cut the sleep short, except for stop.
    worker.pause()
    worker.resume()
    worker.speed = 2
    worker.stop(timeout=PATIENCE)
    assert requests == [busy, quiet, busy, quiet, busy, quiet, busy]
    assert (worker.state, worker.error) == ("stopped", None)


def test_it_keeps_polling_an_empty_queue(lab, requests):
    queue = lab.queue("jobs")
    worker = start(lab, queue)
    until(lambda: len(requests) >= 3, "several polls")
    assert worker.state == "idle"
    lab.publish(queue, tasks.equal(1))
    wait_for_done(lab, 1)


def test_a_paused_worker_fetches_nothing(lab, requests):
    queue = lab.queue("jobs")
    lab.publish(queue, tasks.equal(3))

    def pause(task, _):
        if not lab.ledger.finished_by("ada"):
            lab.active[0].pause()

    worker = start(lab, queue, handlers={"dots": pause})
    wait_for_done(lab, 1)
    assert worker.state == "paused"
    assert lab.depth(queue)[0] == 2
    assert len(requests) == 1
    worker.resume()
    wait_for_done(lab, 3)


def test_a_stopped_worker_finishes_its_task_and_fetches_no_other(lab, requests):
    queue = lab.queue("jobs")
    lab.publish(queue, tasks.equal(3))
    worker = start(lab, queue, seconds_per_dot=FOREVER)
    until(lambda: worker.state == "working", "the first task to start")
    worker.stop(timeout=None)
    worker.speed = 1e9
    worker.join(PATIENCE)
    assert (lab.ledger.counts().done, lab.depth(queue)[0], len(requests)) == (1, 2, 1)


def test_a_stop_waits_for_the_message_that_is_in_flight(lab, monkeypatch):
    """With automatic acknowledgements, that message has left the queue, so it must not count as waiting."""
    queue = lab.queue("jobs")
    lab.publish(queue, tasks.equal(2))
    worker = Worker(
        lab.parameters("ada"), queue, name="ada", ledger=lab.ledger, ack="automatic", poll_interval=0
    )
    basic_get = Channel.basic_get

    def get_and_stop(*arguments, **keywords):
        basic_get(*arguments, **keywords)
        worker.stop(timeout=None)
        worker._apply_controls()

    monkeypatch.setattr(Channel, "basic_get", get_and_stop)
    worker.start()
    worker.join(PATIENCE)
    counts = lab.ledger.counts()
    assert (counts.lost, counts.waiting, lab.depth(queue)[0]) == (1, 1, 1)


@pytest.mark.parametrize(("ack", "lost"), [("manual", 0), ("automatic", 1)])
def test_a_crash_affects_only_the_current_task(lab, ack, lost):
    queue = lab.queue("jobs")
    lab.publish(queue, tasks.equal(4))
    worker = start(lab, queue, ack=ack, seconds_per_dot=FOREVER)
    until(lambda: worker.state == "working", "the first task to start")
    worker.crash()
    lab.workers(1, queue, loads=False, ack=ack, poll_interval=0.005)
    wait_for_done(lab, 4 - lost)
    assert lab.ledger.counts().lost == lost
    assert len(list(lab.ledger.events({Kind.REDELIVERED}))) == 1 - lost


@pytest.mark.parametrize("control", ["cut", "crash"])
def test_a_fault_interrupts_the_sleep(lab, control):
    worker = start(lab, lab.queue("jobs"), poll_interval=FOREVER)
    getattr(worker, control)()
    if control == "cut":
        until(lambda: worker.connections == 2, "the worker to reconnect")
    else:
        until(lambda: not worker.is_alive(), "the worker's thread to end")


def test_a_task_is_fetched_again_after_a_lost_connection(lab):
    queue = lab.queue("jobs")
    lab.publish(queue, tasks.equal(1))
    worker = start(lab, queue, seconds_per_dot=FOREVER)
    until(lambda: worker.state == "working", "the task to start")
    assert worker.cut()
    worker.speed = 1e9
    wait_for_done(lab, 1)
    assert (worker.connections, lab.ledger.counts().done_twice) == (2, 1)


def test_each_task_costs_a_round_trip(lab):
    latency = 0.02  # seconds each way
    queue = lab.queue("jobs")
    lab.publish(queue, tasks.equal(3))
    start(lab, queue, prefetch=10, latency=latency)
    wait_for_done(lab, 3)
    first, second, third = lab.ledger.spans()
    assert min(second.started - first.ended, third.started - second.ended) >= latency


def test_a_failed_task_is_dead_lettered_and_polling_continues(lab, channel):
    queue = lab.queue("jobs")
    dead_letters = lab.queue("dead")
    channel.basic_publish("", queue, b"{not json", pika.BasicProperties(message_id="bad"))
    start(lab, queue, on_error="dead-letter", dead_letter_queue=dead_letters)
    until(lambda: lab.ledger.counts().dead_lettered == 1, "the bad task to be dead-lettered")
    lab.publish(queue, tasks.equal(1))
    wait_for_done(lab, 1)
    assert lab.depth(dead_letters)[0] == 1
    assert not lab.ledger.routing.uses(dead_letters), "otherwise the lab would wait for its messages"


@pytest.mark.parametrize("poll_interval", [-1, float("nan"), float("inf"), "1", True])
def test_an_invalid_interval_is_refused(poll_interval):
    with pytest.raises(UsageError, match="poll_interval"):
        WorkerSettings(poll_interval=poll_interval)


def test_a_consumer_priority_is_refused():
    with pytest.raises(UsageError, match="consumer priority"):
        WorkerSettings(poll_interval=1, priority=0)
