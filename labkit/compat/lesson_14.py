"""Helpers that only earlier releases of lesson 14's notebook use."""

from __future__ import annotations

import requests

from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.results.run import Run


def wait_for_report(lab: Lab, address: str) -> None:
    """Wait until the web application says that a report is done."""
    lab.wait(lambda: requests.get(address, timeout=5).json()["status"].startswith("done"), "the report")


def first_payload(lab: Lab, queue: str) -> str:
    """Return the body of the oldest message in a queue, and leave it there."""
    with lab.channel() as channel:
        _, _, body = channel.basic_get(queue)
    return body.decode() if body else ""


def finished(run: Run) -> list[str]:
    """Return the tasks of a run in the order in which they were done: "1" is the first one."""
    events = run.ledger.events({Kind.FINISHED})
    return [run.ledger.label(event.task_id) for event in events if event.task_id]
