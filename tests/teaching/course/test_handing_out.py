"""Learners get their own copies of a course, on a laptop and in a class, and an update never overwrites their work."""

import codecs
import re
import shutil
from urllib.parse import unquote

import nbformat
import pytest
from support.commands.command_line import labkit_here
from support.commands.terminal import labkit
from support.teaching.courses import course_in_use, edit

from labkit.commands.lessons.start_command import inspect_course
from labkit.errors import UsageError
from labkit.setup import course_folder
from labkit.setup.jupyter_settings import lesson_page
from labkit.setup.lesson_copies import Copies, copies_folder
from labkit.teaching.classroom.overview import FILE, write_overview
from labkit.teaching.classroom.own_brokers import lessons_with_own_broker
from labkit.teaching.course.new_course import create_course, is_unused
from labkit.teaching.course.originals import make_original

LESSON = "01_round_robin.ipynb"


@pytest.fixture
def course(tmp_path, monkeypatch):
    return course_in_use(tmp_path, monkeypatch)


@pytest.fixture
def mine(course, tmp_path):
    return copies_folder(tmp_path / "mine")


def test_an_update_replaces_only_what_the_learner_has_not_edited(course, mine, capsys):
    (course / "data").mkdir()
    for name in ("edited.csv", "untouched.csv"):
        (course / "data" / name).write_text("first")
    Copies(mine=mine).refresh()
    edit(mine, "01", who_run=[("5] * 4", "5] * 99")])
    (mine / "data" / "edited.csv").write_text("the learner's")
    for number in ("01", "02"):
        edit(course, number, title=[("**Prerequisites", "**Voraussetzungen")])
    for path in (course / "data").iterdir():
        path.write_text("second")

    Copies(mine=mine).refresh()

    assert "5] * 99" in (mine / LESSON).read_text("utf-8")
    assert "Voraussetzungen" in (mine / "02_lost_messages.ipynb").read_text("utf-8")
    assert [path.read_text() for path in sorted((mine / "data").iterdir())] == ["the learner's", "second"]
    assert re.findall(r"reset (\S+) --course", capsys.readouterr().out) == ["data", "01"]


def test_reset_gives_the_courses_version_and_keeps_the_learners(course, mine):
    Copies(mine=mine).reset("01")
    assert (mine / "course.py").exists()
    edit(mine, "01", who_run=[("5] * 4", "5] * 99")])
    edit(course, "01", who_run=[("5] * 4", "5] * 3")])
    done = labkit("reset", "01", "--course", str(course), LABKIT_MINE=mine.parent, LABKIT_COURSE=None)
    assert done.returncode == 0, done.stderr
    assert "is code" in done.stderr
    assert "5] * 3" in (mine / LESSON).read_text("utf-8")
    (backup,) = mine.glob("01_round_robin-*.ipynb")
    assert "5] * 99" in backup.read_text("utf-8")


def test_learners_get_neither_the_teachers_outputs_nor_what_the_lessons_left_behind(course, mine, capsys):
    notebook = nbformat.read(course / LESSON, as_version=4)
    notebook.cells[1].outputs = [nbformat.v4.new_output("stream", text="the spoiler")]
    notebook.metadata["labkit_answers"] = {"Who?": "the spoiler"}
    nbformat.write(notebook, course / LESSON)
    (course / "backups").mkdir()
    for name in ("worker.py", "backups/worker-1.py", ".env", "helper.py"):
        (course / name).write_text("text")

    Copies(mine=mine).refresh()
    Copies(mine=mine).refresh()

    assert "the spoiler" not in (mine / LESSON).read_text("utf-8")
    others = {path.name for path in mine.iterdir() if path.suffix != ".ipynb"}
    assert others == {".originals", "README.md", "course.py", "helper.py", "images"}
    assert capsys.readouterr().out == ""


def test_a_folder_that_is_too_large_is_refused_before_anything_is_copied(course, mine, monkeypatch):
    monkeypatch.setattr(course_folder, "MAX_FILES", 2)
    with pytest.raises(UsageError, match="too large"):
        Copies(mine=mine).refresh()
    assert list(mine.iterdir()) == []


