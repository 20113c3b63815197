"""Read a workload from a file: each row is a task, with how long it took and, usually, when it arrived."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd

from labkit import checks
from labkit.errors import UsageError
from labkit.tasks.reading import saved_run
from labkit.tasks.reading.attributes import Attributes, find_attribute_columns, read_attributes
from labkit.tasks.reading.columns import DAY, EARLIEST, START, Columns, find, find_columns, unit_of
from labkit.tasks.reading.reading_error import ReadingError
from labkit.tasks.reading.recorded import RecordedWorkload, Seconds
from labkit.tasks.reading.table import open_table
from labkit.tasks.reading.values import CLOCKS, MAX_FOOTER_ROWS, UNITS, are_numbers, moments, parse_columns
from labkit.tasks.task import MAX_COUNT
from labkit.words import listed, plural

UNIT_NAMES = {
    "h": "hours", "min": "minutes", "s": "seconds", "ms": "milliseconds", "us": "microseconds", "ns": "nanoseconds",
}  # fmt: skip
LATEST = 4_102_444_800.0  # the year 2100, in seconds since 1970
SHEET_1970, SHEET_2100 = 25_569, 73_051  # in a spreadsheet's days
MANY_WORKERS = 100  # busy on average, with tasks of LONG seconds: then the unit may be another one
LONG = 100.0
SIMILAR = 1.5  # times: that much a duration may differ from the time between start and end
SUMMARY_ROW = r"(?i)\s*(?:(?:grand )?total|sum|average|mean|median|min|max|count):?\s*"


@checks.known_settings()
def read(
    source: str | Path | pd.DataFrame | pd.Series | Sequence[Mapping[str, Any]] | Sequence[float],
    *,
    arrival: str = "",
    took: str = "",
    start: str = "",
    end: str = "",
    unit: str = "",
    dates: str = "",
    decimal: str = "",
    sheet: str | None = None,
    key: str = "",
    task_class: str = "",
    priority: str = "",
) -> RecordedWorkload:
    """Return the workload in a file, a DataFrame or a list of records.

    ``arrival`` names the column with the time at which a task arrived, ``took`` the one with the duration of the work;
    or ``start`` and ``end`` name two columns whose difference is the duration. Without them the columns are found by
    their usual names. ``unit`` is that of plain numbers ("s", "ms", …), ``dates`` is "day-first" or "month-first",
    ``decimal`` is "," or ".". Unfinished tasks are left out. If there are only durations, all tasks arrive at once.

    ``key``, ``task_class`` and ``priority`` name the columns with those attributes, which are also found by their usual
    names; "none" ignores such a column. Raise ReadingError if an option is needed to read the source, and UsageError if
    it isn't a table of tasks.
    """
    decimal = {",": "comma", ".": "point"}.get(decimal, decimal)
    checks.one_of("unit", unit, ("", *UNITS, *CLOCKS))
    checks.one_of("dates", dates, ("", "day-first", "month-first", "year-first"))
    checks.one_of("decimal", decimal, ("", "point", "comma"))
    named = {"key": key, "task_class": task_class, "priority": priority}
    for attribute, name in named.items():
        if not isinstance(name, str):
            raise checks.refused(attribute, name, 'Give the name of a column, or "none".')
    if isinstance(source, str | Path):
        source = Path(source).expanduser()
        if saved_run.is_saved_run(source):
            return _read_saved_run(source, named)
    table = open_table(source, sheet, decimal)
    names = [str(name) for name in table.sample]
    used = find_columns(table.sample, Columns(arrival, took, start, end), unit, named.values())
    attribute_columns = find_attribute_columns(names, named, used.names)
    # Without arrivals, only the first column tells a row of totals from a task.
    other_columns = [*attribute_columns.values(), *([] if used.arrival else names[:1])]
    loaded = table.load(list(dict.fromkeys([*used.names, *other_columns])))
    rows = loaded[used.names]
    if len(rows) > MAX_COUNT:
        raise UsageError(
            f"There are more than {MAX_COUNT:,} rows.",
            do="Take a part of them, for example a month: the busiest weeks decide how many workers you need.",
        )
    is_task = _find_tasks(loaded, used, names[0])
    rows = rows.loc[is_task, [name for name in used.names if name != used.step]]
    if rows.empty:
        raise UsageError("There is no row below the header.", do="Export the tasks again.")
    chosen = {f"dates={dates}", f"decimal={decimal}", f"unit={unit}"}
    columns = parse_columns(rows, used.took, table.local or bool(decimal), chosen)
    counted = {}  # by column with numbers for moments: their unit
    for name in [name for name in columns if name != used.took and are_numbers(rows[name])]:
        columns[name], counted[name] = _count_from_1970(name, columns[name], unit)
    took_has_unit = not (used.took and are_numbers(rows[used.took]))
    workload, order = _workload(used, columns, counted, unit, took_has_unit=took_has_unit)
    attributes = read_attributes(loaded.iloc[np.flatnonzero(is_task)[order]], attribute_columns, named)
    return _with_attributes(workload, attributes, table.assumed)


def _read_saved_run(path: Path, named: Mapping[str, str]) -> RecordedWorkload:
    workload, fields = saved_run.workload(path)
    names = list(saved_run.ATTRIBUTE_FIELDS)
    rows = pd.DataFrame(fields, columns=names, dtype=object)
    columns = find_attribute_columns(names, named, taken=())
    filled = {attribute: name for attribute, name in columns.items() if any(rows[name].dropna())}
    return _with_attributes(workload, read_attributes(rows, filled, chosen=filled))


def _with_attributes(
    workload: RecordedWorkload, attributes: Attributes, assumed: str = ""
) -> RecordedWorkload:
    clauses = [workload.understood, assumed, *attributes.understood]
    return replace(
        workload,
        understood="; ".join(filter(None, clauses)),
        keys=attributes.keys,
        classes=attributes.classes,
        priorities=attributes.priorities,
    )


def _find_tasks(rows: pd.DataFrame, used: Columns, first_column: str) -> npt.NDArray[np.bool_]:
    """Return for each row whether it is a task, as opposed to an empty row, a step of a job, or a total."""
    cells = rows[[name for name in used.names if name != used.step]] if used.arrival else rows
    is_task = (cells.notna() & (cells != "")).any(axis=1).to_numpy(bool, copy=True)
    if used.step:
        is_task &= ~rows[used.step].astype("str").str.contains(".", regex=False).to_numpy(bool)
    if not used.arrival:
        for place in np.flatnonzero(is_task)[-MAX_FOOTER_ROWS:]:
            if re.fullmatch(SUMMARY_ROW, str(rows[first_column].iloc[place])):
                is_task[place] = False
    return is_task


def _workload(
    used: Columns,
    columns: Mapping[str, Seconds],
    counted: Mapping[str, str],
    unit: str,
    *,
    took_has_unit: bool,
) -> tuple[RecordedWorkload, npt.NDArray[np.intp]]:
    """Return the tasks in these columns, with a sentence that says what was understood, and the row of each task."""
    arrived = columns[used.arrival] if used.arrival else np.zeros(len(columns[used.took]))
    if used.day:
        arrived = arrived + columns[used.day]
    elif used.arrival not in counted and (np.abs(np.diff(arrived)) > DAY / 2)[arrived[1:] < DAY].any():
        raise UsageError(
            f"The times in {used.arrival!r} pass midnight, and no column has the date.",
            do="Export the tasks with their dates.",
        )
    seconds, text = np.full(len(arrived), np.nan), f"`{used.start}` to `{used.end}`"
    if used.start:
        seconds = columns[used.end] - columns[used.start]
        seconds += DAY * (bool(used.day) & (seconds < 0))  # times of day: it ended after midnight
    if used.took:
        worked, seconds, text = seconds, columns[used.took], f"`{used.took}`"
    if not took_has_unit:
        unit = unit or unit_of(used.took) or _infer_unit(used, counted, arrived, seconds, worked)
        seconds, text = seconds * UNITS[unit], f"{text}, in {UNIT_NAMES[unit]}"
        if unit != "s" and counted.get(used.arrival) == "":
            raise UsageError(
                f"The numbers in {used.arrival!r} have no unit, and {used.took!r} has one.",
                do=f"Add it to the column's name: '{used.arrival}_s' or '{used.arrival}_ms'.",
            )
    order = np.argsort(arrived, kind="stable")
    order = order[~np.isnan(arrived[order]) & (seconds[order] >= 0)]
    if not len(order):
        needed = (
            f"both an arrival ({used.arrival!r}) and a duration"
            if used.arrival
            else "a duration of 0 or more"
        )
        raise ReadingError(
            f"No row has {needed}.",
            in_file="Export tasks that have finished.",
            options=["arrival=COLUMN", "took=COLUMN"],
        )
    arrived_at = arrived[order]
    first, last = float(arrived_at[0]), float(arrived_at[-1])
    source = f"`{used.day}` and `{used.arrival}`" if used.day else f"`{used.arrival}`"
    if not used.day and find([used.arrival], *START):
        source += " (when the work began)"
    if used.arrival:
        sentences = [f"{plural(len(order), 'task')} in {_span_in_words(last - first)}"]
        sentences.append(f"arrival from {source}, duration from {text}")
    else:
        sentences = [f"{plural(len(order), 'task')} arriving at once, because there are no arrival times"]
        sentences.append(f"duration from {text}")
    for left_out, what in (
        (np.isnan(seconds) & ~np.isnan(arrived), "unfinished" if used.arrival else "without a duration"),
        (np.isnan(arrived) & ~np.isnan(seconds), "without an arrival"),
        (seconds < 0, "that ended before they began" if used.arrival else "with a negative duration"),
    ):
        sentences += [f"{left_out.sum():,} {what} left out"] * bool(left_out.any())
    began = None
    if first >= EARLIEST:
        arrived_at = _spread(arrived_at)
        began = datetime.fromtimestamp(first, timezone.utc).replace(tzinfo=None)
        if last > first and not (arrived_at % DAY).any():
            sentences.append(f"`{used.arrival}` is always midnight, so the tasks of a day arrive at once")
        sentences.append(f"the first one on {began:%Y-%m-%d at %H:%M}")
    return RecordedWorkload(arrived_at - first, seconds[order], began, "; ".join(sentences)), order


def _spread(arrived: Seconds) -> Seconds:
    """Spread tasks over the second in which they arrived, if the times are whole seconds and most seconds have several.

    In a log of steady arrivals each second would look like a burst otherwise.
    """
    gaps = np.diff(arrived)
    if (arrived % 1).any() or not gaps.any() or np.median(gaps) > 0 or np.median(gaps[gaps > 0]) > 1:
        return arrived
    _, first, counts = np.unique(arrived, return_index=True, return_counts=True)
    return arrived + (np.arange(len(arrived)) - np.repeat(first, counts)) / np.repeat(counts, counts)


def _count_from_1970(name: str, found: Seconds, unit: str) -> tuple[Seconds, str]:
    """Return the numbers of a column as seconds, since 1970 if they are dates, and the unit in which they count."""
    known = found[~np.isnan(found)]
    low, high = np.quantile(known, (0.01, 0.99))  # without a few zeros and typing errors
    for each in ("s", "ms", "us", "ns"):
        if low * UNITS[each] >= EARLIEST and high * UNITS[each] < LATEST:
            return found * UNITS[each], each
    if known.min() > SHEET_1970 and known.max() < SHEET_2100 and ((known * 1000) % 1 > 1e-6).mean() > 0.5:
        return (found - SHEET_1970) * DAY, "days"
    if known.min() > 19e6 and known.max() < 21e12:  # 20261224 or 20261224180000
        dates = np.asarray(moments(pd.Series(found).map("{:.0f}".format))[""](), np.float64)
        if np.isnan(dates).sum() == np.isnan(found).sum():
            return dates, "days"
    counted = unit_of(name) or (unit if unit in UNITS else "")
    return found * UNITS[counted or "s"], counted


def _infer_unit(
    used: Columns, counted: Mapping[str, str], arrived: Seconds, took: Seconds, worked: Seconds
) -> str:
    """Return the unit of durations without one: that with which they agree with start and end, or else seconds.

    UsageError if another unit is as likely.
    """
    both = ~np.isnan(took + worked)
    for unit, size in UNITS.items():
        if both.any() and 1 / SIMILAR < worked[both].sum() / (took[both].sum() * size or np.inf) < SIMILAR:
            return unit
    busy = np.nansum(took) / (np.ptp(arrived[~np.isnan(arrived)]) or np.inf)
    if (unit := counted.get(used.arrival, "")) in UNITS and unit != "s":
        reason = f"{used.arrival!r} counts {UNIT_NAMES[unit]}"
    elif busy > MANY_WORKERS and np.nanmax(took) >= LONG:
        reason = f"in seconds they would keep {busy:,.0f} workers busy"
    else:
        return "s"
    raise ReadingError(
        f"The durations in {used.took!r} have no unit, and {reason}.",
        in_file=f"Add the unit ({listed(list(UNITS), 'or')}) to the column's name, as in '{used.took}_ms'.",
        options=["unit=ms", "unit=s"],
    )


def _span_in_words(seconds: float) -> str:
    """Return a duration such as "7 days", in the largest unit of which there are at least two."""
    for size, name in ((DAY, "day"), (3600.0, "hour"), (60.0, "minute")):
        if seconds >= 2 * size:
            return plural(round(seconds / size), name)
    return plural(round(seconds), "second")
