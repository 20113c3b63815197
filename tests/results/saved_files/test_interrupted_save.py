"""A save that is interrupted leaves the old result or the new one, and never touches the user's own files."""

import itertools
import shutil
from pathlib import Path

import psutil
import pytest

from labkit import Run, charts
from labkit.compare import Comparison, Study, save, simulate, study
from labkit.playground import saved_comparison

STRATEGIES = ["round-robin", "prefetch=1"]
OWN_FILE = "1-my-notes.jsonl"


def comparison_with(workers):
    return simulate(STRATEGIES, [2, 1] * 3, workers=workers)


def workers_of(comparison):
    return {result.workers for result in comparison}


# How to make a result with this many workers, how to save it, and the numbers of workers in a saved one.
KINDS = {
    "comparison": (comparison_with, save, lambda folder: workers_of(Comparison.load(folder))),
    "playground": (
        comparison_with,
        lambda results, folder: saved_comparison.SavedComparison(results, None, ()).write(folder),
        lambda folder: workers_of(saved_comparison.read(folder).results),
    ),
    "study": (
        lambda workers: study(
            [*STRATEGIES, "random"][:workers], "poisson:count=50", workers=workers, seeds=2
        ),
        Study.save,
        lambda folder: set(Study.load(folder).samples["workers"].flat),
    ),
    "run": (
        lambda workers: comparison_with(workers).runs[0],
        lambda run, folder: run.save(folder / "run.jsonl"),
        lambda folder: {len(Run.load(folder / "run.jsonl").workers)},
    ),
}


@pytest.fixture(autouse=True)
def without_pictures(monkeypatch):
    monkeypatch.setattr(charts, "comparison_charts", lambda comparison: {})
    monkeypatch.setattr(charts, "to_bytes", lambda chart, extension: b"")
    monkeypatch.setattr(Study, "chart", lambda self: None)


def interrupt_at(step, patch, folder, snapshot):
    """Interrupt the file operation with this number. ``snapshot`` gets what a kill would have left in the folder."""
    steps = itertools.count()

    def interruptible(operation):
        def call(path, *arguments, **options):
            if path.is_relative_to(folder) and next(steps) == step:
                shutil.copytree(folder, snapshot)
                raise KeyboardInterrupt
            return operation(path, *arguments, **options)

        return call

    for name in ("open", "mkdir", "rename", "replace", "unlink"):
        patch.setattr(Path, name, interruptible(getattr(Path, name)))


@pytest.mark.parametrize("kind", KINDS)
def test_an_interrupt_or_a_kill_at_any_step_leaves_the_old_result_or_the_new_one(kind, tmp_path, monkeypatch):
    monkeypatch.setattr(psutil, "pid_exists", lambda pid: False)  # as after a real kill
    make, write, read = KINDS[kind]
    old = make(2)
    new = make(3)
    outcomes = set()
    for step in itertools.count():
        folder = tmp_path / f"interrupted-{step}"
        killed = tmp_path / f"killed-{step}"
        folder.mkdir()
        (folder / OWN_FILE).write_text("mine")
        write(old, folder)
        names = {path.name for path in folder.iterdir()}
        try:
            with pytest.MonkeyPatch.context() as patch:
                interrupt_at(step, patch, folder, killed)
                write(new, folder)
            break
        except KeyboardInterrupt:
            assert {path.name for path in folder.iterdir()} == names
        for place in (folder, killed):
            outcomes.add(tuple(read(place)))
            write(old, place)
            assert read(place) == {2}
            assert {path.name for path in place.iterdir()} == names
            assert (place / OWN_FILE).read_text() == "mine"
    assert outcomes == {(2,), (3,)}
    assert read(folder) == {3}
