"""Lesson 00's checks refuse typical mistakes."""

from functools import partial
from pathlib import Path

import nbformat
import pytest
from support.notebooks.exercise_answers import accepted, refused, variant
from support.waiting import PATIENCE

from labkit.exercises import Mark, lesson_00

NOTEBOOK = Path(__file__).parents[3] / "notebooks" / "00_start_here.ipynb"
ACK, PUBLISH = "channel.basic_ack(method.delivery_tag)", 'basic_publish("", queue, task)'
GET = "method, properties, body = channel.basic_get(queue, auto_ack=True)"


# ---------------------------------------------------------------- work

work = partial(variant, lesson_00.work)


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (work({ACK: "pass"}), "3 of 3 went back to the queue"),
        (work({ACK: "pass", 'print("sent", body)': f'{ACK}; print("sent", body)'}), "before printing it"),
        (work({"method.delivery_tag": ""}), "which message you mean"),
        (work({ACK: f"{ACK}; {ACK}"}), "acknowledged twice"),
        (work({ACK: "channel.basic_reject(method.delivery_tag, requeue=False)"}), "then rejected them"),
        (work({'"sent", body': '"sent", method'}), "didn't print it"),
        (work({'print("sent", body)': ""}), "didn't print it"),
        (
            work({"channel, method, properties, ": "", ACK: ""}),
            "calls work(channel, method, properties, body)",
        ),
    ],
)
def test_a_wrong_worker_function_is_refused_by_what_rabbitmq_received(wrong, said, broker):
    refused(lesson_00.work, wrong, said)


def test_the_whole_method_is_no_number(broker):
    whole = work({"method.delivery_tag": "method"})
    refused(lesson_00.work, whole, "the whole method object")


def test_a_function_with_other_names_that_decodes_the_body_is_accepted(broker):
    def other_names(channel, delivery, about, text):
        print(text.decode())
        channel.basic_ack(delivery_tag=delivery.delivery_tag)

    accepted(lesson_00.work, other_names)


# ---------------------------------------------------------------- send


def sent_by(publish):
    """Return the solution with another call of basic_publish."""
    return variant(lesson_00.send, {"channel." + PUBLISH: publish})


@pytest.mark.parametrize(
    ("publish", "said"),
    [
        ('channel.basic_publish("tasks", queue, task)', "404 NOT_FOUND"),
        ('channel.basic_publish(queue, "", task)', "404 NOT_FOUND"),
        ('channel.basic_publish("", "queue", task)', "The queue is empty"),
        ('channel.basic_publish("", queue, "task")', "published b'task' instead"),
        (f"channel.{PUBLISH}; channel.{PUBLISH}", "2 messages"),
        (f"channel.{PUBLISH}; channel.connection.close()", "closed"),
    ],
)
def test_a_task_that_is_sent_wrongly_is_refused(publish, said, broker):
    refused(lesson_00.send, sent_by(publish), said)


def test_the_program_with_its_three_mistakes_is_refused(broker):
    (code,) = (cell.source for cell in nbformat.read(NOTEBOOK, as_version=4).cells if cell.id == "send")
    names = {"lesson_00": lesson_00}
    exec(code, names)
    assert lesson_00.send.check(names["send"]).mark is Mark.WRONG


def test_a_task_that_arrives_is_accepted(broker):
    publish = 'channel.basic_publish(exchange="", routing_key=queue, body=task, properties=None)'
    accepted(lesson_00.send, sent_by(publish))


# ---------------------------------------------------------------- there and back


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"channel." + PUBLISH: "return task"}, "through RabbitMQ"),
        ({"body.decode()": "body"}, "Decode them"),
        ({GET: "return task"}, "left in the queue"),
        ({"return ": ""}, "returned nothing"),
        ({"body.decode()": "str(body)"}, "but your function returned"),
        ({PUBLISH: 'basic_publish("", "task", task)'}, "AttributeError"),
    ],
)
def test_a_wrong_there_and_back_is_refused(changes, said, broker):
    refused(lesson_00.there_and_back, variant(lesson_00.there_and_back, changes), said)


def as_a_consumer(channel, queue, task):
    channel.basic_publish("", queue, task)
    method, _, received = next(channel.consume(queue, inactivity_timeout=PATIENCE))
    channel.basic_ack(method.delivery_tag)
    channel.cancel()
    return received.decode()


def test_there_and_back_in_another_way_is_accepted(broker):
    accepted(lesson_00.there_and_back, as_a_consumer)
