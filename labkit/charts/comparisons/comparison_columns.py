"""Choose the columns of the verdict chart, which are the numbers that the verdict speaks of."""

from collections.abc import Sequence

from labkit.charts.comparisons.bar_table import Column, Entry
from labkit.charts.drawing.colours import ALARM, GREY
from labkit.charts.drawing.comparison_frame import missing_label
from labkit.results.ranking.measures import DUPLICATES, LOOPING, TOTAL_TIME, UNDONE, WORKER_SECONDS, Measure
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import Verdict

MIN_COUNT_SCALE = 0.1  # of all tasks, so that a single task doesn't fill a column


def measures_shown(verdict: Verdict) -> list[Measure]:
    """Return the number that decides, the rule's other steps, any duplicates, the cost and the price, each once."""
    measures = [verdict.deciding]
    if verdict.incomplete or verdict.focus == "safety":
        measures.append(UNDONE)
    # The undone tasks' labels count the looping ones.
    measures += [measure for measure in verdict.measures if measure not in (UNDONE, LOOPING)]
    if any(result.done_twice for result in verdict.results):
        measures.append(DUPLICATES)
    if verdict.teams_differ:
        measures.append(WORKER_SECONDS)
    if verdict.price is not None:
        measures.append(verdict.price.measure)
    return list({measure.heading: measure for measure in measures}.values())


def column_of(verdict: Verdict, measure: Measure, ideals: Sequence[float | None] = ()) -> Column:
    """Return a measure's column. ``ideals`` has each run's ideal total time in real seconds, if it has one."""
    entries = [_entry(verdict, measure, result) for result in verdict.results]
    if measure.quantity == "share":
        return Column(f"{measure.heading} (higher is better)", entries, min_scale=1.0, is_share=True)
    if measure.quantity == "count":
        return Column(
            measure.heading,
            entries,
            MIN_COUNT_SCALE * max(result.total for result in verdict.results),
            unit="tasks",
        )
    if measure is TOTAL_TIME:
        for row, ideal in enumerate(ideals):
            if ideal and entries[row].length:
                speed_up = verdict.results[row].facts.conditions.speed_up
                entries[row] = entries[row]._replace(ideal=ideal * speed_up)
    if measure is WORKER_SECONDS:
        return Column("Cost in worker-seconds", entries)
    return Column(measure.heading, entries, unit="seconds")


def _entry(verdict: Verdict, measure: Measure, result: Result) -> Entry:
    amount = measure.amount(result)
    if measure is UNDONE and result.missing:
        return Entry(missing_label(result), result.missing, ALARM)
    if result.is_among(verdict.unseen):
        return Entry("unknown", color=GREY)
    if amount is None:
        return Entry("unknown" if result.done else "none finished", color=GREY)
    text = measure.text(result)
    # Leaving tasks undone or ignoring their order is the easiest way to a short bar.
    if measure is verdict.deciding and (step := _ruled_out_by(verdict, result)):
        return Entry(f"{text} (ruled out)", amount, GREY, lost_on=step.noun)
    if measure.quantity != "count" and result.looping and not result.is_among(verdict.winners):
        return Entry(text, amount, GREY, lost_on=LOOPING.noun)
    if measure.quantity not in ("count", "share") and _skipped_work(verdict, result):
        return Entry(text, amount, GREY, lost_on=UNDONE.noun)
    return Entry(text, amount)


def _skipped_work(verdict: Verdict, result: Result) -> bool:
    """Return True if the result didn't win, and left more tasks undone than the best ones."""
    best = verdict.winners or verdict.ranked
    return not result.is_among(verdict.winners) and any(UNDONE.beats(other, result) for other in best)


def _ruled_out_by(verdict: Verdict, result: Result) -> Measure | None:
    """Return the step on which the result lost before the deciding one, or None if it got that far."""
    for step in verdict.measures[: verdict.measures.index(verdict.deciding)]:
        if result.total and not result.is_among(verdict.after(step)):
            return step
    return None
