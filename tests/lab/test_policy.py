"""A policy changes the settings of an existing queue, and is deleted with its lesson, even if that was killed."""

import uuid

import pika
import pytest
import requests
from support.waiting import PATIENCE, until

from labkit import tasks
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import AccessRefusedError, QueueMissingError, UsageError
from labkit.lab import Lab

SECONDS_PER_DOT = 0.1


def reject_one(lab, queue):
    with lab.channel() as channel:
        lab.wait(lambda: lab.depth(queue)[0] > 0, "a message")
        method, _, _ = channel.basic_get(queue)
        channel.basic_reject(method.delivery_tag, requeue=False)


def test_a_policy_gives_a_queue_a_dead_letter_exchange_while_messages_are_in_it(lab):
    queue, dead, other = lab.queue("living (a+b)"), lab.queue("dead"), lab.queue("living (aab)")
    lab.publish(queue, tasks.equal(2))
    lab.publish(other, tasks.equal(1))
    reject_one(lab, queue)  # before: gone
    name = lab.policy("keep", queue, {"dead-letter-exchange": "", "dead-letter-routing-key": dead})
    assert lab.management.policy_of(queue) == name
    reject_one(lab, queue)
    reject_one(lab, other)  # its name would match if the queue's name were a pattern
    until(lambda: lab.depth(dead)[0] == 1, "the dead letter")
    assert lab.management.policy_of(other) is None


def test_close_deletes_policies_exchanges_and_queues_in_a_virtual_host_that_stays(lab, monkeypatch):
    monkeypatch.setenv("LABKIT_VHOST", lab.vhost("given"))
    with Lab("policies", broker=lab.broker, progress=False, on_progress=lambda _: None) as guest:
        guest.policy("p", guest.queue("q"), {"max-length": 5})
        with guest.channel() as channel:
            channel.exchange_declare(guest.name("x"), durable=True)
    api = guest.management
    assert [api.policies(), api.exchanges("x"), api.queues()] == [[], {}, []]


@pytest.fixture
def limited(broker):
    """A broker's user who may open the management page, but not set policies."""
    name, api = f"limited-{uuid.uuid4().hex[:8]}", broker.management_url + "/api"
    auth, vhost = broker.management_credentials, broker.vhost.replace("/", "%2F")
    rights = {"configure": ".*", "write": ".*", "read": ".*"}
    for path, content in (
        (f"users/{name}", {"password": "p", "tags": "management"}),
        (f"permissions/{vhost}/{name}", rights),
    ):
        requests.put(f"{api}/{path}", json=content, auth=auth, timeout=PATIENCE).raise_for_status()
    own = broker.parameters("test")
    yield RemoteBroker(f"amqp://{name}:p@{own.host}:{own.port}/{vhost}", broker.management_url)
    requests.delete(f"{api}/users/{name}", auth=auth, timeout=PATIENCE).raise_for_status()


def test_a_user_without_the_policymaker_tag_is_refused_policies_and_nothing_else(limited):
    with Lab("limited", broker=limited, progress=False, on_progress=lambda _: None) as lab:
        queue = lab.queue("without policies")
        with pytest.raises(AccessRefusedError, match="policymaker"):
            lab.policy("p", queue, {"max-length": 5})
        lab.publish(queue, tasks.equal(1))
        assert lab.depth(queue)[0] == 1


def test_a_policy_for_a_missing_queue_or_without_a_definition_is_refused(lab):
    with pytest.raises(QueueMissingError):
        lab.policy("p", lab.name("nowhere"), {"max-length": 5})
    with pytest.raises(UsageError, match="definition"):
        lab.policy("p", lab.queue("q"), "max-length")


def test_a_task_that_a_tapped_program_publishes_to_a_parking_queue_is_dead_lettered(lab):
    """That queue has no consumer and no dead-letter exchange, so nothing more will happen to the task."""
    queue, parked = lab.queue("work"), lab.queue("parked")
    lab.publish(queue, tasks.equal(1))
    with lab.tap() as parameters:
        connection = pika.BlockingConnection(parameters)
        channel = connection.channel()
        method, properties, body = next(channel.consume(queue, inactivity_timeout=PATIENCE))
        channel.basic_publish("", parked, body, properties)
        channel.basic_ack(method.delivery_tag)
        until(lambda: lab.ledger.counts().dead_lettered == 1, lambda: lab.ledger.counts())
        connection.close()
    assert lab.ledger.counts().done == 0


@pytest.mark.parametrize("by_policy", [False, True])
def test_a_queue_declared_again_keeps_its_dead_letter_exchange_only_if_a_policy_sets_it(lab, by_policy):
    target = {"dead-letter-exchange": "", "dead-letter-routing-key": lab.queue("dead")}
    arguments = {} if by_policy else {f"x-{name}": value for name, value in target.items()}
    queue = lab.queue("again", arguments=arguments)
    if by_policy:
        lab.policy("again", queue, target)
    lab.queue("again")
    lab.publish(queue, tasks.equal(1))
    with lab.tap() as parameters, pika.BlockingConnection(parameters) as connection:
        channel = connection.channel()
        method, _, _ = channel.basic_get(queue)
        channel.basic_reject(method.delivery_tag, requeue=False)
        until(lambda: not lab.ledger.counts().in_flight, lambda: lab.ledger.counts())
    counts = lab.ledger.counts()
    assert (counts.dead_lettered, counts.lost) == ((1, 0) if by_policy else (0, 1))
