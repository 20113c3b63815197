"""How the recorder matches messages with tasks and connections with workers, and what it counts; without a network."""

import asyncio

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule
from pika import spec
from support.tap.amqp_talk import (
    BROKER,
    CLIENT,
    B,
    Q,
    Wire,
    ack,
    content,
    deliver,
    hello,
    method,
    publish,
    subscribe,
    turn,
)

from labkit import charts
from labkit.ledger import Kind, Ledger, Outcome
from labkit.management.api_objects import Queue
from labkit.management.topology import Topology
from labkit.tap.traffic_recorder import MOST_KEPT, TrafficRecorder
from labkit.tasks import Task


@pytest.fixture
def loop():
    made = asyncio.new_event_loop()
    yield made
    made.close()


@pytest.fixture
def recorder():
    return TrafficRecorder(Ledger())


@pytest.fixture
def connect(loop, recorder):
    """A function that opens a connection through the tap with this name, and passes frames through it."""

    def connected(name, *talk):
        wire = Wire(loop, recorder)
        wire.say(CLIENT, hello(name))
        wire.talk(talk)
        return wire

    return connected


def events(recorder, *kinds):
    return [(event.kind.name, event.task_id, event.worker) for event in recorder.ledger.events(kinds or None)]


# --- which task ------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("properties", "task_id"),
    [
        ({"message_id": "m", "headers": {"id": "h"}, "correlation_id": "c"}, "m"),
        ({"headers": {"id": "h"}, "correlation_id": "c"}, "h"),
        ({"headers": {"id": 5}, "correlation_id": "c"}, "message#1"),
        ({}, "message#1"),
    ],
)
def test_a_task_is_named_after_its_message_id_the_header_id_or_a_number(
    connect, recorder, properties, task_id
):
    connect("sender", (CLIENT, publish(b"one..", **properties)))
    connect("worker", *subscribe(), (BROKER, deliver(1, b"one..", **properties)), (CLIENT, ack(1)))
    assert recorder.ledger.outcomes() == {task_id: Outcome.DONE}
    assert recorder.ledger.task(task_id).cost == 2


def test_equal_messages_without_ids_are_counted_correctly(connect, recorder):
    connect("sender", *[(CLIENT, publish(b"same"))] * 5)
    worker = connect("worker", *subscribe(), *[(BROKER, deliver(n, b"same")) for n in range(1, 6)])
    assert recorder.ledger.counts().in_flight == 5
    worker.say(CLIENT, ack(3, multiple=True))
    counts = recorder.ledger.counts()
    assert (counts.published, counts.done, counts.in_flight) == (5, 3, 2)


def test_many_messages_may_have_one_correlation_id(connect, recorder):
    """It may be a customer's or a trace's id. It still helps to tell the messages apart."""
    connect("sender", *[(CLIENT, publish(b"x", correlation_id=c)) for c in ("blue", "red", "red")])
    worker = connect(
        "worker", *subscribe(), (BROKER, deliver(1, b"x", correlation_id="red")), (CLIENT, ack(1))
    )
    assert recorder.ledger.counts().published == 3 and recorder.ledger.outcome("message#2") is Outcome.DONE
    worker.talk([(BROKER, deliver(2, b"x", correlation_id="red")), (CLIENT, ack(2))])
    assert recorder.ledger.counts().done == 2 and recorder.ledger.counts().done_twice == 0


def test_a_redelivery_is_matched_with_a_requeued_message_first(connect, recorder):
    connect("sender", *[(CLIENT, publish(b"same"))] * 3)
    first = connect("worker-1", *subscribe(), (BROKER, deliver(1, b"same")))
    first.tap.side_closed(client=True)
    connect("worker-2", *subscribe(), (BROKER, deliver(1, b"same", redelivered=True)))
    assert events(recorder, Kind.REDELIVERED) == [("REDELIVERED", "message#1", "worker-2")]
    connect("worker-3", *subscribe(), (BROKER, deliver(1, b"same")))
    assert events(recorder, Kind.DELIVERED)[-1] == ("DELIVERED", "message#2", "worker-3")


@pytest.mark.parametrize("properties", [{}, {"message_id": "m"}])
def test_a_redelivery_may_pass_before_the_end_of_the_connection_that_held_the_task(
    connect, recorder, properties
):
    """The broker requeues at once, and says that it has closed a channel on another connection than the redelivery."""
    connect("sender", (CLIENT, publish(b"x", **properties)))
    first = connect("worker-1", *subscribe(), (BROKER, deliver(1, b"x", **properties)))
    connect("worker-2", *subscribe(), (BROKER, deliver(1, b"x", True, **properties)), (CLIENT, ack(1)))
    first.talk(
        [(CLIENT, method(spec.Channel.Close(200, "", 0, 0))), (BROKER, method(spec.Channel.CloseOk()))]
    )
    assert list(recorder.ledger.outcomes().values()) == [Outcome.DONE]
    assert [event[1:] for event in events(recorder, Kind.REQUEUED)] == [
        ("m" if properties else "message#1", "worker-1")
    ]


