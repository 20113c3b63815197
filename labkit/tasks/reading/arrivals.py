"""Decide when each task arrived. Where the file doesn't say, the start of the work stands in, and that is recorded."""

from dataclasses import dataclass, field

import numpy as np
import numpy.typing as npt

from labkit.base.words import listed, plural, some
from labkit.errors import UsageError
from labkit.tasks.reading.caveat import Caveat
from labkit.tasks.reading.column_names import UNNAMED, Role, role_of, unit_of
from labkit.tasks.reading.durations import Durations
from labkit.tasks.reading.reading_error import ReadingError
from labkit.tasks.reading.recorded import Seconds
from labkit.tasks.reading.times import Times, resolution
from labkit.tasks.reading.values import DAY, EARLIEST
from labkit.tasks.units import UNITS

CLOCK_SKEW = 1.0  # seconds by which the producer's clock may be ahead of the worker's
MIN_WAIT = 0.01  # seconds; a column that is never further ahead of the start only repeats it
ONE_BATCH = "The tasks are treated as one batch, so they all arrive at once, in the order of the file"


@dataclass
class Arrivals:
    """When the task in each row arrived and started (NaN if unknown), and the words for where that comes from.

    ``stand_ins`` is True for the rows whose arrival is really the time at which a worker got to them.
    """

    seconds: Seconds
    starts: Seconds
    stand_ins: npt.NDArray[np.bool_]
    source: str = ""
    column: str = ""  # the main one
    caveats: list[Caveat] = field(default_factory=list)


def as_batch(count: int) -> Arrivals:
    """Return the arrivals of ``count`` rows whose times the user chose to ignore."""
    return Arrivals(np.zeros(count), np.full(count, np.nan), np.zeros(count, bool), source=ONE_BATCH)


def find_arrivals(times: Times, durations: Durations) -> Arrivals:
    """Return when each task arrived; all at 0 if the table has no times. Raise ReadingError if that is unclear."""
    columns = times.columns
    starts = times.merged(columns.starts)
    starts = np.where(np.isnan(starts), times.merged(columns.ends) - durations.seconds, starts)
    arrivals = Arrivals(np.full(times.count, np.nan), starts, np.zeros(times.count, bool))
    if not columns.moments:
        arrivals.seconds[:] = 0.0
        arrivals.caveats += map(_ignored_ids_caveat, columns.ids)
        return arrivals
    if not times.filled(columns.moments):
        times.require(*columns.moments)
    candidates = times.filled(columns.arrivals) or times.filled(columns.due)
    too_late = [name for name in candidates if _is_too_late(times, name, starts, durations.seconds)]
    usable = [name for name in candidates if name not in too_late or name == columns.chosen.arrival]
    names = _without_rival_guesses(times, usable)
    if columns.arrivals and not candidates and columns.arrivals[0] not in columns.guessed:
        times.require(columns.arrivals[0])
    has_work = ~np.isnan(durations.seconds)
    for name in names:
        _fill(arrivals, times, name, times[name], _describe(times, name, starts), has_work)
    if columns.wait and not arrivals.column and times.filled([columns.wait]):
        times.require(columns.wait)
        waits = times[columns.wait] * (UNITS[unit_of(columns.wait)] if columns.wait in times.numeric else 1.0)
        for name in times.filled([*columns.starts, *columns.ends])[:1]:
            start = (
                _label(times, name) if name in columns.starts else f"{_label(times, name)} minus the duration"
            )
            _fill(arrivals, times, name, starts - waits, (f"{start} minus `{columns.wait}`", ""), has_work)
    for name in times.filled(columns.starts):
        _fill(arrivals, times, name, times[name], (_label(times, name), "when the work began"), has_work)
    for name in times.filled(columns.ends):
        description = (f"{_label(times, name)} minus the duration", "when the work began")
        _fill(arrivals, times, name, times[name] - durations.seconds, description, has_work)
    if not arrivals.column:
        raise ReadingError(
            f"No row has both an arrival time ({columns.moments[0]!r}) and a duration.",
            in_file="Export tasks that have finished.",
            options=["arrival=COLUMN", "took=COLUMN"],
        )
    if durations.unit != "s" and times.counted.get(arrivals.column) == "":
        raise UsageError(
            f"The numbers in {arrivals.column!r} have no unit, although the durations do.",
            do=f"Add the unit to the column's name, as in '{arrivals.column}_s' or '{arrivals.column}_ms'.",
        )
    _postpone_until_due(arrivals, times)
    _add_caveats(arrivals, times, has_work, too_late)
    _forget_guessed_starts(arrivals, times, durations)
    return arrivals


