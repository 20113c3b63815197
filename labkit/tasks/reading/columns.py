"""Find the columns of a table that say when a task arrived and how long it took."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass

import pandas as pd

from labkit.errors import UsageError
from labkit.tasks.reading import values
from labkit.tasks.reading.attributes import is_attribute
from labkit.tasks.reading.reading_error import ReadingError
from labkit.words import some

DAY = 86_400.0  # seconds
# What a column's name says in exports of databases, logs and monitoring, the most specific first. Case, spaces,
# punctuation, units and the words of BESIDE do not matter: "created" finds "created_at" and "gmtCreated".
ARRIVAL = (
    "arrived", "arrival", "received", "enqueued", "queued", "published", "submitted", "submission", "submit",
    "requested", "inserted", "created", "creation", "create",
)  # fmt: skip
TIMESTAMP = ("timestamp", "datetime", "eventtime", "ts", "time", "date")  # only as the whole name
START = ("started", "start", "began", "begin", "dequeued", "processingstarted", "attempted", "answered")
END = (
    "finished", "finish", "ended", "end", "completed", "complete", "completion", "succeeded", "done", "stopped", "stop",
)  # fmt: skip
TOOK = (
    "took", "realtime", "runtimes?", "durations?", "elapsed", "taken",
    "(?:processing|execution|exec|service|work|running|handling|talk)(?:time|length|duration)",
    "requesttime", "responsetime", "latency", "seconds",
)  # fmt: skip
BESIDE = "(?:job|task|call|run|message|date|timestamp|time|dttm|dt|at|on|when|gmt|utc)*"
SHORT_UNITS = ("s", "ms", "us", "ns")  # a column called "seconds" has durations, one called "hour" has not
COUNTS = ("id", "nr", "no", "number", "count", "size", "index")
ID_COLUMN = re.compile(r"(?:job|task|row|run|call|message)(?:id|nr|no|number)")
EARLIEST = 946_684_800.0  # the year 2000, in seconds since 1970


@dataclass(frozen=True)
class Columns:
    """The columns that are read: ``arrival``, and either ``took`` or both ``start`` and ``end``.

    Without ``arrival``, all tasks arrive at once. If it has only the time of day, ``day`` is the column with the date.
    If the numbers in ``took`` have no unit, ``start`` and ``end`` tell it. ``step`` is a column with ids such as
    "17.batch", for a part of the job 17.
    """

    arrival: str = ""
    took: str = ""
    start: str = ""
    end: str = ""
    day: str = ""
    step: str = ""

    @property
    def names(self) -> list[str]:
        return list(dict.fromkeys(name for name in vars(self).values() if name))


def _split(name: str) -> tuple[str, str]:
    """Return a column's name in lower case without spaces and unit, and the unit."""
    name = name.rpartition(".")[2]  # of nested JSON: _source.duration
    words, unit = re.findall(r"[A-Z]?[a-zµμß-öø-ÿ]+|[A-Z]+|\d+", name), ""
    for each, spelled in values.UNIT_WORDS.items():
        if words and re.fullmatch(spelled, words[-1], re.IGNORECASE):
            unit, words = each, words[:-1] or ["seconds"] * (each in SHORT_UNITS)
    return "".join(words[: -1 if unit and words[-1:] == ["in"] else None]).lower(), unit


def unit_of(name: str) -> str:
    """Return the unit that a column's name ends with, as a key of ``values.UNITS``; "" if there is none."""
    return _split(name)[1]


def find(names: Iterable[str], *words: str) -> str:
    """Return the column whose name has the first possible one of the ``words``; "" if there is none."""
    keys = {_split(name)[0]: name for name in reversed(list(names))}
    found = (keys[key] for word in words for key in keys if re.fullmatch(BESIDE + word + BESIDE, key))
    return next(found, "")


def is_known(name: object) -> bool:
    """Return True if this is a name for one of the columns that are read."""
    return bool(find([str(name)], *ARRIVAL, *TIMESTAMP, *START, *END, *TOOK))


def is_duration(name: str) -> bool:
    """Return True if this is a usual name for the column with the durations."""
    return bool(find([name], *TOOK))


def find_columns(sample: pd.DataFrame, chosen: Columns, unit: str, reserved: Collection[str] = ()) -> Columns:
    """Return the columns of this table to read, among them the ``chosen`` ones; ``unit`` is that of the durations.

    ``reserved`` columns hold something other than times. Raise ReadingError if the names don't tell which to read.
    """
    names = [str(name) for name in sample]
    for name in chosen.names:
        if name not in names:
            raise UsageError(f"There is no column {name!r}.", do=f"Use one of {some(names, 12)}.")
    all_names = names
    names = [name for name in names if name not in reserved or name in chosen.names]
    sample = sample[names]
    arrival = chosen.arrival or find(names, *ARRIVAL)
    if arrival == "received" and "sent" in names and sample["sent"].notna().all():
        arrival = "sent"  # of Celery: a worker receives a task only after it has waited in the queue
    stamps = {_split(name)[0]: name for name in reversed(names)}
    start, end = chosen.start or find(names, *START), chosen.end or find(names, *END)
    arrival = arrival or next((stamps[each] for each in TIMESTAMP if each in stamps), start)
    took = chosen.took or ("" if chosen.start or chosen.end else find(names, *TOOK))
    if not arrival or not (took or (start and end)):
        arrival, took = _guess_by_content(sample, arrival, took)
    if not took and not (start and end):
        raise _unnamed(all_names, "how long a task took", "took", "duration")
    if arrival == took and not chosen.arrival:
        arrival = ""
    # Dates that were left unread would turn a day's traffic into one burst.
    if not arrival and any(_may_hold_arrivals(name, sample[name]) for name in names if name != took):
        raise _unnamed(all_names, "when a task arrived", "arrival", "arrived")
    day = ""
    arrivals_hold = _holds(sample[arrival]) if arrival else ""
    if arrivals_hold == "clock":
        day = next((name for name in names if _holds(sample[name]) == "day"), "")
    elif arrivals_hold == "day":
        clocks = [name for name in names if name != took and _holds(sample[name]) == "clock"]
        if clock := find(clocks, *ARRIVAL, *START, "time", "clock"):
            arrival, day = clock, arrival
    if took and (unit or unit_of(took) or not values.are_numbers(sample[took])):
        start = end = ""
    ids = [name for name in names if _split(name)[0] in ("jobid", "jobidraw")]
    steps = (name for name in ids if 0 < sample[name].astype("str").str.contains(".", regex=False).mean() < 1)
    return Columns(arrival, took, start if end else "", end if start else "", day, next(steps, ""))


