"""The exercises of lesson 06 refuse workers that loop, lose or never give up; its recorded run fits its question."""

import os
import re
import subprocess
import sys
from contextlib import contextmanager

import nbformat
import pika
import pytest
from support.notebooks.exercise_answers import accepted, refused, variant, written
from support.notebooks.lesson_programs import run_program, write_program
from support.notebooks.lessons import FOLDER
from support.waiting import PATIENCE, until

from labkit import brokers
from labkit.exercises import lesson_06
from labkit.exercises.shared import recorded_runs
from labkit.ledger import Kind

NOTEBOOK = FOLDER / "06_failures_and_retries.ipynb"
CELLS = {cell.id: cell.source for cell in nbformat.read(NOTEBOOK, as_version=4).cells}
THREADED = [False]  # the exercises run only on a pika.Connection

# ---------------------------------------------------------------- declare

EXCHANGE = '"x-dead-letter-exchange": "",'
ROUTING_KEY = '"x-dead-letter-routing-key": failed,'
LIMIT = '"x-delivery-limit": 4,'
FAILED = "channel.queue_declare(failed, durable=True)"


def through_exchange(name, settings):
    """Return the changes that route dead letters through an exchange of the learner's own."""
    declare = f'channel.exchange_declare({name}, "fanout"{settings})'
    return {
        EXCHANGE: f'"x-dead-letter-exchange": {name},',
        FAILED: f"{FAILED}; {declare}; channel.queue_bind(failed, {name})",
    }


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({EXCHANGE: "", ROUTING_KEY: ""}, "no dead-letter exchange"),
        ({ROUTING_KEY: ""}, "must be the name of the dead-letter queue"),
        ({ROUTING_KEY: '"x-dead-letter-routing-key": "failed",'}, "without quotes"),
        ({EXCHANGE: '"x-dead-letter-exchange": failed,'}, "an exchange, not a queue"),
        ({FAILED: ""}, "doesn't exist"),
        ({FAILED: "channel.queue_declare(failed)"}, "isn't durable"),
        ({FAILED: FAILED.replace(")", ", auto_delete=True)")}, "auto_delete"),
        ({FAILED: FAILED.replace(")", ', arguments={"x-message-ttl": 60000})')}, "x-message-ttl"),
        (through_exchange('failed + ".dlx"', ""), "can disappear"),
        ({LIMIT: '"x-delivery-limit": 5,'}, "6 times instead of 5"),
        ({LIMIT: "", '"quorum"': '"classic"'}, "still being redelivered"),
        ({"channel.queue_declare(queue, durable=True, arguments=arguments)": ""}, "Declare the main queue"),
    ],
)
def test_a_queue_that_loses_invoices_or_retries_too_often_is_refused(changes, said, broker):
    refused(lesson_06.declare, variant(lesson_06.declare, changes), said, only=THREADED)


def test_a_dead_letter_exchange_of_another_kind_is_accepted(broker):
    changes = {
        EXCHANGE: '"x-dead-letter-exchange": "amq.direct",',
        "    arguments = {": '    channel.queue_bind(failed, "amq.direct", failed)\n    arguments = {',
    }
    accepted(lesson_06.declare, variant(lesson_06.declare, changes), only=THREADED)


def test_a_durable_exchange_with_the_name_of_the_queue_is_accepted(broker):
    names = []
    answer = variant(lesson_06.declare, through_exchange("failed", ", durable=True"))

    def declare(channel, queue, failed):
        names.append(failed)
        answer(channel, queue, failed)

    try:
        accepted(lesson_06.declare, declare, only=THREADED)
    finally:
        with pika.Connection(brokers.find().parameters("test")) as connection:
            connection.channel().exchange_delete(names[0])


# ---------------------------------------------------------------- park and retry

ACK = "channel.basic_ack(method.delivery_tag)"
REQUEUE = "channel.basic_reject(method.delivery_tag, requeue=True)"
PARK = "handled = store(connection, parked, body, properties)"
COPY = "store(connection, target, body, properties)"
FALLBACK = "store(connection, parked, body, properties)"
COUNT = 'headers.get("x-retries", 0)'
WRITE = 'properties.headers = headers | {"x-retries": retries + 1}'


