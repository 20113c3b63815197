"""``%%keep`` writes a lesson's programs, and never overwrites what the learner has changed."""

import pytest

from labkit.clients import program_lookup
from labkit.errors import UsageError
from labkit.lesson import kept_programs, version

pytestmark = pytest.mark.quick

OLD, NEW, LATER = "print('lesson 03')\n", "print('lesson 04')\n", "print('lesson 06')\n"


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    """A learner's folder, and three lessons that bring a worker.py."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(kept_programs, "_written", {})
    monkeypatch.setattr(program_lookup, "lesson_versions", versions := {})
    monkeypatch.setattr(kept_programs, "lesson_versions", versions)
    lessons = {
        kept_programs.digest(text): lesson for text, lesson in ((OLD, "03"), (NEW, "04"), (LATER, "06"))
    }
    monkeypatch.setattr(kept_programs, "LESSONS", lessons)
    return tmp_path


@pytest.mark.parametrize("there", [None, OLD])
def test_a_program_is_written_if_it_is_missing_or_of_an_earlier_lesson(folder, there):
    if there:
        (folder / "worker.py").write_text(there)
    kept_programs.keep("04 worker.py", NEW)
    assert (folder / "worker.py").read_text() == NEW
    assert version("worker.py") == "worker.py"


@pytest.mark.parametrize(
    ("there", "why"),
    [(OLD + "# mine\n", "You have changed worker.py"), (LATER, "Your worker.py is from lesson 06")],
)
def test_a_changed_program_and_a_later_version_stay(folder, capsys, there, why):
    (folder / "worker.py").write_text(there)
    kept_programs.keep("04 worker.py", NEW)
    assert (folder / "worker.py").read_text() == there
    assert (folder / version("worker.py")).read_text() == NEW
    assert version("worker.py") == "worker_04.py"
    said = capsys.readouterr().out
    assert why in said
    assert "+print('lesson 04')" in said, "the difference"


def test_a_changed_worker_04_stays_too(folder):
    (folder / "worker.py").write_text("mine")
    (folder / "worker_04.py").write_text("mine, too")
    kept_programs.keep("04 worker.py", NEW)
    assert (folder / "worker_04.py").read_text() == "mine, too"
    assert (folder / version("worker.py")).read_text() == NEW


def test_a_changed_cell_replaces_what_it_wrote_before(folder):
    kept_programs.keep("04 worker.py", NEW)
    kept_programs.keep("04 worker.py", NEW + "# a change in the cell\n")
    assert "a change" in (folder / "worker.py").read_text()
    (folder / "worker.py").write_text("changed in the editor")
    kept_programs.keep("04 worker.py", NEW)
    assert (folder / "worker.py").read_text() == "changed in the editor"


def test_another_cell_does_not_replace_what_was_changed_in_the_first(folder):
    """As in lesson 11: the learner fixes a program in its cell, and a later cell has the solution."""
    kept_programs.keep("04 worker.py", NEW + "# fixed\n", "first")
    kept_programs.keep("04 worker.py", NEW, "second")
    assert "fixed" in (folder / "worker.py").read_text()
    assert version("worker.py") == "worker_04.py"


def test_a_line_without_lesson_or_program_is_refused():
    for line in ("worker.py", "04", "04 ../worker.py", "04 worker.txt"):
        with pytest.raises(UsageError, match="keep"):
            kept_programs.keep(line, NEW)
