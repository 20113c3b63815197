"""Declare the queue of `send` and `worker` if it does not exist, look it up, and refuse somebody else's."""

import argparse

from pika.adapters.blocking_connection import BlockingConnection
from pika.exceptions import ChannelClosedByBroker

from labkit import management
from labkit.base.log import ignoring
from labkit.base.progress import say
from labkit.brokers import Broker
from labkit.commands.shared.arguments import QUEUE
from labkit.errors import ForeignQueueError, LabError
from labkit.management.api_objects import Queue
from labkit.tasks.task import APP_ID

DEFAULT_TYPE = "quorum"  # what RabbitMQ's tutorial two declares
LOOK_UP_TIMEOUT = 2.0  # seconds for an answer of the management API
NOT_FOUND, PRECONDITION_FAILED = 404, 406
# The argument that records who declared a queue. RabbitMQ ignores it when another program declares the queue too.
DECLARED_BY = "x-declared-by"


def open_queue(connection: BlockingConnection, broker: Broker, args: argparse.Namespace) -> str:
    """Return the name of the command's queue, after declaring it if it's missing.

    Raises ForeignQueueError if the user didn't name a queue, and the default one may be another system's.
    """
    name: str = args.queue or QUEUE
    if declare_if_missing(connection, name, args.queue_type):
        return name
    if args.queue is None and broker.kind == "remote":
        found = look_up(broker, name)
        if found is None or found[0].arguments.get(DECLARED_BY) != APP_ID:
            raise ForeignQueueError(
                f"The queue {name!r} already exists on {broker.address()}, and may belong to another system.",
                do=f"Choose another queue with --queue. If this one is yours, pass --queue {name}.",
                queue=name,
            )
    if args.queue_type:
        warn_about_type(broker, name, args.queue_type)
    return name


def declare_if_missing(connection: BlockingConnection, name: str, queue_type: str | None) -> bool:
    """Declare the queue ``name`` unless it exists, with whatever settings. Return True if it was declared.

    It is then durable and of ``queue_type`` (None: a quorum queue). Raises pika's errors.
    https://www.rabbitmq.com/docs/queues#property-equivalence
    """
    try:
        _declare_passively(connection, name)
        return False
    except ChannelClosedByBroker as error:
        if error.reply_code != NOT_FOUND:
            raise
    try:
        arguments = {"x-queue-type": queue_type or DEFAULT_TYPE, DECLARED_BY: APP_ID}
        connection.channel().queue_declare(name, durable=True, arguments=arguments)
        return True
    except ChannelClosedByBroker as error:
        if error.reply_code != PRECONDITION_FAILED:
            raise
    _declare_passively(connection, name)  # another program has declared it meanwhile, with other settings
    return False


def _declare_passively(connection: BlockingConnection, name: str) -> None:
    connection.channel().queue_declare(name, passive=True)  # a refusal closes the channel


def look_up(broker: Broker, name: str) -> tuple[Queue, bool] | None:
    """Return the queue, and whether its dead-letter exchange exists; None if the management API does not say so.

    It may not answer, or be another broker's.
    """
    with ignoring(LabError):
        broker.locate_management()
        with management.of(broker) as api:
            api.timeout = LOOK_UP_TIMEOUT
            if api.overview().cluster_name == (broker.greeting() or {}).get("cluster_name"):
                queue = api.queue(name)
                return queue, queue.dead_letter_exchange in (None, "", *api.exchanges())
    return None


def warn_about_type(broker: Broker, name: str, wanted: str) -> None:
    """Print a note if a queue that existed before is not of the ``wanted`` type. It is used all the same."""
    found = look_up(broker, name)
    if found is None:
        say(
            f" [!] {name} already exists, but its type is unknown because the management API isn't responding"
        )
    elif found[0].type != wanted:
        say(f" [!] {name} already exists as a {found[0].type} queue, not a {wanted} queue; using it anyway")
