"""Lesson 14, behind a web application: what its cells need, and an exercise."""

from __future__ import annotations

import re
import time
from http import HTTPStatus
from pathlib import Path

import requests

from labkit.base.ports import LOOPBACK
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.exercise import Function, Wrong
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab

ANY_PORT = 0  # the system picks one as the server starts listening, so no other program can take it first
LISTENING = "Running on http"  # how the line begins in which Flask prints its address
STATUS_INTERVAL = 0.2  # seconds between two questions for the status of a report

texts = Texts("lesson_14")
before, pager = texts.questions("before", "pager")


def serve(lab: Lab, program: str = "web.py") -> str:
    """Start the web application with an empty queue and database, and return its address."""
    lab.queue("reports")
    Path("reports.db").unlink(missing_ok=True)
    return start_server(lab, program)


def start_server(lab: Lab, program: str = "web.py") -> str:
    """Start one process of the web application, and return its address."""
    # The application uses a tap only if one is already open.
    (web,) = lab.program(program, arguments=[ANY_PORT], tap=bool(lab.taps))
    web.wait_for(LISTENING)
    port = re.findall(rf"{LISTENING}\S+:(\d+)", web.output)[0]
    return f"http://{LOOPBACK}:{port}"


def describe_response(response: requests.Response) -> str:
    """Return the HTTP status as the predictions word it, such as "202 Accepted"."""
    status = HTTPStatus(response.status_code)
    if status is HTTPStatus.SERVICE_UNAVAILABLE:
        return "503, try again later"
    return f"{status.value} {status.phrase}"


def show_until_done(address: str) -> None:
    """Print the status of a report whenever it has changed, until the report is done or has failed."""
    shown = ""
    while not shown.startswith(("done", "failed")):
        if (status := requests.get(address, timeout=5).json()["status"]) != shown:
            print(shown := status)
        time.sleep(STATUS_INTERVAL)


# ---------------------------------------------------------------- order

_REPORT = "r1"


@texts.exercise
def order(answer: Function) -> str:
    status: dict[str, str] = {}

    def save(report: str, what: str) -> None:
        status[report] = what

    def publish(report: str) -> None:
        if report not in status:
            save(report, "done")  # a quick worker: the report is finished before publish() returns

    reply, code = _answer(call_function(answer, _REPORT, save, publish))
    if status.get(_REPORT) is None:
        raise Wrong("The report isn't in the database, so a customer who asks for its status gets a 404.")
    if status[_REPORT] == "waiting" and _published_first(answer):
        raise Wrong(
            "A fast worker had already saved 'done', and then your function overwrote it with 'waiting'. Now the"
            " customer waits forever."
        )
    if code != 202:
        raise Wrong(
            f"Your function responded with {code}. Which status code means 'accepted, but not done yet'?"
        )
    if _REPORT not in str(reply):
        raise Wrong("The response doesn't include the report's id, so the customer can't ask for the report.")

    def refuse(report: str) -> None:
        raise ConnectionError("RabbitMQ is down")

    try:
        _, code = _answer(call_function(answer, _REPORT, save, refuse))
    except Wrong as error:
        if "RabbitMQ is down" not in str(error):
            raise
        raise Wrong(
            "RabbitMQ was down, so publish() raised an error and the customer saw an error page."
        ) from error
    if code != 503:
        raise Wrong(
            f"RabbitMQ was down, and your function responded with {code}."
            " Which status code means 'not now, try again later'?"
        )
    if status[_REPORT] == "waiting":
        raise Wrong(
            "RabbitMQ was down, but the database still says 'waiting'. No worker will ever generate this report."
        )
    return "Your function saves the status first. It returns 202 if RabbitMQ has the task, and 503 otherwise."


def _published_first(order: Function) -> bool:
    """Return True if the function publishes before it saves."""
    calls: list[str] = []
    call_function(order, _REPORT, lambda *_: calls.append("save"), lambda *_: calls.append("publish"))
    return calls[:1] == ["publish"]


def _answer(returned: object) -> tuple[object, object]:
    """Return the answer and its status; raise Wrong unless the function has returned both."""
    if not isinstance(returned, tuple) or len(returned) != 2:
        raise Wrong('Return both the body and the status code, as Flask expects: {"id": report}, 202.')
    return returned
