"""The notebooks of the latest release run against today's package without an error."""

import itertools
import json
import os
import re
import subprocess
import sys

import nbformat
import pika
import pytest
from labkit.compat.lesson_10 import _raise_closures_once
from pika.exceptions import ChannelClosedByBroker
from support.notebooks import kernels
from support.notebooks.cell_log import run_from_top_to_bottom
from support.notebooks.changed_lessons import learner_in
from support.notebooks.lesson_checks import check_options, skip_unless_possible
from support.project.releases import RELEASE, ROOT, code_cells, lessons, released, run

from labkit import survival
from labkit.exercises import lesson_10
from labkit.lesson.lesson_file import HEADING, lesson_in
from labkit.teaching.course.originals import as_original, experiment_digest


def is_run_elsewhere(commit, lesson):
    """Return True if today's notebook has the same code: tests/notebooks runs that."""
    file = ROOT / "notebooks" / f"{lesson}.ipynb"
    if not file.exists():
        return False
    cells = json.loads(file.read_text("utf-8"))["cells"]
    today = ["".join(cell["source"]) for cell in cells if cell["cell_type"] == "code"]
    return today == [*code_cells(commit, lesson).values()]


@pytest.fixture(autouse=True)
def pika_is_restored():
    """Undo the patch that lesson 10 of f10d172 needs, so that other tests get pika as it is."""
    original = pika.BlockingConnection.process_data_events
    yield
    pika.BlockingConnection.process_data_events = original
    _raise_closures_once.cache_clear()


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The folder where the notebook writes and imports its programs. Removes its variables and modules afterwards."""
    environment, modules = dict(os.environ), set(sys.modules)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield tmp_path
    os.environ.clear()
    os.environ.update(environment)
    for name in sys.modules.keys() - modules:
        if str(getattr(sys.modules[name], "__file__", "")).startswith(str(tmp_path)):
            del sys.modules[name]


RELEASED = [lesson for lesson in lessons(RELEASE) if not is_run_elsewhere(RELEASE, lesson)]


@pytest.mark.night
@pytest.mark.realtime
@pytest.mark.timeout(600)
@pytest.mark.parametrize("lesson", RELEASED)
def test_a_notebook_runs_as_it_was_released(lesson, broker, folder):
    cells = code_cells(RELEASE, lesson)
    if not broker.can_restart:
        pytest.skip("Some of them restart the broker or create users, and this one is not the lab's own.")
    notebook = nbformat.reads(released(RELEASE, f"notebooks/{lesson}.ipynb"), as_version=4)
    reads_history = any(" in In " in source for source in cells.values())
    if reads_history or notebook.metadata.get("labkit", {}).get("independent_sections"):
        # Only a lesson's kernel has the list In, and ends one section's experiment when the next section begins.
        with kernels.kernel_of(kernels.client_of(notebook, folder)) as client:
            for cell in notebook.cells:
                kernels.run(client, cell)
        assert kernels.problems(notebook) == []
        return
    assert not run(cells, lesson)


CORES = ("00_start_here", *(lesson for lesson in lessons(RELEASE) if re.match("0[1-5]_", lesson)))


def without_prose(notebook):
    """Return everything that decides how a notebook runs: its settings, its code and where its sections begin."""
    cells = [
        cell if cell.cell_type == "code" else bool(HEADING.match(cell.source)) for cell in notebook.cells
    ]
    return notebook.metadata, list(filter(None, cells))


@pytest.mark.realtime
@pytest.mark.timeout(600)
@pytest.mark.parametrize("lesson", CORES)
def test_the_core_of_a_lesson_of_the_latest_release_runs(lesson, broker, tmp_path, request):
    """Learners keep their copies of these when they update."""
    notebook = nbformat.reads(released(RELEASE, f"notebooks/{lesson}.ipynb"), as_version=4)
    skip_unless_possible(kernels.without_deeper(notebook), broker)
    current = ROOT / "notebooks" / f"{lesson}.ipynb"
    if current.exists() and without_prose(notebook) == without_prose(kernels.core(current)):
        pytest.skip("Today's lesson has the same code, and notebooks/test_running.py runs that.")
    run_from_top_to_bottom(f"release {RELEASE}, core of {lesson}.ipynb", notebook, tmp_path, request)
    check_options(lesson.partition("_")[0], notebook)


@pytest.mark.parametrize("lesson", CORES)
def test_a_course_from_the_latest_release_counts_as_adapted_only_after_an_edit(lesson, tmp_path):
    def adapted(text):
        path = tmp_path / f"{lesson}.ipynb"
        path.write_text(text, encoding="utf-8")
        original = lesson_in(as_original(path))
        return {cell.id: experiment_digest(original, cell) for cell in original.cells if cell.adapted}

    text = released(RELEASE, f"notebooks/{lesson}.ipynb")
    assert adapted(text) == {}, "if the answers still fit, add these to RELEASED_EXPERIMENTS"
    assert adapted(text.replace("consumers=", "timeout=5, consumers="))


def test_a_course_with_the_first_lecture_keeps_the_labs_answers(tmp_path):
    path = tmp_path / "lecture.ipynb"
    path.write_text(released("815ec6cf", "notebooks/lecture.ipynb"), encoding="utf-8")
    outcomes = [cell for cell in lesson_in(as_original(path)).cells if cell.is_outcome]
    assert [cell.adapted for cell in outcomes] == [False] * 5


def test_a_changed_experiment_in_a_learners_copy_is_explained(broker, tmp_path):
    edits = [("equal(10, cost=15)", "equal(20, cost=600)"), ("task 3", "task 1"), ("sleep(2)", "sleep(0)")]
    with learner_in("02", tmp_path, release="f97ec51c") as learner:
        explanation = learner.explained("kill-outcome", {"kill-run": edits}, "run.explain()")
    assert "20" in explanation and "auto_ack=True" in explanation


def test_the_error_of_a_closed_channel_is_raised_once(lab):
    """Lesson 10 of f10d172 sleeps after that, and publishes again."""
    lesson_10.told({})  # the notebook calls this in earlier cells
    connection = pika.BlockingConnection(lab.parameters("released"))
    with pytest.raises(ChannelClosedByBroker):
        connection.channel().queue_declare("there is none", passive=True)
    connection.sleep(0.1)
    connection.close()


IMPORT_ALL_LESSONS = """
import importlib, inspect, pkgutil, sys, pika

