"""Every notebook runs from top to bottom in a Jupyter kernel, including its Deeper sections."""

import nbformat
import pytest
from support.notebooks.cell_log import run_from_top_to_bottom
from support.notebooks.core_load_charts import CHART_CELL, CHARTED, check_load_chart
from support.notebooks.kernels import sections_with
from support.notebooks.lesson_checks import check_cells, check_outputs, skip_unless_possible
from support.notebooks.lessons import MAIN_PATH, NOTEBOOKS, WITH_PREDICTIONS, named, number_of
from support.notebooks.picture_labels import unexplained_labels
from support.runner import undecided

from labkit.base.machine_load import LoadWatch
from labkit.exercises import on_call

pytestmark = pytest.mark.realtime

ASSERTIONS = {  # code to run at the end of a cell, by notebook and cell ID
    "05a_write_your_own_worker": {
        "load-run": "assert len(run.ledger.acknowledged_by('Ada')) + len(run.ledger.acknowledged_by('Ben')) == 20",
    },
    "05c_build_the_lab_yourself": {
        "numbers": "assert max(max(held.values()) - min(held.values()) for _, _, held in unlimited) > 1",
    },
    "01_round_robin": {
        "api-plot": "tags = {row['channel_details']['name']: row['consumer_tag'] for row in consumers}\n"
        "totals = {tags[name]: sum(sample.get(name) or 0 for sample in samples.values()) for name in tags}\n"
        "assert sorted(totals) == ['Ada', 'Ben'] and totals['Ada'] > totals['Ben'] > 0",
    },
    "ready_for_work": {
        "deploy": "assert ada.exit_code == 0 and [span.worker for span in run.ledger.spans()] == ['Ada']",
        "hang": "assert lab.depth('tasks.failed')[0] == 1",
        "outage": "assert ada.output.count('tasks.retry.5s') == 2 and lab.depth('tasks.failed')[0] == 1",
    },
}
PRINTED = {
    "05a_write_your_own_worker": {"check": "Not attempted", "load-chart": "image/png"},
    "lecture": {f"{topic}-chart": "image/png" for topic in ("round-robin", "lost", "manual-ack", "fair")},
    "05c_build_the_lab_yourself": {"compare": "image/png", "failure-run": "Threads left over: 0"},
    "ready_for_work": {
        "work": "raise PermanentError",
        "hang-log": "in send_email",
        "config": "inequivalent arg",
        "producer": "there is no queue",
    },
}


def check_that_on_call_keeps_its_secret(notebook):
    seen = str([cell.get("outputs") for cell in notebook.cells if not cell.metadata.get("jupyter")])
    assert "haven't changed either program" in seen
    assert not any(cause.hint in seen or cause.why in seen for cause in on_call.CAUSES.values())


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("path", named(NOTEBOOKS))
def test_a_notebook_runs_in_a_kernel(path, broker, tmp_path, request):
    notebook = nbformat.read(path, as_version=4)
    skip_unless_possible(notebook, broker)
    cells = {cell.id: cell for cell in notebook.cells}
    for cell_id, assertion in ASSERTIONS.get(path.stem, {}).items():
        cells[cell_id].source += f"\n{assertion}"
    chart = cells[CHART_CELL] if number_of(path) in CHARTED else None

    def inspect(client, cell):
        if cell is chart:
            check_load_chart(number_of(path), client, tmp_path, machine)

    repeated = undecided.cells_to_repeat(request.node) if path in WITH_PREDICTIONS else ()
    only = sections_with(repeated, notebook) if repeated else None
    with LoadWatch() as machine:
        name = f"undecided sections of {path.name}" if repeated else path.name
        run_from_top_to_bottom(name, notebook, tmp_path, request, inspect, only)
    if repeated:  # the other checks have passed in the first attempt
        check_cells(path, notebook)
        return
    check_outputs(path, notebook)
    if path in MAIN_PATH:
        labels = unexplained_labels(path, notebook)
        assert labels and not any(labels.values()), labels
    for cell_id, text in PRINTED.get(path.stem, {}).items():
        assert text in str(cells[cell_id].outputs), cell_id
    if path.stem == "on_call":
        check_that_on_call_keeps_its_secret(notebook)
