"""Support programs from earlier releases, which lay out a chart by hand, in inches. The lab's own charts don't."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from typing import Any

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Rectangle
from matplotlib.text import Text

from labkit.charts.drawing.chart import Chart, Style
from labkit.charts.drawing.colours import GREY, INK
from labkit.charts.drawing.text_metrics import FONT, LARGE, NORMAL, SMALL, width_of
from labkit.compat.aliases import adds_to, replaces

MARGIN = 0.22  # inches around everything
TITLE_GAP = 0.12  # inches between the title and the body
LINE_HEIGHT = 1.32 / 72  # inches per point of font size
KEY_BOX_HEIGHT = 0.2  # inches
KEY_LABEL_GAP = 0.08  # inches between a box of the key and its label
KEY_ENTRY_GAP = 0.35  # inches between two entries of the key


def key_width(style: Any) -> float:
    """Return the width of a style's entry in a key, in inches."""
    return float(style.key_box + KEY_LABEL_GAP + width_of(style.label) + KEY_ENTRY_GAP)


class _Sentence(str):
    """``chart.text`` is the sentence in the first release and matplotlib's method in all others, so this is both."""

    write: Callable[..., Text]

    def __call__(self, *args: Any, **options: Any) -> Text:
        return self.write(*args, **options)


@adds_to(Style)
class _Style:
    key_width = property(key_width)


@adds_to(Chart)
class _ManualLayout(Figure):
    """The part of ``Chart`` that draws at fixed positions, measured in inches from the bottom left corner."""

    sentence: str
    _heading: Text
    _body_height: float | None = None  # None if matplotlib lays out the chart

    @property
    def text(self) -> _Sentence:
        sentence = _Sentence(self.sentence)
        sentence.write = functools.partial(Figure.text, self)
        return sentence

    @property
    def body(self) -> tuple[float, float, float, float]:
        """The area below the title: left, bottom, width and height in inches."""
        height = self._body_height
        if height is None:
            height = self.get_figheight() - self._frame_height()
        return MARGIN, MARGIN, self.get_figwidth() - 2 * MARGIN, height

    def _frame_height(self) -> float:
        return 2 * MARGIN + len(self._heading.get_text().splitlines()) * LARGE * LINE_HEIGHT + TITLE_GAP

    def _fix_body(self, height: float) -> None:
        """Turn off the automatic layout, and make room for the title and a body of this height."""
        self._body_height = height
        self.set_layout_engine("none")
        self.set_figheight(self._frame_height() + height)
        self._pin_heading()

    def _pin_heading(self) -> None:
        if self._body_height is not None:
            self._heading.set_position(self._fractions(MARGIN, self.get_figheight() - MARGIN))

    def _fractions(self, x: float, y: float) -> tuple[float, float]:
        return x / self.get_figwidth(), y / self.get_figheight()

    def text_at(self, x: float, y: float, text: str, size: float = SMALL, **style: Any) -> Text:
        """Write one line of text, ``size`` points high."""
        return self.text(*self._fractions(x, y), text, fontsize=size, family=FONT, parse_math=False, **style)

    def lines_at(
        self, x: float, top: float, lines: Iterable[str], size: float = NORMAL, **style: Any
    ) -> None:
        """Write lines of text from ``top`` down."""
        style = {"color": INK, "verticalalignment": "top", **style}
        for number, line in enumerate(lines):
            self.text_at(x, top - number * size * LINE_HEIGHT, line, size, **style)

    def box(self, left: float, bottom: float, width: float, height: float, **style: Any) -> None:
        """Draw a rectangle."""
        corner = self._fractions(left, bottom)
        self.add_artist(
            Rectangle(corner, *self._fractions(width, height), transform=self.transFigure, **style)
        )

    def panel(self, left: float, bottom: float, width: float, height: float) -> Axes:
        """Return new axes with only a bottom line. The position is relative to the body."""
        axes = self.add_axes(
            (*self._fractions(MARGIN + left, MARGIN + bottom), *self._fractions(width, height))
        )
        axes.tick_params(labelsize=SMALL, length=0, colors=INK)
        axes.spines[["top", "right", "left"]].set_visible(False)
        axes.spines["bottom"].set_color(GREY)
        axes.set_axisbelow(True)
        return axes

    def _key_at(self, styles: Iterable[Any], left: float, bottom: float) -> None:
        """Draw a key in one line. The position is relative to the body."""
        x = MARGIN + left
        y = MARGIN + bottom
        for style in styles:
            self.box(x, y, style.key_box, KEY_BOX_HEIGHT, **style.patch_style())
            label_x = x + style.key_box + KEY_LABEL_GAP
            self.text_at(label_x, y + KEY_BOX_HEIGHT / 2, style.label, verticalalignment="center", color=INK)
            x += key_width(style)


@replaces(Chart, "__init__", "body")
def _create(create: Callable[..., None], chart: _ManualLayout, /, *args: Any, **options: Any) -> None:
    """Accept ``body``, the height below the title in inches, also as the third positional argument."""
    body = args[2] if len(args) > 2 else options.pop("body", None)
    create(chart, *args[:2], **options)
    if body is not None:
        chart._fix_body(body)


@replaces(Chart, "titled")
def _titled(titled: Callable[..., Chart], chart: _ManualLayout, title: str) -> Chart:
    result = titled(chart, title)
    chart._pin_heading()
    return result


@replaces(Chart, "key", "left", "bottom")
def _key(
    key: Callable[..., None],
    chart: _ManualLayout,
    entries: Iterable[Any],
    left: float | None = None,
    bottom: float = 0.0,
) -> None:
    """Accept the position of the key in the body, in inches."""
    if left is None:
        key(chart, entries)
    else:
        chart._key_at(entries, left, bottom)
