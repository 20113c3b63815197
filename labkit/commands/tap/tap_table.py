"""Show the connections through a tap: on a terminal a table that is redrawn, elsewhere a line for each change."""

import shutil
import sys
import textwrap
from collections import Counter
from dataclasses import replace

from labkit.base.progress import say
from labkit.base.words import called, listed, plain, plural
from labkit.commands.tap.tap_held_tasks import HINT, HeldReminders, delayed_sentence, held_sentence
from labkit.ledger import Kind, Outcome
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.results.table_text import text_table
from labkit.tap import Tap, TappedConnection
from labkit.tap.heartbeats import MISSED_HEARTBEATS

HEADS = ["Connection", "Queues", "Prefetch", "Published", "Held", "Acked", "Redelivered"]
ALL_QUEUES_HINT = "To watch every queue, use --queue '*'."
HEARTBEAT_HINT = (
    "This usually means that a long task is blocking the thread that sends the heartbeats. Do the work in another"
    " thread, or raise the heartbeat timeout. pika.Connection also stops sending heartbeats while its buffer of 1,000"
    " deliveries is full, which basic_qos(prefetch_count=1) prevents."
)
NETWORK_FAULTS = (
    "silence",
    "delay",
    "limit",
)  # these hold up heartbeats too, which isn't the program's fault
MIN_QUEUES_WIDTH = 10  # characters
MAX_HOLDERS = 3  # connections whose held tasks are described below the table
_ADDED_FIELDS = ("subscriptions", "consumers", "published", "held", "delayed", "acknowledged", "redelivered")
# The table is redrawn with these escape sequences, because rich's Live would erase a command that is being typed.
UP = "\x1b[{}F"
CLEAR = "\x1b[J"
LINE_END = "\x1b[K\n"
SAVE_CURSOR = "\x1b7"
RESTORE_CURSOR = "\x1b8"


class TapTable:
    """The connections through a tap, and how many tasks have each outcome."""

    def __init__(self, tap: Tap) -> None:
        self._tap = tap
        self._redraws = sys.stdout.isatty()
        self._drawn: list[str] = []
        self._printed: dict[str, TappedConnection] = {}  # by name: as in its last line
        self._timed_out: set[str] = set()  # names of those among them that missed their heartbeats
        self._heartbeats_explained = False
        self._reminders = HeldReminders()
        self._tasks_printed = plural(0, "task")
        self._event_count = 0  # of the ledger, when closures were printed last
        self._reasons_printed: set[str] = set()  # why queues are left out
        self._circular_queues: set[str] = set()  # that were printed
        self._problems_printed: set[str] = set()

    def show(self) -> None:
        """Show what has changed; and once what the broker closed, and which queues are left out."""
        # Before the notices, so that the reason is known for every connection that is missing here.
        connections = [connection for connection in self._tap.connections if not connection.ended]
        for line in self._notices():
            self._erase()
            say(f" [!] {plain(line)}")
        if self._redraws:
            self._redraw(_by_worker(connections))
        else:
            self._print_changes(connections)

    def interrupt(self) -> None:
        """Draw the table anew next time, because something else was printed below it."""
        self._drawn = []

    def _erase(self) -> None:
        """Remove the table from the terminal, so that no outdated copy stays above a notice."""
        if self._drawn:
            sys.stdout.write(UP.format(len(self._drawn)) + CLEAR)
            sys.stdout.flush()
            self._drawn = []

    def _notices(self) -> list[str]:
        ledger = self._tap.ledger
        since = self._event_count
        with ledger.locked():  # an event that arrives in between would be printed twice
            self._event_count = len(ledger)
            closures = ledger.closures(since=since)
        problems = [problem for problem in self._tap.problems if problem not in self._problems_printed]
        self._problems_printed.update(problems)
        lines = [_capitalized(problem) for problem in problems]
        for closure in closures:
            lines.append(_capitalized(closure.sentence))
            if closure.reason.startswith(MISSED_HEARTBEATS):
                self._timed_out |= {closure.name} & self._printed.keys()
                lines += self._explain_heartbeats()
        lost = Counter(event.note for event in ledger.events({Kind.LOST}, since=since) if event.note)
        lines += [f"{plural(count, 'task')} lost: {note}" for note, count in lost.items()]
        for queue in set(ledger.circular_queues(since=since)) - self._circular_queues:
            lines.append(
                f"The queue {queue} dead-letters into itself, so any task that is rejected from it will be redelivered"
            )
            self._circular_queues.add(queue)
        for queue, reason in self._tap.left_out.items():
            if (
                reason not in self._reasons_printed and not self._tap.only
            ):  # one queue for each: there may be thousands
                lines.append(f"Ignoring the queue {queue} because {reason}. {ALL_QUEUES_HINT}")
                self._reasons_printed.add(reason)
        return lines

    def _explain_heartbeats(self) -> list[str]:
        """Return the usual cause of missed heartbeats the first time, unless the user has slowed down the network."""
        if self._heartbeats_explained or any(struck.fault in NETWORK_FAULTS for struck in self._tap.struck):
            return []
        self._heartbeats_explained = True
        return [HEARTBEAT_HINT]

    def _redraw(self, connections: list[TappedConnection]) -> None:
        width = max(1, shutil.get_terminal_size().columns - 1)
        lines = [plain(line)[:width] for line in (*_table_lines(connections, width), self._tasks())]
        for sentence in _holding_sentences(connections):
            lines += textwrap.wrap(plain(sentence), width)
        if lines == self._drawn:
            return
        text = "".join(line + LINE_END for line in lines)
        if len(lines) == len(self._drawn):  # replace it, and keep what is being typed below
            text = SAVE_CURSOR + UP.format(len(lines)) + text + RESTORE_CURSOR
        elif self._drawn:
            text = UP.format(len(self._drawn)) + CLEAR + text
        sys.stdout.write(text)
        sys.stdout.flush()
        self._drawn = lines

    def _print_changes(self, connections: list[TappedConnection]) -> None:
        current = {worker.name: worker for worker in _by_worker(connections) if worker.name or worker.opaque}
        open_numbers = {connection.number for connection in connections}
        lines = []
        for name, before in list(self._printed.items()):
            if before.number in open_numbers:
                continue  # it's still there, if perhaps under its worker's name
            if name in self._timed_out:
                lines.append(f" [-] {name} was disconnected for {MISSED_HEARTBEATS}")
                self._timed_out.discard(name)
                del self._printed[name]
            elif name not in current:
                lines.append(f" [-] {name} disconnected")
        for name, worker in current.items():
            if name not in self._printed:
                lines.append(f" [+] {_line(worker)}")
            elif _line(self._printed[name]) != _line(worker):
                lines.append(f" [=] {_line(worker)}")
        tasks = self._tasks()
        if lines or tasks != self._tasks_printed:
            lines.append(f"     {tasks}")
        lines += [f" [!] {plain(line)}" for line in self._reminders.new_lines(current.values())]
        for line in lines:
            say(line)
        self._printed = current
        self._tasks_printed = tasks

    def _tasks(self) -> str:
        """Return how many tasks have each outcome."""
        ledger = self._tap.ledger
        counts, done = ledger.counts(), done_or_acknowledged(ledger.worker_records().values())
        parts = [
            f"{count:,} {done if outcome is Outcome.DONE else outcome.value}"
            for outcome, count in counts.by_outcome()
            if count
        ]
        caveat = " (incomplete: some traffic could not be recorded)" if ledger.gaps else ""
        return f"{plural(counts.published, 'task')}{': ' if parts else ''}{listed(parts)}{caveat}"


