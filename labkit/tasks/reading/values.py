"""Parse columns as seconds in every way in which their cells can be meant, until one way is left."""

import itertools
import re
import warnings
from collections.abc import Callable, Collection

import numpy as np
import numpy.typing as npt
import pandas as pd
from pandas.tseries.api import guess_datetime_format

from labkit.base.words import called, half_width
from labkit.tasks.reading.reading_error import ReadingError
from labkit.tasks.reading.recorded import Seconds
from labkit.tasks.units import UNIT_WORDS

DAY = 86_400.0  # seconds
EARLIEST = 946_684_800.0  # the year 2000, in seconds since 1970
CLOCKS = ("m:ss", "h:mm")  # what "1:23" can mean
EMPTY = r"[-–?]?|none|null|nan|nat|n/?a|\\n|\(null\)|unknown|(?:0000-00-00|0001-01-01).*"
NUMBER = r"[+-]?(?:\d[\d.,]*|[.,]\d+)(?:e[+-]?\d+)?"
_EMPTY_CELL = re.compile(EMPTY, re.IGNORECASE)
_NUMBER_CELL = re.compile(NUMBER, re.IGNORECASE)
VALUE = re.compile(r"[+-]?[.,]?\d.*|.*\d:\d\d.*|P[T\d].*", re.DOTALL)  # a number, a date or a duration
SPACES = r"[\s\u00a0\u202f']"  # thousands separators, too
NO_THOUSANDS = r"(?<![\d,])0\d*,|\d{4},|\.\d*,|,(?!\d{3}(?!\d))"  # a comma that cannot separate thousands
FIRST_YEAR = -2.2e9  # 1900, in seconds since 1970: programs write an empty date as one of the year 1
SAMPLE_SIZE = 500  # cells
MAX_DATE_FORMATS = 6  # in one column: with and without seconds, for example
MAX_FOOTER_ROWS = 3  # below the table, such as "(800 rows)" or "Total"
DATE_SPELLINGS = {  # what pandas does not parse: as it does
    r"^(\d+/\w+/\d+):": r"\1 ",  # of web servers: 20/Dec/2026:10:00:00
    r"(:\d\d),(\d)": r"\1.\2",  # of Python's logging: 10:00:00,123
    r" @ ": " ",  # of Kibana
    r"^(\d\d?)([./-])(\w+)\2(\d\d)(?!\d)": r"\1\g<2>\3\g<2>20\4",  # 24.12.26
    r"(?i)\s*([ap])\.?m\.?$": r" \1M",
    r"(\s\d?\d:\d\d)(?= [apAP]M)": r"\1:00",
}
QUESTIONS = {  # by the option that decides: the possible readings, and how to settle the question in the file
    "decimal": (
        "either a decimal fraction or a number with a thousands separator",
        "Save the numbers without thousands separators and with four decimal places.",
    ),
    "dates": ("a date with the day, the month or the year first", "Write the dates as YYYY-MM-DD."),
    "unit": ("either minutes and seconds, or hours and minutes", "Write the durations as HH:MM:SS."),
}
# The option that chooses a way ("" if there is only one), and a function that parses the column in this way.
Ways = dict[str, Callable[[], "pd.Series[float]"]]


