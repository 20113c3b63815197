"""The exercises of lesson 04. All answers that need a restart of the broker share one."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

import nbformat
import pika
import pytest
from pika.exceptions import AMQPConnectionError, AMQPError
from support.notebooks.exercise_answers import accepted, refused, variant

from labkit.exercises import Mark, lesson_04
from labkit.lab import Lab
from labkit.setup import bootstrap

BARRIER_TIMEOUT = 180  # seconds; a restart on a busy machine, and the time until all answers wait for it

# ---------------------------------------------------------------- promised


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (["a", "b", "d"], "on its way"),  # persistent is enough
        (["b", "c", "d"], "loses transient messages"),  # a confirm is enough
        (["b", "d", "e"], "publish it again"),
        (["b", "d", "f"], "not durable"),
        (["b"], "one more"),  # a quorum queue forgets transient messages
        (["d"], "one more"),
        (["a", "b", "c", "d", "e", "f"], "Case a isn't guaranteed"),
        (["x"], "letters"),
    ],
)
def test_a_wrong_list_of_promises_is_refused_with_the_reason(wrong, said):
    result = lesson_04.promised.check(wrong)
    assert result.mark is Mark.WRONG
    assert said in result.message


@pytest.mark.parametrize("right", [["d", "b"], {"b", "d"}, ("B", "D"), "bd"])
def test_the_promises_may_be_given_in_another_form(right):
    assert lesson_04.promised.check(right).mark is Mark.RIGHT


# ---------------------------------------------------------------- keep

PERSISTENT = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent)
keep, serve, deliver = (
    partial(variant, each) for each in (lesson_04.keep, lesson_04.serve, lesson_04.deliver)
)
TRANSIENT = {", persistent)": ")"}
DECLARE = "channel.queue_declare(queue, durable=True)"
# Some brokers have another default type.
CLASSIC = {"durable=True": 'durable=True, arguments={"x-queue-type": "classic"}'}
QUORUM = {"durable=True": 'durable=True, arguments={"x-queue-type": "quorum"}'}
PASSIVE = "channel.queue_declare(queue, True)"
CONSUME = "channel.basic_consume(queue, work)"


def keep_with(arguments):
    return keep({"durable=True": f"durable=True, arguments={arguments}"})


# ---------------------------------------------------------------- serve


def serve_once(connect, queue, work):
    connection = connect()
    channel = connection.channel()
    channel.basic_qos(prefetch_count=1)
    for method, _, body in channel.consume(queue):
        if body != b"end":
            work(body)
        channel.basic_ack(method.delivery_tag)
        if body == b"end":
            connection.close()
            return


def reconnecting_once(connect, queue, work):
    try:
        serve_once(connect, queue, work)
    except AMQPError:
        serve_once(connect, queue, work)


def with_callbacks(connect, queue, work):
    def on_message(channel, method, properties, body):
        if body != b"end":
            work(body)
        channel.basic_ack(method.delivery_tag)
        if body == b"end":
            channel.stop_consuming()
            over.append(True)

    over = []
    while not over:
        try:
            with connect() as connection:
                channel = connection.channel()
                channel.basic_qos(prefetch_count=1)
                channel.basic_consume(queue, on_message)
                channel.start_consuming()
        except AMQPConnectionError:
            time.sleep(0.2)  # as a learner's worker does, before it connects again


def as_mortal_was_given(connect, queue, work):
    notebook = nbformat.read(bootstrap.ROOT / "notebooks/04_durability.ipynb", as_version=4)
    (cell,) = (cell.source for cell in notebook.cells if "def mortal" in cell.source)
    exec(cell, names := {"time": time})
    names["mortal"](connect, queue, work)


# ---------------------------------------------------------------- deliver


def open_for(connect):
    channel = connect().channel()
    channel.confirm_delivery()
    return channel


def confirmed_one_by_one(connect, queue, orders, properties=PERSISTENT):
    left = list(orders)
    while left:
        with suppress(AMQPConnectionError):
            channel = open_for(connect)
            while left:
                channel.basic_publish("", queue, left[0], properties)
                left.pop(0)


def a_connection_each(connect, queue, orders):
    for order in orders:
        while True:
            try:
                channel = open_for(connect)
                channel.basic_publish("", queue, order, PERSISTENT)
                channel.connection.close()
                break
            except AMQPError:
                continue


def as_hasty_as_it_was_given(connect, queue, orders):
    channel = connect().channel()
    for order in orders:
        channel.basic_publish("", queue, order)


CONFIRM, GET = "channel.confirm_delivery(answers.put)", "answers.get(timeout=1)"
ASSUMED_ACK = "pika.frame.Method(1, pika.spec.Basic.Ack())"


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (as_hasty_as_it_was_given, "Without confirms"),
        (deliver({GET: ASSUMED_ACK}), "Missing: order"),
        (deliver({"try:": "try:\n            left = list(orders)"}), "in the queue twice"),
        (deliver({CONFIRM: "", GET: ASSUMED_ACK}), "Without confirms"),
        (deliver({", persistent)": ")"}), "discard"),
    ],
)
def test_a_producer_that_loses_or_repeats_orders_is_refused(broker, wrong, said):
    refused(lesson_04.deliver, wrong, said)


@pytest.mark.parametrize("right", [confirmed_one_by_one, a_connection_each])
def test_a_producer_that_republishes_unconfirmed_orders_is_accepted(broker, right):
    accepted(lesson_04.deliver, right, "Order 12 is in the queue twice")


def test_connections_that_a_producer_left_open_are_closed(broker):
    opened = []

    def keeps_them(connect, queue, orders):
        confirmed_one_by_one(lambda: opened.append(connect()) or opened[-1], queue, orders)

    assert lesson_04.deliver.check(keeps_them).mark is Mark.RIGHT
    assert [one.is_open for one in opened] == [False] * 3


# ---------------------------------------------------------------- with a restart

ACK = "channel.basic_ack(method.delivery_tag)"
NOT_DURABLE = keep({"durable=True": 'arguments={"x-queue-type": "classic"}'})
ANSWERS = {  # by name: exercise, answer, whether it is right, part of the message
    "quorum queue": (lesson_04.keep, keep(QUORUM | TRANSIENT), True, "All 20"),
    "without reconnecting": (lesson_04.serve, serve_once, False, "raised"),
    "reconnecting once": (lesson_04.serve, reconnecting_once, False, "raised"),
    "never acknowledging": (lesson_04.serve, serve({ACK: ""}), False, "acknowledged?"),
    "mortal, as it was given": (
        lesson_04.serve,
        as_mortal_was_given,
        False,
        "returned when RabbitMQ went down",
    ),
    "with callbacks": (lesson_04.serve, with_callbacks, True, "order 4 was processed twice"),
}


@pytest.fixture(scope="module")
def results(broker):
    """The results of all answers that need a restart: their checks wait for each other, and share one."""
    together = threading.Barrier(len(ANSWERS), action=lambda: broker.restart(on_progress=lambda text: None))
    with pytest.MonkeyPatch.context() as patch, ThreadPoolExecutor(len(ANSWERS)) as pool:
        patch.setattr(Lab, "restart_broker", lambda lab: together.wait(BARRIER_TIMEOUT))
        checks = {name: pool.submit(row[0].check, row[1]) for name, row in ANSWERS.items()}
        yield {name: check.result() for name, check in checks.items()}


@pytest.mark.parametrize("name", ANSWERS)
def test_an_answer_is_judged_by_its_effect_after_a_real_restart(results, name):
    _, _, right, said = ANSWERS[name]
    assert results[name].mark is (Mark.RIGHT if right else Mark.WRONG), results[name].message
    assert said in results[name].message


@pytest.fixture
def no_restart(monkeypatch):
    def refuse(lab):
        raise AssertionError("this answer is to be refused before the broker is restarted")

    monkeypatch.setattr(Lab, "restart_broker", refuse)


def test_the_verdict_is_the_same_on_a_broker_that_the_lab_cannot_restart(broker, no_restart, monkeypatch):
    monkeypatch.setattr(type(broker), "can_restart", False)
    exercise, answer, _, said = ANSWERS["quorum queue"]
    result = exercise.check(answer)
    assert result.mark is Mark.RIGHT, result.message
    assert said in result.message


@pytest.mark.parametrize("right", [keep({"durable=True": "False, True"}), keep_with({"x-max-priority": 5})])
def test_other_declarations_that_keep_the_orders_are_accepted(broker, no_restart, monkeypatch, right):
    monkeypatch.setattr(type(broker), "can_restart", False)
    accepted(lesson_04.keep, right, "All 20")


def test_the_emails_that_were_sent_twice_are_read_from_the_workers_output():
    output = (
        "Waiting for tasks.\nstarted b'task 1 .'\nsent b'task 1 .'\nreconnecting after AMQPConnectionError: x\n"
        "sent b'task 2 .'\nWaiting for tasks.\nredelivered b'task 2 .'\nsent b'task 2 .'\n"
    )
    assert lesson_04.times_sent(output) == {"b'task 1 .'": 1, "b'task 2 .'": 2}
    assert lesson_04.condensed(output).splitlines() == [
        "connected",
        "sent: 1 2",
        "connected",
        "sent: 2",
        "Errors while reconnecting: AMQPConnectionError (once)",
    ]


@pytest.mark.parametrize(
    ("exercise", "wrong", "said"),
    [
        (lesson_04.keep, NOT_DURABLE, "not durable"),
        (lesson_04.keep, keep(CLASSIC | TRANSIENT), "None of the 20"),
        (
            lesson_04.keep,
            keep(CLASSIC | {", persistent)": ", persistent if order in orders[:10] else None)"}),
            "10 of the 20",
        ),
        (lesson_04.keep, keep(QUORUM | {"queue, order,": "queue, orders[0],"}), "1 of the 20"),
        (lesson_04.keep, keep({"in orders": "in []"}), "0 messages"),
        (lesson_04.keep, keep({"in orders": "in orders * 2"}), "40 messages"),
        (lesson_04.keep, keep({"durable=True": "durable=True, exclusive=True"}), "exclusive=True"),
        (lesson_04.keep, keep({"durable=True": "durable=True, auto_delete=True"}), "auto_delete=True"),
        (lesson_04.keep, keep_with({"x-expires": 600_000}), "x-expires"),
        (lesson_04.keep, keep_with({"x-message-ttl": 600_000}), "x-message-ttl"),
        (lesson_04.keep, keep_with({"x-max-length": 5}), "x-max-length,"),
        (lesson_04.keep, keep_with({"x-max-length-bytes": 1000}), "x-max-length-bytes"),
        (lesson_04.keep, keep_with({"x-queue-type": "quorum", "x-delivery-limit": 0}), "x-delivery-limit"),
        (lesson_04.keep, keep_with({"x-queue-type": "stream"}), "A stream"),
        (lesson_04.keep, keep({"delivery_mode=2": 'delivery_mode=2, expiration="600000"'}), "expiration"),
        (lesson_04.keep, keep({"durable=True": "True"}), "is passive"),
        (lesson_04.keep, keep({DECLARE: f"try: {PASSIVE}\n    except Exception: pass"}), "is passive"),
        (lesson_04.serve, serve({CONSUME: f"{PASSIVE}; {CONSUME}"}), "is passive"),
        (lesson_04.deliver, deliver({CONFIRM: f"{PASSIVE}; {CONFIRM}"}), "is passive"),
        (lesson_04.keep, keep({DECLARE: ""}), "before any restart"),
        (lesson_04.serve, serve({"while True:": "if False:"}), "still waiting"),
        (
            lesson_04.serve,
            serve({"do(body)": f"{ACK}; do(body)", f"\n        {ACK}\n": "\n"}),
            "before it has finished processing it",
        ),
        (lesson_04.serve, serve({ACK: "", "queue, work)": "queue, work, auto_ack=True)"}), "auto_ack"),
    ],
)
def test_an_answer_that_is_wrong_before_any_restart_is_refused_without_one(
    broker, no_restart, exercise, wrong, said
):
    result = exercise.check(wrong)
    assert result.mark is Mark.WRONG
    assert said in result.message
