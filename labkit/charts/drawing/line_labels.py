"""Label lines in a column to the right of their ends, and keep lines that coincide identifiable."""

from collections.abc import Sequence
from itertools import accumulate, pairwise
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
from matplotlib.lines import Line2D
from matplotlib.text import Text
from matplotlib.transforms import ScaledTranslation, Transform, blended_transform_factory

from labkit.charts.drawing.chart import Panel
from labkit.charts.drawing.colours import ALARM, INK, MIDDLE, STRATEGY_COLORS
from labkit.charts.drawing.strategy_lines import EXTRA_MARKERS, LineStyle
from labkit.charts.drawing.text_metrics import fit, names_in, width_of

Numbers = npt.NDArray[np.float64]

# All in inches
LINE_HEIGHT = 0.235
NAME_WIDTH = 2.7
CONNECTOR_WIDTH = 0.25
SAMPLE_WIDTH = 0.32
GAP = 0.08

# A line coincides with another if it's within this share of the panel's height of it for this share of its length.
CLOSE = 0.015
SHARED_LENGTH = 0.7
MARKERS_PER_LINE = 4


class LineLabel(NamedTuple):
    """A line's ``name`` and ``style``, the ``height`` at which it ends, a ``value`` to list, and any ``warning``.

    A label that ``is_linked`` gets a connector to that height. Otherwise, the height only places it.
    """

    name: str
    style: LineStyle
    height: float
    value: str = ""
    warning: str = ""
    is_linked: bool = True


class LabelColumn:
    """The labels of a panel's lines. Create it before the chart is arranged, and call ``place`` afterward.

    Args:
        panel: The panel, to the right of which the labels go.
        labels: The label of each line.
        room: The height, in inches, up to which long names are wrapped instead of shortened.

    Attributes:
        width: The inches that the column takes.
        height: The inches that the panel needs, so that no labels overlap.
    """

    def __init__(
        self,
        panel: Panel,
        labels: Sequence[LineLabel],
        room: float,
    ) -> None:
        self._panel = panel
        self._labels = labels
        names = [label.name for label in labels]
        wrapped = [fit(name, NAME_WIDTH) or [""] for name in names]
        warnings = [label.warning for label in labels if label.warning]
        is_whole = all(" ".join(lines) == name for lines, name in zip(wrapped, names, strict=True))
        if not is_whole or (sum(map(len, wrapped)) + len(warnings)) * LINE_HEIGHT > room:
            wrapped = [[name] for name in names_in(names, NAME_WIDTH)]
        left = CONNECTOR_WIDTH + SAMPLE_WIDTH + GAP
        names_width = max((width_of(line) for lines in wrapped for line in lines), default=0.0)
        values_width = max((width_of(label.value, bold=True) for label in labels), default=0.0)
        right = left + names_width + bool(names_width and values_width) * 2 * GAP + values_width
        self.width = max([right, *(left + width_of(warning) for warning in warnings)])
        self._rows: list[list[list[Text]]] = []  # by label, and then by line of text
        for label, lines in zip(labels, wrapped, strict=True):
            rows = [[self._write(line, left)] for line in lines]
            rows[0].append(self._write(label.value, right, ha="right", weight="bold"))
            if label.warning:
                rows.append([self._write(label.warning, left, color=ALARM)])
            self._rows.append(rows)
        self.height = LINE_HEIGHT * sum(map(len, self._rows))

    def place(self) -> None:
        """Move each label as close to the end of its line as the others allow, and connect the two."""
        if not self._labels:
            return
        panel = self._panel
        line_height = LINE_HEIGHT / panel.inches[1]
        ends = [float(np.nan_to_num(height_shares(panel, [label.height])[0])) for label in self._labels]
        # Labels of lines that end at the same height are listed in their original order.
        order = sorted(range(len(ends)), key=lambda line: (round(ends[line], 3), -line))
        heights = [len(self._rows[line]) * line_height for line in order]
        middles = _spread([ends[line] for line in order], heights)
        figure = panel.figure
        width = panel.inches[0]
        sample_start = 1 + CONNECTOR_WIDTH / width
        for line, middle, height in zip(order, middles, heights, strict=True):
            top = middle + (height - line_height) / 2
            for number, texts in enumerate(self._rows[line]):
                for text in texts:
                    text.set_y(top - number * line_height)
            connector = Line2D(
                [1, sample_start - 0.03 / width], [ends[line], top], color=MIDDLE, linewidth=0.8
            )
            sample = _line_sample(sample_start, top, SAMPLE_WIDTH / width, self._labels[line].style)
            for artist in (connector, sample) if self._labels[line].is_linked else (sample,):
                artist.set_transform(panel.transAxes)
                figure.add_artist(artist)

    def _write(self, text: str, inches: float, color: str = INK, **style: Any) -> Text:
        panel = self._panel
        shift = ScaledTranslation(inches * panel.look.zoom, 0, panel.figure.dpi_scale_trans)
        place: Transform = blended_transform_factory(panel.transAxes + shift, panel.transAxes)
        style = panel.look.text_style(**{"va": "center_baseline", "color": color, **style})
        return panel.text(1, 0.5, text, transform=place, **style)