def parse_columns(
    columns: pd.DataFrame, lengths: Collection[str], local: bool, chosen: set[str]
) -> tuple[dict[str, Seconds], dict[str, ReadingError]]:
    """Return the seconds in each column, or its numbers if they have no unit, and the problem that a column has.

    The columns in ``lengths`` have durations. A file has one decimal sign and one order of dates, so a column may
    decide for another. It is a problem if a cell can't be read, or if there are several ways and none is ``chosen``.
    """
    readings: dict[str, dict[str, Seconds]] = {}
    problems: dict[str, ReadingError] = {}
    for name in map(str, columns):
        cells = columns[name]
        parse = numbers if are_numbers(cells) else durations if name in lengths else moments
        # People's tables need slow comparisons of strings, so each string is parsed once.
        places, strings = pd.factorize(cells, use_na_sentinel=False) if local else (slice(None), cells)
        ways = parse(pd.Series(strings), local)
        parsed = {way: np.array(ways[way](), np.float64)[places] for way in chosen & ways.keys() or ways}
        unread = {way: _find_unread(cells, seconds) for way, seconds in parsed.items()}
        readings[name] = {way: seconds for way, seconds in parsed.items() if not len(unread[way])}
        if not readings[name]:
            best = max(unread, key=lambda way: unread[way][0])
            row = unread[best][0]
            readings[name] = {"": parsed[best]}
            problems[name] = ReadingError(
                f"Row {cells.index[row]:,} has {called(str(cells.iloc[row]), 40)!r} in the column {name!r},"
                " which can't be read as a time.",
                in_file="Correct that row.",
                options=["took=COLUMN" if name in lengths else "arrival=COLUMN"],
            )
    for reading, other in itertools.permutations(readings.values(), 2):
        for way in reading.keys() - other.keys() if reading.keys() & other.keys() - {""} else ():
            del reading[way]
    for name, reading in readings.items():
        first, *others = reading.values()
        if len(rows := np.flatnonzero(sum(np.nan_to_num(np.abs(other - first)) for other in others))):
            options = sorted(reading)
            meanings, in_file = QUESTIONS[options[0].partition("=")[0]]
            problems[name] = ReadingError(
                f"{columns[name].iloc[rows[0]]!r} in the column {name!r} can be read as {meanings}.",
                in_file=in_file,
                options=options,
            )
    return {name: next(iter(reading.values())) for name, reading in readings.items()}, problems


def _find_unread(cells: pd.Series, seconds: Seconds) -> npt.NDArray[np.int64]:
    """Return the places of filled cells that were not parsed, except for those below the table."""
    seconds[np.isinf(seconds)] = np.nan
    empty = np.isnan(seconds)
    unread = np.flatnonzero(empty)[texts(cells[empty]).notna()]
    table = max(len(cells) - MAX_FOOTER_ROWS, *np.flatnonzero(~empty)[-1:], 0)
    return unread if empty.all() else unread[unread < table]


def texts(column: pd.Series) -> pd.Series:
    """Return the cells as stripped strings; empty ones and words such as "null" become NaN."""
    # One pass in plain Python is faster than a chain of pandas' string methods.
    cleaned = [_cell_text(cell) for cell in _cells(column)]
    return pd.Series(cleaned, column.index, dtype="str", name=column.name)


def _cells(column: pd.Series) -> npt.NDArray[np.object_]:
    """Return the cells as Python objects, with "" for a missing one."""
    return np.where(pd.isna(column.array), "", column.to_numpy(object))


def _cell_text(cell: object) -> str | None:
    text = half_width(str(cell)).strip()
    return None if _EMPTY_CELL.fullmatch(text) else text


def are_numbers(column: pd.Series) -> bool:
    """Return True if most of the first filled cells are numbers."""
    if pd.api.types.is_numeric_dtype(column):
        return True
    sample = itertools.islice((cell for cell in _cells(column) if str(cell)), SAMPLE_SIZE)
    filled = list(filter(None, map(_cell_text, sample)))
    return 2 * sum(bool(_NUMBER_CELL.fullmatch(re.sub(SPACES, "", text))) for text in filled) > len(filled)


def numbers(column: pd.Series, local: bool) -> Ways:
    """Parse numbers. If the file is ``local``, written for people, "1.234" may be more than a thousand."""
    found = pd.to_numeric(column, errors="coerce").astype(float)
    if pd.api.types.is_numeric_dtype(column) or not (local or texts(column[found.isna()]).notna().any()):
        return {"": lambda: found}
    is_text = column.map(lambda cell: isinstance(cell, str))  # a sheet may have both
    text = texts(column).where(is_text).str.replace(SPACES, "", regex=True).str.replace("−", "-")

    def parse(cells: pd.Series) -> pd.Series:
        return pd.to_numeric(cells, errors="coerce").astype(float).fillna(found.mask(is_text))

    return _by_decimal_sign(text, local, parse)


def _by_decimal_sign(text: pd.Series, local: bool, parse: Callable[[pd.Series], pd.Series]) -> Ways:
    if not text.str.contains("[.,]" if local else ",", na=False).any():
        return {"": lambda: parse(text)}

    def with_point(cells: pd.Series) -> pd.Series:
        wrong = cells.str.contains(NO_THOUSANDS, na=False)
        return parse(cells.mask(wrong).str.replace(",", "", regex=False))

    return {
        "decimal=point": lambda: with_point(text),
        "decimal=comma": lambda: with_point(text.str.translate(str.maketrans(".,", ",."))),
    }


