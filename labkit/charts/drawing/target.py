"""Check a chart's ``ax``, ``title`` and ``figsize``, and draw the chart where they say."""

from collections.abc import Callable, Iterable, ValuesView
from dataclasses import dataclass, replace
from typing import Any, TypeVar

import numpy as np
from matplotlib.axes import Axes

from labkit.base import checks
from labkit.base.words import plural
from labkit.charts.drawing.caller_axes import CallerAxes
from labkit.charts.drawing.chart import (
    COMPACT_MAX_HEIGHT,
    COMPACT_WIDTH,
    Chart,
    Format,
    NoRoomError,
    Size,
    empty_chart,
)
from labkit.charts.drawing.colours import FAINT
from labkit.charts.drawing.look import own_style
from labkit.charts.drawing.text_metrics import SMALL, fit
from labkit.errors import UsageError

AnyAxes = TypeVar("AnyAxes", bound=Axes | Iterable[Axes])
type Surface = Chart | CallerAxes

FULL_SIZE = (7.5, 4.2)  # inches; a smaller figure gets smaller text
MAX_INCHES = 100  # anything larger was probably meant as pixels
MIN_FONT_SIZE = 5  # points
FONT_STEP = 0.9


@dataclass(frozen=True)
class Target:
    """Where to draw: on the caller's ``axes``, or else on a new chart."""

    compact: bool = False
    format: Format = Format()
    axes: tuple[Axes, ...] = ()

    def chart(
        self, title: str, sentence: str, compact_size: Size = (COMPACT_WIDTH, COMPACT_MAX_HEIGHT)
    ) -> Chart:
        """Return a new chart. The caller's title, if there is one, replaces ``title``."""
        return Chart(title, sentence, compact=self.compact, compact_size=compact_size, format=self.format)

    def surface(self, title: str, sentence: str, **options: Size) -> Surface:
        """Return the caller's axes if there are any, or else a new chart."""
        if self.axes:
            return CallerAxes(self.axes, self.format.title)
        return self.chart(title, sentence, **options)

    def empty(self, title: str, sentence: str) -> Surface:
        """Say why there is nothing to draw. If the title can't say so, the panels do."""
        if not self.axes and self.format.title is None:
            return empty_chart(title, sentence, self.format)
        surface = self.surface(title, sentence)
        panels = surface.panels()
        if not self.axes:
            panels[0].set(facecolor=FAINT, xticks=[], yticks=[])
        surface.arrange(1.2)
        for panel in panels:
            lines = fit(f"{title}. {sentence}", 0.95 * panel.inches[0])
            style = surface.look.text_style(ha="center", va="center", transform=panel.transAxes)
            panel.text(0.5, 0.5, "\n".join(lines), **style)
        return surface


def render(
    draw: Callable[[Target], Surface],
    *,
    runs: int = 1,
    compact: bool = False,
    ax: object = None,
    title: object = None,
    figsize: object = None,
) -> Any:
    """Call ``draw``, and return the finished chart, or ``ax``, which must have axes for this many ``runs``."""
    if title is not None and not isinstance(title, str):
        raise checks.refused("title", title, 'Use a string, or "" for no title.')
    format = Format(title and checks.encodable(title))
    if ax is not None:
        if figsize is not None:
            advice = "Set the size of your own figure instead: plt.subplots(figsize=(7, 3))"
            raise UsageError("figsize can't be combined with ax.", do=advice, field="figsize")
        surface = draw(Target(format=format, axes=_checked_axes(ax, runs)))
        assert isinstance(surface, CallerAxes)
        surface.finish()
        return ax
    with own_style(is_resized=figsize is not None):
        if figsize is None:
            return draw(Target(compact, format))
        return _fitted(draw, Target(compact, format), _checked_size(figsize))


def _fitted(draw: Callable[[Target], Surface], target: Target, size: Size) -> Chart:
    """Return the chart at exactly this size, with the largest text that leaves room for the data."""
    font_size = SMALL * min(1, size[0] / FULL_SIZE[0], size[1] / FULL_SIZE[1])
    while font_size >= MIN_FONT_SIZE:
        try:
            chart = draw(replace(target, format=Format(target.format.title, size, font_size)))
        except NoRoomError:
            font_size *= FONT_STEP
            continue
        assert isinstance(chart, Chart)
        chart.look.scale_strokes(set(chart.findobj()))
        return chart
    what = f"This chart and its text don't fit into figsize=({size[0]:g}, {size[1]:g})."
    raise UsageError(what, do="Use a larger size, in inches.", field="figsize")


def _checked_size(figsize: object) -> Size:
    sides = figsize.tolist() if isinstance(figsize, np.ndarray) else figsize
    if isinstance(sides, tuple | list) and len(sides) == 2:
        width, height = sides
        if all(checks.is_number(side) and 0 < side <= MAX_INCHES for side in sides):
            return float(width), float(height)
    advice = f"Use a width and a height of up to {MAX_INCHES} inches, such as (7, 3)."
    raise checks.refused("figsize", figsize, advice)


def axes_in(ax: object) -> tuple[Any, ...]:
    """Return the contents of ``ax``, which may be a grid, as a flat tuple."""
    return tuple(np.asarray(list(ax) if isinstance(ax, ValuesView) else ax, dtype=object).flat)


def _checked_axes(ax: object, runs: int) -> tuple[Axes, ...]:
    given = axes_in(ax)
    advice = f"Create them with: figure, ax = plt.subplots({f'ncols={runs}' if runs > 1 else ''})"
    for axes in given:
        if not isinstance(axes, Axes) or axes.name != "rectilinear":
            what = f"ax must be ordinary matplotlib axes, not {type(axes).__name__}."
            raise UsageError(what, do=advice, field="ax")
    if len(given) != runs or not runs:
        reason = ", one for each run" if runs > 1 else ""
        what = f"This chart needs {plural(runs, 'set')} of axes{reason}, but ax has {len(given)}."
        raise UsageError(what, do=advice, field="ax")
    if len(set(given)) < runs:
        raise UsageError("ax contains the same axes more than once.", do=advice, field="ax")
    return given
