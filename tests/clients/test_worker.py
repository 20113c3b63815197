"""A worker acknowledges and records its tasks correctly, whatever happens to its connection."""

import socket
import sys
import threading
import time
from unittest.mock import MagicMock, Mock

import pika
import pytest
from IPython.core.completer import IPCompleter, provisionalcompleter
from support.waiting import FOREVER, PATIENCE, until

from labkit import tasks
from labkit.brokers.faults import short_ack_timeout
from labkit.clients import event_loop, link
from labkit.clients.worker import Worker
from labkit.clients.worker_listener import Listener
from labkit.errors import LabError, TaskError, WaitTimeoutError
from labkit.ledger import Kind, Outcome
from labkit.tasks.handlers import HANDLERS

HEARTBEAT = 1  # second
SECONDS_PER_DOT = 0.1


def times(lab, worker, *kinds):
    return [event.time for event in lab.ledger.events(kinds) if event.worker == worker.name]


# --- faults ---------------------------------------------------------------------------------


def test_a_task_is_redelivered_and_done_again_when_the_connection_was_cut_during_it(lab):
    queue = lab.queue("again")
    (worker,) = lab.workers(1, queue, loads=False)
    lab.publish(queue, tasks.equal(1, cost=FOREVER * 10))
    lab.wait(lambda: worker.state == "working", "it to work")
    assert worker.cut()
    worker.speed = FOREVER * 10
    lab.wait(lambda: lab.ledger.counts().done == 1, "the task to be done at last")
    assert len(times(lab, worker, Kind.FINISHED)) == 2
    assert worker.connections == 2


@pytest.mark.parametrize("message_id", ["order-1", None])
@pytest.mark.parametrize("by", ["the lab", "the broker"])
def test_an_acknowledgement_counts_only_if_the_connection_outlived_the_handler(lab, channel, by, message_id):
    def work(task, _):
        if worker.connections == 1:
            worker.cut() if by == "the lab" else worker._link.socket.shutdown(socket.SHUT_RDWR)

    queue = lab.queue("computes")
    (worker,) = lab.workers(1, queue, loads=False, handlers={**HANDLERS, "dots": work})
    channel.basic_publish("", queue, b"x.", pika.BasicProperties(message_id=message_id))
    lab.wait(lambda: lab.ledger.counts().done_twice == 1, "the task to be done again")
    lab.wait(lambda: lab.ledger.counts().done == 1, "its acknowledgement")
    assert lab.ledger.counts().published == 1
    assert len(times(lab, worker, Kind.ACKNOWLEDGED)) == 1


@pytest.mark.parametrize("own_thread", [False, True])
def test_the_ledger_contains_every_task_that_a_handler_did_before_a_crash(lab, own_thread):
    queue = lab.queue(f"effects-{own_thread}")
    lab.publish(queue, tasks.equal(200, cost=0), confirms=100)
    effects: list[str] = []
    settings = {"own_thread": own_thread, "handlers": {"dots": lambda task, _: effects.append(task.id)}}
    while lab.depth(queue)[0]:
        before = len(effects)
        (worker,) = lab.workers(1, queue, loads=False, prefetch=3, **settings)
        lab.wait(lambda before=before: len(effects) > before + 10 or not lab.depth(queue)[0], "some work")
        worker.crash()
        worker.join(PATIENCE)
    lab.wait(lambda: effects == [event.task_id for event in lab.ledger.events({Kind.FINISHED})], "the same")


