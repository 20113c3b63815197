"""Read what the probe inside a program has reported, and count what the program did with its messages."""

from __future__ import annotations

import json
import threading
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from labkit.log import ignoring

Report = Mapping[str, Any]


class ProbeReports:
    """The contents of one probe's file, as of the last ``read``. Bodies are keyed by the probe's ``body_key``.

    Attributes:
        first: The first report of each kind.
        starts: How often the callback was called with each body.
        endings: How each of those calls ended: the name of an exception, or "" if it returned.
        rejections: The reports of the rejections that came before the program's first ack.
    """

    def __init__(self, file: Path) -> None:
        self.file = file
        self.first: dict[str, Report] = {}
        self.starts: Counter[str] = Counter()
        self.endings: dict[str, list[str]] = {}
        self.rejections: list[Report] = []
        self._bytes_read = 0
        self._lock = threading.Lock()

    def read(self) -> None:
        """Add the reports that have been written since the last call."""
        with self._lock:
            if not self.file.exists():
                return
            with ignoring(OSError), self.file.open("rb") as file:
                file.seek(self._bytes_read)
                for line in file.read().split(b"\n")[:-1]:
                    self._bytes_read += len(line) + 1
                    self._add(json.loads(line))

    def _add(self, report: Report) -> None:
        kind = report["kind"]
        self.first.setdefault(kind, report)
        if kind == "started":
            self.starts[report["body"]] += 1
        elif kind == "ended":
            self.endings.setdefault(report["body"], []).append(report["error"])
        elif kind == "rejected":
            self.rejections.append(report)
