"""Advice uses the terms of the program's framework or client library, and leaves out what is already set."""

import itertools
import json
import re
from pathlib import Path

import pika
import pytest

from labkit.tap import amqp_events
from labkit.tap.trial import WireLog
from labkit.tools.judge.judged_program import frameworks
from labkit.tools.judge.running import advice
from labkit.tools.judge.running.advice import advice_text, library_of

pytestmark = pytest.mark.quick

TEXTS = json.loads(Path(advice.__file__).with_name("advice.json").read_text(encoding="utf-8"))
TOPICS = list(TEXTS["clients"])
FRAMEWORKS = list(TEXTS["frameworks"])
# What advice must not ask for when a fact holds.
ALREADY_SET = {
    "prefetch_one": r"prefetch_count=1|prefetchCount: 1|qos=1|queue_prefetch|prefetch count of 1",
    "multiplier_one": r"worker_prefetch_multiplier",
    "concurrency_one": r"--concurrency 1",
    "reject_on_worker_lost": r"task_reject_on_worker_lost",
    "acks_late_overridden": r"task_acks_late = True",
    "time_limit": r"task_time_limit|time_limit=|timeout=…",
    "quorum": r"(?i)quorum",
    "delivery_limit": r"x-delivery-limit",
    "dead_letters": r"dead-letter.exchange",
    "channel_retry": r"broker_channel_error_retry",
}


def wire_with(*events):
    wire = WireLog()
    for event in events:
        wire.record(1, event)
    return wire


def delivery(body, headers=None):
    message = amqp_events.Message(None, b"", json.dumps(body).encode(), None, headers=headers)
    return amqp_events.Delivered(1, 1, "tag", "jobs", False, False, message)


@pytest.mark.parametrize("framework", ["", *FRAMEWORKS])
def test_there_is_always_advice_and_it_never_names_what_is_already_set(framework):
    for topic, count in itertools.product(TOPICS, range(4)):
        for facts in itertools.combinations(ALREADY_SET, count):
            text = advice_text(topic, framework, "pika", {"settings", *facts})
            assert text.endswith("."), (topic, facts)
            for fact in facts:
                # The judge only brings up this topic for a queue without a dead-letter exchange.
                if (topic, fact) != ("dead_letter", "dead_letters"):
                    assert not re.search(ALREADY_SET[fact], text), (topic, facts, text)


@pytest.mark.parametrize(
    ("facts", "is_suspected"),
    [
        ({"reject_on_worker_lost", "time_limit"}, True),
        ({"reject_on_worker_lost"}, False),
        ({"time_limit"}, False),
    ],
)
def test_a_time_limit_is_suspected_if_celery_should_have_requeued_a_dead_childs_task(facts, is_suspected):
    assert ("time limit" in advice_text("child", "celery", facts=facts)) is is_suspected


@pytest.mark.parametrize("framework", FRAMEWORKS)
@pytest.mark.parametrize("library", ["pika", "aio-pika", "kombu", "node"])
def test_a_framework_is_never_told_to_call_its_client_library(framework, library):
    for topic in TOPICS:
        text = advice_text(topic, framework, library)
        assert not re.search(r"set_qos|basic_|noAck: true|channel\.(ack|prefetch)|ConsumerMixin", text), text


@pytest.mark.parametrize(
    ("product", "platform", "ack"),
    [
        ("Pika Python Client Library", "Python 3.11.7", "channel.basic_ack(method.delivery_tag)"),
        ("aiormq", "CPython 3.11.7", "await message.ack()"),
        ("py-amqp", "", "message.ack()"),
        ("amqplib", "Node.JS v20.1.0", "channel.ack(message)"),
        ("RabbitMQ", "Java", "channel.basicAck(envelope.getDeliveryTag(), false)"),
        ("AMQP 0.9.1 Client", "golang", "delivery.Ack(false)"),
        ("Bunny", "ruby 3.3.0", "channel.ack(delivery_info.delivery_tag)"),
        ("RabbitMQ", ".NET", "await channel.BasicAckAsync(ea.DeliveryTag, false)"),
        ("AMQPLib", "PHP", "$message->ack()"),
        ("something new", "", "basic.ack"),
    ],
)
def test_a_plain_client_is_told_the_calls_of_its_library(product, platform, ack):
    library = library_of(wire_with(amqp_events.LoggedIn("Ada", product, None, platform)))
    assert ack in advice_text("ack", library=library)


@pytest.mark.parametrize(
    ("event", "output", "framework"),
    [
        (amqp_events.Subscribed(1, "tag", "celery@host.celery.pidbox", True, 0), "", "celery"),
        (delivery([[], {}, {}], {"task": "shop.send", "id": "1"}), "", "celery"),
        (amqp_events.Subscribed(1, "tag", "default.DQ", False, 0), "", "dramatiq"),
        (delivery({"pattern": "resize", "data": 7}), "", "nestjs"),
        (delivery({"job_id": "1"}), "\x1b[32m[Nest] 7 - LOG [NestFactory] Starting", "nestjs"),
        (delivery({"task_id": "1", "task_name": "resize", "labels": {}}), "", "taskiq"),
        (delivery({"photo": 7}), "INFO - FastStream app starting...", "faststream"),
        (delivery({"data": 7}), "Waiting for messages", ""),
    ],
)
def test_a_framework_is_recognized_by_its_traffic_or_its_output(event, output, framework):
    assert frameworks.recognize(wire_with(event), output) == framework


def test_a_retry_is_told_from_a_result_with_the_same_id():
    properties = pika.BasicProperties(headers={"task": "shop.send", "id": "7"})
    retry = amqp_events.Published(1, 0, "", "emails", delivery([[], {}, {}], properties.headers).message)
    result = amqp_events.Published(
        1, 0, "", "replies", delivery({"task_id": "7", "status": "SUCCESS"}).message
    )
    assert frameworks.retry_destination(retry, b"", properties) == "emails"
    assert frameworks.retry_destination(result, b"", properties) == ""
