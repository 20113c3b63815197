"""Choose the columns of a comparison chart, and work out the bars and labels in each."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import product
from typing import Literal, NamedTuple

from labkit.charts.drawing import colours
from labkit.charts.drawing.chart import Style
from labkit.charts.drawing.chart_input import value_range
from labkit.charts.drawing.colours import FAINT, NEUTRAL, PALE, PAPER, SHADE, TROUBLE
from labkit.ledger.evidence import Evidence
from labkit.results.ranking.focus import Group
from labkit.results.ranking.measures import (
    DUPLICATES,
    LONGEST_WAIT,
    OUT_OF_ORDER,
    TOTAL_TIME,
    WAIT_95,
    WORKER_SECONDS,
    Count,
    Measure,
    compares_waits,
    task_measure,
)
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.unseen_work import is_unseen
from labkit.results.ranking.verdict import Verdict
from labkit.results.run_facts.cost import scaler_interruptions
from labkit.results.verdict_wording.answer import answer_of

# A bar takes its strategy's color in place of NEUTRAL, and a tint of that color in place of PALE.
MEASURE = Style("", NEUTRAL)
MEDIAN = Style("median", NEUTRAL)
P95 = Style("95th percentile", PALE, edge=NEUTRAL)
LEAST_BUSY = Style("least busy", NEUTRAL)
BUSIEST = Style("busiest", PALE, edge=NEUTRAL)
FEWEST_TASKS = Style("fewest tasks", NEUTRAL)
MOST_TASKS = Style("most tasks", PALE, edge=NEUTRAL)
OVERTAKEN = Style("", TROUBLE)
TWICE = Style("", TROUBLE)
INTERRUPTED = Style("", TROUBLE)
DONE = Style("done", colours.DONE)
LOST = Style("lost", TROUBLE, "xx")
STRANDED = Style("stranded", PAPER, "//", TROUBLE)
UNACCOUNTED = Style("not done", FAINT, "..", colours.UNKNOWN)
NEVER_FINISHED = Style("", FAINT, "//", SHADE)
ABSENCES = ("crash", "stop", "pause", "join")  # faults that take time out of a worker's busy share
MAX_COLUMNS = 3  # columns that merely add detail are only shown up to this number
UNKNOWN = "unknown"


class ColumnEntry(NamedTuple):
    """What a column shows of one strategy. The ``bars`` all start at zero, and later ones cover earlier ones."""

    label: str
    bars: Sequence[tuple[float, Style]] = ()
    note: str = ""  # in gray, after the label
    best: bool = False
    alarm: bool = False
    best_note: bool = False  # the note's value is among the best
    ideal: float | None = None
    never_finished: bool = False  # its bar runs to the edge, so that it can't pass for a short time


@dataclass(frozen=True)
class Column:
    """One measure for all strategies. ``weight`` is its share of the chart's width."""

    heading: str
    entries: Sequence[ColumnEntry]
    weight: float = 1.0
    min_scale: float = 0.0  # a value that must fit even if no bar reaches it
    shared: bool = False  # all such columns have one scale, so that their bars can be compared
    measures: Sequence[Measure] = ()  # those whose values it shows

    @property
    def scale(self) -> float:
        """The largest value that must fit."""
        values = [self.min_scale]
        for entry in self.entries:
            values += [length for length, _ in entry.bars]
            values.append(entry.ideal or 0.0)
        return max(values)

    def shows(self, measure: Measure) -> bool:
        """Return True if the column has this measure's values."""
        return any(shown.noun == measure.noun for shown in self.measures)