def answer_to(exercise, changes):
    """Return the exercise's solution after these changes to it, or to the lesson's function store()."""
    code = f"{CELLS['park-store']}\n{exercise.solution_code}"
    for old, new in changes.items():
        assert old in code, f"{old!r} is not in the solution."
        code = code.replace(old, new)
    names = {"pika": pika, "tries": {}}
    exec(code, names)
    return names["park" if exercise is lesson_06.park else "retry"]


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({PARK: "handled = False"}, "hasn't given up"),
        ({PARK: "handled = True"}, "email 2 is lost"),
        ({PARK: "return"}, "stalled"),
        ({PARK: f"{PARK}; {PARK}"}, "just one copy"),
        ({PARK: f"{ACK}; {PARK}; return"}, "before the copy is stored"),
        ({PARK: f"{PARK}; handled = True"}, "When 'parked' was full"),
        ({PARK: 'channel.basic_publish("", parked, body, properties); handled = True'}, "was full"),
        ({'== "Basic.Ack"': '!= "no such queue"'}, "When 'parked' was full"),
        ({", mandatory=True": ""}, "When 'parked' had been deleted"),
        ({"return False": "return True"}, "no reply came"),
        ({"parked, body, properties)": "parked, body, None)"}, "no longer persistent"),
        ({PARK: f'properties.headers = {{"x-error": "invalid"}}; {PARK}'}, "header x-request-id"),
        ({PARK: f'properties.expiration = "60000"; {PARK}'}, "has an expiration"),
        (
            {"handled = False": f"{ACK}; store(connection, queue, body, properties); return"},
            "After the Timeout",
        ),
        (
            {"handled = False": 'channel.basic_publish("", queue, body, properties); handled = True'},
            "a confirm",
        ),
        ({"except ValueError": "except Exception"}, "TimeoutError was temporary"),
        ({"except Exception:": "except TimeoutError:"}, "raised ConnectionError"),
        ({"requeue=True": "requeue=False"}, "email 1 is lost"),
        ({"(queue, work)": "(queue, work, auto_ack=True)", ACK: "pass", REQUEUE: "pass"}, "auto_ack=True"),
        ({"connection.channel()": "connection", "store(connection, p": "store(channel, p"}, "second channel"),
        ({PARK: f"channel.confirm_delivery(); {PARK}"}, "confirm_delivery(callback)"),
    ],
)
def test_a_worker_that_parks_unsafely_is_refused(changes, said, broker):
    refused(lesson_06.park, answer_to(lesson_06.park, changes), said, only=THREADED)


@pytest.mark.parametrize(
    "changes",
    [
        {ACK: "channel.basic_nack(method.delivery_tag, requeue=False)", REQUEUE: ACK.replace("ack", "nack")},
        {
            PARK: f'properties.headers = {{**(properties.headers or {{}}), "why": "x"}}; {PARK}; assert handled'
        },
    ],
    ids=["only nacks", "adds a header and raises if refused"],
)
def test_a_worker_that_keeps_the_email_until_its_copy_is_stored_is_accepted(changes, broker):
    accepted(lesson_06.park, answer_to(lesson_06.park, changes), only=THREADED)


def test_a_worker_may_acknowledge_in_the_confirm_callback_of_its_own_channel(broker):
    def park(connection, channel, queue, parked, send_email):
        original = {}

        def work(channel, method, properties, body):
            try:
                send_email(body)
            except ValueError:
                original.update(tag=method.delivery_tag, returned=False)
                channel.basic_publish("", parked, body, properties, mandatory=True)
            except Exception:
                channel.basic_reject(method.delivery_tag)
            else:
                channel.basic_ack(method.delivery_tag)

        def on_confirm(frame):
            if frame.method.NAME == "Basic.Ack" and not original["returned"]:
                channel.basic_ack(original["tag"])
            else:
                channel.basic_reject(original["tag"], requeue=True)

        channel.confirm_delivery(on_confirm)
        channel.add_on_return_callback(lambda *_: original.update(returned=True))
        channel.basic_consume(queue, work)

    accepted(lesson_06.park, park, only=THREADED)


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({WRITE: ""}, "hasn't given up"),
        ({"headers | {": "{"}, "header x-request-id"),
        ({COPY: 'store(connection, target, body, pika.BasicProperties(headers={"n": 1}))'}, "persistent"),
        ({"properties.headers or {}": "properties.headers"}, "raised AttributeError"),
        ({COUNT: "tries[body] = tries.get(body, -1) + 1", WRITE: ""}, "doesn't write its count"),
        ({"retries < 2": "retries < 3"}, "4 times instead of 3"),
        ({"retries < 2": "retries < 1"}, "parked email 3 after 2 attempts"),
        ({"target = wait": "target = queue"}, "without a delay"),
        ({"except Exception": "except OSError"}, "raised RuntimeError"),
        ({f"not {COPY}": f"retries < 2 and not {COPY}"}, "email 2 is lost"),
        ({f"if not {COPY}:": f"{ACK}; {COPY}; return\n            if False:"}, "before the copy is stored"),
        ({"requeue=True": "requeue=False"}, "When 'wait' was full"),
        ({f"not {COPY}": f"not {COPY} and target == wait"}, "When 'parked' was full"),
        (
            {f"not {COPY}": f"not {COPY} and (target == parked or {FALLBACK} is None)"},
            "were both full",
        ),
        ({", mandatory=True": ""}, "When 'wait' had been deleted"),
        ({"return False": "return True"}, "no reply came"),
    ],
)
def test_a_retry_that_is_unsafe_or_miscounts_is_refused(changes, said, broker):
    refused(lesson_06.retry, answer_to(lesson_06.retry, changes), said, only=THREADED)


