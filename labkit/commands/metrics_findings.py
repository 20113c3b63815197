"""Diagnose every queue that ``labkit metrics`` looks at, in the same way as ``labkit loads``."""

from __future__ import annotations

import threading
import time
from collections.abc import Mapping, Sequence

from labkit.commands.loads_screen import text_width
from labkit.errors import LabError
from labkit.loads.watching import summary
from labkit.loads.watching.diagnosis import TREND_PERIODS, needs_more_time
from labkit.loads.watching.findings import Finding
from labkit.loads.watching.queue_watch import FAST_INTERVAL, MAX_BUSY_SHARE, QueueWatch
from labkit.management import Management, Queue
from labkit.management.api_objects import DEFAULT_AGE
from labkit.management.queue_reader import QueueReader
from labkit.setup.progress import say, waiting
from labkit.words import some

MAX_SECONDS = TREND_PERIODS[0] + 2  # for which a suspicious queue is watched


class QueueFindings:
    """Samples queues in the background, from the start of a ``with`` block until ``finish``.

    Args:
        virtual_hosts: A client for each virtual host, with its queues by the name that is printed for them.
        only_shared: True to skip exclusive and auto-delete queues. Clients use those for replies and broadcasts, which
            are meant to be transient and unacknowledged.
    """

    def __init__(
        self, virtual_hosts: Sequence[tuple[Management, Mapping[str, Queue]]], *, only_shared: bool
    ) -> None:
        self._apis: list[Management] = []
        self._readers: list[tuple[QueueReader, list[QueueWatch]]] = []
        self._watches: dict[str, QueueWatch] = {}
        for api, queues in virtual_hosts:
            watches = {
                label: QueueWatch(queue.name, DEFAULT_AGE)
                for label, queue in queues.items()
                if not (only_shared and queue.private)
            }
            if watches:
                self._apis.append(api.copy())
                reader = QueueReader(self._apis[-1], [watch.queue for watch in watches.values()])
                self._readers.append((reader, list(watches.values())))
                self._watches |= watches
        self._began = time.monotonic()
        self._stop_event = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="findings", daemon=True)

    def __enter__(self) -> QueueFindings:
        self._began = time.monotonic()
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop_event.set()
        for api in self._apis:
            api.close()

    @property
    def has_warnings(self) -> bool:
        """True if any queue has a finding that is a warning."""
        return any(finding.warning for watch in self._watches.values() for finding in watch.findings)

    def finish(self, *, may_wait: bool) -> None:
        """Take the last sample. If ``may_wait``, first keep sampling for as long as a problem needs to be confirmed."""
        self._stop_event.set()
        self._thread.join()
        pause = self._sample()
        with waiting("Checking the workers", shown=may_wait):
            while may_wait and self._undecided() and time.monotonic() - self._began < MAX_SECONDS:
                time.sleep(pause)
                pause = self._sample()

    def print(self) -> None:
        """Print each queue's findings, and name the queues that need a longer watch."""
        for label, watch in self._watches.items():
            if findings := list(filter(_is_worth_printing, watch.findings)):
                say("\n".join([f"\nQueue {label}:", *summary.finding_lines(findings, text_width())]))
        if undecided := self._undecided():
            text = (
                f"This was too short to check the workers of {some(undecided, 3)}. To watch a queue for longer, run"
                " `python3 -m labkit loads --queue NAME`."
            )
            say(f"\n{text}")
        if problem := next((watch.problem for watch in self._watches.values() if watch.problem), ""):
            say(f"\nSome workers couldn't be checked. {problem}")

    def _undecided(self) -> list[str]:
        return [label for label, watch in self._watches.items() if needs_more_time(watch.readings)]

    def _follow(self) -> None:
        while not self._stop_event.wait(self._sample()):
            pass

    def _sample(self) -> float:
        """Sample every queue, and return how many seconds to pause before the next sample."""
        started = time.monotonic()
        for reader, watches in self._readers:
            try:
                reports = reader.read()
                problem = "A queue was deleted in the meantime."
            except LabError as error:
                reports = {}
                problem = error.what
            seconds = time.monotonic() - self._began
            for watch in watches:
                if watch.queue in reports:
                    watch.add(seconds, reports[watch.queue])
                else:
                    watch.add_gap(seconds, problem)
        took = time.monotonic() - started
        return min(max(FAST_INTERVAL, took / MAX_BUSY_SHARE - took), MAX_SECONDS / 4)


def _is_worth_printing(finding: Finding) -> bool:
    """Return False if it's only a remark about a queue without consumers, which the table already shows."""
    return finding.warning or finding.problem != "no-workers"
