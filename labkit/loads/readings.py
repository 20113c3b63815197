"""Work out what one worker held, from the two kinds of numbers that the management API has about it.

The *gauge*, ``messages_unacknowledged``, is up to two refreshes old, and each channel reports it on a timer of its own.
The *counters* of deliveries and acknowledgements are at most one refresh old, and a node collects them for all of its
channels at once. Their difference is therefore the better number, except that it includes every rejected message.

So the difference is used up to the last sample in which it was zero, and after that only as far as the gauge confirms
it. Between two reports, a worker can't have held more than its previous load plus its new deliveries, or more than its
prefetch limit. A peak is exact if the API reported a load as high as that bound. ``tests/loads/test_true_loads.py``
checks the results against the record of what really happened.
"""

import bisect
from collections.abc import Sequence
from typing import NamedTuple

from labkit.loads.load import Load


class Lag(NamedTuple):
    """How old the API's numbers can be, in seconds."""

    counters: float
    gauges: float


FAST_LAG = Lag(1.1, 2.2)  # with the lab's configuration
SLOW_LAG = Lag(5.1, 10.2)  # with RabbitMQ's defaults
SAMPLE_DELAY = 0.5  # seconds that may pass until a sample sees a new number


class Reading(NamedTuple):
    """A worker's load in one sample.

    Attributes:
        value: What it held, or None if the API doesn't say.
        ceiling: The most that it can have held since the previous reading, or None if nothing limits it.
        received: How many messages it received for manual acknowledgement since the previous reading.
    """

    value: int | None
    ceiling: int | None
    received: int


def readings(times: Sequence[float], loads: Sequence[Load], before: Load, lag: Lag) -> list[Reading]:
    """Return a reading for each of the ``loads`` of one connection, which were sampled at these ``times``.

    ``before`` has the worker's counts from before the first of them.
    """
    # Rejections only add up, so a balance of zero proves that there were none before it.
    last_even = max((index for index, load in enumerate(loads) if _is_even(load)), default=-1)
    found: list[Reading] = []
    previous = before
    previous_bound = 0
    for index, (time, load) in enumerate(zip(times, loads, strict=True)):
        before_gauge = bisect.bisect_right(times, time - lag.gauges) - 1
        earlier = loads[before_gauge] if before_gauge >= 0 else before
        outstanding = _outstanding(load, earlier)
        is_counted = outstanding is not None and index <= last_even
        # The gauge may have been read before the latest deliveries.
        bound = load.unacknowledged + _manual(load) - _manual(earlier)
        value = None if load.late else load.unacknowledged
        if outstanding is not None and is_counted:
            bound = outstanding
            value = None if load.late and not load.delivered else outstanding
        elif outstanding is not None:
            bound = min(bound, outstanding)
            value = _confirmed(
                bound, loads[index : bisect.bisect_right(times, time + lag.counters + SAMPLE_DELAY)]
            )
        received = max(_manual(load) - _manual(previous), 0)
        start = (
            previous_bound if found else max(bound + load.acknowledged - before.acknowledged - received, 0)
        )
        held = max(value or 0, (found[-1].value or 0) if found else 0)
        # A load that the counted deliveries don't explain shows that the counters are no limit.
        ceiling = start + received if held <= start + received else None
        found.append(Reading(value, limited(ceiling, load, held), received))
        previous = load
        previous_bound = bound
    return found


def limited(count: int | None, load: Load, held: int) -> int | None:
    """Return ``count`` or the worker's prefetch limit, whichever is lower, unless it ``held`` more than that limit."""
    limit = load.balance.limit if load.balance else 0
    return min(limit if count is None else count, limit) if limit and held <= limit else count


def _manual(load: Load) -> int:
    return load.delivered - load.automatic


def _is_even(load: Load) -> bool:
    return load.balance is not None and not load.balance.outstanding


def _outstanding(load: Load, earlier: Load) -> int | None:
    """Return the counters' balance; None if it's unknown, or if the gauge shows that they have stalled."""
    if load.balance is None:
        return None
    recent_acks = load.acknowledged - earlier.acknowledged
    return load.balance.outstanding if load.unacknowledged <= load.balance.outstanding + recent_acks else None


def _confirmed(bound: int, following: Sequence[Load]) -> int | None:
    """Return as much of ``bound`` as the gauge confirms in these samples; None if it hasn't reported yet."""
    gauges = [load.unacknowledged for load in following if not load.late]
    return min(bound, max(gauges)) if gauges else None
