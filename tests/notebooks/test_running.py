"""Every notebook runs from top to bottom in a Jupyter kernel, including its Deeper sections."""

import nbformat
import pytest
from support.cell_log import run_from_top_to_bottom
from support.lesson_checks import check_outputs, skip_unless_possible
from support.lessons import MAIN_PATH, NOTEBOOKS, named, number_of
from support.picture_labels import unexplained_labels

from labkit.exercises import on_call

pytestmark = pytest.mark.realtime

LONGEST = ("09", "08", "11", "12", "04", "13", "05b")  # with which a parallel run begins
ASSERTIONS = {  # code to run at the end of a cell, by notebook and cell ID
    "ready_for_work": {
        "deploy": "assert ada.exit_code == 0 and [span.worker for span in run.ledger.spans()] == ['Ada']",
        "hang": "assert lab.depth('tasks.failed')[0] == 1",
        "outage": "assert ada.output.count('tasks.retry.5s') == 2 and lab.depth('tasks.failed')[0] == 1",
    }
}
PRINTED = {
    "ready_for_work": {
        "work": "raise PermanentError",
        "hang-log": "in send_email",
        "config": "inequivalent arg",
        "producer": "there is no queue",
    }
}


def place(path):
    """Return the place of a notebook in the order of the tests: the longest first."""
    return LONGEST.index(number_of(path)) if number_of(path) in LONGEST else len(LONGEST)


def check_that_on_call_keeps_its_secret(notebook):
    seen = str([cell.get("outputs") for cell in notebook.cells if not cell.metadata.get("jupyter")])
    assert "haven't changed either program" in seen
    assert not any(cause.hint in seen or cause.why in seen for cause in on_call.CAUSES.values())


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("path", named(sorted(NOTEBOOKS, key=place)))
def test_a_notebook_runs_in_a_kernel(path, broker, tmp_path, request):
    notebook = nbformat.read(path, as_version=4)
    skip_unless_possible(notebook, broker)
    cells = {cell.id: cell for cell in notebook.cells}
    for cell_id, assertion in ASSERTIONS.get(path.stem, {}).items():
        cells[cell_id].source += f"\n{assertion}"
    run_from_top_to_bottom(path.name, notebook, tmp_path, request)
    check_outputs(path, notebook)
    if path in MAIN_PATH:
        labels = unexplained_labels(path, notebook)
        assert labels and not any(labels.values()), labels
    for cell_id, text in PRINTED.get(path.stem, {}).items():
        assert text in str(cells[cell_id].outputs), cell_id
    if path.stem == "on_call":
        check_that_on_call_keeps_its_secret(notebook)