def _capitalized(clause: str) -> str:
    return clause[:1].upper() + clause[1:]


def _by_worker(connections: list[TappedConnection]) -> list[TappedConnection]:
    """Add up the connections that belong to one worker, and therefore have the same name."""
    workers: dict[str | int, TappedConnection] = {}
    for connection in sorted(connections, key=lambda connection: (connection.name, connection.consumers)):
        key = connection.name or connection.number
        if (first := workers.get(key)) is not None:
            sums = {field: getattr(first, field) + getattr(connection, field) for field in _ADDED_FIELDS}
            workers[key] = replace(
                first, **sums, longest_held=max(first.longest_held, connection.longest_held)
            )
        else:
            workers[key] = connection
    return list(workers.values())


def _table_lines(connections: list[TappedConnection], width: int) -> list[str]:
    """Return the table. If it's too wide, the queue names are shortened so that the counts stay visible."""
    rows = [_row(connection) for connection in connections]
    lines = _aligned(rows)
    excess = max(map(len, lines)) - width
    if excess <= 0 or not rows:
        return lines
    column = HEADS.index("Queues")
    room = max(MIN_QUEUES_WIDTH, max(len(row[column]) for row in rows) - excess)
    for row in rows:
        row[column] = called(row[column], room)
    return _aligned(rows)


def _aligned(rows: list[list[str]]) -> list[str]:
    # The headings are an ordinary row, because their margins wouldn't fit an 80-column terminal.
    return text_table([HEADS, *rows], left=2).split("\n")


def _holding_sentences(connections: list[TappedConnection]) -> list[str]:
    """Return what to say below the table about tasks that are held for long, the longest first."""
    longest_first = sorted(connections, key=lambda connection: -connection.longest_held)
    held = [sentence for sentence in map(held_sentence, longest_first) if sentence]
    delayed = [sentence for sentence in map(delayed_sentence, connections) if sentence]
    if held:
        return [*delayed[:MAX_HOLDERS], *held[:MAX_HOLDERS], HINT]
    return delayed[:MAX_HOLDERS]


def _row(one: TappedConnection) -> list[str]:
    if one.opaque:
        return [one.name or "a connection", f"(not recorded: {one.opaque})", *[""] * 5]
    counts = (one.published, one.held, one.acknowledged, one.redelivered)
    consumes = ", ".join(dict.fromkeys(one.consumers))
    return [one.name or "…", consumes, _prefetch(one), *(f"{count:,}" if count else "" for count in counts)]


def _prefetch(one: TappedConnection) -> str:
    """Return what each consumer may hold: "1", "3 × 1" or "5, auto-ack"."""
    limits = Counter(
        "auto-ack" if each.automatic else str(each.prefetch or "no limit") for each in one.subscriptions
    )
    return ", ".join(limit if count == 1 else f"{count} × {limit}" for limit, count in limits.items())


def _line(one: TappedConnection) -> str:
    if one.opaque:
        return f"{one.name or 'a connection'} is using {one.opaque}, which the tap can't record"
    consumes = f"is consuming from {', '.join(dict.fromkeys(one.consumers))} (prefetch: {_prefetch(one)})"
    delayed = f" ({one.delayed:,} not due yet)" if one.delayed else ""
    return (
        f"{one.name} {consumes if one.consumers else 'is connected'}: {one.published:,} published, {one.held:,}"
        f" held{delayed}, {one.acknowledged:,} acked, {one.redelivered:,} redelivered"
    )
