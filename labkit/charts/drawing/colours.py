"""Define what each color means, and convert a chart for a dark page: dark and light change places.

The animation (``live/front/picture.css``) and the delivery table (``results/tables.py``) can't import this module, so
tests check that their colors agree with it.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.collections import Collection
from matplotlib.colors import to_hex, to_rgb, to_rgba
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.text import Text

from labkit.loads.levels import DARK_SHADES, SHADES

# The Okabe-Ito palette for color-blind readers, with a slightly bluer purple that stays apart from the green.
ORANGE, SKY, GREEN, BLUE, VERMILLION, PURPLE = (
    "#e69f00", "#56b4e9", "#009e73", "#0072b2", "#d55e00", "#cc79ad",
)  # fmt: skip
VIOLET = "#3d3f8f"
CHALK, COAL = "#fefefe", "#101010"  # text and hatches on a strong colour, and text on a bright one
OCHRE, MIDDLE, STONE = "#b37b00", "#8a8a8a", "#6b6b6b"  # visible on both pages
PAPER, INK, GREY, PALE = "#ffffff", "#1a1a1a", "#5f5f5f", "#d9d9d9"
SHADE, FAINT = "#b5b5b5", "#ececec"  # a grey hatch, and a pale ground
ALARM, DEEP_BLUE, DEEP_ORANGE = "#a84300", "#005b8f", "#8a5f00"  # for text
LIGHT_BLUE, LIGHT_ORANGE = "#dcebf5", "#fcecc8"

# The states of a task. In a chart that shows states, nothing else may use these colors.
READY = BLUE
BUFFERED = LIGHT_ORANGE
UNACKNOWLEDGED = ORANGE
DONE = GREEN
REDELIVERED = VIOLET
FAILED = PURPLE  # or dead-lettered
TROUBLE = VERMILLION  # lost, crashed, stranded, duplicated or out of order
UNKNOWN = MIDDLE

# For a plain measure, such as a time or a cost
NEUTRAL = "#6c7480"
# For classes, customers and nodes, in order of first appearance: Paul Tol's "bright" palette. Its purple and red come
# last, because they are the closest to the colors of failed and interrupted tasks, which can be in the same chart.
SERIES = ("#4477aa", "#ccbb44", "#66ccee", "#228833", "#aa3377", "#ee6677")
# For strategies: the Okabe-Ito palette without its yellow, which is too pale for a line. The states use the same
# palette, so a chart colors either strategies or states.
STRATEGY_COLORS = {
    "blue": BLUE,
    "orange": ORANGE,
    "green": GREEN,
    "purple": PURPLE,
    "sky": SKY,
    "black": INK,
    "vermillion": VERMILLION,
}

_DARK = {
    PAPER: "#111111",  # JupyterLab's own
    INK: "#ededed",
    GREY: "#b4b4b4",
    PALE: "#484848",
    SHADE: "#585858",
    FAINT: "#272727",
    ALARM: "#ff9456",
    DEEP_BLUE: SKY,
    DEEP_ORANGE: "#f2b632",
    LIGHT_BLUE: "#10344f",
    LIGHT_ORANGE: "#43330c",
    VIOLET: "#5c5fc4",
    **dict(zip(SHADES, DARK_SHADES, strict=True)),
}
# How much of the text color each gray has on any other background
_INK_SHARES = {PAPER: 0.0, FAINT: 0.1, PALE: 0.2, SHADE: 0.35, GREY: 0.75, INK: 1.0}


def palette_for(axes: Axes, text_color: Any) -> dict[str, str]:
    """Return replacements for the colors that depend on the background of these axes and on their text color."""
    ink = np.array(to_rgb(text_color))
    # A transparent figure is presumably meant for a page that contrasts with its text.
    paper = np.full(3, float(ink.mean() < 0.5))
    for layer in (axes.figure, axes):
        *color, alpha = to_rgba(layer.get_facecolor())
        paper += alpha * (np.array(color) - paper)
    grays = {
        gray: to_hex(tuple(np.clip(paper + share * (ink - paper), 0, 1)))
        for gray, share in _INK_SHARES.items()
    }
    return _DARK | grays if paper.mean() < 0.5 else grays


def ink_on(colour: str) -> str:
    """Return the colour of text on this colour."""
    if colour == INK:
        return PAPER
    if colour in (BLUE, VERMILLION, VIOLET, STONE, NEUTRAL, SERIES[0], SERIES[3], SERIES[4]):
        return CHALK
    return COAL if colour in (ORANGE, SKY, GREEN, PURPLE, MIDDLE, *SERIES) else INK


@contextmanager
def darkened(figure: Figure) -> Iterator[None]:
    """Give a figure the colours for a dark page while the block runs; it must have been drawn before."""
    with recolor(figure.findobj(), _DARK):
        yield


def recolor(artists: Sequence[Artist], palette: Mapping[str, str]) -> ExitStack:
    """Replace the colors that are in the palette. Closing the result restores them."""
    boxes = [box for text in artists if isinstance(text, Text) and (box := text.get_bbox_patch())]
    # All are read before the first one changes, because some follow others, as a marker follows its line.
    originals = [
        (artist, what, getattr(artist, f"get_{what}")())
        for artist in [*artists, *boxes]
        for what in _colour_names(artist)
    ]
    undo = ExitStack()
    for artist, what, original in originals:
        several = isinstance(artist, Collection)
        colours = original if several else [original]
        if any(to_hex(colour) in palette for colour in colours):
            replacements = [_replaced(colour, palette) for colour in colours]
            paint = getattr(artist, f"set_{what}")
            paint(replacements if several else replacements[0])
            undo.callback(paint, original)
    return undo


def _colour_names(artist: Artist) -> tuple[str, ...]:
    """Return the names of the colours that an artist has."""
    if isinstance(artist, Text):
        return ("color",)
    if isinstance(artist, Line2D):
        return ("color", "markerfacecolor", "markeredgecolor")
    return ("facecolor", "edgecolor") if isinstance(artist, Patch | Collection) else ()


def _replaced(colour: Any, palette: Mapping[str, str]) -> Any:
    """Return the palette's replacement for a color, with the same transparency."""
    replacement = palette.get(to_hex(colour))
    return colour if replacement is None else to_rgba(replacement, to_rgba(colour)[3])