def _forget_guessed_starts(arrivals: Arrivals, times: Times, durations: Durations) -> None:
    """Leave a task's start unknown if its wait would rest on a guess, so that no such wait counts as recorded."""
    columns = times.columns
    is_arrival_guessed = arrivals.column in columns.guessed and arrivals.column != columns.chosen.arrival
    if is_arrival_guessed or times.clock_caveats(arrivals.column):
        arrivals.starts = np.full(times.count, np.nan)
        return
    starts = times.merged([name for name in columns.starts if name not in columns.guessed])
    if not any(caveat.assumption for caveat in durations.caveats):
        ends = times.merged([name for name in columns.ends if name not in columns.guessed])
        starts = np.where(np.isnan(starts), ends - durations.seconds, starts)
    arrivals.starts = starts


def _is_too_late(times: Times, name: str, starts: Seconds, seconds: Seconds) -> bool:
    """Return True if this column is later than the start of the work in most rows, so that it can't be the arrival."""
    if role_of(name) is Role.SENT and np.isnan(starts).all():
        starts = times.merged([other for other in times.columns.arrivals if role_of(other) is Role.RECEIVED])
    lead = starts - times[name]
    # Times that are all full minutes may be exact, so no more than a second is put down to rounding.
    margin = min(1.0, resolution(starts, times[name])) + np.fmin(CLOCK_SKEW, seconds / 2)
    return bool(2 * (lead < -margin).sum() > (~np.isnan(lead)).sum())


def _without_rival_guesses(times: Times, names: list[str]) -> list[str]:
    """Return the columns to use in turn. A guess only counts if it is the best. ReadingError if several are as good."""
    guessed = times.columns.guessed
    if not names:
        return []
    best = names[0]
    rivals = [name for name in names if name in guessed and role_of(name) is role_of(best)]
    if best in guessed and len(rivals) > 1 and role_of(best) is not Role.TIMESTAMP:
        raise ReadingError(
            f"{some([repr(name) for name in rivals])} could each be a task's arrival time.",
            in_file="Rename the correct column to 'enqueued_at'.",
            options=["arrival=COLUMN"],
        )
    return [best, *(name for name in names[1:] if name not in guessed)]


def _label(times: Times, name: str) -> str:
    day = times.columns.days.get(name)
    return f"`{day}` and `{name}`" if day else f"`{name}`"


def _describe(times: Times, name: str, starts: Seconds) -> tuple[str, str]:
    """Return the words for a candidate column, and what it really is if that isn't the arrival."""
    columns = times.columns
    label = _label(times, name)
    role = role_of(name)
    if role is Role.RECEIVED and columns.is_celery:
        return label, "when a worker received the task"
    lead = starts - times[name]
    has_starts = not np.isnan(lead).all()
    # What receives a task moments before it starts is the worker.
    is_ahead = has_starts and np.nanmax(lead) > (CLOCK_SKEW if role is Role.RECEIVED else MIN_WAIT)
    if name == columns.chosen.start or (role is Role.START and not is_ahead):
        return label, "when the work began"
    if (
        has_starts
        and not is_ahead
        and role not in (Role.ENQUEUED, Role.DUE)
        and name != columns.chosen.arrival
    ):
        return label, "which is always just before the work began"
    return label, ""


def _fill(
    arrivals: Arrivals,
    times: Times,
    name: str,
    seconds: Seconds,
    description: tuple[str, str],
    has_work: npt.NDArray[np.bool_],
) -> None:
    """Use these ``seconds`` from the column ``name`` for the rows that have no arrival yet."""
    label, stand_in = description
    rows = np.isnan(arrivals.seconds) & ~np.isnan(seconds)
    count = int((rows & has_work).sum())
    if count:
        times.require(name)
        times.require_date(name)
        if stand_in:
            label += f" ({stand_in})"
        if arrivals.column:
            arrivals.source += f". For {plural(count, 'task')}, it is {label}"
        else:
            arrivals.source = label
            arrivals.column = name
    arrivals.seconds[rows] = seconds[rows]
    arrivals.stand_ins[rows] = bool(stand_in)


