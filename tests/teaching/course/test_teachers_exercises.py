"""Exercises and predictions work as teachers write them."""

from types import SimpleNamespace

import pytest

from labkit import lesson
from labkit.errors import UsageError
from labkit.exercises import Exercise, Mark, lesson_08
from labkit.lesson import changes
from labkit.teaching.course.solutions import check_solution, solution_checks

SOLUTIONS = [
    "def arguments():\n    return 5",
    "\n    def arguments(sizes=(1, 2), *, unit='ms') -> int:\n        return 5\n",
    "def helper(first, second):\n    return first + second\n\ndef arguments():\n    return helper(2, 3)",
    "def renamed():\n    return 5",
]


def exercise(solution):
    return Exercise("Five", lambda answer: answer() == 5, hints="Count.", solution=solution)


@pytest.mark.parametrize("solution", SOLUTIONS)
def test_a_right_solution_is_accepted_however_it_is_written(solution, capsys):
    check_solution(exercise(solution), "arguments", {})
    assert "✔" in capsys.readouterr().out


@pytest.mark.parametrize("solution", ["def arguments():\n    return 4", "return 5", "first = 1\nsecond = 2"])
def test_a_wrong_solution_is_reported_even_if_the_notebook_has_a_right_answer(solution):
    with pytest.raises(UsageError, match="Five"):
        check_solution(exercise(solution), "arguments", {"arguments": lambda: 5})


def test_our_exercises_without_a_complete_solution_are_not_reported(capsys):
    check_solution(lesson_08.incident, "cause", {})
    assert capsys.readouterr().out == ""


def test_a_checker_that_returns_false_rejects_the_answer():
    assert exercise(SOLUTIONS[0]).check(lambda: 4).mark is Mark.WRONG


def test_every_check_in_a_cell_is_found():
    assert len(solution_checks("a.check(f)\nresult = lesson_01.b.check(g)\nincident.check()")) == 2
    assert solution_checks("%%keep 01 worker.py\na.check(f)") == []


def test_the_teachers_explanation_and_option_replace_the_labs(monkeypatch, capsys):
    monkeypatch.setattr(changes, "current", changes.CellOutcome(adapted=True))
    guess = lesson.predict("Wie viele?", options=["keine", "alle"], why="Darum.", outcomes={"none": "keine"})
    guess.answer = "keine"
    guess.reveal("none", "All eight were lost.")
    shown = capsys.readouterr().out
    assert "✔" in shown
    assert "Darum." in shown
    assert "eight" not in shown


@pytest.mark.parametrize("holds", [True, False])
def test_the_labs_checks_neither_fail_nor_vouch_for_a_teachers_experiment(holds, monkeypatch, capsys):
    monkeypatch.setattr(changes, "current", changes.CellOutcome(adapted=True))
    lesson.claims(SimpleNamespace(version=(4, 2)), {"all eight tasks were done": holds})
    assert changes.NO_SUMMARY in capsys.readouterr().out


def test_a_translated_table_is_judged_cell_by_cell(monkeypatch, capsys):
    wording = {"rows": ["durable", "transient"], "columns": ["queue"], "options": ["kept", "lost"]}
    monkeypatch.setattr(changes, "current", changes.CellOutcome(wording=wording))
    guess = lesson.predict("Was bleibt?", grid=(["fest", "flüchtig"], ["Queue"]), options=["da", "weg"])
    guess.answer = {("fest", "Queue"): "da", ("flüchtig", "Queue"): "da"}
    guess.reveal({("durable", "queue"): "kept", ("transient", "queue"): "lost"})
    assert "1 of 2" in capsys.readouterr().out
