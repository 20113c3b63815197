"""Apply the ranking rule: the strategies that leave the fewest tasks undone come first, and then one number decides."""

from collections.abc import Sequence

from labkit.results.ranking import measures
from labkit.results.ranking.focus import Group
from labkit.results.ranking.measures import Measure
from labkit.results.ranking.strategy_result import Result


def steps_of(
    results: Sequence[Result], focus: str, favored: Group | None, deadline: float | None
) -> list[Measure]:
    """Return the measures of a goal. Each one decides only between the results that tie on those before it."""
    # The numbers of a run that would never end only show when the lab stopped it.
    ends = [measures.LOOPING] if any(result.looping for result in results) else []
    if deadline is not None:
        # An undone task counts as late.
        return [*ends, measures.late_share(deadline, favored)]
    number = measures.TOTAL_TIME
    if favored is not None or focus == "finish" or any(result.arrives for result in results):
        number = finish_measure(results, favored)
    harm = {"order": [measures.OUT_OF_ORDER], "safety": [measures.DUPLICATES]}.get(focus, [])
    return [*ends, measures.UNDONE, *harm, number]


def finish_measure(results: Sequence[Result], group: Group | None) -> Measure:
    """Return the p95 or the average time to finish, depending on how many such tasks the workload has."""
    sizes = [len(group.task_ids(result)) if group else result.total for result in results]
    return measures.finish_measure(max(sizes, default=0), group)


def finish_measures(results: Sequence[Result], groups: Sequence[Group]) -> list[Measure]:
    """Return the ``finish_measure`` of each group, or of all tasks if there are no groups."""
    return [finish_measure(results, group) for group in groups] or [finish_measure(results, None)]


def leaders(measure: Measure, results: Sequence[Result], *, without_overhead: bool = False) -> list[Result]:
    """Return the results that are within the margin of the best one, in their original order."""
    values = [measure.value(result) for result in results]
    floor = measures.NOISE_SECONDS
    if without_overhead:
        values = [measure.of_times(result, result.facts.times_without_overhead) for result in results]
        # A tie has to hold in the workload's own time, in which a millisecond may have become a second.
        floor /= max([1.0, *(result.facts.conditions.speed_up for result in results)])
    best = min(values, default=0.0)
    return [
        result for result, value in zip(results, values, strict=True) if measure.is_noise(best, value, floor)
    ]


def rounds(
    steps: Sequence[Measure], results: Sequence[Result], *, without_overhead: bool = False
) -> list[list[Result]]:
    """Return the results that enter each step, followed by the winners."""
    remaining = [list(results)]
    for measure in steps:
        remaining.append(leaders(measure, remaining[-1], without_overhead=without_overhead))
    return remaining
