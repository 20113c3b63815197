"""Tasks that leave a queue without a frame to the tap are recorded as dead-lettered or unknown, not as waiting."""

import asyncio
import threading
from contextlib import closing

import pika
import pytest
from pika import spec
from support.tap.amqp_talk import BROKER, CLIENT, Wire, hello, method, publish
from support.waiting import until

from labkit.ledger import Kind, Outcome
from labkit.ledger.routing import QueueSettings
from labkit.tap.missing_tasks import DepthCheck, QueueDepth


def test_expired_tasks_are_unknown_or_dead_lettered_and_others_stay_in_the_queue(tap, connect, new_queue):
    plain, moving, dead, kept = (new_queue() for _ in range(4))
    channel, ledger = connect("sender").channel(), tap.ledger
    away = {"x-message-ttl": 100, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}
    for queue, arguments in ((plain, {}), (dead, {}), (moving, away), (kept, {})):
        channel.queue_declare(queue, durable=True, arguments=arguments)
    for queue, properties in ((plain, {"expiration": "100"}), (moving, {}), (kept, {}), (kept, {})):
        channel.basic_publish("", queue, b"x", pika.BasicProperties(message_id=queue, **properties))
    until(lambda: ledger.counts().published == 4, "the tap to see all")
    until(lambda: ledger.counts().waiting == 2, lambda: f"two to wait: {ledger.outcomes()}")
    assert ledger.outcomes() == {
        plain: Outcome.UNKNOWN,
        moving: Outcome.DEAD_LETTERED,
        kept: Outcome.WAITING,
        f"{kept} (2)": Outcome.WAITING,
    }
    ledger.record_depths(
        {
            queue: channel.queue_declare(queue, passive=True).method.message_count
            for queue in (plain, moving, dead, kept)
        }
    )
    assert ledger.counts().adds_up, ledger.counts().problems
    notes = {event.task_id: event.note for event in ledger.events({Kind.VANISHED, Kind.DEAD_LETTERED})}
    assert notes == {
        plain: "its time to live expired",
        moving: f"the broker moved it from {moving} to {dead}",
    }
    reader = connect("reader").channel()  # a worker that fetches it there gets the same task
    until(lambda: reader.basic_get(dead, auto_ack=False)[0], "the dead letter")
    until(lambda: ledger.outcome(moving) is Outcome.IN_FLIGHT, "the tap to recognise it")


def test_a_task_beyond_its_delivery_limit_is_unknown(tap, connect, new_queue):
    queue, ledger = new_queue(), tap.ledger
    channel = connect("worker").channel()
    channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "quorum", "x-delivery-limit": 1})
    channel.basic_publish("", queue, b"cannot be done")
    for _ in range(2):
        until(
            lambda: (
                (found := channel.basic_get(queue))[0] and not channel.basic_reject(found[0].delivery_tag)
            ),
            "it",
        )
    until(lambda: ledger.counts().unknown == 1, lambda: f"it to be gone: {ledger.counts()}")


@pytest.mark.parametrize("deleted", [True, False], ids=["deleted", "purged"])
def test_tasks_of_a_queue_that_was_emptied_without_the_tap_are_unknown(tap, connect, queue, channel, deleted):
    sender = connect("sender").channel()
    sender.queue_declare(queue, durable=True)
    sender.basic_publish("", queue, b"x")
    until(lambda: tap.ledger.counts().waiting == 1, "the task")
    until(lambda: channel.queue_declare(queue, passive=True).method.message_count, "the message")
    channel.queue_delete(queue) if deleted else channel.queue_purge(queue)
    until(lambda: tap.ledger.counts().unknown == 1, lambda: f"it to be gone: {tap.ledger.counts()}")


@pytest.mark.parametrize("how", ["exclusive", "auto_delete"])
def test_tasks_that_rabbitmq_deletes_with_their_queue_are_lost(tap, connect, queue, how):
    client = connect("client")
    channel = client.channel()
    channel.queue_declare(queue, **{how: True})
    tap._recorder.queues.only = ("*",)  # what is exclusive counts as well
    channel.basic_qos(prefetch_count=1)
    channel.basic_consume(queue, lambda *_: None)
    for body in (b"held", b"waiting"):
        channel.basic_publish("", queue, body)
    until(lambda: tap.ledger.counts().in_flight == 1, "a task to be held")
    client.close()
    until(lambda: tap.ledger.counts().lost == 2, lambda: f"both to be lost: {tap.ledger.counts()}")
    (note,) = {event.note for event in tap.ledger.events({Kind.LOST})}
    assert note == f"RabbitMQ deleted {queue} " + (
        "when its connection closed" if how == "exclusive" else "after its last consumer left"
    )


@pytest.mark.parametrize("deleted", [True, False], ids=["deleted", "purged"])
def test_tasks_of_a_queue_that_a_client_empties_are_lost(tap, connect, queue, deleted):
    client = connect("client").channel()
    client.queue_declare(queue, durable=True)
    for _ in range(2):
        client.basic_publish("", queue, b"x")
    until(lambda: client.basic_get(queue)[0], "the first one, which the client holds")
    client.queue_delete(queue) if deleted else client.queue_purge(queue)
    assert (tap.ledger.counts().in_flight, tap.ledger.counts().lost) == (1, 1)
    (event,) = tap.ledger.events({Kind.LOST})
    assert event.note == f"{queue} was {'deleted' if deleted else 'purged'}"