def test_a_header_added_by_the_broker_does_not_change_the_fingerprint(connect, recorder):
    connect("sender", (CLIENT, publish(b"x", headers={"mine": 1})))
    connect("worker", *subscribe(), (BROKER, deliver(1, b"x", headers={"mine": 1, "x-delivery-count": 2})))
    assert recorder.ledger.counts().published == 1


def test_a_message_that_was_published_elsewhere_is_a_task_once_it_is_delivered(connect, recorder):
    worker = connect(
        "worker", *subscribe(), (BROKER, deliver(1, b"x")), (BROKER, deliver(2, b"y", message_id="m"))
    )
    assert recorder.ledger.outcomes() == {"message#1": Outcome.IN_FLIGHT, "m": Outcome.IN_FLIGHT}
    worker.say(CLIENT, ack(2, multiple=True))
    assert recorder.ledger.counts().done == 2


def test_a_message_with_an_unknown_body_is_a_task(connect, recorder):
    connect("sender", (CLIENT, publish(b'{"broken', content_type="application/json", message_id="j")))
    connect("sender", (CLIENT, publish(b"\xff\xfe", message_id="bytes")))
    assert recorder.ledger.counts().published == 2


def test_only_the_beginning_of_a_large_body_is_kept(connect, recorder):
    connect("sender", (CLIENT, publish(b"First.." + b" " * 50_000, message_id="large")))
    task = recorder.ledger.task("large")
    assert task.cost == 2 and task.body.startswith(b"First..") and len(task.body) <= MOST_KEPT


@pytest.mark.parametrize(
    "labels",
    [
        {"message_id": "order-1"},
        {"headers": {"id": "order-1"}},
        {"correlation_id": "order-1"},
        {"message_id": "order-1", "correlation_id": "order-1"},
    ],
)
@pytest.mark.parametrize("first", ["result", "ack"])
def test_a_result_that_carries_the_id_of_its_task_is_a_message_of_its_own(connect, recorder, labels, first):
    connect("sender", (CLIENT, publish(b"1 + 2", **labels)))
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, b"1 + 2", **labels)))
    answer = publish(b"3", queue="results", **labels)
    worker.say(CLIENT, answer + ack(1) if first == "result" else ack(1) + answer)
    assert list(recorder.ledger.outcomes().values()) == [Outcome.DONE, Outcome.WAITING]
    assert (
        worker.tap.observer.client.acknowledged
        == recorder.ledger.worker_records()["worker"].acknowledged
        == 1
    )
    reader = connect("reader", *subscribe("results"), (BROKER, deliver(1, b"3", **labels)), (CLIENT, ack(1)))
    assert list(recorder.ledger.outcomes().values()) == [Outcome.DONE] * 2
    assert recorder.ledger.done_twice() == [] and reader.tap.observer.client.acknowledged == 1


def test_a_result_with_the_job_id_of_its_task_in_its_body_is_a_message_of_its_own(connect, recorder):
    job, answer = b'{"job_id": "order-1", "sum": [1, 2]}', b'{"job_id": "order-1", "answer": 3}'
    connect("sender", (CLIENT, publish(job)))
    connect(
        "worker", *subscribe(), (BROKER, deliver(1, job)), (CLIENT, publish(answer, queue="results") + ack(1))
    )
    assert recorder.ledger.outcomes() == {"order-1": Outcome.DONE, "order-1 (2)": Outcome.WAITING}


def test_two_messages_with_one_id_are_two_tasks_in_any_order(connect, recorder):
    connect("sender", *[(CLIENT, publish(body, message_id="m")) for body in (b"a", b"b", b"b")])
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, b"b", message_id="m")), (CLIENT, ack(1)))
    assert recorder.ledger.outcomes() == {
        "m": Outcome.WAITING,
        "m (2)": Outcome.DONE,
        "m (3)": Outcome.WAITING,
    }
    worker.talk([(BROKER, deliver(n, body, message_id="m")) for n, body in ((2, b"a"), (3, b"b"))])
    worker.say(CLIENT, ack(0, multiple=True))
    assert recorder.ledger.counts().done == 3 and not recorder.ledger.done_twice()