@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.realtime
def test_a_task_that_outlasts_the_consumer_timeout_is_done_once_and_others_follow(lab, fails, monkeypatch):
    """RabbitMQ takes its message back, and delivers it again as often as the worker begins anew."""

    def work(task, _):
        if fails and task.cost == 30:
            raise ValueError("too long")

    monkeypatch.setattr(link, "SILENCE_TIMEOUT", 0.3)  # the task goes on for longer than that
    mixed = tasks.workload([30, 1])
    arguments = {"x-consumer-timeout": 1000} if lab.version >= (4, 3) else None
    queue = lab.queue(f"long-{fails}", type="quorum", arguments=arguments)
    with short_ack_timeout(lab.broker, lab.version, seconds=1) as possible:
        if not possible:
            pytest.skip("This broker's timeout is not the lab's to change.")
        (worker,) = lab.workers(1, queue, loads=False, prefetch=1, handlers={**HANDLERS, "dots": work})
        lab.publish(queue, mixed)
        ends = Outcome.LOST if fails else Outcome.DONE
        lab.wait(
            lambda: [lab.ledger.outcome(task.id) for task in mixed] == [ends, Outcome.DONE],
            "both tasks to end",
        )
    assert worker.connections >= 2, "the broker has closed its channel, or cancelled its subscription"
    assert len(times(lab, worker, Kind.STARTED)) == 2


@pytest.mark.parametrize("body", [b"." * 20, b"."], ids=["the same job", "another job with its id"])
@pytest.mark.realtime
def test_a_later_message_with_the_id_of_a_task_that_took_too_long_is_worked_on(lab, channel, body):
    """The broker took the first one back while the worker was still at it, and another worker did it."""
    arguments = {"x-consumer-timeout": 1000} if lab.version >= (4, 3) else None
    queue = lab.queue("twice", type="quorum", arguments=arguments)

    def publish(body):
        channel.basic_publish("", queue, body, pika.BasicProperties(message_id="order-1"))

    with short_ack_timeout(lab.broker, lab.version, seconds=1) as possible:
        if not possible:
            pytest.skip("This broker's timeout is not the lab's to change.")
        (slow,) = lab.workers(1, queue, names=["slow"], loads=False, prefetch=1)
        publish(b"." * 20)
        lab.wait(lambda: slow.state == "working", "it to work")
        slow.speed = 0.3
        (fast,) = lab.workers(1, queue, names=["fast"], loads=False, prefetch=1, speed=100)
        lab.wait(lambda: times(lab, fast, Kind.ACKNOWLEDGED), "the other worker to do it")
    slow.speed = 100
    lab.wait(lambda: slow.connections == 2, "the slow one to be back")
    fast.stop()
    slow.speed = 0.3
    channel.basic_publish("", queue, b"." * 200)
    lab.wait(lambda: slow.state == "working", "the slow one to have something else to do")
    publish(body)
    method = until(lambda: channel.basic_get(queue)[0], "the later message")
    channel.basic_nack(method.delivery_tag)
    slow.speed = 100
    lab.wait(lambda: len(times(lab, slow, Kind.ACKNOWLEDGED)) == 2, "the rest to be acknowledged")
    assert len(times(lab, slow, Kind.FINISHED)) == 3


def test_a_client_waits_before_its_first_attempt_to_reconnect(lab):
    (worker,) = lab.workers(1, lab.queue("reconnects"), loads=False)
    worker.speed = 2  # which must not shorten the wait
    assert worker.cut()
    lab.wait(lambda: worker.connections == 2, "it to be back")
    (gone,), (_, back) = times(lab, worker, Kind.DISCONNECTED), times(lab, worker, Kind.CONNECTED)
    assert back - gone >= link.MIN_RECONNECT_DELAY


# --- messages of other clients --------------------------------------------------------------


def test_a_message_id_that_is_not_utf_8_names_its_task(lab, channel):
    queue = lab.queue("latin")
    lab.workers(1, queue, loads=False)
    channel.basic_publish("", queue, b"x", pika.BasicProperties(message_id="Müller".encode("latin-1")))
    lab.wait(lambda: lab.ledger.outcomes() == {"M\ufffdller": Outcome.DONE}, "the task to be done")


def test_a_message_that_is_published_twice_through_a_tap_is_two_tasks(connect, ledger, broker, queue):
    relay = connect("relay").channel()
    relay.queue_declare(queue, durable=True)
    worker = Worker(broker.parameters("worker"), queue, name="worker", ledger=ledger)
    worker.start()
    for name in ("order-1", "order-1 (2)"):
        relay.basic_publish("", queue, b"x", pika.BasicProperties(message_id="order-1"))
        until(
            lambda name=name: ledger.outcomes().get(name) is Outcome.DONE,
            lambda: f"it: {ledger.outcomes()}",
        )
    worker.stop()
    assert ledger.counts().done_twice == 0