def _postpone_until_due(arrivals: Arrivals, times: Times) -> None:
    """Let a scheduled task arrive when it is due, because it isn't waiting for a worker before that."""
    columns = times.columns
    due = {f"`{name}`": times[name] for name in times.filled(columns.due) if name not in times.problems}
    if columns.delay:
        due[f"delayed by `{columns.delay}`"] = arrivals.seconds + times[columns.delay] / 1000
    for label, seconds in due.items():
        # A time after the start is that of the next attempt.
        rows = (seconds > arrivals.seconds + MIN_WAIT) & ~(seconds > arrivals.starts + CLOCK_SKEW)
        if rows.any():
            arrivals.seconds[rows] = seconds[rows]
            arrivals.stand_ins[rows] = False
            arrivals.source += f". For {plural(int(rows.sum()), 'scheduled task')}, it is {label}"


def _add_caveats(
    arrivals: Arrivals, times: Times, has_work: npt.NDArray[np.bool_], too_late: list[str]
) -> None:
    columns = times.columns
    name = arrivals.column
    is_task = has_work & ~np.isnan(arrivals.seconds)
    stand_ins = int(arrivals.stand_ins[is_task].sum())
    if stand_ins:
        arrivals.caveats.append(_stand_in_caveat(times, stand_ins, int(is_task.sum()), too_late))
    if name == columns.chosen.arrival:
        if name in too_late:
            what = f"`{name}` is later than the start of the work, so it is unlikely to be the arrival time."
            in_file = "Check that it is the right column, and that all columns are in the same time zone."
            arrivals.caveats.append(
                Caveat(what, in_file, (), f"`{name}` is the arrival time", is_about_arrivals=True)
            )
        return
    seconds = arrivals.seconds[is_task]
    if len(seconds) > 1 and seconds.min() >= EARLIEST and not (seconds % DAY).any() and not stand_ins:
        what = f"`{name}` has only dates, without the time of day."
        assumption = "each day's tasks arrive at once"
        in_file = "Include the time of day in the export."
        arrivals.caveats.append(
            Caveat(what, in_file, ("arrival=COLUMN",), assumption, is_about_arrivals=True)
        )
    if name in columns.guessed and (name not in columns.arrivals or stand_ins < is_task.sum()):
        arrivals.caveats.append(_guess_caveat(times, name, has_starts=not np.isnan(arrivals.starts).all()))


def _guess_caveat(times: Times, name: str, has_starts: bool) -> Caveat:
    columns = times.columns
    if name not in (*columns.arrivals, *columns.due):
        event = "start" if name in columns.starts else "end"
        what = f"`{name}` is assumed to be the {event} of the work."
        header = "started_at" if event == "start" else "finished_at"
        options: tuple[str, ...] = (f"{event}={name}",)
        assumption = f"`{name}` is the {event} time"
    else:
        what = f"`{name}` is assumed to be the time when a task entered the queue."
        header = "enqueued_at"
        options = (f"arrival={name}",)
        assumption = f"`{name}` is the arrival time"
        if not has_starts:
            what += " It could also be when the work started or ended."
            options += (f"start={name}", f"end={name}")
    in_file = f"To be sure, rename the correct column to {header!r}."
    return Caveat(what, in_file, options, assumption, is_about_arrivals=True)


def _ignored_ids_caveat(name: str) -> Caveat:
    in_file = "If it holds arrival times, name it 'arrived'."
    if UNNAMED.fullmatch(name):
        in_file = "If it holds arrival times, add a header such as 'arrived,duration'."
    return Caveat(
        f"`{name}` was ignored because it looks like row numbers or IDs.", in_file, (f"arrival={name}",)
    )


def _stand_in_caveat(times: Times, count: int, total: int, too_late: list[str]) -> Caveat:
    columns = times.columns
    tasks = "the tasks" if count == total else f"{count:,} of the {total:,} tasks"
    what = f"The file doesn't say when {tasks} entered the queue, so any time spent waiting there is unknown."
    misnamed = [f"`{name}`" for name in too_late if role_of(name) not in (None, Role.TIMESTAMP)]
    if misnamed:
        what += (
            f" {listed(misnamed)} {'is' if len(misnamed) == 1 else 'are'} later than the start of the work."
        )
    if columns.is_celery:
        in_file = (
            "Turn on Celery's task_send_sent_event, and export the tasks from Flower with their `sent` times."
        )
        return Caveat(what, in_file, is_about_arrivals=True, suggests_batch=2 * count > total)
    return Caveat(
        what,
        "Add the arrival times in a column named 'enqueued_at'.",
        ("arrival=COLUMN",),
        is_about_arrivals=True,
        suggests_batch=2 * count > total,
    )
