"""A producer publishes each task along its route, and records where it went."""

from dataclasses import replace

import pika
import pytest
from support.waiting import until

from labkit import tasks
from labkit.clients.producer import Producer, Route
from labkit.errors import UsageError
from labkit.ledger import Kind, Ledger, routing

NOWHERE = pika.ConnectionParameters("127.0.0.1", 9)  # for producers that are never started


def drain(channel, queue):
    """Return the id and the priority of each message in the queue."""
    messages = []
    while properties := channel.basic_get(queue, auto_ack=True)[1]:
        messages.append((properties.message_id, properties.priority))
    return messages


def test_tasks_go_to_their_routes_and_all_others_to_the_producers_queue(lab, channel):
    main = lab.queue("main")
    other = lab.queue("other")
    first, second, third = workload = tasks.equal(3)
    routes = {first.id: Route(other), third.id: Route(other, priority=0)}
    producer = lab.publish(main, workload, routes=routes, persistent=False)
    assert producer.queues == (other, main)
    assert drain(channel, main) == [(second.id, None)]
    assert drain(channel, other) == [(first.id, None), (third.id, 0)]
    recorded = lab.ledger.routing
    assert recorded.queue_of == {first.id: other, second.id: main, third.id: other}
    assert recorded.priority_of == {third.id: 0}
    assert recorded.transient == {first.id, second.id, third.id}


def test_a_priority_queue_delivers_by_the_routes_priorities(lab, channel):
    queue = lab.queue("urgent", type="classic", arguments={"x-max-priority": 5})
    low, high, middle = workload = tasks.equal(3)
    routes = {low.id: Route(queue, 1), high.id: Route(queue, 5), middle.id: Route(queue, 3)}
    lab.publish(queue, workload, routes=routes)
    assert drain(channel, queue) == [(high.id, 5), (middle.id, 3), (low.id, 1)]


def test_a_routing_key_is_used_instead_of_the_queues_name(lab, channel):
    queue = lab.queue("bound")
    channel.queue_bind(queue, "amq.direct", "account-7")
    (task,) = tasks.equal(1)
    routes = {task.id: Route(queue, routing_key="account-7")}
    lab.publish(queue, [task], routes=routes, exchange="amq.direct")
    assert drain(channel, queue) == [(task.id, None)]
    assert lab.ledger.routing.queue_of == {task.id: queue}


def test_a_task_that_is_published_again_keeps_its_route(lab, channel, monkeypatch):
    main = lab.queue("main")
    other = lab.queue("other")
    (task,) = tasks.equal(1)
    confirmed = Producer._confirmed

    def lose_first_confirm(producer, frame):
        if producer.connections == 1:
            producer.cut()
        else:
            confirmed(producer, frame)

    monkeypatch.setattr(Producer, "_confirmed", lose_first_confirm)
    lab.publish(main, [task], routes={task.id: Route(other, 2)})
    until(lambda: len(list(lab.ledger.events({Kind.PUBLISHED}))) == 2, "the task to be published twice")
    assert drain(channel, other) == [(task.id, 2)] * 2
    assert drain(channel, main) == []


def test_the_producers_own_queue_counts_only_if_it_gets_a_task():
    (task,) = tasks.equal(1)
    assert Producer(NOWHERE, "main", [task], routes={task.id: Route("other")}).queues == ("other",)
    assert Producer(NOWHERE, "main", []).queues == ("main",)


def test_the_routing_of_a_huge_workload_is_capped(monkeypatch):
    monkeypatch.setattr(routing, "MAX_TASKS", 3)
    ledger = Ledger()
    for _ in range(3):
        workload = tasks.equal(2)
        routes = {task.id: Route("jobs", 1) for task in workload}
        Producer(NOWHERE, "jobs", workload, ledger=ledger, routes=routes, persistent=False)
    recorded = ledger.routing
    assert len(recorded.queue_of) == 3
    assert recorded.queue_of.keys() == recorded.priority_of.keys() == recorded.transient


@pytest.mark.parametrize(
    ("route", "message"),
    [
        ("jobs", "Use a Route"),
        (("jobs", 1, None), "Use a Route"),
        (Route(""), "The queue in the route"),
        (Route("x" * 256), "longer than 255 bytes"),
        (Route("jobs", 256), "from 0 to 255"),
        (Route("jobs", -1), "from 0 to 255"),
        (Route("jobs", 1.5), "The priority in the route"),
        (Route("jobs", True), "The priority in the route"),
        (Route("jobs", routing_key=7), "The routing key in the route"),
        (Route("jobs", routing_key="elsewhere"), "default exchange"),
    ],
)
def test_an_invalid_route_is_refused_before_anything_is_recorded(route, message):
    ledger = Ledger()
    (task,) = tasks.equal(1)
    with pytest.raises(UsageError, match=message):
        Producer(NOWHERE, "jobs", [task], ledger=ledger, routes={task.id: route})
    assert not ledger.unrecorded_tasks()
    assert not ledger.routing.queue_of


@pytest.mark.parametrize(
    ("routes", "message"), [([Route("jobs")], "Use a dictionary"), ({"stale-1": Route("jobs")}, "stale-1")]
)
def test_routes_that_belong_to_no_task_are_refused(routes, message):
    with pytest.raises(UsageError, match=message):
        Producer(NOWHERE, "jobs", tasks.equal(1), routes=routes)


@pytest.mark.parametrize("field", [{"key": 7}, {"task_class": None}, {"priority": 256}])
def test_a_task_that_could_not_be_saved_and_loaded_is_refused(field):
    with pytest.raises(UsageError, match="key|class|priority"):
        Producer(NOWHERE, "jobs", [replace(tasks.dots(1), **field)])
