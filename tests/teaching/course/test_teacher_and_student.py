"""A teacher adapts a lesson, writes another and checks both; then a student takes them on a real broker."""

import contextlib
import os
import re
import shutil

import nbformat
import pytest
from support.commands.terminal import labkit
from support.notebooks.changed_lessons import YOUR_VERSION, Learner
from support.notebooks.kernels import client_of, kernel_of
from support.teaching.courses import edit

from labkit.setup.course_folder import COURSE_VARIABLE
from labkit.teaching.course.new_course import create_course

SECTIONS = """title setup worker-file own who who-run who-outcome surprise surprise-ask surprise-run surprise-outcome
    more more-run more-outcome turn share-try close"""
RECORD_VOTES = "lesson.votes.send = lambda kind, question, **facts: sent.append((kind, facts['answer']))"


@pytest.fixture(scope="module")
def checked(broker, tmp_path_factory):
    """A course with an adapted lesson, the example, and a copy of the example with mistakes; and the check's result."""
    folder = tmp_path_factory.mktemp("teacher") / "Kurs"
    create_course(folder)
    edit(
        folder,
        "01",
        keep=SECTIONS,
        who=[
            ("Who gets which tasks?", "Wer bekommt was?"),
            ("1 3 5 7, Ben 2 4 6 8", "1, 3, 5 und Ben 2, 4, 6"),
        ],
        who_run=[("[30, 5] * 4", "[2, 1] * 3")],
        surprise_ask=[("10 each", "je 10"), ("Ben none", "Ben keine"), ("Ada none", "Ada keine")],
        more_run=[("(1, 2, 3, 5)", "(2, 4)"), ("equal(30)", "equal(4)")],
    )
    shutil.copy(folder / "20_messages_that_expire.ipynb", folder / "21_mistakes.ipynb")
    edit(
        folder,
        "21",
        predict=[('"some of them"', '"einige"')],
        exercise=[(": seconds}", ": seconds * 1000}")],
        chart=[("timeline(run)", "timeline(rnu)")],
        checker=[('seconds * 1000}\n"""', 'seconds * 100}\n"""')],
    )
    return folder, check(broker, folder, "01", "20", "21")


def check(broker, folder, *lessons):
    # Each parallel test process has a broker of its own, so the check doesn't have to start more.
    address = {"LABKIT_BROKER": "remote", "LABKIT_AMQP_URL": broker.amqp_url}
    address["LABKIT_MANAGEMENT_URL"] = broker.management_url
    return labkit("course", str(folder), *lessons, timeout=280, **address)


@contextlib.contextmanager
def student_in(path, folder):
    notebook = nbformat.read(path, as_version=4)
    environment = {**os.environ, COURSE_VARIABLE: str(path.parent)}
    with kernel_of(client_of(notebook, folder), env=environment) as client:
        student = Learner(client, folder)
        student.run("setup")
        student.value(f"exec({f'sent = []; {RECORD_VOTES}'!r})")
        yield student
        student.run("close")


def answer(student, name, position, *cell_ids):
    """Ask for a prediction, choose an option, and run the other cells. Return what the last one shows."""
    student.run(cell_ids[0])
    student.value(f"setattr({name}, 'answer', {name}.options[{position}])")
    shown = [student.run(cell_id) for cell_id in cell_ids[1:]]
    assert student.errors == []
    return shown[-1]


def test_the_check_reports_each_mistake_by_notebook_and_cell(checked):
    _, result = checked
    assert result.returncode == 1, result.stdout + result.stderr
    assert re.findall(r"^([✔✘?]) (\d\d)_", result.stdout, re.M) == [("?", "01"), ("✔", "20"), ("✘", "21")]
    problems = dict(re.findall(r"✘ Cell (\d+).*\n((?: {6}.*\n)+)", result.stdout))
    assert list(problems) == ["6", "7", "10"]
    assert "some of them" in problems["6"]
    assert "NameError" in problems["7"]
    assert "500}" in problems["10"]
    assert result.stdout.count("starter code") == 1
    assert "“Ada 20, Ben keine” = “Ada 20, Ben none”" in result.stdout


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_the_summary_shows_a_right_answer_until_the_teacher_confirms_it(is_confirmed, broker, tmp_path):
    outcome = "Ada 1 3 5 7, Ben 2 4 6 8"
    reordered = [("Ada 1 2 3 4, Ben 5 6 7 8", "immer abwechselnd"), (outcome, "erst Ada, dann Ben")]
    if is_confirmed:
        reordered.append(("    ],", f"    ], outcomes={{{outcome!r}: 'immer abwechselnd'}},"))
    create_course(tmp_path)
    cells = "title setup worker-file own who who-run who-outcome close"
    edit(tmp_path, "01", keep=cells, who=reordered, who_run=[("[30, 5]", "[2, 1]")])

    result = check(broker, tmp_path, "01")

    assert result.returncode == 0, result.stdout + result.stderr
    summary = result.stdout.partition("✔ course.py")[2]
    assert ("No problems" in summary) == is_confirmed
    for fact in ("01_round_robin.ipynb", "erst Ada, dann Ben", outcome, "outcomes="):
        assert (fact in summary) != is_confirmed


def test_an_adapted_lesson_behaves_like_ours(checked, tmp_path):
    with student_in(checked[0] / "01_round_robin.ipynb", tmp_path) as student:
        shown = answer(student, "who", 2, "who", "who-run", "who-outcome")
        assert "✔" in shown
        assert student.value("str(run.explain())") in shown
        assert "her tasks have already been delivered" not in shown
        assert student.value("sent[-1]") == ("outcome", "Ada 1, 3, 5 und Ben 2, 4, 6")

        student.run("who-run", ("* 3", "* 2"))
        shown = student.run("who-outcome")
        assert YOUR_VERSION in shown
        assert "Ada 1 3, Ben 2 4" in shown
        assert "✔" not in shown

        shown = answer(student, "surprise", 3, "surprise-ask", "surprise-run", "surprise-outcome")
        assert "✘" in shown
        assert "What happened: Ada 20, Ben keine" in shown
        assert "She keeps all the tasks" in shown

        # The lab's checks look for a run with three workers.
        assert student.outcome("more-outcome").count("4 tasks") >= 2


def test_a_new_lesson_behaves_like_ours(checked, tmp_path):
    with student_in(checked[0] / "20_messages_that_expire.ipynb", tmp_path) as student:
        assert "✔" in answer(student, "guess", 1, "predict", "experiment", "outcome")
        faster = [("2500", "60_000"), ("cost=10", "cost=1")]
        shown = student.outcome("outcome", {"experiment": faster})
        assert YOUR_VERSION in shown
        assert "In your version: all of them" in shown

        student.run("checker")
        student.run("exercise")
        student.run("exercise", (": seconds}", ": seconds * 10}"))
        student.run("exercise", (": seconds}", ": seconds * 1000}"))
        assert student.value("[mark for _, mark in sent[-3:]]") == ["not attempted", "wrong", "right"]
        assert student.value("__import__('labkit').compare.SCENARIOS['exam'].focus") == "finish"
