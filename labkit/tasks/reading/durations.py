"""Decide how long the work on each task took: from a column of durations, or from its start to its end."""

from dataclasses import dataclass, field

import numpy as np

from labkit.base.words import listed, plural, some
from labkit.tasks.reading.caveat import Caveat
from labkit.tasks.reading.column_names import Role, role_of, unit_of
from labkit.tasks.reading.columns import Columns
from labkit.tasks.reading.reading_error import ReadingError
from labkit.tasks.reading.recorded import Seconds
from labkit.tasks.reading.times import Times, resolution
from labkit.tasks.units import UNITS

UNIT_NAMES = {
    "h": "hours",
    "min": "minutes",
    "s": "seconds",
    "ms": "milliseconds",
    "us": "microseconds",
    "ns": "nanoseconds",
}
MANY_WORKERS = 100  # busy on average, with tasks of LONG seconds: then the unit may be another one
LONG = 100.0
SIMILAR = (
    1.5  # the factor by which two measurements of the same work may differ in total, for the unit to be clear
)
TOLERANCE = 0.05  # the share by which they may differ for one task
OVERHEAD = 0.05  # seconds that a library may add to one of them
MOST = 0.9  # of the rows
MIN_WORK = 0.001  # seconds; two timestamps that are closer were written in one go


@dataclass
class Durations:
    """The seconds of work for each row (NaN if unknown), and the words for where they come from."""

    seconds: Seconds
    source: str
    caveats: list[Caveat] = field(default_factory=list)
    unit: str = "s"  # of the numbers in the file


def find_durations(times: Times) -> Durations:
    """Return how long each task took. Raise ReadingError if no column measures the work."""
    columns = times.columns
    chosen = columns.chosen
    spans = _spans(times)
    has_spans = not np.isnan(spans).all()
    candidates = times.filled(columns.durations)
    if has_spans and (chosen.start or chosen.end) and not chosen.took:
        candidates = []
    if not candidates:
        if not has_spans:
            raise _no_duration(times)
        return _from_start_to_end(times, spans)
    took = candidates[0]
    if not has_spans or _is_instant(spans):
        return _from_column_alone(times, candidates)
    if not chosen.took and (took in times.problems or took in columns.guessed or not np.nanmax(times[took])):
        return _from_start_to_end(times, spans)
    return _from_both(times, took, spans)


def _spans(times: Times) -> Seconds:
    return times.merged(times.columns.ends) - times.merged(times.columns.starts)


def _is_instant(spans: Seconds) -> bool:
    return bool(np.nanquantile(np.abs(spans), 0.95) < MIN_WORK)


def _from_both(times: Times, took: str, spans: Seconds) -> Durations:
    """Choose between a column of durations and the time from start to end, and fill its gaps if the two agree."""
    columns = times.columns
    between = _between(times)
    unit = _stated_unit(times, took) or _matching_unit(times[took], spans)
    rounding = resolution(times.merged(columns.starts), times.merged(columns.ends))
    if np.isnan(times[took] + spans).all() or (unit and _agree(times[took], unit, spans, rounding)):
        durations = _from_column(times, took, unit)
        gaps = np.isnan(durations.seconds) & ~np.isnan(spans)
        if gaps.any():
            durations.seconds = np.where(gaps, spans, durations.seconds)
            durations.source += f". For {plural(int(gaps.sum()), 'task')}, it is the time from {between}"
        return durations
    if columns.chosen.took:
        return _from_column(times, took, unit)
    start, end = _start_and_end(times)
    disagreement = f"`{took}` doesn't match the time from {between}."
    if role_of(took) is Role.RUNTIME:
        durations = _from_column(times, took, unit)
        caveat = Caveat(
            f"{disagreement} `{took}` was used.",
            in_file="To be sure, remove the column that doesn't measure the work.",
            options=(f"took={took}", f"start={start} end={end}"),
            assumption=f"`{took}` is the processing time",
        )
    else:
        durations = _from_start_to_end(times, spans)
        if any(
            _measures_from_arrival(times, took, times.merged(names))
            for names in (columns.starts, columns.ends)
        ):
            return durations
        caveat = Caveat(
            f"{disagreement} `{took}` was ignored.",
            in_file="To be sure, remove the column that doesn't measure the work.",
            options=(f"start={start} end={end}", f"took={took}"),
            assumption=f"the work lasts from {between}",
        )
    durations.caveats.append(caveat)
    return durations


