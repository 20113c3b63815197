"""Divide a panel's height among the rows of an area chart, and number their y-axes. Lengths are in inches.

A message is equally high in every row, and each row is as high as its peak in any run needs.
"""

import itertools
import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

READABLE_UNIT = 0.145  # one message: 12 pixels in a notebook on a screen of 1280 by 720
MAX_UNIT = 0.5
# In lines of text
MIN_ROW = 1.15
TICK_DISTANCE = 2.0
TEAM_GAP = 0.45  # below the band that counts workers
TIGHT = (MIN_ROW, 0.4)  # the least height of a row, and the gap above its peak
ROOMY = (1.8, 0.9)  # with space for a zero on each row's axis
ROOMY_ROW = 3.0  # with this much for each row, they are tight only if that makes a single message readable


class Band(NamedTuple):
    """The place of one row: its ``base`` line, its ``height``, the height of one message, and its highest number."""

    base: float
    height: float
    unit: float
    top: int


class RowNeed(NamedTuple):
    """The highest number in a row, and the lines of text that its name takes."""

    top: int
    name_lines: int = 1


@dataclass(frozen=True)
class Scale:
    """The ``bands`` of a panel from top to bottom, and the height of one message.

    ``team`` is a band above the others that counts workers, if the panel has one. It is part of the ``height``.
    """

    bands: list[Band]
    unit: float
    height: float
    team: Band | None = None

    @property
    def all_bands(self) -> list[Band]:
        """The ``team`` and the ``bands``, from top to bottom."""
        return self.bands if self.team is None else [self.team, *self.bands]

    def with_team(self, height: float, peak: int, line: float) -> Scale:
        """Return a scale that is higher by ``height``, which goes to a band for up to ``peak`` workers."""
        gap = TEAM_GAP * line
        band = Band(self.height + gap, height - gap, (height - 1.5 * gap) / max(peak, 1), peak)
        return replace(self, height=self.height + height, team=band)

    def ticks(self, line: float) -> dict[float, int]:
        """Return the numbers on the y-axis by their height, at least one ``line`` of text apart."""
        tall = [band for band in self.all_bands if band.top * band.unit >= line / 2]
        tops = {band.base + band.top * band.unit: band.top for band in tall}
        zeros = {band.base: 0 for band in self.all_bands}
        between: dict[float, int] = {}
        for band in self.all_bands:
            step = round_step(TICK_DISTANCE * line / band.unit)
            between |= {band.base + value * band.unit: value for value in range(step, band.top, step)}
        ticks: dict[float, int] = {}
        for height, value in itertools.chain(tops.items(), zeros.items(), between.items()):
            if all(abs(height - taken) >= 0.85 * line for taken in ticks):
                ticks[height] = value
        return dict(sorted(ticks.items()))


def common_scale(rows: Sequence[RowNeed], height: float, line: float) -> Scale:
    """Return the scale with the highest messages at which these rows fit into the height."""
    roomy = _fitted(rows, height, line, *ROOMY)
    if roomy.unit >= READABLE_UNIT and height >= ROOMY[0] * line * len(rows):
        return roomy
    tight = _fitted(rows, height, line, *TIGHT)
    return roomy if tight.unit < READABLE_UNIT and height >= ROOMY_ROW * line * len(rows) else tight


def readable_height(rows: Sequence[RowNeed], line: float) -> float:
    """Return the height at which a single message is readable."""
    min_row, gap = TIGHT
    return sum(
        max(line * min_row, line * row.name_lines, row.top * READABLE_UNIT + line * gap) for row in rows
    )


def round_step(at_least: float) -> int:
    """Return the lowest of 1, 2, 5, 10, 20 and so on that is large enough."""
    steps = (digit * 10**power for power in itertools.count() for digit in (1, 2, 5))
    return int(next(step for step in steps if step >= at_least))


def _fitted(rows: Sequence[RowNeed], height: float, line: float, min_row: float, gap_lines: float) -> Scale:
    floors = [line * max(min_row, row.name_lines) for row in rows]
    squeeze = min(1, 0.99 * height / sum(floors))
    gap = min(line * gap_lines, 0.6 * squeeze * min(floors))

    def heights_at(unit: float) -> list[float]:
        return [max(squeeze * floor, row.top * unit + gap) for floor, row in zip(floors, rows, strict=True)]

    unit = 1e-15
    too_large = MAX_UNIT
    while too_large > unit * 1.0001:
        middle = math.sqrt(unit * too_large)
        if sum(heights_at(middle)) <= height:
            unit = middle
        else:
            too_large = middle
    heights = heights_at(unit)
    spare = (height - sum(heights)) / len(rows)
    bands = []
    base = height
    for row, row_height in zip(rows, heights, strict=True):
        base -= row_height + spare
        bands.append(Band(max(base, 0.0), row_height + spare, unit, row.top))
    return Scale(bands, unit, height)
