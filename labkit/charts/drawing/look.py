"""Adapt a chart's sizes and colors to where it is drawn.

Charts are designed for 14-point text on white, and their lengths are inches at that size. A ``Look`` scales these
lengths along with the text, and replaces the colors that depend on the background.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

import matplotlib
import numpy as np
from matplotlib.artist import Artist
from matplotlib.collections import Collection
from matplotlib.lines import Line2D
from matplotlib.patches import Patch

from labkit.charts.drawing.colours import INK
from labkit.charts.drawing.text_metrics import SMALL, font_family

# The rcParams that would change only a part of one of the lab's own figures
_STYLE_PREFIXES = (
    "axes.", "grid.", "hatch.", "legend.", "lines.", "markers.", "patch.", "xtick.", "ytick.", "xaxis.", "yaxis.",
    "text.color", "text.usetex", "font.size", "font.weight", "font.style", "figure.frameon", "savefig.facecolor",
)  # fmt: skip
_DEFAULTS = {
    name: matplotlib.rcParamsDefault[name]
    for name in matplotlib.rcParamsDefault
    if name.startswith(_STYLE_PREFIXES)
}


@dataclass(frozen=True)
class Look:
    """The ``size`` of ordinary text in points, its ``font``, and a ``palette`` of replacements for the lab's colors."""

    size: float = SMALL
    font: tuple[str, ...] = field(default_factory=font_family)
    palette: Mapping[str, str] = field(default_factory=dict)

    @property
    def zoom(self) -> float:
        """The real length of one inch of the design."""
        return self.size / SMALL

    @property
    def line(self) -> float:
        """The height of a line of text, in real inches."""
        return 1.13 * self.size / 72

    def color(self, color: str) -> str:
        """Return the replacement for one of the lab's colors."""
        return self.palette.get(color, color)

    def text_style(self, fontsize: float = SMALL, **style: Any) -> dict[str, Any]:
        """Return the keyword arguments of a literal text, given its size in the design."""
        font = {"fontsize": fontsize * self.zoom, "family": list(self.font)}
        return {**font, "color": INK, "parse_math": False, "usetex": False, **style}

    def tight_text_style(self, **style: Any) -> dict[str, Any]:
        """Return the same for a text whose lines are ``line`` apart."""
        return self.text_style(**{"linespacing": 1.1, **style})

    def scale_strokes(self, artists: Iterable[Artist]) -> None:
        """Scale lines and markers to match the text."""
        for artist in artists:
            if isinstance(artist, Line2D):
                artist.set_markersize(artist.get_markersize() * self.zoom)
                artist.set_markeredgewidth(artist.get_markeredgewidth() * self.zoom)
            if isinstance(artist, Line2D | Patch | Collection):
                artist.set_linewidth(np.multiply(artist.get_linewidth(), self.zoom).tolist())


@contextmanager
def own_style(is_resized: bool = False) -> Iterator[None]:
    """Suspend the user's matplotlib style, except for its font family. This also works as a decorator."""
    wanted = dict(_DEFAULTS)
    if is_resized:
        # Hinting makes small text wider at some resolutions, which would push it off the figure.
        wanted["text.hinting"] = "no_hinting"
    # rc_context would restore every setting, even one that the user changes while the playground's thread is drawing.
    settings = matplotlib.rcParams
    changed = {name: settings[name] for name, default in wanted.items() if settings[name] != default}
    settings.update({name: wanted[name] for name in changed})
    try:
        yield
    finally:
        settings.update(changed)
