"""Lesson 14, behind a web application: what its cells need, and an exercise."""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path

import requests

from labkit.base.ports import LOOPBACK
from labkit.exercises.lesson_14.order_check import check_order
from labkit.exercises.shared.exercise import Function
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.lesson.experiment_files import clear_results
from labkit.lesson.program_file import back_up

ANY_PORT = 0  # the system picks one as the server starts listening, so no other program can take it first
LISTENING = "Running on http"  # how the line begins in which Flask prints its address
POLL_INTERVAL = 0.2  # seconds between two requests for the status of a report
POLL_TIMEOUT = 20.0  # seconds without a change after which the browser stops polling
FINAL_STATUSES = ("done", "failed", "not ordered")
NO_STATUS = "no status"
DATABASE = Path("reports.db")
OUTAGE_FILE = Path("outage")  # report_worker.py fails while this file exists

texts = Texts("lesson_14")
before, pager = texts.questions("before", "pager")


def serve(lab: Lab, program: str = "web.py") -> str:
    """Start the web application with an empty queue and database, and return its address."""
    lab.queue("reports")
    clear_results(DATABASE, [DATABASE])
    _end_outage()
    return start_server(lab, program)


def start_server(lab: Lab, program: str = "web.py") -> str:
    """Start one process of the web application, and return its address."""
    (web,) = lab.program(program, arguments=[ANY_PORT])
    web.wait_for(LISTENING)
    port = re.findall(rf"{LISTENING}\S+:(\d+)", web.output)[0]
    return f"http://{LOOPBACK}:{port}"


@contextmanager
def limit_queue(lab: Lab, max_length: int) -> Iterator[None]:
    """Make the queue refuse new messages during this block whenever ``max_length`` are ready in it."""
    policy = lab.policy("full-queue", "reports", {"max-length": max_length, "overflow": "reject-publish"})
    try:
        yield
    finally:
        lab.management.delete_policy(policy)


@contextmanager
def outage() -> Iterator[None]:
    """Make every report that the worker finishes during this block fail."""
    OUTAGE_FILE.touch()
    try:
        yield
    finally:
        _end_outage()


def _end_outage() -> None:
    # The lesson's own file is empty.
    if OUTAGE_FILE.is_file() and OUTAGE_FILE.stat().st_size:
        print(f"This lesson uses the name {OUTAGE_FILE}, so your file is now in {back_up(OUTAGE_FILE)}.")
    OUTAGE_FILE.unlink(missing_ok=True)


def poll(url: str, timeout: float = POLL_TIMEOUT) -> list[requests.Response]:
    """Request a report's status until it's final, or hasn't changed for ``timeout`` seconds.

    Returns:
        The first response, and each later one whose status differs from the one before.
    """
    responses = [requests.get(url, timeout=timeout)]
    deadline = time.monotonic() + timeout
    while responses[-1].ok and status_in(responses[-1]) not in FINAL_STATUSES and time.monotonic() < deadline:
        time.sleep(POLL_INTERVAL)
        response = requests.get(url, timeout=timeout)
        if status_in(response) != status_in(responses[-1]):
            responses.append(response)
            deadline = time.monotonic() + timeout
    return responses


def status_in(response: requests.Response) -> str:
    """Return the report's status from the body of a response. An error page has none."""
    try:
        return str(response.json()["status"])
    except ValueError, KeyError, TypeError:
        return NO_STATUS


def show_responses(responses: list[requests.Response]) -> None:
    """Print one line for each click, and one for each stretch of polling."""
    lines: list[str] = []
    previous = ""
    for response in responses:
        request = f"{response.request.method:4} {response.request.path_url}"
        if request == previous and response.request.method == "GET" and response.ok:
            lines[-1] += f" → {status_in(response)}"
        else:
            lines.append(f"{request}  {response.status_code}  {status_in(response)}")
        previous = request
    print("\n".join(lines))


def describe_response(response: requests.Response) -> str:
    """Return the HTTP status as the predictions word it, such as "202 Accepted"."""
    status = HTTPStatus(response.status_code)
    if status is HTTPStatus.SERVICE_UNAVAILABLE:
        return "503, try again later"
    return f"{status.value} {status.phrase}"


@texts.exercise
def order_report(answer: Function) -> str:
    check_order(answer)
    return (
        "Each order publishes one task, and a worker's progress is never overwritten. After a failed publish, the"
        " customer gets a 503 and can try again. Your function can replace the one in web.py."
    )
