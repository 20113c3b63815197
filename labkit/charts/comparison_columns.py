"""Choose the columns of a comparison chart, and work out the bars and labels in each."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from labkit.charts.chart import Style
from labkit.charts.chart_input import value_range
from labkit.charts.colours import (
    BLUE,
    FAINT,
    GREEN,
    LIGHT_BLUE,
    MIDDLE,
    ORANGE,
    PURPLE,
    SHADE,
    STONE,
    VERMILLION,
)
from labkit.ledger.evidence import Evidence
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.results.focus import Group
from labkit.results.measures import (
    BURST_TIME,
    OUT_OF_ORDER,
    TOTAL_TIME,
    WAIT_95,
    Measure,
    task_measure,
)
from labkit.results.phrases import time_text
from labkit.results.strategy_result import Result
from labkit.results.verdict import Verdict
from labkit.words import natural

MEDIAN = Style("median wait", BLUE)
P95 = Style("95th percentile", LIGHT_BLUE, edge=BLUE)
TIME = Style("", BLUE)
SECONDARY_TIME = Style("", STONE)
OVERTAKEN = Style("", VERMILLION)
TWICE = Style("", PURPLE)
WORKER = Style("", GREEN)
DONE = Style("done", BLUE)
LOST = Style("lost", VERMILLION, "xx")
STRANDED = Style("stranded", ORANGE, "//")
UNACCOUNTED = Style("not done", FAINT, "..", MIDDLE)
NEVER_FINISHED = Style("", FAINT, "//", SHADE)
MAX_COLUMNS = 3  # beyond this, the column that merely adds detail is left out
_HEADINGS = {TOTAL_TIME: "Total time", BURST_TIME: "Time per burst", WAIT_95: "95th-percentile wait"}


class Cell(NamedTuple):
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
    cells: Sequence[Cell]
    weight: float = 1.0
    min_scale: float = 0.0  # a value that must fit even if no bar reaches it
    shared: bool = False  # all such columns have one scale, so that their bars can be compared

    @property
    def scale(self) -> float:
        """The largest value that must fit."""
        values = [self.min_scale]
        for cell in self.cells:
            values += [length for length, _ in cell.bars]
            values += [*cell.per_worker, cell.ideal or 0.0]
        return max(values) or 1.0


def columns_of(verdict: Verdict, ideals: Sequence[float | None]) -> list[Column]:
    """Return the columns from left to right: missing tasks, what the focus is about, and the total time."""
    results = verdict.results
    leading = [_outcomes(results)] if verdict.incomplete or verdict.focus == "safety" else []
    if verdict.focus == "safety" or any(result.done_twice for result in results):
        leading.append(_duplicates(results))
    has_room = len(leading) + 3 <= MAX_COLUMNS
    total_time = _times(verdict, TOTAL_TIME, SECONDARY_TIME, weight=0.7)
    if verdict.groups:
        groups = verdict.groups if has_room else verdict.groups[:1]
        longest = max(group.waits(result).p95 for group in groups for result in results)
        return [*leading, *(_waits(verdict, group, longest) for group in groups), total_time]
    if verdict.focus == "order":
        detail = [_tasks_per_worker(results)] if has_room else []
        return [*leading, _out_of_order(verdict), total_time, *detail]
    timings = [measure for measure in verdict.measures[1:] if measure is not TOTAL_TIME]
    weight = 1.0 if leading or timings else 2.0
    columns = [*leading, _times(verdict, TOTAL_TIME, TIME, weight, ideals)]
    columns += [_times(verdict, measure, TIME, 1.3) for measure in timings if len(leading) < 2]
    return [*columns, _busy(results)] if len(columns) < MAX_COLUMNS else columns


def _is_best(verdict: Verdict, measure: Measure, result: Result) -> bool:
    """Return True if the result leads on this measure, and at least one other result doesn't."""
    if not verdict.complete or verdict.unfair:
        return False
    leaders = measure.leaders(verdict.complete)
    return len(leaders) < len(verdict.results) and result.is_among(leaders)


