"""A kept program contains what its cell says, and an edit made to the file itself is never lost."""

import os
import re
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pytest
from support.base.full_disk import files_in, filling_disk

from labkit.errors import SetupError, UsageError
from labkit.lesson import kept_programs
from labkit.lesson.kept_programs import keep, provide, save_program
from labkit.setup.course_folder import NOTEBOOKS, read_notebook, source_of

pytestmark = pytest.mark.quick

WORKER = Path("worker.py")
ORIGINAL = "print('original')\n"
EDITED = "print('edited')\n"
OTHER = "print('another lesson')\n"
LONG_AGO = 0
JUST_NOW = 2**63


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def restart_kernel():
    kept_programs._cells_run.clear()


def keep_in_another_kernel(line, cell):
    """Run a cell of another notebook, and save that notebook."""
    cells = [nbformat.v4.new_code_cell(f"%%keep {line}\n{cell}")]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), "other.ipynb")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(kept_programs, "_cells_run", {})
        keep(line, cell)


def programs():
    return {path.as_posix(): path.read_text() for path in Path().rglob("*.py")}


@pytest.mark.parametrize("lesson", ["01", "04", "06"])
def test_an_edit_made_in_any_lessons_cell_is_replaced_without_a_backup(lesson):
    keep_in_another_kernel(f"{lesson} worker.py", EDITED)
    keep("04 worker.py", ORIGINAL)
    assert programs() == {"worker.py": ORIGINAL}


@pytest.mark.parametrize("line", ["04 worker.py", "05 worker.py", "as worker.py"])
def test_an_edit_that_its_notebook_has_lost_is_backed_up(line, capsys):
    keep("04 worker.py", EDITED)
    restart_kernel()
    Path("damaged.ipynb").write_text("{")
    keep(line, ORIGINAL)
    assert "file itself" not in capsys.readouterr().out
    keep(line, OTHER)
    assert programs() == {"worker.py": OTHER, "backups/worker-1.py": EDITED}


def test_each_edit_to_the_file_gets_one_backup_across_restarts(capsys):
    keep("04 worker.py", ORIGINAL)
    for text, number in [("first", 1), ("second", 2), ("first", 1)]:
        WORKER.write_text(text)
        restart_kernel()
        keep("04 worker.py", ORIGINAL)
        assert f"backups{os.sep}worker-{number}.py" in capsys.readouterr().out
    assert programs() == {
        "worker.py": ORIGINAL,
        "backups/worker-1.py": "first",
        "backups/worker-2.py": "second",
    }


def test_a_file_of_unknown_origin_is_backed_up_exactly_and_other_files_stay():
    WORKER.write_bytes(b"# caf\xe9\r\n")
    Path("worker_05.py").write_text(EDITED)
    keep("05 worker.py", ORIGINAL)
    assert Path("backups/worker-1.py").read_bytes() == b"# caf\xe9\r\n"
    assert (WORKER.read_text(), Path("worker_05.py").read_text()) == (ORIGINAL, EDITED)


def test_an_edit_stays_if_it_cannot_be_backed_up():
    WORKER.write_text(EDITED)
    Path("backups").touch()
    with pytest.raises(SetupError):
        keep("04 worker.py", ORIGINAL)
    assert programs() == {"worker.py": EDITED}


def test_an_experiment_runs_an_edited_file_even_after_a_restart():
    keep("04 worker.py", ORIGINAL)
    WORKER.write_text(EDITED)
    provide("04 worker.py", ORIGINAL, JUST_NOW)
    restart_kernel()
    provide("04 worker.py", ORIGINAL, JUST_NOW)
    assert programs() == {"worker.py": EDITED}


def test_a_skipped_cell_backs_up_an_edit_to_another_lessons_file():
    keep_in_another_kernel("03 worker.py", OTHER)
    WORKER.write_text(EDITED)
    provide("04 worker.py", ORIGINAL, LONG_AGO)
    assert programs() == {"worker.py": ORIGINAL, "backups/worker-1.py": EDITED}


@pytest.mark.parametrize("disturb", [WORKER.unlink, lambda: keep_in_another_kernel("05 worker.py", OTHER)])
def test_an_experiment_restores_its_cells_version_including_unsaved_edits(disturb):
    keep("04 worker.py", EDITED)
    disturb()
    provide("04 worker.py", ORIGINAL, LONG_AGO)
    assert WORKER.read_text() == EDITED


