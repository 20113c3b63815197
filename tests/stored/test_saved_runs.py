"""Runs that the released versions saved open with the counts that they had, and can be drawn and saved again."""

import csv
import json
from dataclasses import asdict
from pathlib import Path

import pytest

from labkit import charts, compare
from labkit.compare import Comparison, Study
from labkit.ledger.lab_actions import Action
from labkit.ledger.ledger_file import FORMAT
from labkit.playground import saved_comparison
from labkit.results.one_run.run import Run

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
    "run-format-4-crash": ({"Ada": 9, "Ben": 3}, {"published": 12, "done": 12}),
    # The lab killed Ben, who used automatic acknowledgement.
    "run-format-4-actions": ({"Ada": 0, "Ben": 0}, {"published": 12, "done": 8, "lost": 4}),
    # The lab killed Ben, whose program acknowledged each task before it did the work.
    "run-format-5-program": ({"Ada": 6, "Ben": 2}, {"published": 8, "done": 7, "lost": 1}),
    "comparison-format-4/1-round-robin": (
        {"worker-1": 8, "worker-2": 4, "worker-3": 8, "worker-4": 8},
        {"published": 28, "done": 28},
    ),
    "comparison-format-4/2-prefetch-4": (
        {"worker-1": 6, "worker-2": 4, "worker-3": 6, "worker-4": 12},
        {"published": 28, "done": 28},
    ),
    "comparison-format-4/3-prefetch-1": (
        {"worker-1": 8, "worker-2": 1, "worker-3": 9, "worker-4": 10},
        {"published": 28, "done": 28},
    ),
    "comparison-0.6/1-round-robin": ({"worker-1": 16, "worker-2": 16}, {"published": 32, "done": 32}),
    "comparison-0.6/2-prefetch-1": ({"worker-1": 16, "worker-2": 16}, {"published": 32, "done": 32}),
    "comparison-0.6.0/1-round-robin": ({"worker-1": 7, "worker-2": 1}, {"published": 8, "done": 8}),
    "comparison-0.6.0/2-prefetch-2-2-slots": ({"worker-1": 6, "worker-2": 2}, {"published": 8, "done": 8}),
    "comparison-0.7/1-round-robin": ({"worker-1": 5, "worker-2": 5}, {"published": 10, "done": 10}),
    "comparison-0.7/2-prefetch-1": ({"worker-1": 5, "worker-2": 5}, {"published": 10, "done": 10}),
    "comparison-0.7.0/1-round-robin": ({"worker-1": 7, "worker-2": 1}, {"published": 8, "done": 8}),
    "comparison-0.7.0/2-prefetch-2-2-slots": ({"worker-1": 6, "worker-2": 2}, {"published": 8, "done": 8}),
    "comparison-0.8/1-prefetch-1": ({"worker-1": 2, "worker-2": 10}, {"published": 12, "done": 12}),
    "comparison-0.8/2-random": ({"worker-1": 4, "worker-2": 7}, {"published": 12, "done": 11, "waiting": 1}),
    "comparison-0.8.0/1-round-robin": ({"worker-1": 7, "worker-2": 1}, {"published": 8, "done": 8}),
    "comparison-0.8.0/2-prefetch-2-2-slots": ({"worker-1": 6, "worker-2": 2}, {"published": 8, "done": 8}),
    "comparison-0.9/1-prefetch-1": ({"worker-1": 6, "worker-2": 6}, {"published": 12, "done": 12}),
    "comparison-0.9/2-autoscale-1-to-3": (
        {"worker-1": 7, "worker-2": 3, "worker-3": 2},
        {"published": 12, "done": 12},
    ),
    "comparison-0.9.0/1-round-robin": ({"worker-1": 7, "worker-2": 1}, {"published": 8, "done": 8}),
    "comparison-0.9.0/2-autoscale-1-to-3": (
        {"worker-1": 3, "worker-2": 2, "worker-3": 3},
        {"published": 8, "done": 8},
    ),
    "comparison-0.10.0/1-round-robin": ({"worker-1": 7, "worker-2": 1}, {"published": 8, "done": 8}),
    "comparison-0.10.0/2-autoscale-1-to-3": (
        {"worker-1": 4, "worker-2": 2, "worker-3": 2},
        {"published": 8, "done": 8},
    ),
    "comparison-0.10/1-prefetch-1": ({"worker-1": 12, "worker-2": 2}, {"published": 14, "done": 14}),
    "comparison-0.10/2-prefetch-3": ({"worker-1": 12, "worker-2": 2}, {"published": 14, "done": 14}),
    "comparison-0.10-simulated/1-round-robin": ({}, {"published": 30, "done": 30}),
    "comparison-0.10-simulated/2-priority-queue": ({}, {"published": 30, "done": 30}),
}
COMPARISON = FOLDER / "comparison-format-4"


