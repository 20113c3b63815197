"""Divide a panel's height among the rows of a load chart, and number their y-axes. Lengths are in inches.

A message is equally high in every row, and each row is as high as its peak needs. Two kinds of rows can get a smaller
scale: a queue that would flatten the workers, and the sum of the other workers.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from labkit.loads.rows import Row

READABLE_UNIT = 0.145  # one message: 12 pixels in a notebook on a screen of 1280 by 720
AMPLE_UNIT = 0.2  # no other row shrinks to make a worker's message higher than this
MAX_UNIT = 0.5
RESCALED_SHARE = 0.3  # of the height, which a row keeps when it gets a smaller scale
MIN_GAIN = 1.5  # how much higher the workers' messages must become to justify a second scale
# In lines of text
MIN_ROW = 1.15
CAPTIONED_ROW = 2.2  # with this much for each row, there is room to add up scattered pauses
TICK_DISTANCE = 2.0
TEAM_GAP = 0.45  # below the band that counts workers
TIGHT = (MIN_ROW, 0.3)  # the least height of a row, and the gap above its peak
ROOMY = (1.8, 0.9)  # with space for a zero on each row's axis
ROOMY_ROW = 3.0  # with this much for each row, they are tight only if that makes a single message readable


class Band(NamedTuple):
    """The place of one row: its ``base`` line, its ``height``, the height of one message, and its highest number."""

    base: float
    height: float
    unit: float
    top: int


@dataclass(frozen=True)
class Scale:
    """The ``bands`` of a panel from top to bottom, and the height of one message at a worker.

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

    @property
    def is_uniform(self) -> bool:
        """True if a message is equally high in every row."""
        return all(band.unit == self.unit for band in self.bands)

    def ticks(self, line: float) -> dict[float, int]:
        """Return the numbers on the y-axis by their height, at least one ``line`` of text apart."""
        tall = [band for band in self.all_bands if band.top * band.unit >= line / 2]
        tops = {band.base + band.top * band.unit: band.top for band in tall}
        zeros = {band.base: 0 for band in self.all_bands}
        between: dict[float, int] = {}
        for band in self.all_bands:
            step = _round_step(TICK_DISTANCE * line / band.unit)
            between |= {band.base + value * band.unit: value for value in range(step, band.top, step)}
        ticks: dict[float, int] = {}
        for height, value in itertools.chain(tops.items(), zeros.items(), between.items()):
            if all(abs(height - taken) >= 0.85 * line for taken in ticks):
                ticks[height] = value
        return dict(sorted(ticks.items()))


def common_scale(panels: Sequence[Sequence[Row]], height: float, line: float) -> Scale:
    """Return one scale for all the panels, so that they can share a y-axis."""
    stack = _Stack(panels, height, line)
    uniform = stack.largest_unit()
    rescaled = min(stack.largest_unit(RESCALED_SHARE * height), AMPLE_UNIT)
    if uniform >= READABLE_UNIT or rescaled < min(MIN_GAIN * uniform, READABLE_UNIT):
        return stack.scale(uniform)
    return stack.scale(
        rescaled, _largest(lambda limit: sum(stack.heights(rescaled, limit)) <= height, height)
    )


def separate_scales(panels: Sequence[Sequence[Row]], height: float, line: float) -> list[Scale]:
    """Return a scale for each panel, with rows that fit its own peaks. A message is equally high in all of them."""
    stacks = [_Stack([rows], height, line) for rows in panels]
    unit = min(stack.largest_unit() for stack in stacks)
    return [stack.scale(unit) for stack in stacks]


def name_lines(row: Row) -> int:
    """Return how many lines the row's name takes."""
    if row.kind == "others":
        return 3  # with the mark for its scale
    return 2 if row.role or (row.kind == "queue" and " " in row.name) else 1


class _Stack:
    """Rows to fit into a height. A ``limit`` is the most that the peak of a queue may take."""

    def __init__(self, panels: Sequence[Sequence[Row]], height: float, line: float) -> None:
        self._rows = panels[0]
        self._tops = [max(row.total.peak for row in rows) for rows in zip(*panels, strict=True)]
        # For each row, the highest peak that needs a line of text above it, if there is room for such lines.
        self._captioned = [
            max((row.total.peak for row in rows if row.scattered_pauses), default=0)
            for rows in zip(*panels, strict=True)
        ]
        self._caption = line if height >= CAPTIONED_ROW * line * len(self._rows) else 0.0
        self._height = height
        self._set_spacing(line, *ROOMY)
        if self.largest_unit() >= READABLE_UNIT and height >= ROOMY[0] * line * len(self._rows):
            return
        self._set_spacing(line, *TIGHT)
        if self.largest_unit() < READABLE_UNIT and height >= ROOMY_ROW * line * len(self._rows):
            self._set_spacing(line, *ROOMY)

    def _set_spacing(self, line: float, min_row: float, gap: float) -> None:
        floors = [line * max(min_row, name_lines(row)) for row in self._rows]
        self._floors = [floor * min(1, 0.99 * self._height / sum(floors)) for floor in floors]
        self._gap = min(line * gap, min(self._floors) * 0.6)

    def _units(self, unit: float, limit: float) -> list[float]:
        peaks = {"queue": 1, "worker": 1, "others": 1}
        for row, top in zip(self._rows, self._tops, strict=True):
            peaks[row.kind] = max(peaks[row.kind], top)
        # A sum that towers over the workers would look like the overloaded one.
        limits = {"queue": limit, "worker": math.inf, "others": unit * peaks["worker"]}
        return [min(unit, limits[row.kind] / peaks[row.kind]) for row in self._rows]

    def heights(self, unit: float, limit: float) -> list[float]:
        rows = zip(self._floors, self._tops, self._captioned, self._units(unit, limit), strict=True)
        return [
            max(floor, top * row_unit + self._gap, captioned * row_unit + self._caption)
            for floor, top, captioned, row_unit in rows
        ]

    def largest_unit(self, limit: float = math.inf) -> float:
        # Several long queues have to share what one would keep.
        limit /= max(1, sum(row.kind == "queue" for row in self._rows) / 1.5)
        return _largest(lambda unit: sum(self.heights(unit, limit)) <= self._height, MAX_UNIT)

    def scale(self, unit: float, limit: float = math.inf) -> Scale:
        heights = self.heights(unit, limit)
        spare = (self._height - sum(heights)) / len(heights)
        bands = []
        base = self._height
        for height, row_unit, top in zip(heights, self._units(unit, limit), self._tops, strict=True):
            base -= height + spare
            bands.append(Band(max(base, 0.0), height + spare, row_unit, top))
        return Scale(bands, unit, self._height)


def _largest(fits: Callable[[float], bool], high: float) -> float:
    """Return the largest length up to ``high`` that fits, by bisection."""
    low = 1e-15
    while high > low * 1.0001:
        middle = math.sqrt(low * high)
        if fits(middle):
            low = middle
        else:
            high = middle
    return low


def _round_step(at_least: float) -> int:
    steps = (digit * 10**power for power in itertools.count() for digit in (1, 2, 5))
    return int(next(step for step in steps if step >= at_least))
