"""The production programs are copied to the learner's folder, and an edited copy is never overwritten."""

import pytest
from support.base.full_disk import files_in, filling_disk

from labkit.errors import SetupError
from labkit.setup.lesson_copies import NOTEBOOKS, Copies


@pytest.fixture
def original(tmp_path):
    path = tmp_path / "notebooks" / "production" / "worker.py"
    path.parent.mkdir(parents=True)
    path.write_text("first version\n")
    return path


@pytest.fixture
def copy(tmp_path, original):
    start_lab(tmp_path)
    return tmp_path / "mine" / "production" / "worker.py"


def start_lab(folder):
    Copies(folder / "notebooks", folder / "mine").refresh()


def test_a_first_start_copies_both_programs(tmp_path):
    Copies(NOTEBOOKS, tmp_path).refresh()
    for name in ("worker.py", "producer.py"):
        assert (tmp_path / "production" / name).read_bytes() == (NOTEBOOKS / "production" / name).read_bytes()


def test_an_unedited_copy_is_updated_even_if_an_editor_changed_its_line_endings(tmp_path, original, copy):
    copy.write_bytes(b"first version\r\n")
    original.write_text("second version\n")
    start_lab(tmp_path)
    assert copy.read_text() == "second version\n"


def test_an_edited_copy_is_kept_and_a_newer_version_is_announced_once(tmp_path, original, copy, capsys):
    copy.write_text("my work\n")
    start_lab(tmp_path)
    assert capsys.readouterr().out == ""
    original.write_text("second version\n")
    start_lab(tmp_path)
    start_lab(tmp_path)
    assert copy.read_text() == "my work\n"
    assert capsys.readouterr().out.count("reset production") == 1


def test_reset_keeps_an_edited_copy_as_a_backup(tmp_path, copy):
    copy.write_text("my work\n")
    ((fresh, backup),) = Copies(tmp_path / "notebooks", tmp_path / "mine").reset("production")
    assert (fresh, fresh.read_text()) == (copy, "first version\n")
    assert backup.read_text() == "my work\n"


@pytest.mark.parametrize("after_writes", [0, 1])  # the copy, and then its record
def test_a_full_disk_leaves_an_edited_copy_as_it_was(tmp_path, original, copy, after_writes):
    copy.write_text("my work\n")
    original.write_text("second version\n")
    before = files_in(tmp_path)
    with filling_disk(after_writes), pytest.raises(SetupError, match="disk is full"):
        Copies(tmp_path / "notebooks", tmp_path / "mine").reset("production")
    assert files_in(tmp_path) == before
