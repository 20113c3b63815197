"""A producer publishes every task, waits for confirms as it is asked to, and survives a broken connection."""

import pytest
from support.waiting import PATIENCE

from labkit import tasks
from labkit.clients.producer import Producer
from labkit.errors import UsageError
from labkit.ledger import Kind


def cut_instead_of_confirming(monkeypatch, *counts):
    """Cut a producer's first connection once it has published ``counts[0]`` tasks, its second at ``counts[1]``, …"""
    confirmed = Producer._confirmed

    def confirm_or_cut(producer, frame):
        if producer.connections <= len(counts) and producer.published >= counts[producer.connections - 1]:
            producer.cut()
        else:
            confirmed(producer, frame)

    monkeypatch.setattr(Producer, "_confirmed", confirm_or_cut)


def ids_in(channel, queue):
    """Empty the queue, and return the ID of each message."""
    ids = []
    while properties := channel.basic_get(queue, auto_ack=True)[1]:
        ids.append(properties.message_id)
    return ids


def test_a_producer_reconnects_when_its_connection_is_cut_and_loses_no_task(lab, channel, monkeypatch):
    cut_instead_of_confirming(monkeypatch, 5)
    queue = lab.queue("cut")
    workload = tasks.steady(40, every=0.02)
    producer = lab.publish(queue, workload)
    assert producer.connections == 2
    ids = [task.id for task in workload]
    assert ids_in(channel, queue) == ids[:6] + ids[5:], "only the task without a confirm is there twice"


def test_cut_returns_false_before_a_client_connects_and_after_it_has_disconnected(lab):
    producer = Producer(lab.parameters("p"), lab.queue("uncut"), tasks.equal(1))
    assert not producer.cut()
    producer.start()
    producer.wait()
    producer.join(PATIENCE)
    assert not producer.cut()


@pytest.mark.parametrize("confirms", [False, True, 1, 7, 100])
def test_every_task_is_published_once_and_confirmed_if_confirms_are_on(lab, confirms):
    queue = lab.queue(f"confirms-{confirms}")
    lab.publish(queue, tasks.equal(250, cost=0), confirms=confirms)
    assert lab.depth(queue)[0] == 250
    kinds = [event.kind for event in lab.ledger.events()]
    assert kinds.count(Kind.PUBLISHED) == 250
    assert kinds.count(Kind.CONFIRMED) == (250 if confirms else 0)


@pytest.mark.parametrize("window", [1, 10])
def test_no_more_messages_than_the_window_wait_for_a_confirm(lab, window):
    lab.publish(lab.queue(f"window-{window}"), tasks.equal(200, cost=0), confirms=window)
    waiting = most = 0
    for event in lab.ledger.events({Kind.PUBLISHED, Kind.CONFIRMED}):
        waiting += 1 if event.kind is Kind.PUBLISHED else -1
        most = max(most, waiting)
    assert most == window


def test_every_unroutable_message_of_a_window_is_returned(lab):
    lab.publish(lab.name("nobody"), tasks.equal(30), confirms=10, mandatory=True)
    assert lab.ledger.counts().unroutable == 30


def test_unconfirmed_messages_are_republished_after_a_reconnect(lab, channel, monkeypatch):
    # One confirm can cover a whole window, so the cuts are more than a window apart.
    cut_instead_of_confirming(monkeypatch, 10, 70, 130)
    queue = lab.queue("windows-cut")
    workload = tasks.equal(200)
    producer = lab.publish(queue, workload, confirms=50)
    assert producer.connections == 4
    ids = {task.id for task in workload}
    assert {event.task_id for event in lab.ledger.events({Kind.CONFIRMED})} == ids
    stored = ids_in(channel, queue)
    assert set(stored) == ids
    assert 200 + 3 <= len(stored) <= 200 + 3 * 50, "each cut repeats at least one task, and at most a window"


@pytest.mark.parametrize("confirms", [-1, 65536, "yes", 1.5])
def test_an_invalid_window_for_confirms_is_refused(lab, confirms):
    with pytest.raises(UsageError, match="confirms"):
        Producer(lab.parameters("p"), "q", [], confirms=confirms)


def test_a_ledger_of_the_wrong_type_is_refused(lab):
    with pytest.raises(UsageError, match="ledger"):
        Producer(lab.parameters("p"), "q", [], ledger="x")


@pytest.mark.parametrize("choose", [lambda task: 1 / 0, lambda task: "emails"])
def test_a_routes_function_that_fails_stops_the_producer(lab, choose):
    with pytest.raises(UsageError, match="[Rr]oute"):
        lab.publish(lab.queue("emails"), tasks.equal(2), routes=choose)
