"""Count the unfinished tasks of several runs over time."""

import math
from operator import attrgetter

import numpy as np

from labkit.base.words import plural
from labkit.charts.drawing.chart_input import ChartInput
from labkit.charts.drawing.comparison_frame import missing_label
from labkit.charts.drawing.line_labels import Numbers
from labkit.charts.waiting_times.waits_text import (
    has_publish_times,
    has_unseen_tasks,
)
from labkit.ledger import Kind
from labkit.results.comparisons.comparison import Result
from labkit.results.one_run.simulated import SimulatedFacts
from labkit.results.phrases import quoted
from labkit.results.run_facts.facts import RunFacts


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
        self.left = 0 if self.is_sampled else int(self.counts[-1])

    @property
    def end_text(self) -> str:
        """When the line ends, in the workload's own units."""
        return self.result.facts.time_text(self.end)

    @property
    def title(self) -> str:
        """The title of a chart with no other line."""
        if self.left and has_unseen_tasks(self.result.facts):
            return f"{plural(self.left, 'task')} had no recorded finish"
        if self.left:
            return f"{plural(self.left, 'task was', 'tasks were')} never finished"
        return f"The backlog peaked at {plural(self.peak, 'task')}"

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

    def sentence(self) -> str:
        """Return the line in words."""
        time_text = self.result.facts.time_text
        ending = f"was cleared after {self.end_text}"
        if self.is_sampled or self.left:
            ending = f"ended at {self.counts[-1]:,.0f}"
        warning = f" ({self.warning})" if self.warning else ""
        peak = f"peaked at {self.peak:,} after {time_text(self.peak_time)}"
        return f"With {quoted(self.result.name)}, the backlog {peak} and {ending}{warning}."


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
