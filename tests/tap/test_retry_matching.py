"""Which published messages are another attempt at a known task, and which connections are one worker."""

import asyncio
import json
import math
import time

import pika
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.tap.amqp_talk import BROKER, CLIENT, B, Q, Wire, ack, deliver, hello, method, publish, subscribe

from labkit.ledger import Kind, Ledger, Outcome
from labkit.tap import TappedConnection
from labkit.tap.amqp_events import Message
from labkit.tap.attempts import attempt_in
from labkit.tap.traffic_recorder import TrafficRecorder

BACK_TO_TASKS = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "tasks"}


@pytest.fixture
def recorder():
    return TrafficRecorder(Ledger())


@pytest.fixture
def connect(recorder):
    """A function that opens a connection from the process ``pid``, and passes frames through it."""
    loop = asyncio.new_event_loop()

    def connected(name, *talk, pid=None):
        wire = Wire(loop, recorder)
        wire.say(CLIENT, hello(name))
        wire.tap.observer.client.pid = pid
        wire.talk(talk)
        return wire

    yield connected
    loop.close()


def declare(queue, arguments=None):
    return [
        (CLIENT, method(Q.Declare(queue=queue, arguments=arguments))),
        (BROKER, method(Q.DeclareOk(queue, 0, 0))),
    ]


def outcomes(recorder):
    return list(recorder.ledger.outcomes().values())


def body(**fields):
    return {"body": json.dumps(fields).encode()}


def celery(retries, task_id="a", eta=None):
    return {
        "body": b"[[], {}, {}]",
        "headers": {"task": "charge", "id": task_id, "retries": retries, "eta": eta},
    }


def taskiq(**labels):
    headers = {"task_id": "a", "task_name": "charge", **labels}
    return {**body(task_id="a", task_name="charge", labels=labels), "headers": headers}


def dramatiq(message_id="a", **options):
    return body(actor_name="charge", message_id=message_id, options=options)


RETRIES = {
    "celery": (celery(0), celery(1)),
    "celery protocol 1": (
        body(task="charge", id="a", retries=0, eta=None),
        body(task="charge", id="a", retries=1, eta=None),
    ),
    "taskiq": (taskiq(), taskiq(_retries="1")),
    "dramatiq": (dramatiq(), dramatiq(retries=1, traceback="…")),
    "header": ({"body": b"x"}, {"body": b"x", "headers": {"x-retry-count": 1}}),
    "nested header": ({"body": b"x"}, {"body": b"x", "headers": {"laravel": {"attempts": 1}}}),
    "camel case": (body(order=1, attemptsMade=1), body(order=1, attemptsMade=2)),
    "nested field": (body(order=1), body(order=1, meta={"tries": 1, "error": "timeout"})),
    "countdown": (body(order=1, retries_left=3), body(order=1, retries_left=2)),
    "new id": ({"message_id": "a"}, {"message_id": "b", "headers": {"attempt": 2}}),
}


@pytest.mark.parametrize("acks_first", [False, True], ids=["publishes first", "acks first"])
@pytest.mark.parametrize(("first", "retry"), RETRIES.values(), ids=RETRIES)
def test_a_retry_on_another_connection_of_the_worker_is_the_same_task(
    connect, recorder, first, retry, acks_first
):
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, **first)), pid=1)
    publisher = connect("worker", pid=1)
    steps = [(publisher, publish(**retry)), (worker, ack(1))]
    for wire, frames in reversed(steps) if acks_first else steps:
        wire.say(CLIENT, frames)
    assert outcomes(recorder) == [Outcome.WAITING]
    assert [span.how for span in recorder.ledger.spans()] == ["delayed"]
    worker.talk([(BROKER, deliver(2, **retry)), (CLIENT, ack(2))])
    assert outcomes(recorder) == [Outcome.DONE]
    record = recorder.ledger.worker_records()["worker"]
    assert (record.done, record.acknowledged, recorder.ledger.done_twice()) == (1, 2, [])


