"""List the columns that may say when a task arrived, started and ended, and how long it took.

Only the names and the first rows are known here. ``arrivals`` and ``durations`` choose among the candidates once all
values have been read.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

import pandas as pd

from labkit.errors import UsageError
from labkit.tasks.reading import column_contents as contents
from labkit.tasks.reading.attributes import is_attribute
from labkit.tasks.reading.column_names import LENGTHS, Meaning, Role, bare_name, meaning_of, role_of, unit_of
from labkit.tasks.reading.reading_error import ReadingError
from labkit.words import some

ARRIVALS = (Role.ENQUEUED, Role.SENT, Role.RECEIVED, Role.CREATED)
# Beside "received", these names give away Celery's events; the weaker signs yield to the user's choice of column.
CELERY_FIELDS = {"sent", "succeeded"}
WEAK_CELERY_FIELDS = {"uuid", "worker", "hostname", "routingkey", "started"}
QUEUE_WAIT = re.compile(r"(?i)queue|scheduling|^wait")
BULLMQ_DELAY = "opts.delay"  # milliseconds after its "timestamp" at which a job is due


@dataclass(frozen=True)
class Chosen:
    """The columns that the user named."""

    arrival: str = ""
    took: str = ""
    start: str = ""
    end: str = ""

    @property
    def names(self) -> list[str]:
        return [name for name in vars(self).values() if name]


@dataclass
class Columns:
    """The candidates for each purpose, the best first. The meaning of the ``guessed`` ones is uncertain."""

    header: list[str]
    chosen: Chosen
    arrivals: list[str] = field(default_factory=list)
    due: list[str] = field(default_factory=list)
    starts: list[str] = field(default_factory=list)
    ends: list[str] = field(default_factory=list)
    durations: list[str] = field(default_factory=list)
    guessed: set[str] = field(default_factory=set)
    days: dict[str, str] = field(
        default_factory=dict
    )  # for each column with times of day, the one with the date
    wait: str = ""  # the time from the arrival to the start, if no column has the arrival
    delay: str = ""  # milliseconds from the arrival until the task is due
    step: str = ""  # IDs such as "17.batch", which is a part of Slurm's job 17

    @property
    def moments(self) -> list[str]:
        """The candidates that hold points in time."""
        return list(dict.fromkeys([*self.arrivals, *self.due, *self.starts, *self.ends]))

    @property
    def names(self) -> list[str]:
        """All columns with times or durations."""
        names = [*self.moments, *self.durations, *self.days.values(), self.wait, self.delay]
        return list(dict.fromkeys(filter(None, names)))

    @property
    def is_celery(self) -> bool:
        """True for Celery's events, in which a task is "received" by the worker, after its wait in the queue."""
        names = set(map(bare_name, self.header))
        signs = CELERY_FIELDS if self.chosen.arrival else CELERY_FIELDS | WEAK_CELERY_FIELDS
        return "received" in names and bool(names & signs)

    def missing(self, what: str, option: str, header: str) -> ReadingError:
        """Return the error for a table in which no column says ``what``."""
        return ReadingError(
            f"No column name says {what}; the table has {some([repr(name) for name in self.header], 12)}.",
            in_file=f"Give that column the header {header!r}.",
            options=[f"{option}=COLUMN"],
        )


