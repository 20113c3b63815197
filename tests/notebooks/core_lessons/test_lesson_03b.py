"""The exercise of lesson 03b refuses a worker that gives the wrong answer; the consumer timeout can be shortened."""

import ast
import contextlib

import pytest
from pika.exceptions import ChannelClosedByBroker
from support.notebooks.exercise_answers import accepted, refused, variant, written
from support.notebooks.lessons import FOLDER
from support.waiting import until

from labkit import brokers
from labkit.brokers import faults
from labkit.exercises import lesson_03b

ACK, NACK = "channel.basic_ack(method.delivery_tag)", "channel.basic_nack(method.delivery_tag)"
REJECT = "channel.basic_reject(method.delivery_tag, requeue=False)"
REQUEUE = "channel.basic_reject(method.delivery_tag, requeue=True)"
FOR_TIMEOUT = f"TimeoutError:\n            {REQUEUE}"
FOR_VALUE = f"ValueError:\n            {REJECT}"


def answers(timeout=NACK, value=REJECT, **more):
    """Return the solution with these answers to the two errors."""
    changes = {
        FOR_TIMEOUT: FOR_TIMEOUT.replace(REQUEUE, timeout),
        FOR_VALUE: FOR_VALUE.replace(REJECT, value),
    }
    return variant(lesson_03b.answer, changes | more)


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (answers(value=NACK), "stuck in a loop"),
        (answers(timeout=REJECT), "gave up on it"),
        (answers(timeout=REJECT, value=NACK), "stuck in a loop"),
        (answers(timeout=ACK, value=ACK), "gave up on it"),
        (answers(value="pass"), "never been acknowledged"),
        (answers(value=ACK), "as if it had been sent"),
        (answers(timeout="pass"), "gave up on it"),
        (answers(**{"except TimeoutError": "except KeyError"}), "TimeoutError"),
        (answers(value=f"{REJECT}\n        finally:\n            {ACK}"), "406"),
    ],
)
def test_a_worker_that_gives_a_wrong_answer_is_refused(wrong, said, broker):
    refused(lesson_03b.answer, wrong, said)


def test_a_worker_with_prefetch_1_and_nack_for_both_errors_is_accepted(broker):
    qos = {"channel.basic_consume": "channel.basic_qos(prefetch_count=1); channel.basic_consume"}
    accepted(lesson_03b.answer, answers(value=f"{NACK[:-1]}, requeue=False)", **qos))


def test_the_worker_that_the_lesson_hands_out_passes_its_exercise(broker):
    (program,) = written(FOLDER / "03b_nack_reject_and_requeue.ipynb", "worker.py")
    (work,) = (node for node in ast.parse(program).body if getattr(node, "name", "") == "work")

    def worker(channel, queue, send_email):
        names = {"send_email": send_email}
        exec(ast.unparse(work), names)
        channel.basic_consume(queue, names["work"])

    accepted(lesson_03b.answer, worker)


def test_the_consumer_timeout_is_short_only_during_the_block(lab):
    """When it is over, RabbitMQ closes the channel; from 4.3 on it cancels the consumer."""
    queue = lab.queue("hangs", type="quorum", arguments={"x-consumer-timeout": 1000})
    with lab.channel() as channel:
        channel.basic_publish("", queue, b"task")
    with lesson_03b.short_ack_timeout(lab, seconds=1) as can, lab.channel() as channel:
        if not can:
            pytest.skip("This broker's settings are not the lab's own.")
        channel.basic_consume(queue, lambda *_: None)

        def has_ended():
            with contextlib.suppress(ChannelClosedByBroker):
                channel.connection.process_data_events(0.1)
            return not (channel.is_open and channel.consumer_tags)

        until(has_ended, "the broker to end the subscription")
        assert channel.is_open == (lab.version >= (4, 3))
    until(lambda: lab.depth(queue)[0] == 1, "the message to be requeued")
    if lab.version < (4, 3):
        assert str(faults.USUAL["consumer_timeout"]) in brokers.find().ctl(
            "eval", "application:get_env(rabbit, consumer_timeout)."
        )