NEW_TASKS = {
    "the same message": ({"body": b"x"}, {"body": b"x"}, "tasks", 1),
    "a duplicate from Celery's producer": (celery(0), celery(0), "tasks", 2),
    "a duplicate from dramatiq's producer": (dramatiq(), dramatiq(eta=1), "tasks.DQ", 2),
    "a Celery subtask": (celery(0), celery(0, task_id="b"), "tasks", 1),
    "a result that reports its attempts": (body(job_id="a"), body(job_id="a", attempts=1), "results", 1),
    "another order": (body(order=1), body(order=2, attempt=1), "tasks", 1),
    "a setting, not a counter": (body(order=1, max_retries=1), body(order=1, max_retries=5), "tasks", 1),
    "a word that only contains 'tries'": (body(entries=1), body(entries=2), "tasks", 1),
    "another program's counter": (body(order=1), body(order=1, attempt=1), "tasks", 2),
    "another program's delayed message": ({"body": b"x"}, {"body": b"x"}, "later", 2),
}


@pytest.mark.parametrize("acks_first", [False, True], ids=["held", "acknowledged"])
@pytest.mark.parametrize(("first", "second", "queue", "pid"), NEW_TASKS.values(), ids=NEW_TASKS)
def test_a_message_that_only_resembles_a_task_is_a_new_task(
    connect, recorder, first, second, queue, pid, acks_first
):
    worker = connect(
        "worker", *declare("later", BACK_TO_TASKS), *subscribe(), (BROKER, deliver(1, **first)), pid=1
    )
    steps = [(connect("other", pid=pid), publish(queue=queue, **second)), (worker, ack(1))]
    for wire, frames in reversed(steps) if acks_first else steps:
        wire.say(CLIENT, frames)
    assert outcomes(recorder) == [Outcome.DONE, Outcome.WAITING]


def test_a_program_that_keeps_scheduling_the_same_reminder_publishes_new_tasks(connect, recorder):
    program = connect("program", *declare("later", BACK_TO_TASKS), *subscribe())
    expired = {"x-death": [{"queue": "later", "reason": "expired", "count": 1}]}
    for tag in (1, 2):
        program.talk(
            [(CLIENT, publish(queue="later")), (BROKER, deliver(tag, headers=expired)), (CLIENT, ack(tag))]
        )
    assert outcomes(recorder) == [Outcome.DONE] * 2


def test_identical_prefetched_tasks_are_each_retried_once(connect, recorder):
    worker = connect("worker", *subscribe(), *[(BROKER, deliver(tag)) for tag in (1, 2, 3)])
    for tag in (1, 2, 3):
        worker.say(CLIENT, publish(headers={"attempt": 2}) + ack(tag))
    assert outcomes(recorder) == [Outcome.WAITING] * 3


def test_a_task_that_is_republished_and_then_rejected_is_not_lost(connect, recorder):
    worker = connect("worker", *declare("later", BACK_TO_TASKS), *subscribe(), (BROKER, deliver(1)))
    worker.say(CLIENT, publish(queue="later") + method(B.Reject(1, False)))
    assert outcomes(recorder) == [Outcome.WAITING]


def test_a_task_that_is_acknowledged_and_then_parked_is_dead_lettered(connect, recorder):
    worker = connect("worker", *subscribe(), (BROKER, deliver(1)))
    worker.say(CLIENT, ack(1) + publish(queue="failed", headers={"x-error": "no such city"}))
    assert outcomes(recorder) == [Outcome.DEAD_LETTERED]


def test_a_retry_after_an_automatic_acknowledgement_is_the_same_task(connect, recorder):
    worker = connect("worker", *subscribe(no_ack=True), (BROKER, deliver(1)))
    worker.say(CLIENT, publish(headers={"attempt": 2}))
    assert outcomes(recorder) == [Outcome.WAITING]


@pytest.mark.parametrize("recorder", [TrafficRecorder(Ledger(), queues=["tasks"])])
def test_a_retry_is_followed_through_a_delay_queue_that_was_not_named(connect, recorder):
    worker = connect("worker", *declare("later", BACK_TO_TASKS), *subscribe(), (BROKER, deliver(1)))
    worker.say(CLIENT, publish(queue="later") + publish(b"something else", queue="later") + ack(1))
    assert outcomes(recorder) == [Outcome.WAITING]
    assert recorder.queues.holds_tasks("tasks.DQ")


# --- dramatiq's connections ------------------------------------------------------------------


def start_dramatiq(connect, pid):
    """Return the connections to the task queue and to the delay queue."""
    delayed = connect("dramatiq", *declare("tasks.DQ"), *subscribe("tasks.DQ"), pid=pid)
    return connect("dramatiq", *subscribe("tasks"), pid=pid), delayed


