"""Generate the example job history for the section "Which strategy suits my workload?"."""

import csv
import io
import random
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import NamedTuple

from labkit.base.learner_files import moved_to_backup, reporting_write_errors
from labkit.base.shared_files import write_if_changed

FILE_NAME = "example_day.csv"
# With some seeds, the lesson's short race hinges on whether a worker is free a millisecond before an email arrives.
SEED = 9
OPENING = datetime(2026, 3, 2, 8)
HOUR = 3600.0  # seconds
OPEN_HOURS = 10
CUSTOMERS = {"Megastore": 5, "Bakery": 2, "Florist": 2, "Bookshop": 1, "Garage": 1}  # with their weights
EMAILS = 5000
EMAIL_SECONDS = (2.0, 6.0)  # the shortest and the longest
REPORT_SECONDS = (20.0, 60.0)
REPORTS_PER_BATCH = 20
BATCH_SPACING = 0.5  # seconds between the reports in a batch


class Job(NamedTuple):
    """One row of the file. ``arrival`` is in seconds after ``OPENING``."""

    arrival: float
    seconds: float
    customer: str
    task_class: str


def write_example_day() -> Path:
    """Write a made-up day of jobs to ``example_day.csv``, the same each time, and return the file's path.

    If the learner has edited that file, it is kept under another name.
    """
    path = Path(FILE_NAME)
    content = _csv_text().encode()
    with reporting_write_errors(f"{path} can't be saved"):
        if path.exists() and path.read_bytes() != content:
            with moved_to_backup(path) as backup:
                write_if_changed(path, content)
            print(f'Your edited {path} was renamed to {backup}. To use it, set file = "{backup}".')
        else:
            write_if_changed(path, content)
    return path


def _csv_text() -> str:
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(["enqueued_at", "duration_s", "customer", "class"])
    for job in sorted(_jobs(random.Random(SEED))):
        arrival = (OPENING + timedelta(seconds=job.arrival)).isoformat(" ", "milliseconds")
        writer.writerow([arrival, f"{job.seconds:.2f}", job.customer, job.task_class])
    return text.getvalue()


def _jobs(generator: random.Random) -> Iterator[Job]:
    """Yield emails that peak around midday, and a batch of Megastore's reports every hour."""
    for customer in generator.choices(list(CUSTOMERS), list(CUSTOMERS.values()), k=EMAILS):
        arrival = generator.triangular(0, OPEN_HOURS * HOUR)
        yield Job(arrival, generator.uniform(*EMAIL_SECONDS), customer, "email")
    for hour in range(OPEN_HOURS):
        for number in range(REPORTS_PER_BATCH):
            arrival = hour * HOUR + number * BATCH_SPACING
            yield Job(arrival, generator.uniform(*REPORT_SECONDS), "Megastore", "report")
