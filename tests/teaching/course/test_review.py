"""The check blames a teacher only for what they wrote or changed."""

from types import SimpleNamespace

import pytest
from nbformat.v4 import new_code_cell, new_notebook, new_output

from labkit.lesson.predictions import OUTCOME_KEY
from labkit.teaching.course.review import findings_in

OUR_CALL = "answers_12.reveal_gain(guess, runs)"


@pytest.mark.parametrize(
    ("source", "differences", "is_problem"),
    [
        (OUR_CALL, {}, False),
        (OUR_CALL, {"adapted": True}, True),
        (OUR_CALL, {"wording": {"options": ["twice", "ten times"]}}, True),
        ("guess.reveal(gain)", {}, True),
    ],
)
def test_an_outcome_between_the_options_is_a_problem_unless_the_cell_is_ours(
    source, differences, is_problem, tmp_path
):
    outcome = {"question": "How much faster?", "options": ["2×", "10×"], "shown": "5×", "unmatched": ["5×"]}
    output = new_output("display_data", {"text/plain": "5×"}, metadata={OUTCOME_KEY: outcome})
    setup = new_code_cell('lab = Lab("12")', metadata={"number": 1})
    cell = new_code_cell(source, metadata={"number": 2, "labkit": differences}, outputs=[output])
    notebook = new_notebook(cells=[setup, cell], metadata={"labkit": {"independent_sections": True}})

    (finding,) = findings_in(SimpleNamespace(notebook=notebook, problem=""), tmp_path)

    assert (finding.cell, bool(finding.advice)) == (2, is_problem)
    assert "5×" in finding.text