def find_columns(sample: pd.DataFrame, chosen: Chosen, reserved: Collection[str] = ()) -> Columns:
    """Return the candidates among the columns of a table. ``reserved`` columns hold something other than times.

    Raise UsageError if a ``chosen`` column doesn't exist.
    """
    columns = Columns([str(name) for name in sample], chosen)
    for name in chosen.names:
        if name not in columns.header:
            raise UsageError(f"There is no column {name!r}.", do=f"Use one of {some(columns.header, 12)}.")
    free = [name for name in columns.header if name not in reserved and name not in chosen.names]
    if role_of(chosen.arrival) in (Role.START, Role.END):
        free.append(chosen.arrival)  # it keeps that meaning too, which ``arrivals`` then reports
    meanings = {name: meaning for name in free if (meaning := _plausible_meaning(name, sample[name]))}
    if any(meaning.role in ARRIVALS for meaning in meanings.values()):
        # Beside an arrival, small numbers under "time" are a length of time.
        for name in [name for name in meanings if bare_name(name) == "time"]:
            if not contents.has_dates(sample[name]) and not contents.holds(sample[name]):
                del meanings[name]
    _add_named(columns, _without_common_prefix(meanings))
    _add_unnamed(
        columns,
        sample[list(dict.fromkeys([*free, *chosen.names]))],
        [name for name in free if name not in meanings],
    )
    _pair_clocks_with_days(columns, sample, [*free, *chosen.names])
    if BULLMQ_DELAY in free and not chosen.arrival:
        columns.delay = BULLMQ_DELAY
    for name in [name for name in free if bare_name(name) in ("jobid", "jobidraw")]:
        if 0 < sample[name].astype("str").str.contains(".", regex=False).mean() < 1:
            columns.step = name
            break
    return columns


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


def _add_named(columns: Columns, meanings: Mapping[str, Meaning]) -> None:
    """Add the chosen columns, and those whose names are known."""
    ranked = sorted(meanings, key=lambda name: (bool(meanings[name].prefix), meanings[name].rank))
    columns.guessed = {name for name in ranked if meanings[name].prefix}

    def named(*roles: Role, prefixed: bool = True) -> list[str]:
        """Return the columns with these roles; those with a prefix only if there are no others."""
        names = [name for name in ranked if meanings[name].role in roles]
        plain = [name for name in names if not meanings[name].prefix]
        return names if prefixed and not plain else plain

    chosen = columns.chosen
    arrivals = [name for name in ranked if meanings[name].role in ARRIVALS]
    # Even with a prefix, a name that mentions the queue says more than "created_at".
    arrivals.sort(key=lambda name: "queue" not in bare_name(name))
    columns.arrivals = [chosen.arrival] if chosen.arrival else arrivals
    # A "delay" may be intended, and without a unit nothing could check the number.
    waits = [
        name
        for name in ranked
        if meanings[name].role is Role.WAIT and QUEUE_WAIT.search(name) and unit_of(name)
    ]
    if len(waits) == 1 and not columns.arrivals:
        columns.wait = waits[0]
    columns.due = [] if chosen.arrival else named(Role.DUE, prefixed=False)
    columns.durations = (
        [chosen.took] if chosen.took else named(Role.RUNTIME, Role.DURATION) + named(Role.LATENCY)
    )
    # Beside a plain arrival and duration, "period_start" and "period_end" are the task's data.
    is_complete = all(
        names and names[0] not in columns.guessed for names in (columns.arrivals, columns.durations)
    )
    is_complete = is_complete and role_of(columns.durations[0]) is not Role.LATENCY
    columns.starts = [chosen.start] if chosen.start else named(Role.START, prefixed=not is_complete)
    columns.ends = [chosen.end] if chosen.end else named(Role.END, prefixed=not is_complete)
    if columns.ends and not chosen.end:
        columns.ends += named(Role.FAILED, prefixed=False)
    columns.guessed.update(named(Role.LATENCY), named(Role.TIMESTAMP))
    _add_ambiguous(columns, {role: named(role, prefixed=False) for role in Role})


