"""Show a watch in a terminal: a table that is redrawn in place, or in a pipe, a line for each new finding."""

import math
import shutil
from collections import Counter
from dataclasses import replace

from labkit.base.live_screen import LiveScreen
from labkit.base.progress import say, say_if_possible
from labkit.tools.diagnosis.output import rendering, summary
from labkit.tools.diagnosis.output.sparklines import with_sparklines
from labkit.tools.diagnosis.sampler import QueueSampler
from labkit.tools.diagnosis.symptoms.findings import SHARED_PROBLEMS, QueueFinding

MIN_WIDTH = 20  # characters
MAX_WIDTH = 100  # characters of a line of prose
MIN_ROWS = 3  # workers in the table, however small the terminal is
MAX_ALIKE = 5  # findings of one kind that are announced in a pipe
STATUS_INTERVAL = 10.0  # seconds between two status lines in a pipe
LIVE_WINDOW = 60.0  # seconds of load in the live table, so that redraws don't slow down as a watch goes on


class LoadsScreen:
    """The output of ``labkit loads``."""

    def __init__(self, sampler: QueueSampler) -> None:
        self._sampler = sampler
        self._screen = LiveScreen()
        self._announced: set[tuple[str, str, bool]] = set()  # each finding's queue, problem and severity
        self._counts: Counter[tuple[str, bool]] = Counter()  # of those, by problem and severity
        self._status_time = -STATUS_INTERVAL
        self._was_failing = False

    def begin(self) -> None:
        """Say what is being watched."""
        say("\n".join(rendering.wrapped(summary.introduction(self._sampler), text_width())) + "\n")

    def update(self) -> None:
        """Show the latest sample."""
        if self._screen.is_interactive:
            self._redraw()
        else:
            self._print_news()

    def end(self) -> None:
        """Print the full report in place of the live table, unless the terminal has been closed."""
        if not self._sampler.samples:
            return
        self._screen.erase()
        if not self._screen.is_interactive:
            say_if_possible("")
        say_if_possible("\n".join(self._lines(summary.MAX_ROWS, seconds=math.inf)))

    def _redraw(self) -> None:
        height = shutil.get_terminal_size().lines
        lines = self._lines(summary.MAX_ROWS)
        if len(lines) >= height:
            lines = self._lines(summary.MAX_ROWS, brief=True)
        if len(lines) >= height:
            lines = self._lines(max(MIN_ROWS, summary.MAX_ROWS - (len(lines) - height) - 2), brief=True)
        self._screen.draw(lines)

    def _print_news(self) -> None:
        sampler = self._sampler
        news = []
        for watch in sampler.watches.values():
            for finding in watch.findings:
                is_shared = finding.problem in SHARED_PROBLEMS or summary.spans_queues(finding)
                is_own = not sampler.reader.is_single and not is_shared
                queue = f"{summary.label(watch, sampler)}: " if is_own else ""
                key = (queue, finding.problem, finding.warning)
                if key not in self._announced and finding.last_seen is None and not finding.is_over:
                    self._announced.add(key)
                    self._counts[finding.problem, finding.warning] += 1
                    count = self._counts[finding.problem, finding.warning]
                    if count <= MAX_ALIKE:
                        more = (
                            " (further ones like this are left for the report)" if count == MAX_ALIKE else ""
                        )
                        news.append(replace(finding, title=queue + finding.title + more))
        is_failing = sampler.failure is not None
        if news or is_failing != self._was_failing or sampler.seconds - self._status_time >= STATUS_INTERVAL:
            self._status_time = sampler.seconds
            self._was_failing = is_failing
            say(summary.status(sampler))
        for line in rendering.text_lines(news, text_width(), brief=True):
            say(line)

    def _lines(self, max_rows: int, *, brief: bool = False, seconds: float = LIVE_WINDOW) -> list[str]:
        blocks = summary.blocks(self._sampler, max_rows)
        blocks = with_sparklines(blocks, self._sampler.watches.values(), text_width(), seconds)
        if brief and any(isinstance(block, QueueFinding) for block in blocks):
            blocks.insert(1, "Press Ctrl-C to see the causes and the fixes.")
        return rendering.text_lines(blocks, text_width(), brief=brief)


def text_width() -> int:
    """Return the number of characters in a line of prose."""
    columns = shutil.get_terminal_size((MAX_WIDTH + 1, 24)).columns
    return max(MIN_WIDTH, min(MAX_WIDTH, columns - 1))
