"""Read a workload from a file: each row is a task, with when it arrived and how long it took."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from labkit import checks
from labkit.errors import UsageError
from labkit.tasks.reading import saved_run
from labkit.tasks.reading.columns import DAY, START, Columns, find, find_columns, unit_of
from labkit.tasks.reading.recorded import RecordedWorkload, Seconds
from labkit.tasks.reading.table import open_table
from labkit.tasks.reading.values import CLOCKS, UNITS, are_numbers, moments, parse_columns
from labkit.tasks.task import MAX_COUNT
from labkit.words import plural

UNIT_NAMES = {
    "h": "hours", "min": "minutes", "s": "seconds", "ms": "milliseconds", "us": "microseconds", "ns": "nanoseconds",
}  # fmt: skip
EARLIEST, LATEST = 946_684_800.0, 4_102_444_800.0  # 2000 and 2100, in seconds since 1970
SHEET_1970, SHEET_2100 = 25_569, 73_051  # in a spreadsheet's days
MANY_WORKERS = 100  # busy on average, with tasks of LONG seconds: then the unit may be another one
LONG = 100.0
SIMILAR = 1.5  # times: that much a duration may differ from the time between start and end


@checks.known_settings()
def read(
    source: str | Path | pd.DataFrame | Sequence[Mapping[str, Any]],
    *,
    arrival: str = "",
    took: str = "",
    start: str = "",
    end: str = "",
    unit: str = "",
    dates: str = "",
    decimal: str = "",
    sheet: str | None = None,
) -> RecordedWorkload:
    """Return the workload in a file, a DataFrame or a list of records.

    ``arrival`` names the column with the time at which a task arrived, ``took`` the one with the duration of the work;
    or ``start`` and ``end`` name two columns whose difference is the duration. Without them the columns are found by
    their usual names. ``unit`` is that of plain numbers ("s", "ms", …), ``dates`` is "day-first" or "month-first",
    ``decimal`` is "," or ".". Unfinished tasks are left out. UsageError if the source is not a table of tasks, or can
    be read in two ways.
    """
    decimal = {",": "comma", ".": "point"}.get(decimal, decimal)
    checks.one_of("unit", unit, ("", *UNITS, *CLOCKS))
    checks.one_of("dates", dates, ("", "day-first", "month-first", "year-first"))
    checks.one_of("decimal", decimal, ("", "point", "comma"))
    if isinstance(source, str | Path):
        source = Path(source).expanduser()
        if saved_run.is_saved_run(source):
            return saved_run.workload(source)
    table = open_table(source, sheet)
    used = find_columns(table.sample, Columns(arrival, took, start, end), unit)
    rows = table.load(used.names)
    if len(rows) > MAX_COUNT:
        raise UsageError(
            f"There are more than {MAX_COUNT:,} rows.",
            do="Take a part of them, for example a month: the busiest weeks decide how many workers you need.",
        )
    if used.step:
        rows = rows[~rows.pop(used.step).astype("str").str.contains(".", regex=False)]
    rows = rows[(rows.notna() & (rows != "")).any(axis=1)]
    if rows.empty:
        raise UsageError("There is no row below the header.", do="Export the tasks again.")
    chosen = {f"--dates {dates}", f"--decimal {decimal}", f"--unit {unit}"}
    columns = parse_columns(rows, used.took, table.local or bool(decimal), chosen)
    counted = {}  # by column with numbers for moments: their unit
    for name in [name for name in columns if name != used.took and are_numbers(rows[name])]:
        columns[name], counted[name] = _count_from_1970(name, columns[name], unit)
    return _workload(
        used, columns, counted, unit, took_has_unit=not (used.took and are_numbers(rows[used.took]))
    )


def _workload(
    used: Columns,
    columns: Mapping[str, Seconds],
    counted: Mapping[str, str],
    unit: str,
    *,
    took_has_unit: bool,
) -> RecordedWorkload:
    """Return the tasks in these columns, with a sentence that says what was understood."""
    arrived = columns[used.arrival]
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
        raise UsageError(
            f"No row has both an arrival ({used.arrival!r}) and a duration.",
            do="Name the columns with --arrival and --took.",
        )
    arrived_at = arrived[order]
    first, last = float(arrived_at[0]), float(arrived_at[-1])
    source = f"`{used.day}` and `{used.arrival}`" if used.day else f"`{used.arrival}`"
    if not used.day and find([used.arrival], *START):
        source += " (when the work began)"
    sentences = [f"{plural(len(order), 'task')} in {_span_in_words(last - first)}"]
    sentences.append(f"arrival from {source}, duration from {text}")
    for left_out, what in (
        (np.isnan(seconds) & ~np.isnan(arrived), "unfinished"),
        (np.isnan(arrived) & ~np.isnan(seconds), "without an arrival"),
        (seconds < 0, "that ended before they began"),
    ):
        sentences += [f"{left_out.sum():,} {what} left out"] * bool(left_out.any())
    began = None
    if first >= EARLIEST:
        arrived_at = _spread(arrived_at)
        began = datetime.fromtimestamp(first, timezone.utc).replace(tzinfo=None)
        if last > first and not (arrived_at % DAY).any():
            sentences.append(f"`{used.arrival}` is always midnight, so the tasks of a day arrive at once")
        sentences.append(f"the first one on {began:%Y-%m-%d at %H:%M}")
    return RecordedWorkload(arrived_at - first, seconds[order], began, "; ".join(sentences))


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
    raise UsageError(
        f"The durations in {used.took!r} have no unit, and {reason}.",
        do=f"Name it with --unit ms, --unit s or another one of {', '.join(UNITS)}.",
    )


def _span_in_words(seconds: float) -> str:
    """Return a duration such as "7 days", in the largest unit of which there are at least two."""
    for size, name in ((DAY, "day"), (3600.0, "hour"), (60.0, "minute")):
        if seconds >= 2 * size:
            return plural(round(seconds / size), name)
    return plural(round(seconds), "second")
