"""Take the mails that the producer of an earlier lesson has left out of the queues of the learner's terminals.

Each producer begins with mail 1, so old ones would look like duplicates to the next lesson's worker.
"""

from __future__ import annotations

import os
import re

from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError

from labkit import brokers
from labkit.errors import LabError
from labkit.lesson import votes
from labkit.log import ignoring
from labkit.words import plural

QUEUES = ("tasks", "mails")  # those of the programs that learners keep
MAIL = re.compile(rb"mail \d+( to (ada|nobody))?( \.+| 9 GB)?")  # all that their producers publish


def remove_old_mails(broker: brokers.Broker) -> None:
    """Delete the lessons' mails at the front of queues that have no consumer, and say so. Other messages stay."""
    if not (broker.can_restart or os.environ.get(votes.CLASS)):
        return  # queues of these names may be a company's
    parameters = broker.in_vhost(broker.ordinary_vhost).parameters("lab removes old mails")
    for queue in QUEUES:
        # The queue does not exist yet, or the broker is down.
        with ignoring(AMQPError, LabError), brokers.connect(parameters) as connection:
            if count := _remove(connection.channel(), queue):
                print(f"Removed {plural(count, 'old mail')} from your terminals' queue {queue}.")


def _remove(channel: BlockingChannel, queue: str) -> int:
    """Acknowledge mails until another message comes, which RabbitMQ requeues; return how many they were."""
    found = channel.queue_declare(queue, passive=True).method
    count = 0
    while count < (found.message_count or 0) and not found.consumer_count:
        method, _, body = channel.basic_get(queue)
        if method is None or not MAIL.fullmatch(body or b""):
            break
        channel.basic_ack(method.delivery_tag or 0)
        count += 1
    return count
