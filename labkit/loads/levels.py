"""Divide loads into the levels that a heat map tells apart by color."""

import bisect
import itertools
from collections.abc import Sequence

MAX_LEVELS = 7  # above zero; the eye can't match more shades of one color to a legend
# The shades of those levels, lightest first. Amber is the color of unacknowledged messages.
SHADES = ("#fbe3a6", "#f6c659", "#e8a010", "#c47600", "#9a4f00", "#692e00", "#331300")
# On a dark page, the highest load is the brightest.
DARK_SHADES = ("#5a4312", "#805a10", "#a87410", "#d39416", "#f2b63c", "#ffd98a", "#fff4d6")


def level_limits(peak: int) -> list[int]:
    """Return the highest load of each level above zero, for loads of up to ``peak``. A load of 1 has its own level."""
    if peak <= MAX_LEVELS:
        return list(range(1, max(peak, 1) + 1))
    round_numbers = (digit * 10**power for power in itertools.count() for digit in (1, 2, 5))
    limits = [*itertools.takewhile(lambda limit: limit < peak, round_numbers), peak]
    # Small loads differ the most, so the higher levels are the first to be joined.
    position = len(limits) - 2
    while len(limits) > MAX_LEVELS:
        del limits[position]
        position = position - 2 if position > 3 else len(limits) - 2
    return limits


def level_of(load: int, limits: Sequence[int]) -> int:
    """Return the index of the level that a load above zero belongs to."""
    return bisect.bisect_left(limits, load)


def level_labels(limits: Sequence[int]) -> list[str]:
    """Return each level's loads, such as "2" or "3–5"."""
    labels = []
    for below, limit in itertools.pairwise([0, *limits]):
        labels.append(f"{limit:,}" if limit == below + 1 else f"{below + 1:,}–{limit:,}")
    return labels


def level_shades(limits: Sequence[int]) -> list[str]:
    """Return each level's color. Fewer levels skip some shades, and end on a lighter one."""
    count = len(limits)
    if count == 1:
        return [SHADES[2]]
    darkest = min(2 * (count - 1), count + 1, MAX_LEVELS - 1)
    return [SHADES[round(level * darkest / (count - 1))] for level in range(count)]
