"""A learner's own programs behind the lab's tap: in the ledger, in the broker's metrics, and waited for."""

import os
import re
import signal
import sys
import threading
import time

import pika
import pytest
from support.base.servers import free_port
from support.waiting import PATIENCE, until

from labkit import brokers, charts, tasks
from labkit.base.ports import port_free
from labkit.errors import PortTakenError
from labkit.lab import Lab
from labkit.ledger import Kind, Outcome
from labkit.loads import Load


@pytest.fixture
def lab_to_close(broker):
    """A lab of the test's own."""
    with Lab("tapped-closed", broker=broker, progress=False, on_progress=lambda _: None) as lab:
        yield lab


class Program(threading.Thread):
    """The classic tutorial's worker, in bare pika."""

    def __init__(self, parameters, queue, *, seconds=0.1, auto_ack=False, prefetch=1, name=None):
        super().__init__(daemon=True)
        self._connection = pika.BlockingConnection(parameters)
        channel = self._connection.channel()
        channel.basic_qos(prefetch_count=prefetch)

        def work(channel, method, properties, body):
            time.sleep(seconds)  # the work
            if not auto_ack:
                channel.basic_ack(method.delivery_tag)

        channel.basic_consume(queue, work, auto_ack=auto_ack)
        self._channel = channel
        self.start()

    def run(self):
        try:
            self._channel.start_consuming()
        except pika.exceptions.AMQPError:
            return

    def disconnect(self):
        """Close the connection properly."""
        self._connection.add_callback_threadsafe(self._connection.close)
        self.join(PATIENCE)


def test_a_program_behind_the_tap_has_the_same_name_in_the_ledger_and_in_the_metrics(lab):
    queue = lab.queue("bare")
    with lab.tap() as parameters:
        Program(parameters, queue)
        lab.workers(1, queue, names=["Ada"], prefetch=1)
        run = lab.run(tasks.equal(10), queue)
    assert run.counts.done == 10
    assert run.counts.adds_up, run
    assert run.ledger.depths.ready == {queue: 0}
    (other,) = (name for name in run.workers if name != "Ada")
    assert run.ledger.acknowledged_by(other), "it subscribed first, so it gets the first task"
    assert run.loads.reconcile(run.ledger).agrees, run.loads.reconcile(run.ledger).sentence
    assert isinstance(run.loads.final[other], Load)


def test_all_observers_use_the_same_id_for_a_message_without_one(lab, broker):
    """Published through one tap; consumed by a worker that crashes, and then through another tap."""
    queue = lab.queue("nameless")
    with lab.tap() as parameters, pika.BlockingConnection(parameters) as sender:
        channel = sender.channel()
        for _ in range(5):
            channel.basic_publish("", queue, b"Hello World!")
        channel.basic_publish("", queue, b"crash " + b"." * 80_000)
    (worker,) = lab.workers(1, queue, names=["Ada"], prefetch=3, reconnect=False)
    lab.wait(lambda: worker.current and lab.ledger.counts().done == 5, "Ada to be in the long task")
    lab.wait(lambda: lab.management.queue(queue).acknowledged == 5, "RabbitMQ to count her acknowledgements")
    worker.crash()
    with lab.tap() as parameters:
        Program(parameters, queue)
        run = lab.finish()
    assert (run.counts.published, run.counts.done) == (6, 6), run.ledger.outcomes()
    assert [event.worker == "Ada" for event in run.ledger.events({Kind.REDELIVERED})] == [False]


def test_messages_of_a_deleted_queue_are_not_mistaken_for_later_ones(lab_to_close):
    lab = lab_to_close
    for _ in range(2):
        queue = lab.queue("again")  # deleted, and declared anew
        with lab.tap() as parameters, pika.BlockingConnection(parameters) as sender:
            sender.channel().basic_publish("", queue, b"Hello World!")
        lab.begin()
    lab.workers(1, lab.queue("another"))
    queue = lab.queue("again")
    with lab.tap() as parameters, pika.BlockingConnection(parameters) as sender:
        sender.channel().basic_publish("", queue, b"Hello World!")
        lab.workers(1, queue, names=["Ada"])
        assert lab.finish().ledger.outcomes() == {"message#3": Outcome.DONE}


def test_messages_without_an_id_that_are_still_in_the_queue_are_not_missing(lab):
    queue = lab.queue("fetched")
    with lab.tap() as parameters, pika.BlockingConnection(parameters) as sender:
        for _ in range(3):
            sender.channel().basic_publish("", queue, b"Hello World!")
    with lab.channel("a stranger") as channel:
        until(lambda: channel.basic_get(queue, auto_ack=True)[0], "a message to be taken")
    outcomes = list(lab.finish().ledger.outcomes().values())
    assert outcomes[0] is not Outcome.WAITING and outcomes[1:] == [Outcome.WAITING] * 2


