"""Remove the emails that an earlier lesson's producer left in the queues that the learner's terminals use.

Every producer starts at email 1, so leftovers would look like duplicates to the next lesson's worker.
"""

from __future__ import annotations

import os
import re

from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError

from labkit import brokers
from labkit.base.log import ignoring
from labkit.base.words import plural
from labkit.errors import LabError
from labkit.lesson import votes

# The queues and message bodies of the programs that learners keep. Copies of earlier lessons say "mail".
QUEUES = ("tasks", "emails", "mails")
EMAIL = re.compile(rb"e?mail \d+( to (ada|nobody))?( 9 GB)?( \.+)?")


def remove_old_mails(broker: brokers.Broker) -> None:
    """Delete the lessons' emails at the front of queues that have no consumer, and say so. Other messages stay."""
    if not (broker.can_restart or os.environ.get(votes.CLASS)):
        return  # queues of these names may be a company's
    parameters = broker.in_vhost(broker.default_vhost).parameters("lab removes old emails")
    for queue in QUEUES:
        # The queue does not exist yet, or the broker is down.
        with ignoring(AMQPError, LabError), brokers.connect(parameters) as connection:
            if count := _remove(connection.channel(), queue):
                print(
                    f"Removed {plural(count, 'leftover email')} from the queue '{queue}', which the programs in"
                    " your terminals use."
                )


def _remove(channel: BlockingChannel, queue: str) -> int:
    """Acknowledge emails up to the first other message, which RabbitMQ requeues. Return how many were removed."""
    found = channel.queue_declare(queue, passive=True).method
    count = 0
    while count < (found.message_count or 0) and not found.consumer_count:
        method, _, body = channel.basic_get(queue)
        if method is None or not EMAIL.fullmatch(body or b""):
            break
        channel.basic_ack(method.delivery_tag or 0)
        count += 1
    return count
