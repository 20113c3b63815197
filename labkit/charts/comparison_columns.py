"""Choose the columns of a comparison chart, and work out the bars and labels in each."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal, NamedTuple

from labkit.base.words import natural
from labkit.charts import colours
from labkit.charts.chart import Style
from labkit.charts.chart_input import value_range
from labkit.charts.colours import FAINT, NEUTRAL, PALE, PAPER, SHADE, TROUBLE
from labkit.ledger.evidence import Evidence
from labkit.results.cost import scaler_interruptions
from labkit.results.focus import Group
from labkit.results.measures import (
    DUPLICATES,
    LONGEST_WAIT,
    OUT_OF_ORDER,
    TOTAL_TIME,
    WAIT_95,
    WORKER_SECONDS,
    Count,
    Measure,
    task_measure,
)
from labkit.results.strategy_result import Result
from labkit.results.verdict import Verdict

MEDIAN = Style("median", NEUTRAL)
P95 = Style("95th percentile", PALE, edge=NEUTRAL)
TIME = Style("", NEUTRAL)
SECONDARY_TIME = Style("", SHADE)
OVERTAKEN = Style("", TROUBLE)
TWICE = Style("", TROUBLE)
INTERRUPTED = Style("", TROUBLE)
WORKER = Style("", NEUTRAL)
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
    per_worker: Sequence[float] = ()  # a thin bar for each worker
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

    @property
    def scale(self) -> float:
        """The largest value that must fit."""
        values = [self.min_scale]
        for entry in self.entries:
            values += [length for length, _ in entry.bars]
            values += [*entry.per_worker, entry.ideal or 0.0]
        return max(values)


def columns_of(verdict: Verdict, ideals: Sequence[float | None]) -> list[Column]:
    """Return the columns from left to right: missing tasks, duplicates, what the ranking rests on, and details.

    If the teams differ, a column with their cost follows, because a time alone would favor the largest team.
    """
    costs = [_times(verdict, WORKER_SECONDS, SECONDARY_TIME, 0.8)] if verdict.teams_differ else []
    return [*_columns(verdict, ideals, MAX_COLUMNS - len(costs)), *costs]


def _columns(verdict: Verdict, ideals: Sequence[float | None], max_columns: int) -> list[Column]:
    results = verdict.results
    leading = _safety_columns(verdict)
    decisive = _decisive_measures(verdict)
    tie_breakers = [_times(verdict, measure, TIME) for measure in verdict.tie_breakers if measure in decisive]
    total_time = _times(verdict, TOTAL_TIME, SECONDARY_TIME, weight=0.7)
    if verdict.shedding is not None:
        return [*leading, _times(verdict, verdict.shedding.gain, TIME), total_time]
    if verdict.groups:
        room = max_columns - len([*leading, total_time, *tie_breakers])
        return [*leading, *_group_columns(verdict, room), total_time, *tie_breakers]
    if verdict.focus == "order":
        columns = [*leading, _out_of_order(verdict), total_time, *tie_breakers]
        return [*columns, _tasks_per_worker(results)] if len(columns) < max_columns else columns
    if verdict.focus == "finish":
        timings = [
            _times(verdict, measure, TIME) for measure in verdict.measures if measure.quantity == "finish"
        ]
        return [*leading, *timings, total_time, *tie_breakers]
    has_room = len(leading) + len(tie_breakers) + 1 < max_columns
    timings = [
        _times(verdict, measure, TIME, 1.3)
        for measure in verdict.measures
        if measure not in (DUPLICATES, TOTAL_TIME) and (has_room or measure in decisive)
    ]
    weight = 1.0 if leading or timings or tie_breakers else 2.0
    columns = [*leading, _times(verdict, TOTAL_TIME, TIME, weight, ideals), *timings, *tie_breakers]
    if len(columns) >= max_columns:
        return columns
    # A worker whose task is thrown away counts as busy, so its share would look good.
    if any(result.facts.once(scaler_interruptions) for result in results):
        return [*columns, _interruptions(results)]
    return [*columns, _busy(results)]


def wait_columns(verdict: Verdict) -> list[Column]:
    """Return the 95th-percentile wait and the longest wait of all tasks."""
    return [_times(verdict, WAIT_95, TIME), _times(verdict, LONGEST_WAIT, SECONDARY_TIME)]


def _safety_columns(verdict: Verdict) -> list[Column]:
    """Return the columns for missing tasks and for duplicates, in the order in which the verdict names them."""
    results = verdict.results
    duplicates = [_duplicates(verdict)] if DUPLICATES in verdict.measures else []
    if not verdict.incomplete and any(result.done_twice for result in results):
        return [*duplicates, _outcomes(results)] if verdict.focus == "safety" else duplicates
    return [_outcomes(results), *duplicates] if verdict.incomplete or verdict.focus == "safety" else []


def _decisive_measures(verdict: Verdict) -> list[Measure | None]:
    """Return the measures that the verdict rests on, or that its doubt is about."""
    if verdict.doubt is not None:
        return [verdict.doubt.measure]
    if verdict.trade_off is not None:
        return [verdict.trade_off.gain, verdict.trade_off.cost]
    return [verdict.advantage(winner, other) for winner in verdict.winners for other in verdict.complete]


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
    if measure.quantity == "wait" and not result.facts.waits_are_known:
        return ColumnEntry(UNKNOWN)
    return None


def _length(result: Result, seconds: float) -> float:
    """Return the length of a time's bar. Like its label, it is in the workload's own units."""
    return seconds * result.facts.conditions.speed_up


def _times(
    verdict: Verdict, measure: Measure, style: Style, weight: float = 1.0, ideals: Sequence[float | None] = ()
) -> Column:
    entries = []
    for result, ideal in zip(verdict.results, ideals or [None] * len(verdict.results), strict=True):
        entry = _without_value(measure, result) or ColumnEntry(
            measure.text(result),
            [(_length(result, measure.value(result)), style)],
            note="" if result.complete else f"({result.done:,} tasks)",
            best=_is_best(verdict, measure, result),
            ideal=ideal and _length(result, ideal),
        )
        entries.append(entry)
    return Column(measure.heading, entries, weight)


def _group_columns(verdict: Verdict, room: int) -> list[Column]:
    """Return the times of the favored group, and a second column if there is ``room`` for two."""
    favored, others = verdict.groups
    if all(result.facts.waits_are_known for result in verdict.complete):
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
            _is_best(verdict, median, result),
        )
        entries.append(entry)
    heading = "Wait" if quantity == "wait" else "Time to finish"
    return Column(f"{heading}: {group.name.removeprefix('the ')}", entries, 1.15, shared=True)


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
    return Column(OUT_OF_ORDER.heading, entries, 0.8)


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
        by_worker = result.tasks_per_worker
        counts = [by_worker[name] for name in sorted(by_worker, key=natural)]
        entries.append(ColumnEntry(value_range(counts) if counts else "none", per_worker=counts))
    return Column("Tasks per worker", entries, 0.95)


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
            shares = [facts.busy_shares[name] for name in sorted(seen, key=natural)]
            entries.append(ColumnEntry(value_range(shares, ".0%"), per_worker=shares))
        else:
            entries.append(ColumnEntry(UNKNOWN))
    had_absences = any(fault.kind in ABSENCES for result in results for fault in result.facts.faults)
    had_absences = had_absences or any(result.facts.scaling is not None for result in results)
    heading = "Busy while active" if had_absences else "Workers busy"
    return Column("Holding tasks" if holding else heading, entries, 1.0, 1.0)
