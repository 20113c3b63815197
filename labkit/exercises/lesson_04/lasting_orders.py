"""Refuse the settings with which orders survive a restart, but can still disappear before a worker processes them."""

from labkit.exercises.shared.exercise import expect
from labkit.ledger.routing import DEFAULT_DELIVERY_LIMIT
from labkit.management.api_objects import Queue
from labkit.tap import amqp_events
from labkit.tap.trial import WireLog

# What RabbitMQ does to a queue that has one of these arguments: https://www.rabbitmq.com/docs/queues#optional-arguments
DROPPING_ARGUMENTS = {
    "x-expires": "deletes the queue and all its orders once it has been unused for that long",
    "x-message-ttl": "drops every order that has been waiting for that long",
    "x-max-length": "drops or refuses orders once the queue is full",
    "x-max-length-bytes": "drops or refuses orders once the queue is full",
}


def expect_lasting_orders(wire: WireLog, queue: str) -> None:
    """Raise Wrong if the program declared the queue, or published an order, with a setting that can lose orders."""
    for declared in wire.all(amqp_events.QueueDeclared):
        if declared.queue == queue:
            _expect_lasting_queue(declared.settings)
    expect(
        all(published.message.ttl is None for published in wire.all(amqp_events.Published)),
        "With the expiration property, RabbitMQ drops an order that has been waiting for that long, even if it's"
        " persistent. Remove that property.",
    )


def _expect_lasting_queue(queue: Queue) -> None:
    expect(
        not queue.exclusive,
        "With exclusive=True, no other connection can use the queue, and RabbitMQ deletes it and all its orders when"
        " your connection closes, even before any restart. Remove that argument.",
    )
    expect(
        not queue.auto_delete,
        "With auto_delete=True, RabbitMQ deletes the queue and all its remaining orders as soon as its last worker"
        " disconnects, even if the queue is durable. Remove that argument.",
    )
    for argument, effect in DROPPING_ARGUMENTS.items():
        expect(argument not in queue.arguments, f"With {argument}, RabbitMQ {effect}. Remove that argument.")
    # A negative limit means that there is none.
    expect(
        queue.arguments.get("x-delivery-limit") not in range(DEFAULT_DELIVERY_LIMIT),
        "With such a low x-delivery-limit, RabbitMQ soon drops an order whose worker crashes. Remove that argument.",
    )
    expect(
        queue.type != "stream",
        "A stream keeps its messages after they're acknowledged, and gives every worker its own copy, so it can't"
        " be used as a work queue. Use a classic queue.",
    )