def test_a_course_cannot_be_its_own_copies(course):
    with pytest.raises(UsageError):
        Copies(mine=course)


def test_starting_a_course_names_its_unchecked_lessons_and_refuses_a_broken_course_py(course, capsys):
    (course / "course.py").unlink()
    edit(course, "02", kill_run=[("equal(10", "equal(12")])
    inspect_course()
    assert re.findall(r"(\d\d)_\w+\.ipynb", capsys.readouterr().out) == ["02", "20"]
    (course / "course.py").write_text("\nimport no_such_module")
    with pytest.raises(UsageError, match="line 2"):
        inspect_course()


def test_jupyterlab_opens_the_courses_first_lesson(course):
    (course / "00_start_here.ipynb").unlink()
    assert unquote(lesson_page()) == f"lab/tree/mine/{course.name}/{LESSON}"
    assert " " not in lesson_page()


@pytest.mark.parametrize("command", ["start", "class", "playground", "compare", "reset 01", "report", "site"])
@pytest.mark.parametrize("name", ["missing", "course.zip", "outer"])
def test_every_command_refuses_what_is_not_a_course_by_name(command, name, tmp_path, capsys):
    (tmp_path / "course.zip").touch()
    (tmp_path / "outer" / "inner").mkdir(parents=True)
    (tmp_path / "outer" / "inner" / LESSON).touch()
    assert labkit_here(*command.split(), "--course", str(tmp_path / name)) == 1
    assert str(tmp_path / name / "inner" if name == "outer" else tmp_path / name) in capsys.readouterr().err


def test_a_new_course_keeps_the_readme_of_a_new_repository(tmp_path):
    (tmp_path / ".git").mkdir()
    (tmp_path / "README.md").write_text("the teacher's")
    assert is_unused(tmp_path)
    create_course(tmp_path)
    assert (tmp_path / "README.md").read_text() == "the teacher's"
    assert not is_unused(tmp_path)


def test_a_new_course_links_only_to_its_own_lessons(course):
    text = "".join(path.read_text("utf-8") for path in course.glob("*.ipynb"))
    links = set(re.findall(r"\]\((\w+\.ipynb)", text))
    assert LESSON in links
    assert links <= {path.name for path in course.iterdir()}


def test_the_overview_of_a_class_links_to_every_lesson(course, tmp_path):
    nbformat.write(nbformat.v4.new_notebook(), course / "ohne Titel.ipynb")
    edit(
        course,
        "01",
        title=[("Round-robin", "Reihum | [neu]"), ("Time:** about 21 minutes", "Zeit:** 17 Minuten")],
    )
    folder = tmp_path / "learner"
    Copies(mine=copies_folder(folder)).refresh()
    write_overview(folder)
    rows = (folder / FILE).read_text("utf-8").splitlines()[6:]
    targets = [folder / unquote(re.search(r"\]\((\S+)\) \|", row)[1]) for row in rows]
    assert [path.name for path in targets if path.exists()] == sorted(
        path.name for path in course.glob("*.ipynb")
    )
    assert "| 17 | 30 | It's the day" in rows[1]
    assert not any("In this lesson" in row for row in rows)
    assert {len(re.findall(r"(?<!\\)\|", row)) for row in rows} == {5}


@pytest.mark.parametrize(
    ("line", "minutes"),
    [
        ("**Час:** близько 23 хвилин, плюс 26 хвилин", ["23", "26"]),
        ("**Durée**\N{NO-BREAK SPACE}: 20\N{NO-BREAK SPACE}min", ["20", ""]),
        ("**时间：**约15分钟", ["15", ""]),
        ("**Time:** 20–30 minutes, in groups of 4", ["20–30", ""]),
        ("**Time:** 1 h 30 min", ["", ""]),
        ("**Prerequisites:** lesson 02", ["", ""]),
    ],
)
def test_the_overview_shows_a_lessons_minutes_and_no_other_number(line, minutes, course, tmp_path):
    edit(course, "20", title=[("**Time:** about 5 minutes.", line)])
    write_overview(tmp_path)
    (row,) = re.findall(r".*/20_messages.*", (tmp_path / FILE).read_text("utf-8"))
    assert row.split(" | ")[1:3] == minutes


