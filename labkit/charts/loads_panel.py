"""Draw the rows of one run on matplotlib axes. The y-axis counts a worker's messages, and other lengths are inches."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from matplotlib.axes import Axes
from matplotlib.collections import LineCollection, PolyCollection
from matplotlib.transforms import ScaledTranslation

from labkit.charts import colours
from labkit.charts.chart import Style
from labkit.charts.chart_input import ChartInput
from labkit.charts.colours import ALARM, COAL, GREY, INK, LIGHT_BLUE, OCHRE, PAPER, SHADE, SKY
from labkit.charts.loads_findings import acks_early
from labkit.charts.loads_scale import Band, Scale
from labkit.charts.loads_team import Team, spaced
from labkit.charts.loads_text import count_prefix
from labkit.charts.look import Look
from labkit.charts.team_marks import RUNNING, STARTING
from labkit.charts.text_metrics import width_of
from labkit.charts.timeline_styles import CROSS
from labkit.loads.curve import Period, Step, merged
from labkit.loads.rows import Row
from labkit.loads.series import LoadSeries

UNACKED = Style("unacknowledged", colours.UNACKNOWLEDGED, edge=OCHRE)
OWN = Style("ready in its own queue", SKY, edge=colours.READY)
READY = Style("ready", LIGHT_BLUE, edge=colours.READY)
NO_DATA = Style("no data", "none", "///", edge=SHADE)
BRIEF = Style("brief tasks between reports", "none", "....", edge=OCHRE)
INTERRUPTED = Style("interrupted", colours.TROUBLE, marker=CROSS["marker"])
CROSS_SIZE = 0.8  # lines of text
CROSS_DISTANCE = 1.2  # times their size, so that the load shows between them
TEXT_GAP = 0.06
BRIEF_HEIGHT = 0.06
OUTLINE = 0.6  # points; a thicker one closes the gaps between short tasks
MIN_THICKNESS = 0.03  # of any load above zero, so that 1 doesn't look like 0
MIN_NUMBERED_STEP = 0.2  # narrower steps get a number only at the peak
MIN_NUMBERED_PANEL = 3.0  # and so do narrower panels
MIN_EXPLAINED = 0.3  # seconds; a shorter period is too narrow to show its dots

_Shape = list[tuple[float, float]]


def styles_in(rows: Sequence[Row]) -> list[Style]:
    """Return the styles that a legend has to explain for these rows."""
    is_used = {
        UNACKED: any(row.held for row in rows),
        OWN: any(curve.peak for row in rows if row.held for curve in row.ready),
        READY: any(row.total.peak for row in rows if not row.held),
        BRIEF: any(end - start >= MIN_EXPLAINED for row in rows for start, end in row.brief),
        NO_DATA: any(row.gaps or not row.total.times for row in rows if row.held or row.ready),
    }
    if is_used[OWN]:
        del is_used[READY]  # one entry explains blue, and the queues' rows have names
    return [style for style in is_used if is_used[style]]


class LoadPanel:
    """Axes with a ``scale`` for their rows and a time axis on which ``seconds`` take up ``width``."""

    def __init__(
        self, axes: Axes, scale: Scale, seconds: float, width: float, look: Look, team: Team | None = None
    ) -> None:
        self._axes = axes
        self._scale = scale
        self._seconds = seconds
        self._look = look
        self._team = team
        self._seconds_per_inch = seconds / width
        self._is_wide = width >= MIN_NUMBERED_PANEL
        self._labeled: dict[Band, list[Period]] = {band: [] for band in scale.all_bands}

    def draw(self, run: ChartInput, series: LoadSeries, rows: Sequence[Row]) -> None:
        """Draw the rows, with whichever labels have room."""
        # If the API stopped responding, the last sample isn't the end of the run.
        end = series.duration if series.duration and not run.loads.problem else self._seconds
        shapes: dict[Style, list[_Shape]] = {
            NO_DATA: [],
            BRIEF: [],
            READY: [],
            OWN: [],
            UNACKED: [],
        }
        baselines = []
        for row, band in zip(rows, self._scale.bands, strict=True):
            if not row.held and not row.ready:
                self._remark(band, (0, end), self._words_for_missing(row), style="italic")
                continue
            gaps = [*row.gaps, (series.duration, end)] if end > series.duration else row.gaps
            shapes[NO_DATA] += self._boxes(band, gaps, band.height - TEXT_GAP)
            shapes[BRIEF] += self._boxes(band, row.brief, BRIEF_HEIGHT)
            shapes[UNACKED] += self._areas(band, row.unacknowledged.steps)
            if any(curve.peak for curve in row.ready):
                shapes[OWN if row.held else READY] += self._areas(band, row.total.steps)
            baselines += [self._level(band.base, step.start, step.end) for step in row.complete.steps]
            self._label_row(run, series, row, band)
        levels = {*self._scale.ticks(self._look.line), *(band.base for band in self._scale.all_bands)}
        self._add_lines(
            [self._level(height, 0, end) for height in levels], linewidth=0.7, alpha=0.2, zorder=2
        )
        self._add_lines(baselines, linewidth=0.8, zorder=0.9)
        for style, polygons in shapes.items():
            outline = {**style.patch_style(), "linewidth": 0 if style.hatch else OUTLINE}
            if polygons:
                areas = PolyCollection(polygons, label=style.label, clip_on=False, **outline)
                self._axes.add_collection(areas, autolim=False)
        if self._team is not None:
            self._draw_team(self._team, rows)
        if self._remark(self._scale.all_bands[0], (end, self._seconds), ["run ended", ""], at=end):
            top = self._scale.height / self._scale.unit
            self._add_lines([[(end, 0), (end, top)]], linestyle=":", linewidth=1.2, zorder=0.7)

    def label_y_axis(self, names: Sequence[str]) -> None:
        """Number the y-axis, and name each row to the left of the numbers."""
        scale = self._scale
        ticks = scale.ticks(self._look.line)
        numbers = [f"{value:,}" for value in ticks.values()]
        gray = self._look.color(GREY)
        muted = self._look.tight_text_style(color=gray)
        self._axes.tick_params(axis="y", length=3, pad=2, color=gray)
        self._axes.tick_params(axis="y", which="minor", length=0, pad=72 * numbers_width(scale, self._look))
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

    def write_totals(self, rows: Sequence[Row], totals: Mapping[str, list[str]]) -> None:
        """Write the workers' totals to the right of their rows."""
        place = self._axes.transData + ScaledTranslation(2 * TEXT_GAP, 0, self._axes.figure.dpi_scale_trans)
        for row, band in zip(rows, self._scale.bands, strict=True):
            if row.kind == "worker" and row.name in totals:
                style = self._look.tight_text_style(va="bottom", transform=place, linespacing=1.15)
                self._axes.text(self._seconds, self._y(band, 0), "\n".join(totals[row.name]), **style)

    # --- the workers' comings and goings -----------------------------------------------------

    def _draw_team(self, team: Team, rows: Sequence[Row]) -> None:
        """Draw the number of workers, and in the workers' rows, when they were there and what was interrupted."""
        top = self._scale.all_bands[0]
        shapes = {STARTING: self._areas(top, team.sizes), RUNNING: self._areas(top, team.connected)}
        for row, band in zip(rows, self._scale.bands, strict=True):
            # The ground fills its row, so that its height can't be mistaken for a load.
            height = band.height - TEXT_GAP
            shapes[STARTING] += self._boxes(band, team.starting(row.workers), height)
            shapes[RUNNING] += self._boxes(band, team.running(row.workers), height)
            self._mark_interruptions(band, [time for name, time in team.interruptions if name in row.workers])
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
        shown = spaced(times, CROSS_DISTANCE * size * self._seconds_per_inch)
        if shown:
            heights = [
                (band.base + min(band.height - TEXT_GAP, 2 * self._look.line) / 2) / self._scale.unit
            ] * len(shown)
            look = {"markersize": 72 * size / self._look.zoom, "markeredgewidth": OUTLINE, **CROSS}
            self._axes.plot(
                shown,
                heights,
                label=INTERRUPTED.label,
                zorder=3,
                clip_on=False,
                scalex=False,
                scaley=False,
                **look,
            )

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
        if self._team is None or not self._team.is_scaled or not row.workers:
            return ["n/a"]
        return [] if self._team.starting(row.workers) else ["not started", "n/a"]

    # --- shapes ------------------------------------------------------------------------------

    def _y(self, band: Band, messages: int) -> float:
        return (band.base + messages * band.unit) / self._scale.unit

    def _level(self, height: float, start: float, end: float) -> _Shape:
        return [(start, height / self._scale.unit), (end, height / self._scale.unit)]

    def _boxes(self, band: Band, periods: Iterable[Period], height: float) -> list[_Shape]:
        return [
            self._level(band.base, start, end) + self._level(band.base + height, end, start)
            for start, end in periods
        ]

    def _areas(self, band: Band, steps: Iterable[Step]) -> list[_Shape]:
        """Return a polygon for each stretch of steps above zero."""
        base = self._y(band, 0)
        areas: list[_Shape] = []
        for start, end, value in (step for step in steps if step.value):
            if areas and areas[-1][-1][0] == start:
                areas[-1].pop()
            else:
                areas.append([(start, base)])
            top = max(self._y(band, value), base + MIN_THICKNESS / self._scale.unit)
            areas[-1] += [(start, top), (end, top), (end, base)]
        return areas

    def _add_lines(self, lines: Sequence[_Shape], **style: Any) -> None:
        collection = LineCollection(lines, colors=GREY, clip_on=False, **style)
        self._axes.add_collection(collection, autolim=False)

    # --- labels ------------------------------------------------------------------------------

    def _label_row(self, run: ChartInput, series: LoadSeries, row: Row, band: Band) -> None:
        """Write the row's labels, the most important first."""
        if row.kind == "worker":
            self._label_absence(series, row, band)
        zero = _words_for_zero(run, series, row)
        if row.scattered_pauses and not acks_early(run) and self._label_pauses(row, band):
            zero = []
        steps = sorted(row.certain_steps, key=lambda step: step.start - step.end)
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
        for gap in row.gaps if self._team is None else ():
            if not any(step.value and step.start < gap[1] and gap[0] < step.end for step in row.total.steps):
                self._remark(band, gap, [NO_DATA.label], bbox=self._backdrop())

    def _label_pauses(self, row: Row, band: Band) -> bool:
        """Write above the curve for how much of the time it is zero. False if there is no room."""
        peak = row.total.peak * band.unit
        if band.height - peak < 0.99 * self._look.line:
            return False
        share = f"{row.scattered_pauses:.0%}"
        options = [f"no load reported {share} of the time", f"no load {share}", f"{share} at 0"]
        lift = peak - 0.1 * self._look.line
        period = (0, self._seconds + self._length(""))  # its margins may stick out
        return self._remark(band, period, options, at=0, lift=lift, bbox=self._backdrop(), zorder=0.8)

    def _label_absence(self, series: LoadSeries, row: Row, band: Band) -> None:
        (curve,) = row.held
        self._remark(band, (0, curve.begins_at), ["not connected", "absent"], style="italic")
        if curve.gone_at is None:
            return
        options = ["✕ disconnected", "✕ gone", "✕"]
        if series.handover and (requeued := series.handover.requeued.get(row.name)):
            options[:0] = [f"✕ disconnected, {requeued:,} requeued", f"✕ gone, {requeued:,} requeued"]
        start = min(curve.gone_at, self._seconds - 1.01 * self._length("✕", bold=True))
        stranded = band.unit * max((step.value for step in row.total.steps if step.end > start), default=0)
        # The words go on top of whatever is stranded in its queue, or inside it.
        is_inside = stranded >= 0.75 * self._look.line
        lift = -0.15 * self._look.line if is_inside else min(stranded, band.height - self._look.line)
        color = COAL if is_inside else ALARM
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


def numbers_width(scale: Scale, look: Look) -> float:
    """Return the width that the y-axis takes without the names."""
    return width_of(f"{max(band.top for band in scale.all_bands):,}", look.size) + 3 * TEXT_GAP


def _words_for_zero(run: ChartInput, series: LoadSeries, row: Row) -> list[str]:
    """Return what a zero means in this row, the longest wording first. The API can't prove that a worker is idle."""
    if row.kind == "queue":
        return ["empty", "0"]
    finals = run.loads.final
    if row.kind == "others" and any(load.automatic for load in finals.values()):
        return ["auto-ack"]
    if (load := finals.get(row.name)) and load.automatic:
        count = f"{count_prefix(run, load)}{load.automatic:,}"
        return [f"auto-ack: {count} delivered", f"auto-ack: {count}", "auto-ack", "auto"]
    if acks_early(run):
        return ["0 (acks before work)", "acks early", "0"]
    return ["no load", "0"] if series.queues else ["0 unacked", "0"]
