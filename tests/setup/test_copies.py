"""Learners work in copies of the lessons: changed copies are kept, the others are updated with the originals."""

import json
import re
import subprocess

import nbformat
import pytest
from support.base.full_disk import files_in, filling_disk
from support.commands.terminal import ROOT

from labkit.errors import SetupError, UsageError
from labkit.setup.lesson_copies import NOTEBOOKS, Copies


def notebook(*sources, outputs=()):
    cells = [nbformat.v4.new_code_cell(source, id=f"cell-{n}") for n, source in enumerate(sources)]
    if outputs:
        cells[0].outputs, cells[0].execution_count = list(outputs), 1
    kernel = {"name": "python3", "display_name": "Python 3"}
    return nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel})


@pytest.fixture
def folders(tmp_path):
    """The folder of the originals, with two lessons and a picture, and that of the copies, which does not exist yet."""
    originals = tmp_path / "notebooks"
    (originals / "images").mkdir(parents=True)
    (originals / "images" / "a.png").write_bytes(b"picture")
    for name in ("00_start_here", "03_acknowledgement", "playground"):
        nbformat.write(notebook("first version", "of " + name), originals / f"{name}.ipynb")
    return originals, tmp_path / "mine"


@pytest.fixture
def copies(folders):
    made = Copies(*folders)
    made.refresh()
    return made


@pytest.fixture
def original(folders):
    return folders[0] / "03_acknowledgement.ipynb"


@pytest.fixture
def mine(folders, copies):
    return folders[1] / "03_acknowledgement.ipynb"


def sources(path):
    return [cell.source for cell in nbformat.read(path, as_version=4).cells]


def update(original):
    nbformat.write(notebook("second version"), original)


def test_every_notebook_and_picture_is_copied(folders, copies, capsys):
    originals, mine = folders
    for path in originals.rglob("*.*"):
        assert (mine / path.relative_to(originals)).read_bytes() == path.read_bytes()
    assert capsys.readouterr().out == ""


def test_a_copy_that_was_run_but_not_changed_is_updated(copies, mine, original, capsys):
    run = notebook(*sources(mine), outputs=[nbformat.v4.new_output("stream", text="done")])
    run.metadata["widgets"] = {"application/vnd.jupyter.widget-state+json": {"state": {}}}
    nbformat.write(run, mine)
    copies.refresh()
    assert nbformat.read(mine, as_version=4).cells[0].outputs, "nothing is newer: its outputs stay"
    update(original)
    copies.refresh()
    assert sources(mine) == ["second version"]
    assert "Updated the lessons in mine/" in (said := capsys.readouterr().out) and "03" in said
    (kept,) = mine.parent.glob("03_acknowledgement-*.ipynb")
    assert nbformat.read(kept, as_version=4).cells[0].outputs, "they have the learner's answers"
    assert kept.name in said
    nbformat.write(notebook("third version"), original)
    copies.refresh()
    assert [*mine.parent.glob("03_acknowledgement-*.ipynb")] == [kept], (
        "a copy without outputs needs no backup"
    )


def test_a_changed_copy_is_kept_and_the_newer_lesson_is_announced(copies, mine, original, capsys):
    nbformat.write(notebook("my own", "work"), mine)
    update(original)
    for _ in range(2):
        copies.refresh()
        assert sources(mine) == ["my own", "work"]
        said = capsys.readouterr().out
        assert "newer version of lesson 03" in said and "labkit reset 03" in said
    copies.reset("03")
    copies.refresh()
    assert sources(mine) == ["second version"]
    assert capsys.readouterr().out == ""


def test_a_changed_copy_of_an_unchanged_lesson_prints_nothing(copies, mine, capsys):
    nbformat.write(notebook("my own"), mine)
    copies.refresh()
    assert sources(mine) == ["my own"] and capsys.readouterr().out == ""


def test_a_copy_that_is_no_valid_notebook_is_kept(copies, mine, original, capsys):
    mine.write_text("{")
    update(original)
    copies.refresh()
    assert mine.read_text() == "{" and "newer version of lesson 03" in capsys.readouterr().out


def test_other_files_of_the_learner_are_kept(copies, mine, original):
    program = mine.with_name("worker.py")
    program.write_text("import pika")
    update(original)
    copies.refresh()
    copies.reset("all")
    assert program.read_text() == "import pika"


