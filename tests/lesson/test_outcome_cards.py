"""What an outcome card shows for a changed experiment, and how outcomes are matched with options."""

import ast
import importlib
import inspect
import re
from types import SimpleNamespace

import pytest
from nbformat import v4
from support.notebooks.lessons import LESSONS, named, number_of
from support.notebooks.prediction_options import mismatches
from support.results.simulated_runs import simulated

from labkit import lesson, tasks
from labkit.exercises.lesson_04.survivors import explain_survivors
from labkit.lesson import changed_card, changes
from labkit.lesson.cards import paragraph
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.survival_result import SurvivalMatrix, SurvivalResult

LAB = SimpleNamespace(version=(4, 2, 0))
GRID = {"grid": (["durable"], ["persistent"]), "options": ["kept", "lost"]}


@pytest.fixture
def cards(monkeypatch):
    """The cards that the test shows, in a cell whose experiment was changed."""
    shown = []
    monkeypatch.setattr(changes, "current", changes.CellOutcome([changes.EDITED]))
    monkeypatch.setattr(
        changed_card,
        "show",
        lambda text, markup, metadata: shown.append(SimpleNamespace(text=text, markup=markup)),
    )
    return shown


def numbers(text):
    return [int(number) for number in re.findall(r"\d+", text)]


def test_backticks_become_code_and_everything_else_stays_text():
    markup = paragraph("<i>Ben</i> used `a<b` and a ` sign", label="<u>").markup
    assert re.findall(r"<(\w+)", markup) == ["div", "b", "code"]
    assert "<code>a&lt;b</code>" in markup


def test_runs_are_explained_once_each_by_name_in_the_order_they_ran(cards):
    first = simulated("zebra", tasks.equal(4)).run
    second = simulated("ant", tasks.equal(9)).run
    second.ledger.started_at = first.ledger.started_at + 1
    changes.current.runs = changes.runs_among([second, {"again": second}, [first], 7])
    lesson.predict("How many?", number=True).reveal(777, restated=None)
    assert cards[0].text.splitlines()[1:-1] == [f"zebra: {first.explain()}", f"ant: {second.explain()}"]


def test_runs_with_the_same_name_are_numbered(cards):
    first = simulated("05", tasks.equal(4)).run
    second = simulated("05", tasks.equal(9)).run
    second.ledger.started_at = first.ledger.started_at + 1
    changes.current.runs = changes.runs_among([second, first])
    lesson.predict("How many?", number=True).reveal(777, restated=None)
    assert cards[0].text.splitlines()[1:-1] == [f"Run 1: {first.explain()}", f"Run 2: {second.explain()}"]


def test_a_comparison_gives_its_verdict(cards):
    comparison = Comparison([simulated(f"{count} workers", tasks.equal(8), count) for count in (1, 4)])
    changes.current.runs = changes.runs_among([comparison])
    lesson.claims(LAB, {"a statement": False})
    assert cards[0].text.splitlines()[1:-1] == comparison.text.splitlines()


@pytest.mark.parametrize(
    ("wording", "expected"),
    [
        ({}, [10, 18]),
        ({"restated": None}, [10, 18]),
        ({"restated": "How many of the 20?"}, [20, 18]),
        ({"restated": None, "measured": "It took 9 s."}, [9]),
        ({"restated": None, "explanation": "6 survived."}, [6]),
    ],
)
def test_an_answer_never_stands_alone_or_in_the_originals_story(cards, wording, expected):
    lesson.predict("How many of the 10?", number=True).reveal(18, "8 were lost.", **wording)
    assert numbers(cards[0].text) == expected
    story = cards[0].markup.partition("</summary>")[2]
    assert numbers(re.sub("<.*?>", "", story)) == [10, 8]


def test_a_self_check_names_what_differs_without_a_score(cards):
    lesson.claims(LAB, {"statement 7": True, "statement 8": False})
    assert numbers(cards[0].text) == [8, 7]


@pytest.mark.parametrize(
    ("name", "queue", "messages", "kept", "cause"),
    [
        ("After the restart", "durable", "persistent", 6, "reloads"),
        ("After the restart", "durable", "persistent", 2, "only in memory"),
        ("After the restart", "durable classic", "transient", 0, "delivery_mode=1"),
        ("After the restart", "non-durable", "persistent", None, "durable=False"),
        ("After the restart", "quorum", "transient", 6, "every message to disk"),
        ("After the restart", "quorum", "transient", 0, "only in memory"),
        ("After the restart", "durable", "persistent", None, None),
        ("After the outage", "quorum", "confirmed", 0, None),
        ("Without a restart", "quorum", "transient", 6, "never went down"),
    ],
)
def test_survivors_get_a_cause_only_if_it_fits(name, queue, messages, kept, cause):
    matrix = SurvivalMatrix(name, {(f"{queue} queue", f"{messages} messages"): SurvivalResult(6, kept)})
    lines = explain_survivors(matrix).splitlines()
    (counts,) = (line for line in lines if ": " in line)
    assert numbers(counts) == ([6] if kept is None else [kept, 6])
    assert [cause in line for line in lines if line not in (counts, "")] == ([True] if cause else [])


@pytest.mark.parametrize("path", named(LESSONS))
def test_every_outcome_is_worded_for_a_changed_experiment(path):
    module = importlib.import_module(f"labkit.exercises.lesson_{number_of(path)}.answers")
    calls = [node for node in ast.walk(ast.parse(inspect.getsource(module))) if isinstance(node, ast.Call)]
    reveals = [call for call in calls if ast.unparse(call.func) == "prediction.reveal"]
    assert reveals
    for call in reveals:
        assert "restated" in [keyword.arg for keyword in call.keywords], f"line {call.lineno}"
        is_fixed = all(isinstance(why, ast.Constant) for why in call.args[1:])
        assert is_fixed, f"line {call.lineno}: pass this run's numbers as measured="


@pytest.mark.parametrize(
    ("asked", "outcome", "count"),
    [
        ({"options": ["about 5 seconds"]}, "about 5 seconds", 0),
        ({"options": ["about five seconds"]}, "about 5 seconds", 1),
        ({"options": ["about 5 seconds"]}, "6.3 seconds", 0),
        ({"options": ["about 5 seconds"]}, None, 1),
        (GRID, {("durable", "persistent"): "kept"}, 0),
        (GRID, {("durable", "persistent"): "saved"}, 1),
        (GRID, {("lasting", "persistent"): "kept"}, 1),
        (GRID, {("durable", "on disk"): "kept"}, 1),
    ],
)
def test_an_outcome_that_was_not_offered_is_found(asked, outcome, count, capsys):
    prediction = lesson.predict("What happens?", **asked)
    texts = [capsys.readouterr().out]
    if outcome:
        prediction.reveal(outcome)
        texts.append(capsys.readouterr().out)
    outputs = [v4.new_output("display_data", {"text/plain": text.strip()}) for text in texts]
    notebook = v4.new_notebook(cells=[v4.new_code_cell(id="prefetch-outcome", outputs=outputs)])
    assert len(mismatches("05", notebook)) == count
