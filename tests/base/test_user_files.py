"""A result replaces only an earlier one of its kind, as a whole or not at all."""

import errno
import os
import shutil
import stat
import subprocess
import sys
import threading

import pytest
from support.base.error_messages import explains
from support.base.full_disk import contents_of, full_disk

from labkit.base import user_files
from labkit.base.file_owners import SAVING_TIME, FileKind, saved_with
from labkit.base.user_files import SaveError, check_destination, save_files

pytestmark = pytest.mark.quick
posix = pytest.mark.skipif(os.name != "posix", reason="It needs links, pipes or permissions.")

TABLE = FileKind("table", rb"\Atable", lambda main, _: saved_with(main, ["chart"]), has_folder=True)
NOTE = FileKind("note")


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path / "home"))
    (tmp_path / "results").mkdir()
    return tmp_path / "results"


def test_stale_files_are_deleted_unless_the_user_has_changed_them(folder):
    save_files(folder / "main", TABLE, "old", {"chart": "old", "pages/one": "old", "program": "old"})
    (folder / "program").write_text("edited")
    (folder / "notes").write_text("mine")
    save_files(folder / "main", TABLE, "new")
    assert contents_of(folder) == {"main": b"new", "pages": None, "program": b"edited", "notes": b"mine"}


@pytest.mark.parametrize("name", ["main", "chart"])
@pytest.mark.parametrize("origin", ["the user", "another kind", "an edit", "a folder"])
def test_anything_else_in_the_way_is_named_and_nothing_changes(folder, name, origin):
    if origin == "another kind":
        save_files(folder / name, NOTE, "table, by the look of it")
    elif origin == "an edit":
        save_files(folder / "main", TABLE, "table", {"chart": "old"})
        (folder / name).write_text("table, with my notes")
    elif origin == "a folder":
        (folder / name).mkdir()
    else:
        (folder / name).write_text("mine")
    before = contents_of(folder)
    with pytest.raises(SaveError) as early:
        check_destination(folder / "main", TABLE, ["chart"])
    with pytest.raises(SaveError) as late:
        save_files(folder / "main", TABLE, "new", {"chart": "new"})
    assert str(early.value) == str(late.value)
    assert str(folder / name) in late.value.what
    assert explains(late.value)
    assert contents_of(folder) == before


def test_an_empty_file_may_be_replaced(folder):
    (folder / "note").touch()
    save_files(folder / "note", NOTE, "new")
    assert contents_of(folder) == {"note": b"new"}


def test_a_result_without_a_record_is_recognized_except_for_what_was_added_later(folder):
    save_files(folder / "main", TABLE, "table", {"chart": "old"})
    moved = shutil.copytree(folder, folder.with_name("moved"))
    edited = shutil.copytree(folder, folder.with_name("edited"))
    later = (edited / "main").stat().st_mtime + 2 * SAVING_TIME
    os.utime(edited / "chart", (later, later))
    for place in (moved, edited):
        save_files(place / "main", TABLE, "new")
    assert contents_of(moved) == {"main": b"new"}
    assert contents_of(edited) == {"main": b"new", "chart": b"old"}


def test_a_state_folder_that_is_full_does_not_keep_a_result_from_being_saved(folder, monkeypatch):
    refused = []

    def refuse(path, text):
        refused.append(path)
        raise OSError(errno.ENOSPC, "No space left on device")

    save_files(folder / "main", TABLE, "table 1")
    monkeypatch.setattr("labkit.base.file_owners.write_private", refuse)
    for text in ("table 2", "table 3"):
        save_files(folder / "main", TABLE, text)
    assert refused
    assert contents_of(folder) == {"main": b"table 3"}


@pytest.mark.parametrize("room", range(4))
def test_a_full_disk_leaves_the_old_files(folder, room):
    kind = FileKind("table", has_folder=True, snapshot=".snapshot")
    save_files(folder / "main", kind, "old", {"chart": "old", "stale": "old"})
    before = contents_of(folder)
    with full_disk(folder, room), pytest.raises(SaveError, match="the disk is full") as error:
        save_files(folder / "main", kind, "new", {"chart": "new"})
    assert error.value.errno == errno.ENOSPC
    assert contents_of(folder) == before


@pytest.mark.parametrize("error", [ValueError, KeyboardInterrupt])
def test_content_that_fails_halfway_changes_nothing(folder, error):
    def lines():
        yield "new"
        raise error

    save_files(folder / "note", NOTE, "old")
    with pytest.raises(error):
        save_files(folder / "note", NOTE, lines())
    assert contents_of(folder) == {"note": b"old"}


def test_files_that_could_not_all_be_moved_are_still_the_labs(folder, monkeypatch):
    save_files(folder / "main", TABLE, "old", {"chart": "old"})
    move = user_files._move

    def fail_for_the_chart(source, target):
        if target.name == "chart":
            raise PermissionError(errno.EACCES, "The file is open in another program")
        move(source, target)

    with monkeypatch.context() as patch, pytest.raises(SaveError):
        patch.setattr(user_files, "_move", fail_for_the_chart)
        save_files(folder / "main", TABLE, "new", {"chart": "new"})
    assert contents_of(folder) == {"main": b"new", "chart": b"old"}
    save_files(folder / "main", TABLE, "newer")
    assert contents_of(folder) == {"main": b"newer"}


@posix
def test_a_link_that_the_user_names_is_followed_and_the_permissions_stay(folder):
    save_files(folder / "note", NOTE, "old")
    (folder / "note").chmod(0o640)
    (folder / "link").symlink_to("note")
    save_files(folder / "link", NOTE, "new")
    assert (folder / "link").is_symlink()
    assert (folder / "note").read_text() == "new"
    assert stat.S_IMODE((folder / "note").stat().st_mode) == 0o640


@posix
def test_a_link_does_not_give_access_to_a_file_of_the_users(folder):
    (folder / "mine").write_text("table of my own")
    (folder / "link").symlink_to("mine")
    for kind in (NOTE, TABLE):
        with pytest.raises(SaveError):
            save_files(folder / "link", kind, "new")
    assert (folder / "link").is_symlink()
    assert (folder / "mine").read_text() == "table of my own"


@posix
def test_a_pipe_is_written_to_and_stays_a_pipe(folder):
    os.mkfifo(folder / "pipe")
    check_destination(folder / "pipe", NOTE)
    writer = threading.Thread(target=save_files, args=(folder / "pipe", NOTE, "new"), daemon=True)
    writer.start()
    assert (folder / "pipe").read_text() == "new"
    writer.join()
    assert (folder / "pipe").is_fifo()


@posix
def test_standard_output_that_goes_to_a_file_keeps_everything_in_order(folder):
    code = """from labkit.base.user_files import FileKind, save_files
print("before")
save_files("/dev/stdout", FileKind("note"), "result\\n")
print("after")"""
    with (folder / "log").open("w") as log:
        subprocess.run([sys.executable, "-c", code], stdout=log, check=True, timeout=60)
    assert contents_of(folder) == {"log": b"before\nresult\nafter\n"}