def test_an_id_that_is_delivered_again_without_the_redelivered_flag_is_a_new_task(connect, recorder):
    worker = connect("worker", *subscribe())
    for tag in (1, 2):
        worker.talk([(BROKER, deliver(tag, b"x", message_id="m")), (CLIENT, ack(tag))])
    assert recorder.ledger.outcomes() == {"m": Outcome.DONE, "m (2)": Outcome.DONE}


def test_a_task_that_the_labs_own_producer_publishes_twice_is_done_twice(connect, recorder):
    recorder.ledger.add([Task("m", b"x")])
    recorder.ledger.record(Kind.PUBLISHED, "m")
    worker = connect("worker", *subscribe())
    for tag in (1, 2):
        worker.talk([(BROKER, deliver(tag, b"x", message_id="m")), (CLIENT, ack(tag))])
    worker.say(CLIENT, publish(b"its result", queue="results", message_id="m"))
    assert recorder.ledger.outcomes() == {"m": Outcome.DONE, "m (2)": Outcome.WAITING}
    assert recorder.ledger.done_twice() == ["m"]


# --- retries ---------------------------------------------------------------------------------


@pytest.mark.parametrize("properties", [{}, {"message_id": "m"}])
def test_a_task_that_is_republished_and_then_acknowledged_stays_one_task(connect, recorder, properties):
    connect("sender", (CLIENT, publish(b"x", **properties)))
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, b"x", **properties)))
    worker.say(CLIENT, publish(b"x", headers={"attempt": 2}, **properties) + ack(1))
    assert len(events(recorder, Kind.DELAYED)) == 1 and recorder.ledger.counts().waiting == 1
    worker.talk([(BROKER, deliver(2, b"x", **properties)), (CLIENT, ack(2))])
    assert list(recorder.ledger.outcomes().values()) == [Outcome.DONE]
    assert recorder.ledger.worker_records()["worker"].acknowledged == 2, "the broker counts both"


def test_a_task_in_a_retry_queue_that_dead_letters_back_stays_one_task(connect, recorder):
    back = {"x-message-ttl": 50, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "tasks"}
    connect("sender", *declared("later", arguments=back), (CLIENT, publish(b"x")))
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, b"x")))
    worker.say(CLIENT, publish(b"x", queue="later") + ack(1))
    death = {"x-death": [{"queue": "later", "reason": "expired", "count": 1}]}
    worker.talk([(BROKER, deliver(2, b"x", headers=death)), (CLIENT, ack(2))])
    assert recorder.ledger.outcomes() == {"message#1": Outcome.DONE}


def test_a_copy_may_be_answered_before_its_original(connect, recorder):
    """Rascal publishes a failed message again, rejects the copy, and then acknowledges the original."""
    connect(
        "sender", *declared_with({"x-dead-letter-exchange": "dead"}), (CLIENT, publish(b"x", message_id="m"))
    )
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, b"x", message_id="m")))
    worker.talk(
        [
            (CLIENT, publish(b"x", message_id="m", headers={"error": "no such city"})),
            (BROKER, deliver(2, b"x", message_id="m")),
            (CLIENT, method(B.Reject(2, False)) + ack(1)),
        ]
    )
    assert recorder.ledger.outcomes() == {"m": Outcome.DEAD_LETTERED}
    client, (row,) = worker.tap.observer.client, recorder.ledger.worker_records().values()
    assert (client.held, client.acknowledged, row.acknowledged) == ({}, 1, 1)


def test_a_task_that_is_parked_with_its_error_is_dead_lettered_by_its_worker(connect, recorder):
    connect("sender", (CLIENT, publish(b"x", message_id="m")))
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, b"x", message_id="m")))
    parked = publish(b"x", queue="parked", message_id="m", headers={"x-error": "no such city"})
    worker.say(CLIENT, parked + ack(1))
    assert recorder.ledger.outcomes() == {"m": Outcome.DEAD_LETTERED}


def test_an_identical_message_to_another_queue_is_a_message_of_its_own(connect, recorder):
    connect("sender", (CLIENT, publish(b"x", message_id="m")))
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, b"x", message_id="m")))
    worker.say(CLIENT, publish(b"x", queue="next", message_id="m") + ack(1))
    assert recorder.ledger.outcomes() == {"m": Outcome.DONE, "m (2)": Outcome.WAITING}


# --- expired messages that the broker moves --------------------------------------------------


def test_a_message_that_expires_in_a_delay_queue_is_the_same_task_in_the_next_one(connect, recorder):
    connect("sender", *[(CLIENT, publish(b"reminder %d" % n, queue="later")) for n in range(3)])
    death = {"x-death": [{"queue": "later", "reason": "expired", "count": 1, "exchange": ""}]}
    worker = connect("worker", *subscribe())
    for n in range(3):
        worker.talk([(BROKER, deliver(n + 1, b"reminder %d" % n, headers=death)), (CLIENT, ack(n + 1))])
    assert recorder.ledger.outcomes() == dict.fromkeys(("message#1", "message#2", "message#3"), Outcome.DONE)