def _unnamed(names: list[str], what: str, option: str, word: str) -> ReadingError:
    return ReadingError(
        f"No column name says {what}; the table has {some([repr(name) for name in names], 12)}.",
        in_file=f"Give that column the header {word!r}.",
        options=[f"{option}=COLUMN"],
    )


def _holds(column: pd.Series) -> str:
    """Return "clock" for times of the day, "day" for dates without one, "moment" for both, "" for anything else."""
    if values.are_numbers(column):
        return ""
    filled = values.texts(column).notna()
    for parse in values.moments(column).values():
        seconds = parse()[filled]
        if len(seconds) and seconds.notna().all():
            return "clock" if (seconds < DAY).all() else "moment" if (seconds % DAY).any() else "day"
    return ""


def _guess_by_content(sample: pd.DataFrame, arrival: str, took: str) -> tuple[str, str]:
    """Complete the columns by their values.

    The arrival is the only column with dates, or the first one of two. A single column of times holds the durations.
    """
    filled = [str(name) for name in sample if values.texts(sample[name]).notna().any()]
    unknown = [name for name in filled if name not in (arrival, took) and not is_attribute(name)]
    dates = [name for name in unknown if _holds(sample[name]) in ("day", "moment")]
    if not arrival and len(dates) == 1:
        arrival = dates[0]
        unknown.remove(arrival)
    has_header = not all(re.fullmatch(r"column \d+|\d+", name) for name in filled)
    candidates = [
        name for name in unknown if _has_times(sample[name]) and not _is_count(name, sample[name], has_header)
    ]
    known = bool(arrival) + bool(took)
    # Beside a key and a duration, unsorted numbers are more likely a size or a count of retries than arrivals.
    if took and len(filled) > 2:
        candidates = [name for name in candidates if _is_sorted(sample[name])]
    if known + len(candidates) == 2 and (candidates == unknown or not has_header):
        return arrival or candidates.pop(0), took or candidates.pop()
    if took or known + len(candidates) != 1:
        return arrival, took
    if (
        arrival
        and _split(arrival)[0] == "time"
        and _could_be_durations(sample[arrival], is_named_as_time=True)
    ):
        return "", arrival
    if (
        candidates
        and not find(candidates, *END)
        and _could_be_durations(sample[candidates[0]], is_named_as_time=False)
    ):
        return "", candidates[0]
    return arrival, took


def _may_hold_arrivals(name: str, column: pd.Series) -> bool:
    """Return True for dates, times of day, and sorted numbers that are large enough to be timestamps."""
    if not values.are_numbers(column):
        return bool(_holds(column))
    if is_attribute(name) or _is_count(name, column, has_header=False):
        return False
    return _is_sorted(column) and not _could_be_durations(column, is_named_as_time=False)


def _is_sorted(column: pd.Series) -> bool:
    numbers = pd.to_numeric(values.texts(column).dropna().str.replace(",", "."), errors="coerce")
    return numbers.is_monotonic_increasing


def _has_times(column: pd.Series) -> bool:
    """Return True if most of the filled cells look like numbers, dates or durations, as opposed to names."""
    filled = values.texts(column).dropna()
    return bool(len(filled) and (filled.str.fullmatch(values.VALUE).mean() >= 0.5 or _holds(column)))


def _is_count(name: str, column: pd.Series, has_header: bool) -> bool:
    """Return True if the column holds IDs, sizes or row numbers, and so no times."""
    word, unit = _split(name)
    if word in COUNTS or ID_COLUMN.fullmatch(word):
        return True
    if not has_header or unit or not re.fullmatch(r"column1|unnamed0|task|job|row|n|", word):
        return False
    numbers = pd.to_numeric(column, errors="coerce").dropna()
    return bool(len(numbers) > 1 and numbers.iloc[0] in (0, 1) and (numbers.diff().iloc[1:] == 1).all())


def _could_be_durations(column: pd.Series, is_named_as_time: bool) -> bool:
    """Return True unless the column holds dates or timestamps; "09:00:03" under "time" is a time of day."""
    if values.are_numbers(column):
        return not pd.to_numeric(column, errors="coerce").median() >= EARLIEST
    content = _holds(column)
    return not content or (content == "clock" and not is_named_as_time)
