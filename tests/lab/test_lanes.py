"""Lanes: several experiments at once in one lab, with the same worker names and task ids."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from unittest.mock import Mock
from urllib.parse import urlsplit

import psutil
import pytest
from support.waiting import FOREVER, PATIENCE, until

from labkit import management, tasks
from labkit.clients.producer import Route
from labkit.clients.worker import Worker
from labkit.errors import BrokerDownError, CancelledError, ForeignQueueError, ManagementError, UsageError
from labkit.experiments import broker_faults
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.management.shared_listing import SharedListing

SECONDS_PER_DOT = 0.01
NAMES = ["Ada", "Ben"]
WORKLOAD = tasks.equal(20)


def queue_names(lab):
    return {queue.name for queue in lab.management.queues()}


def run_lane(lab, name, task_count, *, queue_count=1, queue_type="classic", **settings):
    with lab.lane(name) as lane:
        queues = [lane.queue(f"jobs-{number}", type=queue_type) for number in range(queue_count)]
        for worker in NAMES:
            lane.workers(1, queues, names=[worker], **settings)
        workload = WORKLOAD[:task_count]
        routes = {task.id: Route(queues[number % queue_count]) for number, task in enumerate(workload)}
        return lane.run(workload, queues[0], routes=routes)


def start_endless_work(lab, name):
    """Return a lane and its worker, which is paused with a task, so that ``finish`` doesn't return."""
    lane = lab.lane(name)
    queue = lane.queue("jobs")
    (worker,) = lane.workers(1, queue, prefetch=1, loads=False)
    worker.pause()
    lane.publish(queue, WORKLOAD[:3])
    until(lambda: worker.unacknowledged, "the worker to get a task")
    return lane, worker


@pytest.mark.realtime
def test_each_lane_has_its_own_loads_which_agree_with_its_ledger(lab):
    task_counts = {"plain": 20, "several queues": 17, "polling": 14, "polling quorum": 11}
    settings = {
        "plain": {"prefetch": 1},
        "several queues": {"prefetch": 1, "queue_count": 3},
        "polling": {"poll_interval": 0.02, "queue_count": 2},
        "polling quorum": {"poll_interval": 0.02, "queue_type": "quorum", "ack": "automatic"},
    }
    with ThreadPoolExecutor(len(settings)) as threads:
        futures = {
            name: threads.submit(run_lane, lab, name, task_counts[name], **settings[name])
            for name in settings
        }
    for name, future in futures.items():
        run = future.result()
        assert run.counts.done == task_counts[name] and run.counts.adds_up
        delivered = {worker: load.delivered for worker, load in run.loads.final.items()}
        assert delivered == {worker: len(run.ledger.delivered_to(worker)) for worker in NAMES}
        assert sum(delivered.values()) == task_counts[name]
        assert run.loads.reconcile(run.ledger).agrees
    assert len(lab.ledger) == 0
    assert queue_names(lab) == set()


def test_a_lane_does_not_count_the_workers_of_an_earlier_lane_with_its_name(lab, monkeypatch):
    with lab.lane("again") as earlier:
        earlier.workers(1, earlier.queue("jobs"), names=["Earlier"], loads=False)
        until(lambda: any(channel.queues for channel in lab.management.channels()), "the worker to be listed")
        outdated_listing = lab.management.channels()
    with monkeypatch.context() as patch:
        patch.setattr(SharedListing, "get", lambda *_: outdated_listing)
        with lab.lane("again") as lane:
            lane.workers(1, lane.queue("jobs"))
            assert lane.samples[0].loads == ()


def test_stranded_and_lost_tasks_are_told_apart_while_another_lane_is_working(lab):
    busy, _ = start_endless_work(lab, "busy")
    counts = {}
    for ack in ("manual", "automatic"):
        with lab.lane(ack) as lane:
            queue = lane.queue("jobs")
            (worker,) = lane.workers(1, queue, ack=ack, loads=False)
            worker.pause()
            lane.publish(queue, WORKLOAD[:3])
            until(lambda lane=lane: len(lane.ledger.delivered_to("worker-1")) == 3, "all deliveries")
            worker.crash()
            counts[ack] = lane.finish().counts
    assert (counts["manual"].waiting, counts["manual"].lost) == (3, 0)
    assert (counts["automatic"].waiting, counts["automatic"].lost) == (0, 3)
    assert busy.depth("busy/jobs") == (2, 1)