# --- consumers -------------------------------------------------------------------------------


def test_three_channels_with_prefetch_1_hold_three_tasks_with_unknown_parallelism(connect, recorder):
    one = [(CLIENT, method(B.Qos(prefetch_count=1), channel)) for channel in (1, 2, 3)]
    worker = connect("worker", *one)
    for channel in (1, 2, 3):
        worker.talk([*subscribe(channel=channel), (BROKER, deliver(1, b"%d" % channel, channel=channel))])
    (row,) = recorder.ledger.worker_records().values()
    assert (len(row.held), row.lanes) == (3, [])
    worker.talk([(CLIENT, ack(1, channel=channel)) for channel in (1, 2, 3)])
    assert sorted(span.lane for span in recorder.ledger.spans()) == [0, 1, 2]
    assert recorder.ledger.counts().done == 3


def test_consumers_of_one_connection_may_differ_in_automatic_acknowledgement(connect, recorder):
    worker = connect(
        "worker",
        *subscribe("logs", "automatic", no_ack=True),
        (BROKER, deliver(1, b"a line", consumer="automatic")),
        *subscribe("tasks", "manual"),
        (BROKER, deliver(2, b"a task", consumer="manual") + deliver(3, b"another", consumer="automatic")),
        (CLIENT, ack(2)),
    )
    counts, (row,) = recorder.ledger.counts(), recorder.ledger.worker_records().values()
    assert (counts.handed_over, counts.done, counts.in_flight) == (2, 1, 0)
    assert (row.delivered, row.automatic, row.acknowledged) == (3, 2, 1)
    worker.tap.side_closed(client=True)
    assert recorder.ledger.counts() == counts


# --- which queues and messages count ---------------------------------------------------------


@pytest.mark.parametrize(
    "declare",
    [
        {"queue": "reply", "exclusive": True},
        {"queue": ""},
        {"queue": "celery@host.celery.pidbox", "auto_delete": True},
    ],
)
def test_the_private_queues_of_a_client_do_not_count_and_are_listed(connect, recorder, declare):
    queue = declare["queue"] or "amq.gen-1"
    worker = connect(
        "worker",
        (CLIENT, method(Q.Declare(**declare))),
        (BROKER, method(Q.DeclareOk(queue, 0, 0))),
        (CLIENT, publish(b"chatter", queue=queue)),
        *subscribe(queue=queue),
        (BROKER, deliver(1, b"chatter")),
        (CLIENT, ack(1)),
    )
    assert len(recorder.ledger) == 0 and worker.tap.observer.client.held == {}
    assert list(recorder.queues.left_out) == [queue]


def test_a_message_to_an_exchange_is_a_task_if_it_reaches_a_task_queue(connect, recorder):
    connect(
        "sender",
        (CLIENT, publish(b"nobody's", exchange="logs")),
        (CLIENT, method(Q.Bind(queue="tasks", exchange="logs", routing_key="#"))),
        (CLIENT, publish(b"a task", exchange="logs")),
    )
    assert recorder.ledger.counts().published == 1


@pytest.mark.parametrize("properties", [{}, {"message_id": "m"}])
def test_a_message_routed_to_two_queues_is_two_tasks(connect, recorder, properties):
    connect(
        "sender",
        (CLIENT, method(spec.Confirm.Select())),
        *((CLIENT, method(Q.Bind(queue=queue, exchange="orders"))) for queue in ("tasks", "others")),
        (CLIENT, publish(b"x", exchange="orders", **properties)),
        (BROKER, method(B.Ack(1))),
    )
    assert recorder.ledger.counts().waiting == 2 and len(events(recorder, Kind.CONFIRMED)) == 2
    one = connect("one", *subscribe(), (BROKER, deliver(1, b"x", **properties)))
    two = connect("two", *subscribe("others"), (BROKER, deliver(1, b"x", **properties)), (CLIENT, ack(1)))
    assert (recorder.ledger.counts().in_flight, recorder.ledger.counts().done) == (1, 1)
    one.tap.side_closed(client=True)
    two.talk([*subscribe(tag="d"), (BROKER, deliver(2, b"x", True, "d", **properties)), (CLIENT, ack(2))])
    assert (recorder.ledger.counts().done, recorder.ledger.counts().done_twice) == (2, 0)


