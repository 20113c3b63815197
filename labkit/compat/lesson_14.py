"""Helpers that only earlier releases of lesson 14's notebook use."""

from __future__ import annotations

import time

import requests

from labkit import lesson
from labkit.compat.exercises import Replaced
from labkit.exercises import lesson_14
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.results.one_run.run import Run

order = Replaced("Take an order", "lesson_14.order_report")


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


def show_until_done(address: str) -> None:
    """Print the status of a report whenever it has changed, until the report is done or has failed."""
    shown = ""
    while not shown.startswith(("done", "failed")):
        if (status := requests.get(address, timeout=5).json()["status"]) != shown:
            print(shown := status)
        time.sleep(lesson_14.POLL_INTERVAL)


def reveal_click(lab: Lab, prediction: Prediction, response: requests.Response, took: float = 0.0) -> None:
    """Show the outcome for “Order a report”."""
    took = took or response.elapsed.total_seconds()
    prediction.reveal(
        lesson_14.describe_response(response),
        "RabbitMQ holds the task until a worker starts, and meanwhile the browser polls for the status.",
        measured=f"The response took {took * 1000:.0f} ms.",
        restated="What did the browser get?",
    )
    lesson.claims(
        lab,
        {
            "the response was 202 Accepted": (response.status_code, 202),
            "the response arrived within two seconds": Timed(took < 2),
        },
    )
