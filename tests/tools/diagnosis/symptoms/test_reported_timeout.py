"""The consumer timeout that a finding names is the one that RabbitMQ enforces."""

import pytest
from support.tools.recorded_api import made_up_broker, replay
from support.waiting import until

from labkit import management
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence
from labkit.tools.diagnosis.sampler import QueueSampler


@pytest.mark.parametrize("names", [(), "jobs"], ids=["all queues", "one queue"])
@pytest.mark.parametrize(
    ("version", "own", "seconds"),
    [
        ("4.2.5", 5000, 20),
        ("4.2.5", 600_000, 20),
        ("4.3.6", 5000, 5),
        ("4.3.6", 600_000, 600),
        ("4.3.6", None, 20),
    ],
)
def test_a_consumers_own_timeout_wins_since_4_3_whether_it_is_shorter_or_longer(version, own, seconds, names):
    broker = made_up_broker(["jobs"], ["Ada"], rabbitmq_version=version)
    (sample,) = broker["samples"]
    sample["queues"][0] |= {"type": "quorum", "arguments": {"x-consumer-timeout": 20_000}}
    # Both versions report the queue's timeout for the consumer.
    sample["consumers"][0] |= {
        "consumer_timeout": 20_000,
        "arguments": {"x-consumer-timeout": own} if own else {},
    }
    (sampler,) = replay(broker, names, "/")
    assert QueueEvidence(sampler.watch.readings).consumer_timeout == seconds


def test_a_real_broker_cancels_the_consumer_after_its_own_timeout_since_4_3(
    home, connection, channel, new_queue
):
    def subscriptions():
        sampler.sample()
        return sampler.watch.readings and sampler.watch.readings[-1].subscriptions

    def is_canceled():
        connection.process_data_events()
        return not channel.consumer_tags

    queue = new_queue()
    channel.queue_declare(
        queue, durable=True, arguments={"x-queue-type": "quorum", "x-consumer-timeout": 600_000}
    )
    channel.basic_consume(queue, lambda *_: None, arguments={"x-consumer-timeout": 1000})
    with management.of(home) as api:
        sampler = QueueSampler(api, queue)
        until(subscriptions, "the consumer in the management API")
    has_own_timeout = sampler.reader.access.version >= (4, 3)
    assert QueueEvidence(sampler.watch.readings).consumer_timeout == (1 if has_own_timeout else 600)
    if has_own_timeout:
        channel.basic_publish("", queue, b"")
        until(is_canceled, "RabbitMQ to cancel the consumer")
