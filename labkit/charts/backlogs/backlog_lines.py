"""Count the unfinished tasks of several runs over time, and say how the runs differ."""

import math
from collections.abc import Collection, Sequence
from operator import attrgetter
from typing import NamedTuple

import numpy as np

from labkit.base.words import plural
from labkit.charts.drawing.chart_input import ChartInput, value_range
from labkit.charts.drawing.comparison_frame import missing_label
from labkit.charts.drawing.line_labels import Numbers
from labkit.charts.waiting_times.waits_text import (
    has_publish_times,
    has_unseen_tasks,
    strategies_text,
    where_missing,
)
from labkit.ledger import Kind
from labkit.results.comparisons.comparison import Result
from labkit.results.one_run.simulated import SimulatedFacts
from labkit.results.phrases import quoted
from labkit.results.ranking.measures import TOTAL_TIME
from labkit.results.run_facts.facts import RunFacts
from labkit.results.verdict_wording.chance import may_be_chance

MIN_RATIO = 1.25  # between two backlogs, for a title to contrast them
MIN_DIFFERENCE = 2  # tasks
PEAK = "peak"


class Backlog:
    """The unfinished tasks of one run: from ``times[i]`` on, in real seconds, there were ``counts[i]``.

    For a run without a record, these are the ready and unacknowledged messages in its samples. If it has no samples
    either, both arrays are empty.
    """

    def __init__(self, result: Result) -> None:
        self.result = result
        self.is_sampled = not has_publish_times(result.facts)
        self.times, self.counts = _sampled(result) if self.is_sampled else _recorded(result.facts)
        self.peak = int(np.nanmax(self.counts, initial=0))
        self.end = float(self.times.max(initial=0.0))
        self.peak_time = float(self.times[np.nanargmax(self.counts)]) if self.peak else 0.0
        self.is_averaged = False
        self.left = 0 if self.is_sampled else int(self.counts[-1])

    @property
    def end_text(self) -> str:
        """When the line ends, in the workload's own units."""
        return self.result.facts.time_text(self.end)

    @property
    def task_seconds(self) -> float:
        """The area below the line."""
        return float(np.nansum(self.counts[:-1] * np.diff(self.times)))

    @property
    def warning(self) -> str:
        """What the line's label has to say about tasks that weren't done, or ""."""
        return "" if self.result.complete or self.is_sampled else missing_label(self.result)

    def at(self, times: Numbers) -> Numbers:
        """Return the backlog at these times."""
        return self.counts[np.maximum(np.searchsorted(self.times, times, side="right") - 1, 0)]

    def extremes(self, interval: float) -> tuple[Numbers, Numbers]:
        """Return the lowest and the highest backlog in each interval of this many seconds in which it changed."""
        starts = np.flatnonzero(np.diff(self.times // interval, prepend=-1))
        return np.minimum.reduceat(self.counts, starts), np.maximum.reduceat(self.counts, starts)

    def average_over(self, interval: float) -> None:
        """Replace the counts with their average in each interval of this many seconds."""
        areas = np.append(0.0, np.cumsum(self.counts[:-1] * np.diff(self.times)))
        edges = np.unique(np.append(np.arange(0, self.end, interval), self.end))
        self.counts = np.append(np.diff(np.interp(edges, self.times, areas)) / np.diff(edges), self.left)
        self.times = edges
        self.is_averaged = True

    def sentence(self) -> str:
        """Return the line in words."""
        time_text = self.result.facts.time_text
        ending = f"was cleared after {self.end_text}"
        if self.is_sampled or self.left:
            ending = f"ended at {self.counts[-1]:,.0f}"
        warning = f" ({self.warning})" if self.warning else ""
        peak = f"peaked at {self.peak:,} after {time_text(self.peak_time)}"
        return f"With {quoted(self.result.name)}, the backlog {peak} and {ending}{warning}."


class Finding(NamedTuple):
    """A chart's ``title``, and the matching ``values`` for the labels, with their ``heading`` and their ``heights``."""

    title: str
    heading: str
    values: list[str]
    heights: list[float]


def finding_of(backlogs: Sequence[Backlog]) -> Finding:
    """Return the first difference that there is: in unfinished tasks at the end, peaks, durations or averages."""
    if any(backlog.left for backlog in backlogs):
        values = [_cleared_at(backlog) for backlog in backlogs]
        return Finding(_leftovers(backlogs), "cleared at", values, _heights_by_end(backlogs))
    if len({backlog.is_sampled for backlog in backlogs}) > 1:
        return _with_peaks("Some of these backlogs were only sampled, so they may be too low", backlogs)
    if backlogs[0].is_averaged:
        return _by_average(backlogs) or _by_duration(backlogs) or _alike_on_average(backlogs)
    # The time of the last task says little about a backlog that was cleared several times.
    recurs = any(np.any(backlog.counts[:-1] == 0) for backlog in backlogs)
    ends = [backlog.end for backlog in backlogs]
    recurs = recurs and max(ends) <= MIN_RATIO * min(ends)
    measures = (_by_peak, _by_average, _by_duration) if recurs else (_by_peak, _by_duration, _by_average)
    return next(filter(None, (measure(backlogs) for measure in measures)), None) or _alike(backlogs)


def _with_peaks(title: str, backlogs: Sequence[Backlog]) -> Finding:
    peaks = [backlog.peak for backlog in backlogs]
    return Finding(title, PEAK, [f"{peak:,}" for peak in peaks], [*map(float, peaks)])


def _cleared_at(backlog: Backlog) -> str:
    if backlog.is_sampled or has_unseen_tasks(backlog.result.facts):
        return "?"
    return "never" if backlog.left else backlog.end_text


def _amount(count: int, backlogs: Sequence[Backlog]) -> str:
    return plural(count, "message" if backlogs[0].is_sampled else "task")


def _names(chosen: Sequence[Backlog], backlogs: Sequence[Backlog]) -> str:
    return strategies_text([backlog.result for backlog in chosen], len(backlogs))


def _exceeds(high: float, low: float) -> bool:
    return high >= MIN_RATIO * low and high - low >= max(MIN_DIFFERENCE, math.sqrt(high + low))


def _leftovers(backlogs: Sequence[Backlog]) -> str:
    stuck = [backlog for backlog in backlogs if backlog.left]
    most = max(backlog.left for backlog in stuck)
    predicate = f"{'was' if most == 1 else 'were'} never finished"
    if any(has_unseen_tasks(backlog.result.facts) for backlog in stuck):
        predicate = "had no recorded finish"
    where = where_missing([(backlog.result, backlog.left) for backlog in stuck], len(backlogs))
    return f"{plural(most, 'task')} {predicate}{where}"


def _by_peak(backlogs: Sequence[Backlog]) -> Finding | None:
    worst = max(backlogs, key=attrgetter("peak"))
    lowest = min(backlog.peak for backlog in backlogs)
    if not _exceeds(worst.peak, lowest):
        return None
    best = [backlog for backlog in backlogs if not _exceeds(backlog.peak, lowest)]
    limit = max(backlog.peak for backlog in best)
    high = f"{_amount(worst.peak, backlogs)} with {quoted(worst.result.name)}"
    title = f"The backlog grew to {high}, but never passed {limit:,}"
    if worst.is_sampled:
        title = f"RabbitMQ reported up to {high}, but {f'at most {limit:,}' if limit else 'none'}"
    return _with_peaks(f"{title} with {_names(best, backlogs)}", backlogs)


def _by_duration(backlogs: Sequence[Backlog]) -> Finding | None:
    slowest = max(backlogs, key=attrgetter("end"))
    fastest = min(backlogs, key=attrgetter("end"))
    if slowest.is_sampled or len({backlog.result.facts.conditions.speed_up for backlog in backlogs}) > 1:
        return None
    if TOTAL_TIME.is_noise(fastest.end, slowest.end) or not TOTAL_TIME.beats(fastest.result, slowest.result):
        return None
    if may_be_chance(fastest.result, slowest.result, [TOTAL_TIME]):
        return None
    best = [
        backlog
        for backlog in backlogs
        if backlog is not slowest and not TOTAL_TIME.beats(fastest.result, backlog.result)
    ]
    limit = max(best, key=attrgetter("end")).end_text
    cleared = f"The backlog was cleared within {limit} with {_names(best, backlogs)}"
    title = f"{cleared}, but took {slowest.end_text} with {quoted(slowest.result.name)}"
    values = [backlog.end_text for backlog in backlogs]
    return Finding(title, "cleared at", values, _heights_by_end(backlogs))


def _heights_by_end(backlogs: Sequence[Backlog]) -> list[float]:
    """Return where a line stays, or for one that falls to zero, a height of its own: the later it ends, the higher."""
    cleared = sorted((backlog for backlog in reversed(backlogs) if not backlog.left), key=attrgetter("end"))
    step = min(backlog.left or np.nanmax(backlog.counts) for backlog in backlogs) / (len(cleared) + 1)
    return [backlog.left or step * (cleared.index(backlog) + 1) for backlog in backlogs]


def _averages(backlogs: Sequence[Backlog]) -> dict[Backlog, float]:
    """Return each backlog's average until it was cleared."""
    return {backlog: backlog.task_seconds / (backlog.end or 1.0) for backlog in backlogs}


def _with_averages(title: str, averages: Collection[float]) -> Finding:
    return Finding(title, "average", [f"{average:,.0f}" for average in averages], list(averages))


def _by_average(backlogs: Sequence[Backlog]) -> Finding | None:
    averages = _averages(backlogs)
    worst = max(backlogs, key=averages.__getitem__)
    lowest = min(averages.values())
    if worst.is_sampled or not _exceeds(averages[worst], lowest):
        return None
    best = [backlog for backlog in backlogs if not _exceeds(averages[backlog], lowest)]
    high = f"{_amount(round(averages[worst]), backlogs)} with {quoted(worst.result.name)}"
    low = f"{value_range([averages[backlog] for backlog in best], ',.0f')} with {_names(best, backlogs)}"
    return _with_averages(f"The backlog averaged {high}, but only {low}", averages.values())


def _alike_on_average(backlogs: Sequence[Backlog]) -> Finding:
    averages = _averages(backlogs).values()
    limit = _amount(math.ceil(max(averages)), backlogs)
    return _with_averages(f"The backlog averaged at most {limit} with {_names(backlogs, backlogs)}", averages)


def _alike(backlogs: Sequence[Backlog]) -> Finding:
    peaks = [backlog.peak for backlog in backlogs]
    if not max(peaks):
        return _with_peaks(f"No backlog was seen with {_names(backlogs, backlogs)}", backlogs)
    verb = "peaked at" if len(set(peaks)) == 1 else "never passed"
    subject = "The sampled backlog" if backlogs[0].is_sampled else "The backlog"
    title = f"{subject} {verb} {_amount(max(peaks), backlogs)} with {_names(backlogs, backlogs)}"
    return _with_peaks(title, backlogs)


def _recorded(facts: RunFacts) -> tuple[Numbers, Numbers]:
    if isinstance(facts, SimulatedFacts):
        published = facts.workload.arrivals
        finished = facts.replayed.finished
    else:
        origin = facts.first_task or 0.0
        finishes = facts.times.finished
        # A task whose publishing the lab didn't see counts from the beginning.
        publishes = dict.fromkeys(finishes, origin)
        publishes |= {
            event.task_id or "": event.time for event in [*facts.ledger.events({Kind.PUBLISHED})][::-1]
        }
        published = np.fromiter(publishes.values(), dtype=float) - origin
        finished = np.fromiter(finishes.values(), dtype=float) + facts.start - origin
    times = np.concatenate([published, finished])
    order = np.argsort(times, kind="stable")
    counts = np.cumsum(np.where(order < len(published), 1.0, -1.0))
    times = times[order]
    is_last_of_moment = np.append(np.diff(times) > 0, True)
    return times[is_last_of_moment], counts[is_last_of_moment]


def _sampled(result: Result) -> tuple[Numbers, Numbers]:
    if len(result.run.loads.samples) < 2:
        return np.empty(0), np.empty(0)
    history = ChartInput(result.name, result.run).history
    samples = sorted(result.run.loads.samples, key=attrgetter("time"))
    points = [(sample.time - history.zero, float(sample.ready + sample.unacknowledged)) for sample in samples]
    # Nothing is known of the queue while the broker is down.
    points += [(down, math.nan) for down, _ in history.downtimes if points[0][0] < down < points[-1][0]]
    times, counts = np.array(sorted(points)).T
    return np.maximum(times, 0.0), counts
