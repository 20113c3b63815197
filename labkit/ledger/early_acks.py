"""Find foreign workers that acknowledge before they work, so that their deliveries don't show how long the work takes.

Only a delivery to an idle worker shows how soon it acknowledges. A delivery to a busy worker waits in the client until
the previous task is done, so the time between those acks shows how long a task takes.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from math import inf
from statistics import fmean, median
from typing import NamedTuple

from labkit.ledger.events import Span

IDLE_AFTER = 0.05  # seconds after a worker's last ack
INSTANT_ACK = 0.01  # seconds that an average round trip through the tap takes without any work
QUICK_ACK = 0.02  # seconds that an idle worker's ack may take on a loaded machine
EARLY_SHARE = 0.1  # of a task's time, within which an ack is early
QUICK_SHARE = 0.5  # the same for a quick ack, which is mostly the round trip
MIN_TASK_SECONDS = 0.05  # with shorter tasks, an early ack can't be told from noise
MAX_GUESSED_SECONDS = 1.0  # that a task of unknown cost is assumed to take
MAX_COST_RATIO = 5  # a program may ignore the costs, and take equally long for every task


class _Ack(NamedTuple):
    held: float  # seconds since the delivery
    gap: float  # seconds since the delivery or the previous ack, whichever was later
    cost: float  # of the task, or 0 if it's unknown


def early_acks(attempts: Iterable[Span], costs: Mapping[str, float]) -> dict[str, float]:
    """Return the workers that seem to acknowledge early, with their median seconds from delivery to ack when idle.

    Args:
        attempts: The attempts that ended with an ack.
        costs: The costs that are known, by task ID.
    """
    idle: defaultdict[str, list[_Ack]] = defaultdict(list)
    busy: defaultdict[str, list[_Ack]] = defaultdict(list)
    last_acks: dict[str, float] = {}
    for attempt in sorted(attempts, key=lambda attempt: (attempt.delivered, attempt.ended)):
        last_ack = last_acks.get(attempt.worker, -inf)
        held = attempt.ended - attempt.delivered
        gap = max(0.0, min(held, attempt.ended - last_ack))
        cost = costs.get(attempt.task_id, 0.0)
        # A worker may still be working after a pause, but without costs, one delivery is too little to go on.
        is_idle = attempt.worker not in last_acks or (not cost and attempt.delivered > last_ack + IDLE_AFTER)
        acks = idle if is_idle else busy
        acks[attempt.worker].append(_Ack(held, gap, cost))
        last_acks[attempt.worker] = max(last_ack, attempt.ended)
    delays = {worker: median(ack.held for ack in acks) for worker, acks in idle.items()}
    return {worker: delay for worker, delay in delays.items() if _is_early(delay, idle[worker], busy[worker])}


def _is_early(delay: float, idle: list[_Ack], busy: list[_Ack]) -> bool:
    """Return True if all acks were instant, or if an idle worker's ``delay`` is a small share of a task's time."""
    is_quick = delay <= QUICK_ACK
    if is_quick and fmean(ack.gap for ack in idle + busy) < INSTANT_ACK:
        # A fast worker is doing the work if each later task is heavier and takes longer.
        heaviest = max(ack.cost for ack in idle)
        return not busy or any(ack.cost <= heaviest or ack.gap <= delay for ack in busy)
    if not busy:
        return False
    usual = fmean(ack.gap for ack in busy)
    if all(ack.cost for ack in busy):
        cost_ratio = median(ack.cost for ack in idle) / fmean(ack.cost for ack in busy)
        expected = usual * min(cost_ratio, MAX_COST_RATIO)
    else:
        # A few long tasks say nothing about the ones that the idle worker got.
        expected = min(usual, median(ack.held for ack in busy), MAX_GUESSED_SECONDS)
    if is_quick and usual >= MIN_TASK_SECONDS:
        return delay < QUICK_SHARE * expected
    return expected >= MIN_TASK_SECONDS and delay < EARLY_SHARE * expected
