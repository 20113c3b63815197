"""The judge's evidence about tasks, its advice, and how it calls a program."""

import shlex
import sys

import pytest

from labkit.errors import UsageError
from labkit.tap import amqp_events
from labkit.tap.trial import WireLog
from labkit.tools.judge.judged_program.program_arguments import fill_placeholders, split_command
from labkit.tools.judge.messages.sample_tasks import SampleTask
from labkit.tools.judge.observing.evidence import sentence_on_duplicates
from labkit.tools.judge.running.task_log import TAKEN_BACK, TaskLog

pytestmark = pytest.mark.quick


@pytest.fixture
def log():
    return TaskLog("jobs")


@pytest.fixture
def listen(log):
    """Return a function that tells the log of an event on the first connection."""
    listener = log.listener(WireLog())
    return lambda event: listener(1, event)


def delivered(body, tag=1, *, queue="jobs", redelivered=False, automatic=False):
    return amqp_events.Delivered(
        1, tag, "consumer", queue, automatic, redelivered, amqp_events.Message(None, b"", body, None)
    )


ACK = amqp_events.Answered(1, 1, "ack")


def test_a_task_is_held_until_it_is_acknowledged(log, listen):
    (task,) = log.add([SampleTask(b"one")])
    assert not task.held
    listen(delivered(b"one"))
    assert task.held and not task.finished
    listen(ACK)
    assert task.acknowledged and task.finished and not task.held


def test_a_reader_never_sees_an_answer_without_its_time(log, listen):
    """The tap's thread can be interrupted before any line, so the task is read before each one."""
    (task,) = log.add([SampleTask(b"one")])
    listen(delivered(b"one"))
    seen = set()

    def read(_frame, _event, _argument):
        if task.acknowledged:
            seen.add((task.answered_after, log.last_answer))
        return read

    tracer = sys.gettrace()
    sys.settrace(read)
    try:
        listen(ACK)
    finally:
        sys.settrace(tracer)
    assert seen == {(task.answered_after, log.last_answer)}


def test_a_result_with_the_body_of_its_task_is_not_counted_as_a_delivery(log, listen):
    (task,) = log.add([SampleTask(b"one")])
    listen(delivered(b"one", queue="results"))
    assert task.deliveries == []


def test_tasks_with_equal_bodies_are_counted_one_by_one(log, listen):
    first, second = log.add([SampleTask(b"same"), SampleTask(b"same")])
    for event in (delivered(b"same", 1), delivered(b"same", 2), amqp_events.Answered(1, 2, "ack")):
        listen(event)
    assert [first.finished, second.finished] == [False, True]
    listen(amqp_events.Disconnected("broker"))
    log.listener(other := WireLog())(2, delivered(b"same", 1, redelivered=True))
    assert [one.wire is other for one in first.deliveries] == [False, True]


@pytest.mark.parametrize("event", [amqp_events.Disconnected("client"), amqp_events.Requeued(1, 1)])
def test_a_delivery_that_rabbitmq_requeues_was_not_acknowledged(event, log, listen):
    (task,) = log.add([SampleTask(b"one")])
    for each in (delivered(b"one"), event, ACK):
        listen(each)
    assert not task.finished
    assert task.deliveries[0].answer == TAKEN_BACK


def test_redeliveries_are_not_counted_as_progress(log, listen):
    log.add([SampleTask(b"one")])
    listen(delivered(b"one"))
    before = log.last_progress
    for tag in range(2, 5):
        listen(amqp_events.Answered(1, tag - 1, "requeue"))
        listen(delivered(b"one", tag, redelivered=True))
    assert log.last_progress == before


def published(body, routing_key="jobs"):
    return amqp_events.Published(1, 0, "", routing_key, amqp_events.Message(None, b"", body, None))


def test_a_task_that_its_program_publishes_again_is_done_only_when_the_copy_is(log, listen):
    (task,) = log.add([SampleTask(b'{"order": 7}')])
    for event in (delivered(b'{"order": 7}'), published(b'{"order": 7, "attempt": 2}'), ACK):
        listen(event)
    assert not task.acknowledged and not task.finished
    listen(delivered(b'{"order": 7, "attempt": 2}', 2))
    listen(amqp_events.Answered(1, 2, "ack"))
    assert task.acknowledged and len(task.deliveries) == 2


