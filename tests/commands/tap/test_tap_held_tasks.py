"""``labkit tap`` says when a task is being held without an acknowledgement."""

import sys

import pika
import pytest
from support.waiting import until

from labkit.commands.tap import tap_held_tasks
from labkit.commands.tap.tap_held_tasks import HINT, HeldReminders, delayed_sentence, held_sentence
from labkit.commands.tap.tap_table import TapTable
from labkit.tap import TappedConnection


def holding(seconds, held=1, delayed=0):
    return TappedConnection("Ada", None, "", 0, 0, held=held, delayed=delayed, longest_held=seconds)


@pytest.mark.parametrize("terminal", [True, False], ids=["terminal", "log"])
def test_a_held_task_is_mentioned_until_it_is_acknowledged(
    tap, connect, queue, capsys, monkeypatch, terminal
):
    monkeypatch.setattr(tap_held_tasks, "LONG_HOLD", 0.05)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: terminal)
    table = TapTable(tap)

    def shown():
        table.show()
        return capsys.readouterr().out

    channel = connect("Ada").channel()
    channel.queue_declare(queue, durable=True)
    not_due = {"task": "remind", "id": "a", "retries": 0, "eta": "2999-01-01T00:00:00+00:00"}
    channel.basic_publish("", queue, b"[]", pika.BasicProperties(headers=not_due))
    channel.basic_publish("", queue, b"stuck")
    deliveries = channel.consume(queue)
    next(deliveries)
    stuck, _, _ = next(deliveries)
    until(lambda: "Ada has held a task for" in shown(), "the line about the stuck task")
    channel.basic_ack(stuck.delivery_tag)
    until(lambda: tap.ledger.counts().done, "the acknowledgement")
    output = shown()
    assert "has held" not in output
    assert ("holding 1 delayed task until it's due" if terminal else "1 held (1 not due yet)") in output


def test_the_sentences_fit_the_number_of_tasks():
    assert held_sentence(holding(1)) == delayed_sentence(holding(1)) == ""
    assert held_sentence(holding(4.7)) == "Ada has held a task for 4 s without acknowledging it."
    assert held_sentence(holding(300, 5, 2)) == "Ada is holding 3 unacknowledged tasks, the oldest for 300 s."
    assert delayed_sentence(holding(0, 2, 2)) == "Ada is holding 2 delayed tasks until they're due."


def test_a_log_gets_reminders_at_growing_intervals_and_the_hint_once():
    reminders = HeldReminders()
    times = [*range(400), *range(10)]  # the second task is slow too
    lines = [(seconds, line) for seconds in times for line in reminders.new_lines([holding(seconds)])]
    assert [seconds for seconds, _ in lines] == [3, 30, 300, 3]
    assert [HINT in line for _, line in lines] == [True, False, False, False]


def test_a_long_queue_name_does_not_push_the_counts_off_the_terminal(
    tap, connect, new_queue, capsys, monkeypatch
):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    monkeypatch.setenv("COLUMNS", "80")
    queue = new_queue("long" * 10)
    channel = connect("Ada").channel()
    channel.queue_declare(queue, durable=True)
    channel.basic_consume(queue, print)
    TapTable(tap).show()
    output = capsys.readouterr().out
    assert "long" in output
    assert "Redelivered" in output
