"""Turn the candidate columns of a table into seconds on one time axis."""

import re
from collections.abc import Iterable, Sequence

import numpy as np
import pandas as pd

from labkit.base.words import listed
from labkit.errors import UsageError
from labkit.tasks.reading.caveat import Caveat
from labkit.tasks.reading.column_names import unit_of
from labkit.tasks.reading.columns import Columns
from labkit.tasks.reading.recorded import Seconds
from labkit.tasks.reading.values import DAY, EARLIEST, are_numbers, moments, parse_columns
from labkit.tasks.units import UNITS

LATEST = 4_102_444_800.0  # the year 2100, in seconds since 1970
CLOCK_RANGES = ((100, 2400), (10_000, 240_000))  # from 1:00 to 24:00, as HHMM and as HHMMSS
SHEET_1970 = 25_569  # in a spreadsheet's days
SHEET_2100 = 73_051


class Times:
    """The values of a table's candidate columns: seconds, or plain numbers for durations without a unit.

    An empty or unreadable cell is NaN. A column that can't be read is only an error if it is needed: see ``require``.
    """

    def __init__(self, rows: pd.DataFrame, columns: Columns, local: bool, options: dict[str, str]) -> None:
        """``options`` has the user's "dates", "decimal" and "unit"; for ``local`` see ``Table``."""
        self.columns = columns
        self.count = len(rows)
        self.unit = options["unit"]
        ways = {f"{option}={value}" for option, value in options.items()}
        self.values, self.problems = parse_columns(rows, [*columns.durations, columns.wait], local, ways)
        self.numeric = {name for name in self.values if are_numbers(rows[name])}
        self.counted: dict[str, str] = {}  # for each column with numbers for points in time, their unit
        for name in self.filled([*columns.moments, *columns.days.values()]):
            if name in self.numeric:
                self.values[name], self.counted[name] = count_from_1970(name, self.values[name], self.unit)
        self._add_days()
        self._clear_other_numbers()

    def __getitem__(self, name: str) -> Seconds:
        return self.values[name]

    def filled(self, names: Iterable[str]) -> list[str]:
        """Return those of the columns that have a value in some row."""
        return [name for name in dict.fromkeys(names) if not np.isnan(self.values[name]).all()]

    def merged(self, names: Sequence[str]) -> Seconds:
        """Return for each row the value of the first of these columns that has one."""
        merged = np.full(self.count, np.nan)
        for name in names:
            merged = np.where(np.isnan(merged), self.values[name], merged)
        return merged

    def require(self, *names: str) -> None:
        """Raise UsageError if one of these columns has a cell that can't be read, or can be read in several ways."""
        for name in names:
            for needed in (name, self.columns.days.get(name)):
                if needed in self.problems:
                    raise self.problems[needed]

    def require_date(self, name: str) -> None:
        """Raise UsageError if this column has times of day without a date that pass midnight."""
        seconds = self.values[name]
        if name not in self.counted and (np.abs(np.diff(seconds)) > DAY / 2)[seconds[1:] < DAY].any():
            raise UsageError(
                f"The times in {name!r} cross midnight, but no column has the date.",
                do="Export the tasks with their dates.",
            )

    def clock_caveats(self, arrival: str) -> list[Caveat]:
        """Return a warning if numbers that were read as seconds could all be times of day, such as 1450 for 14:50.

        ``arrival`` is the column that the arrival times came from, or "".
        """
        used = [arrival, *self.columns.starts, *self.columns.ends]
        names = self.filled(name for name in used if self.counted.get(name) == "")
        if not names:
            return []
        numbers = np.concatenate([self.values[name] for name in names])
        numbers = numbers[numbers >= 0]
        if not _may_be_clocks(numbers):
            return []
        example = f"{numbers.max():.0f}"
        clock = re.sub(r"\B(?=(\d\d)+$)", ":", example)
        columns = listed([f"`{name}`" for name in names])
        caveat = Caveat(
            f"The numbers in {columns} were read as seconds, but {example} could also be the time of day {clock}.",
            in_file="To be sure, write times of day with their dates, as in 2026-01-31 14:50.",
            options=("unit=s",),
            assumption=f"the numbers in {columns} are seconds",
        )
        return [caveat]

    def _add_days(self) -> None:
        """Add the date to each time of day. A start or an end that shares the arrival's date may be on the next day."""
        columns = self.columns
        for clock, day in columns.days.items():
            self.values[clock] = self.values[clock] + self.values[day]
        for earlier, later, margin in (
            (columns.arrivals, columns.starts, DAY / 2),
            (columns.starts, columns.ends, 0),
        ):
            for name in later:
                if earlier and name in columns.days and columns.days[name] == columns.days.get(earlier[0]):
                    self.values[name] += DAY * (self.values[name] < self.values[earlier[0]] - margin)

    def _clear_other_numbers(self) -> None:
        """Empty the columns that are named like timestamps but hold flags or lengths, such as "done" and "queued"."""
        names = self.filled(self.columns.moments)
        dated = [name for name in names if np.nanmax(self.values[name]) >= EARLIEST]
        for name in names:
            seconds = self.values[name]
            if name in dated or name in self.columns.chosen.names:
                continue
            is_flag = name != names[0] and name in self.columns.ends and np.isin(seconds, (0, 1)).all()
            if dated or is_flag:
                self.values[name] = np.full(self.count, np.nan)


def _may_be_clocks(numbers: Seconds) -> bool:
    """Return True if all numbers are valid as HHMM or as HHMMSS, and some have an hour."""
    if not len(numbers) or (numbers % 1).any():
        return False
    if not any(first <= numbers.max() <= last for first, last in CLOCK_RANGES):
        return False
    return bool((numbers % 100 < 60).all() and (numbers // 100 % 100 < 60).all())


def resolution(*columns: Seconds) -> float:
    """Return the seconds to which the coarsest of these columns is rounded: 60, 1, or 0 if it has fractions."""
    coarsest = 0.0
    for seconds in columns:
        known = seconds[~np.isnan(seconds)]
        if len(known) and not (known % 1).any():
            coarsest = max(coarsest, 1.0 if (known % 60).any() else 60.0)
    return coarsest


def count_from_1970(name: str, numbers: Seconds, unit: str) -> tuple[Seconds, str]:
    """Return the numbers of a column as seconds, since 1970 if they are dates, and the unit in which they count."""
    # Among timestamps, programs write 0 or -1 for "never".
    positive = np.where(numbers > 0, numbers, np.nan)
    if not np.isnan(positive).all():
        low, high = np.nanquantile(positive, (0.01, 0.99))  # without a few typing errors
        for epoch_unit in ("s", "ms", "us", "ns"):
            if low * UNITS[epoch_unit] >= EARLIEST and high * UNITS[epoch_unit] < LATEST:
                return positive * UNITS[epoch_unit], epoch_unit
    known = numbers[~np.isnan(numbers)]
    if known.min() > SHEET_1970 and known.max() < SHEET_2100 and ((known * 1000) % 1 > 1e-6).mean() > 0.5:
        return (numbers - SHEET_1970) * DAY, "days"
    if known.min() > 19e6 and known.max() < 21e12:  # 20261224 or 20261224180000
        dates = np.asarray(moments(pd.Series(numbers).map("{:.0f}".format))[""](), np.float64)
        if np.isnan(dates).sum() == np.isnan(numbers).sum():
            return dates, "days"
    counted = unit_of(name) or (unit if unit in UNITS else "")
    return numbers * UNITS[counted or "s"], counted