@pytest.mark.parametrize(
    ("saved_at", "expected"),
    [(LONG_AGO, {"worker.py": EDITED}), (JUST_NOW, {"worker.py": ORIGINAL, "backups/worker-1.py": EDITED})],
)
def test_after_a_restart_the_most_recent_version_of_the_cell_counts(saved_at, expected):
    keep("04 worker.py", EDITED)
    restart_kernel()
    provide("04 worker.py", ORIGINAL, saved_at)
    assert programs() == expected


def test_a_line_without_lesson_or_program_is_refused():
    for line in ("worker.py", "04", "04 ../worker.py", "04 worker.txt"):
        with pytest.raises(UsageError, match="keep"):
            keep(line, ORIGINAL)


@pytest.mark.parametrize("damage", [b"", b"04", b"04 1a", b"\xff\x00"])
def test_a_damaged_record_costs_no_edit(damage):
    keep("04 worker.py", ORIGINAL)
    WORKER.write_text(EDITED)
    Path(".kept/worker.py.txt").write_bytes(damage)
    provide("04 worker.py", ORIGINAL, JUST_NOW)
    assert programs() == {"worker.py": ORIGINAL, "backups/worker-1.py": EDITED}


def test_the_record_is_replaced_instead_of_being_rewritten_under_a_reader():
    keep("04 worker.py", ORIGINAL)
    os.link(".kept/worker.py.txt", "being-read")
    keep("05 worker.py", OTHER)
    assert Path("being-read").read_text().startswith("04 ")


WRITERS = [
    lambda name, text: keep(f"as {name}", text),
    save_program,
]


@pytest.mark.parametrize("write", WRITERS)
@pytest.mark.parametrize(("name", "backup"), [("a.html", "backups/a-1.html"), ("b/c.py", "b/backups/c-1.py")])
def test_any_file_is_backed_up_only_if_it_was_edited(write, name, backup):
    write(name, OTHER)
    write(name, ORIGINAL)
    assert not Path(backup).exists()
    Path(name).write_text(EDITED)
    write(name, ORIGINAL)
    assert (Path(name).read_text(), Path(backup).read_text()) == (ORIGINAL, EDITED)


def test_only_a_lessons_own_program_is_diagnosed_and_clears_the_terminals_queues(monkeypatch):
    cleared = []
    monkeypatch.setattr(kept_programs, "kept_names", set())
    monkeypatch.setattr(kept_programs.open_labs, "labs", lambda: [SimpleNamespace(broker="broker")])
    monkeypatch.setattr(kept_programs, "mention_leftover_emails", cleared.append)
    keep("as hangs.py", ORIGINAL)
    assert (kept_programs.kept_names, cleared) == (set(), [])
    keep("08 watch.py", ORIGINAL)
    assert (kept_programs.kept_names, cleared) == ({"watch.py"}, ["broker"])


def test_no_lesson_writes_a_program_in_another_way():
    notebooks = [*NOTEBOOKS.glob("*.ipynb"), *NOTEBOOKS.parent.glob("labkit/**/example/*.ipynb")]
    cells = [cell for path in notebooks for cell in read_notebook(path)["cells"]]
    sources = [source_of(cell) for cell in cells if cell["cell_type"] == "code"]
    assert len(notebooks) > 20
    assert [source for source in sources if re.search(r"%%writefile|\.write_text\(", source)] == []


@pytest.mark.parametrize("after_writes", [0, 1, 2])  # the backup, the program, and then the record
def test_a_full_disk_costs_no_edit_and_leaves_no_empty_file(after_writes):
    keep("04 worker.py", ORIGINAL)
    WORKER.write_text(OTHER)
    keep("04 worker.py", ORIGINAL)
    WORKER.write_text(EDITED)
    with filling_disk(after_writes) as refused, pytest.raises(SetupError, match="disk is full"):
        keep("05 worker.py", ORIGINAL)
    assert len(refused) == 1
    expected = {"worker.py": EDITED if after_writes < 2 else ORIGINAL, "backups/worker-1.py": OTHER}
    if after_writes:
        expected["backups/worker-2.py"] = EDITED
    assert programs() == expected
    assert files_in(Path()).keys() == {*expected, ".kept/worker.py.txt"}