# --- crashes, long tasks, pauses and speed --------------------------------------------------


def test_a_crash_during_a_reconnect_is_the_last_event_of_a_worker(lab, monkeypatch):
    (worker,) = lab.workers(1, lab.queue("crash"), prefetch=1)
    limit, crash = pika.channel.Channel.basic_qos, threading.Thread(target=worker.crash)

    def limited(*arguments, **settings):
        crash.start()
        crash.join(0.2)  # it has to wait
        return limit(*arguments, **settings)

    monkeypatch.setattr(pika.channel.Channel, "basic_qos", limited)
    worker.cut()
    lab.wait(lambda: worker.state == "crashed" and not worker.is_alive(), "the crash")
    assert [event.kind for event in lab.ledger.events() if event.worker == worker.name][-1] is Kind.CRASHED


def test_a_crash_waits_until_a_pending_acknowledgement_is_sent(lab, monkeypatch):
    """The queue cannot show it: RabbitMQ may drop an acknowledgement that comes with the end of the connection."""
    queue, unsent = lab.queue("answered"), []
    (worker,) = lab.workers(1, queue, loads=False)
    acknowledge, go_on, cut = worker._link.channel.basic_ack, worker._free_slot, worker.cut
    crash = threading.Thread(target=worker.crash)

    def slowly(tag):
        acknowledge(tag)
        crash.start()
        crash.join(0.1)  # it has to wait for the ledger

    def later(slot):
        crash.join(0.1)
        unsent.append(worker._link.has_unsent_data)
        go_on(slot)

    monkeypatch.setattr(worker._link.channel, "basic_ack", slowly)
    monkeypatch.setattr(worker, "_free_slot", later)
    monkeypatch.setattr(worker, "cut", lambda: unsent.append(worker._link.has_unsent_data) or cut())
    monkeypatch.setattr("labkit.clients.worker.LAST_ACKS_TIMEOUT", 30)  # for a busy machine
    lab.publish(queue, tasks.equal(1, cost=1))
    worker.join(PATIENCE)
    kinds = [event.kind for event in lab.ledger.events({Kind.ACKNOWLEDGED, Kind.CRASHED})]
    assert kinds == [Kind.ACKNOWLEDGED, Kind.CRASHED]
    assert unsent == [True, False], (
        "in pika's buffer when the crash began, and sent when the connection broke"
    )


@pytest.mark.realtime
def test_heartbeats_are_answered_while_a_task_takes_long(lab):
    queue = lab.queue("long")
    worker = Worker(lab.parameters("slow", heartbeat=HEARTBEAT), queue, name="slow", ledger=lab.ledger)
    worker.start()
    lab.publish(queue, tasks.equal(1, cost=40))
    lab.wait(lambda: lab.ledger.counts().done == 1, "four seconds of work", timeout=PATIENCE)
    assert worker.connections == 1
    worker.stop()


@pytest.mark.parametrize("own_thread", [False, True])
def test_a_handler_blocks_its_connection_unless_it_has_its_own_thread(lab, own_thread):
    queue = lab.queue(f"computes-{own_thread}")
    there = threading.Event()

    def compute(task, fields):
        there.wait(60)

    worker = Worker(
        lab.parameters("computes"), queue, name="computes", ledger=lab.ledger, own_thread=own_thread,
        handlers={"dots": compute}, prefetch=2,
    )  # fmt: skip
    worker.start()
    lab.publish(queue, tasks.equal(1, cost=0))
    lab.wait(lambda: worker.current is not None, "it to compute")
    lab.publish(queue, tasks.equal(1, cost=0))
    try:
        if own_thread:
            lab.wait(lambda: worker.buffered == 1, "the next task to be read meanwhile")
        else:
            lab.wait(lambda: lab.depth(queue)[0] == 0, "the next task to be sent")
            assert worker.buffered == 0
    finally:
        there.set()
    lab.wait(lambda: lab.ledger.counts().done == 2, "both to be done")
    worker.stop()


