"""Assign the columns whose names are known to the arrival, the start, the end and the duration of a task."""

import re
from collections.abc import Mapping

from labkit.tasks.reading.column_names import Meaning, Role, bare_name, role_of, unit_of
from labkit.tasks.reading.columns import ARRIVALS, Columns

QUEUE_WAIT = re.compile(r"(?i)queue|scheduling|^wait")


class _Names:
    """Look up columns by role, with the best name first."""

    def __init__(self, meanings: Mapping[str, Meaning]) -> None:
        self._meanings = meanings
        self._ranked = sorted(meanings, key=lambda name: (bool(meanings[name].prefix), meanings[name].rank))

    def all(self, *roles: Role) -> list[str]:
        """Return every column with one of these roles."""
        return [name for name in self._ranked if self._meanings[name].role in roles]

    def plain(self, *roles: Role) -> list[str]:
        """Return the columns with these roles whose names have no prefix."""
        return [name for name in self.all(*roles) if not self._meanings[name].prefix]

    def best(self, *roles: Role) -> list[str]:
        """Return the plain columns with these roles, or those with a prefix if there are no others."""
        return self.plain(*roles) or self.all(*roles)


def add_named(columns: Columns, meanings: Mapping[str, Meaning]) -> None:
    """Add the columns that the user chose, and those whose names are known."""
    names = _Names(meanings)
    columns.guessed = {name for name, meaning in meanings.items() if meaning.prefix}
    _add_arrivals(columns, names)
    _add_durations(columns, names)
    _add_starts_and_ends(columns, names)
    columns.guessed.update(names.best(Role.LATENCY), names.best(Role.TIMESTAMP))
    # What the remaining names mean depends on which other columns there are.
    if not columns.ends:
        _infer_end(columns, names)
    elif not columns.starts:
        _infer_start(columns, names)
    if not columns.chosen.arrival:
        _place_run_at(columns, names)
        _doubt_sent_and_received(columns, names)
        _add_weak_arrivals(columns, names)


def _add_arrivals(columns: Columns, names: _Names) -> None:
    """Add the arrivals and the due times, or else a wait from which the arrival can be computed."""
    if columns.chosen.arrival:
        columns.arrivals = [columns.chosen.arrival]
        return
    # Even with a prefix, a name that mentions the queue says more than "created_at".
    columns.arrivals = sorted(names.all(*ARRIVALS), key=lambda name: "queue" not in bare_name(name))
    columns.due = names.plain(Role.DUE)
    # A "delay" may be intended, and without a unit nothing could check the number.
    waits = [name for name in names.all(Role.WAIT) if QUEUE_WAIT.search(name) and unit_of(name)]
    if len(waits) == 1 and not columns.arrivals:
        columns.wait = waits[0]


def _add_durations(columns: Columns, names: _Names) -> None:
    if columns.chosen.took:
        columns.durations = [columns.chosen.took]
    else:
        columns.durations = names.best(Role.RUNTIME, Role.DURATION) + names.best(Role.LATENCY)


def _add_starts_and_ends(columns: Columns, names: _Names) -> None:
    chosen = columns.chosen
    # Beside a plain arrival and duration, "period_start" and "period_end" are the task's data.
    look_up = names.plain if _is_complete(columns) else names.best
    columns.starts = [chosen.start] if chosen.start else look_up(Role.START)
    columns.ends = [chosen.end] if chosen.end else look_up(Role.END)
    if columns.ends and not chosen.end:
        columns.ends += names.plain(Role.FAILED)


def _is_complete(columns: Columns) -> bool:
    """Return True if the best arrival and the best duration are both beyond doubt."""
    if not columns.arrivals or not columns.durations:
        return False
    arrival = columns.arrivals[0]
    duration = columns.durations[0]
    return columns.guessed.isdisjoint([arrival, duration]) and role_of(duration) is not Role.LATENCY


def _has_duration(columns: Columns) -> bool:
    """Return True if some column measures the work, which a latency may not."""
    return any(role_of(name) is not Role.LATENCY for name in columns.durations)


def _infer_start(columns: Columns, names: _Names) -> None:
    """Choose a start for a table that has an end but no column named like a start."""
    if processed := names.plain(Role.PROCESSED):
        # BullMQ has "processedOn" and "finishedOn".
        columns.starts = processed[:1]
    elif run_at := names.plain(Role.RUN_AT):
        columns.starts = run_at[:1]
        columns.guessed.add(run_at[0])
    elif (
        (received := names.plain(Role.RECEIVED)) and len(columns.arrivals) > 1 and not _has_duration(columns)
    ):
        columns.starts = received[:1]
        columns.arrivals.remove(received[0])
        columns.guessed.add(received[0])


def _infer_end(columns: Columns, names: _Names) -> None:
    """Guess an end for a table that needs one but has no column named like an end."""
    roles: tuple[Role, ...] = ()
    if columns.starts and not _has_duration(columns):
        roles = (Role.PROCESSED, Role.SENT, Role.UPDATED, Role.TIMESTAMP)
    elif not columns.starts and not columns.arrivals and not names.plain(Role.TIMESTAMP):
        roles = (Role.PROCESSED, Role.UPDATED)
    columns.ends = [name for role in roles for name in names.plain(role)][:1]
    columns.guessed.update(columns.ends)


def _place_run_at(columns: Columns, names: _Names) -> None:
    """Read "run_at" as the due time if another column has the start, and as the arrival if there is no start."""
    run_at = names.plain(Role.RUN_AT)[:1]
    if not columns.starts:
        columns.arrivals += run_at
        columns.guessed.update(run_at)
    elif columns.starts != run_at:
        columns.due += run_at


def _doubt_sent_and_received(columns: Columns, names: _Names) -> None:
    """Demote "sent" and "received" where they may describe the worker instead of the queue."""
    sent = names.plain(Role.SENT)
    received = names.plain(Role.RECEIVED)
    if sent and not received:
        columns.arrivals.sort(key=lambda name: name in sent)
        if not columns.starts:
            columns.guessed.update(sent)
    if names.plain(Role.CREATED) and not columns.is_celery:
        columns.guessed.update(received)


def _add_weak_arrivals(columns: Columns, names: _Names) -> None:
    """Add the arrivals to use as a last resort: the start of a phone call, and a plain timestamp."""
    if len(columns.starts) > 1 and "answered" in bare_name(columns.starts[0]):
        # A phone call starts when it joins the queue.
        columns.arrivals.append(columns.starts.pop(1))
        columns.guessed.add(columns.arrivals[-1])
    columns.arrivals += names.plain(Role.TIMESTAMP)
    processed = names.plain(Role.PROCESSED)[:1]
    if processed and columns.starts == processed:
        columns.guessed.discard("timestamp")  # in BullMQ, when the job was added
