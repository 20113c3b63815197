"""Predictions are shown beside the outcome, in a notebook and in a terminal."""

import subprocess
import sys

import pytest

from labkit import lesson
from labkit.errors import UsageError
from labkit.lesson.given_answers import GivenAnswers

OPTIONS, NUMBER = {"options": ["Ada", "Ben"]}, {"number": True, "within": 0.1, "unit": "tasks"}
GRID = {"grid": (["durable", "not"], ["message"])}
KEPT, LOST = {("durable", "message"): "kept", ("not", "message"): "kept"}, {("not", "message"): "lost"}


def test_a_prediction_is_asked_without_waiting(capsys):
    prediction = lesson.predict("Who gets more?", **OPTIONS)
    assert capsys.readouterr().out == "Predict: Who gets more?\n  - Ada\n  - Ben\n"
    assert prediction.answer is None


@pytest.mark.parametrize(
    ("asked", "answer", "outcome", "said"),
    [
        (
            OPTIONS,
            "Ben",
            "Ada",
            "You predicted: Ben\n  What happened: Ada\n✘ Not what you predicted.\nShe was first.",
        ),
        (OPTIONS, "Ada", "Ada", "✔ Just as you predicted."),
        (
            NUMBER,
            95,
            100,
            "You predicted: 95 tasks\n  What happened: 100 tasks\n✔ Close to what you predicted.",
        ),
        (NUMBER, 80, 100, "✘"),
        (
            GRID,
            KEPT,
            KEPT | LOST,
            "kept (✔ as you predicted)\n  not, message: lost (✘ you predicted: kept)\nYou predicted 1 of 2",
        ),
    ],
)
def test_the_prediction_is_shown_beside_the_outcome(asked, answer, outcome, said, capsys):
    prediction = lesson.predict("Who gets more?", **asked)
    prediction.reveal(outcome)
    shown = capsys.readouterr().out
    assert "redicted" not in shown and "✘" not in shown, "no answer is not called wrong"
    prediction.answer = answer
    prediction.reveal(outcome, "She was first.")
    assert said in capsys.readouterr().out


def test_a_prediction_without_possible_answers_is_refused():
    with pytest.raises(UsageError, match="options"):
        lesson.predict("What?")
    with pytest.raises(UsageError, match="fraction"):  # one task more or less would be any number at all
        lesson.predict("How many?", number=True, within=1)


# ---------------------------------------------------------------- in a notebook


class FakeNotebook:
    def __init__(self, monkeypatch):
        import IPython.display

        self.shown = []
        for module in ("labkit.lesson.asking", "labkit.base.notebook"):
            monkeypatch.setattr(f"{module}.in_notebook", lambda: True)
        monkeypatch.setattr(IPython.display, "display", lambda thing, **more: self.shown.append(thing))

    def widget(self, kind):
        import ipywidgets

        view = self.shown[-1]["application/vnd.jupyter.widget-view+json"]
        found = [ipywidgets.widget_serialization["from_json"](f"IPY_MODEL_{view['model_id']}", None)]
        while found:
            here = found.pop()
            if type(here).__name__ == kind:
                return here
            found += getattr(here, "children", ())
        raise AssertionError(f"no {kind} shown")


@pytest.fixture
def notebook(monkeypatch):
    monkeypatch.setattr("labkit.lesson.predictions.answers", GivenAnswers())
    return FakeNotebook(monkeypatch)


def test_a_radio_button_sets_the_answer(notebook):
    prediction = lesson.predict("Who?", options=["Ada", "Ben"])
    buttons = notebook.widget("RadioButtons")
    assert buttons.value is None
    buttons.value = "Ben"
    assert prediction.answer == "Ben"
    assert "Ben" in prediction._note.widget.value and "Shift+Enter" in prediction._note.widget.value
    prediction.reveal("Ada")
    assert "Ben" in prediction._note.widget.value and "Shift+Enter" not in prediction._note.widget.value


