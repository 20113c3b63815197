"""Find foreign workers that acknowledge before they work: their deliveries do not show how long the work takes.

Only a delivery to an idle worker shows how soon it acknowledges. A delivery to a busy one waits in the client until the
task before it is done, which looks like work.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from statistics import median

from labkit.ledger.events import Kind
from labkit.ledger.worker_record import Delivery

ALWAYS_EARLY = 0.02  # seconds until an acknowledgement in which hardly any work is done
EARLY_IF_BUSY = 0.1  # seconds that it may take if a busy worker's acknowledgements take many times longer
TIMES_LONGER = 5
IDLE_AFTER = 0.05  # seconds after its last answer


def early_acks(deliveries: Sequence[Delivery], cost: Callable[[int], float | None]) -> dict[int, float]:
    """Return the workers that acknowledge early, by number, with the seconds after which they do.

    ``cost(task)`` is a task's cost, if it is known: a short task among long ones proves nothing.
    """
    acked: defaultdict[int, list[Delivery]] = defaultdict(list)
    for one in deliveries:
        if one.mode.may_ack_early and one.end == Kind.ACKNOWLEDGED and one.ended is not None:
            acked[one.worker].append(one)
    found = {}
    for worker, mine in acked.items():
        when_idle, when_busy, last = list[Delivery](), list[Delivery](), float("-inf")
        for one in mine:
            (when_idle if one.delivered > last + IDLE_AFTER else when_busy).append(one)
            last = max(last, one.ended or 0.0)
        held_idle = median(map(_seconds_held, when_idle))
        held_busy = median(map(_seconds_held, when_busy)) if when_busy else 0.0
        early = held_idle <= ALWAYS_EARLY or (
            held_idle <= EARLY_IF_BUSY and held_busy > max(TIMES_LONGER * held_idle, EARLY_IF_BUSY)
        )
        shorter_tasks = max(cost(one.task) or 0.0 for one in when_idle) < min(
            (cost(one.task) or 0.0 for one in when_busy), default=0
        )
        if early and not shorter_tasks:
            found[worker] = held_idle
    return found


def _seconds_held(one: Delivery) -> float:
    return (one.ended or one.delivered) - one.delivered
