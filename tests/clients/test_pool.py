"""A worker with a pool processes several tasks at a time, over one connection and from one buffer."""

import threading

import pytest
from support.waiting import FOREVER, PATIENCE, until

from labkit import Run, tasks
from labkit.clients import WorkerSettings
from labkit.errors import UsageError
from labkit.ledger import Kind
from labkit.tasks.handlers import HANDLERS


class Gates:
    """A handler whose tasks each run until the test lets them finish."""

    def __init__(self, count, failing=()):
        self.tasks = tasks.equal(count, cost=0)
        self.ids = tuple(task.id for task in self.tasks)
        self.handlers = {**HANDLERS, "dots": self._handle}
        self.entered = []
        self._gates = {task_id: threading.Event() for task_id in self.ids}
        self._failing = {self.ids[number] for number in failing}

    def _handle(self, task, fields):
        self.entered.append(task.id)
        assert self._gates[task.id].wait(PATIENCE)
        if task.id in self._failing:
            self._failing.remove(task.id)
            raise ValueError("failed on purpose")

    def open(self, *numbers):
        for number in numbers or range(len(self.ids)):
            self._gates[self.ids[number]].set()

    def wait_for(self, count):
        until(lambda: len(self.entered) == count, f"{count} handlers to be called")


def start(lab, gates, **settings):
    queue = lab.queue("pool")
    (worker,) = lab.workers(1, queue, handlers=gates.handlers, loads=False, **settings)
    lab.publish(queue, gates.tasks)
    return queue, worker


def task_ids(lab_or_run, *kinds):
    return tuple(event.task_id for event in lab_or_run.ledger.events(set(kinds)))


def test_handlers_run_at_the_same_time_and_a_free_slot_takes_the_oldest_delivery(lab, tmp_path):
    gates = Gates(8)
    queue, worker = start(lab, gates, concurrency=3, prefetch=5)
    gates.wait_for(3)
    until(lambda: worker.buffered == 2, "a full buffer")
    assert (worker.in_progress, worker.current) == (gates.ids[:3], gates.ids[0])
    assert (worker.unacknowledged, lab.depth(queue)) == (5, (3, 1))
    gates.open(0)
    gates.wait_for(4)
    until(lambda: worker.buffered == 2, "a full buffer")
    record = lab.ledger.worker_records()[worker.name]
    assert tuple(lab.ledger.task_id(delivery.task) for delivery in record.running) == gates.ids[1:4]
    assert (record.status, record.prefetched) == ("working", 2)
    gates.open()
    run = Run.load(lab.finish().save(tmp_path / "run.jsonl"))
    assert task_ids(run, Kind.STARTED) == gates.ids
    assert [span.lane for span in run.ledger.spans()][:4] == [0, 1, 2, 0]
    assert run.about["slots"] == run.facts.conditions.slots == {worker.name: 3}
    assert run.ledger.routing.subscriptions[worker.name].concurrency == 3


def test_an_early_ack_is_sent_when_a_slot_starts_the_task_so_a_crash_loses_only_those(lab):
    gates = Gates(9)
    queue, worker = start(lab, gates, concurrency=2, prefetch=4, ack_when="before")
    gates.wait_for(2)
    until(lambda: worker.buffered == 4, "a full buffer")
    assert task_ids(lab, Kind.ACKNOWLEDGED) == gates.ids[:2]
    assert (worker.unacknowledged, lab.depth(queue)[0]) == (4, 3)
    worker.crash()
    gates.open()
    until(lambda: lab.depth(queue) == (7, 0), "the buffered tasks to be requeued")
    assert tuple(lab.ledger.lost()) == gates.ids[:2]
    assert task_ids(lab, Kind.FINISHED) == ()


def test_a_stopping_pool_finishes_every_running_task_and_takes_no_more(lab):
    gates = Gates(6)
    queue, worker = start(lab, gates, concurrency=3, prefetch=3)
    gates.wait_for(3)
    worker.stop(timeout=None)
    until(lambda: lab.depth(queue) == (3, 0), "the subscription to end")
    gates.open(0, 2)
    until(lambda: worker.in_progress == gates.ids[1:2], "two tasks to finish")
    gates.open(1)
    worker.stop(PATIENCE)
    assert task_ids(lab, Kind.DELIVERED) == gates.ids[:3]
    assert (lab.ledger.counts().done, lab.depth(queue)[0], worker.state) == (3, 3, "stopped")


@pytest.mark.parametrize("settings", [{}, {"own_thread": True}, {"poll_interval": 0.01}], ids=str)
def test_a_stopping_single_worker_takes_no_more_either(lab, settings):
    gates = Gates(3)
    queue, worker = start(lab, gates, prefetch=1, **settings)
    gates.wait_for(1)
    worker.stop(timeout=None)
    gates.open()
    worker.stop(PATIENCE)
    assert task_ids(lab, Kind.DELIVERED) == task_ids(lab, Kind.ACKNOWLEDGED) == gates.ids[:1]
    with lab.channel() as channel:
        method, _, _ = channel.basic_get(queue)
    assert not method.redelivered


