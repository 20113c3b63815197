"""Files are replaced and read while other processes use them, which Windows refuses for a moment."""

import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from labkit.base import shared_files
from labkit.base.file_owners import FileKind
from labkit.base.paths import write_private
from labkit.base.user_files import save_files
from labkit.brokers.state_file import StateFile


@pytest.fixture
def refuse(monkeypatch):
    """A function that makes a method of Path fail as it does on Windows, and returns the refusals still to come."""
    monkeypatch.setattr(shared_files, "sys", SimpleNamespace(platform="win32"))

    def refuse_calls(method, times):
        original = getattr(Path, method)
        refusals = [PermissionError(13, "Access is denied")] * times

        def conflicting(*arguments, **options):
            if refusals:
                raise refusals.pop()
            return original(*arguments, **options)

        monkeypatch.setattr(Path, method, conflicting)
        return refusals

    return refuse_calls


def state_file(path):
    return StateFile(path, lock=path.with_name("lock"), ports=())


@pytest.mark.parametrize(
    "write",
    [
        write_private,
        lambda path, text: state_file(path).update(note=text),
        lambda path, text: save_files(path, FileKind("note"), text),
    ],
    ids=["private file", "state file", "saved run"],
)
def test_a_writer_waits_until_the_reader_has_closed_the_file(tmp_path, refuse, write):
    file = tmp_path / "file"
    write(file, "first version")
    refusals = refuse("replace", 3)
    write(file, "second version")
    assert not refusals
    assert "second version" in file.read_text(encoding="utf-8")
    assert list(tmp_path.iterdir()) == [file]


def test_a_state_file_that_is_being_replaced_does_not_look_empty(tmp_path, refuse):
    state = state_file(tmp_path / "state.json")
    state.update(restarting=True)
    refusals = refuse("read_text", 3)
    assert state.restarting
    assert not refusals


def test_a_permanent_refusal_is_raised_and_leaves_the_old_file(tmp_path, refuse, monkeypatch):
    file = tmp_path / "file"
    write_private(file, "old")
    monkeypatch.setattr(shared_files, "CONFLICT_TIMEOUT", 0.02)
    refuse("replace", 1000)
    with pytest.raises(PermissionError):
        write_private(file, "new")
    assert file.read_text(encoding="utf-8") == "old"
    assert list(tmp_path.iterdir()) == [file]


@pytest.mark.skipif(sys.platform != "win32", reason="other systems replace a file that is open")
def test_a_file_that_is_really_open_is_replaced_after_it_is_closed(tmp_path, monkeypatch):
    file = tmp_path / "file"
    write_private(file, "old")
    with file.open(encoding="utf-8") as reader:
        monkeypatch.setattr(shared_files.time, "sleep", lambda _seconds: reader.close())
        write_private(file, "new")
        assert reader.closed, "the first attempt was refused"
    assert file.read_text(encoding="utf-8") == "new"