def test_queues_and_connections_are_named_after_the_lane_and_go_with_it(lab):
    lab.queue("jobs")
    with lab.lane("one") as first, lab.lane("two") as second:
        assert (first.lane_name, lab.lane_name) == ("one", "")
        assert (first.queue("jobs"), second.queue("jobs")) == ("one/jobs", "two/jobs")
        (worker,) = first.workers(1, "one/jobs", names=["Ada"], loads=False)
        retries = first.retries("one/jobs", delays=[1])
        with first.channel() as channel:
            channel.exchange_declare(first.name("events"))
        assert {retries.parked, retries.waiting_room(1)} <= queue_names(lab)
        assert lab.management.exchanges("one/") == {"one/events": "direct"}
        until(
            lambda: "one/Ada" in {client.user_provided_name for client in lab.management.connections()},
            "the worker's connection",
        )
        first.close()
        assert not worker.is_alive()
        assert queue_names(lab) == {"jobs", "two/jobs"}
        assert lab.management.exchanges("one/") == {}
        with pytest.raises(CancelledError):
            first.queue("late")
    until(
        lambda: not any("/" in client.user_provided_name for client in lab.management.connections()),
        "the lanes' connections to close",
    )


def test_a_lab_without_workers_lists_those_of_its_lanes(lab):
    assert lab.active is lab.active, "panels append their own workers to this list"
    first, first_worker = start_endless_work(lab, "one")
    _, second_worker = start_endless_work(lab, "two")
    assert lab.active == [first_worker, second_worker]
    assert first.active == [first_worker]
    assert lab.lane("empty").active == []
    own_workers = lab.workers(1, lab.queue("jobs"), loads=False)
    assert lab.active == own_workers


@pytest.mark.parametrize("ending", ["cancel", "begin", "abandon", "close"])
def test_the_lab_ends_its_lanes(broker, ending):
    with Lab("lanes-ending", broker=broker, progress=False) as lab, ThreadPoolExecutor(2) as threads:
        lanes, workers = zip(*(start_endless_work(lab, name) for name in ("one", "two")), strict=True)
        futures = [threads.submit(lane.finish, timeout=PATIENCE) for lane in lanes]
        getattr(lab, ending)()
        for future in futures:
            assert isinstance(future.exception(), CancelledError)
        if ending in ("begin", "abandon"):
            assert queue_names(lab) == set()
            lab.lane("one").queue("jobs")
    assert not any(worker.is_alive() for worker in workers)
    lanes[0].close()
    with management.of(broker) as api:
        assert "lab-lanes-ending" not in api.vhosts()


def test_a_worker_that_starts_while_its_lane_is_being_closed_is_stopped(lab, monkeypatch):
    lane = lab.lane("closing")
    queue = lane.queue("jobs")
    started = []

    def start_after_closing(worker):
        lab.begin()
        started.append(worker)
        worker._stopping = False  # as if the lab had not known of it yet
        threading.Thread.start(worker)

    monkeypatch.setattr(Worker, "start", start_after_closing)
    with pytest.raises(CancelledError):
        lane.workers(1, queue, loads=False)
    until(lambda: not started[0].is_alive(), "the worker to stop")


def test_a_broker_restart_is_recorded_in_every_lane(lab):
    if not lab.broker.can_restart:
        pytest.skip("This broker is not ours to restart.")
    lanes, workers = zip(*(start_endless_work(lab, name) for name in ("one", "two")), strict=True)
    lab.restart_broker()
    for worker in workers:
        worker.resume()
    for lane in lanes:
        run = lane.finish()
        outage = [event.kind for event in run.ledger.events({Kind.BROKER_DOWN, Kind.BROKER_UP})]
        assert outage == [Kind.BROKER_DOWN, Kind.BROKER_UP]
        assert run.counts.done == 3
        lane.close()
    assert queue_names(lab) == set()


def test_a_lane_keeps_no_http_connection_open_that_would_delay_a_restart(lab):
    if not lab.broker.can_restart:
        pytest.skip("This broker is not ours to restart.")
    port = urlsplit(lab.management.url).port

    def open_connections():
        return {
            connection.laddr
            for connection in psutil.Process().net_connections("tcp")
            if connection.status == psutil.CONN_ESTABLISHED and connection.raddr.port == port
        }

    before = open_connections()
    with lab.lane("one") as lane, lane.management.copy() as samplers_client:
        lane.management.overview()
        samplers_client.overview()
        assert open_connections() <= before


