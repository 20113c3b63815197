"""Define the marks that both forms of the load chart use, and draw those that are the same in both."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection
from matplotlib.lines import Line2D

from labkit.charts.drawing import colours
from labkit.charts.drawing.chart import Style
from labkit.charts.drawing.colours import INK, LIGHT_BLUE, OCHRE, SHADE
from labkit.charts.drawing.look import Look
from labkit.charts.timelines.timeline_styles import CROSS, FAILING, FAILING_LABEL
from labkit.loads.curve import Period, Step

Shape = list[tuple[float, float]]

OUTLINE = 0.6  # points; a thicker one closes the gaps between short tasks
FAILING_BAR = 5.0  # points
END_LINE: dict[str, Any] = {"linestyle": (0, (1, 1.2)), "linewidth": 1.6}


@dataclass(frozen=True)
class _EndStyle(Style):
    def in_key(self) -> Artist:
        return Line2D([], [], color=self.colour, label=self.label, **END_LINE)


@dataclass(frozen=True)
class _BarStyle(Style):
    def in_key(self) -> Artist:
        return Line2D(
            [], [], color=self.colour, label=self.label, linewidth=FAILING_BAR, solid_capstyle="butt"
        )


READY = Style("ready", LIGHT_BLUE, edge=colours.READY)
NO_DATA = Style("no data", "none", "///", edge=SHADE)
BRIEF = Style("brief tasks between reports", "none", "....", edge=OCHRE)
REALLY_HELD = Style("really held (the lab's record)", "none", edge=INK)
RUN_ENDED = _EndStyle("run ended", INK)
TASKS_FAIL = _BarStyle(FAILING_LABEL, FAILING["edgecolor"])
NO_QUEUE = "not used"  # in the row of a kind of queue that only other runs had


def mark_failing(axes: Axes, periods: Sequence[Period]) -> None:
    """Draw a bar along the time axis while every task fails. A band across the rows would change their colors."""
    if periods:
        bottom, _ = axes.get_ylim()
        lines = [[(start, bottom), (end, bottom)] for start, end in periods]
        bars = LineCollection(lines, colors=TASKS_FAIL.colour, label=TASKS_FAIL.label, linewidth=FAILING_BAR)
        bars.set(zorder=2.4, clip_on=False, capstyle="butt")
        axes.add_collection(bars, autolim=False)


def mark_end(axes: Axes, time: float) -> None:
    """Draw the line at which a run ended."""
    bottom, top = axes.get_ylim()
    line = LineCollection([[(time, bottom), (time, top)]], colors=INK, label=RUN_ENDED.label, **END_LINE)
    line.set(zorder=2.5, clip_on=False)
    axes.add_collection(line, autolim=False)


def mark_crosses(axes: Axes, points: Sequence[tuple[float, float]], size: float, look: Look) -> None:
    """Draw a cross of ``size`` inches at each point."""
    if points:
        times, heights = zip(*points, strict=True)
        style = {**CROSS, "markersize": 72 * size / look.zoom, "markeredgewidth": OUTLINE}
        axes.plot(times, heights, zorder=3, clip_on=False, scalex=False, scaley=False, **style)


def outlines(steps: Iterable[Step], base: float, unit: float, min_height: float = 0) -> list[Shape]:
    """Return the outline of each stretch of steps above zero. ``unit`` is the signed height of one message."""
    shapes: list[Shape] = []
    for start, end, value in steps:
        if not value:
            continue
        if shapes and shapes[-1][-1][0] == start:
            shapes[-1].pop()
        else:
            shapes.append([(start, base)])
        top = base + max(value * unit, min_height, key=abs)
        shapes[-1] += [(start, top), (end, top), (end, base)]
    return shapes