def test_an_exchange_that_hashes_sends_each_message_to_one_of_its_queues(connect, recorder):
    connect(
        "sender",
        (CLIENT, method(spec.Exchange.Declare(exchange="shards", type="x-consistent-hash"))),
        *((CLIENT, method(Q.Bind(queue=queue, exchange="shards", routing_key="1"))) for queue in "ab"),
        *((CLIENT, publish(b"x", queue=key, exchange="shards")) for key in ("1", "2")),
    )
    assert recorder.ledger.counts().waiting == 2
    for queue in "ab":
        connect(queue, *subscribe(queue), (BROKER, deliver(1, b"x")), (CLIENT, ack(1)))
    assert recorder.ledger.counts().done == recorder.ledger.counts().published == 2


def test_routes_go_through_bound_exchanges(connect, recorder):
    def bound(source, destination):
        return CLIENT, method(spec.Exchange.Bind(destination=destination, source=source))

    connect(
        "sender",
        *(bound("all", "some"), bound("some", "few"), bound("few", "all"), bound("all", "none")),  # a circle
        (CLIENT, publish(b"nobody's", exchange="all")),
        (CLIENT, method(Q.Bind(queue="tasks", exchange="few", routing_key="#"))),
        (CLIENT, publish(b"a task", exchange="all")),
        (CLIENT, publish(b"nobody's", exchange="none")),
    )
    assert recorder.ledger.counts().published == 1


def test_an_auto_delete_queue_counts_unless_it_is_for_replies(connect, recorder):
    connect(
        "client",
        *declared("replies", auto_delete=True),
        *declared("tasks", auto_delete=True),
        (CLIENT, publish(b"a question", reply_to="replies")),
        (CLIENT, publish(b"an answer", queue="replies", correlation_id="1")),
    )
    assert recorder.ledger.counts().published == 1 and list(recorder.queues.left_out) == ["replies"]


def test_queues_may_be_named_by_a_pattern():
    recorder = TrafficRecorder(Ledger(), queues=["jobs.*"])
    assert [recorder.queues.holds_tasks(name) for name in ("jobs.fast", "amq.gen-1", "other")] == [
        True,
        False,
        False,
    ]
    assert TrafficRecorder(Ledger(), queues=["*"]).queues.holds_tasks("amq.gen-1")
    assert TrafficRecorder(Ledger(), queues=["jobs[eu]"]).queues.holds_tasks("jobs[eu]")


# --- what happens to a message ---------------------------------------------------------------


def rejected(connect, *declared):
    connect("sender", *declared, (CLIENT, publish(b"x", message_id="m")))
    return connect(
        "worker",
        *subscribe(),
        (BROKER, deliver(1, b"x", message_id="m")),
        (CLIENT, method(B.Reject(1, False))),
    )


def declared_with(arguments):
    return declared("tasks", arguments=arguments)


def declared(queue, **how):
    return [(CLIENT, method(Q.Declare(queue=queue, **how))), (BROKER, method(Q.DeclareOk(queue, 0, 0)))]


def test_a_rejected_message_is_lost_if_its_queue_has_no_dead_letter_exchange(connect, recorder):
    rejected(connect, *declared_with({}))
    assert recorder.ledger.outcomes() == {"m": Outcome.LOST}