def test_an_acknowledgement_is_sent_before_the_next_handler_blocks_the_connection(lab):
    queue, begun, over = lab.queue("sent"), [], threading.Event()

    def compute(task, fields):
        begun.append(task)
        if len(begun) == 2:
            over.wait(30)

    worker = Worker(
        lab.parameters("sends"), queue, name="sends", ledger=lab.ledger, handlers={"dots": compute},
        reconnect=False,
    )  # fmt: skip
    lab.publish(queue, tasks.equal(3, cost=0))  # all of them come in at once
    worker.start()
    try:
        lab.wait(lambda: len(begun) == 2, "the second task")
        assert worker.cut()
        lab.wait(lambda: lab.depth(queue)[1] == 0, "the broker to notice")
        assert lab.depth(queue)[0] == 2, "the first task was acknowledged"
    finally:
        over.set()
        worker.stop()


def test_a_paused_worker_neither_starts_nor_finishes_a_task(lab):
    queue = lab.queue("paused")
    (worker,) = lab.workers(1, queue, loads=False)
    lab.publish(queue, tasks.equal(400, cost=0), wait=False)
    lab.publish(queue, tasks.equal(30, cost=1), wait=False)
    for _ in range(5):
        count = len(times(lab, worker, Kind.FINISHED))
        lab.wait(lambda count=count: len(times(lab, worker, Kind.FINISHED)) > count, "another task")
        worker.pause()
        held = lab.ledger.now()
        lab.wait(lambda held=held: lab.ledger.now() > held + 0.25, "a while to pass")
        worker.resume()
    paused, resumed = times(lab, worker, Kind.PAUSED), times(lab, worker, Kind.RESUMED)
    assert len(paused) == len(resumed) == 5
    for moment in times(lab, worker, Kind.STARTED, Kind.FINISHED):
        assert not any(begin < moment < end for begin, end in zip(paused, resumed, strict=True))


def test_a_higher_speed_shortens_the_current_task(lab):
    queue = lab.queue("faster")
    (worker,) = lab.workers(1, queue, loads=False)
    lab.publish(queue, tasks.equal(1, cost=FOREVER * 10))
    lab.wait(lambda: worker.state == "working", "it to work")
    worker.speed = FOREVER * 10
    lab.wait(lambda: lab.ledger.counts().done == 1, "an hour of work in a tenth of a second")


# --- whatever a handler or listener raises --------------------------------------------------


@pytest.mark.parametrize(
    "error", [SystemExit(3), KeyboardInterrupt(), ValueError("no")], ids=lambda e: type(e).__name__
)
def test_a_worker_survives_whatever_its_handler_raises(lab, error):
    queue = lab.queue("raises")

    def fail(task, fields):
        if task.label == "1":
            raise error

    (worker,) = lab.workers(1, queue, handlers={"dots": fail}, loads=False)
    run = lab.run(tasks.equal(2), queue)
    assert [event.task_id for event in run.ledger.events({Kind.FAILED})] == run.ledger.lost()
    assert run.counts.done == 1
    assert worker.error is None


def test_the_error_of_a_listener_is_reported_and_the_worker_continues(lab):
    class Exits(Listener):
        def done(self, task, result):
            sys.exit("no more")

    queue = lab.queue("listener")
    (worker,) = lab.workers(1, queue, listener=Exits(), loads=False)
    run = lab.run(tasks.equal(3), queue)
    assert run.counts.done == 3
    assert isinstance(worker.error, LabError)
    assert "no more" in worker.error.what