def test_every_saved_run_in_the_folder_is_tested():
    names = {path.relative_to(FOLDER).with_suffix("").as_posix() for path in FOLDER.rglob("*.jsonl")}
    assert names == SAVED.keys()
    headers = [(FOLDER / f"{name}.jsonl").read_text().splitlines()[1] for name in names]
    assert {json.loads(header)["ledger"] for header in headers} == set(range(1, FORMAT + 1))


@pytest.mark.parametrize("name", SAVED)
def test_a_saved_run_opens_with_its_counts(name, tmp_path):
    run = Run.load(FOLDER / f"{name}.jsonl")
    acknowledged, counts = SAVED[name]
    assert {worker: load.acknowledged for worker, load in run.loads.final.items()} == acknowledged
    assert {kind: count for kind, count in asdict(run.counts).items() if count} == counts
    if acknowledged and run.counts.lost == 0:  # the ledger agrees with the broker, if there was one
        assert {worker: len(run.ledger.acknowledged_by(worker)) for worker in run.workers} == acknowledged
    charts.timeline(run)
    run.save(tmp_path / "again.jsonl")
    again = Run.load(tmp_path / "again.jsonl")
    assert (again.counts, again.team, again.loads) == (run.counts, run.team, run.loads)
    assert again.explain() == run.explain()


def rows(path):
    return list(csv.DictReader(path.read_text(encoding="utf-8").splitlines()))


def test_a_saved_comparison_opens_with_the_numbers_in_its_table(tmp_path):
    results = saved_comparison.read(COMPARISON).results
    before = rows(COMPARISON / "comparison.csv")
    now = rows(results.to_csv(tmp_path / "again.csv"))
    assert [row["redelivered"] for row in now] == ["3", "4", "1"]
    assert [row["winner"] for row in now] == [row["winner"] for row in before]
    # The saved table counts a crashed worker as idle, which understates the balance.
    for old, new in zip(before, now, strict=True):
        assert float(old.pop("spread_jain")) < float(new["spread_jain"]) <= 1
    assert_same_numbers(before, now)


@pytest.mark.parametrize(
    "load",
    [Comparison.load, lambda folder: saved_comparison.read(folder).results],
    ids=["load", "playground"],
)
@pytest.mark.parametrize(
    "release", ["0.6", "0.7", "0.8", "0.8.0", "0.9", "0.9.0", "0.10", "0.10.0", "0.10-simulated"]
)
def test_a_comparison_of_a_release_opens_with_the_same_table(release, load, tmp_path):
    folder = FOLDER / f"comparison-{release}"
    results = load(folder)
    assert_same_numbers(rows(folder / "comparison.csv"), rows(results.to_csv(tmp_path / "again.csv")))


@pytest.mark.parametrize(
    ("name", "time"), [("run-format-4-actions", 1.802813), ("run-format-5-program", 2.649836)]
)
def test_a_saved_run_keeps_what_the_lab_did(name, time):
    (action,) = Run.load(FOLDER / f"{name}.jsonl").ledger.actions
    assert (action.time, action.what, action.client) == (time, Action.KILL, "Ben")


def assert_same_numbers(before, now):
    for old, new in zip(before, now, strict=True):
        for column, value in old.items():
            # The winner follows from today's rule, and the saved tables lack most times of an incomplete run.
            if column == "winner" or (not value and new["missing"] != "0"):
                continue
            if "." in value:  # a saved run has its times rounded to microseconds
                assert float(new[column]) == pytest.approx(float(value), abs=1e-5), column
            else:
                assert new[column] == value, column


@pytest.mark.parametrize(
    "folder",
    [COMPARISON, *sorted(FOLDER.glob("comparison-0.*.0"))],
    ids=lambda folder: folder.name,
)
def test_the_settings_of_a_saved_comparison_still_produce_its_program(folder):
    saved = saved_comparison.read(folder)
    assert saved.settings.code(saved.happened) == (folder / "program.py").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("release", "has_seeds"), [("0.7", False), ("0.8", True), ("0.9", True), ("0.10", True)]
)
def test_a_study_of_a_release_opens_with_the_same_table(release, has_seeds, tmp_path):
    folder = FOLDER / f"study-{release}"
    study = Study.load(folder)
    assert (study.summary is None) == has_seeds
    table, *_ = study.save(tmp_path)
    assert_same_numbers(rows(folder / "curves.csv"), rows(table))


def test_a_new_study_has_the_released_columns_in_the_same_positions(tmp_path):
    table, *_ = compare.study(["prefetch"], workers=2, vary="utilization=0.5,0.7", seeds=2).save(tmp_path)
    released = list(rows(FOLDER / "study-0.8" / "curves.csv")[0])
    assert list(rows(table)[0])[: len(released)] == released
