"""The queues for tasks that are tried again later, and the replay of tasks that were given up."""

from collections.abc import Callable, Sequence
from typing import Any

import pika
from pika.adapters.blocking_connection import BlockingChannel

from labkit.clients.republisher import portable
from labkit.clients.retries import ATTEMPT, ATTEMPTS, ERROR, Retries
from labkit.experiments.lab_session import LabSession, valid_queue_name
from labkit.ledger import Kind, Ledger

# Headers that a replayed message loses: a worker that counts attempts by them would give up immediately.
# The production worker's counter is x-retries.
REMOVED_HEADERS = (ATTEMPT, ATTEMPTS, ERROR, "x-retries", "x-death", "x-delivery-count", "x-acquired-count")
_DEATH_HEADERS = ("x-first-death-", "x-last-death-")


def declare(
    session: LabSession,
    declare_in_experiment: Callable[[str, dict[str, Any]], object],
    queue: str,
    delays: Sequence[float],
    limit: int | None,
) -> Retries:
    """Declare the delay queues and the parking queue for ``Lab.retries``."""
    retries = Retries(valid_queue_name(queue), tuple(delays), len(delays) + 1 if limit is None else limit)
    session.check_ours(queue)
    # The parking queue isn't part of the experiment, because a parked task counts as finished.
    session.declare(retries.parked, {"x-queue-type": "classic"})
    # Equal delays share a queue, and declaring it twice would begin a new experiment.
    delay_by_queue = {retries.waiting_room(delay): delay for delay in retries.delays}
    for name, delay in delay_by_queue.items():
        declare_in_experiment(name, {"x-queue-type": "classic", **delay_queue(queue, delay)})
    return retries


def delay_queue(queue: str, delay: float) -> dict[str, Any]:
    """Return the arguments of a queue from which messages go back to ``queue`` after ``delay`` seconds.

    https://www.rabbitmq.com/docs/ttl, https://www.rabbitmq.com/docs/dlx
    """
    return {
        "x-message-ttl": round(delay * 1000),
        "x-dead-letter-exchange": "",
        "x-dead-letter-routing-key": queue,
    }


def replay(channel: BlockingChannel, ledger: Ledger, parked: str, to: str) -> int:
    """Move what is in the queue ``parked`` now to the queue ``to``, and return how many messages that were.

    Each is published, confirmed, and only then acknowledged: a crash in between leaves a duplicate and loses nothing.
    Messages that are parked in the meantime stay: "until it is empty" never ends if the tasks fail again immediately.
    """
    valid_queue_name(parked), valid_queue_name(to)
    channel.confirm_delivery()
    count: int = channel.queue_declare(parked, passive=True).method.message_count
    for moved in range(count):
        method, properties, body = channel.basic_get(parked)
        if method is None or properties is None or body is None:
            return moved  # another consumer took some of them
        fresh = portable(properties)
        fresh.headers = {
            name: value
            for name, value in (properties.headers or {}).items()
            if name not in REMOVED_HEADERS and not name.startswith(_DEATH_HEADERS)
        }
        fresh.delivery_mode = pika.DeliveryMode.Persistent.value
        if fresh.message_id:  # before it is published: a worker may get it immediately
            ledger.record(Kind.REPLAYED, fresh.message_id)
        channel.basic_publish("", to, body, fresh, mandatory=True)
        channel.basic_ack(method.delivery_tag or 0)
    # In a cluster the closing of a channel may overtake the last acknowledgement, and the message is requeued. This
    # request has its reply after the acknowledgement.
    # https://github.com/rabbitmq/rabbitmq-server/issues/10327 (RabbitMQ 4: classic queues of another node, too)
    channel.queue_declare(parked, passive=True)
    return count