def _unfinished(result: Result) -> Cell:
    counts = result.run.counts
    label = "unknown" if counts.done + counts.handed_over == counts.total else "incomplete"
    return Cell(label, alarm=True, never_finished=True)


def _times(
    verdict: Verdict, measure: Measure, style: Style, weight: float = 1.0, ideals: Sequence[float | None] = ()
) -> Column:
    cells = []
    for result, ideal in zip(verdict.results, ideals or [None] * len(verdict.results), strict=True):
        if result.complete:
            bars = [(measure.value(result), style)]
            cells.append(
                Cell(measure.text(result), bars, best=_is_best(verdict, measure, result), ideal=ideal)
            )
        else:
            cells.append(_unfinished(result))
    return Column(_HEADINGS.get(measure, measure.heading), cells, weight)


def _waits(verdict: Verdict, group: Group, longest: float) -> Column:
    cells = []
    for result in verdict.results:
        waits = group.waits(result)
        if result.complete:
            bars = [(waits.p95, P95), (waits.median, MEDIAN)]
            best = _is_best(verdict, task_measure("median", "wait", group), result)
            cells.append(Cell(time_text(waits.median), bars, f"/ {time_text(waits.p95)}", best))
        else:
            cells.append(_unfinished(result))
    return Column(f"Wait: {group.name.removeprefix('the ')}", cells, 1.15, longest, shared=True)


def _out_of_order(verdict: Verdict) -> Column:
    cells = []
    for result in verdict.results:
        if result.complete:
            best = _is_best(verdict, OUT_OF_ORDER, result)
            bars = [(result.out_of_order, OVERTAKEN)]
            cells.append(Cell(f"{result.out_of_order:,}", bars, f"of {result.total:,}", best))
        else:
            cells.append(_unfinished(result))
    return Column("Out of order", cells, 0.8)


def _outcomes(results: Sequence[Result]) -> Column:
    cells = []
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
        missing = result.total - result.done
        if not missing:
            label = f"all {result.total:,}"
        elif result.lost == missing:
            label = f"{result.done:,} ({missing:,} lost)"
        elif result.stranded == missing:
            label = f"{result.done:,} ({missing:,} stranded)"
        else:
            label = f"{result.done:,} of {result.total:,}"
        cells.append(Cell(label, bars, alarm=missing > 0))
    return Column(f"Tasks {_done_word(results)}", cells, 1.25)


def _duplicates(results: Sequence[Result]) -> Column:
    cells = [Cell(f"{result.done_twice:,}", [(result.done_twice, TWICE)]) for result in results]
    heading = "Done twice" if _done_word(results) == "done" else "Duplicates"
    return Column(heading, cells, 0.65, max(result.total for result in results))


def _done_word(results: Sequence[Result]) -> str:
    """Return "done", or "acked" if that is all the lab can see of some workers."""
    records = [record for result in results for record in result.run.ledger.worker_records().values()]
    return {"done": "done", "acknowledged": "acked"}.get(done_or_acknowledged(records), "done or acked")


def _tasks_per_worker(results: Sequence[Result]) -> Column:
    cells = []
    for result in results:
        by_worker = result.tasks_per_worker
        counts = [by_worker[name] for name in sorted(by_worker, key=natural)]
        cells.append(Cell(value_range(counts) if counts else "none", per_worker=counts))
    return Column("Tasks per worker", cells, 0.95)


def _busy(results: Sequence[Result]) -> Column:
    cells = []
    holding = False
    for result in results:
        ledger = result.run.ledger
        records = ledger.worker_records()
        busy = ledger.busy_seconds()
        seen = [name for name in result.run.workers if records[name].evidence is not Evidence.DELIVERIES]
        holding = holding or any(records[name].foreign for name in seen)
        if seen and result.makespan:
            shares = [min(1.0, busy[name] / result.makespan) for name in sorted(seen, key=natural)]
            cells.append(Cell(value_range(shares, ".0%"), per_worker=shares))
        else:
            cells.append(Cell("unknown"))
    return Column("Holding tasks" if holding else "Workers busy", cells, 1.0, 1.0)
