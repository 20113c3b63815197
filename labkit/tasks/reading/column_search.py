"""Find the candidate columns of a table, from nothing but its header and its first rows."""

from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import replace

import pandas as pd

from labkit.base.words import some
from labkit.errors import UsageError
from labkit.tasks.reading import column_contents as contents
from labkit.tasks.reading.attributes import is_attribute
from labkit.tasks.reading.column_names import (
    LENGTHS,
    UNNAMED,
    Meaning,
    Role,
    bare_name,
    meaning_of,
    role_of,
    unit_of,
)
from labkit.tasks.reading.columns import ARRIVALS, Chosen, Columns
from labkit.tasks.reading.named_columns import add_named

BULLMQ_DELAY = "opts.delay"  # milliseconds after its "timestamp" at which a job is due


def find_columns(
    sample: pd.DataFrame, chosen: Chosen, reserved: Collection[str] = (), *, is_batch: bool = False
) -> Columns:
    """Return the candidates among the columns of a table. ``reserved`` columns hold something other than times.

    A table that ``is_batch`` needs no arrivals. Raise UsageError if a ``chosen`` column doesn't exist.
    """
    columns = Columns([str(name) for name in sample], chosen)
    free = _free_columns(columns.header, chosen, reserved)
    usable = list(dict.fromkeys([*free, *chosen.names]))
    meanings = _meanings(sample, free)
    unknown = [name for name in free if name not in meanings]
    add_named(columns, _without_common_prefix(meanings))
    _guess_from_values(columns, sample[usable], unknown)
    if not is_batch:
        _find_missing_arrivals(columns, sample[usable], unknown)
    _pair_clocks_with_days(columns, sample, usable)
    if BULLMQ_DELAY in free and not chosen.arrival:
        columns.delay = BULLMQ_DELAY
    columns.step = _step_column(sample, free)
    return columns


def _free_columns(header: list[str], chosen: Chosen, reserved: Collection[str]) -> list[str]:
    """Return the columns whose purpose is still open. Raise UsageError if a ``chosen`` column doesn't exist."""
    for name in chosen.names:
        if name not in header:
            raise UsageError(f"There is no column named {name!r}.", do=f"Use one of {some(header, 12)}.")
    free = [name for name in header if name not in reserved and name not in chosen.names]
    if role_of(chosen.arrival) in (Role.START, Role.END):
        free.append(chosen.arrival)  # it keeps that meaning too, which ``arrivals`` then reports
    return free


def _step_column(sample: pd.DataFrame, names: list[str]) -> str:
    """Return the column in which Slurm mixes jobs ("17") with their steps ("17.batch"), or "" if there is none."""
    for name in names:
        if bare_name(name) in ("jobid", "jobidraw"):
            step_share = sample[name].astype("str").str.contains(".", regex=False).mean()
            if 0 < step_share < 1:
                return name
    return ""


# --- what the names mean ----------------------------------------------------------------------


def _meanings(sample: pd.DataFrame, names: list[str]) -> dict[str, Meaning]:
    """Return the meaning of each column whose name is known and fits its values."""
    meanings = {name: meaning for name in names if (meaning := _plausible_meaning(name, sample[name]))}
    if not any(meaning.role in ARRIVALS for meaning in meanings.values()):
        return meanings
    # Beside an arrival, small numbers under "time" are a length of time.
    return {
        name: meaning
        for name, meaning in meanings.items()
        if not contents.is_length_called_time(name, sample[name])
    }


def _plausible_meaning(name: str, cells: pd.Series) -> Meaning | None:
    """Return what the name says, unless the values contradict it. An empty column may have values further down."""
    meaning = meaning_of(name)
    if meaning is None or contents.is_empty(cells):
        return meaning
    if (
        meaning.role is Role.WAIT
        and "queue" in name.lower()
        and not unit_of(name)
        and contents.has_dates(cells)
    ):
        return replace(meaning, role=Role.ENQUEUED)  # "queueTime", beside "startTime"
    if meaning.role in (*LENGTHS, Role.WAIT) and contents.holds(cells) in ("day", "moment"):
        return None
    if meaning.prefix and not contents.has_times(cells):
        return None
    return meaning


