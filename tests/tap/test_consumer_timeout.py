"""The tap's ledger stays correct when the broker ends a slow consumer. tests/core/test_outages.py has a restart."""

import contextlib

import pika
import pytest
from support.waiting import until

from labkit import charts, management
from labkit.brokers.faults import short_ack_timeout
from labkit.commands.tap.tap_table import TapTable
from labkit.ledger import Outcome
from labkit.results.one_run.task_history import task_history


def version_of(broker):
    with management.of(broker) as api:
        return tuple(int(part) for part in api.overview().rabbitmq_version.split(".")[:2])


def test_a_consumer_timeout_shows_its_code_and_reason_in_lines_timeline_and_history(
    broker, tap, connect, queue, capsys
):
    version = version_of(broker)
    with short_ack_timeout(broker, version, seconds=1) as possible:
        if not possible or version >= (4, 3):
            pytest.skip("this broker's timeout cannot be made short, or it does not close the channel")
        connection = connect("worker")
        channel = connection.channel()
        channel.queue_declare(queue, durable=True)
        channel.basic_publish("", queue, b"slow", pika.BasicProperties(message_id="slow"))
        channel.basic_consume(queue, lambda *_: None)
        with contextlib.suppress(pika.exceptions.ChannelClosedByBroker):
            until(lambda: connection.process_data_events(0.1) or tap.ledger.closures(), "the timeout")
    (closure,) = tap.ledger.closures()
    assert (closure.what, closure.name, closure.code) == ("channel", "worker", 406)
    assert "PRECONDITION_FAILED" in closure.reason and "timed out" in closure.reason
    TapTable(tap).show()
    assert f" [!] The broker closed worker's channel: {closure.code_and_reason}" in capsys.readouterr().out
    chart = charts.timeline(tap.ledger)
    assert closure.code_and_reason in chart.sentence
    assert any("406" in text.get_text() for axes in chart.axes for text in axes.texts)
    assert tap.ledger.outcome("slow") is Outcome.WAITING
    assert any(closure.code_and_reason in entry.note for entry in task_history(tap.ledger, "slow").entries)


@pytest.mark.parametrize("deleted", [False, True], ids=["timeout", "deleted"])
def test_the_reason_for_which_rabbitmq_4_3_cancels_a_consumer_is_shown(broker, tap, connect, queue, deleted):
    """Its late acknowledgement does not count: the task is in the queue again."""
    if version_of(broker) < (4, 3):
        pytest.skip("Before 4.3 the broker closes the channel instead.")
    connection = connect("worker")
    channel = connection.channel()
    arguments = {"x-queue-type": "quorum", "x-consumer-timeout": 600_000 if deleted else 1000}
    channel.queue_declare(queue, durable=True, arguments=arguments)
    channel.basic_publish("", queue, b"slow", pika.BasicProperties(message_id="slow"))
    tags = []
    channel.basic_consume(queue, lambda _, method, *__: tags.append(method.delivery_tag))
    until(lambda: connection.process_data_events(0.1) or tags, "the task")
    if deleted:
        connect("admin").channel().queue_delete(queue)
    until(lambda: connection.process_data_events(0.1) or tap.ledger.closures(), "the cancellation")
    (closure,) = tap.ledger.closures()
    reason = f"its queue {queue} was deleted" if deleted else "it took too long to acknowledge"
    assert closure.sentence == f"the broker canceled worker's consumer: {reason}"
    if not deleted:
        until(
            lambda: tap.ledger.counts().waiting == 1, lambda: f"it to be in the queue: {tap.ledger.counts()}"
        )
        channel.basic_ack(tags[0])
        connection.process_data_events(0.3)
        assert tap.ledger.outcome("slow") is Outcome.WAITING
        history = task_history(tap.ledger, "slow")
        assert any("the broker canceled its consumer" in entry.note for entry in history.entries)