def _add_ambiguous(columns: Columns, named: Mapping[Role, list[str]]) -> None:
    """Add the columns whose meaning depends on which others there are."""
    has_duration = any(role_of(name) is not Role.LATENCY for name in columns.durations)
    processed = named[Role.PROCESSED][:1]
    run_at = named[Role.RUN_AT][:1]
    if not columns.starts and columns.ends and run_at and not processed:
        columns.starts = run_at
        columns.guessed.update(run_at)
    elif columns.ends and not columns.starts:
        # BullMQ has "processedOn" and "finishedOn".
        columns.starts = processed
        if not processed and not has_duration and len(columns.arrivals) > 1 and named[Role.RECEIVED]:
            columns.starts = named[Role.RECEIVED][:1]
            columns.arrivals.remove(columns.starts[0])
            columns.guessed.update(columns.starts)
    elif not columns.ends:
        if columns.starts and not has_duration:
            columns.ends = [*processed, *named[Role.SENT], *named[Role.UPDATED], *named[Role.TIMESTAMP]][:1]
        elif not columns.starts and not columns.arrivals and not named[Role.TIMESTAMP]:
            columns.ends = [*processed, *named[Role.UPDATED]][:1]
        columns.guessed.update(columns.ends)
    if columns.chosen.arrival:
        return
    if columns.starts and columns.starts != run_at:
        columns.due += run_at
    elif not columns.starts:
        columns.arrivals += run_at
        columns.guessed.update(run_at)
    if named[Role.SENT] and not named[Role.RECEIVED]:
        columns.arrivals.sort(key=lambda name: name in named[Role.SENT])
        if not columns.starts:
            columns.guessed.update(named[Role.SENT])
    if named[Role.CREATED] and not columns.is_celery:
        columns.guessed.update(named[Role.RECEIVED])
    if len(columns.starts) > 1 and "answered" in bare_name(columns.starts[0]):
        # A phone call starts when it joins the queue.
        columns.arrivals.append(columns.starts.pop(1))
        columns.guessed.add(columns.arrivals[-1])
    columns.arrivals += named[Role.TIMESTAMP]
    if processed and columns.starts == processed:
        columns.guessed -= {"timestamp"}  # in BullMQ, when the job was added


def _add_unnamed(columns: Columns, sample: pd.DataFrame, unknown: list[str]) -> None:
    """Fill the gaps with guesses from the values of the ``unknown`` columns."""
    moment = next(iter(columns.moments), "")
    took = next(iter(columns.durations), "")
    if not moment or not (took or (columns.starts and columns.ends)):
        guessed_moment, guessed_took = contents.guess_columns(sample, unknown, moment, took)
        if guessed_moment != moment and moment not in columns.chosen.names:
            columns.arrivals = [guessed_moment] if guessed_moment else []
            columns.guessed.update(columns.arrivals)
        if guessed_took != took and guessed_took not in columns.chosen.names:
            columns.durations = [guessed_took]
            # A bare list of numbers can only be meant as durations.
            if columns.moments or not contents.UNNAMED.fullmatch(guessed_took):
                columns.guessed.add(guessed_took)
    others = [name for name in unknown if name not in columns.names and not is_attribute(name)]
    if not columns.moments:
        # Dates that were left unread would turn a day's traffic into one burst.
        unread = [name for name in map(str, sample) if name not in columns.durations]
        if columns.durations and any(contents.may_hold_arrivals(name, sample[name]) for name in unread):
            raise columns.missing("when a task arrived", "arrival", "arrived")
    elif not columns.arrivals:
        columns.arrivals = [name for name in others if contents.holds(sample[name]) == "moment"]
        columns.guessed.update(columns.arrivals)


def _pair_clocks_with_days(columns: Columns, sample: pd.DataFrame, names: list[str]) -> None:
    """Find the date for each column that has only the time of day, and drop dates that are of no other use."""
    content = {name: contents.holds(sample[name]) for name in columns.moments}
    chosen = columns.chosen.arrival
    if content.get(chosen) == "day":
        clocks = [name for name in names if role_of(name) in (*ARRIVALS, Role.START, Role.TIMESTAMP)]
        for clock in clocks:
            if contents.holds(sample[clock]) == "clock":
                columns.chosen = replace(columns.chosen, arrival=clock)
                columns.arrivals = [clock]
                content[clock] = "clock"
                break
    clocks = [name for name in content if content[name] == "clock"]
    days = [name for name in names if contents.holds(sample[name]) == "day"] if clocks else []
    for clock in clocks if days else ():
        # "end_time" goes with "end_date".
        columns.days[clock] = next((day for day in days if role_of(day) is role_of(clock)), days[0])
    if columns.days or "moment" in content.values():
        for candidates in (columns.arrivals, columns.due, columns.starts, columns.ends):
            candidates[:] = [
                name for name in candidates if content[name] != "day" or name in columns.chosen.names
            ]
