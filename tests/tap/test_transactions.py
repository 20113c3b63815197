"""In an AMQP transaction, what a client publishes and answers counts when it commits."""

import pytest
from pika import spec
from support.tap.amqp_talk import BROKER, CLIENT, ack, deliver, heard, hello, method, publish, subscribe
from support.waiting import until

from labkit.ledger import Outcome
from labkit.tap.amqp_events import Answered, Published, Requeued

SELECT = (CLIENT, method(spec.Tx.Select()))
COMMIT = [(CLIENT, method(spec.Tx.Commit())), (BROKER, method(spec.Tx.CommitOk()))]
ROLLBACK = [(CLIENT, method(spec.Tx.Rollback())), (BROKER, method(spec.Tx.RollbackOk()))]


def counted(said):
    """Return the names of the events that count: publishes, answers, and requeued deliveries."""
    return [
        type(event).__name__
        for event in heard([(CLIENT, hello()), *said])
        if isinstance(event, Published | Answered | Requeued)
    ]


def test_events_of_a_transaction_follow_its_commit():
    work = [*subscribe(), (BROKER, deliver(1)), (CLIENT, publish() + ack(1))]
    assert counted([SELECT, *work]) == []
    assert counted([SELECT, *work, *COMMIT]) == ["Published", "Answered"]
    assert counted([SELECT, *work, *ROLLBACK, *COMMIT]) == []


def test_after_a_rollback_the_client_holds_its_deliveries_again():
    work = [SELECT, *subscribe(), (BROKER, deliver(1) + deliver(2)), (CLIENT, ack(1)), *ROLLBACK]
    assert counted([*work, (CLIENT, ack(2, multiple=True)), *COMMIT]) == ["Answered"] * 2
    closed = (CLIENT, method(spec.Channel.Close(200, "", 0, 0))), (BROKER, method(spec.Channel.CloseOk()))
    assert counted([*work, *closed]) == ["Requeued"] * 2


@pytest.mark.parametrize("committed", [True, False], ids=["commit", "rollback"])
def test_a_transaction_is_counted_as_by_the_broker(tap, connect, queue, channel, committed):
    client = connect("client").channel()
    client.queue_declare(queue, durable=True)
    client.basic_publish("", queue, b"first")
    until(lambda: (found := client.basic_get(queue))[0] and found, "the message")
    client.tx_select()
    client.basic_publish("", queue, b"second")
    client.basic_ack(1)
    client.tx_commit() if committed else client.tx_rollback()
    outcomes = list(tap.ledger.outcomes().values())
    assert outcomes == ([Outcome.DONE, Outcome.WAITING] if committed else [Outcome.IN_FLIGHT])
    client.close()
    assert tap.ledger.counts().waiting == 1
    # RabbitMQ confirms that a channel is closed before the queue has its messages back.
    delivery, _, body = until(lambda: (found := channel.basic_get(queue))[0] and found, "the waiting message")
    assert (body, delivery.message_count) == (b"second" if committed else b"first", 0)