def columns_of(verdict: Verdict, ideals: Sequence[float | None]) -> list[Column]:
    """Return the columns from left to right: any missing tasks or duplicates, the measure that decides, and the rest.

    If the teams differ, a column with their cost follows, because a time alone would favor the largest team.
    """
    costs = [_cost(verdict)] if verdict.teams_differ else []
    trouble = _trouble_columns(verdict)
    room = MAX_COLUMNS - len(costs) - len(trouble)
    reassurance = _reassuring_columns(verdict)
    measured = _measure_columns(verdict, ideals, room)
    if headline := answer_of(verdict).measure:
        measured.sort(key=lambda column: not column.shows(headline))
    details = [*reassurance, *_detail_columns(verdict)]
    # A headline may say that nothing was lost.
    min_details = 1 if reassurance and not trouble else 0
    return [*trouble, *measured, *details[: max(min_details, room - len(measured))], *costs]


def wait_columns(verdict: Verdict) -> list[Column]:
    """Return the 95th-percentile wait and the longest wait of all tasks."""
    return [_times(verdict, WAIT_95), _times(verdict, LONGEST_WAIT)]


def _trouble_columns(verdict: Verdict) -> list[Column]:
    """Return a column for missing tasks and one for duplicates, if there were any."""
    columns = [_outcomes(verdict.results)] if verdict.incomplete else []
    if any(result.done_twice for result in verdict.results):
        columns.append(_duplicates(verdict))
    return columns


def _reassuring_columns(verdict: Verdict) -> list[Column]:
    """Return the columns that show that no task went missing or was done twice, if that was the question."""
    if verdict.focus != "safety":
        return []
    columns = [] if verdict.incomplete else [_outcomes(verdict.results)]
    if not any(result.done_twice for result in verdict.results):
        columns.append(_duplicates(verdict))
    return columns


def _measure_columns(verdict: Verdict, ideals: Sequence[float | None], room: int) -> list[Column]:
    """Return the columns of the measures that rank the strategies. Only those that decide may exceed the ``room``."""
    decisive = _decisive_measures(verdict)
    tie_breakers = [_times(verdict, measure) for measure in verdict.tie_breakers if measure in decisive]
    total_time = _times(verdict, TOTAL_TIME, 0.7)
    if verdict.shedding is not None:
        return [_times(verdict, verdict.shedding.gain), total_time]
    if verdict.groups:
        return [*_group_columns(verdict, room - 1 - len(tie_breakers)), total_time, *tie_breakers]
    if verdict.focus == "order":
        return [_out_of_order(verdict), total_time, *tie_breakers]
    others = [measure for measure in verdict.measures if measure not in (DUPLICATES, TOTAL_TIME)]
    if verdict.focus == "finish":
        return [*(_times(verdict, measure) for measure in others), total_time, *tie_breakers]
    # Even if it doesn't decide, a headline about duplicates mentions a large gap in a measure.
    has_room = len(tie_breakers) + 1 < room or not verdict.incomplete
    timings = [_times(verdict, measure, 1.3) for measure in others if has_room or measure in decisive]
    weight = 1.0 if timings or tie_breakers or verdict.focus == "safety" else 2.0
    return [_times(verdict, TOTAL_TIME, weight, ideals), *timings, *tie_breakers]


def _detail_columns(verdict: Verdict) -> list[Column]:
    """Return a column about how the workers were used, unless the comparison is about something else."""
    results = verdict.results
    if verdict.shedding is not None or verdict.groups or verdict.focus == "finish":
        return []
    if verdict.focus == "order":
        return [_tasks_per_worker(results)]
    # A worker whose task is thrown away counts as busy, so its share would look good.
    if any(result.facts.once(scaler_interruptions) for result in results):
        return [_interruptions(results)]
    return [_busy(results)]


def _decisive_measures(verdict: Verdict) -> list[Measure | None]:
    """Return the measures that the verdict rests on, or that its doubt is about."""
    measures = [answer_of(verdict).measure]
    if verdict.trade_off is not None:
        return [*measures, verdict.trade_off.gain, verdict.trade_off.cost]
    pairs = product(verdict.winners, verdict.complete)
    return [*measures, *(verdict.advantage(winner, other) for winner, other in pairs)]


