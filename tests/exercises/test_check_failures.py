"""An answer is marked wrong only for the learner's own mistakes, never for a failure of the check or the broker."""

import socket
import ssl

import pika
import pytest
from support.notebooks.exercise_answers import variant
from support.waiting import until

from labkit import brokers, management
from labkit.brokers.faults import can_alarm, memory_alarm
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import BrokerDownError, LabError, ResourceAlarmError
from labkit.exercises import (
    Exercise,
    Mark,
    lesson_00,
    lesson_03,
    lesson_04,
    lesson_06,
    lesson_07,
    lesson_09,
    lesson_10,
)
from labkit.exercises.shared import harness
from labkit.experiments.stale_resources import owner
from labkit.ledger import Ledger
from labkit.lesson import votes
from labkit.tap import Tap
from labkit.tap.trial import TrialQueues


@pytest.fixture
def reported(monkeypatch):
    """The results that were sent to the class."""
    sent = []
    monkeypatch.setattr(votes, "send", lambda kind, title, answer: sent.append(answer))
    return sent


@pytest.fixture
def outage(broker, monkeypatch):
    """A proxy through which checks reach the broker. To them, the broker is down once the proxy is closed."""
    with Tap(broker.parameters("outage"), Ledger()) as proxy:
        credentials = broker.amqp_url.partition("://")[2].rpartition("@")[0]
        url = f"amqp://{credentials}@127.0.0.1:{proxy.port}/{broker.amqp_url.rpartition('/')[2]}"
        remote = RemoteBroker(url, broker.management_url)
        monkeypatch.setattr(brokers, "find", lambda **_: remote)
        yield proxy
    with management.of(broker) as api, brokers.connect(broker.parameters("cleanup")) as connection:
        for queue in api.queues(f"lab.check.{owner()}."):  # the check couldn't delete them
            connection.channel().queue_delete(queue.name)


def exercise(checker):
    return Exercise("Try", checker, hints=["a", "b"], solution="answer = 1")


def test_a_bug_in_a_checker_is_an_error_and_not_a_wrong_answer(reported):
    with pytest.raises(LabError, match="hasn't been graded") as caught:
        exercise(lambda answer: {}["typo"]).check(1)
    assert isinstance(caught.value.__cause__, KeyError)
    assert reported == []


def test_an_error_in_the_learners_code_is_wrong_even_if_the_checker_runs_that_code_itself(reported):
    def lazy():
        return (1 / number for number in (1, 0))

    for checker, answer in ((lambda function: list(function()), lazy), (list, lazy())):
        result = exercise(checker).check(answer)
        assert result.mark is Mark.WRONG
        assert "ZeroDivisionError" in result.message
        assert "1 / number" in result.message
    assert reported == ["wrong", "wrong"]


def test_an_outage_during_a_check_is_an_error_and_not_a_wrong_answer(outage, reported):
    def keep(channel, queue, do):
        outage.close()
        variant(lesson_03.keep, {})(channel, queue, do)

    with pytest.raises(BrokerDownError):
        lesson_03.keep.check(keep)
    assert reported == []


def test_a_short_outage_is_noticed_even_if_the_broker_is_back_before_the_check_ends(outage, reported):
    def send(channel, queue, task):
        outage.disconnect()
        channel.queue_declare(queue, passive=True)

    with pytest.raises(BrokerDownError, match="hasn't been graded"):
        lesson_00.send.check(send)
    assert reported == []


def test_an_outage_is_noticed_if_it_interrupts_a_request_of_the_check(outage):
    with TrialQueues(outage.parameters) as queues:
        channel = queues.channel
        assert outage.disconnect() == 1
        with pytest.raises(pika.exceptions.StreamLostError):
            channel.exchange_declare("amq.fanout", "fanout", passive=True)
        assert queues.was_disconnected()
        assert not queues.was_disconnected()


def test_an_outage_is_not_blamed_on_a_function_that_connects_by_itself(outage, reported):
    def reach(nodes):
        outage.close()
        return pika.BlockingConnection(nodes)

    with pytest.raises(BrokerDownError):
        lesson_09.reach.check(reach)
    assert reported == []


def test_an_outage_is_not_blamed_on_the_learners_queue(lab, monkeypatch):
    def down(queue):
        raise BrokerDownError("No broker answers.")

    monkeypatch.setattr(lab, "depth", down)
    with pytest.raises(BrokerDownError):
        lesson_04._expect_all_published(lab, "orders")


@pytest.mark.night
def test_a_memory_alarm_is_an_error_and_not_a_wrong_answer(broker, reported):
    if not can_alarm(broker):
        pytest.skip("An alarm would block other people's publishers.")
    with memory_alarm(broker, 60), pytest.raises(ResourceAlarmError):
        lesson_00.send.check(variant(lesson_00.send, {}))
    assert reported == []


def test_deleting_the_queue_of_a_check_is_a_wrong_answer(broker):
    result = lesson_00.send.check(lambda channel, queue, task: channel.queue_delete(queue))
    assert result.mark is Mark.WRONG
    assert "deleted" in result.message


@pytest.mark.parametrize(
    ("checked", "answer"),
    [
        (lesson_07.settle, lambda count, frames: ({1, "2"}, set())),
        (lesson_10.careful, lambda cafile: ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)),
        (lesson_06.park, None),
    ],
    ids=["tags of mixed types", "a server's context", "parked bytes that aren't text"],
)
def test_an_unexpected_result_of_the_learners_function_is_explained(checked, answer, broker):
    def park_garbage(connection, channel, queue, parked, do):
        channel.basic_publish("", parked, b"\xff")
        variant(lesson_06.park, {"store(connection, parked, body, properties)": "True"})(
            connection, channel, queue, parked, do
        )

    result = checked.check(answer or park_garbage)
    assert result.mark is Mark.WRONG
    assert "Error" not in result.message


def test_an_answer_is_not_marked_when_the_tap_could_not_record_it(broker, reported, monkeypatch):
    monkeypatch.setattr(Tap, "problems", ["the tap could not fully record exercise"])
    with pytest.raises(LabError, match="could not fully record.*hasn't been graded"):
        lesson_03.keep.check(variant(lesson_03.keep, {}))
    assert reported == []


def test_a_stray_connection_to_the_tap_does_not_prevent_a_grade(broker, monkeypatch):
    start_tap = harness.start_tap

    def start_visited_tap(*arguments, **options):
        tap = start_tap(*arguments, **options)
        with socket.create_connection(("127.0.0.1", tap.port)) as browser:
            browser.sendall(b"GET / HTTP/1.1\r\n\r\n")
            until(lambda: tap.problems, "the tap to notice the request")
        return tap

    monkeypatch.setattr(harness, "start_tap", start_visited_tap)
    assert lesson_03.keep.check(variant(lesson_03.keep, {})).mark is Mark.RIGHT
