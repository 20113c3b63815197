"""The harness tries a function on the kind of connection that it needs, and lets it work in its main thread."""

import time
from contextlib import suppress
from queue import Empty, SimpleQueue

import pika
import pytest
from support.notebooks.exercise_answers import accepted, refused, variant

from labkit.exercises import Mark, Wrong, call_function, lesson_03, lesson_03b
from labkit.exercises.shared.channels import is_for_blocking
from labkit.exercises.shared.harness import FunctionTrial
from labkit.exercises.shared.worker_trial import try_worker
from labkit.tap import amqp_events
from labkit.tap.trial import WireLog

# ---------------------------------------------------------------- which kind of connection


def fetching(channel):
    return next(channel.consume("tasks"))


@pytest.mark.parametrize(
    ("function", "blocking"),
    [
        (variant(lesson_03.keep, {"do(body)": "time.sleep(0)"}), False),  # not a connection's own sleep()
        (lambda connect: connect().channel().confirm_delivery(print), False),
        (lambda connection: connection.channel(), False),  # a variable, not the attribute channel.connection
        (print, False),
        (call_function, False),
        (fetching, True),
        (lambda channel: fetching(channel), True),
        (lambda connect: connect().channel().confirm_delivery(), True),
        (lambda channel: channel.connection.channel(), True),
        (lambda connect: connect().sleep(1), True),
        (lambda nodes: pika.BlockingConnection(nodes), True),
    ],
)
def test_only_a_function_with_blocking_calls_gets_a_blocking_connection(function, blocking):
    assert is_for_blocking(function) == blocking


# ---------------------------------------------------------------- work in the main thread


def in_main_thread(answer):
    """Return this worker with a callback that only queues messages: its main thread does the work."""

    def worker(channel, *arguments):
        inbox, subscribe = SimpleQueue(), channel.basic_consume
        channel.basic_qos(prefetch_count=1)
        channel.basic_consume = lambda queue, work: subscribe(
            queue, lambda *message: inbox.put((work, message))
        )
        answer(channel, *arguments)
        while channel.is_open:
            with suppress(Empty):
                work, message = inbox.get(timeout=0.2)
                work(*message)

    return worker


@pytest.mark.parametrize(
    "exercise",
    [lesson_03.keep, lesson_03.once, lesson_03b.answer],
    ids=lambda each: each.title,
)
def test_a_worker_may_work_in_its_main_thread(exercise, broker):
    result = exercise.check(in_main_thread(variant(exercise, {})))
    assert result.mark is Mark.RIGHT, result.message


ACK = "channel.basic_ack(method.delivery_tag)"


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"do(body)": f"{ACK}; do(body)", f"\n        {ACK}\n": "\n"}, "acknowledged too early"),
        ({ACK: ""}, "never been acknowledged"),
        ({"do(body)": "od(body)"}, "NameError"),
    ],
)
def test_a_wrong_worker_is_refused_in_its_main_thread_too(changes, message, broker):
    result = lesson_03.keep.check(in_main_thread(variant(lesson_03.keep, changes)))
    assert result.mark is Mark.WRONG
    assert message in result.message


# ---------------------------------------------------------------- mistaken arguments

CONSUME = "channel.basic_consume(queue, work)"
SWALLOWED = "try: channel.basic_ack()\n        except Exception: channel.basic_ack(method.delivery_tag)"


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({CONSUME: f"channel.basic_qos(1); {CONSUME}"}, "basic_qos(prefetch_count=1)"),
        ({CONSUME: f"channel.queue_declare(queue, True); {CONSUME}"}, "is passive"),
        ({ACK: "channel.basic_ack()"}, "which message you mean"),
        ({ACK: SWALLOWED}, "which message you mean"),
        ({ACK: "channel.basic_ack(method)"}, "the whole method object"),
        ({ACK: "channel.basic_reject(body)"}, "basic_reject expects a number"),
        ({ACK: "channel.basic_ack(tag=1)"}, "unexpected keyword argument 'tag'"),
    ],
)
def test_a_mistaken_argument_is_explained(changes, message, broker):
    refused(lesson_03.keep, variant(lesson_03.keep, changes), message)


def test_unusual_arguments_that_work_are_accepted(broker):
    changes = {CONSUME: f"channel.basic_qos(0, 1); {CONSUME}", ACK: "channel.basic_ack(multiple=True)"}
    accepted(lesson_03.keep, variant(lesson_03.keep, changes))


# ---------------------------------------------------------------- the harness itself


def test_after_a_crash_only_the_acknowledgements_sent_before_it_count(broker):
    done = []

    def hasty(channel, queue, work):
        channel.basic_consume(queue, lambda ch, method, properties, body: work(ch, method, body))

    with FunctionTrial(hasty) as trial:
        queue = trial.queue()
        trial.publish(queue, [b"1", b"2", b"3"])

        def work(channel, method, body):
            channel.basic_ack(method.delivery_tag)
            done.append(body)
            if body == b"2":
                trial.crash()

        trial.consume(trial.channel(), queue, work, until=lambda: False)
        assert trial.wire.answered_for_good() == 2
        trial.end_program()
        assert trial.wait_until(lambda: trial.ready_count(queue) == 1, 5)
        assert trial.fetch(queue) == [b"3"]
    assert done == [b"1", b"2"]


def test_the_wire_log_has_rabbitmqs_reason_for_a_refusal(broker):
    with FunctionTrial(lambda channel: channel.queue_declare("no such queue", passive=True)) as trial:
        with pytest.raises(Exception, match="404"):
            trial.call(trial.channel())
        assert trial.wire.refusal().startswith("404 NOT_FOUND")
        assert not trial.wire.all(amqp_events.Delivered)


def test_a_refusal_that_the_tap_records_late_still_counts(broker, monkeypatch):
    record = WireLog.record

    def record_late(wire, connection, event):
        if isinstance(event, amqp_events.ChannelClosed):
            time.sleep(0.05)
        record(wire, connection, event)

    monkeypatch.setattr(WireLog, "record", record_late)
    publish = lambda channel: channel.basic_publish("no such exchange", "", b"")  # noqa: E731
    with FunctionTrial(publish) as trial, pytest.raises(Wrong, match="404 NOT_FOUND"):
        trial.call(trial.channel())


def test_a_trial_waits_for_messages_that_are_on_their_way(broker, monkeypatch):
    """On its way a message is neither ready nor delivered, which looks as if all had been done."""
    record, stalled = WireLog.record, []

    def stall(wire, connection, event):
        if isinstance(event, amqp_events.Delivered) and not wire.all(amqp_events.Delivered):
            stalled.append(time.sleep(0.4))
        record(wire, connection, event)

    monkeypatch.setattr(WireLog, "record", stall)
    trial = try_worker(variant(lesson_03.keep, {}), [b"task"] * 6)
    assert stalled and trial.done.total() == 6
