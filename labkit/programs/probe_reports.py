"""Read what the probe inside a program has reported."""

import json
import threading
from collections import Counter, deque
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from labkit.base.log import ignoring
from labkit.base.redaction import Secrets

MAX_ERROR_LENGTH = 120  # characters

Report = Mapping[str, Any]


class ProbeReports:
    """The contents of one probe's file, as of the last ``read``.

    Attributes:
        secrets: What is hidden in the reports. Whoever starts the program sets this to the program's.
        first: The first report of each kind.
        work: The reports about deliveries, oldest first. Whoever records them removes them.
        consumers: The tags of the consumers that the program has asked for, and that no tap has seen yet.
        queues: How often the program has asked to subscribe to each queue, in any way.
        idle: How the program's threads are waiting, as ``Activity`` values. Empty while any of them may be working.
        was_idle: True if ``idle`` has ever had a value.
        unanswered: How many deliveries an idle program hasn't answered.
        lines: The lines of the script that were running at the last look.
        rejections: The reports of the rejections that came before the program's first ack.
    """

    def __init__(self, file: Path) -> None:
        self.file = file
        self.secrets = Secrets()
        self.first: dict[str, Report] = {}
        self.work: deque[Report] = deque()
        self.consumers: set[str] = set()
        self.queues: Counter[str] = Counter()
        self.idle: list[str] = []
        self.was_idle = False
        self.unanswered = 0
        self.lines: list[int] = []
        self.rejections: list[Report] = []
        self._bytes_read = 0
        self._lock = threading.Lock()

    def read(self) -> None:
        """Add the reports that have been written since the last call."""
        with self._lock:
            if not self.file.exists() or self._size() == self._bytes_read:
                return
            with ignoring(OSError), self.file.open("rb") as file:
                file.seek(self._bytes_read)
                for line in file.read().split(b"\n")[:-1]:
                    self._bytes_read += len(line) + 1
                    report = self.secrets.hide_in_report(json.loads(line))
                    # Shortening it any earlier could leave half of a secret.
                    if "error" in report:
                        report["error"] = report["error"][:MAX_ERROR_LENGTH]
                    self._add(report)

    def _size(self) -> int:
        with ignoring(OSError):
            return self.file.stat().st_size
        return self._bytes_read

    def _add(self, report: Report) -> None:
        kind = report["kind"]
        self.first.setdefault(kind, report)
        if kind in ("started", "answered", "ended", "left"):
            self.work.append(report)
        elif kind == "subscribing":
            self.consumers.add(report["consumer"])
        elif kind == "consuming":
            self.queues[report["queue"]] += 1
        elif kind == "position":
            self.lines = report["lines"]
            self.idle = report["idle"]
            self.was_idle |= bool(self.idle)
            self.unanswered = report["unanswered"]
        elif kind == "rejected":
            self.rejections.append(report)