def _is_best(verdict: Verdict, measure: Measure, result: Result) -> bool:
    """Return True if the result leads on this measure, at least one other result doesn't, and the lab is sure."""
    if not verdict.complete or verdict.doubt is not None or verdict.shedding is not None:
        return False
    leaders = measure.leaders(verdict.complete)
    return len(leaders) < len(verdict.results) and result.is_among(leaders)


def _without_value(measure: Measure, result: Result) -> ColumnEntry | None:
    """Return what to show if a number would be misleading, or None if the result has a value."""
    has_times = result.sheds_load and not isinstance(measure, Count)
    if not result.complete and not (
        has_times and (measure.group is None or measure.group.waits(result).count)
    ):
        label = UNKNOWN if result.facts.counts.handed_over == result.missing else "incomplete"
        return ColumnEntry(label, alarm=True, never_finished=True)
    if is_unseen(result) or (measure.quantity == "wait" and not result.facts.waits_are_known):
        return ColumnEntry(UNKNOWN)
    return None


def _length(result: Result, seconds: float) -> float:
    """Return the length of a time's bar. Like its label, it is in the workload's own units."""
    return seconds * result.facts.conditions.speed_up


def _times(
    verdict: Verdict, measure: Measure, weight: float = 1.0, ideals: Sequence[float | None] = ()
) -> Column:
    entries = []
    for result, ideal in zip(verdict.results, ideals or [None] * len(verdict.results), strict=True):
        entry = _without_value(measure, result) or ColumnEntry(
            measure.text(result),
            [(_length(result, measure.value(result)), MEASURE)],
            note="" if result.complete else f"({result.done:,} tasks)",
            best=_is_best(verdict, measure, result),
            ideal=ideal and _length(result, ideal),
        )
        entries.append(entry)
    return Column(measure.heading, entries, weight, measures=[measure])


def _cost(verdict: Verdict) -> Column:
    return replace(_times(verdict, WORKER_SECONDS, 0.9), heading="Cost in worker-seconds")


def _group_columns(verdict: Verdict, room: int) -> list[Column]:
    """Return the times of the favored group, and a second column if there is ``room`` for two."""
    favored, others = verdict.groups
    if compares_waits(verdict.results):
        columns = [_percentiles(verdict, favored, "wait"), _percentiles(verdict, others, "wait")]
    else:
        columns = [_percentiles(verdict, favored, "finish"), _percentiles(verdict, favored, "wait")]
    columns = columns[: max(1, room)]
    longest = max(column.scale for column in columns)
    return [replace(column, min_scale=longest) for column in columns]


def _percentiles(verdict: Verdict, group: Group, quantity: Literal["wait", "finish"]) -> Column:
    median = task_measure("median", quantity, group)
    p95 = task_measure("p95", quantity, group)
    entries = []
    for result in verdict.results:
        entry = _without_value(median, result) or ColumnEntry(
            median.text(result),
            [(_length(result, p95.value(result)), P95), (_length(result, median.value(result)), MEDIAN)],
            f"/ {p95.text(result)}",
            best=_is_best(verdict, median, result),
            best_note=_is_best(verdict, p95, result),
        )
        entries.append(entry)
    heading = "Wait" if quantity == "wait" else "Time to finish"
    whose = group.name.removeprefix("the ")
    return Column(f"{heading}: {whose}", entries, 1.15, shared=True, measures=[median, p95])


def _out_of_order(verdict: Verdict) -> Column:
    entries = []
    for result in verdict.results:
        entry = _without_value(OUT_OF_ORDER, result) or ColumnEntry(
            OUT_OF_ORDER.text(result),
            [(result.out_of_order, OVERTAKEN)],
            f"of {result.total:,}",
            _is_best(verdict, OUT_OF_ORDER, result),
        )
        entries.append(entry)
    return Column(OUT_OF_ORDER.heading, entries, 0.8, measures=[OUT_OF_ORDER])


