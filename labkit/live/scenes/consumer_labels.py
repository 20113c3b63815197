"""Describe a worker's consumer settings in a few words. Values that differ by queue are listed in the queues' order."""

from collections.abc import Sequence

from labkit.base.words import prefetch_limit
from labkit.ledger.routing import Subscription
from labkit.ledger.windows import Window


def window_label(window: Window) -> str:
    """Return "prefetch 3", or "can hold 3" if no single count says that; "" if the window is uncertain."""
    if window.capacity is None:
        return ""
    if window.limit and not window.prefetch:
        return f"can hold {window.limit:,}"
    return prefetch_limit(window.prefetch or None)


def prefetch_by_queue(subscription: Subscription, queues: Sequence[str]) -> str:
    """Return "prefetch 1/10" for a worker whose prefetch count differs between these queues."""
    counts = [subscription.prefetch_of(queue) for queue in queues]
    return "prefetch " + "/".join(str(count or "unlimited") for count in counts)


def priority_label(subscription: Subscription, queues: Sequence[str]) -> str:
    """Return "priority 10", or "priority 10/0" if it differs between these queues; "" if the worker has none."""
    if subscription.priorities:
        return "priority " + "/".join(str(subscription.priority_of(queue) or 0) for queue in queues)
    return "" if subscription.priority is None else f"priority {subscription.priority}"
