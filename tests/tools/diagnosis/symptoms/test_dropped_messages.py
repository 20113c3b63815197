"""Which settings apply to a queue, and which dropped messages it dead-letters, according to a real broker."""

import contextlib
from dataclasses import replace

import pika
import pytest
from support.tools.simulated_api import channel as worker_channel
from support.tools.simulated_api import report
from support.waiting import until

from labkit.management import Queue
from labkit.management.api_objects import DEFAULT_AGE
from labkit.tools.diagnosis.queue_watch import QueueWatch
from labkit.tools.diagnosis.symptoms.causes import ADD_DEAD_LETTERS
from labkit.tools.diagnosis.symptoms.loss_symptoms import PURGE, SILENT_CYCLE

DEAD_LETTERS = {"x-dead-letter-exchange": "failed"}


@pytest.fixture
def declare(lab, channel, new_queue):
    """A function that declares a queue and its dead-letter queue, and returns the former as the API describes it."""

    def declare(arguments, policy):
        name = new_queue("jobs")
        dead = new_queue("dead")
        channel.queue_declare(dead, durable=True)
        route = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}
        if policy:
            lab.management.set_policy(name, f"^{name}$", policy)
            policies.callback(lab.management.delete_policy, name)
        channel.queue_declare(name, durable=True, arguments=arguments | route)
        until(lambda: lab.management.queue(name).policy == policy, "the policy to be reported")
        return lab.management.queue(name)

    channel.confirm_delivery()
    with contextlib.ExitStack() as policies:
        yield declare


def take(channel, queue):
    """Wait for the queue's next message, and return its delivery tag and its body."""

    def fetch():
        method, _, body = channel.basic_get(queue)
        return method and (method.delivery_tag, body)

    return until(fetch, f"a message in {queue}")


def dead_letters(channel, queue):
    """Purge the queue, and return what it has dead-lettered. A rejected message marks the end."""
    assert channel.queue_purge(queue.name).method.message_count > 0
    until(lambda: publish(channel, queue, b"end"), "room in the queue")
    channel.basic_reject(take(channel, queue.name)[0], requeue=False)
    return list(iter(lambda: take(channel, queue.dead_letter_routing_key)[1], b"end"))


def publish(channel, queue, body):
    """Return True if the queue accepts the message."""
    try:
        channel.basic_publish("", queue.name, body)
    except pika.exceptions.NackError:
        return False
    return True


@pytest.mark.parametrize(
    ("kind", "argument", "policy", "effective"),
    [
        ("classic", "reject-publish", "drop-head", "reject-publish"),
        ("classic", "reject-publish-dlx", "drop-head", "reject-publish-dlx"),
        ("quorum", "drop-head", "reject-publish", "reject-publish"),
        ("quorum", "reject-publish", "drop-head", "drop-head"),
        ("quorum", "reject-publish", "reject-publish-dlx", "drop-head"),
    ],
)
def test_a_full_queue_follows_its_effective_settings(channel, declare, kind, argument, policy, effective):
    arguments = {"x-queue-type": kind, "x-overflow": argument, "x-max-length": 100}
    queue = declare(arguments, {"overflow": policy, "max-length": 2})
    bodies = [b"%d" % number for number in range(8)]
    refused = [body for body in bodies if not publish(channel, queue, body)]
    assert bool(refused) == (effective != "drop-head")
    kept = {"drop-head": bodies[:-2], "reject-publish": [], "reject-publish-dlx": refused}
    assert dead_letters(channel, queue) == kept[effective]
    assert (queue.setting("overflow"), queue.setting("max-length")) == (effective, 2)


def test_a_purge_dead_letters_nothing(channel, declare):
    queue = declare({}, {})
    assert publish(channel, queue, b"purged")
    assert dead_letters(channel, queue) == []


