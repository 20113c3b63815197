"""Recognize row numbers and IDs by their values, so that they aren't taken for times in any language.

docs/own-system/plan.md has the rule.
"""

import re

import numpy as np
import pandas as pd

from labkit.tasks.reading import values
from labkit.tasks.reading.column_names import UNNAMED, unit_of
from labkit.tasks.reading.recorded import Seconds
from labkit.tasks.reading.times import count_from_1970

# These names aren't specific enough to settle what a column means, but they do say that it holds times and not IDs.
ARRIVAL_WORDS = re.compile(
    r"(?i)^t$|offset|arriv|ankunft|eingang|eingegangen|llegada|chegada|aankomst|ankomst|przyby|поступ|прибыт|到着|到达|도착"
)
DURATION_WORDS = re.compile(r"(?i)dauer|laufzeit|\bdur[aeé]|duur|длительн|时长|所要")
TIME_WORDS = re.compile(
    r"(?i)time|zeit|temps|tiempo|\btempo\b|tijd|\btid\b|heure|\bhora\b|czas|время|時[間刻]|时间|시간"
)
CODE = r"(?=.*\d)\w+(?:[-/]\w+)?"  # such as "17b" or "2026-001"
MAX_USUAL_GAP = 10  # between the numbers of two rows
MIN_ROWS = 3  # fewer values are always in order


def may_be_ids(name: str, column: pd.Series) -> bool:
    """Return True if nothing but a guess would make this column a time: it has whole numbers or codes."""
    if unit_of(name) or any(words.search(name) for words in (ARRIVAL_WORDS, DURATION_WORDS, TIME_WORDS)):
        return False
    if not values.are_numbers(column):
        return _has_codes(column)
    numbers = _whole_numbers(column)
    if not len(numbers):
        return False
    _, timestamp_unit = count_from_1970("", numbers, "")
    if timestamp_unit:
        return timestamp_unit != "days" and is_consecutive(column)
    return not (UNNAMED.fullmatch(name) and _are_elapsed_seconds(numbers))


def _are_elapsed_seconds(numbers: Seconds) -> bool:
    """Return True for sorted numbers that no numbering would produce: they repeat, or start at 0 and leap."""
    steps = np.diff(numbers)
    if not len(steps) or (steps < 0).any():
        return False
    return bool((steps == 0).any() or (numbers[0] == 0 and np.median(steps) > MAX_USUAL_GAP))


def counts_rows(name: str, column: pd.Series) -> bool:
    """Return True if the column may hold IDs that only ever go up, or down, which durations rarely do."""
    if not values.are_numbers(column) or not may_be_ids(name, column):
        return False
    steps = np.diff(_whole_numbers(column))
    return len(steps) >= MIN_ROWS - 1 and bool((steps > 0).all() or (steps < 0).all())


def is_consecutive(column: pd.Series) -> bool:
    """Return True if the column counts up or down in steps of one."""
    steps = np.diff(_whole_numbers(column))
    return len(steps) >= MIN_ROWS - 1 and set(steps) in ({1}, {-1})


def _whole_numbers(column: pd.Series) -> Seconds:
    """Return the column's numbers, or none if any of them is a fraction."""
    for way, parse in values.numbers(column, local=True).items():
        parsed = parse().dropna().to_numpy(np.float64)
        if not len(parsed) or not np.isfinite(parsed).all() or (parsed % 1).any():
            continue
        # "1.001" and "1.002" are row numbers with a thousands separator, but "1.250" and "2.500" are fractions.
        has_separators = bool(way) and values.texts(column).str.contains(r"[.,]\d*[1-9]", na=False).any()
        if not has_separators or (len(parsed) > 1 and np.median(np.abs(np.diff(parsed))) <= MAX_USUAL_GAP):
            return np.asarray(parsed, np.float64)
    return np.empty(0)


def _has_codes(column: pd.Series) -> bool:
    cells = values.texts(column).dropna()
    if not cells.str.fullmatch(CODE).all():
        return False
    if cells.str.contains("[-/]").any():
        readings = values.moments(column).values()
    else:
        readings = values.durations(column, local=False).values()
    return not any(parse()[cells.index].notna().all() for parse in readings)
