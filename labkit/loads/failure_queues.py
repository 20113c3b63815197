"""Find and recognize the queues in which failed tasks wait for a retry, or stay for good."""

import re

from labkit.ledger import Ledger

DEAD_LETTERS = "dead letters"
RETRY_QUEUES = "retry queues"
# The names that ``Retries`` and ``on_error="dead-letter"`` give their queues
_NAME_ENDINGS = {
    DEAD_LETTERS: re.compile(r"\.(parked|dead-letters)$"),
    RETRY_QUEUES: re.compile(r"\.wait-\d+ms$"),
}


def dead_letter_queues(ledger: Ledger) -> set[str]:
    """Return the queues to which the run's workers may move the tasks that they give up on. Some may not exist."""
    names: set[str] = set()
    for setup in ledger.routing.roster:
        consumed = setup.subscription.queues if setup.subscription else ()
        if setup.retry_delays:
            names.update(f"{queue}.parked" for queue in consumed)
        if setup.dead_letter_queue:
            names.add(setup.dead_letter_queue)
        elif setup.on_error == "dead-letter":
            names.update(f"{queue}.dead-letters" for queue in consumed)
    return names


def purpose_of(queue: str) -> str:
    """Return ``DEAD_LETTERS`` or ``RETRY_QUEUES`` if the queue's name shows that it is one of those, or else ""."""
    return next((purpose for purpose, ending in _NAME_ENDINGS.items() if ending.search(queue)), "")