def test_an_event_function_receives_the_same_events_as_a_listener(lab):
    queue, events = lab.queue("on-event"), []
    lab.workers(1, queue, on_event=lambda what, about: events.append((what, about)), loads=False)
    good, bad = tasks.arithmetic("sum", 1, 4), tasks.Task("bad", b"\xff")
    lab.run([good, bad], queue)
    received, done, failed = events
    assert received[0] == "received" and received[1].id == good.id
    assert done[0] == "done" and done[1] == (received[1], 10)
    assert failed[0] == "failed" and isinstance(failed[1], TaskError)


def test_a_number_too_large_to_print_is_computed_like_any_other(lab):
    queue = lab.queue("huge")
    (worker,) = lab.workers(1, queue, listener=Listener(), loads=False)
    run = lab.run([tasks.arithmetic("multiply", 1, 2000), tasks.dots(1)], queue)
    assert run.counts.done == 2
    assert worker.error is None


def test_a_failed_task_is_published_to_the_dead_letter_queue_and_then_acknowledged(lab):
    dead, queue = lab.queue("parked"), lab.queue("with-parking")
    failures = []

    class Failures(Listener):
        def failed(self, message, error, verdict):
            failures.append((message, verdict))

    lab.workers(1, queue, on_error="dead-letter", dead_letter_queue=dead, listener=Failures(), loads=False)
    lab.publish(queue, [tasks.Task("bad-1", b"\xff", content_type="text/plain"), *tasks.equal(2)])
    lab.wait(lambda: lab.ledger.outcome("bad-1") is Outcome.DEAD_LETTERED, "the bad one to be parked")
    run = lab.finish()
    assert failures == [(b"\xff", "dead-lettered")]
    assert run.counts.done == 2
    assert lab.depth(dead)[0] == 1


def test_a_failed_task_is_requeued_when_its_dead_letter_queue_does_not_exist(lab):
    queue = lab.queue("no-parking")
    (worker,) = lab.workers(
        1, queue, on_error="dead-letter", dead_letter_queue="nowhere", loads=False, prefetch=1
    )
    lab.publish(queue, [tasks.Task("bad-2", b"\xff", content_type="text/plain")])
    lab.wait(lambda: times(lab, worker, Kind.REQUEUED), "it to be given back")
    worker.stop()
    lab.wait(lambda: lab.depth(queue)[0] == 1, "the queue to have it")


# --- stopping -----------------------------------------------------------------------------------


def test_stopping_times_out_while_a_worker_is_still_at_its_task(lab):
    queue = lab.queue("busy")
    (worker,) = lab.workers(1, queue, loads=False)
    lab.publish(queue, tasks.equal(1, cost=200))
    lab.wait(lambda: worker.state == "working", "it to work")
    with pytest.raises(WaitTimeoutError, match=rf"{worker.name} is still busy after 0\.05 s") as raised:
        worker.stop(0.05)
    assert raised.value.limit == 0.05
    worker.speed = 1000
    worker.stop()
    assert lab.ledger.counts().done == 1


@pytest.mark.parametrize("ack", ["automatic", "manual"])
def test_a_stopped_worker_has_recorded_every_message_that_was_sent_to_it(lab, ack):
    for attempt in range(2):
        queue = lab.queue(f"leaves-{ack}-{attempt}")
        (worker,) = lab.workers(1, queue, ack=ack, loads=False)
        producer = lab.publish(queue, tasks.equal(3000, cost=1), confirms=False, wait=False)
        lab.wait(lambda worker=worker: worker.buffered > 200, "it to be sent a lot")
        worker.stop()
        producer.wait()
        gone = Kind.DELIVERED if ack == "automatic" else Kind.ACKNOWLEDGED
        kept = 3000 - len(times(lab, worker, gone))
        lab.wait(lambda queue=queue, kept=kept: lab.depth(queue)[0] == kept, f"{kept} to be left")
        lab.begin()


