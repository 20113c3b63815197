"""Create tasks and workloads, or read a workload from a file.

A ``Task`` is one unit of work, and a *workload* is a plain list of tasks. Work is measured in *dots*. By default, the
lab's workers spend a tenth of a second on each dot.

The body of a task's message takes one of three forms:

- Text, in which every dot is one unit of work. For example, ``b"task 3 ..."`` costs 3 dots.
- A calculation such as ``{"task": "sum", "start": 1, "end": 100}``, or the same with ``"multiply"``. The worker
  computes the exact result.
- A job such as ``{"job_id": "…", "operation": "send-email", "payload": {"user_id": 42}}``. The other operations are
  ``resize-image`` (with ``image_id``, and ``width`` and ``height`` in pixels) and ``generate-report`` (with ``month``).

A JSON body may also contain a ``cost`` in dots. ``labkit.tasks.handlers`` parses these messages and runs the tasks.

To make a single task, use ``dots``, ``timed``, ``arithmetic`` or ``job``. To make a workload, use ``workload``,
``from_costs``, or one of the ready-made patterns in ``WORKLOADS``. To load a workload that was recorded in production,
use ``read``.

Example:
    >>> from labkit import tasks
    >>> [task.cost for task in tasks.alternating(4, heavy=5, light=1)]
    [5.0, 1.0, 5.0, 1.0]
"""

from typing import Any

from labkit.tasks.poisson_arrivals import poisson
from labkit.tasks.reading.reading_error import ReadingError
from labkit.tasks.task import JOB_COST as JOB_COST
from labkit.tasks.task import JSON as JSON
from labkit.tasks.task import MAX_COST as MAX_COST
from labkit.tasks.task import MAX_COUNT as MAX_COUNT
from labkit.tasks.task import TEXT as TEXT
from labkit.tasks.task import (
    Task,
    arithmetic,
    dots,
    job,
    timed,
)
from labkit.tasks.task import fresh_id as fresh_id
from labkit.tasks.workloads import WORKLOADS as WORKLOADS
from labkit.tasks.workloads import Recipe as Recipe
from labkit.tasks.workloads import (
    alternating,
    bursts,
    equal,
    from_costs,
    from_text,
    growing,
    random,
    steady,
    workload,
)
from labkit.tasks.workloads import recipe as recipe

# Workers start without pandas and NumPy.
lazy from labkit.tasks.reading.read import read as _read
lazy from labkit.tasks.reading.recorded import RecordedWorkload


def read(source: Any, **reading: Any) -> RecordedWorkload:
    """Read a recorded workload from a file, a pandas DataFrame or a list of records.

    Each row is a task, with its duration and, usually, its arrival time. Columns are recognized by their usual names,
    so most files need no options. Unfinished tasks are skipped. If there are only durations, all tasks arrive at once.

    Text can be separated by commas, semicolons, tabs or ``|``, and encoded in UTF-8, UTF-16 or a Windows code page.
    Reading JSON takes about six times the file's size in memory, unless it has one record per line. Titles, empty rows
    and Slurm job steps are skipped, and the date and the time of day can be in separate columns.

    If a ``duration`` column disagrees with the start and end times, the times take precedence. A number without a unit
    is in seconds, unless those times show otherwise. If only some arrival times are missing, the start times take their
    place. If a cell is empty, the next best column fills the gap. Without an arrival column, a wait with a unit in its
    name (``queue_time_ms``) is subtracted from the start. A line such as ``0,5`` could be one column or two, so add a
    header or pass ``decimal``.

    Args:
        source: The path of a CSV, JSON, Excel or Standard Workload Format (SWF) file, a Celery worker's log or a saved
            run. It can also be a DataFrame, a list of dictionaries, or a list of durations.
        **reading: Options for sources that can't be read without help. ``arrival``, ``took``, ``start`` and ``end``
            name the columns with the arrival time, the duration, and the start and end of the work. ``key``,
            ``task_class`` and ``priority`` name the columns with those attributes, or are "none" to ignore them.
            ``unit`` is the unit of plain numbers, such as "s" or "ms". ``dates`` is "day-first", "month-first" or
            "year-first", ``decimal`` is "point" or "comma", and ``sheet`` is the name of a sheet in a workbook.

    Returns:
        The workload. Its ``understood`` says which column was used for what, and its ``caveats`` list any guesses.

    Raises:
        ReadingError: If the source can only be read with another option, or after a change to the file.
        UsageError: If the source isn't a table of tasks, or an option is invalid.

    Example:
        >>> from labkit import tasks
        >>> recorded = tasks.read([{"arrived": 0, "runtime": 1.5}, {"arrived": 4, "runtime": 0.5}])
        >>> recorded.arrivals.tolist(), recorded.seconds.tolist()
        ([0.0, 4.0], [1.5, 0.5])
    """
    return _read(source, **reading)


__all__ = [
    "ReadingError", "RecordedWorkload", "Task", "alternating", "arithmetic", "bursts", "dots", "equal", "from_costs",
    "from_text", "growing", "job", "poisson", "random", "read", "steady", "timed", "workload",
]  # fmt: skip