def _from_start_to_end(times: Times, spans: Seconds) -> Durations:
    columns = times.columns
    start, end = _start_and_end(times)
    between = _between(times)
    for names, option in ((columns.starts, "start"), (columns.ends, "end")):
        _require_single(times, times.filled(names), f"the {option} of the work", option)
    times.require(start, end)
    typical = float(np.nanmedian(np.abs(spans)))
    if _is_instant(spans):
        gap = f"only {typical * 1e6:.0f} µs apart" if typical >= 1e-6 else "the same"
        raise ReadingError(
            f"{start!r} and {end!r} are {gap} in a typical row, so they don't measure the work.",
            in_file="Export each task's processing time in a column named 'runtime'.",
            options=["took=COLUMN", "start=COLUMN end=COLUMN"],
        )
    if np.nanmedian(spans) < 0:
        raise ReadingError(
            f"{end!r} is earlier than {start!r} in most rows, so they don't measure the work.",
            in_file="Check which column is which, and that both are in the same time zone.",
            options=["took=COLUMN", "start=COLUMN end=COLUMN"],
        )
    durations = Durations(spans, f"the time from {between}")
    if columns.guessed & {start, end}:
        durations.caveats.append(
            Caveat(
                f"The work is assumed to last from {between}.",
                in_file="To be sure, rename the correct columns to 'started_at' and 'finished_at'.",
                options=(f"start={start} end={end}", "took=COLUMN"),
                assumption=f"the work lasts from {between}",
            )
        )
    if typical < MIN_WORK:
        durations.caveats.append(
            Caveat(
                f"For most tasks, no time passes from {between}, so these timestamps"
                " may be too coarse to measure the work.",
                in_file="Export more precise times.",
                options=("took=COLUMN",),
                assumption="most tasks take no time",
            )
        )
    return durations


def _from_column_alone(times: Times, candidates: list[str]) -> Durations:
    """Return the durations in the best column, if there is no start and end to check them against."""
    columns = times.columns
    took = candidates[0]
    if columns.chosen.took:
        return _from_column(times, took)
    _require_single(times, candidates, "the processing time", "took")
    ends = times.merged(columns.ends)
    is_total = _measures_from_arrival(times, took, ends)
    is_wait = _measures_from_arrival(times, took, times.merged(columns.starts))
    if took in columns.guessed:
        if is_wait:
            raise _not_the_work(
                f"{took!r} is the time from a task's arrival to its start, so it measures the waiting time."
            )
        if role_of(took) is Role.LATENCY and times.filled(columns.arrivals) and times.filled(columns.ends):
            raise _not_the_work(
                f"{took!r} may include the wait in the queue, and no column says when the work started."
            )
    durations = _from_column(times, took)
    for name in candidates[1:]:
        gaps = np.isnan(durations.seconds) & ~np.isnan(times[name])
        if gaps.any() and name not in columns.guessed:
            other = _from_column(times, name)
            durations.seconds = np.where(gaps, other.seconds, durations.seconds)
            durations.source += f". For {plural(int(gaps.sum()), 'task')}, it is {other.source}"
            durations.caveats += other.caveats
    if is_wait:
        doubt = f"`{took}` matches the time from a task's arrival to its start, so it may be the wait in the queue."
    elif is_total:
        doubt = f"`{took}` is the whole time from a task's arrival to its end, so it includes any wait in the queue."
    elif role_of(took) is Role.LATENCY:
        doubt = f"`{took}` was read as the processing time, but it may be partly or entirely the wait in the queue."
    elif took in columns.guessed:
        doubt = f"`{took}` is assumed to be the processing time."
    else:
        return durations
    durations.caveats.append(
        Caveat(
            doubt,
            in_file="To be sure, rename the column with the processing time to 'runtime'.",
            options=(f"took={took}",),
            assumption=f"`{took}` is the processing time",
        )
    )
    return durations


def _from_column(times: Times, took: str, unit: str = "") -> Durations:
    times.require(took)
    if took not in times.numeric:
        return Durations(times[took], f"`{took}`")
    known_unit = unit or _stated_unit(times, took)
    unit = known_unit or _default_unit(times, took)
    durations = Durations(times[took] * UNITS[unit], f"`{took}`, in {UNIT_NAMES[unit]}", unit=unit)
    typical = float(np.nanmedian(times[took]))
    if not known_unit and typical >= LONG and times.columns.moments and not times.columns.is_celery:
        durations.caveats.append(
            Caveat(
                f"`{took}` has no unit, and its typical value of {typical:,.0f} could also be milliseconds.",
                in_file=f"To be sure, rename the column to '{took}_s' or '{took}_ms'.",
                options=("unit=s", "unit=ms"),
                assumption=f"`{took}` is in seconds",
            )
        )
    return durations


def _start_and_end(times: Times) -> tuple[str, str]:
    return times.filled(times.columns.starts)[0], times.filled(times.columns.ends)[0]


def _between(times: Times) -> str:
    """Return "`started` to `succeeded` or `failed`": the columns that give the start or the end of some task."""
    parts = []
    for names in (times.columns.starts, times.columns.ends):
        used = [
            f"`{name}`"
            for place, name in enumerate(names)
            if (np.isnan(times.merged(names[:place])) & ~np.isnan(times[name])).any()
        ]
        parts.append(listed(used, "or"))
    return " to ".join(parts)


# --- comparing two measurements ---------------------------------------------------------------