@pytest.mark.parametrize(("argument", "policy"), [(-1, 2), (2, -1), (5, 2)])
def test_the_lowest_delivery_limit_applies_unless_it_means_unlimited(lab, channel, declare, argument, policy):
    if lab.management.overview().rabbitmq_version.startswith("3."):
        # There is no value for "unlimited" before RabbitMQ 4.0.
        argument = 100 if argument < 0 else argument
        policy = 100 if policy < 0 else policy
    queue = declare({"x-queue-type": "quorum", "x-delivery-limit": argument}, {"delivery-limit": policy})
    assert publish(channel, queue, b"poison")
    for _ in range(3):
        channel.basic_reject(take(channel, queue.name)[0], requeue=True)
    assert take(channel, queue.dead_letter_routing_key)[1] == b"poison"
    assert queue.setting("delivery-limit") == 2


@pytest.mark.parametrize(("argument", "policy", "limit"), [(-1, None, -1), (-1, -1, -1), (-1, 0, 0)])
def test_deliveries_are_only_unlimited_if_nothing_limits_them(argument, policy, limit):
    queue = Queue(
        "jobs", "quorum", arguments={"x-delivery-limit": argument}, policy={"delivery-limit": policy}
    )
    assert queue.setting("delivery-limit") == limit


def dropped(arguments, *, is_purged=False, targets=("retry",)):
    """Return the finding on a queue that loses 5% of its messages, either steadily or all at once."""
    watch = QueueWatch("jobs", DEFAULT_AGE)
    for second in range(0, 201, 4):
        done = second * (100 if is_purged else 95)
        counts = {"delivered": done, "acknowledged": done}
        ready = 0 if is_purged and second > 100 else 1000
        sample = report(
            worker_channel("w", **counts), **counts, published=100 * second, ready=ready, arguments=arguments
        )
        has_exchange = "x-dead-letter-exchange" in arguments
        watch.add(second, replace(sample, dead_letter_targets=targets if has_exchange else None))
    (finding,) = (finding for finding in watch.findings if finding.problem == "dropped")
    assert finding.size == 1000
    return finding


@pytest.mark.parametrize("overflow", ["drop-head", "reject-publish", "reject-publish-dlx"])
def test_a_dead_letter_exchange_only_matters_if_the_overflow_uses_it(overflow):
    is_used = overflow != "reject-publish"
    arguments = {"x-max-length": 1000, "x-overflow": overflow}
    finding = dropped(arguments | DEAD_LETTERS)
    assert finding.warning != is_used
    assert ("refused" in finding.evidence) != is_used
    assert (SILENT_CYCLE in finding.causes) == is_used
    assert ("bind" in dropped(arguments | DEAD_LETTERS, targets=()).fix) == is_used
    assert (ADD_DEAD_LETTERS in dropped(arguments).fix) == (overflow == "drop-head")


@pytest.mark.parametrize("targets", [(), ("retry",)])
def test_a_purge_is_a_warning_despite_a_dead_letter_exchange(targets):
    finding = dropped(DEAD_LETTERS, is_purged=True, targets=targets)
    assert finding.warning
    assert finding.causes[0] == PURGE


def test_what_may_have_expired_or_been_purged_is_not_said_to_be_kept():
    finding = dropped(DEAD_LETTERS | {"x-message-ttl": 60_000}, is_purged=True)
    assert finding.warning
    assert "purged" in finding.evidence


@pytest.mark.parametrize(("ready", "warnings"), [(60, []), (100, ["dropped"])])
def test_a_delay_queue_may_let_messages_expire_but_not_refuse_them(ready, warnings):
    arguments = DEAD_LETTERS | {"x-message-ttl": 5000, "x-max-length": 100, "x-overflow": "reject-publish"}
    watch = QueueWatch("jobs", DEFAULT_AGE)
    for second in range(0, 60, 2):
        watch.add(second, report(published=30 * second, ready=ready, arguments=arguments))
    assert [finding.problem for finding in watch.findings if finding.warning] == warnings
