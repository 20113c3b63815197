"""Measure text, and wrap or shorten it to the room that there is. Sizes are in points, widths in inches."""

import re
import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import lru_cache

from matplotlib import rcParams
from matplotlib.font_manager import FontProperties, fontManager
from matplotlib.textpath import TextToPath

from labkit.base.words import cut
from labkit.loads.common_prefix import common_prefix

SMALL, NORMAL, LARGE = 14, 15, 20  # points: numbers and names, the sentence, the title
FONT = ["DejaVu Sans"]  # comes with matplotlib, and has all the symbols that charts use

# A time stays on one line with its unit, and so does the number in “prefetch 2” or in "(7 lost)".
_WORD = re.compile(r"\S*\d (?:m?s|min|h|days)\b\S*|\S+ \d+”\S*|\([\d,]+ \w+\)\S*|\S+")

_paths = TextToPath()


@contextmanager
def without_glyph_warnings() -> Iterator[None]:
    """Let characters that the font lacks become boxes, without a warning: a name may have any."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", message=".*[Gg]lyph")
        yield


def font_family() -> tuple[str, ...]:
    """Return the user's fonts by their real names, so that they outlast a style, followed by a fallback."""
    names = []
    for family in rcParams["font.family"]:
        generic = "sans-serif" if family in ("sans", "sans serif") else family
        choices = rcParams.get(f"font.{generic}", [family])  # type: ignore[call-overload]
        names += _first_installed(tuple(choices), len(fontManager.ttflist))
    return tuple(dict.fromkeys([*names, *FONT]))


@lru_cache(maxsize=64)
def _first_installed(names: tuple[str, ...], font_count: int) -> list[str]:
    """Return the first font that exists, if any. ``font_count`` invalidates the cache when the user adds a font."""
    installed = {font.name.lower() for font in fontManager.ttflist}
    return [name for name in names if name.lower() in installed][:1]


def width_of(text: str, size: float = SMALL, bold: bool = False) -> float:
    """Return the width of a text in inches."""
    return _width_of(text, size, bold, font_family())


@lru_cache(maxsize=4096)
def _width_of(text: str, size: float, bold: bool, family: tuple[str, ...]) -> float:
    if not text:
        return 0.0
    font = FontProperties(family=list(family), size=size, weight="bold" if bold else "normal")
    with without_glyph_warnings():
        return _paths.get_text_width_height_descent(text, font, False)[0] / 72


def fit(text: str, width: float, size: float = SMALL, bold: bool = False) -> list[str]:
    """Wrap the text into lines of at most ``width`` inches; a word that is too long is shortened."""
    lines, line = [], ""
    for word in _WORD.findall(" ".join(text.split())):
        longer = f"{line} {word}" if line else word
        if width_of(longer, size, bold) <= width:
            line = longer
            continue
        if line:
            lines.append(line)
        line = shorten(word, width, size, bold)
    return [*lines, line] if line else lines


def wrap(text: str, width: float, size: float = SMALL, bold: bool = False) -> list[str]:
    """Wrap the text without losing any of it: line breaks stay, and a word that is too long is split."""
    lines = []
    for paragraph in text.splitlines():
        line = ""
        for word in _WORD.findall(paragraph):
            pieces = [word] if width_of(word, size, bold) <= width else list(word)
            for piece in [f" {pieces[0]}", *pieces[1:]]:
                if line and width_of(line + piece, size, bold) > width:
                    lines.append(line)
                    line = ""
                line = (line + piece).lstrip()
        lines.append(line)
    return lines


def shorten(text: str, width: float, size: float = SMALL, bold: bool = False) -> str:
    """Return the text, without its middle if it is wider than ``width`` inches."""
    text = re.sub(r"\s+", " ", text).strip()
    if width_of(text, size, bold) <= width:
        return text
    low, high = 0, len(text)  # how many characters may stay
    while low < high:
        keep = (low + high + 1) // 2
        if width_of(cut(text, keep), size, bold) <= width:
            low = keep
        else:
            high = keep - 1
    return cut(text, low)


def names_in(names: Sequence[str], width: float) -> list[str]:
    """Shorten names to ``width`` inches so that they still differ: what they have in common is left out first."""
    short = [shorten(name, width) for name in names]
    if len(set(short)) == len(set(names)):
        return short
    shared = len(common_prefix(names))
    end = len(common_prefix(name[shared:][::-1] for name in names))
    cores = [name[shared : len(name) - end] for name in names]
    for keep in range(shared, -1, -1):
        short = [f"{names[0][:keep]}…{core}{'…' if end else ''}" for core in cores]
        if all(width_of(name) <= width for name in short):
            break
    return [shorten(name, width) for name in short]
