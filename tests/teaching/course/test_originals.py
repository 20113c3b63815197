"""The teacher's version becomes the original, and only a changed experiment switches the lab's own text off."""

import nbformat
import pytest
from support.project.releases import RELEASE, released
from support.teaching.courses import course_in_use, edit

from labkit.errors import UsageError
from labkit.lesson.lesson_file import lesson_in
from labkit.setup.course_folder import read_notebook
from labkit.teaching.course.originals import edited_lessons, make_original


@pytest.fixture
def course(tmp_path, monkeypatch):
    return course_in_use(tmp_path, monkeypatch)


def adapted(path):
    make_original(path)
    return {cell.id for cell in lesson_in(read_notebook(path)).cells if cell.adapted}


@pytest.mark.parametrize(
    ("edits", "cells"),
    [
        (
            {"who": [("Who gets which tasks?", "Wer bekommt was?"), ("both get all eight", "beide alle")]},
            set(),
        ),
        ({"who_run": [("# a new, empty queue", "# leer"), ('"tasks"', "'tasks'")]}, set()),
        (
            {
                "setup": [
                    ('Lab("01")', 'Lab("07")'),
                    ("from labkit import", "import time\nfrom labkit import"),
                ]
            },
            set(),
        ),
        ({"worker_file": [("%%keep 01", "%%keep 07"), ("  # new", "")]}, set()),
        ({"load_chart": [("charts.loads", "charts.timeline")]}, set()),
        ({"who_run": [("5] * 4", "5] * 3")]}, {"who-outcome"}),
        ({"look_there": [("equal(20", "equal(12")]}, {"look-there"}),
        ({"worker_file": [("/ 10", "/ 5")]}, {"who-outcome", "surprise-outcome", "look-there"}),
    ],
    ids=["question", "format", "setup", "comments", "chart", "numbers", "ui", "program"],
)
def test_only_the_outcomes_of_a_changed_experiment_are_adapted(course, edits, cells):
    assert adapted(edit(course, "01", **edits)) == cells


def test_an_earlier_run_that_an_outcome_compares_with_is_part_of_its_experiment(course):
    assert adapted(edit(course, "05", unlimited_run=[("* 8", "* 6")])) == {"prefetch-outcome"}


def test_undoing_a_change_brings_the_labs_text_back(course):
    assert adapted(edit(course, "01", who_run=[("5] * 4", "5] * 3")]))
    assert not adapted(edit(course, "01", who_run=[("5] * 3", "5] * 4")]))


def test_nothing_but_the_labs_metadata_changes(course):
    path = edit(course, "01", who=[("Who gets", "Wer erhält 任务")])
    notebook = nbformat.read(path, as_version=4)
    notebook.cells[1].outputs = [nbformat.v4.new_output("stream", text="kept")]
    notebook.cells[1].metadata["mine"] = {"grade": 3}
    nbformat.write(notebook, path)
    assert edited_lessons(course) == [path.name, "20_messages_that_expire.ipynb"]

    make_original(path)

    assert path.name not in edited_lessons(course)
    written = nbformat.read(path, as_version=4)
    for cell in (*notebook.cells, *written.cells):
        cell.metadata.pop("labkit", None)
    assert written == notebook


@pytest.mark.parametrize(
    "text", ["", "<<<<<<< HEAD\n{}", "[]", '{"cells": [1]}', '{"cells": [{"source": ""}]}']
)
def test_a_file_that_is_no_notebook_is_refused_by_name_and_left_alone(course, text):
    path = course / "30_broken.ipynb"
    path.write_text(text, encoding="utf-8")
    with pytest.raises(UsageError, match="30_broken.ipynb"):
        make_original(path)
    assert path.read_text(encoding="utf-8") == text


def test_a_lesson_of_the_latest_release_is_adapted_only_after_an_edit(tmp_path):
    path = tmp_path / "14_behind_a_web_application.ipynb"
    text = released(RELEASE, f"notebooks/{path.name}")
    path.write_text(text, encoding="utf-8")
    assert adapted(path) == set(), "if the answers still fit, add the digests to RELEASED_EXPERIMENTS"
    path.write_text(text.replace("consumers=", "timeout=5, consumers="), encoding="utf-8")
    assert adapted(path)