def test_a_kill_waits_until_the_queues_of_lanes_are_on_disk(lab, monkeypatch):
    pauses = []
    lab.lane("young").queue("jobs")
    monkeypatch.setattr(broker_faults, "QUEUE_PERSISTED_AFTER", FOREVER)
    monkeypatch.setattr(broker_faults, "time", SimpleNamespace(sleep=pauses.append, monotonic=time.monotonic))
    monkeypatch.setattr(lab.broker, "kill", lambda *_, **__: None)
    lab.kill_node(lab.broker.nodes[0])
    assert pauses[0] > FOREVER - PATIENCE


def test_lanes_in_a_shared_virtual_host_leave_other_queues_alone(own_user):
    with Lab("guest", broker=own_user, seconds_per_dot=SECONDS_PER_DOT, progress=False) as lab:
        with lab.channel() as channel:
            channel.queue_declare("taken/jobs", durable=True)
        with lab.lane("taken") as lane, pytest.raises(ForeignQueueError, match="taken/jobs"):
            lane.queue("jobs")
        run = run_lane(lab, "polling", 5, poll_interval=0.02)
        assert sum(load.acknowledged for load in run.loads.final.values()) == 5
        lab.lane("left open").queue("jobs")
    with management.of(own_user) as api:
        assert {queue.name for queue in api.queues()} == {"orders", "orders.parked", "taken/jobs"}


def test_a_lane_does_not_release_a_learners_virtual_host(broker, own_user, monkeypatch):
    monkeypatch.setenv("LABKIT_VHOST", "company-lab")
    with management.of(broker) as api:
        api.create_vhost("company-lab", {}, user="somebody")
    with Lab("learner", broker=own_user, seconds_per_dot=SECONDS_PER_DOT, progress=False) as lab:
        lab.queue("mine")
        assert run_lane(lab, "one", 5, loads=False).counts.done == 5
        assert queue_names(lab) == {"mine"}
        with pytest.raises(UsageError, match="Other open notebooks"):
            Lab("second", broker=own_user, progress=False)


def test_the_lab_deletes_what_a_lane_could_not(own_user, monkeypatch):
    def refuse(_queue):
        raise BrokerDownError("The broker is down.")

    with Lab("guest", broker=own_user, progress=False) as lab:
        with lab.lane("unlucky") as lane:
            lane.queue("jobs")
            monkeypatch.setattr(lane.workspace.session, "delete", refuse)
        assert "unlucky/jobs" in queue_names(lab)
    with management.of(own_user) as api:
        assert api.queues("unlucky/") == []


def test_an_unnamed_lane_gets_a_name_that_no_lane_has_had(lab):
    with lab.lane() as first, first.lane() as sibling:
        assert first.queue("jobs") == f"{first.lane_name}/jobs"
        assert first.queue("fixed", prefixed=False) == "fixed"
    with lab.lane() as second:
        assert len({lab.lane_name, first.lane_name, sibling.lane_name, second.lane_name}) == 4


@pytest.mark.parametrize("name", ["", "a/b", 1, "x" * 256, "\ud800", "open"], ids=ascii)
def test_an_unusable_name_is_refused(lab, name):
    with lab.lane("open"), pytest.raises(UsageError, match=r"(?i)lane"):
        lab.lane(name)


def test_a_lane_has_no_lanes(lab):
    with lab.lane("outer") as lane, pytest.raises(UsageError, match="can't have lanes"):
        lane.lane("inner")


def test_a_shared_listing_is_fetched_again_only_when_it_is_too_old():
    answers = iter([[1], [2], [3]])
    fresh = SharedListing(max_age=FOREVER)
    assert [fresh.get(lambda: next(answers)) for _ in range(2)] == [[1], [1]]
    outdated = SharedListing(max_age=0)
    assert [outdated.get(lambda: next(answers)) for _ in range(2)] == [[2], [3]]


def test_a_shared_listing_shares_an_error():
    fetch = Mock(side_effect=ManagementError("No answer."))
    listing = SharedListing(max_age=FOREVER)
    for _ in range(2):
        with pytest.raises(ManagementError):
            listing.get(fetch)
    assert fetch.call_count == 1
