"""Show a watch in a terminal: a table that is redrawn in place, or in a pipe, a line for each new finding."""

from __future__ import annotations

import shutil
import sys

from labkit.commands.tap_table import CLEAR, LINE_END, UP
from labkit.loads.watching import summary
from labkit.loads.watching.queue_watch import QueueSampler
from labkit.log import ignoring
from labkit.setup.progress import say, say_if_possible
from labkit.words import plain

MIN_WIDTH = 20  # characters
MAX_WIDTH = 100  # characters of a line of prose
MIN_ROWS = 3  # workers in the table, however small the terminal is
STATUS_INTERVAL = 10.0  # seconds between two status lines in a pipe


class LoadsScreen:
    """The output of ``labkit loads``."""

    def __init__(self, sampler: QueueSampler) -> None:
        self._sampler = sampler
        self._redraws = sys.stdout.isatty()
        self._drawn = 0  # lines
        self._announced: set[tuple[str, bool]] = set()
        self._last_status: tuple[float, bool] | None = (
            None  # when it was printed, and whether it was a failure
        )

    def begin(self) -> None:
        """Say what is being watched."""
        say("\n".join(summary.wrapped(summary.introduction(self._sampler), text_width())) + "\n")

    def update(self) -> None:
        """Show the latest sample."""
        if self._redraws:
            self._redraw()
        else:
            self._print_news()

    def end(self) -> None:
        """Print the full report in place of the live table, unless the terminal has been closed."""
        watch = self._sampler.watch
        if not watch.readings and not watch.gaps:
            return
        with ignoring(OSError, ValueError):
            sys.stdout.write(UP.format(self._drawn) + CLEAR if self._drawn else "\n")
        say_if_possible("\n".join(self._lines(summary.MAX_ROWS)))

    def _redraw(self) -> None:
        # The cursor can't return to a line that has wrapped or scrolled off the screen.
        columns, height = shutil.get_terminal_size()
        lines = self._lines(summary.MAX_ROWS)
        if len(lines) >= height:
            lines = self._lines(summary.MAX_ROWS, brief=True)
        if len(lines) >= height:
            shown = min(summary.MAX_ROWS, len(self._sampler.watch.workers))
            lines = self._lines(max(MIN_ROWS, shown - (len(lines) - height) - 2), brief=True)
        lines = [plain(line)[: columns - 1] for line in lines[: max(1, height - 1)]]
        up = UP.format(self._drawn) if self._drawn else ""
        sys.stdout.write(up + "".join(line + LINE_END for line in lines) + CLEAR)
        sys.stdout.flush()
        self._drawn = len(lines)

    def _print_news(self) -> None:
        watch = self._sampler.watch
        current = [finding for finding in watch.findings if finding.last_seen is None]
        news = [finding for finding in current if (finding.problem, finding.warning) not in self._announced]
        self._announced = {(finding.problem, finding.warning) for finding in current}
        printed_at, had_failed = self._last_status or (-STATUS_INTERVAL, False)
        if news or had_failed != bool(watch.problem) or watch.seconds - printed_at >= STATUS_INTERVAL:
            self._last_status = (watch.seconds, bool(watch.problem))
            say(summary.summarize(self._sampler).status)
        for line in summary.finding_lines(news, text_width(), brief=True):
            say(line)

    def _lines(self, max_rows: int, *, brief: bool = False) -> list[str]:
        width = text_width()
        state = summary.summarize(self._sampler, max_rows)
        lines = summary.wrapped(state.status, width)
        if state.rows:
            lines += ["", *summary.table_lines(state.rows, width)]
        for note in state.notes:
            lines += summary.wrapped(note, width)
        lines += ["", *summary.finding_lines(state.findings, width, brief=brief)]
        if brief and state.findings:
            lines += summary.wrapped("Press Ctrl-C to see the evidence and the fixes.", width)
        return lines + summary.wrapped(state.verdict, width)


def text_width() -> int:
    """Return the number of characters in a line of prose."""
    columns = shutil.get_terminal_size((MAX_WIDTH + 1, 24)).columns
    return max(MIN_WIDTH, min(MAX_WIDTH, columns - 1))
