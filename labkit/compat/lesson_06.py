"""Helpers that only earlier releases of lesson 06's notebook use."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from labkit import tasks
from labkit.base.waiting import becomes_true
from labkit.errors import ProgramError
from labkit.exercises.shared.supervisor import END_TIMEOUT
from labkit.lab import Lab
from labkit.programs.program import Program
from labkit.tasks import Task

mails = [tasks.job("mail", {"to": f"{number}@x.org"}, cost=2, job_id=str(number)) for number in range(1, 9)]

# For a quorum queue of RabbitMQ 4.3 or later; the delays in milliseconds. https://www.rabbitmq.com/docs/quorum-queues
own_delay = {
    "x-delayed-retry-type": "all",
    "x-delayed-retry-min": 300,
    "x-delayed-retry-max": 800,
}

now = time.monotonic


def three_jobs(path: Path) -> list[Task]:
    """Return a job that works, one that no worker can do, and one that works as soon as the file exists."""
    operations: list[tuple[str, dict[str, Any]]] = [
        ("sum", {"start": 1, "end": 9}),
        ("dance", {}),
        ("read", {"path": str(path)}),
    ]
    return [tasks.job(name, payload, job_id=str(n)) for n, (name, payload) in enumerate(operations, 1)]


def report() -> Path:
    """Return the path of a file that does not exist yet, in a new folder."""
    return Path(tempfile.mkdtemp(prefix="labkit-")) / "report.txt"


def restart_whenever_it_ends(lab: Lab, worker: Program, until: Callable[[], bool]) -> int:
    """Start worker.py again whenever it ends, as systemd does, ``until`` this is true. Return how often it has ended.

    Prints what each process printed.
    """
    ended = 0
    running: Program | None = worker
    while running is None or not _survives(lab, running, until):
        ended += 1
        try:
            (running,) = lab.program("worker.py", consumers="mails")
        except ProgramError as error:  # it has ended within a second
            print(error.output)
            running = None
    return ended


def _survives(lab: Lab, worker: Program, until: Callable[[], bool]) -> bool:
    """Wait until the worker ends, or this is true; print what it said, and return True if it still runs."""
    lab.wait(lambda: worker.state != "running" or until(), "this worker to exit or all tasks to finish")
    # RabbitMQ may know that a worker has ended before the lab does.
    survives = not becomes_true(lambda: worker.state != "running", END_TIMEOUT)
    print(worker.output)
    return survives


def why_parked(lab: Lab, parked: str) -> set[str]:
    """Return the first word of the x-error of the first message in the queue; the message stays there."""
    with lab.channel() as channel:
        _, properties, _ = channel.basic_get(parked)  # back in the queue when the channel closes
    word = str(((properties and properties.headers) or {}).get("x-error", "")).split()[:1]
    return {form for one in word for form in (one, one.rstrip(":"))}