def test_a_rejected_message_is_dead_lettered_if_its_queue_has_a_dead_letter_exchange(connect, recorder):
    rejected(connect, *declared_with({"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}))
    assert recorder.ledger.outcomes() == {"m": Outcome.DEAD_LETTERED}


def test_a_dead_letter_exchange_may_come_from_a_policy(loop):
    known = Topology([Queue("tasks", policy={"dead-letter-exchange": ""})])
    recorder = TrafficRecorder(Ledger(), request_topology=lambda: recorder.update_topology(known))
    wire = Wire(loop, recorder)
    wire.talk(
        [
            (CLIENT, hello()),
            *subscribe(),
            (BROKER, deliver(1, b"x", message_id="m")),
            (CLIENT, method(B.Reject(1, False))),
        ]
    )
    assert recorder.ledger.outcomes() == {"m": Outcome.DEAD_LETTERED}


def test_a_queue_that_dead_letters_into_itself_is_named(connect, recorder):
    """Its deliveries say in x-death that they come from it."""
    worker = rejected(connect, *declared_with({"x-dead-letter-exchange": ""}))
    for tag in (2, 3):
        history = [{"queue": "tasks", "reason": "rejected", "count": tag - 1, "exchange": ""}]
        again = deliver(tag, b"x", message_id="m", headers={"x-death": history})
        worker.talk([(BROKER, again), (CLIENT, method(B.Reject(tag, False)))])
    assert recorder.ledger.outcomes() == {"m": Outcome.WAITING}
    assert recorder.ledger.circular_queues() == ["tasks"]
    assert "tasks dead-letters into itself" in charts.timeline(recorder.ledger).sentence


@pytest.mark.parametrize(
    ("known", "reason"),
    [
        ([Queue("tasks")], "it took too long to acknowledge"),
        ([Queue("other")], "its queue tasks was deleted"),
        ([], "its queue tasks was deleted, or it took too long to acknowledge"),
    ],
    ids=["late", "deleted", "no answer"],
)
def test_the_queue_shows_why_rabbitmq_cancelled_a_consumer(loop, known, reason):
    """From RabbitMQ 4.3 on it cancels a consumer that takes too long; any version does when the queue is deleted."""
    recorder = TrafficRecorder(Ledger())
    wire = Wire(loop, recorder)
    wire.talk([(CLIENT, hello()), *subscribe(), (BROKER, deliver(1)), (BROKER, method(B.Cancel("c", True)))])
    assert not recorder.ledger.closures()
    recorder.update_topology(Topology(known))
    assert [closure.reason for closure in recorder.ledger.closures()] == [reason]


def test_a_dead_lettered_task_is_recognised_in_the_other_queue(connect, recorder):
    connect("sender", *declared_with({"x-dead-letter-exchange": ""}), (CLIENT, publish(b"x")))
    worker = connect("worker", *subscribe(), (BROKER, deliver(1, b"x")), (CLIENT, method(B.Reject(1, False))))
    worker.talk(
        [*subscribe(queue="dead", tag="d"), (BROKER, deliver(2, b"x", consumer="d")), (CLIENT, ack(2))]
    )
    assert recorder.ledger.outcomes() == {"message#1": Outcome.DONE}


def test_a_message_that_no_queue_takes_is_unroutable_and_its_confirm_does_not_change_that(connect, recorder):
    select = method(spec.Confirm.Select())
    returned = content(B.Return(312, "NO_ROUTE", "", "nowhere"), b"same")
    connect(
        "sender",
        (CLIENT, select + publish(b"other") + publish(b"same", queue="nowhere") + publish(b"same")),
        (BROKER, returned + ack(3, multiple=True)),
    )
    assert recorder.ledger.outcomes() == {
        "message#1": Outcome.WAITING,
        "message#2": Outcome.UNROUTABLE,
        "message#3": Outcome.WAITING,
    }
    confirmed = [task_id for _, task_id, _ in events(recorder, Kind.CONFIRMED)]
    assert confirmed == ["message#1", "message#3"]
    connect("worker", *subscribe(), (BROKER, deliver(1, b"same")))
    assert recorder.ledger.outcomes()["message#3"] is Outcome.IN_FLIGHT


def test_a_returned_message_is_unroutable_without_confirms_too(connect, recorder):
    returned = content(B.Return(312, "NO_ROUTE", "", "nowhere"), b"x")
    connect("sender", (CLIENT, publish(b"x", queue="nowhere")), (BROKER, returned))
    assert recorder.ledger.outcomes() == {"message#1": Outcome.UNROUTABLE}


def test_a_returned_message_that_was_no_task_is_ignored(connect, recorder):
    returned = content(B.Return(312, "NO_ROUTE", "events", "x"), b"x", message_id="m")
    connect("sender", (CLIENT, publish(b"x", exchange="events", message_id="m")), (BROKER, returned))
    assert recorder.ledger.counts().published == 0


def test_a_message_that_the_broker_refuses_with_a_nack_is_lost(connect, recorder):
    talk = (CLIENT, method(spec.Confirm.Select()) + publish(b"x")), (BROKER, method(B.Nack(1)))
    connect("sender", *talk)
    assert recorder.ledger.counts().lost == 1


def test_a_task_with_automatic_acknowledgement_stays_handed_over(connect, recorder):
    worker = connect("worker", *subscribe(no_ack=True), (BROKER, deliver(1, b"x", message_id="m")))
    assert recorder.ledger.outcomes() == {"m": Outcome.HANDED_OVER}
    assert worker.tap.observer.client.held == {}
    worker.tap.side_closed(client=True)
    assert recorder.ledger.outcomes() == {"m": Outcome.HANDED_OVER}


@pytest.mark.parametrize(
    ("prefetch", "concurrency", "note"), [(1, None, "foreign 1"), (5, None, "foreign"), (5, 2, "foreign 2")]
)
def test_parallelism_is_known_with_prefetch_1_or_when_it_is_given(loop, prefetch, concurrency, note):
    wire = Wire(loop, TrafficRecorder(Ledger(), parallel=concurrency))
    wire.talk([(CLIENT, hello() + method(B.Qos(prefetch_count=prefetch))), *subscribe()])
    assert [event.note for event in wire.ledger.events({Kind.CONNECTED})] == [note]


# --- connections and workers -----------------------------------------------------------------


def test_a_client_that_declares_its_parallel_tasks_acknowledges_after_the_work(loop, recorder):
    Wire(loop, recorder).talk([(CLIENT, hello(at_once=1)), *subscribe()])
    assert [event.note for event in recorder.ledger.events({Kind.CONNECTED})] == ["foreign 1 declared"]


def test_connections_with_the_same_name_are_different_workers(connect, recorder):
    for name in ("worker", "worker", "worker 2", "worker"):
        connect(name, *subscribe())
    assert recorder.ledger.workers == ["worker", "worker 2", "worker 2 2", "worker 3"]


def test_a_client_that_reconnects_keeps_its_name(connect, recorder):
    first = connect("worker", *subscribe(), (BROKER, deliver(1, b"x", message_id="m")))
    first.tap.side_closed(client=True)
    assert recorder.ledger.outcomes() == {"m": Outcome.WAITING}
    again = connect("worker", *subscribe())
    again.talk([(BROKER, deliver(1, b"x", redelivered=True, message_id="m")), (CLIENT, ack(1))])
    assert recorder.ledger.workers == ["worker"]
    assert recorder.ledger.outcomes() == {"m": Outcome.DONE}


def test_a_connection_without_a_name_is_named_after_its_program(loop, recorder):
    wire = Wire(loop, recorder)
    wire.say(CLIENT, hello(""))
    wire.say(BROKER, b"\x08\0\0\0\0\0\0\xce")
    assert wire.to_client.written == b""  # nothing is forwarded before the name is known
    turn(loop)
    turn(loop)
    assert wire.tap.name == "program at 40000"
    assert wire.to_client.written == b"\x08\0\0\0\0\0\0\xce"


def test_a_client_without_a_name_is_disconnected_if_the_broker_closes_during_its_login(loop, recorder):
    wire = Wire(loop, recorder)
    wire.say(CLIENT, hello(""))
    wire.say(BROKER, b"\x08\0\0\0\0\0\0\xce")
    wire.tap.side_closed(client=False)
    turn(loop)
    turn(loop)
    assert wire.to_client.written == b"\x08\0\0\0\0\0\0\xce" and wire.to_client.closed


def ended(connect, recorder, end, *last):
    worker = connect("worker", *subscribe(), *last)
    end(worker.tap)
    return [(event.kind, event.note) for event in recorder.ledger.events()][-1]


def test_the_ledger_records_how_a_connection_ended(connect, recorder):
    close = (CLIENT, method(spec.Connection.Close(200, "Normal shutdown", 0, 0), 0))
    refused = (BROKER, method(spec.Connection.Close(320, "CONNECTION_FORCED", 0, 0), 0))
    assert ended(connect, recorder, lambda tap: tap.side_closed(client=True)) == (
        Kind.CRASHED,
        "its connection dropped without warning",
    )
    assert ended(connect, recorder, lambda tap: tap.side_closed(client=True), close) == (
        Kind.STOPPED,
        "Normal shutdown",
    )
    assert (
        ended(connect, recorder, lambda tap: tap.side_closed(client=False), refused)[0] is Kind.DISCONNECTED
    )
    assert ended(connect, recorder, lambda tap: tap.side_closed(client=False))[0] is Kind.DISCONNECTED
    assert ended(connect, recorder, lambda tap: tap.cut()) == (Kind.DISCONNECTED, "cut at the tap")
    assert ended(connect, recorder, lambda tap: tap.close()) == (Kind.DISCONNECTED, "closed at the tap")
    assert ended(connect, recorder, lambda tap: tap.close_with_tap()) == (Kind.STOPPED, "the tap was closed")


def test_the_end_of_a_connection_is_reported_once(connect):
    wire = connect("worker", *subscribe())
    wire.tap.cut()
    wire.tap.side_closed(client=True)
    wire.tap.cut()
    wire.tap.close_with_tap()
    assert wire.gone == [wire.tap]


def test_a_silent_connection_whose_client_has_disconnected_can_still_be_cut(connect):
    wire = connect("worker", *subscribe())
    for flow in wire.tap.forwarders.values():
        flow.set_silent(True)
    wire.say(CLIENT, ack(1))
    wire.tap.side_closed(client=True)
    assert not wire.gone
    wire.tap.cut()
    assert wire.gone and wire.to_broker.aborted


# --- the counts always add up ----------------------------------------------------------------

BODIES, IDS = st.sampled_from([b"same", b"other.", b""]), st.sampled_from([None, None, "m1", "m2"])


class Broker(RuleBasedStateMachine):
    """A simulated broker with one queue, and clients in any valid order; the ledger only sees their frames."""

    def __init__(self):
        super().__init__()
        self.loop = asyncio.new_event_loop()
        self.recorder = TrafficRecorder(Ledger())
        self.ready, self.held, self.tags, self.wires = [], {}, {}, {}
        self.sender = Wire(self.loop, self.recorder)
        self.sender.say(CLIENT, hello("sender") + method(spec.Confirm.Select()))
        self.sent, self.to_confirm = 0, []
        self.published = self.acknowledged = self.dropped = 0

    def teardown(self):
        self.loop.close()

    @rule(body=BODIES, message_id=IDS, routable=st.booleans())
    def publish(self, body, message_id, routable):
        self.sent += 1
        self.published += 1
        self.to_confirm.append(self.sent)
        properties = {"message_id": message_id} if message_id else {}
        self.sender.say(CLIENT, publish(body, queue="tasks" if routable else "nowhere", **properties))
        if routable:
            self.ready.append((body, properties, False))
        else:
            self.dropped += 1
            self.sender.say(BROKER, content(B.Return(312, "NO_ROUTE", "", "nowhere"), body, **properties))

    @precondition(lambda self: self.to_confirm)
    @rule()
    def confirm(self):
        self.sender.say(BROKER, ack(self.to_confirm[-1], multiple=True))
        self.to_confirm.clear()

    @precondition(lambda self: len(self.wires) < 3)
    @rule()
    def consume(self):
        name = next(name for name in ("a", "b", "c") if name not in self.wires)
        wire = self.wires[name] = Wire(self.loop, self.recorder)
        wire.talk([(CLIENT, hello(name)), *subscribe()])
        self.held[name], self.tags[name] = {}, 0

    @precondition(lambda self: self.ready and self.wires)
    @rule(data=st.data())
    def deliver(self, data):
        name = data.draw(st.sampled_from(sorted(self.wires)))
        body, properties, again = self.ready.pop(0)
        self.tags[name] += 1
        self.held[name][self.tags[name]] = body, properties
        self.wires[name].say(BROKER, deliver(self.tags[name], body, again, **properties))

    @precondition(lambda self: any(self.held.values()))
    @rule(data=st.data(), how=st.sampled_from(["ack", "all", "nack", "requeue"]))
    def answer(self, data, how):
        name = data.draw(st.sampled_from(sorted(name for name, held in self.held.items() if held)))
        tag = data.draw(st.sampled_from(sorted(self.held[name])))
        answered = [one for one in self.held[name] if one == tag or (how == "all" and one < tag)]
        frames = {
            "ack": ack(tag),
            "all": ack(tag, multiple=True),
            "nack": method(B.Reject(tag, False)),
            "requeue": method(B.Nack(tag, False, True)),
        }
        self.wires[name].say(CLIENT, frames[how])
        messages = [self.held[name].pop(one) for one in answered]
        if how == "requeue":
            self.ready = [(*one, True) for one in messages] + self.ready
        elif how == "nack":
            self.dropped += len(messages)
        else:
            self.acknowledged += len(messages)

    @precondition(lambda self: self.wires)
    @rule(data=st.data(), how=st.sampled_from(["killed", "cut", "closed", "recover"]))
    def leave(self, data, how):
        name = data.draw(st.sampled_from(sorted(self.wires)))
        wire, held = self.wires[name], self.held[name]
        self.ready = [(*one, True) for one in held.values()] + self.ready
        held.clear()
        if how == "recover":
            wire.say(CLIENT, method(B.Recover(True)))
            return
        if how == "cut":
            wire.tap.cut()
        else:
            if how == "closed":
                wire.say(CLIENT, method(spec.Connection.Close(200, "", 0, 0), 0))
            wire.tap.side_closed(client=True)
        del self.wires[name], self.held[name]

    @invariant()
    def the_ledger_adds_up_and_agrees_with_the_broker(self):
        self.recorder.ledger.record_depths({"tasks": len(self.ready)})
        counts = self.recorder.ledger.counts()
        assert counts.adds_up, counts.problems
        assert counts.published == self.published
        assert counts.waiting == len(self.ready)
        assert counts.in_flight == sum(map(len, self.held.values()))
        assert counts.done == self.acknowledged
        assert counts.lost + counts.unroutable == self.dropped
        for name, wire in self.wires.items():
            assert len(wire.tap.observer.client.held) == len(self.held[name])


TestTheLedgerAlwaysAddsUp = Broker.TestCase
TestTheLedgerAlwaysAddsUp.settings = settings(max_examples=60, stateful_step_count=40, deadline=None)
