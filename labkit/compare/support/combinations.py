"""List the settings that work on their own, but not together."""

import math
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from labkit.clients.worker_settings import WorkerSettings
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.compare.strategies.strategy import TYPES, Strategy

# Before 4.3, RabbitMQ checks consumer timeouts only once per minute, and doesn't support shorter ones.
# https://www.rabbitmq.com/docs/4.2/consumers#acknowledgement-timeout
MIN_CONSUMER_TIMEOUT_BEFORE_4_3 = 60.0  # seconds


class Consumer(NamedTuple):
    """One worker on one queue. ``worker`` has the prefetch count and the priority for that queue.

    A queue that no worker consumes from counts as having a worker with the default settings.
    """

    strategy: Strategy
    broker: BrokerFeatures
    worker: WorkerSettings
    arguments: Mapping[str, Any]
    queue_type: str
    has_message_priorities: bool

    @property
    def is_single_active(self) -> bool:
        return bool(self.arguments.get("x-single-active-consumer"))

    @property
    def scaling_metric(self) -> str:
        """What the strategy's scaler counts, or "" if it has none."""
        return self.strategy.metric if isinstance(self.strategy, Autoscale) else ""

    def has(self, *arguments: str) -> bool:
        """Return True if the queue has any of these arguments."""
        return any(name in self.arguments for name in arguments)


class Combination(NamedTuple):
    """Settings that don't work together. ``reason`` completes the sentence "The strategy …"."""

    applies: Callable[[Consumer], bool]
    reason: str
    advice: str = ""


IMPOSSIBLE = (
    Combination(
        lambda consumer: consumer.worker.polls and consumer.worker.prefetch is not None,
        "sets a prefetch count, which doesn't apply to basic_get",
        "Leave out prefetch.",
    ),
    Combination(
        lambda consumer: consumer.worker.polls and consumer.is_single_active,
        "combines polling with a single active consumer, but a worker that polls isn't a consumer",
        "Use only one of the two.",
    ),
    Combination(
        lambda consumer: not isinstance(consumer.arguments.get("x-single-active-consumer", False), bool),
        "gives x-single-active-consumer a value that RabbitMQ doesn't accept",
        "Use True or False.",
    ),
    Combination(
        lambda consumer: (
            consumer.has("x-dead-letter-routing-key") and not consumer.has("x-dead-letter-exchange")
        ),
        "sets x-dead-letter-routing-key without x-dead-letter-exchange, which RabbitMQ doesn't accept",
        'For the default exchange, set x-dead-letter-exchange to "".',
    ),
    Combination(
        lambda consumer: bool(consumer.scaling_metric) and consumer.worker.ack == "forgotten",
        "combines autoscaling with ack=forgotten, so its tasks would return to the queue with every scale-down",
        "Use ack=manual, or a fixed number of workers.",
    ),
    Combination(
        lambda consumer: bool(consumer.scaling_metric) and consumer.is_single_active,
        "combines autoscaling with a single active consumer, so the workers that it adds would get no tasks",
        "Use only one of the two.",
    ),
    Combination(
        lambda consumer: bool(consumer.scaling_metric) and consumer.worker.crash_in == 1,
        "combines autoscaling with crash_in=1, so every replacement would crash in its first task too",
        "Schedule a crash as a fault instead.",
    ),
)

