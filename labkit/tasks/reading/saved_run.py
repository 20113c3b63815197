"""Read the workload of a saved run, which the lab's workers or a tap have recorded."""

import json
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np

from labkit.base.words import plural
from labkit.errors import SavedRunError, UsageError
from labkit.tasks.reading.recorded import RecordedWorkload

LATEST = 3e10  # seconds since 1970: the year 2920
ATTRIBUTE_FIELDS = ("key", "class", "priority")  # of a task's line


def is_saved_run(path: Path) -> bool:
    """Return True if the file is a saved run, by its first characters."""
    try:
        with path.open("rb") as file:
            return file.read(8) == b'{"run": '
    except OSError:
        return False


def workload(path: Path) -> tuple[RecordedWorkload, list[list[object]]]:
    """Return the run's tasks, and the ``ATTRIBUTE_FIELDS`` of each.

    Work began when a task was delivered and the worker had acknowledged the previous one.
    ``labkit.ledger.ledger_file`` describes the format. SavedRunError if the file is damaged.
    """
    arrived: dict[str, float] = {}
    begun: dict[tuple[str, str], float] = {}  # by worker and task
    free: dict[str, float] = {}  # by worker: when it acknowledged its latest task
    seconds: dict[str, float] = {}
    saved_attributes: dict[str, list[object]] = {}  # by task, for those that have any
    started_at, events, expected, number = 0.0, 0, -1, 0
    try:
        with path.open(encoding="utf-8") as file:
            for number, line in enumerate(file, 1):  # noqa: B007 (the error has it)
                entry = json.loads(line)
                if isinstance(entry, list):
                    at, (kind, task, worker) = _time(entry[0]), map(str, entry[1:4])
                    events += 1
                    if kind == "PUBLISHED":
                        arrived.setdefault(task, at)
                    elif kind in ("DELIVERED", "REDELIVERED", "STARTED"):
                        begun[worker, task] = at
                    elif kind in ("FINISHED", "ACKNOWLEDGED") and (worker, task) in begun:
                        seconds.setdefault(task, at - max(begun[worker, task], free.get(worker, 0.0)))
                        free[worker] = at
                elif "ledger" in entry:
                    started_at = _time(entry["started_at"])
                elif "events" in entry:
                    expected = entry["events"]
                elif "task" in entry and any(entry.get(name) for name in ATTRIBUTE_FIELDS):
                    saved_attributes[entry["task"]] = [entry.get(name) for name in ATTRIBUTE_FIELDS]
    except (OSError, ValueError, TypeError, LookupError, RecursionError, OverflowError) as error:
        what = f"{path.name} is damaged at line {number}: {error}."
        raise SavedRunError(what, do="Save the run again, or use another file.") from error
    if expected != events:
        raise SavedRunError(
            f"{path.name} is incomplete: some of its events are missing.", do="Save the run again."
        )
    task_ids = sorted((task for task in arrived if task in seconds), key=arrived.__getitem__)
    tasks = [(arrived[task], seconds[task]) for task in task_ids]
    if not tasks:
        raise UsageError(f"No task in {path.name} was both published and finished.", do="Save a longer run.")
    times = np.array(tasks)
    began = datetime(1970, 1, 1) + timedelta(seconds=started_at + tasks[0][0])
    text = f"Read {plural(len(tasks), 'task')} from a saved run"
    text += ". The duration is the time from delivery to acknowledgement"
    if left := len(arrived) - len(tasks):
        text += f". Skipped {plural(left, 'task')} that didn't finish"
    empty: list[object] = [None] * len(ATTRIBUTE_FIELDS)
    attributes = [saved_attributes.get(task, empty) for task in task_ids]
    return RecordedWorkload(times[:, 0] - times[0, 0], times[:, 1], began, text), attributes


def _time(value: str | float) -> float:
    seconds = float(value)
    if not abs(seconds) < LATEST:
        raise ValueError(f"{value!r} is not a valid time")
    return seconds
