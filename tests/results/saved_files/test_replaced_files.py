"""A set of files replaces the earlier set as a whole, and leaves the other files in the folder alone."""

import errno
from pathlib import Path

import pytest
from support.base.error_messages import explains

from labkit.errors import SavedRunError
from labkit.results.saved_files import saved_folder

pytestmark = pytest.mark.quick


def contents(folder):
    return {path.name: path.read_text() for path in folder.iterdir()}


def save(folder, files, outdated=()):
    with saved_folder.replacing(folder, "study", outdated=outdated) as draft:
        for name, text in files.items():
            (draft / name).write_text(text)


def test_outdated_files_are_deleted_unless_they_are_written_again(tmp_path):
    folder = tmp_path / "new" / "results"
    save(folder, {"table": "old", "chart": "old", "notes": "mine"})
    save(folder, {"table": "new"}, outdated=["table", "chart", "never written"])
    assert contents(folder) == {"table": "new", "notes": "mine"}
    assert saved_folder.current(folder, "study") == folder


@pytest.mark.parametrize("error", [ValueError, KeyboardInterrupt])
def test_a_save_that_fails_while_writing_changes_nothing(tmp_path, error):
    save(tmp_path, {"table": "old"})
    with pytest.raises(error), saved_folder.replacing(tmp_path, "study", outdated=["table"]) as draft:
        (draft / "chart").write_text("new")
        raise error
    assert contents(tmp_path) == {"table": "old"}


def fail_to_replace_once(monkeypatch, error):
    def fail(source, target):
        monkeypatch.undo()
        raise error

    monkeypatch.setattr(saved_folder, "replace_file", fail)


def test_an_interrupt_after_the_files_were_written_still_puts_them_in_place(tmp_path, monkeypatch):
    save(tmp_path, {"table": "old", "chart": "old"})
    fail_to_replace_once(monkeypatch, KeyboardInterrupt)
    with pytest.raises(KeyboardInterrupt):
        save(tmp_path, {"table": "new"}, outdated=["chart"])
    assert contents(tmp_path) == {"table": "new"}


def test_files_that_could_not_be_put_in_place_can_be_read_and_the_next_save_installs_them(
    tmp_path, monkeypatch
):
    save(tmp_path, {"table": "old"})
    fail_to_replace_once(monkeypatch, PermissionError)
    with pytest.raises(PermissionError):
        save(tmp_path, {"table": "new"})
    assert contents(saved_folder.current(tmp_path, "study")) == {"table": "new"}
    assert saved_folder.current(tmp_path, "comparison") == tmp_path
    save(tmp_path, {"chart": "newer"})
    assert contents(tmp_path) == {"table": "new", "chart": "newer"}


def test_a_folder_that_cannot_be_written_is_named_with_the_reason(tmp_path, monkeypatch):
    def refuse_new_folders(path, **options):
        if not path.exists():
            raise OSError(errno.EROFS, "Read-only file system")

    monkeypatch.setattr(Path, "mkdir", refuse_new_folders)
    with pytest.raises(SavedRunError) as error:
        save(tmp_path, {"table": "new"})
    assert error.value.what == f"The study can't be saved in {tmp_path}: Read-only file system."
    assert explains(error.value)
    assert isinstance(error.value, OSError)
