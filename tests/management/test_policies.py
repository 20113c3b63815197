"""The policy that the lab works out for a new queue is the one that RabbitMQ reports later."""

import random

from support.waiting import until

from labkit import brokers, management
from labkit.management.policies import policy_for

CASES = 20
TYPES = ("classic", "quorum", "stream")
SETTINGS = [
    {},
    {},
    {"max-length": 5},
    {"message-ttl": 60_000},
    {"dead-letter-exchange": "failed"},
    {"delivery-limit": 3},
    {"queue-mode": "lazy"},
    {"max-age": "1h"},
]


def random_policies(generator, case, targets):
    """Yield a few policies that compete for the queues of one case, each with a definition of its own."""
    for priority in generator.sample(range(-2, 9), 3):
        yield {
            "pattern": generator.choice([f"^{case}-", f"^{case}-", f"^{case}-.*[cm]$"]),
            "apply-to": generator.choice(targets),
            "priority": priority,
            "definition": {"max-length-bytes": 10_000 + priority, **generator.choice(SETTINGS)},
        }


def test_the_policy_of_a_new_queue_is_the_one_that_rabbitmq_applies(lab):
    broker = lab.broker.in_vhost(lab.vhost("policies"))
    targets = ["all", "queues", "exchanges"]
    if lab.version >= (3, 12):
        targets += ["classic_queues", "quorum_queues", "streams"]
    generator = random.Random(1)
    with management.of(broker) as api, brokers.connect(broker.parameters("test")) as connection:
        channel = connection.channel()
        for case in range(CASES):
            for number, policy in enumerate(random_policies(generator, case, targets)):
                api.put(f"policies/{broker.vhost}/{case}-{number}", policy)
            for queue_type in TYPES:
                channel.queue_declare(
                    f"{case}-{queue_type}", durable=True, arguments={"x-queue-type": queue_type}
                )

        def reported_queues():
            rows = api.get(f"queues/{broker.vhost}")
            return all("effective_policy_definition" in row for row in rows) and rows

        rows = until(reported_queues, "every queue to report its policy")
        policies = api.get(f"policies/{broker.vhost}")
    reported = {row["name"]: row["effective_policy_definition"] or {} for row in rows}
    assert len(reported) == CASES * len(TYPES)
    assert {row["name"]: policy_for(row, policies) for row in rows} == reported
    assert CASES < sum(map(bool, reported.values())) < len(reported)