def test_a_task_that_is_published_to_another_queue_has_moved(log, listen):
    (task,) = log.add([SampleTask(b"one")])
    listen(delivered(b"one"))
    listen(published(b"its result", "results"))
    assert not task.moved_to
    listen(published(b"one", "parked"))
    listen(ACK)
    assert task.acknowledged and task.moved_to == "parked"


def test_the_heartbeat_is_that_of_the_consuming_connection():
    wire = WireLog()
    wire.record(1, amqp_events.HeartbeatAgreed(1))
    wire.record(1, amqp_events.Subscribed(1, "tag", "jobs", False, 1))
    wire.record(2, amqp_events.HeartbeatAgreed(0))
    assert wire.heartbeat == 1


def test_a_failed_dramatiq_task_is_followed_to_its_retry_queue(log, listen):
    _, task = log.add(
        [
            SampleTask(b'{"actor_name": "send", "message_id": "m1"}'),
            SampleTask(b'{"actor_name": "send", "message_id": "m2"}'),
        ]
    )
    listen(delivered(b'{"actor_name": "send", "message_id": "m1"}', 2))
    for event in (
        delivered(task.task.body),
        published(b'{"actor_name": "send", "message_id": "m2", "retries": 1}', "jobs.DQ"),
        ACK,
    ):
        listen(event)
    assert (task.moved_to, task.will_be_retried) == ("jobs.DQ", True)


@pytest.mark.parametrize(
    ("killed", "second_attempt", "sentence"),
    [
        (False, 1.0, "One task was redelivered and may have run twice"),
        (True, 1.0, "One task was redelivered, so part of the work may have been repeated"),
        (False, 0.01, ""),
    ],
)
def test_a_redelivered_task_is_a_possible_duplicate_unless_the_worker_recognizes_it(
    log, monkeypatch, killed, second_attempt, sentence
):
    now = [100.0]
    monkeypatch.setattr("labkit.tools.judge.running.task_log.time.perf_counter", lambda: now[0])
    log.add([SampleTask(b"one", seconds=1.0)])
    listen = log.listener(wire := WireLog())
    listen(1, delivered(b"one"))
    listen(1, amqp_events.Disconnected("tap"))
    wire.ended = now[0] if killed else 0.0
    listen(2, delivered(b"one", redelivered=True))
    now[0] += second_attempt
    listen(2, ACK)
    assert sentence_on_duplicates(log.tasks) == sentence


@pytest.mark.parametrize("killed", [True, False])
def test_a_redelivered_task_may_be_done_if_its_first_program_went_on(log, monkeypatch, killed):
    now = [100.0]
    monkeypatch.setattr("labkit.tools.judge.running.task_log.time.perf_counter", lambda: now[0])
    (task,) = log.add([SampleTask(b"one", seconds=1.0)])
    first, second = WireLog(), WireLog()
    log.listener(first)(1, delivered(b"one"))
    now[0] += 0.1
    log.listener(first)(1, amqp_events.Disconnected("broker"))
    first.ended = now[0] if killed else 0.0
    now[0] += 2
    log.listener(second)(2, delivered(b"one", redelivered=True))
    log.listener(second)(2, amqp_events.Answered(1, 1, "ack"))
    assert task.may_be_done(1.0) is not killed


@pytest.mark.parametrize(
    ("given", "filled"),
    [
        ("{name}", "Ada"),
        ("--broker={url}/{queue}", "--broker=amqp://x/jobs"),
        ('{"a": 1, "queue": "{queue}"}', '{"a": 1, "queue": "jobs"}'),
        ("{}", "{}"),
        ("{other} {queue}", "{other} jobs"),
        ("{name.first}", "{name.first}"),
        ("{", "{"),
    ],
)
def test_placeholders_are_filled_in_and_other_braces_stay(given, filled):
    assert fill_placeholders(given, name="Ada", queue="jobs", url="amqp://x") == filled


def test_a_command_may_be_a_file_or_words(tmp_path, monkeypatch):
    python = shlex.quote(sys.executable)
    words = split_command(f"{python} -m worker", "{name} 'two words'")
    assert words[1:] == ["-m", "worker", "{name}", "two words"]
    monkeypatch.setattr(
        "labkit.programs.program_lookup.find_executable", lambda name: name
    )  # Node.js need not be installed
    script = tmp_path / "my worker.js"
    script.touch()
    assert split_command(str(script), "") == ["node", str(script)]
    with pytest.raises(UsageError, match="no file"):
        split_command("missing.js", "")
