"""The checks of lesson 12 refuse typical mistakes and accept right answers."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import nbformat
import pika
import pytest
from support.notebooks.exercise_answers import accepted, refused, variant
from support.notebooks.lessons import FOLDER
from support.waiting import until

from labkit import lesson
from labkit.exercises import Mark, lesson_12
from labkit.exercises.lesson_12 import answers as answers_12
from labkit.exercises.shared import harness
from labkit.tap import amqp_events
from labkit.tap.byte_forwarder import ByteForwarder
from labkit.tap.connection_observer import ACK as ACK_METHOD_ID
from labkit.tap.connection_observer import ConnectionObserver


@pytest.mark.parametrize("way", ["reuse both", "new channels", "new connections"])
def test_the_time_that_pika_takes_to_close_is_not_measured(lab, way):
    """The clock advances by a second for each reading, and by an hour for each connection that is closed."""
    clock = SimpleNamespace(seconds=0)

    def perf_counter():
        clock.seconds += 1
        return clock.seconds

    class SlowToClose(pika.Connection):
        def close(self):
            super().close()
            clock.seconds += 3600

    cells = nbformat.read(FOLDER / "12_throughput.ipynb", as_version=4).cells
    names = {"lab": lab, "pika": SimpleNamespace(Connection=SlowToClose), "perf_counter": perf_counter}
    exec(next(cell.source for cell in cells if cell.id == "reuse-code"), names)
    queue = lab.queue("reuse")
    assert names["messages_per_second"](queue, way, 2) == 2
    assert clock.seconds > 3600
    until(lambda: lab.depth(queue)[0] == 2, "both messages")


def test_the_answer_in_the_management_ui_is_the_workers_prefetch(lab, monkeypatch):
    questions = []
    monkeypatch.setattr(lesson, "look", lambda *_, answer, **__: questions.append(answer))
    monkeypatch.setattr(answers_12.random, "randint", lambda low, high: 4)
    answers_12.ask_ui_question(lab)
    until(lambda: questions[0]() == {4}, "RabbitMQ to report the prefetch")


DO = "        do(body)\n"
ACK_ONE = "        channel.basic_ack(method.delivery_tag)\n"
LIMIT = "    channel.basic_qos(prefetch_count=100)\n"
CONSUME = "    channel.basic_consume(queue, work)"
BATCH = "        if method.delivery_tag % 10 == 0: channel.basic_ack(method.delivery_tag, multiple=True)\n"
RETRY_ONCE = (
    "        try: do(body)\n"
    "        except Exception: return channel.basic_nack(method.delivery_tag, requeue=not method.redelivered)\n"
)
UNSAFE_OR_SLOW = {
    "auto-ack": ({ACK_ONE: "", "queue, work": "queue, work, True"}, "With auto_ack=True, RabbitMQ deletes"),
    "ack first": ({DO + ACK_ONE: ACK_ONE + DO}, "crashed during its third order, and lost 1 order"),
    "full batches only": ({ACK_ONE: BATCH}, "3 of 23 messages went back"),
    "ack covers a failed order": ({"delivery_tag)": "delivery_tag, multiple=True)"}, "lost 2 orders"),
    "ack in finally": ({DO + ACK_ONE: f"        try: do(body)\n        finally:{ACK_ONE}"}, "lost 2 orders"),
    "one retry, then discarded": ({DO: RETRY_ONCE}, "lost 1 order"),
    "no limit": ({LIMIT: ""}, "no prefetch limit"),
    "limit too late": ({LIMIT + CONSUME: f"{CONSUME}\n{LIMIT}"}, "before you call basic_consume"),
    "prefetch 1": ({"=100": "=1"}, "hold 1 order at a time"),
    "prefetch 5000": ({"=100": "=5000"}, "more than 300"),
}


@pytest.mark.parametrize("name", UNSAFE_OR_SLOW)
def test_a_worker_that_is_unsafe_or_slow_is_refused(name, broker):
    changes, reason = UNSAFE_OR_SLOW[name]
    refused(lesson_12.fast, variant(lesson_12.fast, changes), reason, only=[False])


def rejects_failures(channel, queue, do):
    def on_order(channel, method, properties, body):
        try:
            do(body)
        except Exception:
            channel.basic_reject(method.delivery_tag, requeue=True)
        else:
            channel.basic_ack(method.delivery_tag, multiple=True)

    channel.basic_qos(0, 10)
    channel.basic_consume(queue=queue, on_message_callback=on_order, auto_ack=False)


def uses_a_pool(channel, queue, do):
    pool = ThreadPoolExecutor(4)

    def process(channel, method, properties, body):
        do(body)
        channel.basic_ack(method.delivery_tag)

    channel.basic_qos(prefetch_count=300)
    channel.basic_consume(queue, lambda *delivery: pool.submit(process, *delivery))


@pytest.mark.parametrize("worker", [rejects_failures, uses_a_pool])
def test_a_fast_and_safe_worker_is_accepted_however_it_is_written(worker, broker):
    accepted(lesson_12.fast, worker, only=[False])


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"with_1": 500, "prefetch": 4}, "left out the processing time"),
        ({"with_1": 2000, "prefetch": 4}, "never waits"),
        ({"with_1": 100, "prefetch": 4}, "how long does it take"),
        ({"with_1": 400, "prefetch": 3}, "at most 1,200"),
        ({"with_1": 400, "prefetch": 0}, "0 means no limit"),
        ({"with_1": 400, "prefetch": 4.5}, "whole number"),
        ({"with_1": 400, "prefetch": 100}, "smaller"),
        ({"with_1": "400", "prefetch": 4}, "should be a number"),
        ({"with_1": 400}, "a number for each"),
        (400, "a number for each"),
    ],
)
def test_a_wrong_round_trip_is_refused(wrong, said):
    refused(lesson_12.round_trip, wrong, said, only=[True])


@pytest.mark.parametrize("program", lesson_12._RIGHT)
@pytest.mark.parametrize("letter", "abc")
def test_wrong_settings_are_refused_with_their_disadvantage(program, letter):
    answer = {**lesson_12._RIGHT, program: letter}
    result = lesson_12.settings.check(answer)
    if letter == lesson_12._RIGHT[program]:
        assert result.mark is Mark.RIGHT
    else:
        assert result.mark is Mark.WRONG
        assert result.message.startswith(program)


@pytest.mark.parametrize("wrong", [{"clicks": "d", "orders": "b", "films": "c"}, "abc", {"clicks": "a"}])
def test_an_incomplete_or_invalid_choice_is_refused(wrong):
    assert lesson_12.settings.check(wrong).mark is Mark.WRONG


@pytest.mark.parametrize(
    ("exercise", "answer"),
    [
        (lesson_12.round_trip, {"with_1": 1000 / 2.5, "prefetch": 4}),
        (lesson_12.settings, {"films": "C", "orders": "B", "clicks": "A"}),
    ],
)
def test_a_right_answer_in_another_form_is_accepted(exercise, answer):
    assert exercise.check(answer).mark is Mark.RIGHT


@pytest.mark.parametrize(
    ("exercise", "names"),
    [(lesson_12.round_trip, ["with_1", "prefetch"]), (lesson_12.settings, ["clicks", "orders", "films"])],
)
def test_the_stub_is_not_attempted(exercise, names):
    assert exercise.check(dict.fromkeys(names, ...)).mark is Mark.NOT_ATTEMPTED


def test_the_silence_before_a_function_starts_is_not_held_against_it(broker, monkeypatch):
    """On a busy computer, the checker is slow to prepare, and a subscription is slow to reach RabbitMQ."""
    monkeypatch.setattr(harness, "is_for_blocking", lambda answer: False)
    with harness.FunctionTrial(lambda: None) as trial:
        queue = trial.queue()
        channel = trial.channel()
        until(lambda: trial.quiet(harness.QUIET_TIMEOUT + harness.SETTLING_TIME), "a long silence")
        subscription = threading.Timer(0.4, channel.basic_consume, [queue, print])
        trial.consume(until=lambda: bool(trial.consumer_count(queue)), function=subscription.start)
        subscription.join()
        assert trial.consumer_count(queue) == 1


def test_a_subscription_counts_while_its_confirmation_is_in_flight(broker, monkeypatch):
    """RabbitMQ counts a consumer before it sends consume-ok, and the tap records it only after that."""
    consume_ok = pika.spec.Basic.ConsumeOk.INDEX.to_bytes(4, "big")
    send = ByteForwarder.send
    delayed_frames = []

    def delay_consume_ok(forwarder, data):
        is_consume_ok = data[7:11] == consume_ok  # the method's id follows the frame's 7-byte header
        if is_consume_ok:
            delayed_frames.append(data)
        forwarder.set_delay(5 * harness.SETTLING_TIME if is_consume_ok else 0)
        send(forwarder, data)

    monkeypatch.setattr(ByteForwarder, "send", delay_consume_ok)
    monkeypatch.setattr(harness, "is_for_blocking", lambda answer: False)
    with harness.FunctionTrial(lambda: None) as trial:
        queue = trial.queue()
        subscription = threading.Thread(target=trial.channel().basic_consume, args=[queue, print])
        trial.consume(until=lambda: bool(trial.consumer_count(queue)), function=subscription.start)
        subscription.join()
        assert len(trial.wire.all(amqp_events.Subscribed)) == 1
    assert len(delayed_frames) == 1


def test_an_answer_is_judged_by_the_whole_record_when_the_tap_is_slow_to_write_it(broker, monkeypatch):
    """The tap forwards an ack before it records it, so on a busy computer the callback may finish in between."""
    observe = ConnectionObserver.observe
    stalling = threading.Event()
    finished_during_stall = []

    def stall_and_observe(observer, data, client):
        if client and ACK_METHOD_ID in data:
            stalling.set()
            until(lambda: trial.program.finished_callbacks, "the callback")
            time.sleep(5 * harness.SETTLING_TIME)
            finished_during_stall.append(trial.program.finished_callbacks)
        observe(observer, data, client)

    def acknowledge(channel, method, *_):
        channel.basic_ack(method.delivery_tag)
        until(stalling.is_set, "the tap to get the ack")

    monkeypatch.setattr(ConnectionObserver, "observe", stall_and_observe)
    with harness.FunctionTrial(lambda: None) as trial:
        queue = trial.queue()
        channel = trial.channel()
        trial.publish(queue, [b"the only task"])
        trial.consume(
            until=lambda: trial.program.finished_callbacks == 1,
            function=lambda: channel.basic_consume(queue, acknowledge),
        )
        assert len(trial.wire.all(amqp_events.Answered)) == 1
    assert finished_during_stall == [1]
