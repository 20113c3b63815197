"""Producers and workers when the broker goes down, refuses them, or stops reading."""

import contextlib
import time
from unittest.mock import Mock

import pika
import pytest
from support.waiting import PATIENCE

from labkit import tasks
from labkit.brokers.broker import Address
from labkit.clients.producer import Producer
from labkit.clients.worker import Worker
from labkit.errors import AccessRefusedError, PortTakenError, ResourceAlarmError
from labkit.experiments import broker_faults
from labkit.experiments.broker_faults import QUEUE_PERSISTED_AFTER
from labkit.ledger import Outcome

SECONDS_PER_DOT = 0.05


@pytest.fixture(autouse=True)
def own_broker(broker):
    """Skip these tests where the broker may not be restarted."""
    if not broker.can_restart:
        pytest.skip("this broker is not ours to restart")


def test_restarting_the_broker_fails_at_once_when_another_program_took_its_port(lab, monkeypatch):
    """It has other ports then, as test_node_process.py shows; here it is not really killed."""
    addresses = {"now": lab.broker.addresses}
    elsewhere = dict.fromkeys(lab.broker.nodes, Address("amqp://127.0.0.1:9", None, None))
    lab.workers(2, lab.queue("left"))
    with monkeypatch.context() as patch:
        patch.setattr(type(lab.broker), "addresses", property(lambda _: addresses["now"]))
        patch.setattr(lab.broker, "kill", lambda **_: None)
        patch.setattr(lab.broker, "start", lambda **_: addresses.update(now=elsewhere))
        with pytest.raises(PortTakenError, match="another program started using one of its ports"):
            lab.kill_broker()


def test_the_broker_is_not_killed_before_it_has_persisted_new_queues(lab, monkeypatch):
    killed = []
    monkeypatch.setattr(lab.broker, "kill", lambda **_: killed.append(time.monotonic()))
    monkeypatch.setattr(lab.broker, "start", lambda **_: None)  # it was not really killed
    lab.queue("old")
    declared = time.monotonic()
    lab.queue("new")
    lab.kill_broker()
    assert killed[0] - declared >= QUEUE_PERSISTED_AFTER - 0.1
    clock = Mock(wraps=time)
    monkeypatch.setattr(broker_faults, "time", clock)
    lab.kill_broker()
    assert len(killed) == 2
    assert not any(call.args[0] for call in clock.sleep.call_args_list), "no queue is new anymore"


def test_a_blocked_publisher_raises_an_error_instead_of_hanging(lab):
    queue = lab.queue("alarm")
    with low_memory(lab), pytest.raises(ResourceAlarmError, match="is blocking publishers"):
        name = "blocked"
        producer = Producer(
            lab.parameters(name, blocked_connection_timeout=1),
            queue,
            tasks.equal(3),
            ledger=lab.ledger,
            name=name,
        )
        producer.start()
        try:
            producer.wait(20)
        finally:
            producer.stop()
    lab.publish(queue, tasks.equal(1))  # the alarm is over
    assert lab.depth(queue)[0] >= 1


@contextlib.contextmanager
def low_memory(lab):
    """A memory alarm: the watermark is set so low that the broker is above it."""
    node = lab.broker
    if not hasattr(node, "ctl"):
        pytest.skip("this broker's alarms are not ours to set off")
    node.ctl("eval", "vm_memory_monitor:set_vm_memory_high_watermark({absolute, 1}).")
    try:
        lab.wait(lambda: lab.management.alarms(), "the alarm")
        yield
    finally:
        node.ctl("eval", "vm_memory_monitor:set_vm_memory_high_watermark(0.4).")
        lab.wait(lambda: not lab.management.alarms(), "the end of the alarm")


def test_a_worker_with_a_wrong_password_reports_the_refusal_and_does_not_consume(lab):
    queue = lab.queue("refused")
    lab.publish(queue, tasks.equal(1))
    parameters = lab.parameters("intruder", credentials=pika.PlainCredentials("guest", "wrong"))
    worker = Worker(parameters, queue, name="intruder", ledger=lab.ledger, reconnect=False)
    worker.start()
    worker.join(PATIENCE)
    assert isinstance(worker.error, AccessRefusedError)
    assert lab.depth(queue) == (1, 0)
    assert list(lab.ledger.outcomes().values()) == [Outcome.WAITING]
