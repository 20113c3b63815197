"""Lessons 01 to 05 show the same results when every experiment is interrupted once and then run twice."""

import ast
import json
import time

import nbformat
import pytest
from support.notebooks.changed_lessons import text_of
from support.notebooks.kernels import client_of, interrupt, kernel_of, problems, run, run_silently
from support.notebooks.lesson_checks import check_outputs, skip_unless_possible
from support.notebooks.lessons import LESSONS, number_of
from support.notebooks.prediction_options import BETWEEN_OPTIONS

from labkit.base.machine_load import TOO_BUSY
from labkit.base.notebook import STOPPED
from labkit.lesson.cell_names import names_in
from labkit.lesson.handout.executed_notebook import checks_in
from labkit.lesson.lesson_file import lesson_in
from labkit.lesson.predictions import OUTCOME_KEY

pytestmark = [pytest.mark.night, pytest.mark.realtime]

NUMBERS = ("01", "02", "03", "03b", "04", "05")
# These outcomes depend on the computer's speed even in a plain run, so only their self-checks are compared.
MEASURED = {"speeds-outcome", *(cell_id for number, cell_id in BETWEEN_OPTIONS if number in NUMBERS)}
RESTART_WHILE_BUSY = "again-run"  # its number of duplicates depends on how quickly the broker stops
MIN_SECONDS = 0.5  # a shorter cell has to wait for the stop button
WAIT_FOR_STOP = """_stop_at = 0
while True:
    _time.sleep(0.01)"""
SAVE_COUNTS = """
def _save_counts():
    import dataclasses, json, pathlib
    from labkit.lesson.changes import runs_among
    results = runs_among([globals().get(name) for name in {names!r}])
    runs = [run for result in results for run in getattr(result, "runs", [result])]
    pathlib.Path("counts.json").write_text(json.dumps([dataclasses.asdict(run.counts) for run in runs]))
_save_counts()
"""


def experiment_ids(notebook):
    """Return the IDs of the cells that use the lab, between the setup cell and the one that closes it."""
    return [cell.id for cell in lesson_in(notebook).cells[1:-1] if cell.uses_lab]


def waiting_for_stop(source):
    """Return a cell's code with an endless wait before its last statement, where its connections are still open."""
    tree = ast.parse(source)
    block = tree.body
    while isinstance(block[-1], ast.With | ast.For | ast.Try):
        block = block[-1].body
    block[-1:-1] = ast.parse(WAIT_FOR_STOP).body
    return ast.unparse(tree)


def interrupt_halfway(client, cell, seconds, folder):
    """Interrupt a cell that takes this many seconds. Return False if it had to wait for the stop button."""
    moment = "_time.monotonic() > _stop_at"
    reset = "import time as _time; _stop_at = float('inf')"
    if seconds >= MIN_SECONDS:
        run_silently(client, reset)
        code = f"_stop_at = _time.monotonic() + {seconds / 2}\n{cell.source}"
        if interrupt(client, cell, moment, folder / "now", code):
            return True
    run_silently(client, reset)
    assert interrupt(client, cell, moment, folder / "now", waiting_for_stop(cell.source)), cell.id
    return False


def result_of(client, cell, folder):
    """Run a cell, and return its outcomes, how many self-checks passed, and the counts of the runs that it made."""
    run(client, cell)
    assert problems(client.nb) == [], cell.id
    if TOO_BUSY in text_of(cell):
        return None
    run_silently(client, SAVE_COUNTS.format(names=sorted(names_in(cell.source).assigns)))
    cards = [output.get("metadata", {}).get(OUTCOME_KEY) for output in cell.outputs]
    counts = json.loads((folder / "counts.json").read_text("ascii"))
    if cell.id == RESTART_WHILE_BUSY:
        counts[0]["done_twice"] = counts[0]["done_twice"] > 0
    return {
        "outcomes": [card["shown"] for card in cards if card and cell.id not in MEASURED],
        "checks": [checks_in(output) for output in cell.outputs if checks_in(output)],
        "counts": counts,
    }


def code_cells(notebook):
    return [cell for cell in notebook.cells if cell.cell_type == "code"]


def plain_run(path, folder):
    """Run a lesson from top to bottom, and return each cell's result and its seconds, both by the cell's ID."""
    notebook = nbformat.read(path, as_version=4)
    results = {}
    seconds = {}
    with kernel_of(client_of(notebook, folder)) as client:
        for cell in code_cells(notebook):
            started = time.monotonic()
            results[cell.id] = result_of(client, cell, folder)
            seconds[cell.id] = time.monotonic() - started
    check_outputs(path, notebook)
    return results, seconds


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("path", [path for path in LESSONS if number_of(path) in NUMBERS], ids=number_of)
def test_interrupting_and_repeating_every_experiment_changes_no_result(path, broker, tmp_path_factory):
    notebook = nbformat.read(path, as_version=4)
    skip_unless_possible(notebook, broker)
    expected, seconds = plain_run(path, tmp_path_factory.mktemp("plain"))
    for part in ("outcomes", "checks", "counts"):
        assert any(result and result[part] for result in expected.values()), f"no {part} to compare"
    experiments = experiment_ids(notebook)
    folder = tmp_path_factory.mktemp("interrupted")
    halfway = 0
    differences = []
    with kernel_of(client_of(notebook, folder)) as client:
        for cell in code_cells(notebook):
            repeats = 1
            if cell.id in experiments:
                halfway += interrupt_halfway(client, cell, seconds[cell.id], folder)
                if STOPPED not in text_of(cell):
                    differences.append(f"{cell.id} doesn't say that it was stopped: {text_of(cell)}")
                repeats = 2
            for _ in range(repeats):
                result = result_of(client, cell, folder)
                if result and expected[cell.id] and result != expected[cell.id]:
                    differences.append(f"{cell.id}: {result}, but the plain run had {expected[cell.id]}")
    print(f"Interrupted {len(experiments)} cells, {halfway} of them halfway through.")
    assert not differences, "\n".join(differences)
    assert halfway > 0
    check_outputs(path, notebook)