@pytest.mark.parametrize("pids", [(1, 2), (None, None)], ids=["local", "remote"])
def test_two_dramatiq_processes_are_two_workers(connect, recorder, pids):
    for pid in pids:
        start_dramatiq(connect, pid)
    assert recorder.ledger.workers == ["dramatiq", "dramatiq 2"]


def test_two_connections_of_any_other_program_stay_two_workers(connect, recorder):
    for queue in ("tasks", "emails"):
        connect("program", *subscribe(queue), pid=1)
    assert len(recorder.ledger.workers) == 2


@pytest.mark.parametrize("acks_first", [False, True], ids=["publishes first", "the ack overtakes"])
def test_a_delayed_dramatiq_task_stays_one_task_when_it_comes_due(connect, recorder, acks_first):
    tasks, delayed = start_dramatiq(connect, 1)
    delayed.say(BROKER, deliver(1, **dramatiq(eta=1)))
    steps = [(connect("dramatiq", pid=1), publish(**dramatiq())), (delayed, ack(1))]
    for wire, frames in reversed(steps) if acks_first else steps:
        wire.say(CLIENT, frames)
    assert outcomes(recorder) == [Outcome.WAITING]
    tasks.talk([(BROKER, deliver(1, **dramatiq())), (CLIENT, ack(1))])
    record = recorder.ledger.worker_records()["dramatiq"]
    assert (outcomes(recorder), record.done, record.acknowledged) == ([Outcome.DONE], 1, 2)


def test_a_dramatiq_worker_stays_connected_until_its_last_connection_ends(connect, recorder):
    tasks, delayed = start_dramatiq(connect, 1)
    tasks.say(BROKER, deliver(1, **dramatiq("a")))
    delayed.say(BROKER, deliver(1, **dramatiq("b", eta=1)))
    delayed.tap.cut()
    assert outcomes(recorder) == [Outcome.IN_FLIGHT, Outcome.WAITING]
    assert connect("dramatiq", pid=2).tap.name == "dramatiq 2"
    tasks.tap.side_closed(client=True)
    assert outcomes(recorder) == [Outcome.WAITING] * 2
    assert [event.kind for event in recorder.ledger.events({Kind.CRASHED, Kind.DISCONNECTED})] == [
        Kind.CRASHED
    ]


def test_a_dramatiq_worker_continues_in_the_next_ledger_with_what_it_holds(connect, recorder):
    tasks, delayed = start_dramatiq(connect, 1)
    tasks.say(BROKER, deliver(1, **dramatiq("a")))
    delayed.say(BROKER, deliver(1, **dramatiq("b", eta=1)))
    recorder.continue_in(Ledger())
    tasks.say(CLIENT, ack(1))
    assert sorted(outcome.value for outcome in outcomes(recorder)) == ["done", "in flight"]
    assert recorder.ledger.workers == ["dramatiq"]


@pytest.mark.parametrize(
    "message", [dramatiq(eta=(time.time() + 86_400) * 1000), celery(0, eta="2999-01-01T00:00:00+00:00")]
)
def test_a_task_that_is_not_due_yet_does_not_look_stuck(connect, recorder, message):
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, **message)))
    shown = TappedConnection.of(worker.tap)
    assert (shown.held, shown.delayed, shown.longest_held) == (1, 1, 0.0)
    worker.tap.close_with_tap()
    assert [span.how for span in recorder.ledger.spans()] == ["back"]


# --- any message -----------------------------------------------------------------------------

NAMES = st.sampled_from(
    ["task", "id", "retries", "eta", "task_id", "task_name", "_retries", "attempt", "options"]
)
VALUES = st.sampled_from(
    [
        None,
        True,
        1,
        10**400,
        math.nan,
        "",
        "2",
        "٣",
        "²",
        "0001-01-01",
        [],
        {"eta": 10**400},
        {"eta": "x", "tries": 1},
    ]
)
FIELDS = st.dictionaries(NAMES, VALUES)


@settings(max_examples=60, derandomize=True, deadline=None)
@given(FIELDS, FIELDS, st.sampled_from([{}, {"actor_name": 1, "message_id": []}]), st.binary(max_size=2))
def test_any_message_has_an_attempt_that_does_not_follow_itself(headers, fields, envelope, garbage):
    message = Message.of(
        pika.BasicProperties(headers=headers), json.dumps(fields | envelope).encode() + garbage
    )
    attempt = attempt_in(message)
    assert set(attempt.keys) == set(attempt_in(message).keys) != set()
    assert not attempt.follows(attempt)
