"""Tell from its values what a column can hold, for columns whose names don't say."""

import re
from typing import NamedTuple

import pandas as pd

from labkit.tasks.reading import row_numbers, values
from labkit.tasks.reading.attributes import is_attribute
from labkit.tasks.reading.column_names import UNNAMED, bare_name, unit_of
from labkit.tasks.reading.values import DAY, EARLIEST

COUNTS = ("id", "nr", "no", "number", "count", "size", "index")
ID_COLUMN = re.compile(r"(?:job|task|row|run|call|message)(?:id|nr|no|number)")


class Guess(NamedTuple):
    """The columns with the points in time and the durations ("" if there is none), and those left out as ``ids``."""

    moment: str
    took: str
    ids: list[str]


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


def guess_columns(sample: pd.DataFrame, unknown: list[str], moment: str, took: str) -> Guess:
    """Return a column with points in time and one with durations, completed from the ``unknown`` columns.

    The point in time is the only column with dates, or the first column of two. A single column holds durations.
    Row numbers and IDs are neither.
    """
    filled = [str(name) for name in sample if not is_empty(sample[name])]
    unknown = [name for name in unknown if name in filled and not is_attribute(name)]
    if not moment and (moment := _only_date_column(sample, unknown)):
        unknown.remove(moment)
    has_header = not all(map(UNNAMED.fullmatch, filled))
    # Beside a key and a duration, unsorted numbers are more likely a size or a count of retries than arrivals.
    must_be_sorted = bool(took) and len(filled) > 2
    candidates = _time_columns(sample, unknown, has_header, must_be_sorted)
    ids = [name for name in candidates if row_numbers.may_be_ids(name, sample[name])]
    if took:
        candidates = [name for name in candidates if name not in ids]
        unknown = [name for name in unknown if name not in ids]
    has_others = has_header and candidates != unknown
    moment, took = _assign(sample, candidates, moment, took, has_others)
    if (
        not took
        and not has_others
        and len(candidates) == 2
        and candidates[0] == moment
        and candidates[1] in ids
    ):
        took = candidates[-1]  # too large for a duration, so it is about to be recognized as an ID
    if took in ids and _is_row_number(sample, took, moment if moment in candidates else "", has_header):
        could_be_took = moment in candidates and not row_numbers.ARRIVAL_WORDS.search(moment)
        if could_be_took and not has_dates(sample[moment]) and not holds(sample[moment]):
            return Guess("", moment, [took])
        return Guess(moment, "", [took])
    if moment in ids:
        moment = ""
    return Guess(moment, took, [name for name in ids if took and name != took])


def _is_row_number(sample: pd.DataFrame, name: str, earlier: str, has_header: bool) -> bool:
    """Return True if the column in the place of the durations numbers the rows instead.

    ``earlier`` is the other column of numbers, if there are two.
    """
    column = sample[name]
    if has_dates(column) or row_numbers.DURATION_WORDS.search(earlier):
        return True
    if not row_numbers.counts_rows(name, column):
        return False
    if earlier and row_numbers.counts_rows(earlier, sample[earlier]):
        return row_numbers.is_consecutive(column) and not row_numbers.is_consecutive(sample[earlier])
    if not has_header:
        # A bare list can only be meant as durations, and so can the column after the arrivals.
        return bool(earlier) and not has_dates(sample[earlier]) and not _is_sorted(sample[earlier])
    # A list of durations may well be sorted.
    return len(sample.columns) > 1 or row_numbers.is_consecutive(column)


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
    # A name in another script has no bare name either, but it may well say "arrival".
    is_symbol = not any(map(str.isalnum, name))
    is_usual = is_symbol or re.fullmatch(r"column1|unnamed0|task|job|row|n", word)
    if not has_header or unit_of(name) or not is_usual:
        return False
    numbers = pd.to_numeric(column, errors="coerce").dropna()
    return bool(len(numbers) > 1 and numbers.iloc[0] in (0, 1) and (numbers.diff().iloc[1:] == 1).all())
