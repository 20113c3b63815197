"""What a lesson needs from a broker, and what it must show after it has run."""

import re

import pytest

from labkit import management
from labkit.lesson.cell_hooks import NOT_READY
from labkit.lesson.handout.executed_notebook import checks_in
from support.notebooks.changed_lessons import YOUR_VERSION, text_of
from support.notebooks.core_load_charts import CHARTED
from support.notebooks.kernels import core
from support.notebooks.lessons import WITH_PREDICTIONS, number_of
from support.notebooks.prediction_options import mismatches

RESTARTS = re.compile(r"lab\.(restart|kill)_(broker|node)\(")
MAKES_USERS = re.compile(r"lab\.(vhost|user)\(|lesson_10\.credentials\(")


def administrator(broker):
    """Return True if the lab may create users on this broker."""
    with management.of(broker) as api:
        return "administrator" in api.get("whoami")["tags"]


def skip_unless_possible(notebook, broker):
    """Skip the test if the notebook needs more rights than the lab has on this broker."""
    cells = notebook.cells
    restarts = [cell for cell in cells if RESTARTS.search(cell.source) and "can_restart" not in cell.source]
    if restarts and not broker.can_restart:
        pytest.skip("It restarts the broker, and this one is not the lab's own.")
    if any(MAKES_USERS.search(cell.source) for cell in cells) and not administrator(broker):
        pytest.skip("It creates users, and the lab is no administrator of this broker.")


def check_options(number, notebook):
    """Fail if an outcome doesn't match any of its prediction's options."""
    problems = mismatches(number, notebook)
    assert not problems, "\n".join(problems)


def check_cells(path, notebook):
    """Fail if the sections that have run lack a result or their self-checks, or have an unlisted outcome."""
    cells = notebook.cells
    for cell in cells:
        shown = text_of(cell) if cell.cell_type == "code" else ""
        # In a lesson that is mistaken for a changed one, the self-checks can't fail.
        assert NOT_READY not in shown and YOUR_VERSION not in shown, f"{cell.id}: {shown}"
    if path in WITH_PREDICTIONS:
        assert any(checks_in(output) for cell in cells for output in cell.get("outputs", ())), (
            "no self-check ran"
        )
        check_options(number_of(path), notebook)


def check_outputs(path, notebook):
    """Check the cells of a lesson whose whole core has run, and fail if it lacks its load chart."""
    check_cells(path, notebook)
    cells = notebook.cells
    if number_of(path) in CHARTED:
        core_ids = {cell.id for cell in core(path).cells}
        chart = next(cell for cell in cells if cell.id in core_ids and "charts.loads(" in cell.source)
        assert "Ben" in chart.outputs[-1].data["text/plain"] and "image/png" in chart.outputs[-1].data
    if number_of(path) == "04":
        (restart,) = (cell for cell in cells if cell.id == "own-run")
        assert "".join(output.get("text", "") for output in restart.outputs).count("\n") <= 1
    if number_of(path) == "01":
        (plot,) = (cell for cell in cells if cell.id == "api-plot")
        assert ["image/png" in output.get("data", {}) for output in plot.outputs].count(True) == 1
