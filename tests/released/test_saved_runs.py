"""Runs that the released versions saved open with the counts that they had, and can be drawn and saved again."""

from dataclasses import asdict
from pathlib import Path

import pytest

from labkit import charts
from labkit.results.run import Run

pytestmark = pytest.mark.quick

FOLDER = Path(__file__).parent
# What the broker had counted in each (the tasks that each worker acknowledged), and what happened to the tasks.
SAVED = {
    "run-format-1-run": ({"worker-1": 4, "worker-2": 4}, {"published": 8, "done": 8}),
    # Automatic acknowledgement: the worker that crashed lost the five that it had been sent.
    "run-format-1-crash": ({"worker-1": 0, "worker-2": 0}, {"published": 10, "done": 5, "lost": 5}),
    "run-format-2-crash": ({"Ada": 6, "Ben": 1, "Cleo": 5}, {"published": 12, "done": 12}),
    "run-format-2-tap": ({"process-1": 4, "process-2": 4}, {"published": 8, "done": 8}),
    "run-format-3-012149a": ({"Ada": 4, "Ben": 4}, {"published": 8, "done": 8}),
    "run-format-3-crash": ({"Ada": 10, "Ben": 2}, {"published": 12, "done": 12}),
    "run-format-3-tap": ({"Ada": 8, "Ben": 2}, {"published": 10, "done": 10}),
}


def test_every_saved_run_in_the_folder_is_tested():
    assert {path.stem for path in FOLDER.glob("*.jsonl")} == SAVED.keys()


@pytest.mark.parametrize("name", SAVED)
def test_a_saved_run_opens_with_its_counts(name, tmp_path):
    run = Run.load(FOLDER / f"{name}.jsonl")
    acknowledged, counts = SAVED[name]
    assert {worker: load.acknowledged for worker, load in run.loads.final.items()} == acknowledged
    assert {kind: count for kind, count in asdict(run.counts).items() if count} == counts
    if run.counts.lost == 0:  # the ledger agrees with the broker
        assert {worker: len(run.ledger.acknowledged_by(worker)) for worker in run.workers} == acknowledged
    charts.timeline(run)
    run.save(tmp_path / "again.jsonl")
    assert Run.load(tmp_path / "again.jsonl").counts == run.counts