def _outcomes(results: Sequence[Result]) -> Column:
    entries = []
    for result in results:
        bars = (
            [(result.total, UNACCOUNTED)]
            if result.done + result.lost + result.stranded < result.total
            else []
        )
        if result.lost:
            bars.append((result.done + result.stranded + result.lost, LOST))
        if result.stranded:
            bars.append((result.done + result.stranded, STRANDED))
        bars.append((result.done, DONE))
        missing = result.missing
        if not missing:
            label = f"all {result.total:,}"
        elif result.lost == missing:
            label = f"{result.done:,} ({missing:,} lost)"
        elif result.stranded == missing:
            label = f"{result.done:,} ({missing:,} stranded)"
        else:
            label = f"{result.done:,} of {result.total:,}"
        entries.append(ColumnEntry(label, bars, alarm=missing > 0))
    return Column(f"Tasks {_done_word(results)}", entries, 1.25)


def _duplicates(verdict: Verdict) -> Column:
    results = verdict.results
    entries = [
        ColumnEntry(
            DUPLICATES.text(result),
            [(result.done_twice, TWICE)],
            best=_has_fewest_duplicates(verdict, result),
        )
        for result in results
    ]
    heading = DUPLICATES.heading if _done_word(results) == "done" else "Duplicates"
    return Column(heading, entries, 0.65, max(result.total for result in results))


def _has_fewest_duplicates(verdict: Verdict, result: Result) -> bool:
    """Return True if the result beats another complete run. Losing tasks is no way to avoid duplicates."""
    beats_another = any(DUPLICATES.beats(result, other) for other in verdict.complete)
    return beats_another and _is_best(verdict, DUPLICATES, result)


def _done_word(results: Sequence[Result]) -> str:
    """Return "done", or "acked" if that is all the lab can see of some workers."""
    words = {result.facts.done_word for result in results if result.done} or {results[0].facts.done_word}
    return words.pop().replace("acknowledged", "acked") if len(words) == 1 else "done or acked"


def _tasks_per_worker(results: Sequence[Result]) -> Column:
    entries = []
    for result in results:
        counts = list(result.tasks_per_worker.values())
        entries.append(
            _range_of_workers(counts, ",", FEWEST_TASKS, MOST_TASKS) if counts else ColumnEntry("none")
        )
    return Column("Tasks per worker", entries, 0.95)


def _range_of_workers(values: Sequence[float], form: str, low: Style, high: Style) -> ColumnEntry:
    """Return a bar up to the lowest value, which continues as a pale bar up to the highest."""
    if f"{min(values):{form}}" == f"{max(values):{form}}":
        return ColumnEntry(value_range(values, form), [(max(values), MEASURE)])
    return ColumnEntry(value_range(values, form), [(max(values), high), (min(values), low)])


def _interruptions(results: Sequence[Result]) -> Column:
    entries = [
        ColumnEntry(f"{result.interrupted:,}", [(result.interrupted, INTERRUPTED)]) for result in results
    ]
    return Column("Interruptions", entries, 0.8)


def _busy(results: Sequence[Result]) -> Column:
    entries = []
    holding = False
    for result in results:
        facts = result.facts
        seen = [name for name in facts.busy_shares if facts.evidence[name] is not Evidence.DELIVERIES]
        holding = holding or any(facts.evidence[name] is Evidence.ANSWERS for name in seen)
        if seen:
            shares = [facts.busy_shares[name] for name in seen]
            entries.append(_range_of_workers(shares, ".0%", LEAST_BUSY, BUSIEST))
        else:
            entries.append(ColumnEntry(UNKNOWN))
    had_absences = any(fault.kind in ABSENCES for result in results for fault in result.facts.faults)
    had_absences = had_absences or any(result.facts.scaling is not None for result in results)
    heading = "Busy while active" if had_absences else "Workers busy"
    return Column("Holding tasks" if holding else heading, entries, 1.0, 1.0)
