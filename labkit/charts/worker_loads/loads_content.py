"""Decide what a load chart shows, whatever its form and size: rows, time axis, and caption."""

from collections.abc import Sequence
from typing import Protocol

from matplotlib.axes import Axes

from labkit.base.words import duration, plural
from labkit.charts.drawing.caption import setup_of
from labkit.charts.drawing.chart import Style
from labkit.charts.drawing.chart_input import worker_names
from labkit.charts.drawing.cut_axis import axis_limit
from labkit.charts.drawing.time_scale import TimeScale
from labkit.charts.worker_loads.loads_findings import MIN_RUN
from labkit.charts.worker_loads.loads_run import RunLoads, until
from labkit.charts.worker_loads.loads_team import Team
from labkit.loads.curve import Period, merged
from labkit.loads.rows import Row, queue_rows
from labkit.results.phrases import factor_text

NAME_WIDTH = 1.6  # inches
UNSEEN = "RabbitMQ sees no load with automatic acks"
BRIEF_COUNTS = "even a brief task between reports shows as 1"
MAX_COLUMNS = 6  # panels side by side
MIN_BRIEF = 1.5  # seconds; a shorter period of brief tasks is just the API's lag after a worker's last task


class Form(Protocol):
    """A way to draw the ``Content``. Lengths are in inches, and heights are those of one panel.

    Attributes:
        scale_name: What the colors of the ``scale`` measure, or "" if there are none.
        scale: The colors that stand for loads.
        legend: The marks to explain.
        explains_unseen: True if the panel of a run that ``is_unseen`` says why, so that the caption needn't.
        unit: The label of the y-axis, or "".
        min_height: The height below which the form can't be read.
        usual_height: The height that the form gets, even if that makes the chart taller than a screen.
        ample_height: The height that it gets as far as the chart still fits.
        names_width: The room that it needs to the left of a panel.
        totals_width: The room that it needs to the right, once it has been laid out.
    """

    scale_name: str
    scale: list[Style]
    legend: list[Style]
    explains_unseen: bool
    unit: str
    min_height: float
    usual_height: float
    ample_height: float
    names_width: float
    totals_width: float

    def lay_out(self, height: float, width: float) -> None:
        """Fit the rows into this height. The width includes any totals."""

    def draw(self, axes: Axes, index: int, width: float, *, has_y_axis: bool) -> None:
        """Draw the run with this index, so that the time axis is ``width`` long."""


class Content:
    """The runs of a load chart, with the same rows and the same time axis.

    Attributes:
        workers: The workers of all runs.
        queue_rows: For each run, the rows above the workers.
        lengths: For each run, how long it lasted. An outlier goes on beyond the time axis.
        ends: For each run, where to mark its end, if anywhere.
        stops: For each run, the time until which it is drawn.
        seconds: The length of the time axis.
        teams: Each run's team, if any run had a scaler.
    """

    def __init__(self, runs: Sequence[RunLoads]) -> None:
        self.runs = runs
        names = [[*run.series.workers, *run.really_held] for run in runs]
        self.workers = worker_names([run.run for run in runs], names)
        self.queue_rows = queue_rows([run.series for run in runs])
        self.time_scale = TimeScale(run.facts for run in runs)
        ends = [run.end if len(runs) > 1 else None for run in runs]
        self.lengths = [_length(run) if end is None else end for run, end in zip(runs, ends, strict=True)]
        self.seconds = axis_limit(self.lengths, floor=MIN_RUN) or 1.0
        self.ends = [None if self.is_cut(index) else end for index, end in enumerate(ends)]
        self.stops = [min(length, self.seconds) for length in self.lengths]
        for index, run in enumerate(runs):
            # If the API stopped responding, the last sample isn't the end of the run.
            if self.ends[index] is None and (run.run.loads.problem or not run.series.duration):
                self.stops[index] = self.seconds
        self.teams: list[Team] = []
        if any(run.facts.scaling is not None for run in runs):
            self.teams = [Team(run.run, stop) for run, stop in zip(runs, self.stops, strict=True)]

    def is_cut(self, index: int) -> bool:
        """Return True if this run goes on beyond the time axis."""
        return self.lengths[index] > self.seconds

    def is_beyond_cut(self, index: int, time: float) -> bool:
        """Return True if this time is in the part of a run that isn't drawn."""
        return self.is_cut(index) and time > self.seconds

    def rows(self, index: int) -> list[Row]:
        """Return all the rows of one run, from the top."""
        return [*self.queue_rows[index], *map(self.runs[index].row, self.workers)]

    def gaps(self, index: int, row: Row) -> list[Period]:
        """Return when the API had no number for a row, although its worker or queue may have been there."""
        run = self.runs[index]
        stop = self.stops[index]
        if not row.held and not row.ready:
            was_there = row.name in run.facts.workers if row.kind == "worker" else not run.series.times
            return [(0.0, stop)] if was_there and run.facts.scaling is None else []
        is_scaled = run.facts.scaling is not None
        is_gone = any(curve.gone_at is not None or (is_scaled and curve.absences) for curve in row.held)
        afterward = [] if is_gone else [(run.series.duration, stop)]
        return until(merged([*row.gaps, *afterward]), stop)

    def brief(self, index: int, row: Row) -> list[Period]:
        """Return the periods to mark in which a worker's tasks came and went between two reports."""
        return [
            (start, end) for start, end in until(row.brief, self.stops[index]) if end - start >= MIN_BRIEF
        ]

    def failing(self, index: int) -> list[Period]:
        """Return the periods in which a fault made every task fail."""
        faults = self.runs[index].facts.faults
        periods = [(fault.after, fault.after + fault.seconds) for fault in faults if fault.seconds]
        return until(periods, self.stops[index])

    def setup(self) -> list[str]:
        """Return the phrases of the caption that describe the runs."""
        phrases = setup_of([run.facts for run in self.runs])
        if self.workers and not any(run.facts.workers for run in self.runs):
            phrases.append(plural(len(self.workers), "worker"))
        return phrases

    def sources(self, form: Form) -> list[str]:
        """Return the phrases of the caption that say where the numbers come from."""
        seconds = round(max(run.series.lag.gauges for run in self.runs))
        factor = self.time_scale.factor
        lag = f"{seconds} s{self.time_scale.real_time}"
        if factor != 1:
            lag = f"{duration(seconds * factor)} at {factor_text(factor)} speed"
        source = f"Source: management API, lag up to {lag}"
        if not all(run.series.ready_from_api for run in self.runs if run.series.times):
            source += "; ready from AMQP"
        phrases = [source]
        if self.teams:
            phrases.append("workers: the lab's record")
        # A single run has dots for brief tasks, and its title mentions automatic acknowledgement.
        if len(self.runs) > 1:
            if any(curve.brief for run in self.runs for curve in run.series.workers.values()):
                phrases.append(BRIEF_COUNTS)
            if any(run.automatic and not (run.is_unseen and form.explains_unseen) for run in self.runs):
                phrases.append(UNSEEN)
        return phrases


def _length(run: RunLoads) -> float:
    held_until = (steps[-1].end for steps in run.really_held.values() if steps)
    return max([run.series.duration, *held_until])