@pytest.mark.parametrize("when", ["before", "after"])
def test_the_tap_asks_the_broker_for_bindings_that_were_made_without_it(lab, broker, when):
    queue, first, second = lab.queue("bound"), lab.name("first"), lab.name("second")

    def bind():
        with brokers.connect(lab.broker.parameters("binds")) as past:
            channel = past.channel()
            channel.exchange_bind(second, first)
            channel.queue_bind(queue, second)

    with lab.tap() as early:  # it is open before the bindings exist
        with pika.BlockingConnection(early) as connection:
            channel = connection.channel()
            for name in (first, second):
                channel.exchange_declare(name, "fanout", auto_delete=True)
            bind()
            if when == "after":
                channel.basic_publish(first, "", b"the tap hears of it, and asks")
                until(lambda: lab.ledger.counts().published or publish(channel, first), "a task on its way")
        if when == "before":
            with lab.tap() as late, pika.BlockingConnection(late) as connection:
                publish(connection.channel(), first)
                until(lambda: lab.ledger.counts().waiting == 1, "the first message to be a task")


def test_messages_routed_to_an_exclusive_queue_are_not_tasks(lab, broker):
    exchange, replies = lab.name("answers"), lab.name("replies")
    with brokers.connect(lab.broker.parameters("asks")) as past:
        channel = past.channel()
        channel.exchange_declare(exchange, "fanout", auto_delete=True)
        channel.queue_declare(replies, exclusive=True)
        channel.queue_bind(replies, exchange)
        with lab.tap() as parameters, pika.BlockingConnection(parameters) as connection:
            answers = connection.channel()
            answers.confirm_delivery()
            publish(answers, exchange)
            assert channel.queue_declare(replies, passive=True).method.message_count == 1
            assert lab.ledger.counts().published == 0


def publish(channel, exchange):
    channel.basic_publish(exchange, "", b"a task")


def test_a_tap_with_a_port_reads_the_metrics_of_programs_started_elsewhere(lab, queue, channel):
    channel.queue_declare(queue, durable=True)  # not one of the lab's
    program = Program(lab.tap(port=free_port()).parameters, queue, seconds=0.3)
    for number in range(5):
        with pika.BlockingConnection(lab.taps[0].parameters) as sender:
            sender.channel().basic_publish("", queue, f"task {number}".encode())
    run = lab.finish()
    (name,) = run.workers
    assert run.loads.final[name].acknowledged == 5 and run.loads.reconcile(run.ledger).agrees
    assert "nacknowledged" in charts.backlog(run).sentence, "there are samples"
    assert program.is_alive(), "it is somebody else's"


@pytest.mark.parametrize("loads", [True, False])
def test_a_run_waits_for_a_long_task_of_a_program_behind_the_tap(lab, loads):
    queue = lab.queue("long")
    with lab.tap() as parameters:
        Program(parameters, queue, seconds=2.5)
        if loads:
            lab.workers(1, queue, names=["Ada"], prefetch=1)
        run = lab.run(tasks.equal(2), queue)
    assert run.counts.done == 2


def test_a_program_that_disconnects_after_a_run_is_not_in_the_next_one(lab):
    with lab.tap() as parameters:
        queue = lab.queue("first")
        program = Program(parameters, queue)
        lab.run(tasks.equal(3), queue)
        program.disconnect()
        until(lambda: any(lab.ledger.events({Kind.STOPPED})), "the program to be gone")
        queue = lab.queue("second")
        lab.workers(1, queue, names=["Ada"])
        run = lab.run(tasks.equal(3), queue)
    assert run.workers == ["Ada"] and "disconnected" not in charts.timeline(run).sentence


def test_a_program_behind_the_tap_also_takes_part_in_the_next_run(lab):
    with lab.tap() as parameters:
        queue = lab.queue("first")
        Program(parameters, queue)
        first = lab.run(tasks.equal(3), queue)
        second = lab.run(tasks.equal(4), queue)
    assert (first.counts.done, second.counts.done) == (3, 4)
    assert first.workers == second.workers


def test_a_tap_on_the_brokers_own_port_is_refused_and_says_how_to_move_the_broker(lab):
    port = lab.parameters("").port
    with pytest.raises(PortTakenError, match="in use by the lab's own broker") as error:
        lab.tap(port=port)
    free = re.search(r"LABKIT_AMQP_PORT=(\d+)", error.value.do)
    assert free and port_free(int(free[1]))
    assert not lab.taps


def test_a_closed_lab_closes_its_taps_and_leaves_no_thread(lab_to_close):
    lab = lab_to_close
    before = {thread.name for thread in threading.enumerate()}
    lab.tap()
    assert "labtap" in {thread.name for thread in threading.enumerate()}
    lab.close()
    assert {thread.name for thread in threading.enumerate()} <= before


