"""Read the Standard Workload Format (SWF) of the Parallel Workloads Archive.

Each line has 18 numbers, -1 means unknown, and comments start with a semicolon. The format is defined at
https://www.cs.huji.ac.il/labs/parallel/workload/swf.html.
"""

import io
import itertools
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import pandas as pd

from labkit.base.words import brief, plural
from labkit.errors import UsageError
from labkit.tasks.reading.arrivals import Arrivals
from labkit.tasks.reading.caveat import Caveat
from labkit.tasks.reading.columns import Chosen
from labkit.tasks.reading.durations import Durations
from labkit.tasks.reading.table import SHEETS, opened, read_beginning
from labkit.tasks.reading.times import LATEST
from labkit.tasks.reading.values import EARLIEST
from labkit.tasks.task import MAX_COUNT

FIELD_COUNT = 18
COLUMNS = [f"column {number}" for number in range(1, FIELD_COUNT + 1)]
JOB = "column 1"
SUBMIT_TIME = "column 2"
WAIT_TIME = "column 3"
RUN_TIME = "column 4"
PROCESSORS = "column 5"
REQUESTED_PROCESSORS = "column 8"
STATUS = "column 11"
USER = "column 12"
PARTIAL_STATUSES = (2, 3, 4)  # the line describes one part of a preempted job

_NUMBER = r"-?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?"
_JOB_START = re.compile(rf"(?:{_NUMBER}\s+){{3}}{_NUMBER}")
_JOB = re.compile(rf"(?:{_NUMBER}\s+){{{FIELD_COUNT - 1}}}{_NUMBER}")
_UNKNOWN = re.compile(r"\s-1(?:\.0*)?(?!\S)")
_HEADER = re.compile(r";\s*(?:Version|Computer|UnixStartTime|Max(?:Jobs|Nodes|Procs)):")
_START_TIME = re.compile(r"\s*UnixStartTime:\s*(\d{1,10})\b")


@dataclass
class JobLog:
    """One row for each job, with NaN for an unknown value, and ``clauses`` that say what was read."""

    jobs: pd.DataFrame
    clauses: list[str]

    def times(self) -> tuple[Arrivals, Durations]:
        """Return when each job arrived, and how long it ran."""
        submitted = self.jobs[SUBMIT_TIME].to_numpy()
        arrivals = Arrivals(
            submitted,
            starts=submitted + self.jobs[WAIT_TIME].to_numpy(),
            stand_ins=np.zeros(len(submitted), bool),
            source=f"`{SUBMIT_TIME}` (the submit time)",
            column=SUBMIT_TIME,
        )
        source = f"`{RUN_TIME}` (the run time), in seconds"
        return arrivals, Durations(self.jobs[RUN_TIME].to_numpy(), source, self._caveats())

    def _caveats(self) -> list[Caveat]:
        """Return a warning if any jobs need several processors."""
        processors = self.jobs[PROCESSORS].fillna(self.jobs[REQUESTED_PROCESSORS])
        count = int((processors > 1).sum())
        if not count:
            return []
        caveat = Caveat(
            f"{plural(count, 'job')} needed more than one processor, but the lab runs each job on a single worker.",
            in_file="Read the number of workers as jobs running at the same time, not as processors.",
            assumption="each job needs one worker",
        )
        return [caveat]


def is_standard_workload(path: Path, chosen: Chosen, unit: str) -> bool:
    """Return True if the file is to be read in the Standard Workload Format.

    If the user's columns or ``unit`` contradict the format, a tab-separated file is read as an ordinary table instead.
    Any other file in this format then raises UsageError.
    """
    if path.suffix.lower() in SHEETS:
        return False
    beginning, _ = read_beginning(path)
    lines = [line.strip() for line in beginning.splitlines() if line.strip()]
    first_job = next((line for line in lines if not line.startswith(";")), "")
    if ".swf" in map(str.lower, path.suffixes) or any(map(_HEADER.match, lines)):
        has_only_header = not first_job and any(map(_HEADER.match, lines[:1]))
        is_standard = has_only_header or bool(_JOB_START.match(first_job))
    else:
        # Any table may happen to have 18 columns, so it takes a comment or a -1 as well.
        has_signs = beginning.lstrip().startswith(";") or bool(_UNKNOWN.search(first_job))
        is_standard = has_signs and bool(_JOB.fullmatch(first_job))
    if not is_standard:
        return False
    columns = replace(chosen, arrival=chosen.arrival or SUBMIT_TIME, took=chosen.took or RUN_TIME)
    if columns == Chosen(SUBMIT_TIME, RUN_TIME) and unit in ("", "s"):
        return True
    if "\t" in first_job and chosen.names:
        return False
    raise UsageError(
        f"{path.name} is in the Standard Workload Format, so the arrival time is {SUBMIT_TIME} and the duration is"
        f" {RUN_TIME}, both in seconds.",
        do="Leave out the arrival, took, start, end and unit options.",
    )