def test_a_dead_letter_keeps_its_own_routing_key_if_its_queue_has_none_for_it(tap, connect, new_queue):
    work, dead, other = (new_queue(name) for name in ("work", "dead", "other"))
    channel = connect("sender").channel()
    exchange = f"{work}.exchange"
    channel.exchange_declare(exchange, "topic", auto_delete=True)
    channel.queue_declare(
        work, durable=True, arguments={"x-message-ttl": 100, "x-dead-letter-exchange": exchange}
    )
    for queue, key in ((dead, "orders.*"), (other, "mails.*")):
        channel.queue_declare(queue, durable=True)
        channel.queue_bind(queue, exchange, key)
    channel.queue_bind(work, "amq.topic", f"orders.{work}")
    channel.basic_publish("amq.topic", f"orders.{work}", b"x")
    until(lambda: tap.ledger.counts().dead_lettered, lambda: f"the dead letter: {tap.ledger.counts()}")
    (event,) = tap.ledger.events({Kind.DEAD_LETTERED})
    assert event.note == f"the broker moved it from {work} to {dead}"


def test_tasks_that_the_broker_does_not_read_during_a_resource_alarm_are_not_missing(monkeypatch):
    with closing(asyncio.new_event_loop()) as loop:
        wire = Wire(loop)
        wire.talk([(CLIENT, hello()), (CLIENT, publish())])
        missing = DepthCheck(wire.book, pika.ConnectionParameters())
        monkeypatch.setattr(missing, "_depth", lambda queue: QueueDepth(0, 0))
        wire.say(BROKER, method(spec.Connection.Blocked("low on disk"), 0))
        assert [missing.check() for _ in range(3)] == [0, 0, 0]
        wire.say(BROKER, method(spec.Connection.Unblocked(), 0))
        assert [missing.check() for _ in range(2)] == [0, 1]


@pytest.mark.parametrize(
    ("queue_type", "outage_before", "gone"),
    [
        ("classic", "", "1"),
        ("classic", "2", "1"),
        ("classic", "3", "2"),
        ("quorum", "3", "1"),
        ("", "3", "2"),
    ],
)
def test_the_oldest_task_is_missing_unless_a_transient_one_was_queued_in_an_outage(
    monkeypatch, queue_type, outage_before, gone
):
    with closing(asyncio.new_event_loop()) as loop:
        wire = Wire(loop)
        ledger = wire.ledger
        wire.say(CLIENT, hello())
        for task_id, mode in (("1", "Persistent"), ("2", "Transient"), ("3", "Transient")):
            if task_id == outage_before:
                ledger.record(Kind.BROKER_DOWN)
                ledger.record(Kind.BROKER_UP)
            wire.talk([(CLIENT, publish(message_id=task_id, delivery_mode=pika.DeliveryMode[mode]))])
        if queue_type:
            ledger.routing.queues[ledger.routing.queue_of["1"]] = QueueSettings(queue_type)
        missing = DepthCheck(wire.book, pika.ConnectionParameters())
        monkeypatch.setattr(missing, "_depth", lambda queue: QueueDepth(2, 0))
        assert [missing.check() for _ in range(2)] == [0, 1]
        assert ledger.task_ids(Outcome.UNKNOWN) == [gone]


def test_routes_do_not_change_while_missing_tasks_are_looked_for(monkeypatch):
    """Another thread may bind queues at any time; a dictionary that changes meanwhile would end the search."""
    with closing(asyncio.new_event_loop()) as loop:
        wire = Wire(loop)
        wire.talk([(CLIENT, hello()), (CLIENT, publish())])
        missing, find_queues, changed = DepthCheck(wire.book, pika.ConnectionParameters()), [], []
        monkeypatch.setattr(missing, "_depth", lambda queue: QueueDepth(0, 0))

        def change():
            with wire.book.locked:
                changed.append(True)

        def dead_letter_queues(queue):
            thread = threading.Thread(target=change)
            thread.start()
            thread.join(0.1)
            find_queues.append((thread, list(changed)))
            return set()

        monkeypatch.setattr(wire.book.queues, "dead_letter_queues", dead_letter_queues)
        missing.check()
        threads, found = zip(*find_queues, strict=True)
        assert found == ([],), "another thread changed the routes"
        [thread.join() for thread in threads]
        assert changed == [True]


def test_a_task_is_followed_through_delay_queues_that_route_by_its_key(
    tap, ledger, connect, channel, new_queue
):
    """Celery delays tasks for quorum queues this way."""
    first, second, last = new_queue(), new_queue(), new_queue()
    publisher = connect("publisher").channel()
    for queue, next_exchange in ((last, None), (second, last), (first, second)):
        publisher.exchange_declare(queue, "topic", auto_delete=True)
        arguments = {"x-dead-letter-exchange": next_exchange} if next_exchange else {}
        publisher.queue_declare(queue, durable=True, arguments=arguments)
        publisher.queue_bind(queue, queue, "1.#")
    publisher.basic_publish(first, "1.emails", b"later")

    def end_delay(queue, next_queue):
        with tap._missing._lock:  # no check may see the message between two queues
            delivery = until(lambda: channel.basic_get(queue)[0], "the message")
            channel.basic_reject(delivery.delivery_tag, requeue=False)
            until(lambda: channel.queue_declare(next_queue, passive=True).method.message_count, "the move")
        tap.find_missing()
        return list(ledger.outcomes().values())

    assert end_delay(first, second) == [Outcome.WAITING]
    assert end_delay(second, last) == [Outcome.DEAD_LETTERED]