def test_a_question_that_is_run_again_keeps_its_answer_unless_it_has_other_options(notebook):
    """A click on an answer selects the question's cell, and Shift+Enter then runs that cell."""

    def ask():
        return [
            lesson.predict("Which one?", options=["this", "that"]),
            lesson.predict("How many?", number=True),
            lesson.predict("Where?", grid=(["a", "b"], ["it is"]), options=["here", "there"]),
        ]

    answers = "that", 3, {("a", "it is"): "there"}
    for prediction, answer in zip(ask(), answers, strict=True):
        prediction.answer = answer
    again = ask()
    assert [prediction.answer for prediction in again] == [*answers]
    assert again[0]._entries[0].value == "that" and again[1]._entries[0].value == "3"
    assert [menu.value for menu in again[2]._entries] == ["there", "?"]
    again[0].reveal("this")
    assert lesson.predict("Which one?", options=["that", "another"]).answer is None
    assert ask()[0].answer == "that"


@pytest.mark.parametrize(
    ("typed", "answer"),
    [
        ("10", 10),
        (" 2.5 ", 2.5),
        ("2,5", 2.5),
        ("3,050", 3050),
        ("ten", None),
        ("", None),
        ("1e999", None),
        ("nan", None),
    ],
)
def test_only_a_typed_number_sets_the_answer(notebook, typed, answer):
    prediction = lesson.predict("How many?", number=True)
    notebook.widget("Text").value = typed
    assert prediction.answer == answer


def test_a_cell_of_a_grid_can_be_answered_and_taken_back(notebook):
    prediction = lesson.predict("What survives?", grid=(["durable"], ["message"]))
    choice = notebook.widget("Dropdown")
    choice.value = "lost"
    assert prediction.answer == {("durable", "message"): "lost"}
    choice.value = "?"
    assert prediction.answer is None


def test_a_grid_shows_the_rows_that_were_measured_if_they_are_not_those_of_the_question(capsys):
    prediction = lesson.predict("In order?", grid=(["prefetch 1"], ["order"]), options=["kept", "broken"])
    capsys.readouterr()
    prediction.reveal({("prefetch 5", "order"): "broken"})
    shown = capsys.readouterr().out
    assert "prefetch 5, order: broken" in shown and "prefetch 1" not in shown


def test_a_prediction_cannot_be_changed_after_the_outcome(notebook):
    for kind, asked in (
        ("RadioButtons", {"options": ["Ada", "Ben"]}),
        ("Text", {"number": True}),
        ("Dropdown", {"grid": (["durable"], ["message"])}),
    ):
        prediction = lesson.predict("What happens?", **asked)
        entry = notebook.widget(kind)
        assert not entry.disabled
        prediction.reveal({("durable", "message"): "kept"} if kind == "Dropdown" else 3)
        assert entry.disabled


def test_question_and_outcome_are_readable_without_a_kernel(notebook):
    prediction = lesson.predict("Is 1 < 2?", options=["yes", "<no>"])
    shown = notebook.shown[-1]
    assert "<li>yes</li>" in shown["text/html"] and "&lt;no&gt;" in shown["text/html"]
    assert shown["text/plain"] == "Predict: Is 1 < 2?\n  - yes\n  - <no>"
    prediction.reveal("yes", "for <all>")
    shown = notebook.shown[-1]
    assert "What happened: yes" in shown["text/plain"]
    assert "1 &lt; 2" in shown["text/html"] and "for &lt;all&gt;" in shown["text/html"]


def test_nothing_for_notebooks_is_imported_in_a_terminal():
    program = (
        "import sys; from labkit import lesson, exercises; from labkit.exercises import lesson_01\n"
        "lesson.predict('q', options=['a']).reveal('a'); lesson_01.share.check(...); lesson_01.share.hint(1)\n"
        "print([name for name in ('IPython', 'ipywidgets', 'matplotlib') if name in sys.modules])"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True
    )
    assert done.stdout.splitlines()[-1] == "[]"
