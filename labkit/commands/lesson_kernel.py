"""An IPython extension for every kernel of the lab's Jupyter: a lesson's cells can be run in any order.

``labkit/setup/jupyter`` has the kernel that loads it.
"""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import Any

PRESENCE_INTERVAL = (
    20  # seconds that pass at least between two messages that say which lesson a learner is in
)


def load_ipython_extension(shell: Any) -> None:
    """Prepare the kernel of a lesson. Any other kernel starts as quickly as usual."""
    path = Path(os.environ.get("JPY_SESSION_NAME", ""))  # Jupyter sets it to the path of the notebook
    if path.name and (not path.is_file() or b"labkit" in path.read_bytes()):  # a renamed one is found later
        from labkit.lesson import votes  # importing the package registers what runs before a cell

        if votes.CLASS in os.environ:
            _report_presence(shell)


def _report_presence(shell: Any) -> None:
    """Tell the teacher's page that a learner is in this lesson: now, and again as they run its cells."""
    from labkit.lesson import votes

    next_report = time.monotonic()

    def report(_cell: object = None) -> None:
        nonlocal next_report
        if time.monotonic() >= next_report:
            next_report = time.monotonic() + PRESENCE_INTERVAL
            votes.send("asked", "")

    report()
    shell.events.register("pre_run_cell", report)
