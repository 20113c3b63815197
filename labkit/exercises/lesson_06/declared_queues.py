"""Check that the queues a learner declares dead-letter a failing message, and then keep it."""

from collections.abc import Mapping
from typing import Any

from pika.exceptions import AMQPError

from labkit.base.log import ignoring
from labkit.base.waiting import becomes_true
from labkit.base.words import plural
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.harness import FunctionTrial
from labkit.management.api_objects import Queue
from labkit.tap import amqp_events

MAX_DELIVERIES = 25  # more than the default limit of RabbitMQ 4 allows
DEFAULT_DELIVERY_LIMIT = 20  # of a quorum queue, since RabbitMQ 4.0
DEAD_LETTER_TIMEOUT = 5.0  # seconds for a message to reach its dead-letter queue
DISCARDING_ARGUMENTS = ("x-message-ttl", "x-max-length", "x-max-length-bytes", "x-expires")
NOT_DURABLE = (
    "isn't durable, so a restart of RabbitMQ would delete it, along with its invoices. Pass durable=True."
)


def expect_safe_queues(declare: Function, wanted_deliveries: int) -> None:
    """Raise Wrong unless ``declare(channel, queue, failed)`` keeps a message that has failed this many deliveries."""
    with FunctionTrial(declare) as trial:
        queue = trial.unique_name("invoices")
        failed = trial.unique_name("failed")
        channel = trial.channel()
        temporary_exchanges = _record_temporary_exchanges(channel)
        try:
            declared = _declare(trial, channel, queue, failed)
            expect(queue in declared, "Declare the main queue, using the name in the parameter 'queue'.")
            _expect_dead_letter_route(declared, queue, failed)
            _expect_dead_lettered(trial, queue, failed, declared[queue].arguments, wanted_deliveries)
            _expect_lasting(declared[queue], declared[failed])
            if temporary_exchanges:
                name = temporary_exchanges[0]
                raise Wrong(
                    f"The exchange {name!r} can disappear, and RabbitMQ discards dead-lettered invoices while it's"
                    " gone. Declare it with durable=True, and without auto_delete."
                )
        finally:
            _delete_exchanges(trial, temporary_exchanges, failed)


def _record_temporary_exchanges(channel: Any) -> list[str]:
    """Return a list that collects the exchanges declared on this channel that wouldn't last."""
    names: list[str] = []
    exchange_declare = channel.exchange_declare

    def recording(
        exchange: str,
        exchange_type: Any = "direct",
        passive: bool = False,
        durable: bool = False,
        auto_delete: bool = False,
        *more: Any,
        **named: Any,
    ) -> Any:
        result = exchange_declare(exchange, exchange_type, passive, durable, auto_delete, *more, **named)
        if not passive and (auto_delete or not durable):
            names.append(exchange)
        return result

    channel.exchange_declare = recording
    return names


def _delete_exchanges(trial: FunctionTrial, names: list[str], failed: str) -> None:
    """Delete these exchanges unless others use them, so that a corrected answer can declare them differently."""
    for name in set(names):
        with ignoring(AMQPError):
            channel = trial.channel()
            channel.queue_delete(failed)
            channel.exchange_delete(name, if_unused=True)


def _declare(trial: FunctionTrial, channel: Any, queue: str, failed: str) -> dict[str, Queue]:
    """Call the learner's function, and return the settings of the queues that it declared, by name."""
    try:
        trial.call(channel, queue, failed)
    except Wrong as error:
        # Since 4.3, RabbitMQ closes the connection instead of declaring such a queue.
        expect("transient_nonexcl_queues" not in str(error), f"One of your queues {NOT_DURABLE}")
        raise
    declared: dict[str, Queue] = {}
    for event in trial.wire.all(amqp_events.QueueDeclared):
        declared.setdefault(event.queue, event.settings)
    return declared


def _expect_dead_letter_route(declared: Mapping[str, Queue], queue: str, failed: str) -> None:
    """Raise Wrong if the declarations alone show that dead-lettered messages can't reach the queue ``failed``."""
    exchange = declared[queue].arguments.get("x-dead-letter-exchange")
    routing_key = declared[queue].arguments.get("x-dead-letter-routing-key")
    expect(
        exchange is not None,
        "The queue has no dead-letter exchange, so RabbitMQ discards an invoice that reaches the limit.",
    )
    if exchange == "":
        expect(
            routing_key != "failed",
            "Use the parameter failed, without quotes. The queue's name isn't literally \"failed\" here.",
        )
        expect(
            routing_key == failed,
            "The default exchange routes by queue name, so x-dead-letter-routing-key must be the name of the"
            " dead-letter queue.",
        )
    expect(
        failed in declared,
        "A failed invoice would be lost, because the dead-letter queue doesn't exist. Declare that queue too, using"
        " the name in the parameter 'failed'.",
    )


def _expect_dead_lettered(
    trial: FunctionTrial, queue: str, failed: str, arguments: Mapping[str, object], wanted_deliveries: int
) -> None:
    """Keep rejecting an invoice, and raise Wrong unless it moves to ``failed`` after that many deliveries."""
    trial.publish(queue, [b"invoice 1"])
    deliveries = _reject_until_gone(trial.channel(), queue)
    expect(
        deliveries < MAX_DELIVERIES,
        f"The invoice was still being redelivered after {deliveries} deliveries. The queue must be a quorum"
        " queue, with a small x-delivery-limit.",
    )
    expect(
        deliveries == wanted_deliveries,
        f"The invoice was delivered {plural(deliveries, 'time')} instead of {wanted_deliveries}."
        " x-delivery-limit counts only the redeliveries.",
    )
    if not becomes_true(lambda: trial.ready_count(failed), DEAD_LETTER_TIMEOUT):
        expect(
            arguments.get("x-dead-letter-exchange") != failed,
            'x-dead-letter-exchange names an exchange, not a queue. Use the default exchange, "".',
        )
        raise Wrong("The invoice left its queue, but it isn't in the dead-letter queue.")


def _reject_until_gone(channel: Any, queue: str) -> int:
    """Requeue the queue's only message until RabbitMQ gives up on it, and return the number of deliveries."""
    for deliveries in range(MAX_DELIVERIES):
        method, _, _ = channel.basic_get(queue)
        if method is None:
            return deliveries
        channel.basic_reject(method.delivery_tag, requeue=True)
    return MAX_DELIVERIES


def _expect_lasting(main: Queue, failed: Queue) -> None:
    """Raise Wrong if a setting of either queue lets RabbitMQ delete invoices later."""
    expect(failed.durable, f"The dead-letter queue {NOT_DURABLE}")
    expect(
        not failed.exclusive,
        "The dead-letter queue is exclusive, so RabbitMQ deletes it when your connection closes.",
    )
    expect(
        not failed.auto_delete,
        "The dead-letter queue has auto_delete=True, so RabbitMQ deletes it when its last consumer leaves.",
    )
    for name in DISCARDING_ARGUMENTS:
        expect(
            name not in failed.arguments,
            f"With {name} on the dead-letter queue, invoices can vanish before anyone has looked at them.",
        )
    limit = failed.arguments.get("x-delivery-limit", DEFAULT_DELIVERY_LIMIT)
    expect(
        not 0 <= limit < DEFAULT_DELIVERY_LIMIT,
        "The dead-letter queue has a small delivery limit of its own, so inspecting an invoice a few times could"
        " remove it.",
    )
    expect(
        "x-expires" not in main.arguments,
        "With x-expires, RabbitMQ deletes the main queue when it's unused, and doesn't dead-letter its invoices.",
    )
