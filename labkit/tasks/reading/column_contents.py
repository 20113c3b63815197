"""Tell from its values what a column can hold, for columns whose names don't say."""

from __future__ import annotations

import re

import pandas as pd

from labkit.tasks.reading import values
from labkit.tasks.reading.attributes import is_attribute
from labkit.tasks.reading.column_names import bare_name, unit_of
from labkit.tasks.reading.values import DAY, EARLIEST

COUNTS = ("id", "nr", "no", "number", "count", "size", "index")
ID_COLUMN = re.compile(r"(?:job|task|row|run|call|message)(?:id|nr|no|number)")
UNNAMED = re.compile(r"column \d+|\d+")  # the names of columns without a header


def holds(column: pd.Series) -> str:
    """Return "clock" for times of the day, "day" for dates without one, "moment" for both, "" for anything else."""
    if values.are_numbers(column):
        return ""
    filled = values.texts(column).notna()
    for parse in values.moments(column).values():
        seconds = parse()[filled]
        if len(seconds) and seconds.notna().all():
            return "clock" if (seconds < DAY).all() else "moment" if (seconds % DAY).any() else "day"
    return ""


def is_empty(column: pd.Series) -> bool:
    """Return True if no cell has a value."""
    return bool(values.texts(column).isna().all())


def has_times(column: pd.Series) -> bool:
    """Return True if most of the filled cells look like numbers, dates or durations, as opposed to names or flags."""
    filled = values.texts(column).dropna()
    return bool(len(filled) and (filled.str.fullmatch(values.VALUE).mean() >= 0.5 or holds(column)))


def has_dates(column: pd.Series) -> bool:
    """Return True if the column holds dates, or numbers that are large enough to count from 1970."""
    if values.are_numbers(column):
        return bool(pd.to_numeric(column, errors="coerce").median() >= EARLIEST)
    return holds(column) in ("day", "moment")


def guess_columns(sample: pd.DataFrame, unknown: list[str], moment: str, took: str) -> tuple[str, str]:
    """Return a column with points in time and one with durations, completed from the ``unknown`` columns.

    The point in time is the only column with dates, or the first column of two. A single column holds durations.
    """
    filled = [str(name) for name in sample if not is_empty(sample[name])]
    unknown = [name for name in unknown if name in filled and not is_attribute(name)]
    if not moment and (moment := _only_date_column(sample, unknown)):
        unknown.remove(moment)
    has_header = not all(map(UNNAMED.fullmatch, filled))
    # Beside a key and a duration, unsorted numbers are more likely a size or a count of retries than arrivals.
    must_be_sorted = bool(took) and len(filled) > 2
    candidates = _time_columns(sample, unknown, has_header, must_be_sorted)
    return _assign(sample, candidates, moment, took, has_others=has_header and candidates != unknown)


def _only_date_column(sample: pd.DataFrame, names: list[str]) -> str:
    """Return the column with dates if there is exactly one, and otherwise ""."""
    dates = [name for name in names if holds(sample[name]) in ("day", "moment")]
    return dates[0] if len(dates) == 1 else ""


def _time_columns(
    sample: pd.DataFrame, names: list[str], has_header: bool, must_be_sorted: bool
) -> list[str]:
    """Return the columns whose values could be points in time or durations."""
    candidates = [
        name for name in names if has_times(sample[name]) and not _is_count(name, sample[name], has_header)
    ]
    if must_be_sorted:
        return [name for name in candidates if _is_sorted(sample[name])]
    return candidates


def _assign(
    sample: pd.DataFrame, candidates: list[str], moment: str, took: str, has_others: bool
) -> tuple[str, str]:
    """Complete ``moment`` and ``took`` from the candidates, if these leave no choice.

    ``has_others`` is True if the header names further columns whose purpose is unknown.
    """
    count = bool(moment) + bool(took) + len(candidates)
    if count == 2 and not has_others:
        if not took and not has_dates(sample[candidates[-1]]):
            took = candidates[-1]
        return moment or candidates[0], took
    if count == 1 and not took:
        if moment and is_length_called_time(moment, sample[moment]):
            return "", moment
        if candidates and not has_dates(sample[candidates[0]]):
            return "", candidates[0]
    return moment, took


def is_length_called_time(name: str, column: pd.Series) -> bool:
    """Return True if the header is "time" and the values are neither dates nor times of day, such as 09:00:03."""
    return bare_name(name) == "time" and not has_dates(column) and not holds(column)


def may_hold_arrivals(name: str, column: pd.Series) -> bool:
    """Return True for dates, times of day, and sorted numbers that are large enough to be timestamps."""
    if not values.are_numbers(column):
        return bool(holds(column))
    if is_attribute(name) or _is_count(name, column, has_header=False):
        return False
    return _is_sorted(column) and has_dates(column)


def _is_sorted(column: pd.Series) -> bool:
    numbers = pd.to_numeric(values.texts(column).dropna().str.replace(",", "."), errors="coerce")
    return numbers.is_monotonic_increasing


def _is_count(name: str, column: pd.Series, has_header: bool) -> bool:
    """Return True if the column holds IDs, sizes or row numbers, and so no times."""
    word = bare_name(name)
    if word in COUNTS or ID_COLUMN.fullmatch(word):
        return True
    if not has_header or unit_of(name) or not re.fullmatch(r"column1|unnamed0|task|job|row|n|", word):
        return False
    numbers = pd.to_numeric(column, errors="coerce").dropna()
    return bool(len(numbers) > 1 and numbers.iloc[0] in (0, 1) and (numbers.diff().iloc[1:] == 1).all())
