"""Point out messages that are still waiting in the queues that the learner's terminals use.

Every producer starts at email 1, so leftovers would look like duplicates to the next lesson's worker. The lab didn't
create those queues, so it only counts their messages.
"""

from pika.exceptions import AMQPError

from labkit import brokers
from labkit.base.log import ignoring
from labkit.base.words import plural
from labkit.errors import LabError

QUEUES = ("tasks", "emails")  # of the programs that learners keep


def mention_leftover_emails(broker: brokers.Broker) -> None:
    """Print a sentence about each of those queues that has messages but no consumer."""
    vhost = broker.default_vhost
    parameters = broker.in_vhost(vhost).parameters("lab counts leftover emails")
    for queue in QUEUES:
        # The queue does not exist yet, or the broker is down.
        with ignoring(AMQPError, LabError), brokers.connect(parameters) as connection:
            found = connection.channel().queue_declare(queue, passive=True).method
            if found.message_count and not found.consumer_count:
                print(
                    f"The queue '{queue}' in the virtual host {vhost} still has"
                    f" {plural(found.message_count, 'message')}, which a worker in your terminal would receive first."
                    " To start from scratch, purge it in the management UI."
                )