@pytest.mark.parametrize(
    "changes",
    [
        {COUNT: 'int(headers.get("n", "0"))', '{"x-retries": retries + 1}': '{"n": str(retries + 1)}'},
        {f"not {COPY}": f"not {COPY} and not store(connection, parked, body, properties)"},
    ],
    ids=["counts in a string", "parks if the delay queue fails"],
)
def test_a_retry_that_is_written_differently_is_accepted(changes, broker):
    accepted(lesson_06.retry, answer_to(lesson_06.retry, changes), only=THREADED)


@pytest.mark.parametrize("exercise", [lesson_06.park, lesson_06.retry], ids=["park", "retry"])
def test_the_solution_is_accepted(exercise, broker):
    accepted(exercise, answer_to(exercise, {}), "no email was lost", only=THREADED)


def test_the_exercises_supply_the_same_function_as_the_section_on_delayed_retries():
    assert written(NOTEBOOK, "safe_publish.py") == [CELLS["park-store"]]


@contextmanager
def running(lab, path):
    """Run a worker that waits for Enter, until the block ends."""
    environment = {**os.environ, "AMQP_URL": lab.amqp_url}
    with subprocess.Popen([sys.executable, path], env=environment, stdin=subprocess.PIPE) as worker:
        try:
            yield
        finally:
            worker.communicate(b"\n", timeout=PATIENCE)


@pytest.mark.parametrize(("name", "retries"), [("park", None), ("retry", 3)])
def test_a_solution_works_when_it_is_pasted_into_worker_py(name, retries, lab, tmp_path):
    snippets = re.findall(r"```python\n(.+?)\n```", CELLS["park-paste"], re.S)
    (call,) = (snippet for snippet in snippets if f"{name}(" in snippet)
    pasted = f"{CELLS['park-store']}\n{getattr(lesson_06, name).solution_code}\n"
    changes = {
        "\nconnection = ": f"\n{pasted}\nconnection = ",
        'channel.basic_consume("emails", work)': call.replace("1000", "10"),
    }
    for queue in ("emails", "wait"):
        lab.name(queue)
    failed = lab.name("failed")
    with running(lab, write_program("06", "worker.py", tmp_path, changes)), lab.channel() as channel:
        until(lambda: any(queue.name == "emails" for queue in lab.management.queues()), "the worker's queue")
        channel.basic_publish("", "emails", b"email 1 to nobody", pika.BasicProperties(message_id="1"))
        until(lambda: lab.depth(failed)[0], "the email to be parked")
        _, properties, _ = channel.basic_get(failed)
    headers = properties.headers or {}
    assert (properties.message_id, headers.get("x-retries")) == ("1", retries)
    assert "emails" not in [death["queue"] for death in headers.get("x-death", [])], "it was dead-lettered"


# ---------------------------------------------------------------- replay.py


def test_replaying_removes_the_retry_history_and_keeps_the_applications_headers(lab, tmp_path):
    parked = lab.queue("parked")
    orders = lab.queue(
        "orders", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": parked}
    )
    own = {"x-request-id": "abc", "x-error-url": "/errors", "tenant": "shop"}
    with lab.channel() as channel:
        channel.confirm_delivery()
        channel.basic_publish("", orders, b"order", pika.BasicProperties(headers=own | {"x-retries": 4}))
        channel.basic_reject(channel.basic_get(orders)[0].delivery_tag, requeue=False)
        lab.wait(lambda: lab.depth(parked)[0] == 1, "the order to be dead-lettered")
    replay = run_program(lab, write_program("06", "replay.py", tmp_path), parked, orders)
    assert replay.stdout == "replayed 1\n", replay.stderr
    with lab.channel() as channel:
        assert channel.basic_get(orders)[1].headers == own


# ---------------------------------------------------------------- the on-call question


def test_the_recorded_run_fits_the_on_call_question():
    run = recorded_runs.recorded("06-pager")
    tries = [run.ledger.label(event.task_id) for event in run.ledger.events({Kind.STARTED})]
    assert [tries.count(str(number)) for number in range(1, 9)] == [3] * 4 + [1] * 4
    assert (run.counts.dead_lettered, run.counts.done) == (4, 4)
    assert not list(run.ledger.events({Kind.CRASHED}))