def read_log(path: Path) -> JobLog:
    """Return the jobs that have a submit time and a run time. Raise UsageError if none does, or a line is invalid."""
    _, encoding = read_beginning(path)
    with opened(path) as file, io.TextIOWrapper(file, encoding, errors="replace") as lines:
        log = JobLog(_parse(path.name, lines), ["The file is in the Standard Workload Format"])
    _merge_parts(log)
    for column, noun in ((RUN_TIME, "run time"), (SUBMIT_TIME, "submit time")):
        is_unknown = log.jobs[column].isna()
        if is_unknown.any():
            log.clauses.append(f"Skipped {plural(is_unknown.sum(), 'job')} whose {noun} is unknown")
            log.jobs = log.jobs[~is_unknown]
    if log.jobs.empty:
        raise _no_jobs(path.name)
    return log


def _parse(name: str, lines: Iterable[str]) -> pd.DataFrame:
    """Return a row for each line. The submit times count from 1970 if the header says when the log starts."""
    start_time = 0
    last_line = ""
    last_number = 0

    def job_lines() -> Iterator[str]:
        nonlocal start_time, last_line, last_number
        for number, line in enumerate(lines, 1):
            values, _, comment = line.strip().partition(";")
            if values:
                last_line = values
                last_number = number
                yield values
            elif not last_number and (header := _START_TIME.match(comment)):
                start_time = int(header[1])
        if not last_number:
            raise _no_jobs(name)

    try:
        first_lines = itertools.islice(job_lines(), MAX_COUNT + 1)
        numbers = np.loadtxt(first_lines, comments=None, usecols=range(FIELD_COUNT), ndmin=2)
    except UsageError:
        raise
    except ValueError as error:
        raise UsageError(
            f"Line {last_number:,} of {name} doesn't have the {FIELD_COUNT} numbers of the Standard Workload Format:"
            f" {brief(' '.join(last_line.split()), 80)}.",
            do="Correct or remove that line. Use -1 for an unknown value.",
        ) from error
    if len(numbers) > MAX_COUNT:
        raise UsageError(f"{name} has more than {MAX_COUNT:,} lines.", do="Use a shorter part of the log.")
    numbers[(numbers < 0) | np.isinf(numbers)] = np.nan
    rows = pd.DataFrame(numbers, columns=COLUMNS, copy=False)
    # Submit times that are Unix timestamps already include the start time.
    if rows[SUBMIT_TIME].min() < min(start_time, EARLIEST):
        rows[SUBMIT_TIME] += start_time
    if rows[SUBMIT_TIME].max() >= LATEST:
        raise UsageError(
            f"{name} has a submit time in the year 2100 or later.",
            do=f"Check that the times in {SUBMIT_TIME} are in seconds.",
        )
    return rows


def _merge_parts(log: JobLog) -> None:
    """Leave one row for each preempted job: its summary line if it has one, or else the sum of its parts."""
    is_part = log.jobs[STATUS].isin(PARTIAL_STATUSES) & log.jobs[JOB].notna()
    if not is_part.any():
        return
    parts = log.jobs[is_part]
    summaries = log.jobs[~is_part]
    by_job = parts[~parts[JOB].isin(summaries[JOB])].groupby(JOB)
    merged = by_job.first()
    merged[RUN_TIME] = by_job[RUN_TIME].sum().where(by_job[RUN_TIME].count() == by_job.size())
    jobs = pd.concat([summaries, merged.reset_index()], ignore_index=True)
    if len(jobs) < len(log.jobs):
        log.clauses.append("A job that ran in several parts counts as one task")
    log.jobs = jobs.sort_values(JOB, kind="stable")


def _no_jobs(name: str) -> UsageError:
    return UsageError(
        f"{name} has no job with both a submit time ({SUBMIT_TIME}) and a run time ({RUN_TIME}).",
        do="Use a log of jobs that have finished.",
    )
