"""Tell whether another seed might reverse a difference between runs whose tasks or routing were random."""

import math
from collections.abc import Sequence
from statistics import fmean

from labkit.faults import JOIN
from labkit.results.ranking.measures import FINISH_MEAN, NOISE_SECONDS, TOTAL_TIME, Count, Measure
from labkit.results.ranking.strategy_result import Result, with_ideal
from labkit.results.verdict_causes.routing_causes import late_workers

# Divided by the square root of the number of tasks, these are the relative differences that chance rarely exceeds.
# They come from simulating pairs of strategies whose order changes from seed to seed.
TOTAL_TIME_SPREAD = 2.0
AVERAGE_SPREAD = 3.0
PERCENTILE_SPREAD = 6.0


def is_random(results: Sequence[Result]) -> bool:
    """Return True if another seed would change any of these runs."""
    return any(result.facts.conditions.is_random for result in results)


def may_be_chance(better: Result, worse: Result, measures: Sequence[Measure]) -> bool:
    """Return True if a run was random, and ``better`` has no lead on these measures that chance can't explain."""
    return is_random([better, worse]) and clear_lead(better, worse, measures) is None


def clear_lead(better: Result, worse: Result, measures: Sequence[Measure]) -> Measure | None:
    """Return the first measure on which ``better`` leads by more than chance can explain, or None."""
    return next((measure for measure in measures if _is_clear(measure, better, worse)), None)


def _is_clear(measure: Measure, better: Result, worse: Result) -> bool:
    if measure.breaks_ties or not measure.beats(better, worse):
        return False
    if isinstance(measure, Count):
        return True
    if measure is TOTAL_TIME and _beats_any_routing(better, worse):
        return True
    work = better.facts.work.values()
    count = len(measure.group.task_ids(better)) if measure.group else better.total
    spread = {TOTAL_TIME: TOTAL_TIME_SPREAD, FINISH_MEAN: AVERAGE_SPREAD}.get(measure, PERCENTILE_SPREAD)
    # Any wait is many times as long as a wait of almost zero, so the average task sets the scale for short times.
    margin = spread / math.sqrt(count) * max(measure.value(better), fmean(work))
    if measure is TOTAL_TIME:
        # It's a matter of luck whether the longest task starts last.
        margin = max(margin, *work)
    return measure.value(worse) - measure.value(better) > margin


def _beats_any_routing(better: Result, worse: Result) -> bool:
    """Return True if only the routing of ``worse`` was random, and even the luckiest choices would have been slower."""
    facts = worse.facts
    conditions = facts.conditions
    if is_random([better]) or conditions.random_workload:
        return False
    # The lower bound doesn't hold if a worker sped up, or if tasks arrived before the clock started.
    if any(fault.kind != JOIN for fault in facts.faults) or facts.head_start > NOISE_SECONDS:
        return False
    late = late_workers(facts)
    team = [name for name in conditions.speeds if name not in late]
    if not team:
        return False
    speeds = [conditions.speeds[name] for name in team]
    slots = [conditions.slots_of(name) for name in team]
    bound = with_ideal(worse, facts.tasks, speeds, conditions.pace, slots).bound
    return not TOTAL_TIME.is_noise(better.makespan, bound)