def definitions():
    modules = [module for name, module in sys.modules.items() if name.partition(".")[0] == "pika"]
    classes = [value for module in modules for value in vars(module).values() if inspect.isclass(value)]
    owners = modules + classes
    return {(owner, name): value for owner in owners for name, value in vars(owner).items() if callable(value)}

before = definitions()
from labkit import exercises
for module in pkgutil.walk_packages(exercises.__path__, "labkit.exercises."):
    importlib.import_module(module.name)
after = definitions()
print([key for key in before if after[key] is not before[key]])
"""


def test_importing_the_lessons_leaves_pika_unchanged():
    command = [sys.executable, "-c", IMPORT_ALL_LESSONS]
    assert subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout == "[]\n"


def test_queues_that_a_lesson_fills_by_hand_are_counted(lab):
    """Lesson 04 of the first release does this before and after each restart."""
    shelf = survival.Survival(lab, count=5)
    shelf.fill()
    shelf.publish_unconfirmed(pause=0.1)
    confirmed, unconfirmed = shelf.count("nothing happened")
    assert confirmed.keys() == unconfirmed.keys() == {*itertools.product(survival.QUEUES, survival.MESSAGES)}
    assert {result.outcome for result in (*confirmed.values(), *unconfirmed.values())} <= {"kept", "refused"}
    assert confirmed["quorum", "persistent"].kept == 5 <= unconfirmed["quorum", "persistent"].kept
