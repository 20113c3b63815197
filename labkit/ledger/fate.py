"""Decide what happened to tasks that should wait in a queue and are not there: the only place that does so.

A tap finds them while it runs (``tap.missing_tasks``), and the lab at the end of an experiment
(``experiments.missing_tasks``).
Each collects the clues that it can get. A consumer that neither of them observes may have taken the tasks. The broker
counts that, but late, and may never count the last second of a client that disconnected. So only this is claimed:

- **unroutable**: their queue doesn't exist, and nothing suggests that it ever did.
- **lost**: RabbitMQ deleted their queue; or there was no such consumer, and something that can lose a task silently
  happened (see ``Clues.can_be_lost``).
- **dead-lettered**: as many messages arrived in the queues into which theirs dead-letters.
- **unknown**: fewer arrived there, and the counts do not show which; or it is not known whether there were others;
  or nothing shows either a consumer or a loss, as after a purge.
- **done elsewhere**: such consumers acknowledged as many as are missing (or more, if none can be lost), and received
  none with automatic acknowledgements.
- **handed over**: everything else. If such consumers do both, or a worker crashes in the meantime, the counts do not
  tell single tasks apart, and the weaker claim holds for all of them.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from labkit.ledger.events import Kind
from labkit.ledger.ledger import Ledger


@dataclass(frozen=True)
class Clues:
    """What is known of the missing tasks; the numbers are messages.

    ``others`` is True if a consumer that is not observed may have taken them; None: that is not known. What the broker
    counted for such consumers is what they are ``holding``, what they ``acknowledged``, and what they received with
    ``automatic`` acknowledgements. ``can_be_lost`` is True if

    - their queue drops messages: when it is full, when they expire, or when they were redelivered too often,
    - the broker was down, or may have been: a connection broke. Transient messages do not survive that,
    - a message was never confirmed: it may never have arrived,
    - a worker with automatic acknowledgements lost its connection, with messages on their way to it,
    - or the queue was deleted.
    """

    holding: int = 0
    acknowledged: int = 0
    automatic: int = 0
    moved: int = 0  # to the queues into which theirs dead-letters
    others: bool | None = None
    can_be_lost: bool = False
    deleted_with_queue: bool = False  # by RabbitMQ itself
    no_such_queue: bool = False  # see ``never_existed``
    counted_late: bool = False  # there is a quorum queue, whose counts change every 5 s only


def never_existed(queue: str, ledger: Ledger) -> bool:
    """Return True if nothing suggests that a queue that is missing now was there when its tasks were published."""
    routing = ledger.routing
    is_consumed = any(queue in subscription.queues for subscription in routing.subscriptions.copy().values())
    return not (queue in routing.queues or is_consumed or any(ledger.events({Kind.BROKER_DOWN})))


def fate_of(missing: int, clues: Clues) -> Kind:
    """Return the event for ``missing`` tasks, by the rule above."""
    if clues.no_such_queue:
        return Kind.RETURNED
    if clues.deleted_with_queue:
        return Kind.LOST
    if clues.moved:
        return Kind.DEAD_LETTERED if clues.moved >= missing else Kind.VANISHED
    if clues.others is None:
        return Kind.VANISHED
    if not clues.others:
        return Kind.LOST if clues.can_be_lost else Kind.VANISHED
    # If a task can be lost, surplus acknowledgements may belong to messages that the lab did not publish.
    enough = clues.acknowledged == missing or (clues.acknowledged > missing and not clues.can_be_lost)
    return Kind.DONE_ELSEWHERE if enough and not clues.automatic else Kind.HANDED_OVER


def in_order_of_leaving(task_ids: Iterable[str], ledger: Ledger) -> list[str]:
    """Sort a queue's tasks, given oldest first, so that those most likely to be missing come first.

    The oldest messages normally leave first, but a restart drops transient ones from anywhere in a classic queue.
    Other queue types store every message on disk.
    """
    routing = ledger.routing
    oldest_first = list(task_ids)
    on_disk = {name for name, settings in routing.queues.copy().items() if settings.type != "classic"}
    transient = routing.transient.intersection(oldest_first)
    in_memory = {task_id for task_id in transient if routing.queue_of.get(task_id) not in on_disk}
    downtimes = ledger.downtimes() if in_memory else []
    if not downtimes:
        return oldest_first
    went_down, _ = downtimes[-1]
    published_before = {event.task_id for event in ledger.events({Kind.PUBLISHED}) if event.time < went_down}
    at_risk = published_before & in_memory
    return sorted(oldest_first, key=lambda task_id: task_id not in at_risk)