def test_a_stopping_worker_with_room_in_its_window_unsubscribes_during_its_task(lab):
    queue = lab.queue("pool")
    (worker,) = lab.workers(1, queue, seconds_per_dot=1)
    lab.publish(queue, tasks.equal(1, cost=3000))
    until(lambda: worker.current, "the task to start")
    worker.stop(timeout=None)
    until(lambda: lab.depth(queue) == (0, 0), "the subscription to end")
    assert worker.state == "working"
    worker.crash()


@pytest.mark.parametrize("concurrency", [1, 2])
def test_a_stopping_pool_waits_until_a_failed_task_has_reached_its_retry_queue(lab, concurrency):
    gates = Gates(1, failing=[0])
    retries = lab.retries(lab.queue("pool"), delays=[FOREVER])
    _, worker = start(lab, gates, concurrency=concurrency, own_thread=True, retries=retries)
    gates.wait_for(1)
    worker.stop(timeout=None)
    until(lambda: lab.depth(retries.queue) == (0, 0), "the subscription to end")
    gates.open()
    worker.stop(PATIENCE)
    assert task_ids(lab, Kind.DELAYED) == gates.ids


def test_after_a_cut_the_pool_finishes_its_tasks_and_then_reconnects(lab):
    gates = Gates(2)
    _, worker = start(lab, gates, concurrency=2)
    gates.wait_for(2)
    worker.cut()
    until(lambda: not worker.consuming, "the worker to notice")
    gates.open(0)
    until(lambda: worker.in_progress == gates.ids[1:], "the first task to finish")
    gates.open(1)
    counts = lab.finish().counts
    assert (counts.done, counts.done_twice, worker.connections) == (2, 2, 2)


@pytest.mark.parametrize("own_thread", [False, True])
def test_a_failing_handler_frees_only_its_own_slot(lab, own_thread):
    gates = Gates(3, failing=[1])
    retries = lab.retries(lab.queue("pool"), delays=[0.01])
    _, worker = start(lab, gates, concurrency=2, retries=retries, own_thread=own_thread)
    gates.wait_for(2)
    gates.open(1)
    gates.wait_for(3)
    assert worker.in_progress == (gates.ids[0], gates.ids[2])
    gates.open()
    assert lab.finish().counts.done == 3
    assert sorted(gates.entered) == sorted([*gates.ids, gates.ids[1]])


def test_pause_and_speed_apply_to_every_slot(lab):
    queue = lab.queue("pool")
    (worker,) = lab.workers(1, queue, concurrency=3, seconds_per_dot=FOREVER, loads=False)
    lab.publish(queue, tasks.equal(4))
    until(lambda: worker.buffered == 1, "three tasks to start")
    worker.pause()
    worker.speed = 1000 * FOREVER
    lab.publish(queue, tasks.equal(1))
    until(lambda: worker.buffered == 2, "another delivery")
    assert (len(worker.in_progress), task_ids(lab, Kind.FINISHED)) == (3, ())
    worker.resume()
    assert lab.finish(timeout=PATIENCE).counts.done == 5


@pytest.mark.parametrize(("when", "finished"), [("middle", 0), ("after", 1)])
def test_a_planned_crash_hits_its_own_task_although_later_ones_have_started(lab, when, finished):
    queue = lab.queue("pool")
    lab.publish(queue, [tasks.timed(cost) for cost in (FOREVER, 0.2, FOREVER)])
    (worker,) = lab.workers(
        1, queue, concurrency=3, seconds_per_dot=1, crash_in=2, crash_when=when, loads=False
    )
    until(lambda: lab.depth(queue) == (3, 0), "the tasks to be requeued")
    assert (worker.state, len(task_ids(lab, Kind.FINISHED))) == ("crashed", finished)


def test_a_polling_pool_fetches_only_for_its_free_slots(lab):
    gates = Gates(5)
    queue, worker = start(lab, gates, concurrency=3, poll_interval=0.01)
    gates.wait_for(3)
    gates.open(1)
    gates.wait_for(4)
    assert (worker.buffered, lab.depth(queue)[0]) == (0, 1)
    gates.open()
    assert lab.finish().counts.done == 5


@pytest.mark.parametrize("concurrency", [0, 1001, 2.5, True, None])
def test_an_invalid_concurrency_is_refused(concurrency):
    with pytest.raises(UsageError, match="from 1 to 1000"):
        WorkerSettings(concurrency=concurrency)