def test_in_a_class_each_lesson_that_restarts_the_broker_gets_a_private_one(course):
    assert lessons_with_own_broker() == ["04", "08", "09", "10", "11", "12", "lecture"]
    shutil.copy(course / "04_durability.ipynb", course / "30_neustart.ipynb")
    edit(course, "30", setup=[('Lab("04")', "Lab('30')")])
    assert "30" in lessons_with_own_broker()
    assert lessons_with_own_broker(waits_for_restarts=True) == ["09", "10"]


def add_byte_order_mark(path):
    path.write_bytes(codecs.BOM_UTF8 + path.read_bytes())


def use_conda_kernel(path):
    path.write_bytes(path.read_bytes().replace(b'"name": "python3"', b'"name": "conda-base-py"'))


def kernel_name(path):
    return nbformat.read(path, as_version=4).metadata.kernelspec.name


def hand_out_unchanged(course, mine):
    """Copy the lesson byte for byte, as release 0.7 did."""
    (mine / ".originals").mkdir(parents=True)
    shutil.copy(course / LESSON, mine)
    shutil.copy(course / LESSON, mine / ".originals")


@pytest.mark.parametrize("save", [add_byte_order_mark, use_conda_kernel])
class TestALessonFromAnotherEditor:
    def test_is_copied_and_reset_so_that_any_jupyter_runs_it(self, save, course, mine):
        save(course / LESSON)
        Copies(mine=mine).refresh()
        assert kernel_name(mine / LESSON) == "python3"
        assert Copies(mine=mine).reset("01") == [(mine / LESSON, None)]
        assert kernel_name(mine / LESSON) == "python3"

    def test_replaces_a_broken_copy_without_edits(self, save, course, mine):
        save(course / LESSON)
        hand_out_unchanged(course, mine)
        Copies(mine=mine).refresh()
        assert kernel_name(mine / LESSON) == "python3"

    def test_leaves_an_edited_copy_alone(self, save, course, mine, capsys):
        save(course / LESSON)
        hand_out_unchanged(course, mine)
        edited = (mine / LESSON).read_bytes().replace(b"5] * 4", b"5] * 99")
        (mine / LESSON).write_bytes(edited)
        Copies(mine=mine).refresh()
        assert (mine / LESSON).read_bytes() == edited
        assert capsys.readouterr().out == ""


def test_the_check_removes_a_byte_order_mark_from_the_teachers_file(course):
    make_original(course / LESSON)
    before = (course / LESSON).read_bytes()
    add_byte_order_mark(course / LESSON)
    make_original(course / LESSON)
    assert (course / LESSON).read_bytes() == before


def test_copies_link_to_the_glossary_only_while_the_course_has_it(course, mine):
    first = course / "00_start_here.ipynb"
    content = first.read_bytes()
    first.unlink()
    hand_out_unchanged(course, mine)
    Copies(mine=mine).refresh()
    text = "".join(path.read_text("utf-8") for path in mine.glob("*.ipynb"))
    links = set(re.findall(r"\]\((\w+\.ipynb)", text))
    assert LESSON in links
    assert links <= {path.name for path in mine.iterdir()}
    assert "is called **round-robin**." in text

    first.write_bytes(content)
    Copies(mine=mine).refresh()
    assert f"({first.name}#Glossary)" in (mine / LESSON).read_text("utf-8")


@pytest.mark.parametrize("damage", [b"", b'{"cells": [', b"[]", b"\xff\x00"])
def test_damaged_records_neither_cost_an_edit_nor_block_later_updates(damage, course, mine):
    Copies(mine=mine).refresh()
    edited = edit(mine, "02", kill_run=[("equal(10", "equal(99")])
    for record in (mine / ".originals").glob("*.*"):
        record.write_bytes(damage)
    Copies(mine=mine).refresh()
    edit(course, "01", who_run=[("5] * 4", "5] * 3")])
    (course / "course.py").write_text("# newer")
    Copies(mine=mine).refresh()
    assert "equal(99" in edited.read_text("utf-8")
    assert "5] * 3" in (mine / LESSON).read_text("utf-8")
    assert (mine / "course.py").read_text() == "# newer"