@pytest.mark.parametrize("called", ["03", "03_acknowledgement", "03_acknowledgement.ipynb"])
def test_reset_keeps_the_old_copy_as_a_backup_with_a_date(called, copies, mine, original):
    backups = []
    for own in ("my own", "my own again"):  # also twice within a minute
        nbformat.write(notebook(own), mine)
        ((copy, backup),) = copies.reset(called)
        assert copy == mine and mine.read_bytes() == original.read_bytes()
        assert re.fullmatch(r"03_acknowledgement-\d{4}-\d\d-\d\d-\d{4}(-2)?\.ipynb", backup.name)
        backups.append(sources(backup))
    assert backups == [["my own"], ["my own again"]]
    assert copies.reset(called) == [(mine, None)], "an unchanged copy needs no backup"


def test_reset_all_resets_every_lesson(copies, folders):
    nbformat.write(notebook("my own"), folders[1] / "playground.ipynb")
    assert [(copy.stem, bool(backup)) for copy, backup in copies.reset("all")] == [
        ("00_start_here", False),
        ("03_acknowledgement", False),
        ("playground", True),
    ]


def test_the_copy_of_a_lesson_that_was_renamed_is_left_alone(copies, mine, original):
    before = mine.read_bytes()
    renamed = original.rename(original.with_stem(f"{original.stem}_renamed"))
    copies.refresh()
    copies.reset("all")
    assert mine.read_bytes() == before
    assert mine.with_name(renamed.name).exists()


def test_the_error_for_an_unknown_lesson_lists_the_existing_ones(copies):
    with pytest.raises(UsageError, match="no lesson '4'") as caught:
        copies.reset("4")
    assert "00, 03, playground" in caught.value.do


def test_a_folder_that_cannot_be_created_is_reported(folders):
    originals, mine = folders
    mine.write_text("a file")
    with pytest.raises(SetupError, match="can't be copied to"):
        Copies(originals, mine).refresh()


def test_git_ignores_the_copies_and_the_programs_that_lessons_write():
    paths = ["mine/00_start_here.ipynb", "mine/worker.py", "notebooks/worker.py", "notebooks/producer.py"]
    ignored = subprocess.run(["git", "check-ignore", *paths], cwd=ROOT, capture_output=True, text=True)
    assert ignored.stdout.split() == paths
    assert subprocess.run(["git", "check-ignore", "notebooks/00_start_here.ipynb"], cwd=ROOT).returncode == 1


def test_the_links_of_a_lesson_work_in_its_copy(tmp_path):
    """They lead to other lessons, and may lead to pictures or to files one folder up."""
    Copies(mine=tmp_path / "mine").refresh()
    links = set()
    for path in (tmp_path / "mine").glob("*.ipynb"):
        for cell in json.loads(path.read_text(encoding="utf-8"))["cells"]:
            if cell["cell_type"] == "markdown":
                links.update(re.findall(r'(?:\]\(|src=")([^)"#:]+)[)"#]', "".join(cell["source"])))
    upward = {link for link in links if link.startswith("../")}
    assert "01_round_robin.ipynb" in links
    assert [link for link in links - upward if not (tmp_path / "mine" / link).exists()] == []
    # A learner's folder is next to that of the originals.
    assert [link for link in upward if not (NOTEBOOKS / link).exists()] == []


@pytest.mark.parametrize("after_writes", [0, 1])  # the copy, and then its record
@pytest.mark.parametrize("action", ["reset", "refresh"])
def test_a_full_disk_leaves_the_learners_notebook_as_it_was(copies, mine, original, action, after_writes):
    answer = nbformat.v4.new_output("stream", text="my answer")
    nbformat.write(notebook(*sources(mine), outputs=[answer]), mine)
    update(original)
    before = files_in(mine.parent)
    run = copies.refresh if action == "refresh" else lambda: copies.reset("03")
    with filling_disk(after_writes) as refused, pytest.raises(SetupError, match="disk is full"):
        run()
    assert len(refused) == 1
    assert files_in(mine.parent) == before
    run()
    assert sources(mine) == ["second version"]
    assert len(files_in(mine.parent)) == len(before) + 1


def test_a_full_disk_does_not_matter_if_the_copies_are_up_to_date(copies, mine):
    before = files_in(mine.parent)
    with filling_disk():
        copies.refresh()
    assert files_in(mine.parent) == before
