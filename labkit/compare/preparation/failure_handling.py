"""Work out what a strategy's workers do with failed tasks, and how much time that can add to a run."""

from collections.abc import Sequence

from labkit.compare.strategies.layout import Layout, PlannedSettings, queue_type_of
from labkit.experiments.fault_schedule import Fault
from labkit.experiments.requeue_loops import MIN_ROUNDS
from labkit.ledger.routing import DEFAULT_DELIVERY_LIMIT

DEFAULT_NOTE = "With the default on_error, a task is dead-lettered the first time it fails."


def would_discard(settings: PlannedSettings, layout: Layout) -> bool:
    """Return True if a worker rejects failed tasks, as it does by default, and no queue of the strategy keeps them."""
    if settings.on_error != "reject" or settings.retries is not None or not settings.holds_tasks:
        return False
    return not any("x-dead-letter-exchange" in arguments for arguments in layout.queues.values())


def delivery_limit(layout: Layout, queue_type: str) -> int:
    """Return the highest number of requeues after which one of the queues gives up on a message; 0 if none does."""
    limits = [0]
    for arguments in layout.queues.values():
        if queue_type_of(arguments, queue_type) == "quorum":
            limits.append(arguments.get("x-delivery-limit", DEFAULT_DELIVERY_LIMIT))
    return max(limits)


def max_attempts(layout: Layout, queue_type: str) -> int:
    """Return about how often a task that always fails is attempted before the run can end."""
    attempts = [1]
    for settings in layout.worker_settings:
        if settings.retries is not None:
            attempts.append(settings.retries.limit)
        elif settings.on_error == "requeue":
            attempts.append(MIN_ROUNDS + delivery_limit(layout, queue_type))
    return max(attempts)


def max_delay(layout: Layout, faults: Sequence[Fault]) -> float:
    """Return the most seconds that retry delays and the fault "fail" can hold up one task."""
    delays = [settings.retries.total_delay for settings in layout.worker_settings if settings.retries]
    return max(delays, default=0.0) + sum(fault.seconds or 0.0 for fault in faults)
