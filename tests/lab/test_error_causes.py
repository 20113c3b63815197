"""An error names its real cause, or else quotes the original."""

import pika.exceptions
import pytest
from pika.adapters.utils.connection_workflow import AMQPConnectionWorkflowFailed
from support.base.servers import free_port

from labkit import brokers, management, tasks
from labkit.brokers.connection import explain
from labkit.errors import BrokerDownError, BrokerError, VirtualHostError
from labkit.lab import Lab


def publish_to_nowhere(channel):
    channel.confirm_delivery()
    channel.basic_publish("", "no such queue", b"", mandatory=True)


def close_twice(channel):
    channel.close()
    channel.close()


@pytest.mark.parametrize(
    ("mistake", "name"), [(publish_to_nowhere, "UnroutableError"), (close_twice, "ChannelWrongStateError")]
)
def test_an_unrecognized_error_on_a_channel_is_quoted_without_advice(lab, mistake, name):
    with pytest.raises(BrokerError) as caught, lab.channel() as channel:
        mistake(channel)
    error = caught.value
    assert (type(error), error.do) == (BrokerError, "")
    assert f"{name}: {error.__cause__}" in error.what


def test_a_closed_channel_means_an_outage_if_the_broker_is_gone():
    parameters = pika.ConnectionParameters("127.0.0.1", free_port())
    assert isinstance(explain(pika.exceptions.ChannelWrongStateError(), parameters), BrokerDownError)


def test_a_lost_connection_to_a_running_broker_is_quoted_without_credentials(broker):
    parameters = broker.parameters("test")
    parameters.credentials = pika.PlainCredentials("ada", password := "s3cret\udc80")
    error = explain(pika.exceptions.StreamLostError(f"{password!r} amqp://ben:s3cret@host"), parameters)
    assert isinstance(error, BrokerDownError)
    assert "StreamLostError" in error.what
    assert "s3cret" not in str(error)
    assert "broker start" not in error.do


def test_the_reason_for_a_workers_last_attempt_to_connect_is_quoted():
    attempts = AMQPConnectionWorkflowFailed([ConnectionRefusedError(), OSError("No route to host")])
    parameters = pika.ConnectionParameters("127.0.0.1", free_port())
    error = explain(pika.exceptions.AMQPConnectionError(attempts), parameters)
    assert "OSError: No route to host" in error.what


def limit_connections(broker, owner, limit):
    with management.of(broker) as api:
        api.put(f"{owner}/max-connections", {"value": limit})


@pytest.mark.parametrize(
    ("owner", "kind"), [("vhost-limits/company", VirtualHostError), ("user-limits/somebody", BrokerError)]
)
def test_a_connection_limit_is_named(broker, own_user, owner, kind):
    limit_connections(broker, owner, 0)
    with pytest.raises(BrokerError, match=r"connection limit \(0\)") as caught:
        brokers.connect(own_user.parameters("one too many"))
    assert (type(caught.value), caught.value.reply_code, caught.value.setting) == (kind, 530, None)


@pytest.mark.parametrize(("limit", "takes_turns"), [(16, True), (100, False)])
def test_strategies_take_turns_if_a_race_would_exceed_the_connection_limit(
    broker, own_user, limit, takes_turns
):
    limit_connections(broker, "vhost-limits/company", limit)
    with Lab("limited", broker=own_user, progress=False) as lab:
        comparison = lab.compare(["round-robin", "prefetch=1"], tasks.equal(8, 1), workers=8, loads=False)
    assert [result.done for result in comparison] == [8, 8]
    assert bool(comparison.in_turn) == takes_turns
