"""Lesson 14's exercise rejects each missing safeguard for the true reason, and accepts any correct handler."""

import sys
from pathlib import Path

import pytest
from support.notebooks.exercise_answers import accepted, refused, solution, written
from support.notebooks.lessons import FOLDER

from labkit.exercises import lesson_14

pytestmark = pytest.mark.usefixtures("broker")

NOTEBOOK = FOLDER / "14_behind_a_web_application.ipynb"
EXERCISE = lesson_14.order_report
# The check always connects with a pika.Connection.
THREADED = [False]
HEAD = "def order_report(year):\n"
IMPORTS = "from queue import Empty\nfrom pika.exceptions import AMQPError\n"
MARK = "    if reports.mark_waiting(year):\n"
IS_NEW = '    if reports.status(year) in ("not ordered", "failed"):\n'
CANCEL = "reports.cancel(year)"
ACCEPT = '    return {"status": reports.status(year)}, 202'


def handler(changes):
    return solution(EXERCISE, {HEAD: IMPORTS + HEAD, **changes})["order_report"]


WRONG = {
    "ConnectionError": ({"Exception": "ConnectionError"}, "raised pika.exceptions.AMQPConnectionError"),
    "only pika's errors": ({"Exception": "AMQPError"}, "queue was full, so publish raised RuntimeError"),
    "no Empty": (
        {"Exception": "(AMQPError, RuntimeError)"},
        "confirm was lost, so publish raised queue.Empty",
    ),
    "no TimeoutError": ({"Exception": "(AMQPError, RuntimeError, Empty)"}, "raised TimeoutError"),
    "no lookup error": ({"Exception": "(AMQPError, RuntimeError, Empty, OSError)"}, "WorkflowFailed"),
    "no cancel": ({CANCEL: "pass"}, "still says 'waiting'"),
    "unconditional failure": ({CANCEL: 'reports.save(year, "failed")'}, "overwrote it with 'failed'"),
    "cancel in two steps": (
        {CANCEL: 'reports.status(year) == "waiting" and reports.save(year, "failed")'},
        "overwrote it with 'failed'",
    ),
    "a status that blocks reordering": (
        {CANCEL: 'reports.save(year, "error")'},
        "again, but no task arrived",
    ),
    "save after publish": (
        {MARK: IS_NEW, ACCEPT: f'        reports.save(year, "waiting")\n{ACCEPT}'},
        "overwrote it with 'waiting'",
    ),
    "check and save in two steps": (
        {MARK: f'{IS_NEW}        reports.save(year, "waiting")\n'},
        "same time, and your function published 2 tasks",
    ),
    "a lock instead of one statement": (
        {
            "import Empty": "import Empty\nfrom threading import Lock\nlock = Lock()",
            MARK: "    with lock:\n"
            f'    {IS_NEW}            reports.save(year, "waiting")\n            is_new = True\n'
            "        else:\n            is_new = False\n    if is_new:\n",
        },
        "another server took an order for the same report",
    ),
    "no check": ({"mark_waiting(year)": "mark_waiting(year) or True"}, "published another task"),
    "no second try": (
        {MARK: '    if reports.status(year) != "failed" and reports.mark_waiting(year):\n'},
        "failed report again",
    ),
    "no save": ({MARK: IS_NEW}, "status is 'not ordered'"),
    "wrong queue": ({'publish("reports"': 'publish("tasks"'}, "no task arrived in the queue 'reports'"),
    "wrong body": ({"str(year)": 'f"report {year}"'}, "expects only the year"),
    "a number as the body": ({"str(year)": "year"}, "publish raised TypeError"),
    "200": ({"202": "200"}, "responded with 200"),
    "202 after a failure": ({"503": "202"}, "unreachable, and your function responded with 202"),
    "no response": ({ACCEPT: ""}, "return a body and a status code"),
    "a typo": ({CANCEL: "reports.cancle(year)"}, "raised AttributeError"),
    "an exit": ({CANCEL: "raise SystemExit"}, "raised SystemExit"),
}


@pytest.mark.parametrize(("changes", "reason"), WRONG.values(), ids=WRONG)
def test_a_wrong_answer_is_refused_with_the_reason(changes, reason):
    refused(EXERCISE, handler(changes), reason, only=THREADED)


WITH_FLASKS_HELPERS = """
from flask import abort, jsonify

def order_report(year):
    if not reports.mark_waiting(year):
        return "", 202
    try:
        publish(queue="reports", task_id=f"{year}")
    except:
        reports.query("delete from reports where year = ? and status = 'waiting'", year)
        abort(503)
    response = jsonify(id=year)
    response.status_code = 202
    return response
"""
WITH_OWN_IMPORTS = """
import publisher as rabbit
from reports import cancel, mark_waiting

def published(year):
    for attempt in range(2):
        try:
            rabbit.publish("reports", str(year).encode())
            return True
        except Exception:
            pass
    cancel(year)
    return False

def order_report(year):
    failed = mark_waiting(year) and not published(year)
    return {"id": year}, 503 if failed else 202, {"Location": f"/reports/{year}"}
"""


@pytest.fixture
def importable_programs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    for name in ("reports.py", "publisher.py"):
        Path(name).write_text(written(NOTEBOOK, name)[0], encoding="utf-8")
    yield
    for module in ("reports", "publisher"):
        sys.modules.pop(module, None)


@pytest.mark.parametrize(
    "source",
    [written(NOTEBOOK, "web.py")[0], WITH_FLASKS_HELPERS, WITH_OWN_IMPORTS],
    ids=["web.py", "Flask's helpers", "own imports"],
)
def test_a_correct_answer_is_accepted_and_the_learners_names_and_files_stay_as_they_were(
    source, importable_programs
):
    names = {"__name__": "learner"}
    exec(source, names)
    before = dict(names)
    accepted(EXERCISE, names["order_report"], only=THREADED)
    assert names == before
    assert not Path("reports.db").exists()
