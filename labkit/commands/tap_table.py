"""Show the connections through a tap: on a terminal a table that is redrawn, elsewhere a line for each change."""

from __future__ import annotations

import shutil
import sys
from collections import Counter

from labkit.ledger import Kind, Outcome
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.results.table_text import text_table
from labkit.setup.progress import say
from labkit.tap import Tap, TappedConnection
from labkit.words import listed, plain, plural

HEADS = ["connection", "consumes", "prefetch", "sent", "held", "acked", "redelivered"]
ALIGN = ["left", "left", *["right"] * 5]
ALL_QUEUES_HINT = "To watch every queue: --queue '*'"
# Escape sequences: move up some lines; clear everything below; save and restore the cursor; clear the rest of the line.
UP, CLEAR, SAVE_CURSOR, RESTORE_CURSOR, LINE_END = "\x1b[{}F", "\x1b[J", "\x1b7", "\x1b8", "\x1b[K\n"


class TapTable:
    """The connections through a tap, and how many tasks have each outcome."""

    def __init__(self, tap: Tap) -> None:
        self._tap = tap
        self._redraws = sys.stdout.isatty()
        self._drawn: list[str] = []
        self._printed: dict[str, str] = {}  # by connection: its last line
        self._event_count = 0  # of the ledger, when closures were printed last
        self._reasons_printed: set[str] = set()  # why queues are left out
        self._circular_queues: set[str] = set()  # that were printed
        self._problems_printed: set[str] = set()

    def show(self) -> None:
        """Show what has changed; and once what the broker closed, and which queues are left out."""
        for line in self._notices():
            self.interrupt()
            say(f" [!] {plain(line)}")
        if self._redraws:
            self._redraw()
        else:
            self._print_changes()

    def interrupt(self) -> None:
        """Draw the table anew next time, because something else was printed below it."""
        self._drawn = []

    def _notices(self) -> list[str]:
        ledger, since = self._tap.ledger, self._event_count
        self._event_count = len(ledger)
        lines = [problem for problem in self._tap.problems if problem not in self._problems_printed]
        self._problems_printed.update(lines)
        lines += [one.sentence for one in ledger.closures(since=since)]
        lost = Counter(event.note for event in ledger.events({Kind.LOST}, since=since) if event.note)
        lines += [f"{plural(count, 'task')} lost: {note}" for note, count in lost.items()]
        for queue in set(ledger.circular_queues(since=since)) - self._circular_queues:
            lines.append(
                f"{queue} dead-letters into itself: a task that is rejected there is delivered again"
            )
            self._circular_queues.add(queue)
        for queue, reason in self._tap.left_out.items():
            if (
                reason not in self._reasons_printed and not self._tap.only
            ):  # one queue for each: there may be thousands
                lines.append(f"What is in {queue} does not count: {reason}. {ALL_QUEUES_HINT}")
                self._reasons_printed.add(reason)
        return lines

    def _redraw(self) -> None:
        rows = [_row(one) for one in self._tap.connections]
        table = text_table(rows, HEADS, style="plain", align=ALIGN)
        width = shutil.get_terminal_size().columns - 1
        lines = [plain(line)[:width] for line in (*table.splitlines(), self._tasks())]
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

    def _print_changes(self) -> None:
        now = {one.name: _line(one) for one in self._tap.connections if one.name or one.opaque}
        for name in self._printed.keys() - now.keys():
            say(f" [-] {name} is gone")
        for name, line in now.items():
            if self._printed.get(name) != line:
                say(f" [{'=' if name in self._printed else '+'}] {line}")
        if now != self._printed:
            say(f"     {self._tasks()}")
        self._printed = now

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


def _row(one: TappedConnection) -> list[str]:
    if one.opaque:
        return [one.name or "a connection", f"({one.opaque}: passes unseen)", *[""] * 5]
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
        return f"{one.name or 'a connection'} passes unseen: {one.opaque}"
    consumes = f"consumes {', '.join(dict.fromkeys(one.consumers))} (prefetch {_prefetch(one)})"
    return (
        f"{one.name} {consumes if one.consumers else 'is connected'}: sent {one.published:,}, held {one.held:,},"
        f" acked {one.acknowledged:,}, redelivered {one.redelivered:,}"
    )