@pytest.mark.realtime
def test_a_worker_with_a_slow_connection_reads_everything_before_it_stops(lab):
    queue, workload = lab.queue("slow-line"), tasks.equal(3000, cost=1)
    with (line := lab.tap()) as parameters:
        worker = Worker(parameters, queue, ack="automatic", name="slow")
        worker.start()
        lab.wait(lambda: worker.state == "idle", "it to be connected")
        line.silence()
        lab.publish(queue, workload, confirms=1000)  # without confirms, the queue might still be empty
        until(lambda: lab.depth(queue)[0] == 0, lambda: f"all to be delivered: {lab.depth(queue)}")
        line.limit(75_000)  # bytes a second: longer than the timeout for a silent broker
        line.release()
        began = time.monotonic()
        worker.stop(timeout=60)
        assert time.monotonic() - began > 1.5 * link.SILENCE_TIMEOUT, (
            "it hung up, or the line was too fast for this test"
        )
    read = len(list(worker.ledger.events({Kind.DELIVERED})))
    lab.wait(lambda: lab.depth(queue)[0] == 3000 - read, f"{3000 - read} to be left")


def test_a_worker_can_be_stopped_before_the_broker_has_answered():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        worker = Worker(pika.ConnectionParameters(*silent.getsockname()), "any", name="early")
        worker.start()
        connection, _ = silent.accept()
        with connection:
            assert connection.recv(4) == b"AMQP"
            worker.stop()
    assert not worker.is_alive() and worker.error is None


def test_an_idle_worker_stops_without_waiting_for_the_silence_timeout(lab, monkeypatch):
    monkeypatch.setattr(link, "SILENCE_TIMEOUT", FOREVER)
    (worker,) = lab.workers(1, lab.queue("idle"), loads=False)
    worker.stop(timeout=PATIENCE)
    assert not worker.is_alive()


def test_a_paused_timer_resumes_with_the_work_that_was_left(monkeypatch):
    clock = Mock(perf_counter=Mock(side_effect=[0.0, 0.0, 7.0, 100.0]))
    monkeypatch.setattr(event_loop, "time", clock)
    loop = Mock()
    timer = event_loop.PausableTimer(loop, seconds=10, speed=1, done=lambda: None)
    timer.run_at(0)
    timer.run_at(2)
    delays = [call.args[0] + event_loop.LOOP_RESOLUTION for call in loop.call_later.call_args_list]
    assert delays == pytest.approx([10, 1.5])
    loop.remove_timeout.assert_called_once()


def test_the_threads_of_handlers_end_with_the_work(lab):
    queue = lab.queue("threads")
    threads = []
    handlers = {"dots": lambda *_: threads.append(threading.current_thread())}
    lab.workers(2, queue, own_thread=True, handlers=handlers, loads=False)
    lab.run(tasks.equal(20), queue)
    assert len(threads) == 20
    lab.wait(lambda: not any(thread.is_alive() for thread in threads), "them to end")


def test_a_worker_keeps_trying_to_connect_when_no_broker_listens(lab):
    worker = Worker(pika.ConnectionParameters("127.0.0.1", 9), "q", name="lonely")
    worker.start()
    lab.wait(lambda: worker.error is not None, "it to find out")
    assert worker.is_alive()
    worker.stop()
    assert not worker.is_alive()


def test_killing_a_worker_requeues_its_tasks(lab):
    queue = lab.queue("killed")
    (worker,) = lab.workers(1, queue, loads=False, seconds_per_dot=FOREVER)
    lab.publish(queue, tasks.equal(3))
    until(lambda: worker.unacknowledged == 3, "the deliveries")
    worker.kill()
    assert worker.state == "crashed"
    until(lambda: lab.depth(queue) == (3, 0), "the tasks to be requeued")


def test_tab_completion_offers_a_workers_controls_but_not_its_threads():
    worker = Worker(pika.ConnectionParameters(), "tasks", name="Ben")
    completer = IPCompleter(MagicMock(), namespace={"ben": worker}, use_jedi=True)
    with provisionalcompleter():
        offered = {match.text.rpartition(".")[2] for match in completer.completions("ben.", 4)}
    assert {"kill", "stop", "speed"} <= offered
    assert offered & set(dir(threading.Thread)) == {"name"}
    assert all(hasattr(worker, name) for name in offered)