INEFFECTIVE = (
    Combination(
        lambda consumer: consumer.scaling_metric == "total" and consumer.worker.ack == "automatic",
        "counts unacknowledged messages too, but there are none with automatic acknowledgement",
    ),
    Combination(
        lambda consumer: consumer.worker.ack == "automatic" and consumer.worker.prefetch is not None,
        "has a prefetch count, which RabbitMQ ignores with automatic acknowledgement",
    ),
    Combination(
        lambda consumer: consumer.worker.ack != "manual" and consumer.worker.ack_when == "before",
        "sets ack_when, which has no effect without ack=manual",
    ),
    Combination(
        lambda consumer: consumer.worker.on_error != "reject" and not consumer.worker.holds_tasks,
        "sets on_error, which has no effect unless a worker acknowledges after the work",
    ),
    Combination(
        lambda consumer: consumer.worker.retries is not None and not consumer.worker.holds_tasks,
        "sets retries, which have no effect unless a worker acknowledges after the work",
    ),
    Combination(
        lambda consumer: consumer.worker.retries is not None and consumer.worker.on_error != "reject",
        "sets on_error, which has no effect together with retries",
    ),
    Combination(
        lambda consumer: (consumer.strategy.retry_limit or math.inf) <= len(consumer.strategy.retry_delays),
        "reaches its retry_limit before it has used all of its retry_delays, because the first attempt counts too",
    ),
    Combination(
        lambda consumer: (
            bool(consumer.worker.dead_letter_queue) and consumer.worker.on_error != "dead-letter"
        ),
        "sets dead_letter_queue, which has no effect without on_error=dead-letter",
    ),
    Combination(
        lambda consumer: consumer.worker.crash_when != "middle" and consumer.worker.crash_in is None,
        "sets crash_when, which has no effect without crash_in",
    ),
    Combination(
        lambda consumer: (
            consumer.is_single_active
            and consumer.worker.priority is not None
            and (consumer.queue_type != "quorum" or consumer.broker.is_older_than(4, 0))
        ),
        "sets consumer priorities, which only a quorum queue on RabbitMQ 4.0 or later uses to choose its single"
        " active consumer",
    ),
    Combination(
        lambda consumer: (
            consumer.has("x-overflow")
            and not consumer.has("x-max-length", "x-max-length-bytes", "x-dead-letter-strategy")
        ),
        "sets x-overflow, which has no effect without a length limit",
    ),
    Combination(
        lambda consumer: (
            consumer.queue_type == "quorum" and consumer.arguments.get("x-overflow") == "reject-publish-dlx"
        ),
        "sets x-overflow=reject-publish-dlx, which quorum queues don't support",
    ),
    Combination(
        lambda consumer: (
            consumer.arguments.get("x-dead-letter-strategy") == "at-least-once"
            and (
                consumer.arguments.get("x-overflow") != "reject-publish"
                or not consumer.has("x-dead-letter-exchange")
            )
        ),
        "sets x-dead-letter-strategy, which has no effect without x-overflow=reject-publish and"
        " x-dead-letter-exchange",
    ),
    Combination(
        lambda consumer: bool(consumer.arguments.get("x-dead-letter-exchange")),
        "sets x-dead-letter-exchange to a named exchange, which a race doesn't declare or bind its queues to",
    ),
    Combination(
        lambda consumer: (
            consumer.broker.is_older_than(4, 3)
            and isinstance(timeout := consumer.arguments.get("x-consumer-timeout"), int)
            and timeout < 1000 * MIN_CONSUMER_TIMEOUT_BEFORE_4_3
        ),
        "sets an x-consumer-timeout of under a minute, but before 4.3, RabbitMQ checks it only once a minute",
    ),
    Combination(
        lambda consumer: (
            consumer.has("x-consumer-timeout")
            and consumer.queue_type == "classic"
            and (consumer.broker.version or ()) >= (4, 3)
        ),
        "sets x-consumer-timeout, which classic queues ignore on RabbitMQ 4.3 and later",
    ),
)

#: Here, ``reason`` is a noun phrase.
NOT_MODELED = (
    Combination(lambda consumer: consumer.queue_type not in TYPES, "a stream or an unknown x-queue-type"),
    # They are ranked differently in 4.0 and in 4.3, and the model doesn't know the version.
    Combination(
        lambda consumer: consumer.queue_type == "quorum" and consumer.has_message_priorities,
        "message priorities on a quorum queue",
    ),
    # A quorum queue reports on a slower schedule of its own.
    Combination(
        lambda consumer: consumer.strategy.loads == "api" and consumer.queue_type == "quorum",
        "loads=api with quorum queues",
    ),
    # The API stops counting a task when it is acknowledged, and the model when it is finished.
    Combination(
        lambda consumer: consumer.strategy.loads == "api" and not consumer.worker.holds_tasks,
        "loads=api with tasks that aren't acknowledged when they finish",
    ),
)
