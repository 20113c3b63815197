"""Read a workload from a file: each row is a task, with how long it took and, usually, when it arrived."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd

from labkit.base import checks
from labkit.base.words import duration, plural
from labkit.errors import UsageError
from labkit.tasks.reading import logs, saved_run, standard_workload
from labkit.tasks.reading.arrivals import ONE_BATCH, Arrivals, as_batch, find_arrivals
from labkit.tasks.reading.attributes import Attributes, find_attribute_columns, read_attributes
from labkit.tasks.reading.column_search import find_columns
from labkit.tasks.reading.columns import Chosen, Columns
from labkit.tasks.reading.durations import Durations, find_durations, no_duration_column
from labkit.tasks.reading.reading_error import ReadingError
from labkit.tasks.reading.recorded import RecordedWorkload, Seconds
from labkit.tasks.reading.table import open_table
from labkit.tasks.reading.times import Times
from labkit.tasks.reading.values import CLOCKS, DAY, EARLIEST, MAX_FOOTER_ROWS
from labkit.tasks.task import MAX_COUNT
from labkit.tasks.units import UNITS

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
    With ``arrival="none"``, they do so whatever times the source has.
    The result's ``understood`` says which column was used for what, and its ``caveats`` say what was a guess.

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
            raise checks.refused(attribute, name, 'Use the name of a column, or "none".')
    is_batch = arrival == "none"
    chosen = Chosen("" if is_batch else arrival, took, start, end)
    if isinstance(source, str | Path):
        source = Path(source).expanduser()
        if saved_run.is_saved_run(source):
            return _read_saved_run(source, named, is_batch)
        if standard_workload.is_standard_workload(source, chosen, unit):
            return _read_standard_workload(source, named, is_batch)
    table = open_table(source, sheet, decimal)
    names = [str(name) for name in table.sample]
    used = find_columns(table.sample, chosen, named.values(), is_batch=is_batch)
    if not used.names:
        raise no_duration_column(used)
    attribute_columns = find_attribute_columns(names, named, used.names)
    has_arrivals = bool(used.moments) and not is_batch
    # Without arrivals, only the first column tells a row of totals from a task.
    other_columns = [*attribute_columns.values(), *([] if has_arrivals else names[:1]), used.step, *used.ids]
    loaded = table.load(list(dict.fromkeys(filter(None, [*used.names, *other_columns]))))
    rows = loaded[used.names]
    if len(rows) > MAX_COUNT:
        raise UsageError(
            f"The table has more than {MAX_COUNT:,} rows.",
            do="Export a shorter period, such as a month. Your busiest weeks determine how many workers you need.",
        )
    is_task = _find_tasks(loaded, used, names[0], has_arrivals)
    rows = rows.loc[is_task, used.names]
    if rows.empty:
        raise UsageError("There are no rows below the header.", do="Export the tasks again.")
    times = Times(
        rows, used, table.local or bool(decimal), {"dates": dates, "decimal": decimal, "unit": unit}
    )
    durations = find_durations(times)
    arrivals = as_batch(times.count) if is_batch else find_arrivals(times, durations)
    arrivals.caveats[:0] = times.clock_caveats(arrivals.column)
    workload, order = _workload(arrivals, durations)
    attributes = read_attributes(loaded.iloc[np.flatnonzero(is_task)[order]], attribute_columns, named)
    return _with_attributes(workload, attributes, table.assumed, logs.skipped_note(table.log_lines))


def _read_saved_run(path: Path, named: Mapping[str, str], is_batch: bool) -> RecordedWorkload:
    workload, fields = saved_run.workload(path)
    if is_batch:
        understood = f"{workload.understood}. {ONE_BATCH}"
        workload = RecordedWorkload(np.zeros(len(workload)), workload.seconds, understood=understood)
    names = list(saved_run.ATTRIBUTE_FIELDS)
    rows = pd.DataFrame(fields, columns=names, dtype=object)
    columns = find_attribute_columns(names, named, taken=())
    filled = {attribute: name for attribute, name in columns.items() if any(rows[name].dropna())}
    return _with_attributes(workload, read_attributes(rows, filled, chosen=filled))


def _read_standard_workload(path: Path, named: Mapping[str, str], is_batch: bool) -> RecordedWorkload:
    log = standard_workload.read_log(path)
    arrivals, durations = log.times()
    workload, order = _workload(as_batch(len(log.jobs)) if is_batch else arrivals, durations)
    columns = find_attribute_columns(standard_workload.COLUMNS, named, taken=())
    if not named["key"] and log.jobs[standard_workload.USER].notna().any():
        columns["key"] = standard_workload.USER
    rows = log.jobs[list(set(columns.values()))].iloc[order]
    return _with_attributes(workload, read_attributes(rows, columns, named), ". ".join(log.clauses))


def _with_attributes(workload: RecordedWorkload, attributes: Attributes, *notes: str) -> RecordedWorkload:
    clauses = [workload.understood, *notes, *attributes.understood]
    return replace(
        workload,
        understood=". ".join(filter(None, clauses)),
        caveats=(*workload.caveats, *attributes.caveats),
        keys=attributes.keys,
        classes=attributes.classes,
        priorities=attributes.priorities,
    )


def _find_tasks(
    rows: pd.DataFrame, used: Columns, first_column: str, has_arrivals: bool
) -> npt.NDArray[np.bool_]:
    """Return for each row whether it is a task, as opposed to an empty row, a step of a job, or a total."""
    cells = rows[used.names] if used.moments else rows
    is_task = (cells.notna() & (cells != "")).any(axis=1).to_numpy(bool, copy=True)
    if used.step:
        is_task &= ~rows[used.step].astype("str").str.contains(".", regex=False).to_numpy(bool)
    if not has_arrivals:
        for place in np.flatnonzero(is_task)[-MAX_FOOTER_ROWS:]:
            if re.fullmatch(SUMMARY_ROW, str(rows[first_column].iloc[place])):
                is_task[place] = False
        # In any language, a row of totals is one without a number of its own.
        for name in used.ids[:1]:
            numbered = np.flatnonzero(rows[name].astype("str").str.contains(r"\d", na=False))
            if len(numbered) and is_task[numbered[-1] + 1 :].sum() <= MAX_FOOTER_ROWS:
                is_task[numbered[-1] + 1 :] = False
    return is_task


def _workload(arrivals: Arrivals, durations: Durations) -> tuple[RecordedWorkload, npt.NDArray[np.intp]]:
    """Return the tasks, with sentences that say what was read, and the row of each task."""
    arrived = arrivals.seconds
    seconds = durations.seconds
    order = np.argsort(arrived, kind="stable")
    order = order[~np.isnan(arrived[order]) & (seconds[order] >= 0)]
    if not len(order):
        raise ReadingError(
            f"Every row's duration is missing or negative. The duration is {durations.source}.",
            in_file="Export tasks that have finished.",
            options=["took=COLUMN"],
        )
    arrived_at = arrived[order]
    first = float(arrived_at[0])
    last = float(arrived_at[-1])
    waits = np.maximum(arrivals.starts[order] - arrived_at, 0.0)
    began = None
    if first >= EARLIEST:
        arrived_at = _spread(arrived_at)
        began = datetime.fromtimestamp(first, UTC).replace(tzinfo=None)
    if arrivals.column:
        sentences = [_summary(len(order), last - first, began), f"The arrival time is {arrivals.source}"]
    else:
        sentences = [
            f"Read {plural(len(order), 'task')}",
            arrivals.source or "There are no arrival times, so all tasks arrive at once",
        ]
    sentences.append(f"The duration is {durations.source}")
    sentences += _skipped(arrivals, durations)
    if began and last > first and not (arrived_at % DAY).any():
        sentences.append(f"`{arrivals.column}` is always midnight, so each day's tasks arrive at once")
    workload = RecordedWorkload(
        arrived_at - first,
        seconds[order],
        began,
        ". ".join(sentences),
        caveats=(*arrivals.caveats, *durations.caveats),
        stand_in_share=float(arrivals.stand_ins[order].mean()),
        waits=None if np.isnan(waits).all() else waits,
    )
    return workload, order


def _summary(count: int, span: float, began: datetime | None) -> str:
    """Return a sentence, without its period, about ``count`` tasks that arrived within ``span`` seconds."""
    tasks = f"Read {plural(count, 'task')}"
    date = f"on {began:%Y-%m-%d at %H:%M}" if began else ""
    if span:
        text = f"{tasks} spanning {duration(span)}"
        return f"{text}, starting {date}" if date else text
    if count > 1:
        return f"{tasks} that all arrived {date or 'at once'}"
    return f"{tasks} that arrived {date}" if date else tasks


def _skipped(arrivals: Arrivals, durations: Durations) -> list[str]:
    """Return a sentence, without its period, for each reason why rows were skipped."""
    has_arrival = ~np.isnan(arrivals.seconds)
    has_duration = ~np.isnan(durations.seconds)
    reasons = {
        "that didn't finish" if arrivals.column else "without a duration": has_arrival & ~has_duration,
        "without an arrival time": has_duration & ~has_arrival,
        "that ended before starting" if arrivals.column else "with a negative duration": durations.seconds
        < 0,
    }
    return [
        f"Skipped {plural(rows.sum(), 'task')} {reason}" for reason, rows in reasons.items() if rows.any()
    ]


def _spread(arrived: Seconds) -> Seconds:
    """Spread tasks over the second in which they arrived, if the times are whole seconds and most seconds have several.

    In a log of steady arrivals each second would look like a burst otherwise.
    """
    gaps = np.diff(arrived)
    if (arrived % 1).any() or not gaps.any() or np.median(gaps) > 0 or np.median(gaps[gaps > 0]) > 1:
        return arrived
    _, first, counts = np.unique(arrived, return_index=True, return_counts=True)
    fractions: Seconds = (np.arange(len(arrived)) - np.repeat(first, counts)) / np.repeat(counts, counts)
    return arrived + fractions
