"""Tasks, and workloads made of them.

A task is a message with a meaning. There are three kinds of bodies:

- text: every dot in it is one unit of work (``b"task 3 ..."`` costs 3);
- ``{"task": "sum", "start": 1, "end": 100}``, or ``"multiply"``: the worker computes the exact result;
- ``{"job_id": "…", "operation": "send-email", "payload": {"user_id": 42}}``; the other operations are
  ``resize-image`` (``image_id``, and ``width`` and ``height`` in pixels) and ``generate-report`` (``month``).

JSON may contain a ``cost`` in dots as well. A workload is a plain list of tasks; ``WORKLOADS`` has all ready-made
ones, with their options and an example. ``labkit.tasks.handlers`` parses messages and does the tasks.

``from_costs("5, 1, 5, 1")`` makes a workload from typed costs, and ``timed(0.5, key="acme")`` one task with a key, a
class or a priority. ``read(FILE)`` returns a recorded workload: when each task arrived, and how long it took.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from labkit.tasks.reading.reading_error import ReadingError
from labkit.tasks.task import (
    JOB_COST,
    JSON,
    MAX_COST,
    MAX_COUNT,
    TEXT,
    Task,
    arithmetic,
    dots,
    fresh_id,
    job,
    timed,
)
from labkit.tasks.workloads import (
    WORKLOADS,
    Recipe,
    alternating,
    bursts,
    equal,
    from_costs,
    from_text,
    growing,
    random,
    recipe,
    steady,
    workload,
)

if TYPE_CHECKING:
    from labkit.tasks.reading.recorded import RecordedWorkload


def read(source: Any, **reading: Any) -> RecordedWorkload:
    """Return the workload in a file, a DataFrame or a list of records; see ``labkit.tasks.reading.read``."""
    from labkit.tasks.reading.read import read  # pandas, for those who have a file

    return read(source, **reading)


__all__ = [
    "JOB_COST", "JSON", "MAX_COST", "MAX_COUNT", "TEXT", "WORKLOADS", "ReadingError", "Recipe", "Task", "alternating",
    "arithmetic", "bursts", "dots", "equal", "fresh_id", "from_costs", "from_text", "growing", "job", "random", "read",
    "recipe", "steady", "timed", "workload",
]  # fmt: skip