def _line_sample(left: float, height: float, width: float, style: LineStyle) -> Line2D:
    """Return a short piece of a line, to put before its name."""
    sample = {**style, "linewidth": 3, "markevery": [1], "solid_capstyle": "butt", "label": ""}
    return Line2D([left, left + width / 2, left + width], [height] * 3, **sample)


def height_shares(panel: Panel, heights: npt.ArrayLike) -> Numbers:
    """Return how far up the panel these values are, from 0 to 1."""
    scale = panel.yaxis.get_transform()
    bottom, top = scale.transform(np.array(panel.get_ylim()))
    return np.asarray((scale.transform(np.asarray(heights, dtype=float)) - bottom) / (top - bottom))


def told_apart(styles: Sequence[LineStyle], shares: Numbers) -> list[LineStyle]:
    """Return solid lines, except that lines which would hide each other keep their dashes and get markers.

    Args:
        styles: The style of each line.
        shares: For each line, how far up the panel it is at evenly spaced places, or NaN where it isn't drawn.
    """
    if len(styles) > len(STRATEGY_COLORS):
        return list(styles)
    adapted = []
    for line, style in enumerate(styles):
        is_close = np.abs(np.delete(shares, line, axis=0) - shares[line]) < CLOSE
        is_hidden = (is_close.sum(axis=1) >= SHARED_LENGTH * np.isfinite(shares[line]).sum()).any()
        changes = (
            {"marker": EXTRA_MARKERS[line], "markersize": 8, "markeredgewidth": 0}
            if is_hidden
            else {"linestyle": "-"}
        )
        adapted.append(style | changes)
    return adapted


def marker_places(line: int, lines: int) -> Numbers:
    """Return how far along the panel one of several lines has its markers, so that the lines take turns."""
    return (np.arange(MARKERS_PER_LINE) + (line + 0.5) / lines) / MARKERS_PER_LINE


def _spread(places: Sequence[float], heights: Sequence[float]) -> list[float]:
    """Move ascending labels of these heights as little as possible, so that they don't overlap, within 0 to 1."""
    offsets = np.array([0.0, *accumulate((lower + upper) / 2 for lower, upper in pairwise(heights))])
    # Without the room that they need, the labels only have to ascend. Neighbors that don't are moved as one block.
    blocks: list[list[float]] = []
    for place in np.array(places) - offsets:
        blocks.append([place])
        while len(blocks) > 1 and np.mean(blocks[-2]) > np.mean(blocks[-1]):
            blocks[-2:] = [blocks[-2] + blocks[-1]]
    bases = [np.mean(block) for block in blocks for _ in block]
    highest = 1 - heights[-1] / 2 - offsets[-1]
    return [float(place) for place in np.clip(bases, heights[0] / 2, highest) + offsets]
