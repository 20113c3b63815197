"""Tell whether another run might reverse a lead, because the tasks, the routing or a scaler's timing would differ."""

import math
from collections.abc import Sequence
from statistics import fmean

from labkit.results.ranking.measures import MIN_TASKS_FOR_P95, Measure
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import Verdict

# Divided by the square root of the number of tasks, these are the relative differences that chance rarely exceeds.
# They come from simulating pairs of strategies whose order changes from seed to seed.
TOTAL_TIME_SPREAD = 2.0
AVERAGE_SPREAD = 3.0
PERCENTILE_SPREAD = 6.0
SCALER_JITTER = 1.0  # seconds by which a change can reach the API sooner or later than usual


def is_random(results: Sequence[Result]) -> bool:
    """Return True if another seed would change any of these runs."""
    return any(result.facts.conditions.is_random for result in results)


def close_losers(verdict: Verdict) -> list[Result]:
    """Return the losers whose distance from the best winner may be chance."""
    if not verdict.winners:
        return []
    best = min(verdict.winners, key=verdict.deciding.value)
    return [loser for loser in verdict.losers if _may_be_chance(verdict.deciding, best, loser)]


def scaler_rivals(verdict: Verdict) -> list[Result]:
    """Return the losers that are behind by no more than a scaler's reaction time varies."""
    measure = verdict.deciding
    if not verdict.winners or measure.quantity not in ("total", "finish"):
        return []
    best = min(verdict.winners, key=measure.value)
    scaled = [loser for loser in verdict.losers if best.facts.scaling or loser.facts.scaling]
    return [loser for loser in scaled if measure.value(loser) - measure.value(best) <= SCALER_JITTER]


def _may_be_chance(measure: Measure, better: Result, worse: Result) -> bool:
    low = measure.value(better)
    high = measure.value(worse)
    if measure.quantity == "count":
        # Exactly how many tasks a fault catches is a matter of timing.
        return low > 0 and bool(better.facts.faults) and high - low <= math.sqrt(low + high)
    count = len(measure.group.task_ids(better)) if measure.group else better.total
    if measure.quantity == "share" and low > 0 and round((high - low) * count) <= 1:
        # A single task may have been right at the deadline.
        return not better.facts.conditions.simulated
    if not is_random([better, worse]):
        return False
    if measure.quantity == "share":
        return high - low <= 2 * math.sqrt((low * (1 - low) + high * (1 - high)) / count)
    work = better.facts.work.values()
    if measure.quantity == "total":
        # It's a matter of luck whether the longest task starts last.
        return high - low <= max(TOTAL_TIME_SPREAD / math.sqrt(count) * low, *work)
    spread = PERCENTILE_SPREAD if count >= MIN_TASKS_FOR_P95 else AVERAGE_SPREAD
    return high - low <= spread / math.sqrt(count) * max(low, fmean(work))
