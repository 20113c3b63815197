"""Draw the rows of one run on matplotlib axes. The y-axis counts a worker's messages, and other lengths are inches."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from matplotlib.axes import Axes
from matplotlib.collections import LineCollection, PolyCollection
from matplotlib.transforms import ScaledTranslation

from labkit.charts.drawing import colours
from labkit.charts.drawing.chart import Style
from labkit.charts.drawing.colours import ALARM, COAL, DEEP_ORANGE, GREY, INK, OCHRE, PAPER, SKY
from labkit.charts.drawing.look import Look
from labkit.charts.drawing.text_metrics import width_of
from labkit.charts.timelines.team_marks import RUNNING, STARTING
from labkit.charts.timelines.timeline_styles import CROSS
from labkit.charts.worker_loads.loads_content import Content
from labkit.charts.worker_loads.loads_findings import acks_early
from labkit.charts.worker_loads.loads_marks import (
    BRIEF,
    NO_DATA,
    NO_QUEUE,
    OUTLINE,
    READY,
    REALLY_HELD,
    Shape,
    mark_crosses,
    mark_end,
    outlines,
)
from labkit.charts.worker_loads.loads_run import RunLoads, steps_until, until
from labkit.charts.worker_loads.loads_scale import Band, Scale
from labkit.charts.worker_loads.loads_team import Team, spaced
from labkit.charts.worker_loads.loads_text import count_prefix
from labkit.loads.curve import Period, Step, merged
from labkit.loads.rows import Row

UNACKED = Style("unacknowledged", colours.UNACKNOWLEDGED, edge=OCHRE)
OWN = Style("ready in its own queue", SKY, edge=colours.READY)
INTERRUPTED = Style("interrupted", colours.TROUBLE, marker=CROSS["marker"])
CROSS_SIZE = 0.8  # lines of text
CROSS_DISTANCE = 1.2  # times their size, so that the load shows between them
TEXT_GAP = 0.06
BRIEF_HEIGHT = 0.06
HELD_OUTLINE = 2.0  # points
ZERO_LINE = 4.0  # points; the API's zero has to stand out below an outline
MIN_THICKNESS = 0.03  # of any load above zero, so that 1 doesn't look like 0
MIN_NUMBERED_STEP = 0.2  # narrower steps get a number only at the peak
MIN_NUMBERED_PANEL = 3.0  # and so do narrower panels


class LoadPanel:
    """Axes for the run with this ``index``, with a ``scale`` for their rows and a time axis of this ``width``."""

    def __init__(
        self, axes: Axes, content: Content, index: int, scale: Scale, width: float, look: Look
    ) -> None:
        self._axes = axes
        self._content = content
        self._index = index
        self._run = content.runs[index]
        self._rows = content.rows(index)
        self._stop = content.stops[index]
        self._seconds = content.seconds
        self._team = content.teams[index] if content.teams else None
        self._scale = scale
        self._look = look
        self._seconds_per_inch = content.seconds / width
        self._is_wide = width >= MIN_NUMBERED_PANEL
        self._labeled: dict[Band, list[Period]] = {band: [] for band in scale.all_bands}

    def draw(self) -> None:
        """Draw the rows, with whichever labels have room."""
        stop = self._stop
        shapes: dict[Style, list[Shape]] = {NO_DATA: [], BRIEF: [], READY: [], OWN: [], UNACKED: []}
        baselines = []
        for row, band in zip(self._rows, self._scale.bands, strict=True):
            gaps = self._content.gaps(self._index, row)
            shapes[NO_DATA] += self._boxes(band, gaps, band.height - TEXT_GAP)
            if not row.held and not row.ready:
                self._remark(band, (0, stop), [] if gaps else self._words_for_missing(row), style="italic")
                continue
            shapes[BRIEF] += self._boxes(band, self._content.brief(self._index, row), BRIEF_HEIGHT)
            shapes[UNACKED] += self._areas(band, row.unacknowledged.steps)
            if any(curve.peak for curve in row.ready):
                shapes[OWN if row.held else READY] += self._areas(band, row.total.steps)
            known = steps_until(row.complete.steps, stop)
            baselines += [self._level(band.base, step.start, step.end) for step in known]
            self._label_row(row, band)
        levels = {*self._scale.ticks(self._look.line), *(band.base for band in self._scale.all_bands)}
        self._add_lines(
            [self._level(height, 0, stop) for height in levels], linewidth=0.7, alpha=0.2, zorder=2
        )
        self._add_lines(baselines, linewidth=0.8, zorder=0.9)
        for style, polygons in shapes.items():
            outline = {**style.patch_style(), "linewidth": 0 if style.hatch else OUTLINE}
            if polygons:
                areas = PolyCollection(polygons, label=style.label, clip_on=False, **outline)
                self._axes.add_collection(areas, autolim=False)
        for row, band in zip(self._rows, self._scale.bands, strict=True):
            if row.kind == "worker" and row.name in self._run.outlined:
                self._outline_held(row, band)
        if self._team is not None:
            self._draw_team(self._team, self._rows)
        if end := self._content.ends[self._index]:
            mark_end(self._axes, end)

    def _outline_held(self, row: Row, band: Band) -> None:
        """Outline what a worker with automatic acknowledgement really held, above the API's zero."""
        shapes = self._areas(band, self._run.outlined[row.name])
        self._add_lines(shapes, colors=INK, linewidth=HELD_OUTLINE, label=REALLY_HELD.label, zorder=2.2)
        zeros = [step for step in steps_until(row.complete.steps, self._stop) if not step.value]
        lines = [self._level(band.base, step.start, step.end) for step in zeros]
        self._add_lines(lines, colors=UNACKED.colour, linewidth=ZERO_LINE, zorder=2.1)

    def label_y_axis(self, names: Sequence[str], numbers_width: float) -> None:
        """Number the y-axis, and name each row to the left of the numbers."""
        scale = self._scale
        ticks = scale.ticks(self._look.line)
        numbers = [f"{value:,}" for value in ticks.values()]
        gray = self._look.color(GREY)
        muted = self._look.tight_text_style(color=gray)
        self._axes.tick_params(axis="y", length=3, pad=2, color=gray)
        self._axes.tick_params(axis="y", which="minor", length=0, pad=72 * numbers_width)
        self._axes.set_yticks([height / scale.unit for height in ticks], numbers, **muted)
        middles = [
            band.base + max(band.top * band.unit, (name.count("\n") + 1) * self._look.line) / 2
            for band, name in zip(scale.all_bands, names, strict=True)
        ]
        self._axes.yaxis.remove_overlapping_locs = False
        style = self._look.tight_text_style(va="center", color=self._look.color(INK))
        self._axes.set_yticks([middle / scale.unit for middle in middles], names, minor=True, **style)
        spines = [[(0.0, self._y(band, 0)), (0.0, self._y(band, band.top))] for band in scale.all_bands]
        self._add_lines(spines, linewidth=1, zorder=2)

    def write_totals(self, totals: Mapping[str, list[str]]) -> None:
        """Write the workers' totals to the right of their rows."""
        place = self._axes.transData + ScaledTranslation(2 * TEXT_GAP, 0, self._axes.figure.dpi_scale_trans)
        for row, band in zip(self._rows, self._scale.bands, strict=True):
            if row.kind == "worker" and row.name in totals:
                style = self._look.tight_text_style(va="bottom", transform=place, linespacing=1.15)
                self._axes.text(self._seconds, self._y(band, 0), "\n".join(totals[row.name]), **style)

    # --- the workers' comings and goings -----------------------------------------------------

    def _draw_team(self, team: Team, rows: Sequence[Row]) -> None:
        """Draw the number of workers, and in the workers' rows, when they were there and what was interrupted."""
        top = self._scale.all_bands[0]
        shapes = {STARTING: self._areas(top, team.sizes), RUNNING: self._areas(top, team.connected)}
        for row, band in zip(rows, self._scale.bands, strict=True):
            if row.kind == "queue":
                continue
            # The ground fills its row, so that its height can't be mistaken for a load.
            height = band.height - TEXT_GAP
            shapes[STARTING] += self._boxes(band, team.starting(row.name), height)
            shapes[RUNNING] += self._boxes(band, team.running(row.name), height)
            self._mark_interruptions(band, [time for name, time in team.interruptions if name == row.name])
        for style, polygons in shapes.items():
            look: dict[str, Any] = {
                "facecolor": style.colour,
                "edgecolor": STARTING.edge,
                "linewidth": OUTLINE,
            }
            areas = PolyCollection(polygons, label=style.label, clip_on=False, zorder=0.6, **look)
            self._axes.add_collection(areas, autolim=False)
        self._label_team(team, top)

    def _mark_interruptions(self, band: Band, times: Iterable[float]) -> None:
        size = CROSS_SIZE * self._look.line
        times = [time for time in times if not self._content.is_beyond_cut(self._index, time)]
        shown = spaced(times, CROSS_DISTANCE * size * self._seconds_per_inch)
        height = (band.base + min(band.height - TEXT_GAP, 2 * self._look.line) / 2) / self._scale.unit
        mark_crosses(self._axes, [(time, height) for time in shown], size, self._look)

    def _label_team(self, team: Team, band: Band) -> None:
        """Write the peak inside its longest stretch, or else above it, if there is room."""
        peaks = merged((step.start, step.end) for step in team.sizes if step.value == team.peak)
        start, end = max(peaks, key=lambda period: period[1] - period[0], default=(0.0, 0.0))
        height = team.peak * band.unit
        line = self._look.line
        if height >= line:
            self._remark(band, (start, end), [f"{team.peak:,}"], lift=height - 1.15 * line, color=INK)
        elif band.height - height >= line:
            self._remark(band, (start, end), [f"{team.peak:,}"], lift=height, color=INK)

    def _words_for_missing(self, row: Row) -> list[str]:
        """Return what to write in a row for which this run has no curve."""
        if row.kind == "queue":
            return [NO_QUEUE]
        if self._team is None or not self._team.is_scaled:
            return ["n/a"]
        return [] if self._team.starting(row.name) else ["not started", "n/a"]

    # --- shapes ------------------------------------------------------------------------------

    def _y(self, band: Band, messages: int) -> float:
        return (band.base + messages * band.unit) / self._scale.unit

    def _level(self, height: float, start: float, end: float) -> Shape:
        return [(start, height / self._scale.unit), (end, height / self._scale.unit)]

    def _boxes(self, band: Band, periods: Iterable[Period], height: float) -> list[Shape]:
        return [
            self._level(band.base, start, end) + self._level(band.base + height, end, start)
            for start, end in periods
        ]

    def _areas(self, band: Band, steps: Iterable[Step]) -> list[Shape]:
        """Return a polygon for each stretch of steps above zero."""
        unit = band.unit / self._scale.unit
        return outlines(
            steps_until(steps, self._stop), self._y(band, 0), unit, MIN_THICKNESS / self._scale.unit
        )

    def _add_lines(self, lines: Sequence[Shape], **style: Any) -> None:
        collection = LineCollection(lines, clip_on=False, **{"colors": GREY, **style})
        self._axes.add_collection(collection, autolim=False)

    # --- labels ------------------------------------------------------------------------------

    def _label_row(self, row: Row, band: Band) -> None:
        """Write the row's labels, the most important first."""
        if row.kind == "worker":
            self._label_absence(row, band)
            if row.name in self._run.outlined:
                self._label_held(row, band)
                return
        zero = _words_for_zero(self._run, row)
        steps = sorted(steps_until(row.certain_steps, self._stop), key=lambda step: step.start - step.end)
        peak = next((step for step in steps if 0 < step.value == row.total.peak), None)
        # Without a number on the peak, a lower one would be mistaken for it.
        has_numbers = peak is not None and self._number(row, band, peak) and self._is_wide
        for step in steps:
            if step.end - step.start < MIN_NUMBERED_STEP * self._seconds_per_inch:
                break
            if not step.value:
                self._remark(band, (step.start, step.end), zero)
            elif has_numbers:
                self._number(row, band, step)
        # A label would hide the marks of a worker that comes and goes.
        for gap in until(row.gaps, self._stop) if self._team is None else ():
            if not any(step.value and step.start < gap[1] and gap[0] < step.end for step in row.total.steps):
                self._remark(band, gap, [NO_DATA.label], bbox=self._backdrop())

    def _label_held(self, row: Row, band: Band) -> None:
        """Say what the API reported, and number the steps of the outline above it."""
        steps = [step for step in steps_until(self._run.outlined[row.name], self._stop) if step.value]
        line = self._look.line
        tall = merged((step.start, step.end) for step in steps if step.value * band.unit >= 1.3 * line)
        zeros = [step for step in row.complete.steps if not step.value]
        rooms = [(max(start, step.start), min(end, step.end)) for start, end in tall for step in zeros]
        if rooms:
            room = max(rooms, key=lambda period: period[1] - period[0])
            options = ["RabbitMQ reports 0", "API: 0"]
            self._remark(band, room, options, lift=0.1 * line, color=DEEP_ORANGE, weight="bold")
        for start, end, count in steps:
            height = count * band.unit
            if self._length(f"{count:,}") <= end - start and height >= 2.3 * line:
                style = self._look.tight_text_style(ha="center", va="center_baseline", in_layout=False)
                top = (band.base + height - 0.6 * line) / self._scale.unit
                self._axes.text((start + end) / 2, top, f"{count:,}", **style)

    def _label_absence(self, row: Row, band: Band) -> None:
        series = self._run.series
        (curve,) = row.held
        # A scaler's workers have marks of their own.
        absences = until(curve.absences, self._stop) if self._team is None else []
        for period in [(0.0, curve.begins_at), *absences]:
            self._remark(band, period, ["not connected", "absent"], style="italic")
        if curve.gone_at is None or self._content.is_beyond_cut(self._index, curve.gone_at):
            return
        has_stopped = row.name in self._run.stopped
        words = ["stopped"] if has_stopped else ["✕ disconnected", "✕ gone"]
        options = [*words] if has_stopped else [*words, "✕"]
        held = self._run.outlined.get(row.name)
        gone_at = max(curve.gone_at, held[-1].end) if held else curve.gone_at
        if series.handover and (requeued := series.handover.requeued.get(row.name)):
            options[:0] = [f"{word}, {requeued:,} requeued" for word in words]
        start = min(gone_at, self._seconds - 1.01 * self._length("✕", bold=True))
        stranded = band.unit * max((step.value for step in row.total.steps if step.end > start), default=0)
        # The words go on top of whatever is stranded in its queue, or inside it.
        is_inside = stranded >= 0.75 * self._look.line
        lift = -0.15 * self._look.line if is_inside else min(stranded, band.height - self._look.line)
        color = GREY if has_stopped else ALARM
        if is_inside:
            color = COAL
        self._remark(band, (start, self._seconds), options, at=start, lift=lift, color=color, weight="bold")

    def _backdrop(self) -> dict[str, Any]:
        return {"facecolor": PAPER, "linewidth": 0, "pad": 0, "alpha": 0.85}

    def _number(self, row: Row, band: Band, step: Step) -> bool:
        """Write a step's value inside it, or else above it, wherever that crosses no line. False if neither works."""
        text = f"{step.value:,}"
        line = self._look.line
        height = max(step.value * band.unit, MIN_THICKNESS)
        fits = self._length(text) <= step.end - step.start
        middle = (step.start + step.end) / 2
        is_stack = bool(row.held) and any(curve.peak for curve in row.ready)
        if fits and height >= line and not is_stack:
            self._write(band, middle, height - 0.55 * line, text, color=COAL if row.held else INK)
        elif band.height - height >= 1.05 * line and (fits or step.value == row.total.peak):
            self._write(band, middle, height + 0.55 * line, text)
        else:
            return False
        return True

    def _remark(
        self,
        band: Band,
        period: Period,
        options: Sequence[str],
        at: float | None = None,
        lift: float = 0,
        **style: Any,
    ) -> bool:
        """Write the first option that fits into the period, centered or starting ``at`` a time. False if none does."""
        start, end = period
        for text in options:
            length = self._length(text, bold="weight" in style)
            if length <= end - start:
                middle = (start + end) / 2 if at is None else at + length / 2
                self._write(band, middle, lift + 0.6 * self._look.line, text, **{"color": GREY, **style})
                return True
        return False

    def _length(self, text: str, bold: bool = False) -> float:
        """Return how many seconds a text covers, with its margins."""
        return (width_of(text, self._look.size, bold) + 1.5 * TEXT_GAP) * self._seconds_per_inch

    def _write(self, band: Band, time: float, height: float, text: str, **style: Any) -> None:
        """Write a text around this point of a row, unless the row already has one at that time."""
        reach = 0.49 * self._length(text, bold="weight" in style)
        time = min(max(time, reach), self._seconds - reach)
        if text and not any(
            start < time + reach and time - reach < end for start, end in self._labeled[band]
        ):
            self._labeled[band].append((time - reach, time + reach))
            style = self._look.tight_text_style(ha="center", va="center_baseline", in_layout=False, **style)
            self._axes.text(time, (band.base + height) / self._scale.unit, text, **style)


def _words_for_zero(loads: RunLoads, row: Row) -> list[str]:
    """Return what a zero means in this row, the longest wording first. The API can't prove that a worker is idle."""
    if row.kind == "queue":
        return ["empty", "0"]
    run = loads.run
    if (load := run.loads.final.get(row.name)) and load.automatic:
        count = f"{count_prefix(run, load)}{load.automatic:,}"
        return [f"auto-ack: {count} delivered", f"auto-ack: {count}", "auto-ack", "auto"]
    if acks_early(run):
        return ["0 (acks before work)", "acks early", "0"]
    return ["no load", "0"] if loads.series.queues else ["0 unacked", "0"]