def durations(column: pd.Series, local: bool) -> Ways:
    """Parse durations with a unit or as clocks: "1m 23s", "500 ms", "00:01:23", "1-02:03:04", "PT1M23S"."""
    if pd.api.types.is_timedelta64_dtype(column):
        return {"": column.dt.total_seconds}
    text = texts(column).str.lower().str.replace(r",\s", " ", regex=True)
    text = text.str.replace(r"^(\d+)-(\d+:)", r"\1 days \2", regex=True)  # of Slurm
    if not text.str.fullmatch(r"\d+:\d\d", na=False).any():
        return _by_decimal_sign(text, local, _parse_durations)
    short = text.str.fullmatch(r"\d+:\d\d(\.\d+)?", na=False)
    ways: Ways = {"unit=m:ss": lambda: _parse_durations(text.mask(short, "0:" + text))}
    if short.sum() == text.notna().sum():
        ways["unit=h:mm"] = lambda: _parse_durations(text + ":00")
    return ways


def _parse_durations(text: pd.Series) -> pd.Series:
    for unit, words in UNIT_WORDS.items():
        text = text.str.replace(rf"(?<![a-zµμ])(?:{words})(?![a-zµμ])", unit, regex=True)
    text = text.mask(text.str.fullmatch(r"[\d.]*[1-9][\d.]*", na=False))  # pandas would take nanoseconds
    text = text.mask(text.str.startswith("p", na=False), text.str.upper())
    return pd.to_timedelta(text, errors="coerce").dt.total_seconds()


def moments(column: pd.Series, local: bool = False) -> Ways:
    """Parse dates, or times of the day, as seconds since 1970."""
    iso = pd.to_datetime(column, format="ISO8601", errors="coerce", utc=True).dt.as_unit("us")
    rest = texts(column[iso.isna()]).dropna()
    rest = rest.mask(rest.str.match(r"\d\d?:\d\d"), "1970-01-01 " + rest)

    def parse(day_first: bool) -> pd.Series:
        found = _parse_dates(rest, day_first)
        others = rest[found.isna()]
        for spelling, known in DATE_SPELLINGS.items() if len(others) else ():
            others = others.str.replace(spelling, known, regex=True)
        found = found.fillna(_parse_dates(others, day_first))
        return _since_1970(iso.fillna(found.reindex(column.index)))

    if not rest.str.match(r"\d\d?([/-])\d\d?\1").any():
        return {"": lambda: parse(True)}
    ways: Ways = {"dates=day-first": lambda: parse(True), "dates=month-first": lambda: parse(False)}
    if rest.str.match(r"\d\d([/-])\d\d\1\d\d(?!\d)").any():
        ways["dates=year-first"] = lambda: moments("20" + column)[""]()
    return ways


def _parse_dates(text: pd.Series, day_first: bool) -> pd.Series:
    found = pd.Series(pd.NaT, text.index, dtype="datetime64[us, UTC]")
    for _ in range(MAX_DATE_FORMATS):
        rest = text[found.isna()]
        first = str(rest.iloc[0]) if len(rest) else ""
        first = re.sub(r" \d+(:.*) [AP]M", r" 1\1 AM", first)  # pandas does not guess from noon and later
        with warnings.catch_warnings():  # that a date such as 13/02 has only one order
            warnings.simplefilter("ignore")
            form = guess_datetime_format(first, dayfirst=day_first and not re.match(r"\d{4}", first))
        if not form or ("%m" in form and re.match("%[dm]", form) and form.startswith("%d") != day_first):
            break
        read = pd.to_datetime(rest, format=form, errors="coerce", utc=True)
        if read.isna().all():
            break
        found = found.fillna(read)
    return found


def _since_1970(dates: pd.Series) -> pd.Series:
    seconds = (dates - pd.Timestamp(0, tz="UTC").as_unit("us")) / pd.Timedelta(seconds=1)
    return seconds.where(seconds > FIRST_YEAR)