def test_the_task_of_a_killed_process_is_redelivered_and_both_processes_are_in_the_ledger(lab):
    queue = lab.queue("killed")
    with lab.tap():
        (ada,) = lab.processes(1, queue, names=["Ada"], prefetch=1)
        (ben,) = lab.processes(1, queue, names=["Ben"], prefetch=1, seconds_per_dot=3600)  # never finishes
        lab.publish(queue, tasks.equal(6, cost=2))
        held = lab.ledger.worker_records
        lab.wait(lambda: "Ben" in held() and held()["Ben"].held, "Ben to have a task")
        ben.kill()
        run = lab.finish()
    assert ben.state == "killed"
    assert ada.exit_code is not None, "gone with the experiment"
    assert run.counts.done == 6
    again = [event.task_id for event in run.ledger.events({Kind.REDELIVERED}) if event.worker == "Ada"]
    assert again
    assert set(again) <= set(run.ledger.acknowledged_by("Ada"))
    assert any(event.kind is Kind.CRASHED and event.worker == "Ben" for event in run.ledger.events())
    work = [span for span in run.ledger.spans() if span.worker == "Ada"]
    assert {span.how for span in work} == {"acknowledged"}


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no SIGSTOP")
@pytest.mark.realtime
def test_the_timeline_shows_a_process_as_frozen_only_if_the_lab_froze_it(lab):
    queue = lab.queue("frozen")
    lab.tap()
    ada, ben = lab.processes(2, queue, prefetch=1, seconds_per_dot=0.5, names=["Ada", "Ben"])
    lab.publish(queue, tasks.equal(2), wait=False)  # on a busy disk, the confirms take longer than the tasks
    lab.wait(lambda: "Received" in ada.output and "Received" in ben.output, "both to be in a task")
    ada.freeze()
    os.kill(ben.pid, signal.SIGSTOP)  # not by the lab
    lab.wait(lambda: ben.state == "frozen", "it to stop")
    assert {name: record.status for name, record in lab.ledger.worker_records().items()} == {
        "Ada": "frozen",
        "Ben": "holding",
    }
    ada.thaw()
    ben.thaw()
    chart = charts.timeline(lab.finish())
    assert chart.sentence.count("frozen") == 1 and "Ada was frozen from" in chart.sentence
    assert ["frozen" in text.get_text() for text in chart.axes[0].texts].count(True) == 1


def test_clients_that_the_lab_disconnects_are_not_recorded_as_crashed(lab):
    queue = lab.queue("cleared")
    program = (
        "import os, pika; c = pika.BlockingConnection(pika.URLParameters(os.environ['AMQP_URL'])).channel()\n"
        f"for m, _, b in c.consume({queue!r}): c.basic_ack(m.delivery_tag)"
    )
    with lab.tap():
        (ada,) = lab.program([sys.executable, "-c", program], names=["Ada"], consumers=queue)
        run = lab.run(tasks.equal(3), queue)
    assert ada.state in ("ended", "killed")
    (row,) = run.workers
    ends = [event.kind for event in run.ledger.events({Kind.CRASHED, Kind.STOPPED, Kind.DISCONNECTED})]
    assert ends == [Kind.STOPPED]
    assert "unexpectedly" not in charts.timeline(run).sentence


def test_a_consumer_keeps_its_name_after_it_has_disconnected(lab):
    """The broker's statistics may still list it, and it would otherwise look like one more worker."""
    queue = lab.queue("tasks")
    with lab.tap() as parameters:
        (tap,) = lab.taps
        parameters.client_properties = {"connection_name": "Ada"}
        with pika.BlockingConnection(parameters) as connection:
            generated = connection.channel().basic_consume(queue, print)
            chosen = connection.channel().basic_consume(queue, print, consumer_tag="anyone may use this")
            until(lambda: tap.worker([chosen]) == "Ada", "the tap to see both consumers")
        until(lambda: not tap.open, "the connection to close")
        assert tap.worker([generated]) == "Ada"
        assert tap.worker([chosen]) is None


def test_messages_without_ids_are_lost_only_from_the_queue_that_lost_them(lab):
    queues = [lab.queue("kept"), lab.queue("purged")]
    with lab.tap() as parameters, pika.BlockingConnection(parameters) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for queue in queues:
            for number in range(3):
                channel.basic_publish("", queue, f"{queue} {number}")
        until(lambda: lab.ledger.counts().published == 6, "the tap to record all six")
        with lab.channel() as unobserved:
            assert unobserved.queue_purge("purged").method.message_count == 3
        run = lab.finish()
    waiting = run.ledger.task_ids(Outcome.WAITING)
    assert [run.ledger.routing.queue_of[task_id] for task_id in waiting] == ["kept"] * 3


def test_a_restart_loses_the_transient_message_and_not_the_oldest_one(lab):
    if not lab.broker.can_restart:
        pytest.skip("The lab can't restart this broker.")
    queue = lab.queue("mixed", type="classic")
    with lab.tap() as parameters:
        with pika.BlockingConnection(parameters) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for mode in (pika.DeliveryMode.Persistent, pika.DeliveryMode.Transient):
                channel.basic_publish("", queue, mode.name, pika.BasicProperties(delivery_mode=mode))
        lab.restart_broker()
        until(lambda: lab.ledger.counts().unknown == 1, "the tap to notice that one is missing")
        run = lab.finish()
    assert list(run.ledger.outcomes().values()) == [Outcome.WAITING, Outcome.LOST]