def _agree(numbers: Seconds, unit: str, spans: Seconds, rounding: float) -> bool:
    """Return True if the numbers, in this unit, are the ``spans`` between timestamps that have this ``rounding``."""
    both = ~np.isnan(numbers + spans)
    if not both.any():
        return False
    margin = rounding + OVERHEAD + TOLERANCE * np.abs(spans[both])
    if resolution(numbers):
        margin += UNITS[unit]
    return bool((np.abs(numbers[both] * UNITS[unit] - spans[both]) <= margin).mean() >= MOST)


def _measures_from_arrival(times: Times, took: str, until: Seconds) -> bool:
    """Return True if a column of durations is the time from the arrival ``until`` a later point."""
    if role_of(took) is Role.RUNTIME:
        return False
    for arrival in times.filled(times.columns.arrivals):
        spans = until - times[arrival]
        unit = _matching_unit(times[took], spans)
        if unit and _agree(times[took], unit, spans, min(1.0, resolution(until, times[arrival]))):
            return True
    return False


# --- units ------------------------------------------------------------------------------------


def _stated_unit(times: Times, took: str) -> str:
    if took not in times.numeric:
        return "s"
    return times.unit if times.unit in UNITS else unit_of(took)


def _matching_unit(numbers: Seconds, spans: Seconds) -> str:
    """Return the unit in which the numbers add up to about as much as the spans; "" if there is none."""
    both = ~np.isnan(numbers + spans)
    total = numbers[both].sum()
    for unit, size in UNITS.items():
        if total > 0 and 1 / SIMILAR < spans[both].sum() / (total * size) < SIMILAR:
            return unit
    return ""


def _default_unit(times: Times, took: str) -> str:
    """Return "s" for durations without a unit. Raise ReadingError if another unit is as likely."""
    columns = times.columns
    numbers = times[took]
    moment = next(iter(times.filled(columns.moments)), "")
    if not moment:
        return "s"
    busy = np.nansum(numbers) / (np.nanmax(times[moment]) - np.nanmin(times[moment]) or np.inf)
    lifetimes = times.merged(columns.ends) - times.merged(columns.arrivals)
    lifetimes[lifetimes < MIN_WORK] = np.nan
    too_long = numbers > SIMILAR * lifetimes + resolution(lifetimes)
    unit = times.counted.get(moment, "")
    if unit in UNITS and unit != "s":
        reason = f"{moment!r} is in {UNIT_NAMES[unit]}"
    elif busy > MANY_WORKERS and np.nanmax(numbers) >= LONG:
        reason = f"if they were seconds, they would keep {busy:,.0f} workers busy"
    elif 2 * too_long.sum() > (~np.isnan(lifetimes + numbers)).sum():
        reason = "if they were seconds, most would exceed the time from the task's arrival to its end"
    else:
        return "s"
    raise ReadingError(
        f"The durations in {took!r} have no unit, and {reason}.",
        in_file=f"Add the unit ({listed(list(UNITS), 'or')}) to the column's name, as in '{took}_ms'.",
        options=["unit=ms", "unit=s"],
    )


# --- refusals ---------------------------------------------------------------------------------


def _require_single(times: Times, candidates: list[str], what: str, option: str) -> None:
    """Raise ReadingError if the best of several candidates is only a guess."""
    guesses = [name for name in candidates if name in times.columns.guessed]
    if len(guesses) > 1 and guesses[0] == candidates[0]:
        raise ReadingError(
            f"{some([repr(name) for name in guesses])} could each be {what}.",
            in_file="Remove the other columns.",
            options=[f"{option}=COLUMN"],
        )


def _not_the_work(what: str, *options: str) -> ReadingError:
    return ReadingError(
        what,
        in_file="Export each task's processing time in a column named 'runtime'.",
        options=["took=COLUMN", *options],
    )


def _no_duration(times: Times) -> ReadingError:
    """Return the error that explains why none of the columns says how long the work took."""
    columns = times.columns
    if columns.durations or (columns.starts and columns.ends):
        names = columns.durations[:1] or [columns.starts[0], columns.ends[0]]
        times.require(*names)
        return ReadingError(
            f"No row has a value in {listed([repr(name) for name in names])}.",
            in_file="Export tasks that have finished.",
            options=["took=COLUMN"],
        )
    arrivals = times.filled(columns.arrivals)
    ends = [name for name in times.filled(columns.ends) if name not in arrivals]
    if arrivals and ends:
        pair = f"{arrivals[0]!r} and {ends[0]!r}"
        spans = times[ends[0]] - times[arrivals[0]]
        if not np.isnan(spans).all() and _is_instant(spans):
            return _not_the_work(f"No column says how long a task took: {pair} are less than 1 ms apart.")
        return _not_the_work(
            f"No column says how long a task took: the time between {pair} includes its wait in the queue.",
            "start=COLUMN",
        )
    return no_duration_column(columns)


def no_duration_column(columns: Columns) -> ReadingError:
    """Return the error for a table that has no candidate for the durations."""
    for name in columns.header:
        if role_of(name) is Role.WAIT:
            return _not_the_work(f"No column says how long a task took: {name!r} is how long it waited.")
    return columns.missing("how long a task took", "took", "duration")
