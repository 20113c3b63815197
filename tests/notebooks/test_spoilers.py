"""VS Code, GitHub and nbviewer show folded cells open, so the answers are in labkit/exercises/, not in the cells."""

import ast
import importlib
import inspect
import re

import nbformat
import pytest
from support.notebooks.lessons import FOLDER, LESSONS, NOTEBOOKS, named, number_of

from labkit.lesson.lesson_file import OUTCOME

STATES_AN_ANSWER = re.compile(r"\.reveal\(|lesson\.(claims|look)\(|\.answer = |^assert ", re.M)
NEUTRAL_COMMENT = re.compile(r"# (What happened\?|Self-check|Check that \w+ \w+ \w+ this section describes)")
MAX_WORDS = 8  # in a string that only labels something; a longer one is an explanation
MAY_HAVE_SENTENCES = ("lesson.predict", "print")  # a question, and a notice that a step can't run here


def python_cells(path):
    cells = nbformat.read(path, as_version=4).cells
    return [cell for cell in cells if cell.cell_type == "code" and not cell.source.startswith("%%")]


def sentences(node):
    """Yield the long strings in a syntax tree."""
    if isinstance(node, ast.Call) and ast.unparse(node.func) in MAY_HAVE_SENTENCES:
        return
    if isinstance(node, ast.Constant) and len(str(node.value).split()) > MAX_WORDS:
        yield node.value
    for child in ast.iter_child_nodes(node):
        yield from sentences(child)


@pytest.mark.parametrize("path", named(NOTEBOOKS))
def test_no_cell_states_an_answer_and_no_folded_cell_explains_one(path):
    for cell in python_cells(path):
        assert not STATES_AN_ANSWER.search(cell.source), f"move {cell.id} to the lesson's answers module"
        if cell.metadata.get("jupyter", {}).get("source_hidden"):
            assert list(sentences(ast.parse(cell.source))) == [], cell.id


@pytest.mark.parametrize("path", named(LESSONS))
def test_an_outcome_cell_only_passes_on_the_variables_of_its_experiment(path):
    outcomes = [cell for cell in python_cells(path) if OUTCOME.search(cell.source)]
    assert outcomes
    for cell in outcomes:
        comment, _, code = cell.source.partition("\n")
        assert NEUTRAL_COMMENT.fullmatch(comment), cell.id
        assert re.fullmatch(r"answers_\w+\.\w+\([\w\s,.]+\)", code), cell.id
        assert not any(isinstance(node, ast.Constant) for node in ast.walk(ast.parse(code))), cell.id


@pytest.mark.parametrize("path", named(LESSONS))
def test_every_call_fits_its_function_in_the_answers_module(path):
    """This finds a wrong call without running the lesson."""
    module_name = f"answers_{number_of(path)}"
    module = importlib.import_module(f"labkit.exercises.lesson_{number_of(path)}.answers")
    for cell in python_cells(path):
        for node in ast.walk(ast.parse(cell.source)):
            if isinstance(node, ast.Call) and ast.unparse(node.func).startswith(f"{module_name}."):
                function = getattr(module, node.func.attr)
                inspect.signature(function).bind(*node.args)
                reports = bool(OUTCOME.search(inspect.getsource(function)))
                assert reports == bool(OUTCOME.search(cell.source)), "name it reveal_… or check_…"


def test_jupyterlab_recognizes_the_same_outcome_cells_as_the_kernel():
    script = FOLDER.parent / "labkit/setup/jupyter/labextensions/labkit/outcomes.js"
    pattern = re.search(r"const OUTCOME = /(.+)/;", script.read_text("utf-8"))[1]
    for path in LESSONS:
        for cell in python_cells(path):
            assert bool(re.search(pattern, cell.source)) == bool(OUTCOME.search(cell.source)), cell.id
