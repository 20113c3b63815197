"""The timeline of pika clients at a real tap: tasks acknowledged, held, handed over, requeued and redelivered."""

import subprocess
import sys

import pika.exceptions
import pytest
from support.waiting import until

from labkit import charts
from labkit.charts.drawing.chart_input import chart_inputs
from labkit.charts.timelines import timeline_text
from labkit.ledger import Outcome

COST = 0.1  # seconds of a task
# A worker that never acknowledges, to be killed in its task.
STUCK = """
import sys, time, pika
channel = pika.BlockingConnection(pika.URLParameters(sys.argv[1])).channel()
channel.basic_qos(prefetch_count=1)
channel.basic_consume(sys.argv[2], lambda *_: time.sleep(600))
channel.start_consuming()
"""


@pytest.fixture
def client(connect):
    """A function that opens a connection with this name through the tap, and returns a channel."""
    return lambda name: connect(name).channel()


def publish(channel, queue, count):
    channel.queue_declare(queue)
    for number in range(count):
        channel.basic_publish("", queue, f"task {number}".encode())


def consume(channel, queue, count, **options):
    """Do ``count`` tasks, one after the other."""
    for done, (method, _, _) in enumerate(channel.consume(queue, inactivity_timeout=30, **options), 1):
        assert method is not None, "no message was delivered"
        channel.connection.sleep(COST)
        if not options.get("auto_ack"):
            channel.basic_ack(method.delivery_tag)
        if done == count:
            return


def bars(ledger, worker):
    return [span for span in ledger.spans() if span.worker == worker]


def test_tasks_are_shown_as_acknowledged_held_or_handed_over(tap, client, new_queue):
    one, five, over = queues = new_queue(), new_queue(), new_queue()
    sender, fair, greedy, automatic = map(client, ("sender", "fair", "greedy", "automatic"))
    for queue in queues:
        publish(sender, queue, 5)
    fair.basic_qos(prefetch_count=1)
    consume(fair, one, 5)
    greedy.basic_qos(prefetch_count=5)
    consume(greedy, five, 4)
    greedy.connection.process_data_events(0)  # the last acknowledgement is sent
    consume(automatic, over, 1, auto_ack=True)
    ledger = tap.ledger
    until(lambda: ledger.counts().done == 9 and ledger.counts().handed_over == 5, "the tap has recorded all")

    work = bars(ledger, "fair")
    assert [span.how for span in work] == ["acknowledged"] * 5
    assert all(span.ended - span.started >= COST * 0.9 for span in work)
    assert all(before.ended <= after.started for before, after in zip(work, work[1:], strict=False))
    held = bars(ledger, "greedy")
    assert [span.how for span in held] == ["held"] * 5 and sorted(span.lane for span in held) == [
        0,
        1,
        2,
        3,
        4,
    ]
    assert [span.how for span in bars(ledger, "automatic")] == ["handed over"] * 5
    assert ledger.counts().adds_up, ledger.counts().problems
    assert ledger.counts().total == 15

    chart = charts.timeline(ledger)
    written = {text.get_text() for text in chart.legends[0].get_texts()}
    assert {"acknowledged", "held", "delivered with auto-ack"} <= written
    assert "greedy held up to 5 tasks at a time. The lab can't tell" in chart.sentence
    assert "automatic received 5 tasks with auto-ack" in chart.sentence
    for word in ("lost", "crash", "busy", "processed"):
        assert word not in f"{chart.title} {chart.sentence}"


def test_the_timeline_distinguishes_a_killed_program_from_a_swallowed_acknowledgement(tap, client, queue):
    sender, ledger = client("sender"), tap.ledger
    publish(sender, queue, 1)
    program = subprocess.Popen([sys.executable, "-c", STUCK, str(tap.parameters), queue])
    try:
        until(lambda: ledger.counts().in_flight == 1, "the program has the task")
        (name,) = ledger.workers
        until(
            lambda: ledger.now() - bars(ledger, name)[0].delivered > COST, "it has had the task for a while"
        )
    finally:
        program.kill()
        program.wait()
    until(lambda: ledger.worker_records()[name].status == "gone", "its connection is gone")
    assert [span.how for span in bars(ledger, name)] == ["unanswered"]

    unlucky = client("unlucky")
    unlucky.basic_qos(prefetch_count=1)
    tap.swallow_ack("unlucky")
    with pytest.raises(pika.exceptions.AMQPError):
        consume(unlucky, queue, 2)
    until(lambda: ledger.worker_records()["unlucky"].status == "disconnected", "the connection is cut")
    second = client("second")
    second.basic_qos(prefetch_count=1)
    consume(second, queue, 1)
    second.connection.process_data_events(0)
    until(lambda: ledger.counts().done == 1, "the task is acknowledged")
    tap.close()

    assert [(span.how, span.redelivered) for span in bars(ledger, "unlucky")] == [("unanswered", True)]
    assert [(span.how, span.redelivered) for span in bars(ledger, "second")] == [("acknowledged", True)]
    assert list(ledger.outcomes().values()) == [Outcome.DONE] and not ledger.done_twice()
    history_of_run = chart_inputs(ledger)[0].history
    assert [worker_name for worker_name, _ in history_of_run.crashes] == [name], (
        "neither the tap's fault nor the end of the tap is a crash"
    )
    sentence = timeline_text.sentence(history_of_run)
    assert f"{name} disconnected unexpectedly at" in sentence
    assert "lab dropped an ack" in sentence
    assert (
        "Task 0 was redelivered, and the lab can't tell whether the work had already been done." in sentence
    )
    assert "crash" not in sentence
    title = timeline_text.title(history_of_run)
    assert title.startswith(f"After {name} disconnected unexpectedly, and the lab dropped an ack")
    assert title.endswith("task 0 was redelivered and may have been handled twice")