def _without_common_prefix(meanings: Mapping[str, Meaning]) -> dict[str, Meaning]:
    """Drop a prefix that only names the kind of task, as in "export_started_at" and "export_finished_at"."""
    roles: defaultdict[str, set[Role]] = defaultdict(set)
    for meaning in meanings.values():
        roles[meaning.prefix].add(meaning.role)
    plain = roles.pop("", set())
    work = {Role.START, Role.END, *LENGTHS}
    common = [
        prefix for prefix in roles if roles[prefix] & work and len(roles[prefix] & {*work, *ARRIVALS}) > 1
    ]
    is_complete = plain & {*ARRIVALS} and plain & {Role.RUNTIME, Role.DURATION}
    if len(common) != 1 or is_complete or plain & {Role.START, Role.END}:
        return dict(meanings)
    return {
        name: replace(meaning, prefix="") if meaning.prefix == common[0] else meaning
        for name, meaning in meanings.items()
    }


# --- columns with unknown names ---------------------------------------------------------------


def _guess_from_values(columns: Columns, sample: pd.DataFrame, unknown: list[str]) -> None:
    """Guess a missing arrival or duration from the values of the ``unknown`` columns."""
    moment = next(iter(columns.moments), "")
    took = next(iter(columns.durations), "")
    if moment and (took or (columns.starts and columns.ends)):
        return
    guessed_moment, guessed_took, columns.ids = contents.guess_columns(sample, unknown, moment, took)
    if guessed_moment != moment and moment not in columns.chosen.names:
        columns.arrivals = [guessed_moment] if guessed_moment else []
        columns.guessed.update(columns.arrivals)
    if guessed_took != took and guessed_took not in columns.chosen.names:
        columns.durations = [guessed_took]
        # A bare list of numbers can only be meant as durations.
        if columns.moments or not UNNAMED.fullmatch(guessed_took):
            columns.guessed.add(guessed_took)


def _find_missing_arrivals(columns: Columns, sample: pd.DataFrame, unknown: list[str]) -> None:
    """Offer the remaining timestamps as arrivals if there is no other candidate."""
    if not columns.moments:
        _refuse_unread_dates(columns, sample)
    elif not columns.arrivals:
        others = [name for name in unknown if name not in columns.names and not is_attribute(name)]
        columns.arrivals = [name for name in others if contents.holds(sample[name]) == "moment"]
        columns.guessed.update(columns.arrivals)


def _refuse_unread_dates(columns: Columns, sample: pd.DataFrame) -> None:
    """Raise ReadingError if dates would be ignored, because that would turn a day's traffic into one burst."""
    unread = [name for name in map(str, sample) if name not in (*columns.durations, *columns.ids)]
    if columns.durations and any(contents.may_hold_arrivals(name, sample[name]) for name in unread):
        raise columns.missing("when a task arrived", "arrival", "arrived")


# --- dates and times of day in separate columns -----------------------------------------------


def _pair_clocks_with_days(columns: Columns, sample: pd.DataFrame, names: list[str]) -> None:
    """Find the date for each column that has only the time of day, and drop dates that are of no other use."""
    content = {name: contents.holds(sample[name]) for name in columns.moments}
    if content.get(columns.chosen.arrival) == "day" and (clock := _first_clock(sample, names)):
        columns.chosen = replace(columns.chosen, arrival=clock)
        columns.arrivals = [clock]
        content[clock] = "clock"
    clocks = [name for name in content if content[name] == "clock"]
    if clocks:
        columns.days = _days_of(clocks, sample, names)
    if columns.days or "moment" in content.values():
        _drop_days(columns, content)


def _first_clock(sample: pd.DataFrame, names: list[str]) -> str:
    """Return the first column that could hold the arrival's time of day, or "" if there is none."""
    for name in names:
        if (
            role_of(name) in (*ARRIVALS, Role.START, Role.TIMESTAMP)
            and contents.holds(sample[name]) == "clock"
        ):
            return name
    return ""


def _days_of(clocks: list[str], sample: pd.DataFrame, names: list[str]) -> dict[str, str]:
    """Return the date column for each of the ``clocks``, such as "end_date" for "end_time"."""
    days = [name for name in names if contents.holds(sample[name]) == "day"]
    if not days:
        return {}
    return {clock: next((day for day in days if role_of(day) is role_of(clock)), days[0]) for clock in clocks}


def _drop_days(columns: Columns, content: Mapping[str, str]) -> None:
    """Remove the candidates that hold only a date, unless the user chose them."""
    for candidates in (columns.arrivals, columns.due, columns.starts, columns.ends):
        candidates[:] = [
            name for name in candidates if content[name] != "day" or name in columns.chosen.names
        ]
