"""The notebook about the production programs runs, and shows what its text says."""

import nbformat
import pytest
from nbclient import NotebookClient
from support.lessons import FOLDER

from labkit.errors import UsageError
from labkit.exercises import ready_for_work

CHECKS = {  # code to run after the cell with this id
    "deploy": "assert ada.exit_code == 0 and [span.worker for span in run.ledger.spans()] == ['Ada']",
    "hang": "assert lab.depth('tasks.failed')[0] == 1",
    "outage": "assert ada.output.count('tasks.retry.5s') == 2 and lab.depth('tasks.failed')[0] == 1",
}
PRINTED = {
    "work": "raise PermanentError",
    "hang-log": "in send_email",
    "config": "inequivalent arg",
    "producer": "there is no queue",
}


def test_the_notebook_shows_each_incident(broker, tmp_path):
    notebook = nbformat.read(FOLDER / "ready_for_work.ipynb", as_version=4)
    cells = {cell.id: cell for cell in notebook.cells}
    for name, check in CHECKS.items():
        cells[name].source += f"\n{check}"
    NotebookClient(notebook, timeout=120, resources={"metadata": {"path": str(tmp_path)}}).execute()
    for name, text in PRINTED.items():
        assert text in str(cells[name].outputs), name


def test_an_unknown_function_is_refused():
    with pytest.raises(UsageError, match="worker.py has no function 'wrok'"):
        ready_for_work.source("worker.py", "wrok")
